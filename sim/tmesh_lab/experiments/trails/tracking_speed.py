"""The rows of the table of speed for the growth of tracking, and for a long mission.

The drones wander, and measure their heights. Each row times the flight of the first seed. Recording
is each robot's own work, and does not count.
"""

import dataclasses
import functools
import itertools
import os
import tracemalloc
from collections.abc import Callable
from unittest import mock

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import fuse
from tmesh.simulation.swarm.flights import Flight, draw_flight
from tmesh.simulation.swarm.missions import FIRST_KEYFRAME, FREE_SECONDS
from tmesh.simulation.swarm.scores import score_map
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails.cases import LARGE, format_figure, format_share
from tmesh_lab.experiments.trails.stopwatch import time_call, time_commands

#: So many ticks span three checkpoints, or two minutes.
TICKS, MISSION_TICKS = 15, 120


@dataclasses.dataclass(frozen=True)
class _Timing:
    """The cost of the ticks after a flight's first map, and the result of the last."""

    seconds: FloatArray
    core_seconds: float  #: of all ticks
    peak_bytes: int
    checkpoint_bytes: int
    published: float


def list_tracking_rows(seed: int) -> dict[str, Callable[[], Row]]:
    """Return the function that measures each row, by the row's name."""
    works: list[tuple[str, Callable[[int, int], Row], tuple[int, ...]]] = [
        ("beside 64", _measure_growth, (LARGE, 640)),
        ("two minutes", _measure_mean, (16, 64)),
    ]
    return {
        f"tracking {drones} drones, {name}": functools.partial(measure_row, drones, seed)
        for name, measure_row, sizes in works
        for drones in sizes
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
    own = _time_ticks(drones, seed, MISSION_TICKS)
    return {
        "mean tick, ms": format_figure(1e3 * own.seconds.mean(), 1),
        "longest, ms": format_figure(1e3 * own.seconds.max(), 1),
        "in the core's commands, %": format_share(own.core_seconds / own.seconds.sum()),
        "checkpoint, bytes": own.checkpoint_bytes,
    }


def draw_mission(drones: int, seed: int, ticks: int) -> Flight:
    """Draw a flight with so many `ticks` after its first map."""
    return draw_flight(drones, seed, seconds=FREE_SECONDS + ticks, heights=True)


def choose_faults(drones: int) -> int:
    """Return how many liars a timed swarm tolerates."""
    return 9 if drones >= LARGE else 3


@functools.cache
def _time_ticks(drones: int, seed: int, ticks: int = TICKS) -> _Timing:
    flight, faults = draw_mission(drones, seed, ticks), choose_faults(drones)
    seconds = list[float]()
    replay = itertools.islice(flight.replay(), FIRST_KEYFRAME, None)
    with mock.patch.dict(os.environ, TMESH_THREADS="1"), time_commands() as (device, calls):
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
    return _Timing(np.array(seconds), inside, *sizes, len(score.placed) / drones)
