"""Removes the *gauge*: the shift and the rotation about z that no relative measurement fixes."""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.poses import XYZ, rotate, round_poses, to_angle
from tmesh_robots.poses.trails.graph.ranks import (
    find_median,
    find_upper_median,
    select_supported,
    sort_columns,
)
from tmesh_robots.relax.commands import HEADING, X, Y, Z

#: A node's strain is measured against at most this many others: in a search, where many nodes may
#: be misplaced, and in a tick.
_SEARCH_REFERENCES, _TICK_REFERENCES = 32, 8

#: The share of its weight that a node keeps in a hypothesis where it is astray.
_ASTRAY = 1e-6


def align_states(
    states: FloatArray, onto: FloatArray, weights: FloatArray | BoolArray
) -> FloatArray:
    """Return `states` after `align_in_place`. `onto` and `weights` may have one hypothesis."""
    aligned = states.copy()
    weights = np.broadcast_to(weights, states.shape[::2]).astype(np.float64, order="C")
    align_in_place(aligned, to_plain(onto), weights)
    return aligned


def remove_gauge(
    poses: FloatArray, members: BoolArray, least: float, astray: BoolArray | None = None
) -> FloatArray:
    """Rotate and shift each hypothesis, so that its `members` lie nearest to hypothesis 0's.

    The hypotheses may lie in any frames. A few misplaced nodes do not drag the others, and neither
    do those marked `astray` (nodes, h). `least` is as in `_weigh_members`.
    """
    weights = _weigh_members(to_plain(poses), members.nonzero()[0], least, _SEARCH_REFERENCES)
    if astray is not None:
        weights[astray] *= _ASTRAY
    return round_poses(align_states(poses, poses[..., :1], weights))


def keep_gauge(
    states: FloatArray, members: BoolArray, graph: FactorGraph, params: GraphParams
) -> None:
    """Do `remove_gauge` in place for a tick, without liars whose long levers would decide it."""
    if len(nodes := members.nonzero()[0]) > 1:
        points = states[nodes, XYZ, 0]
        extents = np.abs(points - find_median(points)).max(axis=1)
        near = nodes[extents <= params.reach_ratio * max(find_upper_median(extents), graph.length)]
        weights = _weigh_members(states, near, graph.sigma, _TICK_REFERENCES)
        align_in_place(states, states[..., :1].copy(), weights)


@compiled
def align_in_place(states: FloatArray, onto: FloatArray, weights: FloatArray) -> None:
    """Rotate about z and shift each hypothesis of `states` to fit `onto` by least squares.

    With p and q as a node's positions about their weighted means, the best rotation has the
    direction (Σ w p·q, Σ w p×q). A hypothesis without `weights` (nodes, h) stays as it is.
    """
    for h in range(states.shape[2]):
        k, total = min(h, onto.shape[2] - 1), 0.0
        px = py = pz = qx = qy = qz = dot = cross = 0.0
        for n in range(len(states)):
            w = weights[n, h]
            total += w
            px += w * states[n, X, h]
            py += w * states[n, Y, h]
            pz += w * states[n, Z, h]
            qx += w * onto[n, X, k]
            qy += w * onto[n, Y, k]
            qz += w * onto[n, Z, k]
        if total == 0:
            continue
        px, py, qx, qy, rise = px / total, py / total, qx / total, qy / total, (qz - pz) / total
        for n in range(len(states)):
            x = states[n, X, h] - px
            y = states[n, Y, h] - py
            u = onto[n, X, k] - qx
            v = onto[n, Y, k] - qy
            dot += weights[n, h] * (x * u + y * v)
            cross += weights[n, h] * (x * v - y * u)
        dot, cross = dot / total + 1e-5, cross / total  # a lone node fixes no rotation
        norm = max(np.sqrt(dot * dot + cross * cross), 1e-30)
        cos, sin, angle = dot / norm, cross / norm, to_angle(dot, cross)
        for n in range(len(states)):
            x, y = rotate(cos, sin, states[n, X, h] - px, states[n, Y, h] - py)
            states[n, X, h], states[n, Y, h] = x + qx, y + qy
            states[n, Z, h] += rise
            states[n, HEADING, h] += angle


@compiled
def _weigh_members(poses: FloatArray, members: IntArray, least: float, most: int) -> FloatArray:
    """Return the weights (nodes, h) for an alignment with hypothesis 0, which itself gets none.

    A member's *strain* is the median square by which its distance and its height against the others
    have changed, which needs no alignment. It loses weight if that exceeds the median member's, and
    the square of `least`. At `most` so many others count.
    """
    size, stride = poses.shape[2], max((len(members) + most - 1) // most, 1)
    count = (len(members) + stride - 1) // stride
    weights, squares = np.zeros((len(poses), size)), np.empty((count, size))
    ranked = np.empty(len(members))
    for node in members:
        own = poses[node]
        for k in range(count):
            other = poses[members[k * stride]]
            level, rise = _relate_positions(own, other, 0)
            for h in range(size):
                distance, height = _relate_positions(own, other, h)
                stretch, lift = distance - level, height - rise
                squares[k, h] = stretch * stretch + lift * lift
        sort_columns(squares)
        for h in range(1, size):
            weights[node, h] = squares[count // 2, h]
    for h in range(1, size):
        for n in range(len(members)):
            ranked[n] = weights[members[n], h]
        usual = max(select_supported(ranked, len(members), len(members) // 2), least * least)
        for node in members:
            weights[node, h] = 1 / max(weights[node, h], usual)
    return weights


@inlined
def _relate_positions(own: FloatArray, other: FloatArray, h: int) -> tuple[float, float]:
    x, y = own[X, h] - other[X, h], own[Y, h] - other[Y, h]
    return np.sqrt(x * x + y * y), own[Z, h] - other[Z, h]
