"""Turns ranges, sightings, heights and positions into rows."""

import dataclasses
from typing import NamedTuple, Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.paths import Paths
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.report import MAX_INSTANTS, MILLI, NO_RANGE

#: The least deviation of a measurement in metres, which is the resolution of a report.
MIN_DEVIATION = 1 / MILLI

#: All nodes lie below this.
PAIR_BASE = 1 << 16


@dataclasses.dataclass(frozen=True)
class Rows:
    """Measurements that each compare a point a of one node with a point b of another, in metres.

    Each array has the row as its last axis.
    """

    ends: IntArray  #: (2, m): the nodes
    instants: IntArray  #: (2, m): of each node
    points: FloatArray  #: (3, 2, m): x, y and z of a and b, each in its node's frame
    normals: FloatArray  #: (3, m): of a plane row, in the first node's frame; zero for a range row
    lengths: FloatArray  #: a range, or the distance of a sighting; zero for any other row
    variances: FloatArray  #: without the odometry's drift
    times: IntArray  #: of each measurement, in milliseconds

    @property
    def planar(self) -> BoolArray:
        """Whether each row is a plane row."""
        return np.asarray(self.normals.any(axis=0))

    def find_authors(self, robots: int) -> IntArray:
        """Return the robot that states each row. For a range between two, that is the first."""
        return np.where(self.ends[0] < robots, self.ends[0], self.ends[1])

    def select(self, marked: BoolArray) -> Self:
        """Return the `marked` rows."""
        if marked.all():
            return self
        return type(self)(*(array.compress(marked, axis=-1) for array in vars(self).values()))

    @classmethod
    def join(cls, *parts: Self) -> Self:
        """Return the rows of all `parts`, in their order."""
        arrays = zip(*(vars(part).values() for part in parts), strict=True)
        return cls(*(np.concatenate(each, axis=-1) for each in arrays)) if parts[1:] else parts[0]


class Ranges(NamedTuple):
    """Ranges as their authors report them, in metres."""

    authors: IntArray
    others: IntArray
    instants: IntArray
    lengths: FloatArray
    variances: FloatArray


def list_ranges(paths: Paths, targets: IntArray, recipe: TrailRecipe) -> Ranges:
    """List the ranges that the other end confirms. `targets` has each robot's, as nodes or −1."""
    metres = np.full((*targets.shape, MAX_INSTANTS), NO_RANGE)
    heard = np.zeros_like(targets, np.bool_)
    for author, report in enumerate(paths.reports):
        count, instants = report.ranges.shape
        metres[author, :count, :instants] = report.ranges
        heard[author, :count] = [key in report.peers for key in report.targets]
    robots = np.arange(paths.robots)[:, None]
    answers = np.minimum(targets, paths.robots - 1)
    named = ((targets[answers] == robots[..., None]) & heard[answers]).any(axis=2)
    counted = (targets >= 0) & (named | (targets >= paths.robots) | (not recipe.confirmed_only))
    is_new = np.arange(MAX_INSTANTS) >= paths.firsts[: paths.robots, None, None]
    index = np.flatnonzero((metres != NO_RANGE) & counted[..., None] & is_new)
    slots, lengths = index // MAX_INSTANTS, metres.take(index) / MILLI
    authors = slots // targets.shape[1]
    deviations = paths.noise.metres[authors] + paths.noise.range_share[authors] * lengths
    instants = index - slots * MAX_INSTANTS
    return Ranges(authors, targets.take(slots), instants, lengths, _to_variances(deviations))


def merge_ranges(paths: Paths, ranges: Ranges, recipe: TrailRecipe) -> Rows:
    """Average the ranges that both ends report for one time, and drop a link where these differ."""
    authors, others, instants, lengths, variances = ranges
    times, pairs = paths.times.take(authors * MAX_INSTANTS + instants), pair_nodes(authors, others)
    moments = paths.moments.take(authors * MAX_INSTANTS + instants)
    order = np.argsort(pairs * paths.moments.size + moments, kind="stable")
    moments, is_first = moments[order], np.diff(pairs[order], prepend=-1) != 0
    links = np.cumsum(is_first) - 1
    twins = np.flatnonzero((moments[1:] == moments[:-1]) & ~is_first[1:])
    first, second = order[twins], order[twins + 1]
    limits = np.square(recipe.max_disagreement) * np.minimum(variances[first], variances[second])
    differ = np.square(lengths[first] - lengths[second]) > limits
    agreed = np.ones(len(order), np.bool_)
    agreed[links[twins][mark_majority(links[twins], differ)]] = False

    lengths, variances, kept = lengths.copy(), variances.copy(), agreed[links]
    lengths[first] = (lengths[first] + lengths[second]) / 2
    variances[first] = (variances[first] + variances[second]) / 2
    kept[twins + 1] = False
    order = order[kept]
    # A range has no direction, so the lower node is always the first.
    ends = np.array(np.divmod(pairs[order], PAIR_BASE))
    points, instants, bends, inside = paths.interpolate(paths.antennas, ends, times[order])
    variances = variances[order] + bends[0] + bends[1]
    normals = np.zeros((3, len(order)))
    rows = Rows(ends, instants, points, normals, lengths[order], variances, times[order])
    return rows.select(inside[0] & inside[1])


