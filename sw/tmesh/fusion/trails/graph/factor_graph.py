"""Groups a section's rows into links, chooses its unit of length, and drops what does not count."""

import dataclasses
from collections import Counter

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.graph import Graph
from tmesh.fusion.trails.graph.known import Known, fix_anchors
from tmesh.fusion.trails.graph.measurements import (
    PAIR_BASE,
    Rows,
    list_ranges,
    mark_majority,
    merge_ranges,
    pair_nodes,
    read_fixes,
    read_sightings,
)
from tmesh.fusion.trails.graph.thinning import thin_rows
from tmesh.fusion.trails.graph.vagueness import mark_vague
from tmesh.fusion.trails.graph.window import NEVER, Paths, find_median
from tmesh.fusion.trails.messages.report import MAX_TARGETS
from tmesh.fusion.trails.recipe import TrailRecipe

#: The greatest coordinate of a row's point, and the greatest range, in the core's units.
MAX_POINT_UNITS, MAX_RANGE_UNITS = 16_383, 32_767

#: The greatest coordinate of a known node. It leaves half of the core's range to the others.
MAX_PLACE_UNITS = 65_535

#: The core's unit of length is at least the median deviation divided by this. A finer one would
#: gain no accuracy, and hold less.
UNITS_PER_DEVIATION = 64


@dataclasses.dataclass(frozen=True)
class TrailSurvey:
    """The evidence that counts: all links of the largest connected group."""

    paths: Paths
    faults: int
    rows: Rows
    link_of_row: IntArray
    ends: IntArray  #: (links, 2): the nodes, the lower first. That one is a robot.
    shares: FloatArray  #: each link's share of a vote in the sheaf check
    firm: BoolArray  #: whether each link leads to a robot, an anchor, or has over 2f witnesses
    linked: BoolArray  #: whether each robot has a link to a robot or a landmark, in any group
    group: BoolArray  #: whether each node is a robot or a landmark of the largest group
    unit: float  #: the core's unit of length, in metres
    deviation: float  #: the robots' median deviation of a row, in metres
    length: float  #: their median length of a link
    origin: IntArray  #: (3,): the origin of the shared frame's node, in millimetres
    level: int  #: the height of the floor's node, likewise
    known: Known

    @property
    def votes(self) -> BoolArray:
        """Whether each link has any say in the sheaf check."""
        return self.shares > 0

    def count_links(self, chosen: BoolArray) -> IntArray:
        """Count each node's links among the `chosen` ones."""
        return np.bincount(self.ends[chosen].ravel(), minlength=self.paths.nodes)


def survey_trails(
    paths: Paths, faults: int, recipe: TrailRecipe, known: Known | None = None
) -> TrailSurvey:
    """Collect the rows of all reports, choose the unit of length, and keep the largest group.

    By default, only the surveyed anchors are `known`.
    """
    index, known = paths.index, known or fix_anchors(paths, faults)
    targets = np.full((paths.robots, MAX_TARGETS), -1)  # −1 for an agent without a trail
    for author, report in enumerate(paths.reports):
        targets[author, : len(report.targets)] = [index.get(key, -1) for key in report.targets]
    ranges, sightings = list_ranges(paths, targets, recipe), read_sightings(paths, targets)
    fixes, origin, level = read_fixes(paths, known.origin, known.level)
    sorts = [merge_ranges(paths, ranges, recipe), *sightings, *fixes]
    rows = Rows.join(*sorts)
    parts = np.repeat(np.arange(len(sorts)), [len(part.lengths) for part in sorts])
    usable = rows.times >= np.maximum(*known.since[rows.ends])
    usable &= ~(np.logical_and(*known.nodes[rows.ends]) & known.frozen)

    # Each scale comes from the authors' own measurements, so that no f of them can stretch it.
    stated = [(ranges.authors, ranges.others, ranges.lengths, ranges.variances)]
    stated += [(*part.ends, part.lengths, part.variances) for part in sightings]
    columns = [np.concatenate(column) for column in zip(*stated, strict=True)]
    is_used = (columns[1] < paths.robots) | (known.since[columns[1]] < NEVER)
    authors, others, lengths, variances = (column[is_used] for column in columns)
    typical, deviations = (_find_medians(authors, x) for x in (lengths, np.sqrt(variances)))
    length, deviation = (float(find_median(x)) if len(x) else 1.0 for x in (typical, deviations))
    reach = _find_reach(paths, authors, others, lengths, faults, recipe)
    usable &= ~mark_vague(paths, rows, deviations, faults, recipe)
    rows, parts = rows.select(usable), parts[usable]
    extents, own = np.abs(rows.points).max(axis=0, initial=0), np.zeros(paths.robots)
    owners = np.where(rows.ends < paths.robots, rows.ends, rows.ends[::-1])
    remoteness = np.abs(known.poses.places[..., 0]).max(axis=1) * known.nodes / MAX_PLACE_UNITS
    needs = np.maximum(2 * extents / MAX_POINT_UNITS, remoteness[rows.ends])
    np.maximum.at(own, owners.ravel(), needs.ravel())
    unit = max(
        reach / MAX_RANGE_UNITS,
        _find_supported(own[own > 0], faults),
        deviation / UNITS_PER_DEVIATION,
    )

    pairs, links = np.unique(pair_nodes(*rows.ends), return_inverse=True)
    ends = np.stack(np.divmod(pairs, PAIR_BASE), axis=1)
    fits = np.maximum(*extents) <= MAX_POINT_UNITS * unit
    fits &= (rows.lengths <= MAX_RANGE_UNITS * unit) & ~mark_majority(links, rows.lengths > reach)
    counted = np.bincount(links, fits) > 0
    to_others = ends[counted & (ends[:, 1] < paths.floor)]
    linked = np.bincount(to_others.ravel(), minlength=paths.nodes) > 0
    group = mark_largest_group(paths, ends[counted], faults, known.nodes)
    counted &= group[ends[:, 0]]
    fits &= counted[links]
    rows, links, ends = rows.select(fits), (np.cumsum(counted) - 1)[links[fits]], ends[counted]
    stays = thin_rows(rows, links, parts[fits], group[: paths.robots], faults, recipe)
    sure = known.nodes if known.frozen else known.anchors
    evidence = (
        rows.select(stays),
        links[stays],
        ends,
        *_share_votes(ends, paths.robots, faults, sure),
    )
    return TrailSurvey(
        paths, faults, *evidence, linked, group, unit, deviation, length, origin, level, known
    )


