"""Turns ranges, sightings, heights and positions into rows."""

import dataclasses
from typing import NamedTuple, Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.trails.graph.interpolation import interpolate
from tmesh.fusion.trails.graph.window import Paths
from tmesh.fusion.trails.messages.report import CLOCK_ERROR, MAX_INSTANTS, MILLI, NO_RANGE
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.support.compiled import compiled

#: The least deviation of a measurement in metres, which is the resolution of a report.
MIN_DEVIATION = 1 / MILLI

#: All nodes lie below this.
PAIR_BASE = 1 << 16

_SLOT_BITS = 34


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
    times: IntArray  #: in milliseconds
    rates: FloatArray  #: how fast each range changes, in metres a second


def list_ranges(paths: Paths, targets: IntArray, recipe: TrailRecipe) -> Ranges:
    """List the ranges that the other end confirms. `targets` has each robot's, as nodes or −1."""
    reports, heard = paths.reports, np.ones_like(targets, np.bool_)
    for author, report in enumerate(reports):
        if len(report.peers) < len(report.targets):
            heard[author, : len(report.targets)] = [key in report.peers for key in report.targets]
    tables = (
        np.array([report.ranges.shape for report in reports]),
        np.concatenate([report.ranges.ravel() for report in reports]),
        np.concatenate([report.delays.ravel() for report in reports]),
    )
    peers = np.where(heard, targets, -1)
    listed, rates = _gather_ranges(tables, peers, paths.times, paths.firsts, recipe.confirmed_only)
    authors, others, instants, millimetres, times = listed
    lengths, noise = millimetres / MILLI, paths.noise
    deviations = noise.metres.take(authors) + noise.range_share.take(authors) * lengths
    return Ranges(authors, others, instants, lengths, _to_variances(deviations), times, rates)


def merge_ranges(paths: Paths, ranges: Ranges, recipe: TrailRecipe) -> Rows:
    """Average the ranges that both ends report for one keyframe. Drop an edge where most differ.

    The tolerance grows with the range's rate. Both ends' lower rate counts, so no liar widens it.
    """
    authors, others, _, lengths, variances, times, rates = ranges
    order, slots = _sort_into_slots(paths, authors, others, times)
    pairs = slots >> _SLOT_BITS
    links = np.cumsum(np.diff(pairs, prepend=-1) != 0) - 1
    twins = np.flatnonzero(slots[1:] == slots[:-1])
    first, second = order[twins], order[twins + 1]
    apart, changes = times[second] - times[first], lengths[second] - lengths[first]
    limits = recipe.max_disagreement * np.sqrt(np.minimum(variances[first], variances[second]))
    limits += np.minimum(rates[first], rates[second]) * (np.abs(apart) + CLOCK_ERROR) / MILLI
    agreed = np.ones(len(order), np.bool_)
    agreed[links[twins][mark_majority(links[twins], np.abs(changes) > limits)]] = False

    lengths, variances, times, kept = lengths.copy(), variances.copy(), times.copy(), agreed[links]
    lengths[first] = (lengths[first] + lengths[second]) / 2
    variances[first] = (variances[first] + variances[second]) / 2
    times[first] += apart // 2
    kept[twins + 1] = False
    order = order[kept]
    # A range has no direction, so the lower node is always the first.
    ends, times = np.array(np.divmod(pairs[kept], PAIR_BASE)), times[order]
    points, instants, bends, inside = interpolate(paths, paths.antennas, ends, times)
    normals, variances = np.zeros((3, len(order))), variances[order] + bends
    rows = Rows(ends, instants, points, normals, lengths[order], variances, times)
    return rows.select(inside)


def read_sightings(paths: Paths, targets: IntArray) -> list[Rows]:
    """Return the plane rows along each sighting's ray, those across it, and in space a third."""
    authors, table = _stack(paths, [report.sightings for report in paths.reports], 1)
    if not len(table):
        return []
    ends, instants = np.array([authors, targets[authors, table[:, 0]]]), table[:, 1]
    has_z = ~paths.rovers[authors] & ~(paths.grounded[ends[1]] & (ends[1] >= paths.robots))
    x, y, z = vectors = table[:, 3:].T / MILLI
    z *= has_z
    times = paths.times[authors, instants] + table[:, 2]
    b, nearest, bends, inside = interpolate(paths, paths.points, np.maximum(ends[1:], 0), times)
    points = np.stack([paths.points[:, authors, instants] + vectors, b[:, 0]], axis=1)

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
    common, counted = (ends, np.array([instants, nearest[0]]), points), np.zeros_like(inside)
    known = np.flatnonzero(inside & (ends[1] >= 0))
    counted[known[_sort_into_slots(paths, authors[known], ends[1, known], times[known])[0]]] = True
    return [
        Rows(*common, np.array(normals), lengths, variances, times).select(chosen)
        for (normals, variances), chosen in zip(
            axes, [counted, counted, counted & has_z], strict=True
        )
    ]


