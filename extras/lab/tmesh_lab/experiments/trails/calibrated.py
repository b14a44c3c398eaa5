"""What `tmesh fuse` prints for the recordings of `uwb-robots`, with and without `--calibrate`."""

import contextlib
import dataclasses
import io
import json
import tempfile
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation
from scipy.stats import chi2

from tmesh.cli import main
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion import Drift, Sensor
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import compute_median, format_figure, format_share
from tmesh_lab.experiments.trails.missions import MissionScore, judge_levels
from tmesh_lab.experiments.trails.recorded_missions import UWB_NOISE, to_mission
from tmesh_lab.experiments.trails.recordings import Dataset, read_uwb_robots
from tmesh_robots.simulation.geometry import relate_poses, turn_about_z
from tmesh_robots.simulation.scores import OFF_METRES

#: The folder and the source of the noise for each row.
CALIBRATED = {
    f"{name}, {noise}": (name, noise)
    for name in UWB_NOISE
    for noise in ("calibrated", "reference", "no noise stated")
}


class PrintedScore(NamedTuple):
    """The positions that the command prints each second, judged in the frame that it names.

    The robot whose odometry is that frame has no error, and counts only in `published`.
    """

    published: float  #: the share of all robots and ticks
    errors: FloatArray  #: in metres
    inside: BoolArray  #: whether each lies in its 99 % ellipse, or a drone's in its ellipsoid
    calibration: dict[str, Any] | None


def measure_calibrated(data: Path, names: Iterable[str]) -> Iterator[Row]:
    """Yield the rows `names`, and then the protection levels of the calibrated ones."""
    levels = []
    for name in names:
        folder, noise = CALIBRATED[name]
        score = score_command(data, folder, noise)
        label = f"{name}, anchored" if _has_anchors(folder) else name
        off, count = score.errors > OFF_METRES, max(len(score.errors), 1)
        yield {
            "recording": label,
            "published, %": format_share(score.published),
            "median error, m": format_figure(compute_median(score.errors.flat)),
            "inside the 99 % ellipse, %": format_share(score.inside.mean() if off.size else np.nan),
            "over 1 m off, %": format_share(off.sum() / count),
            "wrong, %": format_share((off & ~score.inside).sum() / count),
        }
        if score.calibration and noise == "calibrated":
            levels.append(judge_levels(label, _run_mission(data, folder, score.calibration)))
    yield from levels


def score_command(data: Path, name: str, noise: str) -> PrintedScore:
    """Run `tmesh fuse` on a recording. The *reference* noise was measured against the truth."""
    recording, folder = read_recording(data, name), data / "uwb-robots" / name
    words = [folder / "odometry.csv", folder / "ranges.csv", *folder.glob("heights.csv")]
    options = ["--every", "1", "--flat" if recording.log.flat else "--no-flat"]
    options += ["--anchors", str(folder / "anchors.csv")] * bool(recording.log.anchors)
    options += ["--calibrate"] * (noise == "calibrated")
    if noise == "reference":
        for option, record in zip(("--sensor", "--drift"), UWB_NOISE[name], strict=True):
            options += [
                option,
                ",".join(f"{k}={v}" for k, v in vars(record).items() if v is not None),
            ]
    with tempfile.TemporaryDirectory() as scratch, io.StringIO() as text:
        result = Path(scratch, "result.json")
        with contextlib.redirect_stdout(text), contextlib.redirect_stderr(text):
            status = main(["fuse", *map(str, words), *options, "--json", str(result)])
        if status:
            raise InvalidInput(text.getvalue().strip())
        return _judge_document(recording, json.loads(result.read_bytes()))


def read_recording(data: Path, name: str) -> Dataset:
    """Read a recording of `uwb-robots` with its anchors, and the reference noise."""
    flat, anchored = not name.startswith("miluv"), _has_anchors(name)
    return read_uwb_robots(data, name, *UWB_NOISE[name], flat=flat, anchored=anchored)


def _has_anchors(name: str) -> bool:
    return not name.startswith("brussels")


def _judge_document(recording: Dataset, document: dict[str, Any]) -> PrintedScore:
    names, axes = list(recording.log.names), 2 if recording.log.flat else 3
    start, end = recording.find_span()
    ticks = [tick for tick in document["results"] if start <= float(tick["group"]["time"]) <= end]
    truths = recording.find_truth(np.array([float(tick["group"]["time"]) for tick in ticks]))
    errors, squares = [], []
    for tick, truth in zip(ticks, truths, strict=True):
        points, frame = truth[:, :3], tick["frame"]
        if frame is not None:
            pose = tick["value"]["agents"][frame]
            yaw = Rotation.from_quat(pose[3:], scalar_first=True).as_euler("ZYX")[0]
            points = turn_about_z(relate_poses(truth[names.index(frame)], truth)[:, :3], yaw)
            points += pose[:3]
        for name in (name for name in tick["deviations"] if name != frame):
            error = (tick["value"]["agents"][name][:3] - points[names.index(name)])[:axes]
            covariance = np.array(tick["value"]["covariances"][name])[:axes, :axes]
            errors.append(np.linalg.norm(error))
            squares.append(error @ np.linalg.solve(covariance, error))
    published = float(np.mean([len(tick["deviations"]) for tick in ticks])) / len(names)
    inside = np.array(squares) <= chi2.ppf(0.99, axes)
    return PrintedScore(published, np.array(errors), inside, document.get("calibration"))


def _run_mission(data: Path, name: str, calibration: dict[str, Any]) -> MissionScore:
    recording = read_recording(data, name)
    mission, step = to_mission(recording), calibration["step"]
    sensor, drift = Sensor(**calibration["sensor"]), Drift(**calibration["drift"])
    log = dataclasses.replace(recording.log, sensor=sensor, drift=drift, step=step)
    return dataclasses.replace(mission, replay=partial(log.replay, mission.times.tolist())).run()
