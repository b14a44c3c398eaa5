"""`tmesh fuse` places robots from logs of odometry and ranges, or says what would help."""

import csv
import gzip
import itertools
import json
import math
import re
import shlex
from pathlib import Path

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

import tmesh
from extras.robots.tests.poses.logs.journeys import (
    DOCK,
    Journey,
    format_rows,
    make_example,
    make_journey,
)
from tests.public_data import find_data
from tmesh.cli import main
from tmesh.formats import ReadOptions, read_trails

EXAMPLE = Path(__file__).parents[4] / "examples" / "robots" / "trails.csv"


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse(log: Path | list[dict], options: str = "") -> list[dict]:
    if isinstance(log, list):
        Path("log.csv").write_text(format_rows(log))
    file = str(log) if isinstance(log, Path) else "log.csv"
    assert main(["fuse", file, *shlex.split(options), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())["results"]


def into_odometry(journey: Journey, robot: int, index: int | slice = -1) -> RigidTransform:
    return journey.odometry[robot][index] * journey.truth[robot][index].inv()


def measure_misfit(points: np.ndarray, truth: np.ndarray) -> float:
    """Return the root mean square of the errors, after the best turn and shift in the plane."""
    a, b = (p[:, 0] + 1j * p[:, 1] - (p[:, 0] + 1j * p[:, 1]).mean() for p in (points, truth))
    return float(np.sqrt(np.mean(abs(a * np.exp(1j * np.angle(np.vdot(a, b))) - b) ** 2)))


def test_the_example_places_its_moving_robots_and_explains_the_parked_one(capsys) -> None:
    journey, [result] = make_example(), fuse(EXAMPLE, "--output out.csv --picture out.svg")
    assert EXAMPLE.stat().st_size < 40_000
    printed = capsys.readouterr().out
    assert printed.startswith("The trails place 5 of 6 robots and 1 landmark at 45 s.")
    assert re.search(r"r6 .* no pose: too little motion\n", printed)
    assert (result["frame"], result["reasons"]) == ("r1", {"r6": "too little motion"})
    assert (
        [*result["value"]["covariances"]] == [*result["value"]["corrections"]] == journey.names[:5]
    )
    rows = list(csv.DictReader(Path("out.csv").read_text().splitlines()))
    assert [row["name"] for row in rows] == [*journey.names, "dock"]
    points = np.array([[row[axis] for axis in "xyz"] for row in rows], float)
    truth = np.array([*(poses.translation[-1] for poses in journey.truth), DOCK])
    assert measure_misfit(points, truth) < 0.12
    assert np.abs(points - into_odometry(journey, 0).apply(truth)).max() < 0.5
    assert float(rows[0]["deviation_x"]) < 0.001  # the frame is its odometry
    assert all(0.01 < float(row["deviation_x"]) < 0.3 for row in rows[1:5])
    assert all(0.2 < float(row["deviation_heading_deg"]) < 6 for row in rows[1:5])
    assert (rows[5]["reason"], rows[5]["qw"]) == ("too little motion", "")
    picture = Path("out.svg").read_text()
    assert all(
        f"<!-- {s}" in picture for s in ("r6: too little motion", "trail", "three deviations")
    )


def test_the_levels_of_the_example_bound_its_distances_in_all_outputs(capsys) -> None:
    journey, [result] = make_example(), fuse(EXAMPLE, "--output out.csv --picture out.svg")
    printed, value = capsys.readouterr().out, result["value"]
    assert ([*value["protection"]], value["protected"]) == (journey.names[:5], 1)
    rows = list(csv.DictReader(Path("out.csv").read_text().splitlines()))[:5]
    radii = np.array([row["protection_horizontal"] for row in rows], float)
    assert radii.tolist() == [level["horizontal"] for level in value["protection"].values()]
    assert all(1 < float(row["protection_heading_deg"]) < 45 for row in rows)
    shown = np.array(re.findall(r"°  +([\d.]+) m, [\d.]+ m, [\d.]+°\n", printed), float)
    assert shown == pytest.approx(radii + 0.0045, abs=0.005)
    for i, j in itertools.combinations(range(5), 2):
        mapped = math.dist(*(value["agents"][journey.names[k]][:2] for k in (i, j)))
        true = math.dist(*(journey.truth[k].translation[-1] for k in (i, j)))
        assert abs(mapped - true) <= radii[i] + radii[j]
    assert "against 1 liar, after one rotation and shift" in printed
    assert "<!-- protection level against 1 liar" in Path("out.svg").read_text()


def test_drones_in_pyfg_get_their_true_poses_in_the_chosen_frame() -> None:
    journey = make_journey(5, is_flat=False)
    Path("log").write_text(journey.to_pyfg())
    [result] = fuse(Path("log"), "--frame C")
    for name, poses in zip("ABCDE", journey.truth, strict=True):
        pose, truth = result["value"]["agents"][name], into_odometry(journey, 2) * poses[-1]
        assert pose[:3] == pytest.approx(truth.translation, abs=0.06)
        assert Rotation.from_quat(pose[3:], scalar_first=True).approx_equal(truth.rotation, 0.02)


def test_ranges_start_at_the_antenna() -> None:
    journey = make_journey(4)
    truth = np.array([poses.translation[-1] for poses in journey.truth])
    rows = [row for row in journey.to_rows() if "yaw" in row]
    journey.truth = [t * RigidTransform.from_translation([0.6, 0, 0]) for t in journey.truth]
    rows += [row for row in journey.to_rows() if "range" in row]
    [result] = fuse(rows, "--antenna 0.6,0,0")
    assert measure_misfit(np.array([*result["value"]["agents"].values()]), truth) < 0.03


@pytest.mark.slow
def test_a_trajectory_has_each_pose_and_survives_a_jump_of_the_odometry() -> None:
    journey = make_journey(4, 60)
    poses, jump = journey.odometry[1], RigidTransform.from_exp_coords([0, 0, 2, 30, 9, 0])
    journey.odometry[1] = RigidTransform.concatenate([poses[:61], jump * poses[61:]])
    results = fuse(journey.to_rows(), "--every 25 --tum poses --frame r3")
    assert [result["group"]["time"] for result in results] == ["25", "50", "60"]
    for name, truth in zip(journey.names, journey.truth, strict=True):
        rows, truth = np.loadtxt(f"poses/{name}.txt"), into_odometry(journey, 2) * truth
        assert rows[:, 0].tolist() == journey.times.tolist()
        assert rows[:, 1:4] == pytest.approx(truth.translation, abs=0.1)
        assert Rotation.from_quat(rows[:, 4:]).approx_equal(truth.rotation, 0.03).all()


@pytest.mark.slow
def test_ticks_take_the_drift_out_of_a_trajectory() -> None:
    journey = make_journey(4, 90)
    creep = RigidTransform.from_translation(np.outer(journey.times, [0.02, 0, 0]))
    journey.odometry[3] = creep * journey.odometry[3]  # 1.8 m in all
    fuse(journey.to_rows(), "--every 6 --tum poses --frame r1 --drift metres=0.1")
    truth = (into_odometry(journey, 0) * journey.truth[3]).translation
    errors = np.linalg.norm(np.loadtxt("poses/r4.txt")[:, 1:4] - truth, axis=1)
    assert errors[40:].max() < 0.4


def test_positions_put_results_and_trajectories_into_the_shared_frame() -> None:
    journey, origin = make_journey(4), np.array([500_000, 6_000_000, 0])
    rows = journey.to_rows()
    for name, poses in zip(journey.names, journey.truth, strict=True):
        for time, (x, y, _) in zip(journey.times, poses.translation + origin, strict=True):
            rows.append({"time": time, "robot": name, "position_x": x, "position_y": y})
    [result] = fuse(rows, "--every 60 --tum poses --sensor position_metres=0.3")
    assert (result["frame"], result["value"]["anchored"]) == (None, True)
    truth = journey.truth[1].translation + origin
    assert np.abs(np.loadtxt("poses/r2.txt")[:, 1:4] - truth).max() < 0.1


def list_rows(journey: Journey) -> list[dict]:
    return [row for row in journey.to_rows() if row.get("target") != "dock"]


def make_ring() -> list[dict]:
    """Leave each of seven robots its two neighbours in a ring."""
    rows = list_rows(make_journey(7))
    gaps = [abs(int(r["target"][1]) - int(r["robot"][1])) if "range" in r else 1 for r in rows]
    return [row for row, gap in zip(rows, gaps, strict=True) if gap in (1, 6)]


def make_slow_log() -> list[dict]:
    return list_rows(make_journey(4, 120, pace=0.08))


def make_sparse_log() -> list[dict]:
    return [row | {"time": 6 * row["time"] + 0.4} for row in list_rows(make_journey(4))]


def make_biased_log() -> list[dict]:
    rows, random = list_rows(make_journey(5)), np.random.default_rng(3)
    biases = random.normal(0, 0.3, (6, 6))
    for row in rows:
        if "range" in row:
            row["range"] += biases[int(row["robot"][1]), int(row["target"][1])] + random.normal(
                0, 0.15
            )
    return rows


#: For each reason: a log, the options with which it shows, and those that the advice names.
ADVICE = {
    "too few links": (make_ring, "", "--faults 0"),
    "two places fit": (make_slow_log, "", "--step 4"),
    "no link": (make_sparse_log, "", "--step 4"),
    "contradicted": (
        make_biased_log,
        "--sensor metres=0.02,range_share=0 --drift metres=0.003,degrees=0.1",
        "--sensor metres=0.15,bias_metres=0.3",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("reason", ADVICE)
def test_the_advice_for_a_reason_gives_poses(reason: str, capsys) -> None:
    make_log, options, advice = ADVICE[reason]
    before = fuse(make_log(), options)[0]["reasons"]
    assert reason in before.values()
    assert re.search(f"\n{reason}: .*{advice.split()[0]}", capsys.readouterr().out)
    after = fuse(make_log(), advice)[0]["reasons"]
    assert reason not in after.values()
    if "too few links" in after.values():  # a second cause shows, with advice of its own
        after = fuse(make_log(), f"{advice} --faults 0")[0]["reasons"]
    # In the ring, two robots can swing about their only two neighbours.
    assert len(after) <= 2 * (make_log is make_ring) < len(before)


def make_noisy_log(key: str, metres: float) -> list[dict]:
    """Let both ends of each link range, or sight each other, with independent noise."""
    journey, random = make_journey(5), np.random.default_rng(0)
    rows = [row for row in journey.to_rows() if "yaw" in row]
    for k, i, j in itertools.product(range(0, 61, 2), range(5), range(5)):
        x, y, _ = journey.truth[i][k].inv().apply(journey.truth[j].translation[k])
        cells = {"range": np.hypot(x, y)} if key == "range" else {"x": x, "y": y}
        noisy = {title: round(random.normal(value, metres), 3) for title, value in cells.items()}
        head = {"time": journey.times[k], "robot": journey.names[i], "target": journey.names[j]}
        rows += [head | noisy] * (i != j)
    return rows


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "reason"), [("range", "no link"), ("x", "contradicted")], ids=["ranges", "sightings"]
)
def test_the_advised_sensor_gives_poses_and_keeps_the_stated_fields(key, reason, capsys) -> None:
    rows = make_noisy_log(key, 0.15)
    [before] = fuse(rows, "--sensor metres=0.02,range_share=0,across_metres=0.02,bearing_degrees=0")
    assert reason in before["reasons"].values()
    advised = re.search(f"\n{reason}: .* --sensor ([^ ]*[0-9])", capsys.readouterr().out)[1]
    assert "range_share=0," in advised
    assert not fuse(rows, f"--sensor {advised}")[0]["reasons"]


@pytest.mark.slow
def test_overstated_noise_gets_the_advice_to_lower_it(capsys) -> None:
    rows = make_noisy_log("x", 0.05)
    [vague] = fuse(rows, "--sensor metres=4,across_metres=4")
    assert set(vague["reasons"].values()) == {"too little motion"}
    advice = capsys.readouterr().out.splitlines()[-1]
    assert "overstate the noise" in advice
    assert "--step" not in advice  # the log is too short for a longer trail
    assert not fuse(rows)[0]["reasons"]


def test_a_far_robot_gets_its_link_without_faults_as_advised(capsys) -> None:
    journey = make_journey(5)
    journey.truth[4] = RigidTransform.from_translation([70, 0, 0]) * journey.truth[4]
    assert fuse(list_rows(journey))[0]["reasons"] == {"r5": "no link"}
    assert "far longer than the others needs --faults 0" in capsys.readouterr().out
    assert "no link" not in fuse(list_rows(journey), "--faults 0")[0]["reasons"].values()


@pytest.mark.slow
def test_a_map_that_is_not_backed_is_so_with_fewer_faults_as_advised(capsys) -> None:
    rows = list_rows(make_journey(7))
    rows = [row for row in rows if row["robot"] > "r3" or row.get("target", "") < "r6"]
    assert not fuse(rows, "--faults 3")[0]["backed"]
    assert re.search("\nnot backed: .*smaller --faults", capsys.readouterr().out)
    assert fuse(rows, "--faults 1")[0]["backed"]


def test_heights_settle_the_mirror_image_of_level_flight_as_advised(capsys) -> None:
    journey, levels = make_journey(5), [1, 5, 3, 7, 2]
    lifts = RigidTransform.from_translation(np.outer(levels, [0, 0, 1]))
    journey.truth = [lifts[n] * poses for n, poses in enumerate(journey.truth)]
    rows = list_rows(journey)
    assert "two places fit" in fuse(rows, "--no-flat")[0]["reasons"].values()
    assert "Give heights" in capsys.readouterr().out
    rows = [r | {"height": levels[int(r["robot"][1]) - 1]} for r in rows]
    heights = [pose[2] for pose in fuse(rows)[0]["value"]["agents"].values()]
    assert heights == pytest.approx([0, 4, 2, 6, 1], abs=0.1)


def test_a_log_without_links_gives_reasons_in_each_output(capsys) -> None:
    rows = [row for row in make_journey(2, 3).to_rows() if "yaw" in row]
    rows = [row for row in rows if row["robot"] == "r1" or row["time"] > 2]
    options = "--kind trail --every 2 --output out.csv --picture out.svg --tum poses"
    first, last = fuse(rows, options)
    assert first["reasons"] == {"r1": "no link", "r2": "no odometry yet"}
    assert (last["value"], Path("poses/r1.txt").read_text()) == (None, "")
    assert Path("out.csv").read_text().count("no link") == 3
    assert "r2: no link" in Path("out.svg").read_text()
    assert "--tum skips odometry that no tick places" in capsys.readouterr().err


def test_a_table_that_fits_a_map_stays_one(capsys) -> None:
    Path("log.csv").write_text("t,observer,target,x,y,yaw,range\n0,a,b,1,2,0,2\n0,b,a,-1,-2,0,2\n")
    assert main(["fuse", "log.csv", "--step", "2"]) == 0
    printed = capsys.readouterr()
    assert printed.out.startswith("The map is")
    assert "--kind trail" in printed.err
    assert "--step has no effect on the kind map" in printed.err


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--frame r9", "--frame 'r9' names no robot; choose among 'r1'"),
        ("--drift feet=1", "--drift takes each of metres, degrees, idle_metres"),
        ("--step 0", "step must be"),
        ("--calibrate --step -1", "step must be"),
        ("--calibrate --kind map", "--calibrate is for trails"),
        ("--every 0", "every must be"),
        ("--by robot", "takes --where and --ignore"),
        ("--faults 6", "faults"),
        ("--output log.csv", "would replace the input"),
        ("--tum log.csv", "needs a folder"),
    ],
)
def test_a_bad_option_is_refused_in_one_line(options: str, message: str, capsys) -> None:
    Path("log.csv").write_text(format_rows(make_journey(2, 3).to_rows()))
    assert main(["fuse", "log.csv", *options.split()]) != 0
    assert message in capsys.readouterr().err.splitlines()[-1]