def read_fixes(
    paths: Paths, origin: IntArray | None = None, level: int | None = None
) -> tuple[list[Rows], IntArray, int]:
    """Return the plane rows of heights and positions, with the origin and the level in millimetres.

    Positions count from the origin, and heights from the level. Each is the authors' median,
    unless it is given.
    """
    parts = []
    authors, table = _stack(paths, [report.heights for report in paths.reports], 0)
    if len(table):
        level = int(_find_centre(authors, table[:, 1])) if level is None else level
        fixes = authors, table[:, 0], np.outer(table[:, 1] - level, [0, 0, 1])
        parts.append(_fix_axis(paths, paths.floor, 2, paths.noise.height, *fixes))
    authors, table = _stack(paths, [report.positions for report in paths.reports], 0)
    if len(table):
        has_z = ~paths.rovers[authors] & ~paths.grounded[paths.frame]
        if origin is None:
            origin = _find_centre(authors, table[:, 1:])
            origin[2] = _find_centre(authors[has_z], table[has_z, 3]) if has_z.any() else 0
        places = table[:, 1:] - origin
        places[:, 2] *= has_z
        for axis in range(3):
            rows = _fix_axis(
                paths, paths.frame, axis, paths.noise.position, authors, table[:, 0], places
            )
            parts.append(rows.select(has_z | (axis < 2)))
    return parts, np.zeros(3, np.int64) if origin is None else origin, level or 0


def pair_nodes(first: IntArray, second: IntArray) -> IntArray:
    """Return a number for each pair of nodes, in whichever order: lower × `PAIR_BASE` + higher."""
    return np.minimum(first, second) * PAIR_BASE + np.maximum(first, second)


def mark_majority(groups: IntArray, marked: BoolArray) -> BoolArray:
    """Mark all entries of the groups in which most entries are `marked`."""
    return np.asarray((2 * np.bincount(groups, marked) > np.bincount(groups))[groups])


@compiled
def _gather_ranges(
    tables: tuple[IntArray, IntArray, IntArray],
    peers: IntArray,
    times: IntArray,
    firsts: IntArray,
    confirmed_only: bool,
) -> tuple[IntArray, FloatArray]:
    """Return author, other end, keyframe, length and time (5, m) of the ranges, and their rates.

    A rate is the steeper of the slopes to the range before and to the range after.
    """
    shapes, ranges, delays = tables
    most = count = end = 0
    for author in range(len(shapes)):
        most += shapes[author, 0] * max(shapes[author, 1] - firsts[author], 0)
    listed, rates = np.empty((5, most), np.int64), np.empty(most, np.float64)
    for author in range(len(shapes)):
        for other in peers[author, : shapes[author, 0]]:
            start, end = end, end + shapes[author, 1]
            if other < 0 or (confirmed_only and other < len(peers) and author not in peers[other]):
                continue
            later, later_time = NO_RANGE, 0
            for k in range(end - start - 1, -1, -1):
                length, time, rate = ranges[start + k], times[author, k] + delays[start + k], 0.0
                if length == NO_RANGE:
                    continue
                if later != NO_RANGE:
                    rate = abs(later - length) / max(later_time - time, 1)
                    rates[count - 1] = max(rates[count - 1], rate)
                if k < firsts[author]:
                    break
                listed[0, count], listed[1, count], listed[2, count] = author, other, k
                listed[3, count], listed[4, count], rates[count] = length, time, rate
                later, later_time, count = length, time, count + 1
    return listed[:, :count], rates[:count]


def _sort_into_slots(
    paths: Paths, authors: IntArray, others: IntArray, times: IntArray
) -> tuple[IntArray, IntArray]:
    """Keep one measurement of each author in each slot. Return their indices and ascending slots.

    A *slot* is one step of an edge. The longer of both ends' steps counts, so a short step or a
    false delay gains no weight. A slot's high bits hold the pair of nodes.
    """
    spans = np.diff(paths.times)
    on_grid = np.arange(MAX_INSTANTS - 1) < np.maximum(paths.lengths[:, None] - 2, 1)
    steps = np.where(paths.lengths > 1, np.where(on_grid, spans, spans[:, :1]).min(axis=1), 1)
    steps = np.maximum(steps.take(authors), steps.take(others))
    ticks = ((times + steps // 2) // steps + (1 << _SLOT_BITS - 1)) & ((1 << _SLOT_BITS) - 1)
    keys = 2 * ((pair_nodes(authors, others) << _SLOT_BITS) + ticks) + (authors > others)
    keys, order = np.unique(keys, return_index=True)
    return order, keys >> 1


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
