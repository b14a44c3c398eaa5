"""The factor graph: the residuals that count, grouped into edges."""

import dataclasses
from collections import Counter

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.graph import Graph
from tmesh.fusion.trails.graph.known import Known
from tmesh.fusion.trails.graph.measurements import (
    list_ranges,
    mark_majority,
    merge_ranges,
    read_fixes,
    read_sightings,
)
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.residuals import PAIR_BASE, Residuals, join_residuals, pair_nodes
from tmesh.fusion.trails.graph.scales import choose_unit, measure_scales
from tmesh.fusion.trails.graph.selection import mark_vague, thin_residuals
from tmesh.fusion.trails.graph.window import Window


@dataclasses.dataclass(frozen=True)
class FactorGraph:
    """The edges of the largest connected group. An edge holds all residuals between two nodes."""

    window: Window
    known: Known
    residuals: Residuals
    edge_of_residual: IntArray
    ends: IntArray  #: (edges, 2): the nodes, the lower first. That one is a robot.
    shares: FloatArray  #: each edge's share of a vote in the outlier test
    firm: BoolArray  #: by edge: whether it leads to a robot, an anchor, or has over 2f observers
    linked: BoolArray  #: by node: whether it has an edge to a robot or a landmark, in any group
    group: BoolArray  #: by node: whether it is a robot or a landmark of the largest group
    unit: float  #: the core's unit of length, in metres
    sigma: float  #: the robots' median σ of a measurement, in metres
    length: float  #: their median length of an edge
    origin: IntArray  #: (3,): the origin of the frame's node, in millimetres
    level: int  #: the height of the floor's node, likewise

    @property
    def votes(self) -> BoolArray:
        """Whether each edge has any say in the outlier test."""
        return self.shares > 0

    @property
    def height_edges(self) -> BoolArray:
        """Whether each edge leads to the floor."""
        return self.ends[:, 1] == self.window.floor

    @property
    def relative_edges(self) -> BoolArray:
        """Whether each edge leads to a robot or a landmark, and so has ranges or sightings."""
        return self.window.is_physical[self.ends[:, 1]]

    @property
    def sizes(self) -> IntArray:
        """The number of each edge's residuals."""
        return np.bincount(self.edge_of_residual)

    @property
    def is_join(self) -> bool:
        """Whether any robot is known, so that a track has chosen the frame."""
        return bool(self.known.nodes[: self.window.robots].any())

    def count_edges(self, chosen: BoolArray) -> IntArray:
        """Count each node's edges among the `chosen` ones."""
        return np.bincount(self.ends[chosen].ravel(), minlength=self.window.nodes)

    def residuals_of(self, chosen: BoolArray) -> BoolArray:
        """Mark the residuals of the `chosen` edges."""
        return chosen[self.edge_of_residual]

    def select(self, marked: BoolArray) -> tuple[Residuals, IntArray]:
        """Return the `marked` residuals, and the edge of each."""
        return self.residuals.select(marked), self.edge_of_residual[marked]


def build_factor_graph(window: Window, known: Known, params: GraphParams) -> FactorGraph:
    """Collect the residuals of all reports, choose the unit, and keep the largest group."""
    ranges, sightings = list_ranges(window), read_sightings(window)
    fixes, origin, level = read_fixes(window, known.origin, known.level)
    scales = measure_scales(window, known, ranges, sightings, params)
    sorts = [merge_ranges(window, ranges, params), *sightings, *fixes]
    residuals = join_residuals(*sorts)
    parts = np.repeat(np.arange(len(sorts)), [len(part.lengths) for part in sorts])

    usable = known.mark_usable(residuals) & ~mark_vague(window, residuals, scales.sigmas, params)
    residuals, parts = residuals.select(usable), parts[usable]
    unit, fits = choose_unit(window, known, residuals, scales)
    pairs, edges = np.unique(pair_nodes(*residuals.ends), return_inverse=True)
    ends = np.stack(np.divmod(pairs, PAIR_BASE), axis=1)
    fits &= ~mark_majority(edges, residuals.lengths > scales.reach)

    counted = np.bincount(edges, fits) > 0
    relative = ends[counted & window.is_physical[ends[:, 1]]]
    linked = np.bincount(relative.ravel(), minlength=window.nodes) > 0
    group = mark_largest_group(window, ends[counted], known.nodes)
    counted &= group[ends[:, 0]]
    fits &= counted[edges]
    residuals, edges = residuals.select(fits), (np.cumsum(counted) - 1)[edges[fits]]

    members, ends = group[: window.robots], ends[counted]
    stays = thin_residuals(residuals, edges, parts[fits], members, window.faults, params)
    factors = residuals.select(stays), edges[stays], ends, *_share_votes(window, ends, known)
    lengths = unit, scales.sigma, scales.length
    return FactorGraph(window, known, *factors, linked, group, *lengths, origin, level)


def mark_largest_group(window: Window, ends: IntArray, known: BoolArray) -> BoolArray:
    """Mark the robots and landmarks of the group with most robots that the edges `ends` connect.

    The frame joins the groups in which more than f robots have an edge to it. The floor joins
    none, and a lone node is no group. The `known` nodes form one, which wins if any is a robot.
    """
    inner, tied = ends[ends[:, 1] < window.floor], np.flatnonzero(known[: window.floor])
    is_tracked = known[: window.robots].any()
    if is_tracked and known[ends].all():
        return known & window.is_physical
    graph = Graph(window.floor, np.vstack([inner, np.column_stack([tied[:-1], tied[1:]])]))
    labels = np.full(window.nodes, -1)
    for start in range(window.robots):
        if labels[start] < 0:
            labels[list(set[int]().union(*graph.walk_layers(start)))] = start
    receivers = np.bincount(labels[ends[ends[:, 1] == window.frame, 0]], minlength=window.robots)
    anchored = np.flatnonzero(receivers > window.faults)
    for label in anchored[1:]:
        labels[labels == label] = anchored[0]
    if is_tracked:
        return np.asarray(labels == labels[tied[0]])
    robots = np.bincount(labels[: window.robots]) * (np.bincount(labels[labels >= 0]) > 1)
    return np.asarray((labels == np.argmax(robots)) & robots.any())


def _share_votes(window: Window, ends: IntArray, known: Known) -> tuple[FloatArray, BoolArray]:
    """Return each edge's share of a vote, and whether it is firm.

    A landmark with at most f observers has no vote. Up to 2f observers may be mostly liars, who can
    restate any number of landmarks. So landmarks with the same few observers share one vote.
    An edge to an anchor or to a frozen node is always firm.
    """
    faults, targets = window.faults, ends[:, 1]
    is_sure = window.is_robot | (known.nodes if known.frozen else known.anchors)
    firm = is_sure[targets] | (np.bincount(targets)[targets] > 2 * faults)
    observers: dict[int, tuple[int, ...]] = {}
    for robot, landmark in ends[~firm].tolist():
        observers[landmark] = (*observers.get(landmark, ()), robot)
    alike, shares = Counter(observers.values()), firm.astype(np.float64)
    groups = [observers[landmark] for landmark in ends[~firm, 1].tolist()]
    shares[~firm] = [(len(group) > faults) / alike[group] for group in groups]
    return shares, firm
