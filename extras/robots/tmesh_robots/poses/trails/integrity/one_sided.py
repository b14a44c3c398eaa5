"""Keeps up to f robots from deciding another one's pose by their word alone.

A measurement is *one-sided* if its author needs nobody's consent to pull on another robot. Such are
a sighting of that robot, and a measurement of a landmark with at most 2f observers. A range between
two robots is the evidence of both, since each names the other.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.relax.commands import HYPOTHESES

#: The source of a residual that is the robot's own evidence.
_OWN = -1


def plan_silence(graph: FactorGraph) -> BoolArray:
    """Mark the nodes (nodes, h) that each hypothesis silences, so that some escape the liars' pull.

    The odd hypotheses silence the authors of one-sided measurements, f at a time and the weightiest
    first. Every fourth hypothesis silences the landmarks with few observers.
    """
    residuals, window = graph.residuals, graph.window
    is_one_sided = residuals.mark_sighted(window.robots) | graph.residuals_of(~graph.firm)
    authors = residuals.find_authors(window.robots)
    weights = np.bincount(authors, is_one_sided / residuals.variances, window.nodes)
    loudest = np.argsort(-weights, kind="stable")[: np.count_nonzero(weights)]
    muted = np.zeros((window.nodes, HYPOTHESES), np.bool_)
    if window.faults and len(loudest):
        groups = np.arange(len(loudest)) // window.faults
        muted[loudest, 1::2] = groups[:, None] == np.arange(HYPOTHESES // 2) % (groups[-1] + 1)
        muted[graph.ends[~graph.firm, 1], 2::4] = True
    return muted


def mark_one_sided(
    graph: FactorGraph, kept: BoolArray, faults: int, params: IntegrityParams
) -> tuple[BoolArray, BoolArray]:
    """Mark the positions, and the headings, that rest on the word of `faults` other robots.

    A heading needs residuals of `kept` edges at points that lie apart. Without a heading, a
    position needs residuals at the newest point: a sighting, or the ranges of three edges.
    """
    residuals, window = graph.residuals, graph.window
    sources = _find_sources(graph, kept)
    counted = graph.residuals_of(kept & ~graph.height_edges) & window.is_robot[residuals.ends]
    least = np.square(params.min_lever * graph.sigma)
    positions, headings = np.zeros((2, window.nodes), np.bool_)
    if np.count_nonzero(graph.group[: window.robots]) == 1:  # a lone robot has only its own word
        return positions, headings
    entries = np.flatnonzero(counted)  # an entry is one end of a residual
    entries = entries[np.argsort(residuals.ends.take(entries), kind="stable")]
    robots, planar = residuals.ends.take(entries), residuals.planar
    for robot in np.unique(robots[sources.take(entries) != _OWN]).tolist():
        chosen = entries[slice(*np.searchsorted(robots, [robot, robot + 1]))]
        chosen = chosen[sources.take(chosen) != robot]
        x, y = residuals.points[0].take(chosen), residuals.points[1].take(chosen)
        left, centre, variance = _remove_sources(sources.take(chosen), x, y, faults)
        if variance < least:
            indices = chosen[left] % len(planar)
            is_fixed = planar[indices].any() or len({*graph.edge_of_residual[indices]}) >= 3
            is_near = 4 * centre < np.square(params.limit_metres)  # a half turn doubles the error
            positions[robot], headings[robot] = not (is_fixed and is_near), True
    return positions, headings


def _find_sources(graph: FactorGraph, kept: BoolArray) -> IntArray:
    """Return for both ends (2, m) of each residual the robot whose word it needs, or `_OWN`.

    A landmark with at most f other observers rests on the first of them. A landmark without any
    rests on the robot itself, and tells it nothing.
    """
    residuals, robots = graph.residuals, graph.window.robots
    observers: dict[int, list[int]] = {}
    edges = np.flatnonzero(kept & (graph.ends[:, 1] >= robots))
    for robot, landmark in graph.ends[edges].tolist():
        observers.setdefault(landmark, []).append(robot)
    by_edge = np.full(len(kept), _OWN)
    for edge, (robot, landmark) in zip(edges, graph.ends[edges].tolist(), strict=True):
        group = observers[landmark]
        if len(group) <= graph.window.faults + 1 and not graph.known.nodes[landmark]:
            by_edge[edge] = next((other for other in group if other != robot), robot)
    sources = np.tile(by_edge[graph.edge_of_residual], (2, 1))
    is_seen = residuals.mark_sighted(robots)
    sources[1, is_seen] = residuals.ends[0, is_seen]
    return sources


def _remove_sources(
    sources: IntArray, x: FloatArray, y: FloatArray, faults: int
) -> tuple[BoolArray, float, float]:
    """Remove the f `sources` that spread the points most. Each source has the same weight.

    Returns which points are left, the squared length of their centre, and their variance.
    """
    names, index, counts = np.unique(sources, return_inverse=True, return_counts=True)
    means = np.array([np.bincount(index, z, len(names)) for z in (x, y, x * x + y * y)]) / counts
    left = np.ones(len(names), np.bool_)
    if np.count_nonzero(names != _OWN) <= faults:
        left = names == _OWN
    else:
        for others in range(len(names) - 1, len(names) - 1 - faults, -1):
            u, v, squares = sum_all(means * left)[:, None] - means
            moments = np.where(left & (names != _OWN), squares - (u * u + v * v) / others, np.inf)
            left[np.argmin(moments)] = False
    if not left.any():
        return left[index], 0.0, 0.0
    u, v, squares = sum_all(means * left) / np.count_nonzero(left)
    return left[index], u * u + v * v, squares - (u * u + v * v)
