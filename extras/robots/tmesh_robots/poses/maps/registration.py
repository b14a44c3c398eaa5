"""Finds the rigid motion between two frames from matched points, of which some are false."""

import dataclasses
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links, Poses
from tmesh.fusion.sheaf.motions import dot, get_vector, subtract
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh.support.compiled import compiled
from tmesh_robots.poses.core import PoseCore

#: The core's rounding, as a variance for a set of radius 1.
_CORE_VARIANCE = 2.0**-30


@dataclasses.dataclass(frozen=True)
class Matches:
    """Sets of things that two frames both have: points, or else directions."""

    sets: IntArray  #: (p,): the set of each match, ascending
    vectors: FloatArray  #: (2, 3, p): in the first frame, and in the second
    variances: FloatArray  #: (p,): of their difference, along an average axis
    peaks: FloatArray  #: (p,): the same along the worst axis

    def select(self, indices: IntArray) -> Self:
        """Return the matches with these indices."""
        return type(self)(*(array.take(indices, axis=-1) for array in vars(self).values()))


def register_sets(
    agents: int, ends: IntArray, points: Matches, directions: Matches, core: PoseCore
) -> tuple[Links, BoolArray, BoolArray]:
    """Make a link between the `ends` (2, m) of each set, from the matches that one motion explains.

    Returns all m links, a mask of those that are well defined, and a mask of the kept `points`.
    """
    count = ends.shape[1]
    kept = mark_rigid(points, count)
    sizes = np.bincount(points.sets, minlength=count)
    fields = motions.make_identities(count), np.zeros((2, 3, count)), *np.ones((2, count))
    valid, pending = np.zeros(count, np.bool_), sizes > 0
    for _ in range(RECIPE.max_fits):
        if not pending.any():
            break
        rows = np.flatnonzero(kept & pending[points.sets])
        subset = points.select(rows), directions.select(np.flatnonzero(pending[directions.sets]))
        for matches in subset:
            matches.sets[:] = np.cumsum(pending)[matches.sets] - 1  # number the pending sets from 0
        fitted = _fit_motions(*subset, core)
        for field, values in zip(fields, fitted, strict=True):
            field[..., pending] = values
        valid[pending], worst = _judge_fits(*subset, *fitted[:2])
        kept[rows[worst]] = False
        pending &= ~valid & (np.bincount(points.sets[kept], minlength=count) > 0)
    links = Links(agents, ends, *fields)
    # Among many points, a few fit some motion by chance.
    valid &= 2 * np.bincount(points.sets[kept], minlength=count) > sizes
    return links, valid & (links.turn_variances <= RECIPE.max_turn_variance), kept


def register_in_tiers(
    agents: int,
    ends: IntArray,
    points: Matches,
    directions: Matches,
    tiers: IntArray,
    core: PoseCore,
) -> tuple[Links, BoolArray, BoolArray]:
    """Do the work of `register_sets`, with the points of a higher tier only where the lower fail.

    Many doubtful points, such as the axes of flipped tags, thus cannot outvote a few good ones.
    """
    kept, rows = np.ones(len(tiers), np.bool_), np.flatnonzero(tiers == 0)
    links, valid, kept[rows] = register_sets(agents, ends, points.select(rows), directions, core)
    for tier in range(1, tiers.max(initial=0) + 1):
        again = ~valid & (np.bincount(points.sets[tiers == tier], minlength=len(valid)) > 0)
        if len(rows := np.flatnonzero(again[points.sets] & (tiers <= tier))):
            fits, fixed, kept[rows] = register_sets(
                agents, ends, points.select(rows), directions, core
            )
            for field in ("rotations", "anchors", "turn_variances", "shift_variances"):
                np.copyto(getattr(links, field), getattr(fits, field), where=fixed)
            valid |= fixed
    return links, valid, kept


def mark_rigid(points: Matches, count: int) -> BoolArray:
    """In each of `count` sets, mark points whose distances are the same in both frames."""
    kept, (first, second) = np.ones(len(points.sets), np.bool_), points.vectors
    starts = np.searchsorted(points.sets, np.arange(count + 1))
    limits = RECIPE.sighting_limit * points.peaks
    _drop_stretched(starts, first, second, limits, kept, np.zeros(len(kept), np.int64))
    return kept


def to_poses(links: Links) -> Poses:
    """Return each link's motion as the pose of its second frame in its first."""
    origins = links.anchors[0] - motions.rotate(links.rotations, links.anchors[1])
    return Poses(links.rotations, origins)


