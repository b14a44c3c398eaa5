"""`tmesh fuse --calibrate` finds the noise of a simulation, and its output reproduces the run."""

import csv
import json
import shlex
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

import tmesh
from extras.robots.tests.poses.logs.journeys import format_rows, make_journey
from tests.public_data import find_data
from tests.sw.cli.noisy_logs import Drive
from tmesh.cli import main
from tmesh_lab.experiments.trails.calibrated import score_command
from tmesh_lab.experiments.trails.recorded_missions import UWB_NOISE


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse(rows: list[dict], options: str = "--calibrate") -> dict:
    Path("log.csv").write_text(format_rows(rows))
    assert main(["fuse", "log.csv", *shlex.split(options), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())


def judge_positions(drive: Drive, document: dict, seed: int = 0) -> tuple[np.ndarray, np.ndarray]:
    """Return the errors in the printed frame, and whether each lies in its printed 99 % ellipse."""
    times, truth = drive.draw_truth(np.random.default_rng(seed))
    errors, squares = [], []
    for tick in document["results"]:
        k, frame = abs(times - float(tick["group"]["time"])).argmin(), tick["frame"]
        for name in tick["deviations"].keys() - {frame} if times[k] >= 30 else ():  # a full trail
            poses, point = tick["value"]["agents"], truth[name][0][k]
            if frame:
                x, y, _, qw, _, _, qz = poses[frame]
                turn = np.exp(1j * (2 * np.arctan2(qz, qw) - truth[frame][1][k]))
                point = complex(x, y) + turn * (point - truth[frame][0][k])
            elif drive.gps:
                point += 5e5 + 6e6j
            error = np.subtract(poses[name][:2], [point.real, point.imag])
            covariance = np.array(tick["value"]["covariances"][name])[:2, :2]
            assert tick["deviations"][name][:2] == pytest.approx(covariance.diagonal() ** 0.5)
            errors.append(np.hypot(*error))
            squares.append(error @ np.linalg.solve(covariance, error))
    return np.array(errors), np.array(squares) <= -2 * np.log(0.01)


@pytest.mark.slow
@pytest.mark.parametrize("drive", [Drive(2, 90, hertz=1), Drive(2, 60, hertz=1, anchored=True)])
def test_printed_deviations_belong_to_the_printed_frame(drive: Drive) -> None:
    noise = "--sensor metres=0.2,range_share=0,bias_metres=0 --drift metres=0.06,degrees=4"
    document = fuse(drive.to_rows(), f"{noise} --frame r0 --every 3 --output out.csv")
    errors, inside = judge_positions(drive, document)
    assert len(errors) >= 10
    assert inside.mean() >= 0.9
    last = document["results"][-1]
    assert (max(last["deviations"]["r0"]) > 0.01) == drive.anchored  # then against the survey
    assert last["protection_frame"] == "aligned map"
    rows = {row["name"]: row for row in csv.DictReader(Path("out.csv").read_text().splitlines())}
    assert float(rows["r1"]["deviation_y"]) == pytest.approx(last["deviations"]["r1"][1])
    assert rows["r1"]["protection_frame"] == "aligned map" * bool(rows["r1"]["protected"])


DRIVES = {
    "precise and frequent": Drive(hertz=10, metres=0.02, drift=0.015, degrees=1),
    "rough": Drive(metres=0.5, drift=0.2, degrees=10),
    "biased radios": Drive(robots=8, seconds=90, bias=0.3),
    "common offset": Drive(range_offset=0.6),
    "long odometry": Drive(odometry_scale=1.25),
    "long ranges": Drive(robots=1, seconds=400, anchored=True, range_scale=1.15),
    "raised anchors": Drive(anchored=True, ceiling=3),
    "outliers": Drive(robots=6, outliers=0.1),
    "sightings": Drive(bearing=3),
    "positions": Drive(gps=4),
    "parked robots": Drive(robots=6, parked=2),
    "long rest": Drive(rest=600, seconds=800, hertz=1),
    "resets": Drive(reset=True),
    "sparse odometry": Drive(hertz=0.3, speed=0.3, seconds=600),
    "many robots": Drive(robots=24, seconds=90, hertz=1),
}
QUICK = "precise and frequent", "biased radios", "common offset", "long odometry"
SWAMPED = pytest.param(
    Drive(robots=6, outliers=0.2),
    marks=pytest.mark.xfail(
        reason="the tracker rejects edges with so many outliers", raises=AssertionError, strict=True
    ),
)


@pytest.mark.slow
@pytest.mark.long_cases(drive=[*(DRIVES[n] for n in DRIVES if n not in QUICK), *SWAMPED.values])
@pytest.mark.parametrize("drive", [*DRIVES.values(), SWAMPED], ids=[*DRIVES, "many outliers"])
def test_the_calibrated_noise_is_within_half_of_the_true_one(drive: Drive) -> None:
    document = fuse(drive.to_rows(), "--calibrate --flat --every 10")
    sensor, drift = (document["calibration"][key] for key in ("sensor", "drift"))
    # A keyframe has the mean of both ends' ranges, and each has the median of a few.
    samples = (2 if drive.robots > 1 and not drive.bearing else 1) * max(drive.hertz / 4, 1)
    metres = sensor["metres"] + 10 * sensor["range_share"]  # at a usual distance
    assert drive.metres / samples**0.5 / 1.5 < metres < 1.5 * drive.metres
    pairs = [
        (drift["metres"], drive.drift),
        (drift["degrees"], drive.degrees),
        (sensor["bias_metres"], drive.bias),
        (sensor["bearing_degrees"], drive.bearing),
        (sensor["position_metres"], drive.gps),
    ]
    ratios = [round(estimate / truth, 2) for estimate, truth in pairs if truth]
    assert 1 / 1.5 < min(ratios) <= max(ratios) < 1.5
    assert sensor["range_scale"] == pytest.approx(drive.range_scale, abs=0.01)
    assert sensor["range_offset"] == pytest.approx(drive.range_offset, abs=0.15)
    assert drift["known_scale"] == pytest.approx(drive.odometry_scale, abs=0.03)
    # In those two, even the true noise loses poses at some ticks. Further tests compare with it.
    if not drive.outliers and drive != DRIVES["rough"]:
        counts = [len(tick["deviations"]) for tick in document["results"][-5:]]
        assert np.median(counts) == drive.robots - drive.parked


ANCHORED = Drive(1, 120, metres=0.02, drift=0.02, degrees=1, anchored=True, range_offset=0.3)


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        {"size": 0.1, "speed": 2, "pattern": 0.07},
        pytest.param({"size": 0.15, "robots": 2, "pattern": -0.1}, marks=pytest.mark.slow),
        pytest.param({"wall": 0.3}, marks=pytest.mark.slow),
        pytest.param({"lasting": 0.1}, marks=pytest.mark.slow),
    ],
    ids=["antenna pattern", "opposite pattern", "wall", "slow errors"],
)
def test_lasting_errors_pass_for_no_scale(changes: dict) -> None:
    calibration = fuse(replace(ANCHORED, **changes).to_rows(), "--calibrate --flat")["calibration"]
    sensor, drift = calibration["sensor"], calibration["drift"]
    assert sensor["range_scale"] == pytest.approx(1, abs=0.02)
    assert drift["known_scale"] == pytest.approx(1, abs=max(0.02, 3 * drift["scale"]))
    if "pattern" in changes:  # the anchors lie close together
        assert any("the ranges' scale within" in limit for limit in calibration["limits"])


