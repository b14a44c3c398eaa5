"""The readers of trails give each robot what the log states, in any form of the log."""

import gzip
import math
import random
import re
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from extras.robots.tests.poses.logs.journeys import format_rows, make_journey
from tests.public_data import find_data
from tmesh import Drift, Sensor, Sightings
from tmesh.formats import ReadOptions, TrailLog, read_log, read_trails
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.files import find_trails

ODOMETRY = "time,robot,x,y,yaw_rad\n0,a,0,0,0\n1,a,1,0,0.5\n0,b,5,5,1\n1,b,5,6,1\n"
RANGES = "time,robot,target,range\n1,a,b,7.25\n"
ENTRIES = [
    (0, "a", "odometry", "", (0, 0, 0, 0)),
    (0, "b", "odometry", "", (5, 5, 0, 1)),
    (1, "a", "odometry", "", (1, 0, 0, 0.5)),
    (1, "a", "range", "b", (7.25,)),
    (1, "b", "odometry", "", (5, 6, 0, 1)),
]
PYFG = """EDGE_SE2 1 A0 A1 1 0 1.5707963267948966 0.01 0 0 0.01 0 0.0004
EDGE_SE2 2 A1 A2 2 0 0 0.01 0 0 0.01 0 0.0004
EDGE_SE2 1 B0 B1 0 1 0 0.01 0 0 0.01 0 0.0004
EDGE_RANGE 1 A1 B1 7.25 0.04
"""


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def write(*texts: str, names: str = "one two three four") -> list[Path]:
    paths = [Path(name) for name in names.split()[: len(texts)]]
    for path, text in zip(paths, texts, strict=True):
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    return paths


def list_entries(log: TrailLog) -> list[tuple]:
    return [(*entry[:4], tuple(round(x, 6) for x in entry.numbers)) for entry in log.entries]


@pytest.mark.parametrize("is_flat", [True, False])
@pytest.mark.parametrize("form", ["table", "pyfg"])
def test_the_trails_of_a_log_have_the_true_ways_and_ranges(form: str, is_flat: bool) -> None:
    journey = make_journey(3, 10, is_flat=is_flat)
    text = journey.to_pyfg() if form == "pyfg" else format_rows(journey.to_rows())
    Path("log.gz").write_bytes(gzip.compress(text.encode()))
    log = read_trails("log.gz")
    assert (len(log.names), log.flat) == (3, is_flat)
    [trails] = log.replay([10])
    reports = [trail.to_report() for trail in trails]
    for report, truth in zip(reports, journey.truth, strict=True):
        way = truth[0].inv().apply(truth.translation[::2])
        assert report.times.tolist() == list(range(0, 10_001, 1000))
        assert report.points / 1000 == pytest.approx(way, abs=0.002)
    gaps = np.linalg.norm(journey.truth[0].translation - journey.truth[2].translation, axis=1)
    assert reports[0].ranges[1] / 1000 == pytest.approx(gaps[::2], abs=0.006)
    assert reports[2].peers == {0, 1}  # it has no ranges itself
    assert sum(len(report.sightings) for report in reports) == len([*journey.list_sightings()]) > 0


def test_a_replay_holds_nothing_from_the_future_or_from_before_its_start() -> None:
    log = read_trails(write(format_rows(make_journey(2, 10).to_rows())))
    times = [[t and t.to_report().times.tolist() for t in step] for step in log.replay([1, 5], 3)]
    assert times == [[None, None], [[3000, 4000, 5000]] * 2]
    assert (log.list_ticks(4), log.list_ticks(5), log.list_ticks()) == ([4, 8, 10], [5, 10], [10])


def test_the_order_of_rows_changes_nothing() -> None:
    rows = make_journey(3, 5, noise=0.05).to_rows()
    ordered = list_entries(read_trails(write(format_rows(rows))))
    random.Random(1).shuffle(rows)
    assert list_entries(read_trails(write(format_rows(rows)))) == ordered


