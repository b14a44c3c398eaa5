"""Tables and pose graphs become the evidence for a map."""

import math
from pathlib import Path

import numpy as np
import pytest

from tmesh import Sensor
from tmesh.formats import EvidenceTable, ReadOptions, read_questions
from tmesh.support.errors import InvalidInput

XYZ = "observer,target,x,y,z"


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read_all(*texts: str, **options) -> list[EvidenceTable]:
    paths = [Path(f"{number}.txt") for number in range(len(texts))]
    for path, text in zip(paths, texts, strict=True):
        path.write_text(text, encoding="utf-8")
    return read_questions(paths, ReadOptions(**options))


def read(*texts: str, **options) -> EvidenceTable:
    [question] = read_all(*texts, **options)
    return question


@pytest.mark.parametrize(
    ("titles", "cells"),
    [
        ("x,y,z", "0,3,4"),
        ("Z [cm],Y [mm],X (km)", "400,3000,0"),
        ("x_mm,y_mm,z_mm", "0,3000,4000"),
        ("x,y,z\n,,mm,cm,m", "0,300,4"),
        ("x/ft,y/ft,z/in", "0,9.84252,157.4803"),
        ("range,bearing_deg,elevation", "5,90,53.1301"),
        ("range,bearing_rad,elevation", "5,1.570796,0.927295"),
        ("Distance (cm),Azimuth (°),elevation_rad", "500,-270,0.927295"),
        ("x,y,z,range,bearing", "0,3,4,1,1"),
    ],
)
def test_each_notation_of_a_point_gives_metres(titles: str, cells: str) -> None:
    question = read(f"observer,target,{titles}\na,pad,{cells}\n")
    assert (question.kind, question.names) == ("map", ["a"])
    assert question.evidence[0].seen["pad"] == pytest.approx([0, 3, 4], abs=1e-5)
    assert question.evidence[0].up is None


@pytest.mark.parametrize(
    ("titles", "cells"),
    [("yaw_deg", "90"), ("theta_rad", "1.570796"), ("qw,qx,qy,qz", "0.7071,0,0,0.7071")],
)
def test_a_target_keeps_its_orientation_as_agent_or_landmark(titles: str, cells: str) -> None:
    blank = "," * cells.count(",")
    rows = f"r10,r2,1,0,0,{blank}\nr2,tag,2,0,0,{cells}\nr2,7,3,0,0,{blank}\nr2,r11,2,0,0,{cells}\n"
    question = read(f"{XYZ},{titles}\n{rows}")
    assert question.names == ["r2", "r10", "r11"]
    second, tenth, silent = question.evidence
    assert (list(tenth.seen), list(second.seen), silent) == ([0], ["tag", "7", 2], None)
    for key in ("tag", 2):
        assert second.seen[key].apply([1, 0, 0]) == pytest.approx([2, 1, 0], abs=1e-5)
    *_, agents, landmarks = question.notes
    assert ("are agents: 'r11';" in agents, "are landmarks: 'tag';" in landmarks) == (True, True)


@pytest.mark.parametrize(
    ("sightings", "agents"),
    [
        ("left>tag1 right>tag1 right>door", "left right"),
        ("0>10 1>10 1>11", "0 1"),
        ("L>A R>A", "L R"),
        ("left>right right>rear right>tag1", "left rear right"),
        ("r0>r1 r1>tag36h11:0 r1>7", "r0 r1"),
        ("0>1 1>2 1>tag3", "0 1 2"),
        ("0>1.0 1>2.0", "0 1 2"),
        ("a>b b>c b>pad", "a b c"),
        ("uav1>uav12 uav1>pad1", "uav1 uav12"),
        ("robot_a>robot_b robot_a>tag_b", "robot_a robot_b"),
    ],
)
def test_a_silent_target_is_an_agent_only_if_named_like_a_robot(
    sightings: str, agents: str
) -> None:
    rows = "".join(f"{pair.replace('>', ',')},1,2,3,0.5\n" for pair in sightings.split())
    assert read(f"{XYZ},yaw_rad\n{rows}").names == agents.split()


