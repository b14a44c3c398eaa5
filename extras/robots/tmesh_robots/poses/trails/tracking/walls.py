"""Finds the ranges that a wall between robots has lengthened.

Moving both sides apart would fit such ranges, so their losses cannot expose the wall. Only the
step against the prediction does. The filter therefore remembers each edge's *excess*, and leaves
its ranges out until they fall again. A wall before a single robot looks like a slip of its
odometry, and only widens its covariance.

A range is *long* if it exceeds its prediction by `wall_sigmas`, while its edge fitted just before,
and neither end has an outlier edge that is too short. Long edges are *blocked* if both ends of each
have another. So are other edges between both sides, from half that step on. If most edges of one
robot are long, and more than f, that robot keeps half of the step as a fading horizontal σ.
"""

import math
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.residuals import RANGE, evaluate_hypotheses, to_frames
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import ENSEMBLE
from tmesh_robots.relax.commands import HYPOTHESES, Table

#: In millimetres: the greatest excess that a checkpoint holds, and that a wall plausibly has.
_MAX_EXCESS, _MAX_DOUBT = (1 << 16) - 1, 4000

#: A step needs ranges of its edge within this many blocks before it.
_RECENT_BLOCKS = 3


class RangeSteps(NamedTuple):
    """By how much each residual of a block exceeds its prediction. Only ranges do."""

    metres: FloatArray
    scores: FloatArray  #: in `wall_sigmas` σ; one below a half may be too high
    is_newest: BoolArray  #: of its edge
    is_long: BoolArray  #: whether it keeps half of its edge's excess, or has a sudden, large step

    @classmethod
    def measure(cls, prior: Ensemble, block: Block, edges: Table) -> "RangeSteps":
        """Compare the ranges with `prior`. `edges` has the record of each edge of the graph."""
        params, window, table = prior.params, block.graph.window, block.residuals.table
        width = params.wall_sigmas * math.sqrt(max(prior.misfit, 1))
        frames = to_frames(prior.layers[ENSEMBLE])
        metres, scores, is_newest = _measure_steps(table, block.edges, block.newest, frames, width)
        limits = params.max_loss * MILLI, _RECENT_BLOCKS * params.block * window.step
        is_long = _mark_long(table, block.edges, (metres, scores), edges, window.nodes, limits)
        return cls(metres, scores, is_newest, is_long)


def find_blocked(block: Block, edges: Table, steps: RangeSteps) -> tuple[BoolArray, Table]:
    """Mark the blocked residuals of `block`. Also return each edge's new excess in millimetres."""
    graph = block.graph
    owners = block.edges
    was_blocked = edges["excess"] > 0
    is_long = steps.is_long

    def mark_walled(long: BoolArray) -> BoolArray:
        """Mark the `long` edges whose ends both have another. No robot's slip explains those."""
        return long & (was_blocked | (np.minimum(*graph.count_edges(long).take(graph.ends).T) > 1))

    if stands := np.count_nonzero(was_blocked):
        ends_long = block.add_up(is_long & steps.is_newest) > 0
        is_long = is_long | _mark_standing(block, was_blocked, ends_long)[owners]
    walled = mark_walled(block.add_up(is_long) > 0)
    if not stands and not np.count_nonzero(walled):
        return np.zeros(len(owners), np.bool_), edges["excess"]
    # One further edge across the wall would push both groups apart, so these need half the step.
    crossing = _mark_crossing(graph.ends, walled, graph.window.nodes) & ~was_blocked
    is_long = is_long | (crossing[owners] & (steps.scores > 0.5))
    is_blocked = is_long & mark_walled(block.add_up(is_long) > 0)[owners]

    stays = mark_walled(_mark_lasting(block, steps, is_blocked, was_blocked))
    if not stands and not np.count_nonzero(stays):
        return is_blocked, edges["excess"]
    excess = block.add_up(steps.metres * is_long) / np.maximum(block.add_up(is_long), 1)
    excess = np.rint(excess * MILLI).clip(1, _MAX_EXCESS) * stays
    return is_blocked, np.where(block.counts > 0, excess, edges["excess"])


