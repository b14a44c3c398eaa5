"""The titles, orders and units in which robots and their tools export tables."""

import math
import re
import shlex
from pathlib import Path

import numpy as np
import pytest

from tmesh.cli import main
from tmesh.formats import EvidenceTable, ReadOptions, read_evidence, read_questions
from tmesh.fusion import Direction, Point
from tmesh.support.errors import InvalidInput

#: Roll 10°, pitch −20° and yaw 130°, as a quaternion and in radians.
WXYZ, XYZW = "0.400898,0.193054,0.004682,0.895539", "0.193054,0.004682,0.895539,0.400898"
RADIANS = "0.174533,-0.349066,2.268928"
LEVEL = "0.999984,0.002612,0.001754,0.003486"


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read_all(text: str, **options) -> list[EvidenceTable]:
    Path("log").write_text(text, encoding="utf-8")
    return read_questions("log", ReadOptions(**options))


def read(text: str, **options) -> EvidenceTable:
    return read_all(text, **options)[0]


def name_parts(pattern: str, parts: str = "xyzw") -> str:
    return ",".join(map(pattern.format, parts))


def compose_angles(roll: float, pitch: float, yaw: float) -> np.ndarray:
    """Return Rz(yaw) Ry(pitch) Rx(roll) for angles in degrees."""
    (cr, sr), (cp, sp), (cy, sy) = (
        (math.cos(a), math.sin(a)) for a in np.radians([roll, pitch, yaw])
    )
    about_x = np.array([[1, 0, 0], [0, cr, -sr], [0, sr, cr]])
    about_y = np.array([[cp, 0, sp], [0, 1, 0], [-sp, 0, cp]])
    return np.array([[cy, -sy, 0], [sy, cy, 0], [0, 0, 1]]) @ about_y @ about_x


PX4 = f"{name_parts('q[{}]', '0123')},{name_parts('delta_q_reset[{}]', '0123')}"
EUROC = f"{name_parts(' p_RS_R_{} [m]', 'xyz')},{name_parts(' q_RS_{} []', 'wxyz')}"
ROS_POSE = (
    f"{name_parts('field.pose.position.{}', 'xyz')},{name_parts('field.pose.orientation.{}')}"
)
TUM_ROW = f"1305031098.6659 1 2 3 {XYZW.replace(',', ' ')}\n"

#: Each has the attitude above, and the position 1, 2, 3.
POSES = {
    "PX4 odometry": f"timestamp,{name_parts('position[{}]', '012')},{PX4},"
    f"{name_parts('position_variance[{}]', '012')}\n9,1,2,3,{WXYZ},1,0,0,0,7,8,9\n",
    "EuRoC": f"#timestamp,{EUROC},{name_parts(' b_w_RS_S_{} [rad s^-1]', 'xyz')}\n"
    f"1403636580838555648,1,2,3,{WXYZ},7,8,9\n",
    "TUM": "# ground truth trajectory\n# file: 'a.bag'\n"
    f"# timestamp tx ty tz qx qy qz qw\n{TUM_ROW * 4}",
    "TUM without a header": TUM_ROW * 2,
    "TUM below a comment": f"# estimated by our filter\n{TUM_ROW * 2}",
    "ROS 1": f"%time,field.header.seq,field.header.frame_id,{ROS_POSE}\n9,0,,1,2,3,{XYZW}\n",
    "capitals": f"Id,{name_parts('Pos{}', 'XYZ')},{name_parts('quat{}', 'XYZW')}\n9,1,2,3,{XYZW}\n",
}

