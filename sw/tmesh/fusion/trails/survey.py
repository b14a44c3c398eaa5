"""Turns the reports of a section into links and rows, and drops those that do not count."""

import dataclasses
from typing import Self

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.graph import Graph
from tmesh.fusion.trails.paths import Paths, find_median
from tmesh.fusion.trails.recipe import Recipe
from tmesh.fusion.trails.report import MAX_TARGETS, MILLI, NO_RANGE

#: The greatest coordinate of a row's point, and the greatest range, in the core's units.
MAX_POINT_UNITS, MAX_RANGE_UNITS = 16_383, 32_767

#: The core's unit of length is at least the median deviation divided by this. A finer one would
#: gain no accuracy, and hold less.
UNITS_PER_DEVIATION = 64

#: The least deviation of a measurement in metres, which is the resolution of a report.
MIN_DEVIATION = 1 / MILLI


@dataclasses.dataclass(frozen=True)
class Rows:
    """Measurements that each compare a point a of one node with a point b of another, in metres."""

    ends: IntArray  #: (m, 2): the nodes
    instants: IntArray  #: (m, 2): of each node
    points: FloatArray  #: (m, 2, 3): a and b, each in its node's frame
    normals: FloatArray  #: (m, 3): of a plane row, in the first node's frame; zero for a range row
    lengths: FloatArray  #: a range, or the distance of a sighting; zero for any other row
    variances: FloatArray  #: without the odometry's drift

    @property
    def planar(self) -> BoolArray:
        """Whether each row is a plane row."""
        x, y, z = self.normals.T
        return np.asarray((x != 0) | (y != 0) | (z != 0))

    def select(self, index: IntArray | BoolArray) -> Self:
        """Return the rows at `index`, or those that it marks."""
        index = np.flatnonzero(index) if index.dtype == np.bool_ else index
        return type(self)(*(column.take(index, axis=0) for column in vars(self).values()))

    @classmethod
    def join(cls, *parts: Self) -> Self:
        """Return the rows of all `parts`, in their order."""
        return cls(*map(np.concatenate, zip(*(vars(part).values() for part in parts), strict=True)))


@dataclasses.dataclass(frozen=True)
class Survey:
    """The evidence that counts: all links of the largest connected group."""

    paths: Paths
    faults: int
    rows: Rows
    link_of_row: IntArray
    ends: IntArray  #: (links, 2): the nodes, the lower first. That one is a robot.
    votes: BoolArray  #: whether each link has a vote in the sheaf check
    linked: BoolArray  #: whether each robot has a link to a robot or a landmark, in any group
    unit: float  #: the core's unit of length, in metres
    deviation: float  #: the robots' median deviation of a row, in metres
    length: float  #: their median length of a link
    origin: IntArray  #: (3,): the origin of the shared frame's node, in millimetres

    def count_links(self, chosen: BoolArray) -> IntArray:
        """Count each node's links among the `chosen` ones."""
        return np.bincount(self.ends[chosen].ravel(), minlength=self.paths.nodes)


def survey_trails(paths: Paths, faults: int, recipe: Recipe) -> Survey:
    """Collect the rows of all reports, choose the unit of length, and keep the largest group."""
    index = {key: node for node, key in enumerate(paths.keys)}
    targets = np.full((paths.robots, MAX_TARGETS), -1)  # −1 for an agent without a trail
    for author, report in enumerate(paths.reports):
        targets[author, : len(report.targets)] = [index.get(key, -1) for key in report.targets]
    ranges, reporters = _read_ranges(paths, targets, recipe)
    sightings = _read_sightings(paths, targets)
    fixes, origin = _read_fixes(paths)

    # Each scale comes from the authors' own measurements, so that no f of them can stretch it.
    measured = Rows.join(ranges, sightings)
    authors = np.append(reporters, sightings.ends[:, 0])
    reaches = _find_medians(authors, measured.lengths)
    deviations = np.sqrt(_find_medians(authors, measured.variances))
    reach = recipe.max_reach * _find_supported(reaches, faults)
    rows = Rows.join(_merge_ranges(paths, ranges, reporters, recipe), sightings, fixes)
    rows = rows.select(~_mark_majority(_number_links(rows.ends)[1], rows.lengths > reach))
    extents = np.abs(rows.points).reshape(-1, 3).T
    extents = np.maximum(np.maximum(extents[0], extents[1]), extents[2]).reshape(-1, 2)
    own = np.zeros(paths.robots)
    owners = np.where(rows.ends < paths.robots, rows.ends, rows.ends[:, ::-1])
    np.maximum.at(own, owners.ravel(), extents.ravel())
    deviation = float(find_median(deviations)) if len(deviations) else 1.0
    unit = max(
        reach / MAX_RANGE_UNITS,
        2 * _find_supported(own[own > 0], faults) / MAX_POINT_UNITS,
        deviation / UNITS_PER_DEVIATION,
    )
    fits = np.maximum(*extents.T) <= MAX_POINT_UNITS * unit
    fits &= rows.lengths <= MAX_RANGE_UNITS * unit

    ends = _number_links(rows.ends[fits])[0]
    linked = np.bincount(ends[ends[:, 1] < paths.floor].ravel(), minlength=paths.nodes) > 0
    group = mark_largest_group(paths, ends, faults)
    rows = rows.select(fits & group[np.minimum(*rows.ends.T)])
    ends, link_of_row = _number_links(rows.ends)
    witnesses = np.bincount(ends[:, 1], minlength=paths.nodes)[ends[:, 1]]
    votes = (ends[:, 1] < paths.robots) | (witnesses > faults)
    length = float(find_median(reaches)) if len(reaches) else 0.0
    return Survey(
        paths, faults, rows, link_of_row, ends, votes, linked, unit, deviation, length, origin
    )


