"""Finds the ranges that a wall between robots has lengthened.

Moving both sides apart would fit such ranges, so their losses cannot expose the wall. Only the
step against the prediction does. The filter therefore remembers each edge's *excess*, and leaves
its ranges out until they fall again. A wall before a single robot looks like a slip of its
odometry, and only widens its covariance.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import Table
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.residuals import evaluate_residuals
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.tracking.correction import Block
from tmesh.fusion.trails.tracking.ensemble import Ensemble, find_newest
from tmesh.fusion.trails.tracking.parameters import TrackingParams
from tmesh.fusion.trails.tracking.priors import average

#: In millimetres: the greatest excess that a checkpoint holds, and that a wall plausibly has.
_MAX_EXCESS, _MAX_DOUBT = (1 << 16) - 1, 4000

#: A step needs ranges of its edge within this many blocks before it.
_RECENT_BLOCKS = 3


class RangeSteps(NamedTuple):
    """By how much each residual of a block exceeds its prediction. Only ranges do."""

    metres: FloatArray
    scores: FloatArray  #: in `wall_sigmas` σ
    is_newest: BoolArray  #: of its edge

    @classmethod
    def measure(cls, prior: Ensemble, block: Block) -> "RangeSteps":
        """Compare the ranges with `prior`. No wall stands before a robot that is sighted too."""
        residuals, innovations = block.residuals, -evaluate_residuals(block.residuals, prior.poses)
        metres = innovations[:, 0] * (block.add_up(residuals.planar) == 0)[block.edges]
        variances = average(np.square(innovations - innovations[:, :1])) + residuals.variances
        limits = prior.params.wall_sigmas * np.sqrt(variances * max(prior.misfit, 1))
        is_newest = residuals.times == find_newest(block.graph)[block.edges]
        return cls(metres, metres / limits, is_newest)


def find_blocked(
    block: Block, edges: Table, steps: RangeSteps, params: TrackingParams
) -> tuple[BoolArray, FloatArray]:
    """Mark the blocked residuals of `block`. Also return each edge's new excess in millimetres."""
    graph, owners, was_blocked = block.graph, block.edges, edges["excess"] > 0

    def mark_walled(long: BoolArray) -> BoolArray:
        """Mark the `long` edges whose ends both have another. No robot's slip explains those."""
        return long & (was_blocked | (graph.count_edges(long) > 1)[graph.ends].all(axis=1))

    is_long = _mark_long(block, edges, steps, params)
    ends_long = block.add_up(is_long & steps.is_newest) > 0
    is_long |= _mark_standing(block, was_blocked, ends_long)[owners]
    # One further edge across the wall would push both groups apart, so these need half the step.
    crossing = _mark_crossing(graph, mark_walled(block.add_up(is_long) > 0)) & ~was_blocked
    is_long |= crossing[owners] & (steps.scores > 0.5)
    is_blocked = is_long & mark_walled(block.add_up(is_long) > 0)[owners]

    stays = mark_walled(_mark_lasting(block, steps, is_blocked, was_blocked))
    excess = block.add_up(steps.metres * is_long) / np.maximum(block.add_up(is_long), 1)
    excess = np.rint(excess * MILLI).clip(1, _MAX_EXCESS) * stays
    return is_blocked, np.where(block.counts > 0, excess, edges["excess"])


def renew_doubts(
    prior: Ensemble, block: Block, steps: RangeSteps, blocked: BoolArray
) -> FloatArray:
    """Return the millimetres by which a wall may have moved each robot, in place of a slip.

    Both explain a step in most of one robot's edges, and the filter follows such a step.
    """
    graph, doubts = block.graph, prior.present["doubt"] * prior.params.doubt_decay
    is_long = (steps.scores > 1) & ~blocked
    measured = graph.count_edges((block.add_up(~blocked) > 0) & graph.relative_edges)
    long = graph.count_edges(_mark_lasting(block, steps, is_long, False))
    ends, metres = block.residuals.ends[:, is_long].ravel(), np.tile(steps.metres[is_long], 2)
    sums, counts = (np.bincount(ends, each, len(doubts)) for each in (metres, None))
    has_step = (long > np.maximum(measured // 2, graph.window.faults)) & (counts > 1)
    means = np.minimum(sums / np.maximum(counts, 1) * MILLI, _MAX_DOUBT)
    return np.asarray(np.floor(np.maximum(doubts, means * (has_step & graph.window.is_robot))))


def _mark_long(block: Block, edges: Table, steps: RangeSteps, params: TrackingParams) -> BoolArray:
    """Mark the ranges that keep half of their edge's excess, or that have a sudden, large step."""
    residuals, own = block.residuals, edges[["excess", "loss", "age", "time"]][block.edges]
    floors = np.maximum(own["excess"] / (2 * MILLI), 2 * np.sqrt(residuals.variances))
    # A sudden step follows ranges that fitted just before. A long outage or a slow drag has none.
    recent = _RECENT_BLOCKS * params.block * block.graph.window.step
    is_sudden = (own["loss"] < 2 * params.max_loss * MILLI) & (own["age"] < _RECENT_BLOCKS)
    is_sudden &= (residuals.times - own["time"] <= recent) & (steps.scores > 1)
    # No wall shortens a range. A robot with such an outlier is misplaced, or liars drag it.
    is_short = (edges["loss"] >= params.max_loss * MILLI) & (block.add_up(steps.metres) < 0)
    is_sudden &= ~block.graph.count_edges(is_short)[residuals.ends].any(axis=0)
    return np.where(own["excess"] > 0, steps.metres > floors, is_sudden)


def _mark_standing(block: Block, was_blocked: BoolArray, long: BoolArray) -> BoolArray:
    """Mark the blocked edges that stay `long`, or whose wall mostly does. Drift may hide a few."""
    graph, judged = block.graph, was_blocked & (block.counts > 0)
    has_wall = 2 * graph.count_edges(judged & long) > graph.count_edges(judged)
    is_hidden = has_wall[graph.ends].any(axis=1) & _mark_crossing(graph, judged & long)
    return np.asarray(judged & (long | is_hidden))


def _mark_lasting(
    block: Block, steps: RangeSteps, marked: BoolArray, known: BoolArray | bool
) -> BoolArray:
    """Mark the edges whose newest residual is `marked`, and is `known` or no single echo."""
    is_repeated = block.add_up(marked) >= np.minimum(block.counts, 2)
    return np.asarray((block.add_up(marked & steps.is_newest) > 0) & (is_repeated | known))


def _mark_crossing(graph: FactorGraph, walled: BoolArray) -> BoolArray:
    """Mark the edges whose ends both have `walled` ones, unless two of those lead to one node."""
    crossing = np.asarray((graph.count_edges(walled) > 0)[graph.ends].all(axis=1))
    if crossing.any():
        faces = np.zeros((graph.window.nodes,) * 2, np.bool_)
        faces[graph.ends[walled], graph.ends[walled, ::-1]] = True
        crossing[crossing] = ~np.logical_and(*faces[graph.ends[crossing].T]).any(axis=1)
    return crossing