def test_a_robot_that_observes_in_any_row_is_an_agent_wherever_its_pose_is_seen() -> None:
    text = f"day,{XYZ},yaw_rad\n1,alpha,golf,1,2,3,0.5\n2,golf,,,,,\n"
    assert read_all(text, by=["day"])[0].names == ["alpha", "golf"]
    assert read(text, where={"day": "1"}).names == ["alpha", "golf"]
    assert read(text, ignore=["day"]).names == ["alpha", "golf"]


def test_a_flat_swarm_knows_up_and_a_row_without_a_point_keeps_its_observer() -> None:
    question = read("robot,target,range,bearing_deg\na,b,2,180\na,pad,1,0\nb,pad,NA,NA\nc,,,\n")
    assert question.evidence[0].seen[1] == pytest.approx([-2, 0, 0])
    assert [len(each.seen) for each in question.evidence] == [2, 0, 0]
    assert [each.up.tolist() for each in question.evidence] == [[0, 0, 1]] * 3
    assert question.notes == ["sightings without a point are skipped"]


def test_tables_of_different_forms_join_by_their_groups() -> None:
    points = f"time,{XYZ}\n1,a,b,1,2,3\n2,a,b,4,5,6\n"
    polar = "time;observer;target;range;bearing_deg;extra\n2;b;pad;2,5;0;0,4\n"
    about = "time,robot,position_x,position_y,up_x,up_y,up_z\n2,b,10,20,0,1,0\n"
    first, second = read_all(points, polar, about, by=["time"], up=[0, 0, 2], sensor=Sensor(0.3))
    assert (first.names, list(first.evidence[0].seen)) == (["a"], ["b"])
    a, b = second.evidence
    assert (a.seen[1].tolist(), a.up.tolist(), a.position) == ([4, 5, 6], [0, 0, 2], None)
    assert (b.seen["pad"].tolist(), b.extra_metres) == ([2.5, 0, 0], {"pad": 0.4})
    assert (b.up.tolist(), b.position.tolist(), b.sensor.metres) == ([0, 1, 0], [10, 20, 0], 0.3)


@pytest.mark.parametrize(
    ("text", "options", "kind"),
    [
        ("observer,target,x,y\na,pad,1,2\nb,pad,1,3\n", {}, "point"),
        ("observer,target,x,y\na,pad,1,2\na,mast,1,3\n", {"where": {"target": "pad"}}, "point"),
        ("observer,target,x,y\na,pad,1,2\na,mast,1,3\n", {}, "map"),
        ("observer,target,x,y\na,pad,1,2\n", {"kind": "map"}, "map"),
        ("source,target,range,bearing,yaw_rad\na,b,1,0,1\nb,a,1,2,-1\n", {}, "frames"),
        ("source,target,x,y,z,w\na,b,0,0,0,1\nb,a,0,0,0,1\n", {}, "frames"),
        ("source,target,x,y,yaw_rad\na,b,1,0,1\n", {}, "map"),
        ("EDGE_SE2 0 1 1 0 0 1 0 0 1 0 1\n", {}, "frames"),
    ],
)
def test_a_valid_table_of_another_kind_stays_one(text: str, options: dict, kind: str) -> None:
    assert read(text, **options).kind == kind


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{XYZ}\na,a,1,2,3\n", "line 2: agent 'a' sights itself"),
        (f"{XYZ}\na,b,1,2,3\na,b,1,2,3\n", "line 3: 'a' already sighted 'b' in line 2; separate"),
        (f"{XYZ}\na,b,1,2,\n", "line 2: column 'z' is empty"),
        (f"{XYZ}\na,,1,2,3\n", "line 2: column 'target' is empty"),
        (f"{XYZ}\na,b,1e9,2,3\n", "line 2: .* must lie within"),
        (f"{XYZ},yaw\na,b,1e308,2,3,0\n", "line 2: .* must lie within"),
        (f"{XYZ}\na,{'b' * 65},1,2,3\n", "line 2: "),
        (f"{XYZ}\n" + "".join(f"a,{n},1,2,3\n" for n in range(65)), "line 66: .* over 64"),
        (f"{XYZ},extra\na,b,1,2,3,-1\n", "line 2: extra_metres"),
        (f"{XYZ},up_x,up_y,up_z\na,b,1,2,3,0,0,0\n", "line 2: up must have a length"),
        (f"{XYZ},up_x,up_y,up_z\na,b,1,2,3,0,0,1\na,c,1,2,3,0,1,0\n", "line 3: .* another up"),
        ("observer,target,x,y,z_yd\na,b,1,2,3\n", "line 1: column 'z_yd' has an unknown unit"),
        ("observer,target,x_cm,y,z\na,b,1,2,3\n", "line 1: no unit is stated for 'y', 'z'"),
        ("observer,target,range,bearing,elevation_m\na,b,1,2,3\n", "line 1: .* unknown unit"),
        ("observer,target,range,bearing_rad\na,b,-1,2\n", "line 2: the range is negative"),
        ("observer,target,range\na,b,1\n", "line 1: a range without a bearing"),
        ("observer,x,y,z\na,1,2,3\n", "line 1: no sightings in"),
        ("EDGE_SE2 0 1 1 0 0 1 0 0 1 0 -1\n", "line 1: the information matrix .* --sensor"),
        ("EDGE_SE2 0 1 1 0 0 1 x 0 1 0 1\n", "line 1: the information matrix"),
    ],
)
def test_a_bad_table_is_refused_with_its_line(text: str, message: str) -> None:
    with pytest.raises(InvalidInput, match=message):
        read(text, kind="map")