def mark_largest_group(paths: Paths, ends: IntArray, faults: int) -> BoolArray:
    """Mark the robots and landmarks of the group with most robots that the links `ends` connect.

    The shared frame joins the groups in which more than f robots have a link to it. The floor joins
    none, and a lone node is no group.
    """
    graph = Graph(paths.floor, ends[ends[:, 1] < paths.floor])
    labels = np.full(paths.nodes, -1)
    for start in range(paths.robots):
        if labels[start] < 0:
            labels[list(set[int]().union(*graph.walk_layers(start)))] = start
    anchors = np.bincount(labels[ends[ends[:, 1] == paths.frame, 0]], minlength=paths.robots)
    anchored = np.flatnonzero(anchors > faults)
    labels[np.isin(labels, anchored)] = min(anchored, default=0)
    robots = np.bincount(labels[: paths.robots]) * (np.bincount(labels[labels >= 0]) > 1)
    return np.asarray((labels == np.argmax(robots)) & robots.any())


def _read_ranges(paths: Paths, targets: IntArray, recipe: Recipe) -> tuple[Rows, IntArray]:
    """Return a row for each reported range that both ends confirm, and the author of each."""
    metres = np.full((*targets.shape, paths.times.shape[1]), NO_RANGE)
    heard = np.zeros_like(targets, np.bool_)
    for author, report in enumerate(paths.reports):
        count, instants = report.ranges.shape
        metres[author, :count, :instants] = report.ranges
        heard[author, :count] = [key in report.peers for key in report.targets]
    authors = np.arange(paths.robots)[:, None]
    named = np.isin(targets * paths.nodes + authors, (authors * paths.nodes + targets)[heard])
    counted = (targets >= 0) & (named | (targets >= paths.robots) | (not recipe.confirmed_only))
    authors, slots, instants = np.nonzero((metres != NO_RANGE) & counted[..., None])
    lengths, others = metres[authors, slots, instants] / MILLI, targets[authors, slots]

    b, nearest, bends, inside = paths.interpolate(
        paths.antennas, others, paths.times[authors, instants]
    )
    deviations = paths.noise.metres[authors] + paths.noise.range_share[authors] * lengths
    rows = Rows(
        np.stack([authors, others], axis=1),
        np.stack([instants, nearest], axis=1),
        np.stack([paths.antennas[authors, instants], b], axis=1),
        np.zeros_like(b),
        lengths,
        np.square(np.maximum(deviations, MIN_DEVIATION)) + bends,
    )
    return rows.select(inside), authors[inside]


def _merge_ranges(paths: Paths, rows: Rows, authors: IntArray, recipe: Recipe) -> Rows:
    """Average the ranges that both ends report for one time, and drop a link where these differ."""
    times, links = paths.times[authors, rows.instants[:, 0]], _number_links(rows.ends)[1]
    order = np.lexsort((authors, times, links))
    times, links = times[order], links[order]
    twins = np.flatnonzero((times[1:] == times[:-1]) & (links[1:] == links[:-1]))
    first, second = order[twins], order[twins + 1]
    squares = np.square(rows.lengths[first] - rows.lengths[second])
    least = np.minimum(rows.variances[first], rows.variances[second])
    limit = recipe.max_disagreement * recipe.max_disagreement
    disputed = links[twins][_mark_majority(links[twins], squares > limit * least)]

    lengths, variances = rows.lengths.copy(), rows.variances.copy()
    lengths[first] = (lengths[first] + lengths[second]) / 2
    variances[first] = (variances[first] + variances[second]) / 2
    kept = ~np.isin(links, disputed)
    kept[twins + 1] = False
    rows = dataclasses.replace(rows, lengths=lengths, variances=variances).select(order[kept])
    # A range has no direction, so both ends' rows can share one motion.
    swapped = rows.ends[:, 0] > rows.ends[:, 1]
    for column in (rows.ends, rows.instants, rows.points):
        column[swapped] = column[swapped, ::-1]
    return rows


