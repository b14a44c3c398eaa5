"""Decides whether a map would hold together without any f robots, and which parts would not."""

import functools
from collections import defaultdict

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.sheaf.backbone import find_backbone, find_largest_backbone
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.integrity.estimate import Grants, SwarmEstimate
from tmesh.fusion.trails.integrity.outliers import GraphFit


def find_backing(graph: FactorGraph, fit: GraphFit, grants: Grants) -> tuple[BoolArray, bool]:
    """Mark the robots to withhold, and tell whether the map has a backbone with 2f + 1 poses.

    A backbone may leave out f robots, since liars can always stay aside. Honest robots that
    colluders have folded away look the same, so those outside are withheld if they have an outlier.
    """
    window = graph.window
    faults = graph.window.faults
    cut_off = np.zeros(graph.window.nodes, np.bool_)
    ends = graph.ends.compress(fit.kept & ~graph.height_edges, axis=0).tobytes()
    members = _to_bitmask(grants.has_position[: window.robots] & ~fit.suspects)
    neighbours, backbone, outside = _find_outside(ends, window.robots, members, faults)
    if (backbone & _to_bitmask(grants.has_pose)).bit_count() <= 2 * faults:
        return cut_off, False
    added = [robot for robot in outside if fit.disputed[robot]]
    while added:  # a robot that depends on a withheld one is withheld too
        cut_off[added] = True
        mask = _to_bitmask(cut_off)
        added = [robot for robot in outside if neighbours[robot] & mask and not cut_off[robot]]
    return cut_off, True


def list_separable(acquired: SwarmEstimate, solved: BoolArray, newcomers: IntArray) -> list[int]:
    """List the `newcomers` with at most g separate paths to the core, over `solved` nodes' inliers.

    The *core* is the known nodes of a join, or the frame and the anchors of an anchored map, or
    else its largest backbone. Only robots lie, so whoever fits another node of the core is in it.
    """
    graph, window = acquired.graph, acquired.graph.window
    core, robots = graph.known.nodes & (graph.is_join or acquired.anchored), solved[: window.robots]
    core[window.frame] |= acquired.anchored
    ends = graph.ends[acquired.fit.kept & ~graph.height_edges]
    ends = ends[(solved | core)[ends].all(axis=1)]
    if not core.any():
        neighbours = _list_neighbours(ends.tolist(), window.robots)
        backbone = find_largest_backbone(neighbours, _to_bitmask(robots), window.protected)
        core[: window.robots] = [backbone >> n & 1 or not backbone for n in range(window.robots)]
    core[ends[(core & ~window.is_robot)[ends[:, 1]], 0]] = True
    outside = newcomers[~core[newcomers]].tolist()
    return [robot for robot in outside if _count_paths(ends, core, robot) <= window.protected]


def _count_paths(ends: IntArray, sources: BoolArray, target: int) -> int:
    """Count the paths from the `sources` that share no node but `target`, as a maximum flow."""
    from scipy.sparse import csgraph, csr_array  # slow to import, and seldom needed

    size, (own, other) = len(sources), np.hstack([ends.T, ends.T[::-1]])
    arcs = np.zeros((2 * size + 1, 2 * size + 1), np.int32)  # entrances, exits, and one source
    arcs[range(size), range(size, 2 * size)] = arcs[size + own, other] = 1
    arcs[-1, :size] = sources
    return int(csgraph.maximum_flow(csr_array(arcs), 2 * size, target).flow_value)


@functools.lru_cache(maxsize=4)  # the edges rarely change from one tick to the next
def _find_outside(
    ends: bytes, robots: int, members: int, faults: int
) -> tuple[list[int], int, list[int]]:
    """Return each robot's neighbours, the backbone, and the robots with at most f edges into it."""
    neighbours = _list_neighbours(np.frombuffer(ends, np.int64).reshape(-1, 2).tolist(), robots)
    backbone = find_backbone(neighbours, members, faults, spare=faults)
    outside = [
        robot
        for robot, others in enumerate(neighbours)
        if not backbone >> robot & 1 and (others & backbone).bit_count() <= faults
    ]
    return neighbours, backbone, outside


def _list_neighbours(ends: list[list[int]], robots: int) -> list[int]:
    """Return each robot's neighbours as a bitmask. The observers of a landmark are neighbours.

    So are the robots with GPS.
    """
    masks = defaultdict[int, int](int)
    for robot, other in ends:
        masks[other] |= 1 << robot
    for robot, other in ends:
        masks[robot] |= 1 << other if other < robots else masks[other] & ~(1 << robot)
    return [masks[robot] for robot in range(robots)]


def _to_bitmask(marked: BoolArray) -> int:
    return int.from_bytes(np.packbits(marked, bitorder="little").tobytes(), "little")
