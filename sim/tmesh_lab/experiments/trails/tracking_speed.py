"""The rows of the table of speed that time tracking, with a tick at each keyframe.

The drones wander, and measure their heights. Each row times the flight of the first seed. Recording
is each robot's own work, and does not count.
"""

import dataclasses
import functools
import itertools
import multiprocessing
import os
import tracemalloc
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from unittest import mock

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import fuse
from tmesh.simulation.swarm.flights import Flight, draw_flight
from tmesh.simulation.swarm.kalman import KalmanFilter, list_epochs
from tmesh.simulation.swarm.missions import FIRST_KEYFRAME, FREE_SECONDS
from tmesh.simulation.swarm.scores import score_map, score_places
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import LARGE, format_figure, format_share
from tmesh_lab.experiments.trails.fixed_lag import FixedLagSmoother
from tmesh_lab.experiments.trails.stopwatch import time_call, time_commands

#: So many ticks span three checkpoints before the first audit, or four audits.
TICKS, AUDITED_TICKS = 15, 120

#: These variables force OpenBLAS onto slow kernels.
_BLAS_BRAKES = "OPENBLAS_CORETYPE", "OPENBLAS_L2_SIZE"


@dataclasses.dataclass(frozen=True)
class _Timing:
    """The cost of the ticks after a flight's first map, and the result of the last."""

    seconds: FloatArray
    core_seconds: float  #: of all ticks
    peak_bytes: int
    checkpoint_bytes: int
    published: float
    error: float


def list_tracking_rows(seed: int) -> dict[str, Callable[[], Row]]:
    """Return the function that measures each row, by the row's name."""
    works: list[tuple[str, Callable[[int, int], Row], tuple[int, ...]]] = [
        ("beside an acquisition", _race_acquisition, (16, 64)),
        ("beside the EKF", functools.partial(_race, _time_ekf_apart), (16, 64, 256)),
        ("beside 64", _measure_growth, (LARGE, 640)),
        ("with audits", _measure_mean, (16, 64)),
        ("beside GTSAM", functools.partial(_race, _time_smoother), (16, 64, 256)),
    ]
    return {
        f"tracking {drones} drones, {name}": functools.partial(measure_row, drones, seed)
        for name, measure_row, sizes in works
        for drones in sizes
    }


def _race_acquisition(drones: int, seed: int) -> Row:
    tick = _time_ticks(drones, seed).seconds.mean()
    trails = _draw(drones, seed).to_trails()
    acquire = functools.partial(fuse, trails, _choose_faults(drones))
    acquisition = np.median([time_call(acquire)[0] for _ in range(3)])
    return {
        "mean tick, ms": format_figure(1e3 * tick, 1),
        "acquisition, ms": format_figure(1e3 * acquisition, 1),
        "speed, acquisition = 1": format_figure(acquisition / tick, 1),
    }


def _race(peer: Callable[[Flight], list[tuple[float, FloatArray]]], drones: int, seed: int) -> Row:
    flight = _draw(drones, seed).cut(FIRST_KEYFRAME, FREE_SECONDS + TICKS)
    steps, own = peer(flight), _time_ticks(drones, seed)
    seconds = np.median([seconds for seconds, _ in steps])
    error, _ = score_places(dict(enumerate(steps[-1][1][:, :3])), flight.truth[:, -1])
    return {
        "mean tick, ms": format_figure(1e3 * own.seconds.mean(), 1),
        "peer's update, ms": format_figure(1e3 * seconds, 1),
        "speed, peer = 1": format_figure(seconds / own.seconds.mean(), 2),
        "last RMSE, m": format_figure(own.error),
        "peer's, m": format_figure(error),
    }


def _measure_growth(drones: int, seed: int) -> Row:
    base, own = _time_ticks(LARGE, seed), _time_ticks(drones, seed)
    return {
        "mean tick, ms": format_figure(1e3 * own.seconds.mean(), 1),
        "time, 64 = 1": format_figure(own.seconds.mean() / base.seconds.mean(), 1),
        "peak allocation, MB": format_figure(own.peak_bytes / 1e6, 1),
        "memory, 64 = 1": format_figure(own.peak_bytes / base.peak_bytes, 1),
        "published, %": format_share(own.published),
    }


def _measure_mean(drones: int, seed: int) -> Row:
    own = _time_ticks(drones, seed, AUDITED_TICKS)
    return {
        "mean tick, ms": format_figure(1e3 * own.seconds.mean(), 1),
        "longest, ms": format_figure(1e3 * own.seconds.max(), 1),
        "in the core's commands, %": format_share(own.core_seconds / own.seconds.sum()),
        "checkpoint, bytes": own.checkpoint_bytes,
    }


def _draw(drones: int, seed: int, ticks: int = TICKS) -> Flight:
    return draw_flight(drones, seed, seconds=FREE_SECONDS + ticks, heights=True)


def _choose_faults(drones: int) -> int:
    return 9 if drones >= LARGE else 3


@functools.cache
def _time_ticks(drones: int, seed: int, ticks: int = TICKS) -> _Timing:
    flight, faults, seconds = _draw(drones, seed, ticks), _choose_faults(drones), list[float]()
    replay = itertools.islice(flight.replay(), FIRST_KEYFRAME, None)
    with time_commands() as (device, calls):
        fused = fuse(next(replay), faults, device)
        for trails in replay:
            for trail in filter(None, trails):
                trail.to_report()
            tick = functools.partial(fuse, trails, faults, device, previous=fused)
            if not seconds:
                tick()  # loads the kernels
                calls.clear()
            elapsed, fused = time_call(tick)
            seconds.append(elapsed)
        inside = sum(elapsed for elapsed, _ in calls)
        tracemalloc.start()
        tick()
        _, peak_bytes = tracemalloc.get_traced_memory()
        tracemalloc.stop()
    score = score_map(fused.value, flight.truth[:, -1], range(drones))
    sizes = peak_bytes, len(fused.checkpoint)
    return _Timing(np.array(seconds), inside, *sizes, len(score.placed) / drones, score.error)


def _time_ekf_apart(flight: Flight) -> list[tuple[float, FloatArray]]:
    """Time the EKF in a new process, whose BLAS is free to choose its fastest kernels."""
    free = {name: value for name, value in os.environ.items() if name not in _BLAS_BRAKES}
    with (
        mock.patch.dict(os.environ, free, clear=True),
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
    ):
        return pool.submit(_time_ekf, flight).result()


def _time_ekf(flight: Flight) -> list[tuple[float, FloatArray]]:
    kalman = KalmanFilter(flight.truth[:, 0], flight.sensor, flight.drift)
    return [time_call(functools.partial(kalman.advance, epoch)) for epoch in list_epochs(flight)]


def _time_smoother(flight: Flight) -> list[tuple[float, FloatArray]]:
    smoother = FixedLagSmoother(flight.truth[:, 0], flight.sensor, flight.drift)
    _, *epochs = list_epochs(flight)
    return [time_call(functools.partial(smoother.solve, smoother.prepare(e))) for e in epochs]
