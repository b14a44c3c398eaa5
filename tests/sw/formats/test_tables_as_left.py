"""Tables, graphs and folders as robots leave them: cut, padded, commented, flagged or mixed."""

import gzip
import json
import math
import re
import shlex
from pathlib import Path

import numpy as np
import openpyxl
import pytest

from tmesh import InvalidInput, Point
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_evidence, read_log, read_trails
from tmesh.formats.tables.delimited import parse_delimited
from tmesh.formats.text import read_text


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write(name: str, content: str | bytes) -> str:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_bytes(content.encode() if isinstance(content, str) else content)
    return name


def fuse(arguments: str) -> list[dict]:
    assert main(["fuse", *shlex.split(arguments), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_text())["results"]


def refuse(arguments: str, capsys) -> str:
    assert main(["fuse", *shlex.split(arguments)]) != 0
    return capsys.readouterr().err.splitlines()[-1]


def read_points(path: str) -> tuple[list[float], str]:
    questions = read_log(path, ReadOptions(kind="point", every=1))
    return [q.evidence[0].coordinates[1] for q in questions], " ".join(questions[0].notes)


def read_ranges(path: str) -> tuple[list[float], str]:
    log = read_trails(path)
    return [e.numbers[0] for e in log.entries if e.sort == "range"], " ".join(log.notes)


def read_graph(path: str) -> tuple[list[float], str]:
    graph = read_evidence(path, "map")
    poses = [pose for view in graph.evidence for pose in view.seen.values()]
    return [pose.translation[0] for pose in poses], " ".join(graph.notes)


#: Each form of log has these numbers, one in each of its last lines.
NUMBERS = [10.125 + step for step in range(6)]

STEPS = "".join(f"EDGE_SE2 {k + 1} A{k} A{k + 1} 1 0 0 1 0 0 1 0 1\n" for k in range(6))

#: The reader, the text above the rows, and a row with the step k, its successor j and a number n.
LOGS = {
    "CSV": (read_points, "time,x,y\n", "{k},0.5,{n}"),
    "quoted CSV": (read_points, '"time","x","y"\n', '"{k}","0.5","{n}"'),
    "rostopic": (read_points, "%time,field.x,field.y\n", "170000000{k}000000000,0.5,{n}"),
    "rostopic with a warning": (
        read_points,
        "WARNING: no messages received\n%time,field.x,field.y\n",
        "170000000{k}000000000,0.5,{n}",
    ),
    "TUM": (read_points, "", "170000000{k}.0 0.5 {n} 0 0 0 0.600000 0.800000"),
    "JSON Lines": (read_points, "", '{{"time": {k}, "ü": true, "x": 0.5, "y": {n}}}'),
    "JSON list": (read_points, "[\n", '{{"time": {k}, "x": 0.5, "y": {n}}},'),
    "JSON in an object": (read_points, '{"rows": [\n', '{{"time": {k}, "x": 0.5, "y": {n}}},'),
    "trails": (read_ranges, "time,agent,x,y,yaw,target,range\n", "{k},a,{k},0,0,pad,{n}"),
    "PyFG": (read_ranges, STEPS, "EDGE_RANGE {j} A{j} L0 {n} 0.01"),
}


def format_log(name: str) -> tuple[str, list[str]]:
    _, head, row = LOGS[name]
    return head, [row.format(k=k, j=k + 1, n=n) + "\n" for k, n in enumerate(NUMBERS)]


@pytest.mark.slow_cases(padding=[b"\0" * 512, b"\xff" * 512])
@pytest.mark.parametrize("padding", [b"", b"\0" * 512, b"\xff" * 512], ids=["", "NUL", "flash"])
@pytest.mark.parametrize("name", LOGS)
def test_a_log_cut_at_any_byte_gives_its_whole_rows_and_a_note(name: str, padding: bytes) -> None:
    head, (*rows, last) = format_log(name)
    for end in range(1, len(last.encode()) - 1):
        data = "".join([head, *rows]).encode() + last.encode()[:end] + padding
        numbers, notes = LOGS[name][0](write("log", data))
        if numbers[-1] in (1, 15, 15.1, 15.12) and not padding:  # a readable part of 15.125
            assert numbers[:-1] == NUMBERS[:-1]
            assert "check that its last cell is whole" in notes, data
        elif numbers != NUMBERS:  # the cut may spare all that is read
            assert numbers == NUMBERS[:-1]
            assert "cut short" in notes, data


@pytest.mark.parametrize("padding", [b"", b"\0" * 512], ids=["", "NUL"])
@pytest.mark.parametrize("name", LOGS)
def test_a_cut_gzip_file_gives_its_whole_rows_and_a_note(name: str, padding: bytes) -> None:
    head, rows = format_log(name)
    packed = gzip.compress("".join([head, *rows]).encode(), compresslevel=0)
    numbers, notes = LOGS[name][0](write("log", packed[:-12] + padding))
    assert (numbers, "cut short" in notes) == (NUMBERS[:-1], True)


@pytest.mark.parametrize(
    "line", ["# lost tracking, at 3 s\n", '#1 it is "off\n', "\0" * 99, "17" + "\0" * 99 + "\n"]
)
@pytest.mark.parametrize("place", [0, 3, 6])
@pytest.mark.parametrize("name", LOGS)
def test_a_comment_or_padding_costs_no_row(name: str, place: int, line: str) -> None:
    head, rows = format_log(name)
    if not (head or place) and line.startswith("17"):
        line = line[2:]  # a first line with text and NUL marks a file that is no text
    rows.insert(place, line)
    assert LOGS[name][0](write("log", "".join([head, *rows])))[0] == NUMBERS


@pytest.mark.parametrize("name", ["CSV", "rostopic", "trails", "JSON Lines"])
@pytest.mark.parametrize("start", ["{head}", "3,0{head}", "3,0\n", "A message was lost!!!\n"])
def test_a_logger_may_start_again_in_the_same_file(name: str, start: str) -> None:
    head, rows = format_log(name)
    rows.insert(
        3, start.format(head=head) if head else f"{rows[3][:9]}{start.format(head=rows[0])}"
    )
    assert LOGS[name][0](write("log", "".join([head, *rows])))[0] == NUMBERS


@pytest.mark.parametrize("name", ["CSV", "TUM", "trails", "PyFG", "JSON Lines"])
def test_a_whole_last_row_needs_no_line_end(name: str) -> None:
    head, rows = format_log(name)
    numbers, notes = LOGS[name][0](write("log", "".join([head, *rows]).rstrip()))
    assert (numbers, "cut" in notes) == (NUMBERS, False)


@pytest.mark.parametrize(
    ("comment", "angle"),
    [
        ("# made by our mapper on the second run", 0),
        ("# ground truth\n# file: 'a.bag'\n# timestamp tx ty tz qx qy qz qw\n# in metres", 0),
        ("# t x y z qw qx qy qz", 180),
        ("# format: t x y z qw qx qy qz", 180),
        ("#time [s], x [m], y [m], z [m], qw, qx, qy, qz", 180),
    ],
)
def test_a_comment_may_state_another_order_than_that_of_tum(comment: str, angle: float) -> None:
    [attitude] = read_evidence(write("log", f"{comment}\n1 1 2 3 0 0 0 1\n"), "attitude").evidence
    assert math.degrees(attitude.rotation.magnitude()) == pytest.approx(angle)


def test_strings_of_c_may_keep_their_nul() -> None:
    [question] = read_log(write("log", "time,agent,x,y\n0,ann\0\0,1,2.5\0\n"))
    assert (question.names, question.evidence) == (["ann"], [Point([1, 2.5])])


def test_a_pose_graph_is_no_log_and_is_refused_if_it_is_cut() -> None:
    *rows, last = (f"EDGE_SE2 {k} {k + 1} {n} 0 0 9 0 0 9 0 9" for k, n in enumerate(NUMBERS))
    assert read_graph(write("log", "\n".join([*rows, "# a remark", last])))[0] == NUMBERS
    for end in range(1, len(last)):
        with pytest.raises(InvalidInput, match="line 6: the file is cut short"):
            read_graph(write("log", "\n".join([*rows, last[:end]])))


def test_names_may_start_like_comments() -> None:
    table = read_evidence(write("log", "agent,label\n#1,#f00\n# a remark\n#b,%\n#odd\n"))
    assert dict(zip(table.names, table.evidence, strict=True)) == {
        "#1": {"#f00": 1},
        "#b": {"%": 1},
    }


@pytest.mark.parametrize(
    "record",
    [
        "EDGE2 0 1 1 2 0.5 100 0 100 400 0 0",
        "EDGE2 0 1 1 2 0.5 100 0 0 100 0 400",
        "EDGE3 0 1 1 2 0 0 0 0.5 100 0 0 0 0 0 100 0 0 0 0 100 0 0 0 400 0 0 400 0 400",
    ],
)
def test_the_old_records_of_a_pose_graph_are_read(record: str) -> None:
    view = read_evidence(write("graph", f"{record}\n"), "map").evidence[0]
    assert view.seen[1].translation == pytest.approx([1, 2, 0])
    assert view.seen[1].rotation.as_rotvec() == pytest.approx([0, 0, 0.5])
    noise = view.sensor.metres, math.radians(view.sensor.orientation_degrees)
    assert noise == pytest.approx((0.1, 0.05))


ROS_IMU = ",".join(f"field.orientation.{axis}" for axis in "xyzw")

#: The titles after the time, an invalid row, and a valid one.
FLAGS = {
    "PX4 GPS": (
        "lat,lon,fix_type,vel_ned_valid",
        "470000000,80000000,1,1",
        "470000000,80000000,3,0",
    ),
    "PX4 global": ("lat,lon,alt,lat_lon_valid,terrain_alt_valid", "47,8,5,0,1", "47,8,5,1,0"),
    "PX4 altitude": ("lat,lon,alt,alt_valid", "47,8,5,0", "47,8,5,1"),
    "PX4 local": ("x,y,z,xy_valid,z_valid,v_xy_valid", "1,2,3,0,1,1", "1,2,3,1,1,0"),
    "PX4 height": ("x,y,xy_valid,z_valid", "1,2,0,1", "1,2,1,0"),
    "PX4 odometry": ("position[0],position[1],quality", "nan,2,0", "1,2,0"),
    "ArduPilot": ("TimeUS,I,Status,NSats,Lat,Lng,Alt", "5,0,1,3,47,8,5", "5,0,3,9,47,8,5"),
    "MAVLink": ("GPS_RAW_INT.fix_type,GPS_RAW_INT.lat,GPS_RAW_INT.lon", "1,47,8", "3,47,8"),
    "MAVLink without a flag": ("time_boot_ms,lat,lon", "5,0,0", "5,470000000,80000000"),
    "NavSatFix": ("field.status.status,field.latitude,field.longitude", "-1,47,8", "0,47,8"),
    "NMEA GGA": ("latitude,longitude,gps_qual", "47,8,0", "47,8,1"),
    "NMEA RMC": ("status,lat,lon", "V,47,8", "A,47,8"),
    "u-blox": ("lat,lon,fixType,gnssFixOK", "47,8,3,0", "47,8,3,1"),
    "words": ("lat,lon,fix", "47,8,NO_FIX", "47,8,3D"),
    "GPSBabel": ("Latitude,Longitude,FIX", "47,8,none", "47,8,3d"),
    "any": ("x,y,is_valid", "1,2,False", "1,2,True"),
    "label": ("label,valid", "east,0", "east,1"),
    "weight": ("agent,label,weight,valid", "a,east,1,0", "a,east,1,1"),
    "direction": ("dx,dy,dz,Health", "1,2,3,0", "1,2,3,1"),
    "direction of zeros": ("dx,dy,dz", "0,0,0", "1,2,3"),
    "Imu": (f"{ROS_IMU},field.orientation_covariance0", "0,0,0,1,-1.0", "0,0,0,1,0.0"),
    "quaternion of zeros": (ROS_IMU, "0,0,0,0", "0,0,0,1"),
    "attitude beside GPS": ("qw,qx,qy,qz,fix_type,att_valid", "1,0,0,0,3,0", "1,0,0,0,0,1"),
}


@pytest.mark.parametrize("name", FLAGS)
def test_a_row_that_calls_itself_invalid_abstains_and_displaces_no_other(name: str) -> None:
    titles, invalid, valid = FLAGS[name]
    rows = f"1,{invalid}\n2,{invalid}\n2.3,{valid}\n3,{valid}\n"
    options = ReadOptions(kind="point" if name == "PX4 local" else None)
    questions = read_log(write("log", f"time,{titles}\n{rows}"), options)
    assert [question.evidence[0] is None for question in questions] == [True, False, False]
    assert any("abstain" in note for note in questions[0].notes)


def test_an_ignored_flag_judges_nothing() -> None:
    write("log", "agent,x,y,valid\na,1,2,0\n")
    assert read_evidence("log").evidence == [None]
    assert read_evidence("log", ignore=["valid"]).evidence == [Point([1, 2])]


def test_flags_judge_workbooks_json_links_and_sightings() -> None:
    book = openpyxl.Workbook()
    for row in (["agent", "x", "y", "valid"], ["a", 1, 2, True], ["b", 3, 4, False]):
        book.active.append(row)
    book.create_sheet("uav2").sheet_state = "hidden"
    book.save("log.xlsx")
    table = read_evidence("log.xlsx")
    assert (table.evidence, "not 'uav2'" in " ".join(table.notes)) == ([Point([1, 2]), None], True)
    fixes = [{"status": {"status": n}, "latitude": 47, "longitude": 8} for n in (0, -1)]
    assert read_evidence(write("log", json.dumps(fixes))).evidence == [Point([47, 8]), None]
    write("log", "source,target,yaw_rad,valid\na,b,1,1\na,c,1,0\n")
    assert read_evidence("log", one_sided=True).evidence[0].links.keys() == {1}
    write("log", "observer,target,x,y,valid\na,p,1,1,1\na,q,1,2,0\n")
    assert read_evidence("log").evidence[0].seen.keys() == {"p"}


def test_positions_of_zeros_anchor_no_trail() -> None:
    write("a.csv", "time,agent,x,y,yaw,position_x,position_y\n0,a,0,0,0,0,0\n1,a,1,0,0,0,5\n")
    log = read_trails("a.csv")
    assert [entry.numbers for entry in log.entries if entry.sort == "position"] == [(0, 5, 0)]
    assert "positions of zeros are skipped" in " ".join(log.notes)


def test_a_folder_of_trails_may_hold_a_table_of_other_things() -> None:
    for name in "ab":
        write(f"run/{name}.csv", "time,x,y,yaw\n0,0,0,0\n1,1,0,0\n")
    write("run/battery.csv", "time,voltage\n0,12.1\n1,12.0\n")
    log = read_trails("run")
    assert list(log.names) == ["a", "b"]
    assert sum("battery.csv: it has no odometry" in note for note in log.notes) == 1


@pytest.mark.parametrize("cell", ["7", "7.5", "7.", "0.5e1", "10.1"])
@pytest.mark.parametrize("name", ["CSV", "rostopic", "trails"])
def test_a_short_last_number_is_read_with_a_warning(name: str, cell: str) -> None:
    head, rows = format_log(name)
    numbers, notes = LOGS[name][0](write("log", "".join([head, *rows]).replace("15.125\n", cell)))
    assert numbers == [*NUMBERS[:-1], float(cell)]
    assert "line 7 has no line end" in notes


@pytest.mark.parametrize("stub", ["", "-", "+", ".", "-.", "1e", "1.5e-"])
@pytest.mark.parametrize("name", ["CSV", "rostopic", "trails"])
def test_the_stub_of_a_last_number_is_a_cut(name: str, stub: str) -> None:
    head, rows = format_log(name)
    numbers, notes = LOGS[name][0](write("log", "".join([head, *rows]).replace("15.125\n", stub)))
    assert (numbers, "cut short in line 7" in notes) == (NUMBERS[:-1], True)


@pytest.mark.parametrize(
    ("title", "cells", "rows"),
    [
        ("tag", ["A10", "A11", "A1"], 3),
        ("mode", ["going", "going", "go"], 3),
        ("rssi", ["-", "-71", "-"], 3),
        ("rssi", ["", *["-71"] * 30, ""], 32),
        ("date", ["2024-01-31 12:00:01", "2024-01-31 12:00:02", "2024-01-31 12:0"], 2),
    ],
)
def test_a_last_cell_is_judged_by_its_column(title: str, cells: list[str], rows: int) -> None:
    text = f"time,x,y,{title}" + "".join(f"\n{k},1,{k},{cell}" for k, cell in enumerate(cells))
    options = ReadOptions(kind="point", every=1, columns=["x", "y"])
    assert len(read_log(write("log", text), options)) == rows


@pytest.mark.parametrize(("end", "rows"), [("0.6 0.8", 6), ("0 1", 6), ("0.600000 0.", 5)])
def test_a_short_last_quaternion_counts_if_it_has_length_one(end: str, rows: int) -> None:
    text = "".join(format_log("TUM")[1]).removesuffix("0.600000 0.800000\n") + end
    assert len(read_log(write("log", text), ReadOptions(kind="attitude", every=1))) == rows


@pytest.mark.parametrize("title", ["room", "time"])
def test_a_last_anchor_needs_its_cells_but_no_line_end(title: str) -> None:
    head, rows = format_log("trails")
    log, options = write("log", "".join([head, *rows])), ReadOptions(anchors="anchors.csv")
    text = f"id,{title},x,y\npad,0,1.125,2.125\nd,0,5.125,4.125\nc,0,1.125,9.125\nb,0,12.25,3"
    write("anchors.csv", text)
    assert read_trails(log, options).anchors["b"] == [12.25, 3, 0]
    write("anchors.csv", text[:-3])
    with pytest.raises(InvalidInput, match="line 5: this row ends at cell 3"):
        read_trails(log, options)


@pytest.mark.slow
def test_an_hour_of_rostopic_fits_the_limits() -> None:
    titles = ["%time", *(f"field.covariance{k}" for k in range(89))]
    rows = (f"{10**18 + k * 20_000_000}{',0.0012' * 89}\n" for k in range(180_000))
    path = Path(write("odom.csv", ",".join(titles) + "\n" + "".join(rows)))
    assert len(parse_delimited(path, read_text(path), set()).rows) == 180_000


def test_a_cut_name_is_no_further_agent() -> None:
    rows = "".join(f"{t},1,2,uav{n}\n" for t in (0, 1) for n in (1, 2))
    questions = read_log(write("a.csv", f"time,x,y,agent\n{rows[:-2]}"), ReadOptions(every=1))
    assert {len(question.evidence) for question in questions} == {2}


def test_trails_leave_out_only_what_their_flags_call_invalid() -> None:
    poses = "0,a,0,0,0,0,0,1,5,5,0,1\n1,a,1,0,0,0,0,0,6,5,3,1\n2,a,2,0,0,0,0,1,,,0,0\n"
    titles = "time,agent,x,y,qx,qy,qz,qw,position_x,position_y,fix_type,xy_valid"
    write("a.csv", f"{titles}\n{poses}3,a,3,0,0,0,0,1,,,0,1\n")
    ranges = "".join(f"1,a,p,{cells},0.2,50\n" for cells in ("7,1", "8,0", "inf,1", "65.535,1"))
    write("b.csv", f"time,agent,target,range,range_valid,min_range,max_range\n{ranges},a,p,,0,,\n")
    entries = read_trails(["a.csv", "b.csv"]).entries
    assert [(entry.sort, entry.numbers[0]) for entry in entries] == [
        ("odometry", 0),
        ("position", 6),
        ("range", 7),
        ("odometry", 3),
    ]


@pytest.mark.parametrize(
    ("titles", "cells"),
    [
        ("latitude_deg,longitude_deg,altitude_ellipsoid_m,altitude_msl_m", "-47.5,-8.25,9,488"),
        ("lat,lon,alt_ellipsoid,alt,fix_type", "-475000000,-82500000,9,488000,3"),
        ("lat,lon,height,hMSL,vAcc,fixType", "-475000000,-82500000,9,488000,9,3"),
        ("lat,lon,alt_error,height", "-47.5,-8.25,9,488"),
        ("lat,lon,ele", "-47.5,-8.25,488"),
        ("gps_lat,gps_lon,altHAE,altMSL", "-47.5,-8.25,9,488"),
        ("lat,lat_dir,lon,lon_dir,altitude,altitude_units", "4730.000,S,00815.000,W,488,M"),
        ("Latitude,N/S,Longitude,E/W,Height (m)", "47.5,S,8.25,W,488"),
    ],
)
def test_a_place_keeps_its_altitude_and_its_hemispheres(titles: str, cells: str) -> None:
    [point] = read_evidence(write("log", f"{titles}\n{cells}\n")).evidence
    assert point == Point([-47.5, -8.25, 488])


def test_receivers_of_all_ages_meet_and_one_may_never_get_a_fix(capsys) -> None:
    old = "timestamp,lat,lon,alt,fix_type,time_utc_usec\n1700000000000000,"
    write("old.csv", f"{old}475000000,82500000,488000,3,0\n")
    write("cold.csv", f"{old}0,0,-17000,0,0\n")
    write("new.csv", "time,latitude_deg,longitude_deg,altitude_msl_m\n1700000000,47.5,8.25,488\n")
    write("flat.csv", "time,lat,lon,alt\n,,,\n1700000000,47.5,8.25,nan\n")
    [result] = fuse("old.csv cold.csv new.csv --every 1")
    assert (result["value"], result["witnesses"]) == ([47.5, 8.25, 488], 2)
    assert "--ignore" in refuse("old.csv new.csv flat.csv --every 1", capsys)
    assert fuse("old.csv new.csv flat.csv --every 1 --ignore alt*")[0]["value"] == [47.5, 8.25]


@pytest.mark.parametrize(
    "text",
    [
        "TimeUS,MagX,MagY,MagZ,OfsX,OfsY,OfsZ,MOX,MOY,MOZ,S\n5,200,150,500,4,3,8,0,0,0,7\n",
        "TimeUS,C1,C2,C3\n5,1500,1500,1100\n",
        "timestamp,xacc,yacc,zacc,xmag\n5,2,3,998,200\n",
        "timestamp,left,right\n5,-20,31\n",
    ],
)
def test_the_counts_of_a_sensor_are_no_labels(text: str) -> None:
    with pytest.raises(InvalidInput, match="give --kind"):
        read_log(write("log", text))


def test_the_advice_for_a_compass_leads_to_its_direction(capsys) -> None:
    write("mag.csv", "TimeUS,MagX,MagY,MagZ,OfsX,OfsY,OfsZ,Health\n5,300,0,-400,4,3,8,1\n")
    assert "--kind direction" in refuse("mag.csv --every 1", capsys)
    [advice] = re.findall("--columns .*", refuse("mag.csv --every 1 --kind direction", capsys))
    [result] = fuse(f"mag.csv --every 1 --kind direction {advice}")
    assert result["value"] == pytest.approx([0.6, 0, -0.8], abs=1e-3)


POSE = "1.0,2.0,3.0,0.0,0.0,0.6,0.8"


@pytest.mark.parametrize(
    ("fields", "kind", "value"),
    [
        ("map,1.0,2.0,3.0", "point", [1, 2, 3]),
        (f"map,{POSE}", "point", [1, 2, 3]),
        (f"map,{POSE}{',0.0' * 36}", "point", [1, 2, 3]),
        (f"odom,base_link,{POSE}{',0.0' * (36 + 6 + 36)}", "point", [1, 2, 3]),
        (f"gps,0,1,47.5,8.25,488.0{',0.0' * 9},2", "point", [47.5, 8.25, 488]),
        (f"gps,-1,1,47.5,8.25,488.0{',0.0' * 9},2", "point", None),
        (f"imu,0.0,0.0,0.0,1.0,-1.0{',0.0' * 32}", "attitude", None),
    ],
    ids=["point", "pose", "covariance", "odometry", "fix", "no fix", "no orientation"],
)
def test_the_advised_titles_fit_each_echo_of_ros_2(fields: str, kind: str, value, capsys) -> None:
    write("log", f"1700000000,5000,{fields}\n" * 2)
    [advice] = re.findall(r"--titles \S+", refuse("log", capsys))
    assert fuse(f"log --every 1 --kind {kind} {advice}")[0]["value"] == value


ODD_FILES = {
    "README.txt": "Flights of Monday\nwith some wind\n",
    "dead.csv": "",
    "header.csv": "time,x,y\n0,",
    "zeros.csv": "\0" * 512,
    "plot.png": b"\x89PNG",
}


def test_a_folder_of_tables_names_each_file_that_it_leaves_out() -> None:
    for name, content in {
        **ODD_FILES,
        "a.csv": "time,x,y\n0,1,2\n",
        "b/b.tsv": "t x y\n0 3 4\n",
    }.items():
        write(f"day/{name}", content)
    [question] = read_log("day")
    assert question.evidence == [Point([1, 2]), Point([3, 4])]
    assert all(name in " ".join(question.notes) for name in ODD_FILES)
    [question] = read_log(["day/a.csv", "day/dead.csv", "day/b/../a.csv"])
    assert (question.names, "dead.csv" in " ".join(question.notes)) == (["day/a.csv"], True)
    assert main(["fuse", "day", "--every", "1", "--output", "day/a.csv"]) != 0


@pytest.mark.parametrize("content", ["time,x,y\n0,3,4\n".encode("utf-16"), "time,x,y\n0,3,4,5\n"])
def test_a_folder_does_not_lose_the_robot_of_a_bad_table(content: str | bytes) -> None:
    write("day/a.csv", "time,x,y\n0,1,2\n")
    write("day/b.csv", content)
    with pytest.raises(InvalidInput, match=r"b\.csv: line"):
        read_log("day")


def test_a_note_names_the_column_whose_agents_would_merge() -> None:
    write("log", "time,I,x,y\n" + "".join(f"{k / 10},{k % 2},{k % 2},0\n" for k in range(4)))
    assert "in column 'I' count as one agent" in " ".join(read_log("log")[0].notes)
    [question] = read_log("log", ReadOptions(rename={"I": "agent"}))
    assert question.evidence == [Point([0, 0]), Point([1, 0])]
    assert read_log("log", ReadOptions(where={"I": "1"}))[0].evidence == [Point([1, 0])]


def test_the_points_of_different_targets_do_not_merge() -> None:
    paths = [write(f"{n}.csv", f"time,target,x,y\n1,{t},1,1\n") for n, t in enumerate("ppq")]
    assert [read_log(paths[:count])[0].kind for count in (2, 3)] == ["point", "map"]


ODOMETRY = "time,x,y,yaw\n0,0,0,0\n1,1,0,0\n"


def test_robots_with_equal_file_names_stay_apart(capsys) -> None:
    paths = [write(f"{robot}/logs/odom.csv", ODOMETRY) for robot in ("ann", "bo")]
    assert read_trails(paths).names == ["ann", "bo"]
    write("day/uwb.csv", "time,agent,target,range\n1,ann,2,5\n")
    for name, content in {**ODD_FILES, "ann.csv": ODOMETRY, "uav2.csv": ODOMETRY}.items():
        write(f"day/{name}", content)
    assert fuse("day")[0]["agents"] == 2
    write("day/cy_run2.csv", ODOMETRY)
    assert "both odometry of '2'" in refuse("day", capsys)
    Path("day/cy_run2.csv").rename("day/cy.csv")
    assert fuse("day")[0]["agents"] == 3


@pytest.mark.parametrize("options", ["", "--every 1", "--every 1 --kind map"])
def test_each_observer_may_have_its_own_file(options: str) -> None:
    write("uav1.csv", "time,target,x,y\n1,2,4,0\n1,p,2,0\n1,q,2,3\n")
    write("uav2.csv", "time,target,x,y\n1,1,-4,0\n1,p,-2,0\n1,q,-2,3\n")
    [result] = fuse(f"uav1.csv uav2.csv {options}")
    assert result["value"]["landmarks"].keys() == {"p", "q"}
    assert (result["agents"], result["frame"], result["backed"]) == (2, "1", True)


def test_an_instant_can_be_picked_and_drawn(capsys) -> None:
    rows = [f"{t},{o},{p},{x},{y}\n" for t, o, x in ((0.98, "A", 2), (1.03, "B", -2), (2, "A", 2))
            for p, y in (("p", 0), ("q", 3))]  # fmt: skip
    write("log.csv", "time,observer,target,x,y\n" + "".join(rows))
    [result] = fuse("log.csv --every 1 --where time=1.0 --picture map.svg")
    assert (result["group"], result["witnesses"]) == ({"time": "1"}, 2)
    assert "<svg" in Path("map.svg").read_text()
    assert "choose among '1', '2'" in refuse("log.csv --every 1 --where time=7", capsys)


def test_the_keys_of_gtsam_give_times_that_differ_as_floats() -> None:
    key = ord("x") << 56
    write(
        "a.g2o",
        "".join(f"EDGE_SE2 {key + n} {key + n + 1} 2 0 0 900 0 0 900 0 900\n" for n in range(3)),
    )
    fuse("a.g2o --kind map --tum out.txt")
    np.testing.assert_allclose(
        np.loadtxt("out.txt")[:, :2], [[n, 2 * n] for n in range(4)], atol=0.02
    )
