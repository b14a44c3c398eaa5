"""Public recordings as whole missions, with a tick at each keyframe."""

import math
from collections.abc import Callable, Iterator
from functools import partial

import numpy as np
from scipy.ndimage import maximum_filter1d, median_filter

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Drift, Sensor
from tmesh_lab.experiments.trails import recordings
from tmesh_lab.experiments.trails.cases import Plan
from tmesh_lab.experiments.trails.missions import Mission
from tmesh_lab.experiments.trails.recordings import SAMPLE_SECONDS, Dataset, interpolate
from tmesh_robots.simulation.geometry import relate_poses
from tmesh_robots.simulation.kalman import Epoch, KalmanFilter

#: The EKF takes a step of the odometry for a jump if x, y, z or yaw lies so far from the median of
#: the steps around it. It then uses that median, also for the two adjacent steps.
_JUMP = (0.15, 0.15, 0.15, 0.7)

#: The first tick comes after so many keyframes, which fill a trail.
_FIRST_TICK = 30

_BRUSSELS = Sensor(0.1, range_share=0, bias_metres=0.1), Drift(0.12, 2, scale=0.15)
_MILUV = Sensor(0.3, range_share=0, bias_metres=0.1), Drift(0.03, 1)
_LABYRINTH = Sensor(0.1, range_share=0, bias_metres=0.12), Drift(0.045, 3)

#: The noise of each recording of `uwb-robots`, as measured against its truth.
UWB_NOISE = {
    **dict.fromkeys(("brussels-1", "brussels-2", "brussels-3"), _BRUSSELS),
    **dict.fromkeys(("miluv-1", "miluv-3"), _MILUV),
    "labyrinth": _LABYRINTH,
    "plaza-2": (Sensor(0.5, range_share=0, bias_metres=0.3, range_scale=1.07), Drift(0.05, 1.1)),
}


def list_recordings(plan: Plan) -> dict[str, Callable[[], Dataset]]:
    """Return the readers of the recordings whose folders are known, by name."""
    readers: dict[str, Callable[[], Dataset]] = {}
    if plan.data:
        read = partial(recordings.read_uwb_robots, plan.data)
        for name in "brussels-1", "brussels-2", "brussels-3":
            readers[name] = partial(read, name, *_BRUSSELS, flat=True)
        readers |= {
            "miluv-3": partial(read, "miluv-3", *_MILUV),
            "miluv-1, anchored": partial(read, "miluv-1", *_MILUV, anchored=True),
            "labyrinth, anchored": partial(
                read, "labyrinth", *_LABYRINTH, flat=True, anchored=True
            ),
            "Turku": partial(recordings.read_tracks, plan.data),
            "Turku, raw errors": partial(recordings.read_raw_tracks, plan.data),
            "Turku, seven robots": partial(recordings.read_seven, plan.data),
        }
    if plan.mrclam:
        readers["MRCLAM 6"] = partial(recordings.read_mrclam, plan.mrclam)
    return readers


def to_mission(recording: Dataset) -> Mission:
    """Tick while all robots have odometry and truth, and run the EKF over the same measurements."""
    log, (start, end) = recording.log, recording.find_span()
    robots, stride = len(log.names), round(log.step / SAMPLE_SECONDS)
    first, last = math.ceil(start / log.step), math.floor(end / log.step)
    samples = np.arange(first * stride, last * stride + 1) / stride * log.step
    ticks = slice(_FIRST_TICK * stride, None, stride)
    kalman = KalmanFilter(
        recording.find_truth(samples[:1])[0],
        log.sensor or Sensor(),
        log.drift or Drift(),
        recording.landmarks.values(),
        surveyed=bool(log.anchors),
        flat=log.flat,
    )
    filtered = np.array([kalman.advance(epoch) for epoch in _list_epochs(recording, samples)])
    return Mission(
        samples[ticks],
        partial(log.replay, samples[ticks].tolist()),
        (robots - 1) // 3,
        recording.find_truth(samples[ticks]),
        ~np.eye(robots, dtype=np.bool_),
        filtered[ticks],
        bool(log.anchors),
        log.flat,
    )


def _list_epochs(recording: Dataset, times: FloatArray) -> Iterator[Epoch]:
    """Resample the odometry at `times`, and give each measurement to the nearest of them."""
    log, paths = recording.log, []
    for clock, poses in recording.odometry:
        yaws = np.unwrap(poses.rotation.as_euler("ZYX")[:, 0])
        paths.append(interpolate(np.column_stack([clock, poses.translation, yaws]), times)[:, 1:])
    odometry = np.stack(paths, axis=1)
    moves = relate_poses(np.concatenate([odometry[:1], odometry[:-1]]), odometry)
    usual = median_filter(moves, size=(9, 1, 1))
    jumps = (abs(moves - usual) > _JUMP).any(axis=2, keepdims=True)
    moves = np.where(maximum_filter1d(jumps, 3, axis=0), usual, moves)

    numbers = {name: number for number, name in enumerate([*log.names, *recording.landmarks])}
    tables: list[list[list[tuple[float, ...]]]] = [[[], [], []] for _ in times]
    for time, robot, sort, target, values, *_ in log.entries:
        if times[0] <= time <= times[-1]:
            ranges, heights, bearings = tables[round((time - times[0]) / SAMPLE_SECONDS)]
            if sort == "height":
                heights.append((numbers[robot], 2, *values, (log.sensor or Sensor()).height_metres))
            if sort in ("range", "sighting"):
                ranges.append((numbers[robot], numbers[target], math.hypot(*values)))
            if sort == "sighting":
                bearings.append((numbers[robot], numbers[target], math.atan2(values[1], values[0])))
    for move, rows in zip(moves, tables, strict=True):
        yield Epoch(SAMPLE_SECONDS, move, *map(np.array, rows))
