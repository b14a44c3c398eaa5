"""`tmesh fuse --calibrate`: tracks a log, fits the noise to the poses, and chooses the step."""

import itertools
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from tmesh.cli.fuse_replay import plan_ticks, track_log
from tmesh.core.devices import open_device
from tmesh.core.numeric import FloatArray
from tmesh.formats import TrailLog
from tmesh.formats.trails.entries import Entry
from tmesh.fusion import Drift, Sensor, Trail
from tmesh.fusion.calibration.estimate import Calibration, estimate_noise
from tmesh.fusion.calibration.windows import choose_ticks, cut_windows, is_parked
from tmesh.fusion.trails.frontend.odometry import KEPT_KEYFRAMES
from tmesh.fusion.trails.kind import TrailKind
from tmesh.fusion.trails.messages.encoded_map import TrailMap

_STEPS = (0.1, 0.2, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0)

#: The first guess of the step lets a typical robot move at least, and at most, so many metres.
_STRIDES = 0.2, 5.0

#: The share of the poses that suffices for a first fit, and that at which the step is good.
_ENOUGH, _GOOD = 0.5, 0.8

#: Calibration uses about so many keyframes of all robots, and at least so many of each.
_KEYFRAMES, _MIN_KEYFRAMES = 2000, 90


class _Trial(NamedTuple):
    """A run of the tracker with the settings of `log`."""

    log: TrailLog
    maps: dict[float, TrailMap]
    share: float  #: of the poses, which are published


def calibrate_log(log: TrailLog, faults: int, step: float | None = None) -> Calibration | None:
    """Estimate the noise of `log`, and a step unless it is given. None means that no pose fits."""
    Trail(step=log.step)  # refuses a bad step
    steps = [step] if step else _list_steps(log)
    log = _cut_excerpt(log, steps[0])
    first = _run_trials(_list_starts(log, steps), 0, steps[0], _ENOUGH)
    if not (rough := _fit_trial(first, log)):
        return None
    logs = (replace(apply_settings(log, rough), step=step) for step in steps)
    second = _run_trials(logs, faults, steps[0], _GOOD)
    if second.share < _ENOUGH * first.share:
        return rough
    final = _fit_trial(second, log)
    if final and 2 * final.residuals >= rough.residuals:  # a long step leaves few measurements
        return final
    return replace(rough, step=second.log.step)


def apply_settings(log: TrailLog, calibration: Calibration) -> TrailLog:
    """Return `log` with the sensor, the drift and the step of `calibration`."""
    return replace(log, sensor=calibration.sensor, drift=calibration.drift, step=calibration.step)


def _list_steps(log: TrailLog) -> list[float]:
    """List the steps to try. The first is the nearest to 1 s that suits the speed and the rate."""
    periods, speeds = [0.0], []
    for times, poses in log.collect_odometry():
        if times[-1] > times[0]:
            periods.append(float(np.median(np.diff(times))))
            speeds += _measure_speeds(times, poses.translation)[1].tolist()
    # The robots cover half of their distance below this speed, however long they rest.
    moving = np.array([1e-9, *speeds]).clip(max=np.quantile([*speeds, 1e-9], 0.98) + 1e-9)
    speed = np.quantile(moving, 0.5, weights=moving, method="inverted_cdf")
    seconds = log.entries[-1].time - log.entries[0].time
    ideal = min(np.clip(speed, *_STRIDES) / speed, max(seconds / KEPT_KEYFRAMES, _STEPS[0]))
    steps = [step for step in _STEPS if step >= 0.9 * max(periods)] or [_STEPS[-1]]
    first = int(abs(np.log(np.divide(steps, ideal))).argmin())
    return [steps[k] for k in (first, first + 1, first - 1, first + 2) if 0 <= k < len(steps)]


