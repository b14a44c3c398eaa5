"""Cuts a tracked log into the windows that calibration fits."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from tmesh_robots.poses.trails.frontend.odometry import KEPT_KEYFRAMES, RESTING_METRES
from tmesh_robots.poses.trails.frontend.trail import Trail
from tmesh_robots.poses.trails.messages.encoded_map import TrailMap
from tmesh_robots.poses.trails.messages.report import MILLI, TrailReport

#: The most robots in a window. The time of its fit grows with their cube.
_MAX_ROBOTS = 10

#: The keyframes from one window to the next. They overlap, so that the graph can join them.
_STRIDE = KEPT_KEYFRAMES - 5


class TrackedWindow(NamedTuple):
    """Some robots' reports at one tick, and the tracker's map, which has their positions."""

    reports: Mapping[int, TrailReport]
    value: TrailMap
    since: float  #: measurements up to this time belong to an earlier window


def choose_ticks(maps: Mapping[float, TrailMap], step: float) -> dict[float, TrailMap]:
    """Keep one of the `maps` for nearly each length of a trail: the last with the most poses."""
    first = min(maps, default=0.0)
    ranked = sorted(maps, key=lambda time: (len(maps[time].poses), time))
    best = {math.ceil((time - first) / (_STRIDE * step)): time for time in ranked}
    return {time: maps[time] for time in sorted(best.values())}


def cut_windows(
    maps: Mapping[float, TrailMap], evidence: Iterable[Sequence[Trail | None]]
) -> Iterator[TrackedWindow]:
    """Pair each map with the trails at its time. In a large swarm, take a random neighbourhood."""
    since, rng = -math.inf, np.random.default_rng(0)
    for (time, value), trails in zip(maps.items(), evidence, strict=True):
        reports = {agent: trail.to_report() for agent, trail in enumerate(trails) if trail}
        centre = value.positions[int(rng.choice(list(value.poses)))]
        distances = {
            agent: math.dist(position, centre)
            for agent, position in value.positions.items()
            if agent in value.poses or is_parked(reports[agent])
        }
        nearest = sorted(distances, key=distances.__getitem__)[:_MAX_ROBOTS]
        yield TrackedWindow({agent: reports[agent] for agent in sorted(nearest)}, value, since)
        since = time


def is_parked(report: TrailReport) -> bool:
    """Tell whether a robot stays in one place and sights nothing, so that any heading fits."""
    extent = np.ptp(report.points, axis=0).max() / MILLI
    return bool(extent <= RESTING_METRES and not len(report.sightings))