def test_only_a_map_takes_several_files() -> None:
    with pytest.raises(InvalidInput, match="the kind point takes one file"):
        read("x,y\n1,2\n", "x,y\n1,2\n", kind="point")


def test_a_flat_pose_graph_gives_poses_and_their_noise() -> None:
    edges = [(0, 1, 100), (1, 2, 100), (0, 10, 4)]
    text = "".join(f"EDGE_SE2 {i} {j} 1 2 1.570796 {w} 0 0 {w} 0 400\n" for i, j, w in edges)
    question = read(text, kind="map")
    first, _, _, last = question.evidence
    assert (question.names, last.seen, question.notes) == (["0", "1", "2", "10"], {}, [])
    assert first.seen[3].apply([1, 0, 0]) == pytest.approx([1, 3, 0], abs=1e-5)
    assert (first.up.tolist(), first.sensor.range_share) == ([0, 0, 1], 0)
    assert (first.sensor.metres, first.sensor.across_metres) == pytest.approx((0.1, 0.1))
    assert first.sensor.orientation_degrees == pytest.approx(math.degrees(0.05))
    assert first.extra_metres == pytest.approx({3: math.sqrt(0.5**2 - 0.1**2)})


def test_a_spatial_pose_graph_states_the_noise_of_half_angles() -> None:
    information = " ".join(map(str, np.diag([25] * 3 + [400] * 3)[np.triu_indices(6)]))
    text = f"EDGE_SE3:QUAT 0 1 1 2 3 1 0 0 0 {information}\n"
    first = read(text, kind="map").evidence[0]
    assert first.seen[1].apply([0, 1, 0]) == pytest.approx([1, 1, 3])
    assert (first.up, first.sensor.metres) == (None, pytest.approx(0.2))
    assert first.sensor.orientation_degrees == pytest.approx(math.degrees(0.1))
    assert read(text, kind="map", sensor=Sensor(3)).evidence[0].sensor == Sensor(3)


@pytest.mark.parametrize(
    ("yaw", "role", "agents", "option"),
    [
        ("0", None, "alpha bravo echo", "landmarks"),
        ("0", "landmarks", "alpha bravo", "agents"),
        ("", None, "alpha bravo", "agents"),
        ("", "agents", "alpha bravo echo", "landmarks"),
    ],
)
def test_a_note_names_the_option_for_a_posed_targets_other_role(yaw, role, agents, option) -> None:
    rows = f"alpha,bravo,8,0,{yaw}\nbravo,echo,1,2,0\nbravo,pad,3,3,\n"
    question = read(f"observer,target,x,y,yaw_deg\n{rows}", posed_targets=role)
    assert question.names == agents.split()
    assert f"'echo'; --posed-targets {option}" in question.notes[-1]