def _fit_motions(points: Matches, directions: Matches, core: PoseCore) -> tuple[FloatArray, ...]:
    """Register each set on the core. Return its rotation, anchors, and both variances."""
    count = int(points.sets[-1]) + 1
    starts = np.searchsorted(points.sets, np.arange(count))
    weights = 1 / points.variances
    totals = np.bincount(points.sets, weights)
    sums = motions.sum_groups(points.sets, (points.vectors * weights).reshape(6, -1), count)
    centres = (sums / totals).reshape(2, 3, count)
    arms = points.vectors - centres.take(points.sets, axis=2)
    # Each set fills the unit ball, or the core would lose bits. A direction becomes two opposite
    # points on its surface; a greater radius keeps their weight near that of the points.
    squares = np.maximum.reduceat(np.maximum(dot(arms[0], arms[0]), dot(arms[1], arms[1])), starts)
    turning = np.bincount(directions.sets, 1 / directions.variances, count)
    squares = np.maximum(squares, np.maximum(turning, 1) / totals)
    radii = np.sqrt(squares)
    vectors = arms / radii[points.sets]
    sets = points.sets
    if len(directions.sets):
        sets = np.concatenate([sets, directions.sets, directions.sets])
        halves = 0.5 / (directions.variances * squares[directions.sets])
        order = np.argsort(sets, kind="stable")
        vectors = np.concatenate([vectors, directions.vectors, -directions.vectors], axis=2)
        sets, vectors = sets[order], vectors.take(order, axis=2)
        weights = np.concatenate([weights, halves, halves])[order]
    fit = core.align(vectors[0], vectors[1], weights, sets)
    gaps = np.maximum(fit.gaps, _CORE_VARIANCE)
    turn_variances = 2 / (gaps * (totals * squares + turning)) + 16 * _CORE_VARIANCE / (gaps * gaps)
    # Rays often run side by side, and then the anchor errs along their worst axis.
    peaks = np.bincount(points.sets, points.peaks / np.square(points.variances))
    shift_variances = peaks / (totals * totals) + _CORE_VARIANCE * squares
    return fit.rotations, centres + fit.centroids * radii, turn_variances, shift_variances


def _judge_fits(
    points: Matches, directions: Matches, rotations: FloatArray, anchors: FloatArray
) -> tuple[BoolArray, IntArray]:
    """Mark the sets whose motion explains all matches, and list the worst point of each other."""
    arms = points.vectors - anchors.take(points.sets, axis=2)
    gaps = arms[0] - Poses(rotations, np.zeros_like(anchors[0])).to_common(points.sets, arms[1])
    misfits = dot(gaps, gaps) / (points.peaks + 256 * _CORE_VARIANCE * dot(arms[0], arms[0]))
    worst = np.maximum.reduceat(misfits, np.searchsorted(points.sets, np.arange(anchors.shape[2])))
    valid = worst <= RECIPE.sighting_limit
    if len(directions.sets):
        first, second = directions.vectors
        gaps = first - motions.rotate(rotations.take(directions.sets, axis=1), second)
        valid[directions.sets[dot(gaps, gaps) > RECIPE.sighting_limit * directions.peaks]] = False
    return valid, np.flatnonzero((misfits == worst[points.sets]) & ~valid[points.sets])


@compiled
def _drop_stretched(
    starts: IntArray,
    first: FloatArray,
    second: FloatArray,
    limits: FloatArray,
    kept: BoolArray,
    conflicts: IntArray,
) -> None:
    """Drop the point with most conflicts, until all distances of a set agree in both frames."""
    for index in range(len(starts) - 1):
        start, stop = starts[index], starts[index + 1]
        low, high, change = start, stop, 1
        while True:
            # Count all points' conflicts at first, and later take back those of a dropped one.
            for p in range(low, high):
                for q in range(start, p if change > 0 else stop):
                    here = subtract(get_vector(first, p), get_vector(first, q))
                    there = subtract(get_vector(second, p), get_vector(second, q))
                    stretch = np.sqrt(dot(here, here)) - np.sqrt(dot(there, there))
                    if stretch * stretch > limits[p] + limits[q]:
                        conflicts[p] += change
                        conflicts[q] += change
            worst, most = start, 0
            for p in range(start, stop):
                if kept[p] and conflicts[p] > most:
                    worst, most = p, conflicts[p]
            if most == 0:
                break
            kept[worst] = False
            low, high, change = worst, worst + 1, -1
