"""Decides which hypotheses remain rivals of the best one, if up to f robots may be lying."""

from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import square_distances
from tmesh_robots.poses.trails.integrity.outliers import GraphFit
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.integrity.spread import get_limits


class Candidates(NamedTuple):
    """The hypotheses of a search, the best one first. Each array's last axis is the hypothesis."""

    poses: FloatArray
    losses: FloatArray  #: by edge
    costs: FloatArray  #: by edge: the capped loss, times the edge's share of a vote
    inliers: BoolArray  #: by edge
    muted: BoolArray  #: by node: whether `plan_silence` has silenced it


class Rivals(NamedTuple):
    """What the other candidates say about each node."""

    moved: BoolArray  #: whether a rival puts it elsewhere, if need be without f robots' edges
    rotated: BoolArray  #: likewise for a robot's heading
    ambiguous: BoolArray  #: whether a `plausible` candidate moves or rotates it
    plausible: IntArray  #: the candidates that fit nearly as well, or fit all kept edges
    distances: FloatArray  #: (nodes, h): from the best candidate, in squared limits of the spread


class _Arcs(NamedTuple):
    """Node i has the `edges` to the nodes `others`, both from ``starts[i]`` on."""

    edges: IntArray
    others: IntArray
    starts: IntArray


def weigh_candidates(
    graph: FactorGraph, fit: GraphFit, candidates: Candidates, params: IntegrityParams
) -> tuple[FloatArray, IntArray]:
    """Return each edge's cost (edges, h) beyond that in the best candidate, and the *close* ones.

    A close candidate's whole excess is within the margin, and it mutes no more than the best.
    """
    counted = np.logical_or(*fit.group[graph.ends.T]) & (fit.inliers | fit.blaming)
    excess = (candidates.costs - candidates.costs[:, :1]) * counted[:, None]
    # A mean of few residuals is weak evidence against a rival.
    excess *= np.minimum(graph.sizes / params.full_rows, 1)[:, None]
    excess[excess < 0] *= params.benefit
    is_alike = (candidates.muted <= candidates.muted[:, :1]).all(axis=0)
    return excess, np.flatnonzero((sum_all(excess.T) <= params.margin) & is_alike)


def find_rivals(
    graph: FactorGraph, fit: GraphFit, candidates: Candidates, params: IntegrityParams
) -> Rivals:
    """Compare the `candidates`, which must lie in one frame, with the best one."""
    metres, radians = get_limits(graph, params)
    level, vertical, angles = square_distances(
        to_plain(candidates.poses), candidates.poses[..., :1].copy()
    ).swapaxes(0, 1)
    squares, is_muted = level + vertical, candidates.muted.any(axis=0)
    shifted = (squares > np.square(params.rival_limits * metres)) & fit.group[:, None]
    shifted &= fit.members[:, None] | ~is_muted  # a landmark stays behind its muted observers
    yawed = angles > np.square(params.rival_limits * radians)
    yawed &= (fit.group & graph.window.is_robot)[:, None]

    excess, close = weigh_candidates(graph, fit, candidates, params)
    moved, rotated = (
        find_doubted(excess, graph.ends, marks, fit.suspects, graph.window.faults, params.margin)
        for marks in (shifted, yawed)
    )
    fitting = candidates.inliers[fit.kept].all(axis=0) & ~is_muted
    plausible = np.union1d(close, np.flatnonzero(fitting))
    distances = squares / np.square(metres) + angles / np.square(radians)
    ambiguous = (shifted | yawed)[:, plausible].any(axis=1)
    return Rivals(moved, rotated, ambiguous, plausible, distances)


def find_doubted(
    excess: FloatArray,
    ends: IntArray,
    moved: BoolArray,
    suspects: BoolArray,
    faults: int,
    margin: float,
) -> BoolArray:
    """Mark the nodes that one of their rivals has `moved` (nodes, h).

    `excess` (edges, h) is each edge's cost beyond that in the best hypothesis, and `ends` has its
    nodes. A hypothesis is a node's rival if its excess is within `margin` without the edges of f
    other robots. These are the `suspects` (robots,) first, and then those that matter most.
    """
    order = np.argsort(ends.ravel(), kind="stable")
    starts = np.searchsorted(ends.ravel()[order], np.arange(len(moved) + 1))
    arcs = _Arcs(order // 2, ends[:, ::-1].ravel()[order], starts)
    return _mark_doubted(to_plain(excess.T), arcs, to_plain(moved.T), suspects, faults, margin)


@compiled
def _mark_doubted(
    excess: FloatArray, arcs: _Arcs, moved: BoolArray, suspects: BoolArray, f: int, margin: float
) -> BoolArray:
    (edges, others, starts), nodes = arcs, moved.shape[1]
    doubted = np.zeros(nodes, np.bool_)
    shares, gone, chosen = np.empty(nodes), np.empty(nodes, np.bool_), np.empty(nodes, np.bool_)
    for h in range(len(excess)):
        # The first choice spares nobody. It stands for each node that it does not take.
        is_rival = False
        for spared in range(-1, nodes):
            if spared >= 0 and (doubted[spared] or not moved[h, spared]):
                continue
            if spared >= 0 and not chosen[spared]:
                doubted[spared] = is_rival
                continue
            total = 0.0
            for node in range(nodes):
                shares[node], gone[node] = 0.0, False
                for k in range(starts[node], starts[node + 1]):
                    shares[node] += excess[h, edges[k]]
                total += shares[node] / 2
            least = total
            for _ in range(f):
                worst = -1
                for robot in range(len(suspects)):
                    if gone[robot] or robot == spared:
                        continue
                    rank = suspects[robot], shares[robot]
                    if worst < 0 or rank > (suspects[worst], shares[worst]):
                        worst = robot
                if worst < 0 or least <= margin:
                    break
                total, gone[worst] = total - shares[worst], True
                least = min(least, total)
                for k in range(starts[worst], starts[worst + 1]):
                    shares[others[k]] -= excess[h, edges[k]]
            if spared >= 0:
                doubted[spared] = least <= margin
            else:
                is_rival = least <= margin
                for node in range(nodes):
                    chosen[node] = gone[node]
    return doubted
