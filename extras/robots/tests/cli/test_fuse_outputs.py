"""The trajectories, ticks and picture of a replayed log agree with its results and the truth."""

from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.cli.test_fuse_trails import fuse, list_rows
from extras.robots.tests.poses.logs.journeys import format_rows, make_journey
from tmesh.cli import main
from tmesh.formats import ReadOptions, TrailLog, read_trails

ANCHORS = {"a": (-4, -4), "b": (14, -4), "c": (14, 6), "d": (-4, 7)}

DAY = 86_400


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    rows = [{"id": name, "x": x, "y": y} for name, (x, y) in ANCHORS.items()]
    Path("anchors.csv").write_text(format_rows(rows))


def drive(robot: int, times: np.ndarray, tilt: float) -> RigidTransform:
    """Return the true poses of a rover that rolls from side to side by `tilt`."""
    a, b = (0.25 + 0.05 * robot) * times, 0.2 * times + robot
    points = np.column_stack([5 * robot + 2 * np.sin(a), 2 * np.sin(b), 0 * times])
    angles = np.column_stack([tilt * np.sin(times), 0 * times, np.sin(b) + robot])
    return RigidTransform.from_components(points, Rotation.from_euler("xyz", angles))


def load_trajectory(name: str, results: list[dict], frame: str | None) -> np.ndarray:
    """Return the lines of a robot's file, which must have its pose of most `results`."""
    lines = np.loadtxt(f"poses/{name}.txt")
    placed = [r["value"] for r in results if name in r["deviations"] and r["frame"] == frame]
    assert len(placed) > len(results) / 2
    for value in placed:
        [line], pose = lines[abs(lines[:, 0] - value["times"][name]) < 0.002], value["agents"][name]
        assert line[1:4] == pytest.approx(pose[:3], abs=0.002)
        turn = Rotation.from_quat(pose[3:], scalar_first=True)
        assert turn.approx_equal(Rotation.from_quat(line[4:]), 0.001)
    return lines


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(16))
def test_a_trajectory_equals_the_result_at_each_tick(seed: int) -> None:
    random = np.random.default_rng(seed)
    climb, tilt, lever, stretch, leap, framed = (random.random(6) < 0.5) * [1, 0.1, 0.3, 0.1, 1, 1]
    start, offset = random.choice([0, 1.7e9]), random.choice([0, 0.037])
    jump = RigidTransform.from_exp_coords([0, 0, leap, 9 * leap, 0, 0])
    clocks = [np.arange(131) / 5 + offset * (robot + 1) for robot in range(3)]
    rows, origins = [], [drive(robot, np.zeros(1), 0)[0].inv() for robot in range(3)]
    for robot, times in enumerate(clocks):
        poses = origins[robot] * drive(robot, times, tilt)
        if robot == 1:
            poses = RigidTransform.concatenate([poses[:68], jump * poses[68:]])
        points = poses.translation * (1 + stretch) + np.outer(times, [0, 0, climb / 30])
        antennas = drive(robot, times, tilt).apply([lever, 0, 0])
        for k, time in enumerate(times):
            head = {"time": start + time, "robot": f"r{robot}"}
            numbers = [*points[k], *poses[k].rotation.as_quat()]
            pose = dict(zip(["x", "y", "z", "qx", "qy", "qz", "qw"], numbers, strict=True))
            rows.append(head | pose)
            if k % 17 == 5:  # a logger repeats a pose, at its time or within the microsecond
                rows.append(head | pose | {"time": start + time + 3e-7 * (k % 2)})
            for name, anchor in ANCHORS.items():
                metres = np.linalg.norm(antennas[k, :2] - anchor) + random.normal(0, 0.03)
                rows.append(head | {"target": name, "range": metres})
    options = f"--anchors anchors.csv --antenna {lever},0,0 --drift known_scale={1 + stretch}"
    options += " --flat" * bool(climb) + " --frame r1" * bool(framed)
    results = fuse(rows, f"{options} --faults 0 --every {random.choice([1, 2.5])} --tum poses")

    for robot, times in enumerate(clocks):
        lines = load_trajectory(f"r{robot}", results, "r1" if framed else None)
        assert lines[:, 0] - start == pytest.approx(times, abs=1e-6)
        assert not lines[:, 3].any()
        truth = drive(robot, times, tilt)
        if framed:  # that frame follows the jump and the scale of r1's odometry
            leaps = [jump if t >= clocks[1][68] else RigidTransform.identity() for t in times]
            frames = RigidTransform.concatenate(leaps) * origins[1]
            excess = stretch * (frames * drive(1, times, tilt)).translation
            truth = RigidTransform.from_translation(excess) * frames * truth
        late = times > 8
        assert lines[late, 1:4] == pytest.approx(truth.translation[late], abs=0.3)
        assert Rotation.from_quat(lines[late, 4:]).approx_equal(truth.rotation[late], 0.1).all()