def renew_doubts(ensemble: Ensemble, block: Block, steps: RangeSteps, blocked: BoolArray) -> None:
    """Note in place the millimetres by which a wall, and no slip, may have moved each robot.

    Both explain a step in most of one robot's edges, and the filter follows such a step.
    """
    graph, doubts = block.graph, ensemble.nodes["doubt"][: ensemble.window.robots]
    doubts[:] = doubts * ensemble.params.doubt_decay
    is_long = (steps.scores > 1) > blocked
    long = graph.count_edges(_mark_lasting(block, steps, is_long))
    if not np.count_nonzero(long > graph.window.faults):
        return
    measured = graph.count_edges((block.add_up(~blocked) > 0) & graph.relative_edges)
    ends, metres = block.residuals.ends[:, is_long].ravel(), np.tile(steps.metres[is_long], 2)
    sums, counts = (np.bincount(ends, each, len(long)) for each in (metres, None))
    has_step = (long > np.maximum(measured // 2, graph.window.faults)) & (counts > 1)
    means = np.minimum(sums / np.maximum(counts, 1) * MILLI, _MAX_DOUBT)
    doubts[:] = np.maximum(doubts, (means * has_step)[: len(doubts)])


def _mark_standing(block: Block, was_blocked: BoolArray, long: BoolArray) -> BoolArray:
    """Mark the blocked edges that stay `long`, or whose wall mostly does. Drift may hide a few."""
    graph, judged = block.graph, was_blocked & (block.counts > 0)
    has_wall = 2 * graph.count_edges(judged & long) > graph.count_edges(judged)
    crossing = _mark_crossing(graph.ends, judged & long, graph.window.nodes)
    return np.asarray(judged & (long | (has_wall[graph.ends].any(axis=1) & crossing)))


@compiled
def _measure_steps(
    residuals: Any, edges: IntArray, newest: IntArray, frames: Any, width: float
) -> tuple[FloatArray, FloatArray, BoolArray]:
    metres, scores, values = np.zeros(len(edges)), np.zeros(len(edges)), np.empty(HYPOTHESES)
    is_newest, is_sighted = np.zeros(len(edges), np.bool_), np.zeros(len(newest), np.bool_)
    for n in range(len(edges)):
        is_newest[n] = residuals[n].time == newest[edges[n]]
        is_sighted[edges[n]] |= residuals[n].source != RANGE
    for n in range(len(edges)):
        # No wall stands before a robot that is sighted too. The prediction's spread can only lower
        # a score, so most residuals need only the estimate.
        count = 0 if is_sighted[edges[n]] else 1
        while count:
            evaluate_hypotheses(residuals[n], frames, values[:count])
            squares = 0.0
            for h in range(count):
                squares += (values[h] - values[0]) * (values[h] - values[0])
            sigma = np.sqrt(squares / (HYPOTHESES - 1) + residuals[n].variance)
            metres[n], scores[n] = -values[0], -values[0] / (width * sigma)
            count = HYPOTHESES if count == 1 and scores[n] > 0.5 else 0
    return metres, scores, is_newest


@compiled
def _mark_long(
    residuals: Any, owners: IntArray, steps: Any, edges: Any, nodes: int, limits: tuple[float, int]
) -> BoolArray:
    (metres, scores), (max_loss, recent) = steps, limits
    # No wall shortens a range. A robot with such an outlier is misplaced, or liars drag it.
    sums, is_misplaced = np.zeros(len(edges)), np.zeros(nodes, np.bool_)
    for n in range(len(owners)):
        sums[owners[n]] += metres[n]
    for n in range(len(edges)):
        if edges[n].loss >= max_loss and sums[n] < 0:
            is_misplaced[edges[n].ends[0]] = is_misplaced[edges[n].ends[1]] = True
    is_long = np.zeros(len(owners), np.bool_)
    for n in range(len(owners)):
        own, edge = residuals[n], edges[owners[n]]
        if edge.excess:
            is_long[n] = metres[n] > max(edge.excess / (2 * MILLI), 2 * np.sqrt(own.variance))
        elif scores[n] > 1 and not (is_misplaced[own.ends[0]] or is_misplaced[own.ends[1]]):
            # A sudden step follows ranges that fitted just before. An outage or a drag has none.
            is_recent = edge.age < _RECENT_BLOCKS and own.time - edge.time <= recent
            is_long[n] = is_recent and edge.loss < 2 * max_loss
    return is_long


def _mark_lasting(
    block: Block, steps: RangeSteps, marked: BoolArray, known: BoolArray | bool = False
) -> BoolArray:
    """Mark the edges whose newest residual is `marked`, and either `known` or no single echo."""
    is_repeated = block.add_up(marked) >= np.minimum(block.counts, 2)
    return np.asarray((block.add_up(marked & steps.is_newest) > 0) & (known | is_repeated))


def _mark_crossing(ends: IntArray, walled: BoolArray, nodes: int) -> BoolArray:
    """Mark the edges whose ends both have `walled` ones, unless two of those lead to one node."""
    faces, (i, j) = np.zeros((nodes, nodes), np.bool_), ends[walled].T
    faces[i, j] = faces[j, i] = True
    crossing = np.asarray(np.isin(ends, ends[walled]).all(axis=1))
    first, second = ends[crossing].T
    crossing[crossing] = ~(faces[first] & faces[second]).any(axis=1)
    return crossing