ATTITUDES = {
    **POSES,
    "PX4": f"timestamp,timestamp_sample,{PX4},quat_reset_counter\n9,8,{WXYZ},0,0,0,0,2\n",
    "PX4 in PlotJuggler": f"__time,{name_parts('vehicle_attitude/q.0{}', '0123')}\n0.5,{WXYZ}\n",
    "PlotJuggler": f"__time,/imu/orientation/roll_deg,{name_parts('/imu/orientation/{}', 'wxyz')},"
    f"/battery\n0.5,10,{WXYZ},\n0.6,,,,,,12\n",
    "ArduPilot ATT": "timestamp,TimeUS,DesRoll,Roll,DesPitch,Pitch,DesYaw,Yaw\n"
    "1.5,9,0,10,0,-20,0,130\n",
    "ArduPilot XKQ": f"timestamp,TimeUS,C,Q1,Q2,Q3,Q4\n1.5,9,0,{WXYZ}\n",
    "ArduPilot as JSON": '{"meta": {"type": "ATT"}, "data": {"TimeUS": 9, "Roll": 10, '
    '"Pitch": -20, "Yaw": 130}}\n' * 2,
    "MAVLink": "timestamp,ATTITUDE.roll,ATTITUDE.pitch,ATTITUDE.yaw,ATTITUDE.yawspeed\n"
    f"1.5,{RADIANS},0\n",
    "ROS 1 with a gap": f"%time,field.header.frame_id,{name_parts('field.orientation.{}')}\n"
    + f"9,imu,{XYZW}\n\n" * 2,
    "Crazyflie": "stabilizer.roll,stabilizer.pitch,stabilizer.yaw\n10,-20,130\n",
    "PX4 with angles": f"timestamp,timestamp_sample,roll,pitch,yaw\n9,8,{RADIANS}\n",
    "textbook": f"agent,q0,q1,q2,q3\na,{WXYZ}\n",
    "aerospace": "drone,phi_deg,theta_deg,psi_deg\nd0,10,-20,130\n",
    "Greek": f"ψ (rad),θ,φ\n{','.join(reversed(RADIANS.split(',')))}\n",
    "heading": "roll,pitch,heading_deg\n10,-20,130\n",
    "bank": "Heading (°),Pitch (°),Bank (°)\n130,-20,10\n",
    "theta as yaw": "roll,pitch,theta_deg\n10,-20,130\n",
    "a unit each": "roll_cdeg,pitch (rad),yaw_mrad\n1000,-0.349066,2268.928\n",
    "units in capitals": "RollDeg,PitchDeg,YawDeg\n10,-20,130\n",
    "angles beside rates": f"{name_parts('gyro_{}', ['roll', 'pitch', 'yaw'])},"
    f"{name_parts('imu_{}_rad', ['roll', 'pitch', 'yaw'])}\n0,0,0,{RADIANS}\n",
}


@pytest.mark.parametrize("name", ATTITUDES)
def test_each_export_gives_the_same_attitude(name: str) -> None:
    question = read(ATTITUDES[name])
    assert question.kind == "attitude"
    for attitude in question.evidence:
        assert attitude.rotation.as_matrix() == pytest.approx(
            compose_angles(10, -20, 130), abs=1e-5
        )


@pytest.mark.parametrize("name", POSES)
def test_the_kind_point_picks_the_position_of_a_pose(name: str) -> None:
    assert read(POSES[name], kind="point").evidence[0] == Point([1, 2, 3])


def test_a_level_quaternion_is_an_attitude_although_it_sums_to_one(capsys) -> None:
    rows = "".join(f"r{number},{LEVEL}\n" for number in range(4))
    Path("log").write_text(f"drone,q[0],q[1],q[2],q[3]\n{rows}")
    assert main(["fuse", "log"]) == 0
    shown, notes = capsys.readouterr()
    assert "roll 0.30°, pitch 0.20°, yaw 0.40°" in shown
    assert "'q[1]', 'q[2]', 'q[3]', 'q[0]' are read as qx, qy, qz, qw" in notes


@pytest.mark.parametrize("options", [{}, {"by": ["TimeUS"]}, {"ignore": ["TimeUS"]}])
@pytest.mark.parametrize("titles", ["TimeUS,Roll,Pitch,Yaw", "timeus,roll,pitch,yaw"])
def test_small_angles_of_ardupilot_are_degrees(titles: str, options: dict) -> None:
    [attitude] = read(f"{titles}\n9,1,2,3\n", **options).evidence
    assert attitude.rotation.as_matrix() == pytest.approx(compose_angles(1, 2, 3))


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("roll,pitch,yaw_rate\n10,-20,5\n", {"angles": "degrees"}),
        ("roll,pitch,yaw,heading\n10,-20,5,5\n", {"ignore": ["yaw"], "angles": "degrees"}),
        ("roll_deg,pitch_deg,yaw_rad\n10,-20,5\n", {"ignore": ["*_rad"]}),
    ],
)
def test_a_tilt_stays_a_tilt(text: str, options: dict) -> None:
    [attitude] = read(text, **options).evidence
    assert attitude.rotation.as_matrix() == pytest.approx(compose_angles(10, -20, 0))


