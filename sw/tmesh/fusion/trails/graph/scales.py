"""The swarm's typical lengths, and the unit in which the core computes.

Each scale comes from the authors' own measurements, so that no f of them can stretch it.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.known import Known
from tmesh.fusion.trails.graph.measurements import Ranges
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.poses import XYZ
from tmesh.fusion.trails.graph.ranks import find_median, find_supported
from tmesh.fusion.trails.graph.residuals import Residuals
from tmesh.fusion.trails.graph.window import NEVER, Window

#: The greatest coordinate of a residual's point, and the greatest range, in the core's units.
MAX_POINT_UNITS, MAX_RANGE_UNITS = 16_383, 32_767

#: The greatest coordinate of a known node. It leaves half of the core's range to the others.
MAX_KNOWN_UNITS = 65_535

#: The core's unit is at least the median σ divided by this. A finer one would gain no accuracy.
UNITS_PER_SIGMA = 64


class Scales(NamedTuple):
    """The scales of the ranges and sightings, in metres."""

    length: float  #: the robots' median distance to a target
    sigma: float  #: their median σ of a measurement
    sigmas: FloatArray  #: each author's median σ
    reach: float  #: the length of the longest edge that counts


def measure_scales(
    window: Window, known: Known, ranges: Ranges, seen: list[Residuals], params: GraphParams
) -> Scales:
    """Measure the `ranges` and the sightings `seen`, without the landmarks that do not count."""
    stated = [(ranges.authors, ranges.others, ranges.lengths, ranges.variances)]
    stated += [(*part.ends, part.lengths, part.variances) for part in seen]
    columns = [np.concatenate(column) for column in zip(*stated, strict=True)]
    is_used = (window.is_robot | (known.since < NEVER))[columns[1]]
    authors, others, lengths, variances = (column[is_used] for column in columns)
    if not len(authors):
        return Scales(1.0, 1.0, variances, 0.0)
    counts, to_robots = np.bincount(authors), np.bincount(authors, others < window.robots)
    typical, sigmas = (_find_ranked(authors, x, counts // 2) for x in (lengths, np.sqrt(variances)))

    # A robot's reach is its longest edge but for f, which liars may have faked. It does without at
    # most half of its edges to robots, and never counts an edge that it rarely measures.
    faults, keyframes = window.faults, (window.lengths - window.firsts)[: len(counts)]
    skipped = np.maximum(np.minimum(faults * keyframes, to_robots // 2), keyframes // 2)
    reaches = _find_ranked(authors, lengths, np.minimum(skipped.astype(np.int64), counts // 2))
    ceiling = params.reach_ratio * float(find_median(reaches)) if faults else np.inf
    reach = params.max_reach * min(float(find_supported(reaches, faults)), ceiling)
    return Scales(float(find_median(typical)), float(find_median(sigmas)), sigmas, reach)


def choose_unit(
    window: Window, known: Known, residuals: Residuals, scales: Scales
) -> tuple[float, BoolArray]:
    """Return the finest unit that holds all but f robots, and mark the residuals that fit it."""
    extents, ends = np.abs(residuals.points).max(axis=0, initial=0), residuals.ends
    remoteness = np.abs(known.poses[:, XYZ, 0]).max(axis=1) * known.nodes / MAX_KNOWN_UNITS
    needs = np.maximum(2 * extents / MAX_POINT_UNITS, remoteness[ends])
    owners, units = np.where(ends < window.robots, ends, ends[::-1]), np.zeros(window.robots)
    np.maximum.at(units, owners.ravel(), needs.ravel())
    needed = float(find_supported(units[units > 0], window.faults))
    unit = max(needed, scales.reach / MAX_RANGE_UNITS, scales.sigma / UNITS_PER_SIGMA)
    fits = np.maximum(*extents) <= MAX_POINT_UNITS * unit
    return unit, fits & (residuals.lengths <= MAX_RANGE_UNITS * unit)


def _find_ranked(authors: IntArray, metres: FloatArray, skipped: IntArray) -> FloatArray:
    """Return the greatest of each author's `metres` but for the `skipped` greatest, to 10 µm."""
    counts, steps = np.bincount(authors), 100_000
    ranked = np.sort(authors << 48 | np.rint(metres * steps).astype(np.int64))
    return (ranked[(np.cumsum(counts) - skipped - 1)[counts > 0]] & (1 << 48) - 1) / steps
