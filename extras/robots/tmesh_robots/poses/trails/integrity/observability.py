"""Finds the robots whose measurements cannot fix a pose, however well the hypotheses agree."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.odometry_noise import add_drift
from tmesh_robots.poses.trails.graph.residuals import evaluate_residuals
from tmesh_robots.poses.trails.integrity.anchoring import is_anchored
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams


def mark_sparse(graph: FactorGraph, kept: BoolArray, params: IntegrityParams) -> BoolArray:
    """Mark the robots with so few residuals that a wrong pose could fit them all."""
    ends = graph.residuals.ends[:, graph.residuals_of(kept & ~graph.height_edges)]
    counts = np.bincount(ends.ravel(), minlength=graph.window.nodes)
    return (counts < params.min_residuals) & graph.window.is_robot


def is_rigid(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, params: IntegrityParams
) -> bool:
    """Tell whether only ranges orient the swarm, and change no more than its odometry drifts.

    The search then mistakes the drift for relative motion, and rotates the formation to fit it.
    """
    residuals = add_drift(graph.window, graph.residuals)
    counted, variances = graph.residuals_of(kept & graph.relative_edges), residuals.variances
    observers = np.unique(residuals.ends[0, counted & residuals.planar])
    if len(observers) > graph.window.faults or graph.is_join:
        return False
    # One long range would pass for motion.
    squares = np.square(evaluate_residuals(residuals, poses))
    counted &= (squares < params.refine.full_loss * variances) & ~residuals.planar
    edges = np.unique(graph.edge_of_residual[counted], return_inverse=True)[1]
    changes = np.bincount(edges, _square_changes(residuals.lengths[counted], edges))
    excess = changes / np.bincount(edges, variances[counted]) - params.min_excitation
    is_steady = bool(counted.any() and sum_all(excess) < 0)
    return is_steady and not is_anchored(graph, kept, poses, params)


def mark_formation(graph: FactorGraph, params: IntegrityParams) -> BoolArray:
    """Mark the nodes most of whose edges to others are ranges that hardly change."""
    residuals, edges = graph.residuals, graph.edge_of_residual
    limits = np.square(params.min_change) * residuals.variances
    changed = residuals.planar | (_square_changes(residuals.lengths, edges) > limits)
    fixed = 2 * np.bincount(edges, changed) < graph.sizes
    return 2 * graph.count_edges(fixed) > graph.count_edges(graph.relative_edges)


def _square_changes(lengths: FloatArray, edges: IntArray) -> FloatArray:
    """Return the squared difference between each of `lengths` and the mean of its edge."""
    return np.square(lengths - (np.bincount(edges, lengths) / np.bincount(edges))[edges])