@pytest.mark.slow
@pytest.mark.parametrize(
    "drive",
    [Drive(metres=0.03, lasting=0.1), Drive(metres=0.05, gps=0.2, lasting_gps=1.5)],
    ids=["ranges", "GPS"],
)
def test_calibrated_ellipses_allow_for_lasting_errors(drive: Drive) -> None:
    document = fuse(drive.to_rows(), "--calibrate --flat --every 5")
    errors, inside = judge_positions(drive, document)
    assert len(errors) >= 60
    assert inside.mean() >= 0.9
    assert abs(document["calibration"]["sensor"]["range_offset"]) < 0.3


@pytest.mark.slow
@pytest.mark.parametrize("scale", [1.15, 0.85])
def test_a_slow_pair_finds_the_scale_of_its_odometry(scale: float) -> None:
    drive = Drive(2, 180, hertz=1, size=0.45, speed=0.5, metres=0.1, drift=0.05, degrees=1)
    drift = fuse(replace(drive, odometry_scale=scale).to_rows())["calibration"]["drift"]
    assert drift["known_scale"] == pytest.approx(scale, abs=min(0.06, 3 * drift["scale"]))


@pytest.mark.long
def test_a_slow_rover_among_anchors_keeps_all_its_ranges() -> None:
    drive = Drive(1, 500, hertz=1, speed=0.05, metres=0.1, drift=0.08, anchored=True)
    chosen, stated = (
        judge_positions(drive, fuse(drive.to_rows(), f"--calibrate --every 5 {step}"))[0]
        for step in ("", "--step 1")
    )
    assert len(stated) >= 70
    assert np.linalg.norm(chosen) / len(chosen) ** 0.5 <= 1.2 * np.mean(stated**2) ** 0.5


