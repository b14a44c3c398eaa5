"""The swarm's typical lengths, and the unit in which the core computes.

Each scale comes from the authors' own measurements, so that no f of them can stretch it.
"""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.known import Known
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.poses import XYZ
from tmesh_robots.poses.trails.graph.ranges import STATED_RANGE
from tmesh_robots.poses.trails.graph.ranks import find_supported, select_supported
from tmesh_robots.poses.trails.graph.residuals import Residuals, join_residuals
from tmesh_robots.poses.trails.graph.tables import join_tables
from tmesh_robots.poses.trails.graph.window import NEVER, Window
from tmesh_robots.relax.commands import Table

#: The greatest coordinate of a residual's point, and the greatest range, in the core's units.
MAX_POINT_UNITS, MAX_RANGE_UNITS = 16_383, 32_767

#: The greatest coordinate of a known node. It leaves half of the core's range to the others.
MAX_KNOWN_UNITS = 65_535

#: The core's unit is at least the median σ divided by this. A finer one would gain no accuracy.
UNITS_PER_SIGMA = 64

#: A scale is rounded to whole multiples of 10 µm.
_STEPS = 100_000


class Scales(NamedTuple):
    """The scales of the ranges and sightings, in metres."""

    length: float  #: the robots' median distance to a target
    sigma: float  #: their median σ of a measurement
    sigmas: FloatArray  #: the authors' median σ, in any order
    reach: float  #: the length of the longest edge that counts


def measure_scales(
    window: Window, known: Known, ranges: Table, seen: list[Residuals], params: GraphParams
) -> Scales:
    """Measure the `ranges` and the sightings `seen`, without the landmarks that do not count."""
    if seen:
        sightings = join_residuals(*seen)
        stated = np.zeros(len(sightings.table), STATED_RANGE)
        stated["author"], stated["other"] = sightings.ends
        stated["length"], stated["variance"] = sightings.lengths, sightings.variances
        ranges = join_tables(ranges, stated)
        ranges = ranges.take(ranges["author"].argsort(kind="stable"))
    counts, faults = window.lengths - window.firsts, window.faults
    ranked = np.sort(_rank_lengths(ranges, known.since, counts, window.robots, faults), axis=0)
    length, sigma, usual = ranked[(len(ranked) - 1) // 2].tolist() if len(ranked) else [1.0] * 3
    reach = min(
        find_supported(ranked[:, 2], faults), params.reach_ratio * usual if faults else np.inf
    )
    return Scales(length, sigma, ranked[:, 1].copy(), float(params.max_reach * reach))


def choose_unit(
    window: Window, known: Known, residuals: Residuals, usable: BoolArray, scales: Scales
) -> tuple[float, BoolArray]:
    """Return the finest unit that holds all but f robots, and the `usable` residuals that fit."""
    least = max(scales.reach / MAX_RANGE_UNITS, scales.sigma / UNITS_PER_SIGMA)
    positions = known.poses[:, XYZ, 0].copy()
    return _choose_unit(
        residuals.table, usable, positions, known.nodes, window.robots, window.faults, least
    )


@compiled
def _rank_lengths(
    stated: Any, since: IntArray, keyframes: IntArray, robots: int, faults: int
) -> FloatArray:
    """Return a row for each author: its median length, its median σ, and its reach."""
    lengths, variances = np.empty(len(stated)), np.empty(len(stated))
    ranked, authors, count, to_robots = np.empty((robots, 3)), 0, 0, 0
    for n in range(len(stated)):
        own = stated[n]
        lengths[count], variances[count] = own.length, own.variance
        count += own.other < robots or since[own.other] < NEVER
        to_robots += own.other < robots
        if count and (n + 1 == len(stated) or stated[n + 1].author != own.author):
            # A robot's reach is its longest edge but for f, which liars may have faked. It skips at
            # most half of its edges to robots, and each edge that it rarely measures.
            per_edge, middle = keyframes[own.author], count // 2
            skipped = max(min(faults * per_edge, to_robots // 2), per_edge // 2)
            ranked[authors, 0] = select_supported(lengths, count, middle)
            ranked[authors, 1] = np.sqrt(select_supported(variances, count, middle))
            ranked[authors, 2] = select_supported(lengths, count, min(skipped, middle))
            for k in range(3):
                ranked[authors, k] = np.rint(ranked[authors, k] * _STEPS) / _STEPS
            authors, count, to_robots = authors + 1, 0, 0
    return ranked[:authors]


@compiled
def _choose_unit(
    residuals: Any,
    usable: BoolArray,
    positions: FloatArray,
    is_known: BoolArray,
    robots: int,
    faults: int,
    least: float,
) -> tuple[float, BoolArray]:
    needs, extents, count = np.zeros(robots), np.zeros(len(residuals)), 0
    for n in range(len(residuals)):
        ends = residuals[n].ends
        for side in range(2 * usable[n]):
            node, extent = ends[side], _measure_extent(residuals[n].points, side)
            remoteness = _measure_extent(positions, node) * is_known[node]
            need = max(2 * extent / MAX_POINT_UNITS, remoteness / MAX_KNOWN_UNITS)
            owner = node if node < robots else ends[1 - side]
            needs[owner], extents[n] = max(needs[owner], need), max(extents[n], extent)
    for robot in range(robots):
        needs[count], count = needs[robot], count + (needs[robot] > 0)
    unit, fits = max(select_supported(needs, count, faults), least), np.empty(len(usable), np.bool_)
    for n in range(len(residuals)):
        is_short = residuals[n].length <= MAX_RANGE_UNITS * unit
        fits[n] = usable[n] and is_short and extents[n] <= MAX_POINT_UNITS * unit
    return unit, fits


@inlined
def _measure_extent(points: FloatArray, n: int) -> float:
    return float(max(max(abs(points[n, 0]), abs(points[n, 1])), abs(points[n, 2])))
