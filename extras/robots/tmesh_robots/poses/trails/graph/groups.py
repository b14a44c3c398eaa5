"""Finds the largest group of nodes that edges connect."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.support.compiled import compiled, inlined


@compiled
def mark_largest_group(
    ends: IntArray, counted: BoolArray, known: BoolArray, robots: int, faults: int
) -> BoolArray:
    """Mark the robots and landmarks of the group with most robots that the `counted` edges join.

    The frame joins the groups in which more than f robots have an edge to it. The floor joins
    none, and a lone node is no group. The `known` nodes form one, which wins if any is a robot.
    """
    # Union-find, in which the lowest node of a group is its root
    floor, first_known, first_anchored = len(known) - 2, -1, -1
    parents, receivers = np.zeros(floor, np.int64), np.zeros(floor, np.int64)
    for node in range(floor):
        parents[node] = node
        if known[node]:
            parents[node] = first_known = node if first_known < 0 else first_known
    for edge in range(len(ends)):
        if counted[edge] and ends[edge, 1] < floor:
            own, other = _find_root(parents, ends[edge, 0]), _find_root(parents, ends[edge, 1])
            parents[max(own, other)] = min(own, other)
    for edge in range(len(ends)):
        receivers[_find_root(parents, ends[edge, 0])] += counted[edge] and ends[edge, 1] > floor
    for node in range(robots):
        if receivers[node] > faults:
            parents[node] = first_anchored = node if first_anchored < 0 else first_anchored

    # Ascending nodes find their parents pointing at the root already.
    sizes, members, best = np.zeros(floor, np.int64), np.zeros(floor, np.int64), -1
    for node in range(floor):
        root = parents[node] = parents[parents[node]]
        sizes[root], members[root] = sizes[root] + 1, members[root] + (node < robots)
    for node in range(robots):
        if sizes[node] > 1 and (best < 0 or members[node] > members[best]):
            best = node
    best = parents[first_known] if 0 <= first_known < robots else best
    group = np.zeros(len(known), np.bool_)
    for node in range(floor):
        group[node] = parents[node] == best
    return group


@inlined
def _find_root(parents: IntArray, node: int) -> int:
    while parents[node] != node:
        parents[node] = parents[parents[node]]
        node = parents[node]
    return node