@pytest.mark.slow
def test_calibration_takes_the_median_of_a_repeated_stamp_as_the_tracker_does() -> None:
    rows, repeated = replace(ANCHORED, seconds=40, hertz=1).to_rows(), []
    for row, error in zip(rows, np.random.default_rng(0).uniform(0.5, 1, len(rows)), strict=True):
        if "range" in row:
            repeated += [row | {"range": row["range"] + own} for own in (error, -error, 0)]
        else:
            repeated += [row] * 3
    assert fuse(repeated)["calibration"] == fuse(rows)["calibration"] is not None


def test_the_options_state_the_bias_whatever_its_default() -> None:
    options = fuse(Drive(2, 20, bearing=1).to_rows())["calibration"]["options"]
    assert f"bias_metres={tmesh.Sensor().bias_metres:g}" in options


@pytest.mark.long
def test_outliers_cost_calibration_hardly_more_poses_than_the_true_noise() -> None:
    drive = DRIVES["outliers"]
    true = "--sensor metres=0.2,range_share=0,bias_metres=0.02 --drift metres=0.06,degrees=4"
    own, best = (
        [len(tick["deviations"]) for tick in fuse(drive.to_rows(), f"{o} --every 5")["results"]]
        for o in ("--calibrate", true)
    )
    assert np.mean(own) >= max(0.95 * np.mean(best), 0.8 * drive.robots)


@pytest.mark.long
def test_rough_sensors_cost_calibration_few_more_poses_than_the_true_noise() -> None:
    """Their headings lie at the limit of publication, so a single drive proves nothing."""
    logs = [DRIVES["rough"].to_rows(seed) for seed in range(20, 28)]
    true = "--sensor metres=0.35,range_share=0,bias_metres=0 --drift metres=0.2,degrees=10"
    own, best = (
        [len(tick["deviations"]) for rows in logs for tick in fuse(rows, options)["results"]]
        for options in ("--calibrate --every 10", f"{true} --every 10")
    )
    assert np.mean(own) >= max(0.8 * np.mean(best), 0.6 * DRIVES["rough"].robots)


@pytest.mark.slow
def test_the_printed_options_and_python_reproduce_the_calibration(capsys) -> None:
    rows = Drive(robots=1, seconds=60, anchored=True, range_scale=1.1, odometry_scale=0.8).to_rows()
    document, scope = fuse(rows), {"tmesh": tmesh}
    _, _, options, _, python, *_ = capsys.readouterr().out.splitlines()
    assert document["results"][0]["deviations"]
    assert fuse(rows, options)["results"] == document["results"]
    exec(python.strip(), scope)
    scope["trail"].add_odometry(0, (8, 0, 0))
    scope["trail"].add_range(0, "A", 11)
    report = scope["trail"].to_report()
    assert [report.points[0, 0], report.ranges[0, 0]] == pytest.approx([10_000] * 2, rel=0.03)