FORMS = {
    "a table for each sort": (ODOMETRY, RANGES),
    "a range beside the pose": (
        (
            "t,agent,x,y,theta_rad,target,distance\n0,a,0,0,0,b,NaN\n1,a,1,0,0.5,b,7.25\n"
            "0,b,5,5,1,,\n1,b,5,6,1,,\n"
        ),
    ),
    "a heading": (ODOMETRY.replace("yaw", "heading"), RANGES),
    "other units": (ODOMETRY, "time_ms;from;to;range (mm)\n1000;a;b;7250,0\n"),
    "failed ranges": (ODOMETRY, RANGES + "0,a,b,-1\n0,b,a,0\n"),
    "JSON": (ODOMETRY, '[{"time": 1, "robot": "a", "target": "b", "range": 7.25}]'),
}


@pytest.mark.parametrize("form", FORMS)
def test_each_form_of_a_log_gives_the_same_entries(form: str) -> None:
    assert list_entries(find_trails(write(*FORMS[form]), ReadOptions())) == ENTRIES


TAGS = {
    "a table of tags": (
        ODOMETRY,
        RANGES,
        "t,robot,target,x,y,z,qw,qx,qy,qz\n1,a,7,3,4,0,0,1,0,0\n",
    ),
    "with their distances": (ODOMETRY, RANGES, "t,robot,target,x,y,yaw_rad,range\n1,a,7,3,4,2,5\n"),
    "one table": (
        (
            "t,robot,x,y,yaw_rad,target,range\n0,a,0,0,0,,\n1,a,1,0,0.5,,\n0,b,5,5,1,,\n1,b,5,6,1,,\n"
            "1,a,,,,b,7.25\n1,a,3,4,2,7,\n"
        ),
    ),
    "a quaternion among yaws": (
        (
            "t,robot,x,y,yaw_rad,target,qw,qx,qy,qz\n0,a,0,0,0,,,,,\n1,a,1,0,0.5,,,,,\n"
            "0,b,5,5,1,,,,,\n1,b,5,6,1,,,,,\n1,a,3,4,,7,0,1,0,0\n"
        ),
        RANGES,
    ),
}


@pytest.mark.parametrize("form", TAGS)
def test_a_tag_with_an_orientation_is_a_sighted_landmark(form: str) -> None:
    log = find_trails(write(*TAGS[form]), ReadOptions())
    assert log.names == ["a", "b"]
    assert list_entries(log) == sorted([*ENTRIES, (1, "a", "sighting", "7", (3, 4, 0))])


@pytest.mark.parametrize("names", ["a.csv b.csv.gz", "uav_a_log uav_b_log", "a/log b/log"])
def test_a_file_without_a_column_of_robots_names_its_robot(names: str) -> None:
    first = "time,x,y,yaw_rad,target,range\n0,0,0,0,,\n1,1,0,0.5,b,7.25\n"
    second = "time,x,y,yaw_rad,target,range\n0,5,5,1,a,0\n1,5,6,1,,\n"
    assert list_entries(read_trails(write(first, second, names=names))) == ENTRIES


def test_options_on_columns_apply_to_the_tables_that_have_them() -> None:
    paths = write(ODOMETRY, "time,robot,peer,d,ok,x\n1,a,b,7.25,yes,1\n0,a,b,99,no,1\n")
    renamed = {"peer": "target", "d": "range"}
    log = read_trails(paths, ReadOptions(rename=renamed, where={"ok": "yes"}))
    assert list_entries(log) == ENTRIES
    with pytest.raises(InvalidInput, match="no column is named 'rssi'"):
        read_trails(paths, ReadOptions(rename=renamed, ignore=["rssi"]))


