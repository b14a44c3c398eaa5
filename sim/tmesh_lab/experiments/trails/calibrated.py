"""The recordings of `uwb-robots` with calibrated noise, beside noise measured against the truth."""

import dataclasses
from collections.abc import Iterable, Iterator
from functools import partial
from pathlib import Path

from tmesh.cli.fuse_calibration import apply_settings, calibrate_log
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import compute_median, format_figure, format_share
from tmesh_lab.experiments.trails.missions import MissionScore, compute_excess, judge_levels
from tmesh_lab.experiments.trails.recorded_missions import UWB_NOISE, to_mission
from tmesh_lab.experiments.trails.recordings import read_uwb_robots

#: The folder of each row.
CALIBRATED = {f"{name}, calibrated": name for name in UWB_NOISE}


def measure_calibrated(data: Path, names: Iterable[str]) -> Iterator[Row]:
    """Yield the rows `names`. The share within 3σ is the lowest of x, y, z and yaw."""
    levels = []
    for name in names:
        own, reference = score_calibration(data, CALIBRATED[name])
        levels.append(judge_levels(name, own))
        yield {
            "recording": name,
            "published, %": format_share(own.share),
            "within 3σ, %": format_share(1 - max(compute_excess(axis, 3) for axis in own.sigmas.T)),
            "median error, m": format_figure(compute_median(own.errors.flat)),
            "reference's error, m": format_figure(compute_median(reference.errors.flat)),
            "relative error, m": format_figure(compute_median(own.relative_errors.flat)),
            "reference's, m": format_figure(compute_median(reference.relative_errors.flat)),
        }
    yield from levels


def score_calibration(data: Path, name: str) -> tuple[MissionScore, MissionScore]:
    """Track a recording with its calibrated noise, and with that of `UWB_NOISE`."""
    flat, anchored = not name.startswith("miluv"), not name.startswith("brussels")
    recording = read_uwb_robots(data, name, *UWB_NOISE[name], flat=flat, anchored=anchored)
    mission, log = (
        to_mission(recording),
        dataclasses.replace(recording.log, sensor=None, drift=None),
    )
    if calibration := calibrate_log(log, mission.faults):
        log = apply_settings(log, calibration)
    calibrated = dataclasses.replace(mission, replay=partial(log.replay, mission.times.tolist()))
    return calibrated.run(), mission.run()