def _read_sightings(paths: Paths, targets: IntArray) -> Rows:
    """Return a plane row along each sighting's ray, one across it, and in space a third."""
    authors, table = _stack([report.sightings for report in paths.reports])
    others, instants = targets[authors, table[:, 0]], table[:, 1]
    vectors = table[:, 3:] * np.array([1, 1, not paths.flat]) / MILLI
    times = paths.times[authors, instants] + table[:, 2]
    b, nearest, bends, inside = paths.interpolate(paths.points, others, times)

    x, y, z = vectors.T
    level, lengths = np.sqrt(x * x + y * y), np.sqrt(x * x + y * y + z * z)
    cos, sin = _divide(x, level, 1), _divide(y, level, 0)
    run, rise = _divide(level, lengths, 1), _divide(z, lengths, 0)
    noise = paths.noise
    along = noise.metres[authors] + noise.range_share[authors] * lengths
    across = noise.across[authors] + noise.bearing[authors] * lengths
    axes = [
        ((run * cos, run * sin, rise), along),
        ((-sin, cos, 0 * z), across),
        ((-rise * cos, -rise * sin, run), across),
    ]
    common = (
        np.stack([authors, others], axis=1),
        np.stack([instants, nearest], axis=1),
        np.stack([paths.points[authors, instants] + vectors, b], axis=1),
    )
    parts = (
        Rows(
            *common,
            np.stack(normal, axis=1),
            lengths,
            np.square(np.maximum(deviations, MIN_DEVIATION)) + bends,
        ).select(inside & (others >= 0))
        for normal, deviations in axes[: 3 - paths.flat]
    )
    return Rows.join(*parts)


def _read_fixes(paths: Paths) -> tuple[Rows, IntArray]:
    """Return the plane rows of heights and positions, and the origin from which positions count."""

    def read_axis(node: int, axis: int, deviations: FloatArray) -> Rows:
        ends = np.stack([np.full_like(authors, node), authors], axis=1)
        normals = np.tile(np.eye(3)[axis], (len(ends), 1))
        points = np.stack([places / MILLI, paths.points[authors, instants]], axis=1)
        variances = np.square(np.maximum(deviations[authors], MIN_DEVIATION))
        return Rows(ends, np.outer(instants, [0, 1]), points, normals, 0 * variances, variances)

    authors, table = _stack([report.heights for report in paths.reports])
    instants, places = table[:, 0], np.outer(table[:, 1], [0, 0, 1])
    places -= _find_centre(authors, places)
    parts = [] if paths.flat else [read_axis(paths.floor, 2, paths.noise.height)]
    authors, table = _stack([report.positions for report in paths.reports])
    instants, places = table[:, 0], table[:, 1:] * [1, 1, not paths.flat]
    origin = _find_centre(authors, places)
    places -= origin
    parts += [read_axis(paths.frame, axis, paths.noise.position) for axis in range(3 - paths.flat)]
    return Rows.join(*parts), origin


def _stack(tables: list[IntArray]) -> tuple[IntArray, IntArray]:
    """Return the author of each row of the authors' `tables`, and all these rows."""
    return np.repeat(np.arange(len(tables)), [*map(len, tables)]), np.concatenate(tables)


def _find_centre(authors: IntArray, places: IntArray) -> IntArray:
    """Return the median of each author's first place."""
    firsts = places[np.unique(authors, return_index=True)[1]]
    return np.sort(firsts, axis=0)[len(firsts) // 2] if len(firsts) else np.zeros(3, np.int64)


def _number_links(ends: IntArray) -> tuple[IntArray, IntArray]:
    """Return the distinct pairs among `ends` in ascending order, and each row's pair."""
    keys, index = np.unique(np.minimum(*ends.T) << 24 | np.maximum(*ends.T), return_inverse=True)
    return np.stack([keys >> 24, keys & (1 << 24) - 1], axis=1), index


def _mark_majority(groups: IntArray, marked: BoolArray) -> BoolArray:
    """Mark all entries of the groups in which most entries are `marked`."""
    return np.asarray((2 * np.bincount(groups, marked) > np.bincount(groups))[groups])


def _find_medians(groups: IntArray, values: FloatArray) -> FloatArray:
    """Return the lower median of each group that has `values`."""
    counts = np.bincount(groups)
    middles = (np.cumsum(counts) - counts // 2 - 1)[counts > 0]
    return values[np.lexsort((values, groups))[middles]]


def _find_supported(values: FloatArray, faults: int) -> float:
    """Return the (f + 1)th greatest of the authors' `values`, or else the least."""
    return float(np.sort(values)[max(len(values) - faults - 1, 0)]) if len(values) else 0.0


def _divide(a: FloatArray, b: FloatArray, default: float) -> FloatArray:
    return np.divide(a, b, out=np.full_like(a, default), where=b > 0)