@pytest.mark.parametrize(
    ("titles", "cells"),
    [
        ("roll_deg,pitch,heading", "10,-20,130"),
        ("phi,theta,psi_rad", RADIANS),
        (PX4, f"{WXYZ},0,0,0,0"),
    ],
)
def test_links_and_sightings_take_the_same_titles(titles: str, cells: str) -> None:
    link = read(f"source,target,{titles}\na,b,{cells}\n", one_sided=True).evidence[0].links[1]
    pose = read(f"observer,target,x,y,z,{titles}\na,tag,1,2,3,{cells}\n").evidence[0].seen["tag"]
    for rotation in (link, pose.rotation):
        assert rotation.as_matrix() == pytest.approx(compose_angles(10, -20, 130), abs=1e-5)


@pytest.mark.parametrize(
    ("text", "titles", "coordinates"),
    [
        (
            "timestamp,lat,lon,alt,fix_type\n9,473977419,85455925,488120,3\n",
            "lat (deg),lon (deg),alt (m)",
            [47.3977419, 8.5455925, 488.12],
        ),
        ("timestamp,lat,lon,fix_type\n9,47.5,8.5,3\n", "lat,lon", [47.5, 8.5]),
        (f"lat_rad,lon_rad\n{math.pi / 4},{-math.pi}\n", "lat (deg),lon (deg)", [45, -180]),
        (
            "%time,field.latitude,field.longitude\n9,47.5,8.5\n",
            "field.latitude,field.longitude",
            [47.5, 8.5],
        ),
        ("x,y,z_mm\n1,2,3\n", "x,y,z_mm", [1, 2, 3]),
        ("agent,y_mm,x_km\na,2,1\n", "x_km,y_mm", [1, 2]),
        ("lat,lon,heading\n47.5,8.5,90\n", "lat,lon", [47.5, 8.5]),
    ],
)
def test_the_titles_of_a_point_state_its_units(text: str, titles: str, coordinates: list) -> None:
    question = read(text)
    assert (",".join(question.titles), question.evidence) == (titles, [Point(coordinates)])


@pytest.mark.parametrize(
    ("text", "options"),
    [
        ("dx (m),dy (cm),dz (mm)\n1,200,3000\n", {}),
        ("dx (east),dy (north),dz (up)\n1,2,3\n", {}),
        (
            "TimeUS,MagX,MagY,MagZ,OfsX,OfsY,OfsZ\n9,1,2,3,4,5,6\n",
            {"kind": "direction", "columns": ["Mag*"]},
        ),
    ],
)
def test_the_parts_of_a_direction_get_one_unit(text: str, options: dict) -> None:
    assert read(text, **options).evidence == [Direction([1, 2, 3])]


@pytest.mark.parametrize("unit", ["m", "mm", "cm", "km", "ft", "feet"])
def test_an_altitude_with_a_unit_is_kept(unit: str) -> None:
    table = read(f"lat,lon,alt_{unit}\n60,22,100\n")
    assert (table.evidence, table.units[-1]) == ([Point([60, 22, 100])], unit)


@pytest.mark.parametrize("titles", ["dx_mm,dy_m,dz_cm", "dir_x_mm,dir_y_m,dir_z_cm"])
def test_a_direction_with_units_needs_no_kind(titles: str) -> None:
    assert read(f"{titles}\n1000,2,300\n").evidence == [Direction([1, 2, 3])]