@pytest.mark.slow
def test_the_trajectories_of_drifting_drones_equal_ticks_between_their_poses() -> None:
    journey = make_journey(5, is_flat=False, noise=0.05)
    results = fuse(list_rows(journey), "--every 1.3 --frame r2 --tum poses")
    for name in journey.names:
        assert np.ptp(load_trajectory(name, results, "r2")[:, 3]) > 2


def test_agents_whose_ids_are_equal_numbers_get_distinct_times() -> None:
    places = {"1": (0, 0), "01": (3, 0), "2": (0, 4), "3": (3, 4)}
    rows = [
        {"observer": a, "target": b, "x": q[0] - p[0], "y": q[1] - p[1]}
        for a, p in places.items()
        for b, q in places.items()
        if a != b
    ]
    Path("map.csv").write_text(format_rows(rows))
    assert main(["fuse", "map.csv", "--tum", "out.txt"]) == 0
    assert np.loadtxt("out.txt")[:, 0].tolist() == [0, 1, 2, 3]


def read_stamps(times: list[float], step: float = 1) -> TrailLog:
    Path("log.csv").write_text(format_rows([{"time": t, "x": 0, "y": 0, "yaw": 0} for t in times]))
    return read_trails("log.csv", ReadOptions(step=step))


@pytest.mark.parametrize(
    ("times", "every", "step", "ticks"),
    [
        ([0, 1, 2, DAY, DAY + 1, DAY + 2], 1, 1, [1, 2, DAY, DAY + 1, DAY + 2]),
        ([0, 1, 2.5, DAY + 0.5, DAY + 2], 1, 1, [1, 2, 3, DAY + 1, DAY + 2]),
        ([0, 1, 2, 61, 62, 130, 131], 100, 1, [100, 131]),
        ([0, 1, 2, 61, 62], 100, 1, [62]),
        ([0, 1, 2, 3602, 3603], 1000, 1, [1000, 2000, 3000, 3603]),
        ([0, 50, 100], 20, 25, [20, 40, 60, 80, 100]),
    ],
    ids=["a day", "off the grid", "few ticks", "no multiple", "an hour", "sparse odometry"],
)
def test_ticks_leave_out_only_the_repetitions_in_a_pause(times, every, step, ticks) -> None:
    assert read_stamps(times, step).list_ticks(every) == ticks


@pytest.mark.slow
def test_weeks_of_a_pause_cost_no_ticks_and_no_room(capsys) -> None:
    rows, pause = list_rows(make_journey(4, 12)), 29 * DAY
    later = [row | {"time": row["time"] + pause} for row in rows]
    results = fuse(rows + later, "--every 0.5 --tum poses --picture out.svg")
    times = [float(result["group"]["time"]) for result in results]
    assert times == [*np.arange(0.5, 12.5, 0.5), *np.arange(0, 12.5, 0.5) + pause]
    assert not results[23]["reasons"]
    assert not results[-1]["reasons"]
    assert len(np.loadtxt("poses/r2.txt")) == 50
    assert "odometry alone bridges" not in capsys.readouterr().err
    assert "<!-- pause of 28 days, 23:59:48 -->" in Path("out.svg").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("is_flat", [True, False])
def test_the_picture_has_heights_for_drones_and_no_room_for_a_brief_doubt(is_flat: bool) -> None:
    results = fuse(list_rows(make_journey(5, 30, is_flat=is_flat)), "--every 1 --picture out.svg")
    assert any("two places fit" in result["reasons"].values() for result in results)
    picture = Path("out.svg").read_text()
    assert "<!-- rival -->" not in picture
    assert ("<!-- height z, m -->" in picture) != is_flat