def test_the_pose_of_ros_keeps_its_tilt() -> None:
    titles = [f"field.pose.position.{a}" for a in "xyz"]
    titles += [f"field.pose.orientation.{a}" for a in "xyzw"]
    turn = Rotation.from_euler("xyz", [0.2, -0.1, 1.0])
    row = ",".join(map(str, [1, 2, 3, *turn.as_quat()]))
    log = read_trails(write(f"%time,{','.join(titles)}\n1700000000000000000,{row}\n"))
    [[trail]] = log.replay(log.list_ticks())
    report = trail.to_report()
    assert (report.times[-1], report.points[-1].tolist()) == (1.7e12, [1000, 2000, 3000])
    assert Rotation.from_quat(report.orientation, scalar_first=True).approx_equal(turn, 1e-3)


def test_rows_hold_sightings_heights_positions_and_ranges_of_fixed_radios() -> None:
    rest = (
        "time,robot,target,range,bearing_deg,height,position_x,position_y\n"
        "1,a,pad,2,90,,,\n1,b,,,,1.5,30,40\n1,mast,b,4,,,,\n"
    )
    log = read_trails(write(ODOMETRY, rest))
    assert [entry[1:] for entry in list_entries(log) if entry[2] != "odometry"] == [
        ("a", "sighting", "pad", (0, 2, 0)),
        ("b", "height", "", (1.5,)),
        ("b", "position", "", (30, 40, 0)),
        ("b", "range", "mast", (4,)),
    ]
    assert not log.flat
    assert "targets without odometry are fixed landmarks: 'mast', 'pad'" in log.notes


def test_pyfg_composes_odometry_and_takes_its_noise_from_the_covariances() -> None:
    loops = "EDGE_SE2 2 A0 A2 9 9 0 1 0 0 1 0 1\nEDGE_SE2 1 B1 A1 3 4 0 0.01 0 0 0.01 0 1\n"
    log = read_trails(write(PYFG + loops + "VERTEX_XY:PRIOR 0 L0 1 1 1 0 1\n"))
    assert list_entries(log)[-1] == (2, "A", "odometry", "", (1, 2, 0, round(math.pi / 2, 6)))
    assert (1, "B", "sighting", "A", (3, 4, 0)) in list_entries(log)
    assert re.search("PRIOR.*skipped: 1", " ".join(log.notes))
    # The three steps cover 4 m and a quarter turn.
    assert log.sensor == Sensor(0.2, range_share=0, bearing_degrees=0)
    assert log.drift.metres == pytest.approx(math.sqrt(0.03 / 4), rel=0.02)
    assert log.drift.degrees == pytest.approx(math.degrees(math.sqrt(0.0012 / 1.97)), rel=0.02)
    stated = read_trails("one", ReadOptions(sensor=Sensor(1), drift=Drift(0.5), flat=False, step=2))
    assert (stated.sensor.metres, stated.drift.metres, stated.flat, stated.step) == (
        1,
        0.5,
        False,
        2,
    )


def test_the_vertices_of_pyfg_are_no_evidence() -> None:
    text = make_journey(3, 5, noise=0.05).to_pyfg()
    whole, blind = write(text, re.sub("VERTEX.*\n", "", text))
    assert list_entries(read_trails(whole)) == list_entries(read_trails(blind))


@pytest.mark.slow
def test_the_odometry_of_turku_stays_as_near_its_truth_as_the_data_state() -> None:
    path = find_data("turku-tracks/tiers.pyfg.gz")
    words = [line.split() for line in gzip.decompress(path.read_bytes()).decode().splitlines()]
    log = read_trails(path)
    assert log.names == ["A", "B", "C", "D"]
    truth = np.array([w[3:] for w in words if w[0] == "VERTEX_SE2" and w[2][0] == "A"], float)
    (_, poses), *_ = log.collect_odometry()
    assert len(poses) == len(truth)
    ways = [
        np.pad(way - way.mean(0), [(0, 0), (0, 1)])
        for way in (truth[:, :2], poses.translation[:, :2])
    ]
    assert Rotation.align_vectors(*ways)[1] / math.sqrt(len(truth)) < 0.26


