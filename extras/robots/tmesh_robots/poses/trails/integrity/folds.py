"""Finds the robots that g liars could have folded away from the rest of the map.

Liars that form a cut of the fitting edges can put one side anywhere. The honest edges across that
cut then fail, but look like obstacles, and no subfilter need find the way back.
"""

import numpy as np
from numpy.typing import ArrayLike

from tmesh.core.numeric import BoolArray, IntArray
from tmesh_robots.poses.trails.graph.window import NEVER
from tmesh_robots.poses.trails.integrity.backing import mark_backbone
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate


def mark_folded(acquired: SwarmEstimate, silent: BoolArray, tracked: BoolArray) -> BoolArray:
    """Mark the nodes that g robots cut off from the core, across an edge that fails.

    The *core* is a join's known nodes in the bank, the anchors and the frame of an anchored map, or
    else the largest backbone. A landmark needs so many observers that it is never `silent`.
    """
    graph, window, fit = acquired.graph, acquired.graph.window, acquired.fit
    # A join has no edges to blamed robots, so those count as failed.
    is_blamed = np.append(tracked & window.is_robot & (graph.known.since == NEVER), False)
    authors, columns = (is_blamed[window.targets] & fit.group[: window.robots, None]).nonzero()
    failed = np.vstack([graph.ends[fit.outliers], np.c_[authors, window.targets[authors, columns]]])
    folded = np.zeros(window.nodes, np.bool_)
    if not len(failed):
        return folded
    core = graph.known.nodes & (graph.is_join or acquired.anchored)
    core[window.frame] |= acquired.anchored
    core &= ~np.where(window.is_robot, silent.all(axis=1), silent.any(axis=1))
    if not (graph.is_join or acquired.anchored):
        core = mark_backbone(graph, fit.kept, tracked)
        if not core.any():  # no side would be known to stay
            return folded

    ends = graph.ends[fit.kept & ~graph.height_edges]
    cuts = _Cuts(ends, window.is_robot, core, window.protected)
    weak = [node for node in np.flatnonzero(fit.group & ~core).tolist() if cuts.separate([node])]
    pairs = [(i, j) for i, j in [*failed, *failed[:, ::-1]] if i in weak and tracked[j]]
    pairs = [(far, near) for far, near in pairs if cuts.separate([far], near)]
    folded[weak] = [any(cuts.separate([node, far], near) for far, near in pairs) for node in weak]
    return folded


class _Cuts:
    """A network in which each robot carries one unit of flow, from its entrance to its exit."""

    def __init__(self, ends: IntArray, is_robot: BoolArray, core: BoolArray, most: int) -> None:
        self._size, self._most = len(core), most
        size, nodes = len(core), np.arange(len(core))
        own, other = np.hstack([ends.T, ends.T[::-1]])
        self._source, self._sink, wide = 2 * size, 2 * size + 1, most + 1
        #: Each arc's tail, head and capacity. Node n has the entrance n, and the exit size + n.
        self._arcs: list[tuple[ArrayLike, ArrayLike, ArrayLike]] = [
            (nodes, size + nodes, np.where(is_robot, 1, wide)),
            (size + own, other, wide),
            (self._source, nodes[core], wide),
        ]

    def separate(self, far: list[int], *near: int) -> bool:
        """Tell whether `most` robots can separate the `far` nodes from the core and `near`."""
        from scipy.sparse import csgraph, csr_array  # slow to import, and seldom needed

        wide, exits = self._most + 1, self._size + np.array(near, np.int64)
        arcs = [*self._arcs, (self._source, exits, wide), (far, self._sink, wide)]
        columns = [np.broadcast_arrays(*own) for own in arcs]
        tails, heads, capacities = np.hstack(columns, dtype=np.int32)
        network = csr_array((capacities, (tails, heads)), shape=(self._sink + 1,) * 2)
        return bool(csgraph.maximum_flow(network, self._source, self._sink).flow_value < wide)