def test_known_scales_give_true_trajectories_and_corrections_of_the_raw_odometry() -> None:
    journey = make_journey(4)
    rows = journey.to_rows()
    for row in rows:
        row |= {"x": 1.5 * row["x"], "y": 1.5 * row["y"]} if "yaw" in row else {}
        row |= {"range": 1.2 * row["range"] - 0.1} if "range" in row else {}
    options = "--sensor range_scale=1.2,range_offset=-0.1 --drift known_scale=1.5"
    [result] = fuse(rows, f"{options} --every 30 --tum poses")["results"]
    raw = 1.5 * journey.odometry[0].translation[-1]
    assert result["value"]["agents"]["r1"][:3] == pytest.approx(raw, abs=0.01)
    gaps = np.loadtxt("poses/r1.txt")[:, 1:4] - np.loadtxt("poses/r2.txt")[:, 1:4]
    truth = journey.truth[0].translation - journey.truth[1].translation
    assert np.linalg.norm(gaps, axis=1) == pytest.approx(np.linalg.norm(truth, axis=1), abs=0.05)


@pytest.mark.parametrize(("metres", "is_hinted"), [(0.1, True), (0.2, False)])
def test_understated_noise_points_to_calibration(metres: float, is_hinted: bool, capsys) -> None:
    rows = Drive(robots=1, seconds=60, anchored=True, drift=0.03, degrees=1).to_rows()
    fuse(rows, f"--sensor metres={metres},range_share=0")
    assert ("--calibrate" in capsys.readouterr().err) == is_hinted


@pytest.mark.parametrize(("options", "is_hinted"), [("", True), ("--sensor metres=0.1", False)])
def test_two_robots_with_the_default_noise_get_the_same_hint(options, is_hinted, capsys) -> None:
    fuse(Drive(robots=2, seconds=40, metres=0.03, drift=0.02, degrees=1).to_rows(), options)
    assert ("--calibrate" in capsys.readouterr().err) == is_hinted


@pytest.mark.slow
def test_a_wrong_scale_that_spoils_only_the_long_edges_points_to_calibration(capsys) -> None:
    rows = Drive(seconds=60, anchored=True, drift=0.03, degrees=1, range_scale=1.06).to_rows()
    fuse(rows, "--sensor metres=0.2,range_share=0")
    assert "many edges were outliers" in capsys.readouterr().err


@pytest.mark.slow
def test_a_short_log_says_what_it_cannot_tell_and_keeps_a_stated_step() -> None:
    short, long = (
        fuse(Drive(seconds=seconds).to_rows(), "--calibrate --step 0.75")["calibration"]
        for seconds in (10, 120)
    )
    assert short["step"] == long["step"] == 0.75
    assert "drift.degrees" in short["limits"][0]
    assert short["drift"]["degrees"] >= Drive.degrees / 1.5
    assert short["drift"]["scale"] > 2 * long["drift"]["scale"]
    assert "the ranges' scale" in short["limits"][1]
    assert not any("drift." in limit or "sensor.metres" in limit for limit in long["limits"])


@pytest.mark.parametrize("drive", [Drive(seconds=1, hertz=1), Drive(1, 5), Drive(2, 9, parked=2)])
def test_a_log_without_poses_is_fused_as_stated(drive: Drive, capsys) -> None:
    assert fuse(drive.to_rows())["calibration"] is None
    assert "the noise stays as stated" in capsys.readouterr().err


@pytest.mark.slow
def test_slow_robots_get_a_longer_step_and_poses() -> None:
    document = fuse(Drive(speed=0.06, seconds=400, hertz=1).to_rows())
    assert document["calibration"]["step"] > 1
    assert not document["results"][-1]["reasons"]


@pytest.mark.long
@pytest.mark.parametrize("name", UWB_NOISE)
def test_a_real_recording_needs_no_truth(name: str) -> None:
    data = find_data(f"uwb-robots/{name}/truth.csv").parents[2]
    own, reference = (score_command(data, name, noise) for noise in ("calibrated", "reference"))
    assert own.published >= min(0.8 * reference.published, 0.8)
    assert np.median(own.errors) <= min(1.5 * np.median(reference.errors), 0.5)
    assert own.inside.mean() >= 0.9


@pytest.mark.slow
@pytest.mark.long_cases(name=set(UWB_NOISE) - {"brussels-1", "miluv-3"})
@pytest.mark.parametrize("name", UWB_NOISE)
def test_a_real_recording_needs_no_stated_noise(name: str) -> None:
    data = find_data(f"uwb-robots/{name}/truth.csv").parents[2]
    score = score_command(data, name, "no noise stated")
    assert score.published > 0.5
    assert np.mean((score.errors > 1) & ~score.inside) <= (0.03 if name == "brussels-1" else 0.02)