def test_in_a_crowd_both_ends_keep_a_near_link_that_only_one_logs() -> None:
    rows = [f"{t},{a},0,0,0,," for t in (0, 1) for a in range(40)]
    rows += [f"1,{a},,,,{b},{a - b}" for a in range(40) for b in range(a)]  # they stand in a line
    [trails] = read_trails(write("\n".join(["time,robot,x,y,yaw,target,range", *rows]))).replay([1])
    targets = set(trails[20].to_report().targets)
    assert len(targets) == 16
    assert targets > {*range(14, 20), *range(21, 27)}  # the other four may be far


def test_a_matrix_of_ranges_may_have_a_diagonal_and_fixed_radios() -> None:
    log = read_trails(write(ODOMETRY, RANGES + "1,a,a,0\n1,mast,pad,3\n"))
    assert list_entries(log) == ENTRIES
    assert any(note.startswith("ranges among fixed radios: 1;") for note in log.notes)


REFUSALS = {
    "no robot has odometry": (RANGES,),
    "line 1: no unit is stated for 'yaw'": (ODOMETRY.replace("_rad", ""), RANGES),
    "the ids 'A', 'a' differ only in case": (ODOMETRY.replace(",b,", ",A,"),),
    "line 1: no time in": (ODOMETRY, "robot,target,range\na,b,1\n"),
    "line 1: no column names the target of 'range'": (ODOMETRY, "time,robot,range\n1,a,1\n"),
    "line 2: this odometry has no heading": ("time,robot,x,y\n0,a,1,2\n",),
    "line 2: 'a' is its own target": (ODOMETRY, "time,robot,target,range\n1,a,a,1\n"),
    "line 2: 'c' has no odometry": (ODOMETRY, "time,robot,target,range\n1,c,d,1\n"),
    "line 2: 'a' has odometry only from 0 to 1 s": (ODOMETRY, RANGES.replace("\n1,", "\n1000,")),
    "line 4: 'one' has another pose at this time in line 2": (ODOMETRY.replace("robot", "who"),),
    "line 2: the range must be from 0 to 100,000": (ODOMETRY, RANGES.replace("7.25", "1e9")),
    "line 4: EDGE_RANGE takes 5 fields": (PYFG.replace(" 0.04", ""),),
    "line 4: '7' names no pose or landmark": (PYFG.replace("A1 B1", "A1 7"),),
    "line 4: a variance is negative": (PYFG.replace("0.04", "-1"),),
    "no odometry leads from 'A1' to 'A5'": (PYFG.replace("A1 A2", "A5 A6"),),
    "line 4: no odometry leads to its pose": (PYFG.replace("A1 B1", "A3 B1"),),
    "the times of the poses from 'A0' on do not rise": (PYFG.replace("2 A1", "0 A1"),),
    "give no other file": (PYFG, RANGES),
}


@pytest.mark.parametrize("message", REFUSALS)
def test_a_bad_log_is_refused_with_its_cause(message: str) -> None:
    with pytest.raises(InvalidInput, match=re.escape(message)):
        list(read_trails(write(*REFUSALS[message])).replay([math.inf]))


def test_sighted_poses_and_poses_without_targets_are_not_taken_for_trails() -> None:
    sighted = "time,observer,target,x,y,yaw\n0,a,b,1,2,0\n1,a,b,1,2,0\n"
    assert not any(find_trails(write(text), ReadOptions()) for text in (sighted, ODOMETRY, RANGES))


@pytest.mark.parametrize("text", [RANGES, ODOMETRY, FORMS["a range beside the pose"][0], PYFG])
def test_ranges_for_a_map_are_pointed_to_trails(text: str) -> None:
    with pytest.raises(InvalidInput, match=r"--kind trail$"):
        read_log(write(text), ReadOptions(kind="map"))


def test_a_map_that_leaves_ranges_unused_is_pointed_to_trails() -> None:
    question, *_ = read_log(write(FORMS["a range beside the pose"][0].replace(",,", ",a,7")))
    assert question.kind == "map"
    assert any(note.endswith("--kind trail") for note in question.notes)
    with pytest.raises(InvalidInput, match=r"agent 3 must be x, y and z; .* tmesh\.Trail"):
        Sightings({3: 7.25})
