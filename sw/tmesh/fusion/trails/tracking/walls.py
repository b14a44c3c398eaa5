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
    params, was_blocked = prior.params, edges["excess"] > 0

    def add_up(values: FloatArray | BoolArray) -> FloatArray:
        return np.bincount(owners, values, len(edges))

    innovations = -evaluate_residuals(residuals, prior.poses)
    steps = innovations[:, 0] * (add_up(residuals.planar) == 0)[owners]  # no wall, if in sight
    variances = average(np.square(innovations - innovations[:, :1])) + residuals.variances
    scores = steps / np.sqrt(variances * max(prior.misfit, 1))

    # A step follows ranges that fitted just before. A long outage or a slow drag shows none.
    fitted = (edges["loss"] < 2 * params.max_loss * MILLI) & (edges["age"] <= 2) & ~was_blocked
    is_recent = residuals.times - edges["time"][owners] <= 3 * params.block * graph.window.step
    is_long = fitted[owners] & is_recent & (scores > params.wall_sigmas)
    floors = np.maximum(edges["excess"][owners] / (2 * MILLI), 2 * np.sqrt(residuals.variances))
    is_long |= was_blocked[owners] & (steps > floors)
    newest = residuals.times == find_newest(graph)[owners]
    seeded = was_blocked | _mark_hidden(graph, add_up(steps * (is_long & newest)), counts > 0)

    def mark_walled(long: BoolArray) -> BoolArray:
        return long & (seeded | mark_shared(graph, long))

    # One further edge across the wall would push both groups apart, so these need less evidence.
    crossing = _mark_crossing(graph, mark_walled(add_up(is_long) > 0)) & ~was_blocked
    is_long |= crossing[owners] & (scores > params.wall_sigmas / 2)
    longs = add_up(is_long)
    is_blocked = is_long & mark_walled(longs > 0)[owners]

    stays = add_up(is_blocked & newest) > 0
    stays &= was_blocked | (longs >= np.minimum(counts, 2))  # single echoes are no wall
    means = add_up(steps * is_long) / np.maximum(longs, 1)
    excess = np.minimum(np.rint(means * MILLI), _MAX_EXCESS) * mark_walled(stays)
    return is_blocked, np.where(counts > 0, excess, edges["excess"])


def mark_shared(graph: FactorGraph, long: BoolArray) -> BoolArray:
    """Mark the `long` edges whose ends both have another, so that no one robot's slip explains it."""
    return np.asarray(long & (graph.count_edges(long) > 1)[graph.ends].all(axis=1))


def _mark_hidden(graph: FactorGraph, steps: FloatArray, measured: BoolArray) -> BoolArray:
    """Mark the edges of each robot whose `measured` edges all have about the same step."""
    edges = measured & graph.relative_edges
    most = np.zeros(graph.window.nodes)
    np.maximum.at(most, graph.ends[edges], steps[edges, None])
    alike = np.bincount(
        graph.ends[edges].ravel(),
        (steps[edges, None] > 0.7 * most[graph.ends[edges]]).ravel(),
        len(most),
    )
    is_hidden = (alike == graph.count_edges(edges)) & (alike > 1) & graph.window.is_robot
    return np.asarray(edges & is_hidden[graph.ends].any(axis=1))


def _mark_crossing(graph: FactorGraph, walled: BoolArray) -> BoolArray:
    """Mark the edges whose ends both have `walled` ones. Ends on one side share such a neighbour."""
    crossing = (graph.count_edges(walled) > 0)[graph.ends].all(axis=1)
    if crossing.any():
        faces = np.zeros((graph.window.nodes,) * 2, np.bool_)
        faces[graph.ends[walled], graph.ends[walled, ::-1]] = True
        crossing[crossing] = ~faces[graph.ends[crossing]].all(axis=1).any(axis=1)
    return np.asarray(crossing)
