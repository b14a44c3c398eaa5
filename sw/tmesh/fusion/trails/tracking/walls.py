"""Finds the ranges that a wall between two groups of robots has lengthened.

Moving both groups apart would fit such ranges, so their losses cannot expose the wall. Only the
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
from tmesh.fusion.trails.tracking.priors import average

_MAX_EXCESS = (1 << 16) - 1


def find_blocked(prior: Ensemble, block: Block, edges: Table) -> tuple[BoolArray, FloatArray]:
    """Mark the blocked residuals of `block`. Also return each edge's new excess in millimetres."""
    graph, _, residuals, owners, counts, _ = block
    params, stored = prior.params, edges["excess"]
    innovations = -evaluate_residuals(residuals, prior.poses)
    steps, variances = innovations[:, 0], average(np.square(innovations - innovations[:, :1]))
    scores = steps / np.sqrt((variances + residuals.variances) * max(prior.misfit, 1))
    scores *= (np.bincount(owners, residuals.planar) == 0)[owners]  # a sighting shows no wall
    is_lasting = (stored[owners] > 0) & (2 * MILLI * steps > stored[owners]) & (scores > 0)
    is_lasting &= steps * steps > residuals.variances
    # A step follows ranges that fitted just before. A long outage or a slow drag shows none.
    is_sudden = ((edges["loss"] < 2 * params.max_loss * MILLI) & (edges["age"] <= 2))[owners]
    is_sudden &= residuals.times - edges["time"][owners] <= 3 * params.block * graph.window.step
    is_long = is_lasting | (is_sudden & (scores > params.wall_sigmas))
    walled = np.bincount(owners, is_long, len(edges)) > 0
    walled = _mark_shared(graph, walled) | (walled & (stored > 0))
    # One further edge across the wall would push both groups apart, so these need less evidence.
    is_across = (graph.count_edges(walled) > 0)[graph.ends].all(axis=1)
    is_long |= is_across[owners] & (scores > params.wall_sigmas / 2)
    longs = np.bincount(owners, is_long, len(edges))
    is_blocked = is_long & (_mark_shared(graph, longs > 0) | (stored > 0))[owners]

    is_newest = residuals.times == find_newest(graph)[owners]
    stands = np.bincount(owners, is_blocked & is_newest, len(edges)) > 0
    stands &= (stored > 0) | _mark_shared(graph, stands & (longs >= np.minimum(counts, 2)))
    means = np.bincount(owners, steps * is_long, len(edges)) / np.maximum(longs, 1)
    excess = np.minimum(np.rint(means * MILLI), _MAX_EXCESS) * stands
    return is_blocked, np.where(counts > 0, excess, stored)


def _mark_shared(graph: FactorGraph, chosen: BoolArray) -> BoolArray:
    """Mark the `chosen` edges whose ends both have another. One robot alone may have slipped."""
    return np.asarray(chosen & (graph.count_edges(chosen) > 1)[graph.ends].all(axis=1))
