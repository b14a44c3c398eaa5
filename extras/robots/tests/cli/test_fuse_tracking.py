"""`tmesh fuse` tracks through a log, and takes surveyed anchors. The truth judges its poses."""

from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform

from extras.robots.tests.cli.test_fuse_trails import fuse, into_odometry
from extras.robots.tests.poses.logs.journeys import format_rows, make_journey
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_trails

ANCHORS = {"a": (0, 0), "b": (9, -4), "c": (8, 6), "7": (-5, 7)}


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    rows = [{"id": name, "x": x, "y": y} for name, (x, y) in ANCHORS.items()]
    Path("anchors.csv").write_text(format_rows(rows))


def drive_among_anchors(seconds: int, scale: float = 1) -> tuple[list[dict], np.ndarray]:
    """Return the log of one robot, whose odometry has a `scale`, and its true positions."""
    journey = make_journey(1, seconds)
    rows = [r | {a: scale * r[a] for a in "xy"} for r in journey.to_rows() if "yaw" in r]
    truth = journey.truth[0].translation + np.array([4, 2, 0])
    rows += [
        {"time": time, "robot": "r1", "target": name, "range": np.linalg.norm(point[:2] - anchor)}
        for time, point in zip(journey.times, truth, strict=True)
        for name, anchor in ANCHORS.items()
    ]
    return rows, truth


@pytest.mark.slow
@pytest.mark.parametrize(("options", "times"), [("", ["80"]), ("--every 70", ["70", "80"])])
def test_robots_keep_their_poses_in_a_formation_at_any_rate_of_output(options, times) -> None:
    journey = make_journey(4, 80)
    march = RigidTransform.from_translation(np.outer(journey.times[60:] - 30, [0.5, 0, 0]))
    journey.truth = [RigidTransform.concatenate([p[:60], march * p[60]]) for p in journey.truth]
    journey.odometry = [poses[0].inv() * poses for poses in journey.truth]
    results = fuse([row for row in journey.to_rows() if row.get("target") != "dock"], options)
    assert [result["group"]["time"] for result in results] == times
    assert not results[-1]["reasons"]
    for pose, truth in zip(results[-1]["value"]["agents"].values(), journey.truth, strict=True):
        wanted = into_odometry(journey, 0) * truth[-1]
        assert pose[:3] == pytest.approx(wanted.translation, abs=0.15)


def test_one_robot_with_a_false_scale_gets_its_trajectory_among_anchors() -> None:
    rows, truth = drive_among_anchors(60, scale=1.08)
    *_, last = fuse(rows, "--anchors anchors.csv --drift scale=0.1 --every 2 --tum poses")
    assert (last["value"]["anchored"], last["frame"], last["backed"]) == (True, None, True)
    assert np.loadtxt("poses/r1.txt")[60:, 1:4] == pytest.approx(truth[60:], abs=0.15)


@pytest.mark.parametrize("frame", ["", "--frame r1"])
def test_levels_are_absolute_only_in_the_shared_frame(frame: str, capsys) -> None:
    fuse(drive_among_anchors(20)[0], f"--anchors anchors.csv {frame}")
    where = "after one rotation and shift" if frame else "in the shared frame."
    assert f"if no robot lies, {where}" in capsys.readouterr().out


def test_positions_of_ids_without_odometry_are_anchors(capsys) -> None:
    rows, truth = drive_among_anchors(20)
    for name, (x, y) in ANCHORS.items():
        rows += [{"time": t, "robot": name, "position_x": x, "position_y": y} for t in (0, 1)]
    [result] = fuse(rows)
    assert result["value"]["agents"]["r1"][:3] == pytest.approx(truth[-1], abs=0.05)
    rows[-1]["position_x"] += 1
    Path("log.csv").write_text(format_rows(rows))
    assert main(["fuse", "log.csv"]) != 0
    assert "'7' has no odometry, but its position changes" in capsys.readouterr().err


@pytest.mark.parametrize(
    "text",
    [
        "id,x,y,z\n7,1.5,-2,3\n7.0,1.5,-2,3\n",
        "Survey\nAnchor ID;X (m);Y (m);Height (m)\n7;1,5;-2;3\n",
        "z_mm,y_mm,x_mm,name,room\n3000,-2000,1500,7,hall\n",
        '[{"tag": 7, "position_x": 1.5, "position_y": -2, "position_z": 3}]',
    ],
)
def test_a_table_of_anchors_has_many_forms_and_its_heights_count(text: str) -> None:
    Path("log.csv").write_text(format_rows(drive_among_anchors(2)[0]))
    Path("anchors.csv").write_text(text)
    log = read_trails(".", ReadOptions(anchors="anchors.csv"))
    assert (log.anchors, log.flat) == ({"7": [1.5, -2, 3]}, False)
    assert not any("not read" in note for note in log.notes)


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ("id,lat,lon\na,1,2\n", "", "line 1: no anchors in"),
        ("id,x,y\na,1,2\na,1,3\n", "", "line 3: an earlier row gives 'a' another position"),
        ("id,x,y\na,1,nan\n", "", "line 2: the anchor 'a' lacks a coordinate"),
        ("id,x,y\na,1,1e12\n", "", "line 2: "),
        ("id,x,y\nr1,1,2\n", "", "anchors have the ids of robots: 'r1'"),
        ("id,x,y\nZ,1,2\n", "", "no robot measures any of these anchors; use the ids '7', 'a'"),
        ("id,x,y\na,1,2\n", "--kind map", "--anchors is for trails"),
        ("id,x,y\na,1,2\n", "--output anchors.csv", "--output"),
    ],
)
def test_bad_anchors_are_refused_in_one_line(text, options, message, capsys) -> None:
    Path("log.csv").write_text(format_rows(drive_among_anchors(2)[0]))
    Path("anchors.csv").write_text(text)
    assert main(["fuse", "log.csv", "--anchors", "anchors.csv", *options.split()]) != 0
    [line] = capsys.readouterr().err.splitlines()
    assert message in line
