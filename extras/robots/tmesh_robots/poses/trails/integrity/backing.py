"""Decides whether a map is backed: whether it would hold together without any f robots."""

import functools
from collections import defaultdict

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.backbone import find_backbone, find_largest_backbone
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.integrity.estimate import Grants
from tmesh_robots.poses.trails.integrity.outliers import GraphFit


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


def mark_backbone(graph: FactorGraph, kept: BoolArray, members: BoolArray) -> BoolArray:
    """Mark the largest backbone of `members` whose `kept` edges withstand the bank's g liars."""
    window, ends = graph.window, graph.ends[kept & ~graph.height_edges].tolist()
    robots = _to_bitmask(members & window.is_robot)
    neighbours = _list_neighbours(ends, window.robots)
    backbone = find_largest_backbone(neighbours, robots, window.protected)
    return np.array([backbone >> node & 1 for node in range(window.nodes)], np.bool_)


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