def mark_largest_group(paths: Paths, ends: IntArray, faults: int, known: BoolArray) -> BoolArray:
    """Mark the robots and landmarks of the group with most robots that the links `ends` connect.

    The shared frame joins the groups in which more than f robots have a link to it. The floor joins
    none, and a lone node is no group. The `known` nodes form one, which wins if any is a robot.
    """
    inner, tied = ends[ends[:, 1] < paths.floor], np.flatnonzero(known[: paths.floor])
    is_tracked = known[: paths.robots].any()
    if is_tracked and known[ends].all():
        return known & (np.arange(paths.nodes) < paths.floor)
    graph = Graph(paths.floor, np.vstack([inner, np.column_stack([tied[:-1], tied[1:]])]))
    labels = np.full(paths.nodes, -1)
    for start in range(paths.robots):
        if labels[start] < 0:
            labels[list(set[int]().union(*graph.walk_layers(start)))] = start
    anchors = np.bincount(labels[ends[ends[:, 1] == paths.frame, 0]], minlength=paths.robots)
    anchored = np.flatnonzero(anchors > faults)
    for label in anchored[1:]:
        labels[labels == label] = anchored[0]
    if is_tracked:
        return np.asarray(labels == labels[tied[0]])
    robots = np.bincount(labels[: paths.robots]) * (np.bincount(labels[labels >= 0]) > 1)
    return np.asarray((labels == np.argmax(robots)) & robots.any())


def _share_votes(
    ends: IntArray, robots: int, faults: int, sure: BoolArray
) -> tuple[FloatArray, BoolArray]:
    """Return each link's share of a vote, and whether it is firm.

    A landmark with at most f witnesses has no vote. Up to 2f witnesses may be mostly liars, who can
    restate any number of landmarks. So landmarks with the same few witnesses share one vote.
    An edge to a node that is `sure`, such as an anchor, is always firm.
    """
    firm = (ends[:, 1] < robots) | (np.bincount(ends[:, 1])[ends[:, 1]] > 2 * faults)
    firm |= sure[ends[:, 1]]
    witnesses: dict[int, tuple[int, ...]] = {}
    for robot, landmark in ends[~firm].tolist():
        witnesses[landmark] = (*witnesses.get(landmark, ()), robot)
    alike, shares = Counter(witnesses.values()), firm.astype(np.float64)
    groups = [witnesses[landmark] for landmark in ends[~firm, 1].tolist()]
    shares[~firm] = [(len(group) > faults) / alike[group] for group in groups]
    return shares, firm


def _find_reach(
    paths: Paths,
    authors: IntArray,
    others: IntArray,
    lengths: FloatArray,
    faults: int,
    recipe: TrailRecipe,
) -> float:
    """Return the length of the longest edge that counts.

    A robot's *reach* is its longest edge but for f, which liars may have faked. It does without
    at most half of its edges to robots, and never counts an edge that it rarely measures.
    """
    if not len(authors):
        return 0.0
    counts, to_robots = np.bincount(authors), np.bincount(authors, others < paths.robots)
    keyframes = (paths.lengths - paths.firsts)[: len(counts)]
    skipped = np.maximum(np.minimum(faults * keyframes, to_robots // 2), keyframes // 2)
    reaches = _find_ranked(authors, lengths, np.minimum(skipped.astype(np.int64), counts // 2))
    ceiling = recipe.reach_ratio * float(find_median(reaches)) if faults else np.inf
    return recipe.max_reach * min(_find_supported(reaches, faults), ceiling)


def _find_medians(authors: IntArray, metres: FloatArray) -> FloatArray:
    """Return the lower median of each author's `metres`."""
    return _find_ranked(authors, metres, np.bincount(authors) // 2)


def _find_ranked(authors: IntArray, metres: FloatArray, skipped: IntArray) -> FloatArray:
    """Return the greatest of each author's `metres` but for so many `skipped` ones, to 10 µm."""
    counts, steps = np.bincount(authors), 100_000
    ranked = np.sort(authors << 48 | np.rint(metres * steps).astype(np.int64))
    return (ranked[(np.cumsum(counts) - skipped - 1)[counts > 0]] & (1 << 48) - 1) / steps


def _find_supported(values: FloatArray, faults: int) -> float:
    """Return the (f + 1)th greatest of the authors' `values`, or else the least."""
    return float(np.sort(values)[max(len(values) - faults - 1, 0)]) if len(values) else 0.0
