"""The random starts of a search, or its *superposition*."""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_robots.poses.trails.acquisition.parameters import AcquisitionParams
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import FULL_TURN, XYZ, to_headings
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.scales import MAX_POINT_UNITS
from tmesh_robots.relax.commands import HYPOTHESES, Z
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS


def scatter_nodes(graph: FactorGraph, params: AcquisitionParams) -> FloatArray:
    """Draw a pose for each free node and hypothesis, near its known neighbours if there are any.

    A wide or long swarm would unfold from one point with a tilt or with kinks. So the hypotheses
    scatter about level layouts of the graph, and about their mirror images.
    """
    nodes = graph.window.nodes
    draws = np.random.PCG64(0).random_raw((nodes, 4, HYPOTHESES)) >> np.uint64(64 - ANGLE_BITS)
    spread = min(params.scatter_metres, MAX_POINT_UNITS * graph.unit / 4)
    positions = (draws[:, :3] / 2**ANGLE_BITS - 0.5) * (spread * np.sqrt(12))
    columns = [positions, draws[:, 3:], np.zeros_like(positions[:, :1])]
    poses: FloatArray = np.concatenate(columns, axis=1, dtype=np.float64)
    known, ends = graph.known, graph.ends[graph.relative_edges].T
    own, other = arcs = np.hstack([ends, ends[::-1]])
    means = np.bincount(graph.edge_of_residual, graph.residuals.lengths) / graph.sizes
    lengths = np.tile(means[graph.relative_edges], 2)
    if len(own) and not graph.is_join:
        linked = np.unique(own)
        layouts = _lay_out(np.searchsorted(linked, arcs), lengths, HYPOTHESES // 2)
        poses[linked, :Z] += np.dstack([layouts, layouts[:, ::-1]])
    poses[known.nodes] = known.poses[known.nodes, :, :1]
    for node in np.unique(own[known.nodes[other]]).tolist():
        leading = np.flatnonzero(known.nodes[other] & (own == node))
        if graph.is_join:  # starts on one side of the neighbours would miss the mirror image
            nearest = leading[lengths[leading].argmin()]
            circle = to_headings(np.arange(0, FULL_TURN, FULL_TURN // HYPOTHESES))
            poses[node, :Z] += lengths[nearest] * np.array(circle)
            poses[node, XYZ] += poses[other[nearest], XYZ]
        else:
            poses[node, XYZ] += find_median(poses[other[leading], XYZ])
    return poses


def _lay_out(arcs: IntArray, lengths: FloatArray, count: int) -> FloatArray:
    """Embed a graph's shortest paths in the plane (nodes, 2, `count`), from `count` origins.

    Each axis points at the node that is left farthest out, as in FastMap (Faloutsos and Lin 1995).
    """
    nodes, each = arcs.max() + 1, np.arange(count)
    squares = np.square(_measure_paths(arcs, lengths, each * nodes // count))
    points = np.zeros((nodes, 2, count))
    for axis in range(2):
        x = points[:, 0]
        rest = np.sqrt(np.maximum(squares - x * x, 1e-9))
        pivots = rest.argmax(axis=0)
        opposite = np.square(_measure_paths(arcs, lengths, pivots))
        products = (squares + squares[pivots, each] - opposite) / 2 - x * x[pivots, each]
        points[:, axis] = np.clip(products / rest[pivots, each], -rest, rest)
    return points - find_median(points)


def _measure_paths(arcs: IntArray, lengths: FloatArray, sources: IntArray) -> FloatArray:
    """Return the shortest paths' lengths (nodes, sources) by Bellman–Ford, or 0 without a path."""
    order = np.argsort(arcs[0], kind="stable")
    starts = np.flatnonzero(np.diff(arcs[0, order], prepend=-1))
    distances = np.where(np.arange(len(starts))[:, None] == sources, 0, np.inf)
    while True:
        detours = np.minimum.reduceat(distances[arcs[1, order]] + lengths[order, None], starts)
        if not (detours < distances).any():
            return np.where(distances < np.inf, distances, 0)
        distances = np.minimum(distances, detours)
