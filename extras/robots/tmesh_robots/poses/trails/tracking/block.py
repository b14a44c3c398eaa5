"""The measurements of one correction."""

from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.odometry_noise import add_drift_in_place
from tmesh_robots.poses.trails.graph.residuals import Residuals
from tmesh_robots.relax.commands import Table


class Block(NamedTuple):
    """The measurements that no checkpoint includes yet."""

    graph: FactorGraph
    motion: Table  #: of `MOTION`
    residuals: Residuals  #: with the odometry's drift
    edges: IntArray  #: of each residual
    counts: IntArray  #: of each edge's residuals
    nodes: IntArray  #: the measured ones, in ascending order
    ends: IntArray  #: (m, 2): each residual's, as indices into `nodes`
    middles: IntArray  #: each node's keyframe at which its rigid trail fits best, or its newest
    newest: IntArray  #: the time of each edge's newest residual

    @classmethod
    def select(cls, graph: FactorGraph, motion: Table, fresh: BoolArray) -> "Block":
        """Take the `fresh` residuals of `graph`."""
        window = graph.window
        table = graph.residuals.table.compress(fresh)
        edges = graph.edge_of_residual[fresh]
        add_drift_in_place(table, window.newest.take(table["ends"]), window.keyframes)
        indices = _index_residuals(table, edges, len(graph.ends), window.newest)
        return cls(graph, motion, Residuals(table), edges, *indices)

    def add_up(self, values: FloatArray | BoolArray) -> FloatArray:
        """Sum the residuals' `values` for each edge."""
        return np.asarray(np.bincount(self.edges, values, len(self.counts)), np.float64)


@compiled
def _index_residuals(
    residuals: Any, edges: IntArray, size: int, newest: IntArray
) -> tuple[IntArray, IntArray, IntArray, IntArray, IntArray]:
    """Return the fields of a `Block` from `counts` on. The graph has `size` edges."""
    counts, times = np.zeros(size, np.int64), np.zeros(size, np.int64)
    masses, ages = np.zeros(len(newest)), np.zeros(len(newest))
    for n in range(len(residuals)):
        own, edge, weight = residuals[n], edges[n], 1 / residuals[n].variance
        times[edge] = max(times[edge], own.time) if counts[edge] else own.time
        counts[edge] += 1
        for side in range(2):
            masses[own.ends[side]] += weight
            ages[own.ends[side]] += weight * (newest[own.ends[side]] - own.keyframes[side])
    nodes, index, count = np.empty(len(newest), np.int64), np.empty(len(newest), np.int64), 0
    middles, ends = np.empty(len(newest), np.int64), np.empty((len(residuals), 2), np.int64)
    for node in range(len(newest)):
        middles[node] = newest[node] - int(np.rint(ages[node] / max(masses[node], 1e-30)))
        nodes[count], index[node], count = node, count, count + (masses[node] > 0)
    for n in range(len(residuals)):
        ends[n, 0], ends[n, 1] = index[residuals[n].ends[0]], index[residuals[n].ends[1]]
    return counts, nodes[:count], ends, middles, times