def read_sightings(paths: Paths, targets: IntArray) -> list[Rows]:
    """Return the plane rows along each sighting's ray, those across it, and in space a third."""
    authors, table = _stack(paths, [report.sightings for report in paths.reports], 1)
    if not len(table):
        return []
    ends, instants = np.array([authors, targets[authors, table[:, 0]]]), table[:, 1]
    x, y, z = vectors = (table[:, 3:] * [1, 1, not paths.flat]).T / MILLI
    times = paths.times[authors, instants] + table[:, 2]
    b, nearest, bends, inside = paths.interpolate(paths.points, np.maximum(ends[1], 0), times)
    points = np.stack([paths.points[:, authors, instants] + vectors, b], axis=1)

    level, lengths = np.sqrt(x * x + y * y), np.sqrt(x * x + y * y + z * z)
    cos, sin = _divide(x, level, 1), _divide(y, level, 0)
    run, rise = _divide(level, lengths, 1), _divide(z, lengths, 0)
    noise = paths.noise
    along = _to_variances(noise.metres[authors] + noise.range_share[authors] * lengths) + bends
    across = _to_variances(noise.across[authors] + noise.bearing[authors] * lengths) + bends
    axes = [
        ([run * cos, run * sin, rise], along),
        ([-sin, cos, 0 * z], across),
        ([-rise * cos, -rise * sin, run], across),
    ]
    common, counted = (ends, np.array([instants, nearest]), points), inside & (ends[1] >= 0)
    return [
        Rows(*common, np.array(normals), lengths, variances, times).select(counted)
        for normals, variances in axes[: 3 - paths.flat]
    ]


def read_fixes(paths: Paths, origin: IntArray | None = None, level: int | None = None) -> tuple[list[Rows], IntArray, int]:
    """Return the plane rows of heights and positions, with the origin and the level in millimetres.

    Positions count from the origin, and heights from the level. Each is the authors' median,
    unless it is given.
    """
    parts = []
    authors, table = _stack(paths, [report.heights for report in paths.reports], 0)
    if len(table) and not paths.flat:
        level = int(_find_centre(authors, table[:, 1])) if level is None else level
        fixes = authors, table[:, 0], np.outer(table[:, 1] - level, [0, 0, 1])
        parts.append(_fix_axis(paths, paths.floor, 2, paths.noise.height, *fixes))
    authors, table = _stack(paths, [report.positions for report in paths.reports], 0)
    if len(table):
        places = table[:, 1:] * np.array([1, 1, not paths.flat], np.int64)
        origin = _find_centre(authors, places) if origin is None else origin
        fixes = authors, table[:, 0], places - origin
        for axis in range(3 - paths.flat):
            parts.append(_fix_axis(paths, paths.frame, axis, paths.noise.position, *fixes))
    return parts, np.zeros(3, np.int64) if origin is None else origin, level or 0


def pair_nodes(first: IntArray, second: IntArray) -> IntArray:
    """Return a number for each pair of nodes, in whichever order: lower × `PAIR_BASE` + higher."""
    return np.minimum(first, second) * PAIR_BASE + np.maximum(first, second)


def mark_majority(groups: IntArray, marked: BoolArray) -> BoolArray:
    """Mark all entries of the groups in which most entries are `marked`."""
    return np.asarray((2 * np.bincount(groups, marked) > np.bincount(groups))[groups])


def _fix_axis(
    paths: Paths,
    node: int,
    axis: int,
    deviations: FloatArray,
    authors: IntArray,
    instants: IntArray,
    places: IntArray,
) -> Rows:
    """Return the rows that state one `axis` of the authors' `places` in the frame of `node`."""
    ends = np.array([np.full_like(authors, node), authors])
    points = np.stack([places.T / MILLI, paths.points[:, authors, instants]], axis=1)
    normals, variances = np.zeros((3, len(authors))), _to_variances(deviations[authors])
    normals[axis] = 1
    times = paths.times[authors, instants]
    return Rows(ends, np.outer([0, 1], instants), points, normals, 0 * variances, variances, times)


def _stack(paths: Paths, tables: list[IntArray], column: int) -> tuple[IntArray, IntArray]:
    """Return the authors and the rows of their `tables` whose keyframe, in `column`, counts."""
    authors, table = np.repeat(np.arange(len(tables)), [*map(len, tables)]), np.concatenate(tables)
    counted = table[:, column] >= paths.firsts.take(authors)
    return authors[counted], table.compress(counted, axis=0)


def _find_centre(authors: IntArray, places: IntArray) -> IntArray:
    """Return the median of the authors' first places."""
    firsts = places[np.unique(authors, return_index=True)[1]]
    return np.sort(firsts, axis=0)[len(firsts) // 2]


def _to_variances(deviations: FloatArray) -> FloatArray:
    return np.square(np.maximum(deviations, MIN_DEVIATION))


def _divide(a: FloatArray, b: FloatArray, default: float) -> FloatArray:
    return np.divide(a, b, out=np.full_like(a, default), where=b > 0)
