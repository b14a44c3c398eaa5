"""The rows of the table of speed for whole missions: beside the filters, and as the swarm grows.

The drones wander, and measure their heights. Each keyframe after the first map is a tick, and the
ticks in which robots join count too. Everything runs on one thread of `model`.
"""

import copy
import dataclasses
import functools
import itertools
import math
import os
import sys
import tracemalloc
from collections.abc import Callable, Iterator
from functools import cached_property
from unittest import mock

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Fused, Trail, fuse
from tmesh.support.errors import ToolError
from tmesh_lab.experiments.fusion import Row
from tmesh_lab.experiments.trails import peer_times
from tmesh_lab.experiments.trails.cases import LARGE, format_figure, format_share
from tmesh_lab.experiments.trails.stopwatch import time_call, time_commands
from tmesh_lab.experiments.trails.workload import TURNS, FusionSeries, choose_faults
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.missions import FIRST_KEYFRAME, FREE_SECONDS
from tmesh_robots.simulation.scores import score_map

SIZES = 8, 16, 64, 256

#: The ticks of a mission of up to `LARGE` drones, and of more. Five ticks span a checkpoint.
TICKS, FEW_TICKS = 60, 20


@dataclasses.dataclass(frozen=True)
class _Timing:
    """The ticks of one run of a mission."""

    seconds: FloatArray  #: of each tick, without its reports
    report_seconds: float  #: of all robots in a mean tick
    core_share: float
    last: Fused
    repeat_last: Callable[[], Fused]


class TimedMission:
    """A mission of honest drones. Each part is measured when a row needs it."""

    def __init__(self, robots: int, ticks: int | None = None, *, seed: int) -> None:
        self.robots, self.ticks = robots, ticks or (FEW_TICKS if robots > LARGE else TICKS)
        self._faults = choose_faults(robots)
        self.flight = draw_flight(robots, seed, seconds=FREE_SECONDS + self.ticks, heights=True)
        #: The keyframe of the first map, where the peers start, and those of the ticks.
        self.tracked_flight = self.flight.cut(FIRST_KEYFRAME, FREE_SECONDS + self.ticks)

    @cached_property
    def timing(self) -> _Timing:
        """The fastest of several runs. Each records again, so that no tick finds a warm cache."""
        with mock.patch.dict(os.environ, TMESH_THREADS="1"):
            runs = (self._time_ticks() for _ in range(TURNS))
            return min(runs, key=lambda run: run.seconds.sum())

    @cached_property
    def series(self) -> FusionSeries:
        """The ticks, to be repeated on other computers."""
        fused, ticks = self._first_map, []
        for trails in itertools.islice(self._replay(), 1, None):
            _make_reports(trails)
            # A shallow copy keeps its trail's report, while the trail records on.
            kept = [*map(copy.copy, trails)]
            ticks.append(functools.partial(fuse, kept, self._faults, previous=fused))
            fused = ticks[-1]()
        return FusionSeries(ticks)

    @cached_property
    def ekf_seconds(self) -> float:
        return peer_times.time_ekf_update(self.tracked_flight)

    @cached_property
    def bank_seconds(self) -> float:
        """The time of the bank of EKFs; NaN without a C compiler."""
        try:
            return peer_times.time_bank_update(self.tracked_flight)
        except ToolError as error:
            print(f"tmesh: {error}", file=sys.stderr)
            return math.nan

    @cached_property
    def peak_bytes(self) -> int:
        """The most memory that the last tick allocates. That tick advances the checkpoint."""
        tick = self.timing.repeat_last
        tracemalloc.start()
        tick()
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        return peak

    @cached_property
    def _first_map(self) -> Fused:
        return fuse(next(self._replay()), self._faults)

    def _replay(self) -> Iterator[list[Trail | None]]:
        return itertools.islice(self.flight.replay(), FIRST_KEYFRAME, None)

    def _time_ticks(self) -> _Timing:
        """Time one run. It keeps no old tick, since a growing heap makes Python pause."""
        fused, replay, seconds, reporting = self._first_map, self._replay(), [], 0.0
        _make_reports(next(replay))  # as for the first map
        with time_commands() as (device, commands):
            for trails in replay:
                reporting += time_call(functools.partial(_make_reports, trails))[0]
                tick = functools.partial(fuse, trails, self._faults, previous=fused)
                elapsed, fused = time_call(functools.partial(tick, device))
                seconds.append(elapsed)
        share = sum(commands) / sum(seconds)
        return _Timing(np.array(seconds), reporting / self.ticks, share, fused, tick)


def list_tracking_rows(find_mission: Callable[..., TimedMission]) -> dict[str, Callable[[], Row]]:
    """Return the function that measures each row, by the row's name."""

    def measure_growth(drones: int) -> Row:
        return _compare_sizes(find_mission(drones), find_mission(LARGE))

    works: list[tuple[str, Callable[[int], Row], tuple[int, ...]]] = [
        ("a mission", lambda drones: _describe_ticks(find_mission(drones)), SIZES),
        ("beside the filters", lambda drones: _compare_filters(find_mission(drones)), SIZES),
        ("beside 64", measure_growth, (LARGE, 640)),
    ]
    return {
        f"tracking {drones} drones, {name}": functools.partial(measure_row, drones)
        for name, measure_row, sizes in works
        for drones in sizes
    }


def _describe_ticks(mission: TimedMission) -> Row:
    timing = mission.timing
    return {
        "mean tick, ms": format_figure(1e3 * timing.seconds.mean(), 1),
        "all reports of a tick, ms": format_figure(1e3 * timing.report_seconds, 1),
        "longest tick, ms": format_figure(1e3 * timing.seconds.max(), 1),
        "in the core's commands, %": format_share(timing.core_share),
        "checkpoint, bytes": len(timing.last.checkpoint),
    }


def _compare_filters(mission: TimedMission) -> Row:
    tick = mission.timing.seconds.mean()
    return {
        "mean tick, ms": format_figure(1e3 * tick, 1),
        "EKF, ms": format_figure(1e3 * mission.ekf_seconds, 2),
        "EKF, tick = 1": format_figure(mission.ekf_seconds / tick, 2),
        "bank of EKFs, ms": format_figure(1e3 * mission.bank_seconds, 2),
        "bank of EKFs, tick = 1": format_figure(mission.bank_seconds / tick, 2),
    }


def _compare_sizes(mission: TimedMission, base: TimedMission) -> Row:
    tick, drones = mission.timing.seconds.mean(), range(mission.robots)
    score = score_map(mission.timing.last.value, mission.flight.truth[:, -1], drones)
    return {
        "mean tick, ms": format_figure(1e3 * tick, 1),
        "time, 64 = 1": format_figure(tick / base.timing.seconds.mean(), 1),
        "peak allocation, MB": format_figure(mission.peak_bytes / 1e6, 1),
        "memory, 64 = 1": format_figure(mission.peak_bytes / base.peak_bytes, 1),
        "published, %": format_share(len(score.placed) / mission.robots),
    }


def _make_reports(trails: list[Trail | None]) -> None:
    for trail in filter(None, trails):
        trail.to_report()
