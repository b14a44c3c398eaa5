"""The factor graph: the residuals that count, grouped into edges."""

import dataclasses
from collections import Counter
from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.groups import mark_largest_group
from tmesh_robots.poses.trails.graph.known import Known
from tmesh_robots.poses.trails.graph.measurements import read_fixes, read_sightings
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.ranges import list_ranges, merge_ranges
from tmesh_robots.poses.trails.graph.residuals import Residuals, join_residuals, pair_nodes
from tmesh_robots.poses.trails.graph.scales import choose_unit, measure_scales
from tmesh_robots.poses.trails.graph.selection import mark_usable, thin_residuals
from tmesh_robots.poses.trails.graph.window import Window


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
        return bool(np.count_nonzero(self.known.nodes[: self.window.robots]))

    def count_edges(self, chosen: BoolArray) -> IntArray:
        """Count each node's edges among the `chosen` ones."""
        return _count_edges(self.ends, to_plain(chosen), self.window.nodes)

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
    residuals = join_residuals(merge_ranges(window, ranges, params), *sightings, *fixes)
    usable = mark_usable(window, known, residuals, scales.sigmas, params)
    unit, fits = choose_unit(window, known, residuals, usable, scales)

    order = pair_nodes(*residuals.ends).argsort(kind="stable")
    nodes = known.nodes, window.robots, window.faults
    ends, edges, linked, group = _find_edges(
        residuals.table, order, usable, fits, scales.reach, *nodes
    )
    stays = thin_residuals(
        residuals, edges, edges >= 0, group[: window.robots], window.faults, params
    )
    factors = residuals.select(stays), edges[stays], ends, *_share_votes(window, ends, known)
    lengths = unit, scales.sigma, scales.length
    return FactorGraph(window, known, *factors, linked, group, *lengths, origin, level)


def _share_votes(window: Window, ends: IntArray, known: Known) -> tuple[FloatArray, BoolArray]:
    """Return each edge's share of a vote, and whether it is firm.

    A landmark with at most f observers has no vote. Up to 2f observers may be mostly liars, who can
    restate any number of landmarks. So landmarks with the same few observers share one vote.
    An edge to an anchor or to a frozen node is always firm.
    """
    faults, targets = window.faults, ends[:, 1]
    is_sure = window.is_robot | (known.nodes if known.frozen else known.anchors)
    firm = is_sure[targets] | (np.bincount(targets)[targets] > 2 * faults)
    if np.count_nonzero(firm) == len(firm):
        return np.ones(len(firm)), firm
    observers: dict[int, tuple[int, ...]] = {}
    for robot, landmark in ends[~firm].tolist():
        observers[landmark] = (*observers.get(landmark, ()), robot)
    alike, shares = Counter(observers.values()), firm.astype(np.float64)
    groups = [observers[landmark] for landmark in ends[~firm, 1].tolist()]
    shares[~firm] = [(len(group) > faults) / alike[group] for group in groups]
    return shares, firm


@compiled
def _find_edges(
    residuals: Any,
    order: IntArray,
    usable: BoolArray,
    fits: BoolArray,
    reach: float,
    known: BoolArray,
    robots: int,
    faults: int,
) -> tuple[IntArray, IntArray, BoolArray, BoolArray]:
    """Return the fields `ends`, `edge_of_residual`, `linked` and `group`, with −1 for no edge."""
    ends, edges, counted = _pair_residuals(residuals, order, usable, fits, reach)
    group = mark_largest_group(ends, counted, known, robots, faults)
    linked = np.zeros(len(known), np.bool_)
    numbers, count = np.empty(len(ends), np.int64), 0
    for edge in range(len(ends)):
        i, j, is_kept = ends[edge, 0], ends[edge, 1], counted[edge] and group[ends[edge, 0]]
        if counted[edge] and j < len(known) - 2:
            linked[i] = linked[j] = True
        numbers[edge] = count if is_kept else -1
        ends[count, 0] = i
        ends[count, 1] = j
        count += is_kept
    for n in range(len(edges)):
        edges[n] = numbers[edges[n]] if fits[n] else -1
    return ends[:count], edges, linked, group


@compiled
def _pair_residuals(
    residuals: Any, order: IntArray, usable: BoolArray, fits: BoolArray, reach: float
) -> tuple[IntArray, IntArray, BoolArray]:
    """Return the ends of the edges, the edge of each residual, and the edges that count.

    `order` sorts the residuals by their pair of nodes. An edge counts if any of its residuals
    `fits`, unless most of its `usable` ones exceed the `reach`.
    """
    ends, edges = np.empty((len(order), 2), np.int64), np.empty(len(order), np.int64)
    counted, edge, surplus, has_fit = np.empty(len(order), np.bool_), -1, 0, False
    for n in order:
        i, j = residuals[n].ends[0], residuals[n].ends[1]
        if edge < 0 or ends[edge, 0] != min(i, j) or ends[edge, 1] != max(i, j):
            edge, surplus, has_fit = edge + 1, 0, False
            ends[edge, 0], ends[edge, 1] = min(i, j), max(i, j)
        surplus += usable[n] * (1 if residuals[n].length > reach else -1)
        edges[n], has_fit = edge, has_fit or fits[n]
        counted[edge] = has_fit and surplus <= 0
    return ends[: edge + 1], edges, counted[: edge + 1]


@compiled
def _count_edges(ends: IntArray, chosen: BoolArray, nodes: int) -> IntArray:
    counts = np.zeros(nodes, np.int64)
    for edge in range(len(ends)):
        counts[ends[edge, 0]] += chosen[edge]
        counts[ends[edge, 1]] += chosen[edge]
    return counts