@pytest.mark.parametrize(
    ("text", "options"),
    [
        (f"timestamp,{name_parts('q[{}]', '0123')}\n2000000,{WXYZ}\n", {}),
        ("TimeUS,Roll,Pitch,Yaw\n2000000,1,2,3\n", {}),
        (f"#timestamp,{EUROC}\n2000000000,1,2,3,{WXYZ}\n", {}),
        (f"%time,{ROS_POSE}\n2000000000,1,2,3,{XYZW}\n", {}),
        (f"__time,/battery,{name_parts('/imu/{}')}\n2.0,12,,,,\n2.1,,{XYZW}\n", {}),
        (f"1,999999999,{XYZW}\n", {"titles": ["sec", "nanosec", "qx", "qy", "qz", "qw"]}),
    ],
)
def test_each_export_has_its_clock(text: str, options: dict) -> None:
    question = read(text, every=1, **options)
    assert (question.group, None in question.evidence) == ({"time": "2"}, False)


@pytest.mark.parametrize("frame", ["base_link", "imu", ""])
@pytest.mark.parametrize("rest", ["", ",0.0" * 32 + ",9.81"], ids=["alone", "Imu"])
def test_the_advice_for_an_echo_of_ros_2_works(frame: str, rest: str, capsys) -> None:
    Path("log").write_text("".join(f"170000000{n},5000,{frame},{XYZW}{rest}\n" for n in range(4)))
    assert main(["fuse", "log"]) != 0
    [advice] = re.findall(
        r"line 1: .* header is missing; .*(--titles \S+)", capsys.readouterr().err
    )
    assert main(["fuse", "log", *advice.split()]) == 0
    shown = capsys.readouterr().out
    assert "roll 10.00°, pitch -20.00°, yaw 130.00°" in shown
    assert "4 of 4" in shown


def test_the_advice_for_several_topics_works(capsys) -> None:
    titles = f"__time,{name_parts('/a/imu/{}')},{name_parts('/b/imu/{}')}"
    Path("log").write_text(f"{titles}\n0.5,{XYZW},,,,\n0.6,,,,,0,0,0,1\n")
    assert main(["fuse", "log"]) != 0
    [advice] = re.findall("--columns .*", capsys.readouterr().err)
    assert main(["fuse", "log", *shlex.split(advice)]) == 0
    assert "yaw 130.00°" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("text", "titles"),
    [
        ("a,1,2\nb,NA,NA\n", "agent,x,y"),
        ("# a comment\nDrohne,Ost,Nord\na,1,2\nb,,\n", "agent,x,y"),
        ("b;7;;;8\na;7;1,0;2,0;8;9\n", "agent,,x,y,..."),
        ("b,,,7\na,1,2,7\n", "agent,x,y,"),
    ],
)
def test_titles_name_the_columns_and_lose_no_row(text: str, titles: str) -> None:
    Path("log").write_text(text)
    question = read_evidence("log", titles=titles.split(","))
    assert (question.names, question.evidence) == (["a", "b"], [Point([1, 2]), None])


REFUSALS = {
    "'accel_x', .* are measurements": ("agent,accel_x,accel_y,accel_z\na,0,0,1\n", {}),
    "'vx', 'vy' are measurements": ("vx,vy\n1,0\n1,0\n", {}),
    "'left_mm', 'right_mm' are measurements": ("left_mm,right_mm\n40,60\n40,60\n", {}),
    "'range', 'bearing' are measurements": ("t,range,bearing\n1,10,90\n2,10,90\n", {"by": ["t"]}),
    "'/a/data', '/b/data' are measurements": ("/a/data,/b/data\n0.5,0.5\n0.5,0.5\n", {}),
    "'ann', 'bo' are unknown, and no row sums": ("t,ann,bo\n1,1.52,1.53\n", {"by": ["t"]}),
    "'depth', 'salt' are unknown, and no row sums": ("depth,salt\n3,2\n4,1\n", {}),
    "'q1', .* scalar may be first or last": (f"agent,q1,q2,q3,q4\na,{LEVEL}\n", {}),
    "'Q1', .* scalar may be first or last": (f"agent,Q1,Q2,Q3,Q4\na,{LEVEL}\n", {}),
    "'quat.0.', .* first or last": (f"{name_parts('quat[{}]', '0123')}\n{LEVEL}\n", {}),
    "theta may be a pitch, a yaw or a polar angle": ("agent,theta,phi\na,1,2\n", {}),
    "'yaw_gon' has an unknown unit": ("roll,pitch,yaw_gon\n1,2,3\n", {}),
    "different units 'km/h', 'm/s'": ("dx (m/s),dy (m/s),dz (km/h)\n1,2,3\n", {}),
    "the header is missing; add one": ("a,0.9,0.1\nb,0.8,0.2\n", {}),
    "the header is missing": ("0.0,0.0,0.0,1.0\n" * 3, {"kind": "attitude"}),
    "ends at cell 2, the titles at cell 1": ("1,5\n2,5\n", {"titles": ["yaw"]}),
    "a range without a bearing": ("observer,target,range\na,b,1\nb,a,1\n", {}),
    "a bearing without a range": ("observer,target_id,azimuth\na,b,1\nb,a,1\n", {}),
    "no evidence in 'target'": ("observer,target,pos_x,pos_y\na,b,1,2\nb,a,3,4\n", {}),
}