@pytest.mark.slow
def test_the_trajectories_of_turku_follow_the_motion_capture() -> None:
    path = find_data("turku-tracks/tiers.pyfg.gz")
    results = fuse(path, "--every 5 --tum poses")
    assert not any(result["reasons"] for result in results[5:])
    words = [line.split() for line in gzip.decompress(path.read_bytes()).decode().splitlines()]
    vertices = [w for w in words if w[0] == "VERTEX_SE2"]
    truth = np.array([[w[3:5] for w in vertices if w[2][0] == name] for name in "ABCD"], float)
    poses = np.array([np.loadtxt(f"poses/{name}.txt")[:, 1:3] for name in "ABCD"])
    shapes = [measure_misfit(poses[:, k], truth[:, k]) for k in range(truth.shape[1])]
    assert np.median(shapes) < 0.05
    assert measure_misfit(poses.reshape(-1, 2), truth.reshape(-1, 2)) < 0.4


def test_the_pose_of_a_robot_that_stopped_logging_is_called_old(capsys) -> None:
    rows = csv.DictReader(EXAMPLE.read_text().splitlines())
    rows = [row for row in rows if row["robot"] != "r3" or float(row["time_s"]) <= 35]
    [result] = fuse(rows, "--output out.csv")
    assert (result["value"]["times"]["r1"], result["value"]["times"]["r3"]) == (45, 35)
    assert "the pose of 'r3' is 10.0 s old" in capsys.readouterr().err
    table = csv.DictReader(Path("out.csv").read_text().splitlines())
    assert {row["name"]: row["pose_time"] for row in table}["r3"] == "35.0"


@pytest.mark.slow
def test_the_picture_shows_the_mirror_image_of_level_flight_from_the_side() -> None:
    journey = make_journey(5)
    lifts = RigidTransform.from_translation(np.outer([1, 5, 3, 7, 2], [0, 0, 1]))
    journey.truth = [lifts[n] * poses for n, poses in enumerate(journey.truth)]
    fuse(list_rows(journey), "--no-flat --picture out.svg")
    picture = Path("out.svg").read_text()
    assert all(f"<!-- {text} -->" in picture for text in ("two places fit", "rival", "z, m"))
    [trails] = read_trails("log.csv", ReadOptions(flat=False)).replay([30])
    rivals = tmesh.fuse(trails).rivals
    assert sorted((rivals[3] - rivals[0])[:, -1, 2]) == pytest.approx([-6, 6], abs=0.5)