@pytest.mark.slow
def test_a_log_that_refutes_the_default_noise_is_calibrated_unasked(capsys) -> None:
    drive = Drive(seconds=60, anchored=True, metres=0.05, drift=0.03, degrees=1, range_scale=1.08)
    document = fuse(rows := drive.to_rows(), "--every 5")
    assert "so it was calibrated" in capsys.readouterr().err
    assert document["calibration"]["sensor"]["range_scale"] == pytest.approx(1.08, abs=0.01)
    errors, inside = judge_positions(drive, document)
    assert errors.max() < 0.5 < 0.9 < inside.mean()
    assert "calibration" not in fuse(rows, "--drift metres=0.04")


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_a_scale_that_the_log_cannot_attribute_keeps_its_uncertainty(seed: int) -> None:
    """Without anchors, long ranges pass for short odometry. The odometry's true scale is 1."""
    drive = Drive(seconds=90, metres=0.03, drift=0.02, degrees=1, range_scale=1.07)
    drift = fuse(drive.to_rows(seed))["calibration"]["drift"]
    assert 0.04 < 1 - drift["known_scale"] < 2.5 * drift["scale"]


@pytest.mark.slow
@pytest.mark.parametrize("scale", [0.95, 1.05])
def test_an_unasked_calibration_with_a_false_scale_keeps_the_poses_in_their_ellipses(scale) -> None:
    drive = Drive(2, 90, metres=0.05, drift=0.03, degrees=1, range_scale=scale)
    documents = [fuse(drive.to_rows(seed), "--every 5") for seed in range(3)]
    assert any("calibration" in document for document in documents)
    inside = [judge_positions(drive, document, seed)[1] for seed, document in enumerate(documents)]
    assert np.concatenate(inside).mean() > 0.95


@pytest.mark.long
def test_the_advised_calibration_of_real_drones_without_heights_keeps_their_poses(capsys) -> None:
    folder, counts = find_data("uwb-robots/miluv-3/truth.csv").parent, []
    words = f"{folder}/odometry.csv {folder}/ranges.csv --anchors {folder}/anchors.csv --every 5"
    for options in [], ["--calibrate"]:
        assert main(["fuse", *words.split(), *options, "--json", "out.json"]) == 0
        assert "--calibrate" in capsys.readouterr().err
        ticks = json.loads(Path("out.json").read_bytes())["results"]
        counts.append(sum(len(tick["deviations"]) for tick in ticks))
    assert counts[1] >= counts[0] > 0


def test_a_calibration_with_an_absurd_drift_changes_no_result(monkeypatch, capsys) -> None:
    rows = Drive(2, 40, metres=0.05, drift=0.03, degrees=1).to_rows()
    absurd = SimpleNamespace(drift=tmesh.Drift(degrees=88))
    monkeypatch.setattr("tmesh_robots.cli.fuse_trails.calibrate_log", lambda *_: absurd)
    document = fuse(rows)
    assert "a drift of 88°, which rather means mirrored axes" in capsys.readouterr().err
    assert document["calibration"] is None
    assert document["results"] == fuse(rows, "--sensor bias_metres=0.5")["results"]


@pytest.mark.slow
@pytest.mark.parametrize("robots", [2, 4])
def test_a_good_log_keeps_the_default_noise(robots: int) -> None:
    rows = Drive(robots, 60, metres=0.05, drift=0.03, degrees=1).to_rows()
    assert fuse(rows, "")["results"] == fuse(rows, "--sensor bias_metres=0.5")["results"]


@pytest.mark.slow
def test_a_replay_notes_each_change_of_its_track(capsys) -> None:
    rows = Drive(seconds=100, metres=0.05, drift=0.03, degrees=1).to_rows()
    for row in rows:
        row["time"] += 900 * (row["time"] >= 50)  # all robots pause, and resume elsewhere
        row |= {"x": row["x"] + 50} if row["time"] > 900 and "x" in row else {}
    tracks = [tick["track"] for tick in fuse(rows, "--every 10")["results"] if tick["deviations"]]
    assert tracks[0] != tracks[-1]
    assert "the key 'track' changes, at " in capsys.readouterr().err