def _measure_speeds(times: FloatArray, points: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return times that lie about a second apart, and the speed since the one before."""
    kept = np.unique(times // 1, return_index=True)[1]
    metres = np.linalg.norm(np.diff(points[kept], axis=0), axis=1)
    return times[kept[1:]], metres / np.diff(times[kept])


def _cut_excerpt(log: TrailLog, step: float) -> TrailLog:
    """Cut a long log to the span in which its robots move and measure most often."""
    seconds = step * max(_KEYFRAMES / len(log.names), _MIN_KEYFRAMES)
    measured = {(e.time // step) for e in log.entries if e.target or e.sort == "position"}
    busy = sorted(
        time
        for times, poses in log.collect_odometry()
        for time, speed in zip(*_measure_speeds(times, poses.translation), strict=True)
        if speed * step > _STRIDES[0] / 2 and time // step in measured
    )
    if not busy or log.entries[-1].time - log.entries[0].time <= seconds:
        return log
    start = busy[np.argmax(np.searchsorted(busy, np.add(busy, seconds)) - range(len(busy)))]
    return replace(log, entries=[e for e in log.entries if start <= e.time <= start + seconds])


def _list_starts(log: TrailLog, steps: Sequence[float]) -> Iterator[TrailLog]:
    """Yield settings that may give first poses: generous noise, the stated one, and far more."""
    stated, drift = log.sensor or Sensor(), log.drift or Drift()
    noises = []
    for factor in 1, 3:
        sensor = replace(
            stated,
            metres=0.12 * factor,
            range_share=0.02 * factor,
            across_metres=0.1 * factor,
            bearing_degrees=1.5 * factor,
            bias_metres=0.2 * factor,
            height_metres=0.2 * factor,
            position_metres=0.5 * factor**2,
        )
        rough = replace(drift, metres=0.06 * math.sqrt(factor), degrees=3 * factor, scale=0.1)
        noises.append((sensor, rough))
    noises.insert(1, (stated, drift))
    for step, noise in itertools.product(steps, noises):
        yield replace(log, sensor=noise[0], drift=noise[1], step=step)


def _run_trials(logs: Iterable[TrailLog], faults: int, step: float, enough: float) -> _Trial:
    """Track `logs` until one publishes `enough` of the poses, and return the best trial.

    All are judged at the same times, which suit `step`.
    """
    trials = list[_Trial]()
    with open_device("model", TrailKind.config) as device:
        for log in logs:
            times = {*plan_ticks(replace(log, step=step), {*log.list_ticks()})}
            maps, shares, title = {}, [], f"calibrating with --step {log.step:g}"
            for time, reports, fused in track_log(log, times, device, faults, title):
                if poses := len(fused.value.poses) if fused.value else 0:
                    maps[time] = fused.value
                if time in times:
                    moving = sum(not is_parked(report) for report in reports.values())
                    shares.append(poses / max(moving, poses, 1))
            trials.append(_Trial(log, maps, float(np.mean(shares))))
            if trials[-1].share >= enough:
                break
    best = max(trial.share for trial in trials)
    return next(trial for trial in trials if trial.share >= 0.9 * best)


def _fit_trial(trial: _Trial, stated: TrailLog) -> Calibration | None:
    sensor, drift = stated.sensor or Sensor(), stated.drift or Drift()
    # The trial's drift sets how much a bridged jump counts.
    tried = replace(trial.log.drift or drift, known_scale=drift.known_scale)
    log = replace(trial.log, entries=_thin_entries(trial.log), sensor=sensor, drift=tried)
    maps = choose_ticks(trial.maps, log.step)
    windows = list(cut_windows(maps, log.replay(maps)))
    return estimate_noise(windows, sensor, drift, log.step)


def _thin_entries(log: TrailLog) -> list[Entry]:
    """Keep each edge's nearest measurement to each keyframe, since a median would hide noise."""
    nearest = dict[object, Entry]()
    measured = (entry for entry in log.entries if entry.sort != "odometry")
    for entry in sorted(measured, key=lambda entry: abs(math.remainder(entry.time, log.step))):
        ends = entry.robot, entry.target
        edge = frozenset(ends) if entry.sort == "range" else ends
        nearest.setdefault((entry.sort, edge, math.floor(entry.time / log.step + 0.5)), entry)
    return sorted([*nearest.values(), *(e for e in log.entries if e.sort == "odometry")])
