"""Finds the robots whose odometry has slipped, or has had a gap that may hide a jump."""

import dataclasses

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.odometry_noise import add_odometry_noise
from tmesh.fusion.trails.graph.residuals import evaluate_residuals
from tmesh.fusion.trails.graph.window import NEVER
from tmesh.fusion.trails.integrity.estimate import SwarmEstimate
from tmesh.fusion.trails.integrity.parameters import IntegrityParams
from tmesh.fusion.trails.solver.bodies import Bodies
from tmesh.fusion.trails.solver.framework import MIN_UNITS


def mark_slipped(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, params: IntegrityParams
) -> BoolArray:
    """Mark the nodes whose odometry slipped or froze so recently that their edges are inliers.

    Since one of its newest keyframes, most edges of such a node have a high loss, and more than f.
    Together they exceed the limit by more than one gross outlier can.
    """
    window, ends, full = graph.window, graph.residuals.ends, params.refine.full_loss
    ages = window.newest[ends] - graph.residuals.keyframes
    is_recent = (ages < params.newest_keyframes) & window.is_robot[ends]
    is_recent &= (graph.count_edges(graph.firm) > 0)[ends[::-1]]
    chosen = graph.residuals_of(kept) & is_recent.any(axis=0)
    residuals, edges = graph.select(chosen)
    residuals = add_odometry_noise(
        graph, residuals, window.newest[residuals.ends], residuals.ends, params
    )
    squares = np.square(evaluate_residuals(residuals, poses[..., :1])[:, 0])
    variances = np.maximum(residuals.variances, np.square(MIN_UNITS * graph.unit))
    excess = squares / (variances + squares / full) - params.max_loss
    # Each end of an edge has its own sum, since each robot has its own keyframes.
    sides, nodes = (2 * edges + residuals.sides).ravel(), graph.ends.ravel()
    slipped = np.zeros(window.nodes, np.bool_)
    for age in range(params.newest_keyframes):
        counted = (is_recent & (ages <= age))[:, chosen]
        sums = np.bincount(sides, (excess * counted).ravel(), len(nodes))
        high, low, total = (np.bincount(nodes, x, window.nodes) for x in (sums > 0, sums < 0, sums))
        slipped |= (high > np.maximum(low, window.faults)) & (total > full)
    return slipped


def mark_unconfirmed(
    acquired: SwarmEstimate, core: CountingCore, params: IntegrityParams
) -> BoolArray:
    """Mark the robots whose residuals since a gap are large, or too close to show the heading."""
    graph, window = acquired.graph, acquired.graph.window
    later = graph.residuals.times >= np.maximum(*window.resumed[graph.residuals.ends])
    later &= graph.residuals_of(acquired.fit.kept & graph.votes & ~graph.height_edges)
    has_gap = window.resumed > -NEVER
    if not later.any():
        return has_gap
    residuals, edges = graph.select(later)
    measured = np.bincount(edges, minlength=len(graph.ends)) > 0
    recent = dataclasses.replace(graph, residuals=residuals, edge_of_residual=edges)
    bodies = Bodies(recent, measured, 1, params)
    losses = bodies.measure_losses(acquired.poses, 1, params.settle, core)
    sums = np.bincount(graph.ends.ravel(), losses.repeat(2), window.nodes)
    fits = params.majority * sums < params.max_loss * graph.count_edges(measured)
    return has_gap & ~(fits & (bodies.levers >= params.gap_lever))


def mark_confirmed(
    graph: FactorGraph, losses: FloatArray, counts: IntArray, params: IntegrityParams
) -> BoolArray:
    """Mark the tracked robots that their edges' mean `losses` over `counts` new residuals confirm.

    The smoothed losses would take seconds to show broken odometry.
    """
    window = graph.window
    # A mean of fewer residuals than a block scatters more about 1.
    fails = (losses - 1) * np.sqrt(np.minimum(counts / params.block, 1)) >= params.max_loss - 1
    fitting = graph.count_edges((counts > 0) & ~fails & ~graph.height_edges)
    needed = params.majority * graph.count_edges(fails)
    needed = np.maximum(needed, min(window.faults, params.blames))
    # A gap may hide a rotation, which shows only once the robot has moved on.
    later = (window.times > window.resumed[:, None]) & (window.times < NEVER)
    is_early = (window.resumed > -NEVER) & (later.sum(axis=1) < params.block)
    is_early &= sum_all(window.travelled * later) < np.sqrt(12) * params.gap_lever * graph.sigma
    return (fitting > needed) & ~is_early
