"""`tmesh fuse --calibrate` finds the noise of a simulation, and its output reproduces the run."""

import json
import shlex
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.public_data import find_data
from tests.sw.cli.noisy_logs import Drive
from tests.sw.formats.journeys import format_rows, make_journey
from tmesh.cli import main
from tmesh_lab.experiments.trails.calibrated import score_calibration
from tmesh_lab.experiments.trails.recorded_missions import UWB_NOISE


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse(rows: list[dict], options: str = "--calibrate") -> dict:
    Path("log.csv").write_text(format_rows(rows))
    assert main(["fuse", "log.csv", *shlex.split(options), "--json", "out.json"]) == 0
    return json.loads(Path("out.json").read_bytes())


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
    "positions": Drive(gps=0.5),
    "parked robots": Drive(robots=6, parked=2),
    "long rest": Drive(rest=600, seconds=800, hertz=1),
    "resets": Drive(reset=True),
    "sparse odometry": Drive(hertz=0.3, speed=0.3, seconds=600),
    "many robots": Drive(robots=24, seconds=90, hertz=1),
}
SWAMPED = pytest.param(
    Drive(robots=6, outliers=0.2),
    marks=pytest.mark.xfail(reason="the tracker rejects edges with so many outliers", strict=False),
)


@pytest.mark.slow
@pytest.mark.parametrize("drive", [*DRIVES.values(), SWAMPED], ids=[*DRIVES, "many outliers"])
def test_the_calibrated_noise_is_within_half_of_the_true_one(drive: Drive) -> None:
    document = fuse(drive.to_rows(), "--calibrate --flat")
    sensor, drift = (document["calibration"][key] for key in ("sensor", "drift"))
    pairs = [
        (sensor["metres"] + 10 * sensor["range_share"], drive.metres),  # at a usual distance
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
    if not drive.outliers:  # with outliers, even the true noise loses poses at some ticks
        assert len(document["results"][-1]["deviations"]) == drive.robots - drive.parked


@pytest.mark.slow
def test_outliers_cost_calibration_hardly_more_poses_than_the_true_noise() -> None:
    drive = DRIVES["outliers"]
    true = "--sensor metres=0.2,range_share=0,bias_metres=0.02 --drift metres=0.06,degrees=4"
    own, best = (
        [len(tick["deviations"]) for tick in fuse(drive.to_rows(), f"{o} --every 5")["results"]]
        for o in ("--calibrate", true)
    )
    assert np.mean(own) >= max(0.95 * np.mean(best), 0.8 * drive.robots)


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


def test_a_wrong_scale_that_spoils_only_the_long_edges_points_to_calibration(capsys) -> None:
    rows = Drive(seconds=60, anchored=True, drift=0.03, degrees=1, range_scale=1.06).to_rows()
    fuse(rows, "--sensor metres=0.2,range_share=0")
    assert "many edges were outliers" in capsys.readouterr().err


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


@pytest.mark.slow
@pytest.mark.parametrize("name", UWB_NOISE)
def test_a_real_recording_needs_no_truth(name: str) -> None:
    data = find_data(f"uwb-robots/{name}/truth.csv").parents[2]
    own, reference = score_calibration(data, name)
    assert own.share >= 0.8
    assert np.nanmedian(own.errors) <= min(1.5 * np.nanmedian(reference.errors), 0.5)
    assert np.mean(own.sigmas[np.isfinite(own.sigmas)] <= 3) >= 0.9