@pytest.mark.parametrize("message", REFUSALS)
def test_measurements_are_refused_for_their_true_cause(message: str) -> None:
    text, options = REFUSALS[message]
    with pytest.raises(InvalidInput, match=f"line 1: .*{message}"):
        read(text, **options)


def test_renaming_settles_the_order_of_a_quaternion() -> None:
    rename = {f"quat[{index}]": f"q{axis}" for index, axis in enumerate("xyzw")}
    [attitude] = read(f"{','.join(rename)}\n{XYZW}\n", rename=rename).evidence
    assert attitude.rotation.as_matrix() == pytest.approx(compose_angles(10, -20, 130), abs=1e-5)


@pytest.mark.parametrize(
    "titles",
    ["east,west,north,south", "q0,q1,q2,q3", "NY,TX,AZ,CA", "size_s,size_m,size_l,size_xl",
     "route_w,route_x,route_y,route_z", "point_a,point_b,point_c,point_d", "time,cost,risk,noise"],
)  # fmt: skip
def test_other_columns_that_sum_to_one_stay_a_choice_with_a_note(titles: str) -> None:
    question = read(f"agent,{titles}\na,0.5,0.25,0.25,0\n")
    assert question.evidence == [dict(zip(titles.split(","), [0.5, 0.25, 0.25, 0], strict=True))]
    assert "are read as labels" in question.notes[0]


@pytest.mark.parametrize(
    ("text", "options", "evidence"),
    [
        ("east,west\n0.75,0.25\n", {}, [{"east": 0.75, "west": 0.25}]),
        ("vx,vy\n1,0\n1,0\n", {"kind": "choice"}, [{"vx": 1, "vy": 0}] * 2),
        ("ann,bo\n2.4,5.8\n", {"kind": "choice"}, [{"2.4": 1}, {"5.8": 1}]),
        (
            "site,2.4,5.8\na,0.75,0.25\nb,1,0\n",
            {},
            [{"2.4": 0.75, "5.8": 0.25}, {"2.4": 1, "5.8": 0}],
        ),
        ("pos_y,pos_x,time\n1,2,3\n", {"kind": "point"}, [Point([1, 2, 3])]),
    ],
)
def test_numbers_are_labels_only_where_that_is_meant(
    text: str, options: dict, evidence: list
) -> None:
    assert read(text, **options).evidence == evidence


@pytest.mark.parametrize(
    "nan",
    ["-nan", "+nan", "NAN", "-NAN", "-nan(ind)", "nan(0x8000)", "1.#QNAN0", "-1.#IND", ".nan"],
)
def test_each_spelling_of_nan_abstains(nan: str) -> None:
    question = read(f"agent,qw,qx,qy,qz\n0,1,0,0,0\n1,1,0,0,0\n2,1,0,0,0\n3{f',{nan}' * 4}\n")
    assert [attitude is None for attitude in question.evidence] == [False, False, False, True]


def test_names_that_look_like_nan_stay_names() -> None:
    assert read("agent,label\nNan,NAN\n").evidence == [{"NAN": 1}]


def test_one_sighting_for_each_observer_is_a_map() -> None:
    assert read("observer,target,x,y\na,b,1,0\nb,c,0,1\nc,a,-1,-1\n").kind == "map"


def test_too_many_agents_are_refused_by_the_limit() -> None:
    with pytest.raises(InvalidInput, match=r"the limit is 65,536 agents .* has 65,537; .*--by"):
        read("yaw_deg\n" + "1\n" * 65_537)
