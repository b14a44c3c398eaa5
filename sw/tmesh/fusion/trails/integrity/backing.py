"""Decides whether a map is backed: whether it would hold together without any f robots."""

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.sheaf.backbone import find_backbone
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.integrity.estimate import Grants
from tmesh.fusion.trails.integrity.outliers import GraphFit


def find_backing(graph: FactorGraph, fit: GraphFit, grants: Grants) -> tuple[BoolArray, bool]:
    """Mark the robots to withhold, and tell whether the map has a backbone with 2f + 1 poses.

    A backbone may leave out f robots, since liars can always stay aside. Honest robots that
    colluders have folded away look the same, so those outside are withheld if they have an outlier.
    """
    window, faults = graph.window, graph.window.faults
    neighbours, cut_off = _list_neighbours(graph, fit.kept), np.zeros(window.nodes, np.bool_)
    members = _to_bitmask(grants.has_position[: window.robots] & ~fit.suspects)
    backbone = find_backbone(neighbours, members, faults, spare=faults)
    if (backbone & _to_bitmask(grants.has_pose)).bit_count() <= 2 * faults:
        return cut_off, False
    outside = [
        robot
        for robot, others in enumerate(neighbours)
        if not backbone >> robot & 1 and (others & backbone).bit_count() <= faults
    ]
    added = [robot for robot in outside if fit.disputed[robot]]
    while added:  # a robot that depends on a withheld one is withheld too
        cut_off[added] = True
        mask = _to_bitmask(cut_off)
        added = [robot for robot in outside if neighbours[robot] & mask and not cut_off[robot]]
    return cut_off, True


def _list_neighbours(graph: FactorGraph, kept: BoolArray) -> list[int]:
    """Return each robot's neighbours as a bitmask. The observers of a landmark are neighbours.

    So are the robots with GPS, but not those with heights.
    """
    window, masks = graph.window, [0] * graph.window.nodes
    ends = graph.ends[kept & ~graph.height_edges].tolist()
    for robot, other in ends:
        masks[other] |= 1 << robot
    for robot, other in ends:
        masks[robot] |= 1 << other if other < window.robots else masks[other] & ~(1 << robot)
    return masks[: window.robots]


def _to_bitmask(marked: BoolArray) -> int:
    return sum(1 << robot for robot in np.flatnonzero(marked).tolist())
