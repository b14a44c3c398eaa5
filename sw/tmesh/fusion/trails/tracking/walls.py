"""Finds the ranges that a wall between robots has lengthened.

Moving both sides apart would fit such ranges, so their losses cannot expose the wall. Only the
step against the prediction does. The filter therefore remembers each edge's *excess*, and leaves
its ranges out until they fall again.
"""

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

_MAX_EXCESS = (1 << 16) - 1

#: Two steps are alike if the lesser has this share of the greater.
_ALIKE = 0.7

#: A step needs ranges of its edge within this many blocks before it.
_RECENT_BLOCKS = 3


def find_blocked(prior: Ensemble, block: Block, edges: Table) -> tuple[BoolArray, FloatArray]:
    """Mark the blocked residuals of `block`. Also return each edge's new excess in millimetres."""
    graph, owners, was_blocked = block.graph, block.edges, edges["excess"] > 0
    steps, scores = _measure_steps(prior, block)
    is_long = _mark_long(block, edges, steps, scores > 1, prior.params)
    is_newest = block.residuals.times == find_newest(graph)[owners]
    is_evident = was_blocked | _mark_hidden(block, block.add_up(steps * (is_long & is_newest)))

    def mark_walled(long: BoolArray) -> BoolArray:
        return long & (is_evident | mark_shared(graph, long))

    # One further edge across the wall would push both groups apart, so these need half the step.
    crossing = _mark_crossing(graph, mark_walled(block.add_up(is_long) > 0)) & ~was_blocked
    is_long |= crossing[owners] & (scores > 0.5)
    longs = block.add_up(is_long)
    is_blocked = is_long & mark_walled(longs > 0)[owners]

    stays = block.add_up(is_blocked & is_newest) > 0
    stays &= was_blocked | (longs >= np.minimum(block.counts, 2))  # single echoes are no wall
    means = block.add_up(steps * is_long) / np.maximum(longs, 1)
    excess = np.minimum(np.rint(means * MILLI), _MAX_EXCESS) * mark_walled(stays)
    return is_blocked, np.where(block.counts > 0, excess, edges["excess"])


def mark_shared(graph: FactorGraph, long: BoolArray) -> BoolArray:
    """Mark the `long` edges whose ends both have another. No slip of one robot explains those."""
    return np.asarray(long & (graph.count_edges(long) > 1)[graph.ends].all(axis=1))


def _measure_steps(prior: Ensemble, block: Block) -> tuple[FloatArray, FloatArray]:
    """Return by how much each range exceeds its prediction, in metres and in `wall_sigmas` σ."""
    residuals, innovations = block.residuals, -evaluate_residuals(block.residuals, prior.poses)
    is_unseen = block.add_up(residuals.planar) == 0  # no wall stands before a sighted robot
    steps = innovations[:, 0] * is_unseen[block.edges]
    variances = average(np.square(innovations - innovations[:, :1])) + residuals.variances
    return steps, steps / (prior.params.wall_sigmas * np.sqrt(variances * max(prior.misfit, 1)))


def _mark_long(
    block: Block, edges: Table, steps: FloatArray, is_large: BoolArray, params: TrackingParams
) -> BoolArray:
    """Mark the ranges that keep half of their edge's excess, or that have a sudden, large step."""
    residuals, own = block.residuals, edges[["excess", "loss", "age", "time"]][block.edges]
    floors = np.maximum(own["excess"] / (2 * MILLI), 2 * np.sqrt(residuals.variances))
    # A sudden step follows ranges that fitted just before. A long outage or a slow drag has none.
    is_sudden = (own["loss"] < 2 * params.max_loss * MILLI) & (own["age"] < _RECENT_BLOCKS)
    is_sudden &= (
        residuals.times - own["time"] <= _RECENT_BLOCKS * params.block * block.graph.window.step
    )
    return np.where(own["excess"] > 0, steps > floors, is_sudden & is_large)


def _mark_hidden(block: Block, steps: FloatArray) -> BoolArray:
    """Mark the edges of each robot whose measured edges all have about the same of `steps`."""
    graph, most = block.graph, np.zeros(block.graph.window.nodes)
    measured = (block.counts > 0) & graph.relative_edges
    ends, steps = graph.ends[measured], steps[measured, None]
    np.maximum.at(most, ends, steps)
    alike = np.bincount(ends.ravel(), (steps > _ALIKE * most[ends]).ravel(), len(most))
    is_hidden = (alike == graph.count_edges(measured)) & (alike > 1) & graph.window.is_robot
    return np.asarray(measured & is_hidden[graph.ends].any(axis=1))


def _mark_crossing(graph: FactorGraph, walled: BoolArray) -> BoolArray:
    """Mark the edges whose ends both have `walled` ones, unless two of those lead to one node."""
    crossing = (graph.count_edges(walled) > 0)[graph.ends].all(axis=1)
    if crossing.any():
        faces = np.zeros((graph.window.nodes,) * 2, np.bool_)
        faces[graph.ends[walled], graph.ends[walled, ::-1]] = True
        crossing[crossing] = ~faces[graph.ends[crossing]].all(axis=1).any(axis=1)
    return np.asarray(crossing)
