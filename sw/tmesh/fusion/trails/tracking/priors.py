"""The priors of a correction: residuals that tie each free body to its frozen prediction.

Of 2n bodies, the first n are free, and the others are their predictions in the same order.
"""

import numpy as np

from tmesh.core.isa.relax import BIAS, HEADING, HYPOTHESES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.poses import (
    RADIAN,
    XYZ,
    rotate_points,
    round_angles,
)
from tmesh.fusion.trails.graph.residuals import Residuals
from tmesh.fusion.trails.messages.checkpoint import Track
from tmesh.fusion.trails.solver.biases import OFFSET_SIGNS, POSTS
from tmesh.fusion.trails.solver.bodies import tie_bodies
from tmesh.fusion.trails.tracking.ensemble import Ensemble
from tmesh.fusion.trails.tracking.layers import FILTER, Layer


def tie_poses(
    ensemble: Ensemble, graph: FactorGraph, nodes: IntArray, keyframes: IntArray, layer: Layer
) -> tuple[Residuals, FloatArray]:
    """Return the priors of the poses of `nodes` at their `keyframes`, with the `layer`'s spread.

    Also returns each node's predicted variance along x or y.
    """
    window, params, states = ensemble.window, ensemble.params, ensemble.states[nodes]
    points, angles = window.points[:, nodes, keyframes], round_angles(states)
    states[:, XYZ] += rotate_points(points.T[..., None], angles)
    errors = sample_prior_errors(ensemble, states, layer)[:, :BIAS]
    has_heading = (window.is_robot[nodes] | (nodes == window.frame))[:, None]
    errors[:, HEADING] *= has_heading / RADIAN
    least = np.square(params.min_prior * graph.sigma)

    # No edge observes an error that all nodes share, so it would only weaken each prior.
    sharing = np.where(window.is_robot, ensemble.status == Track.POSE, window.is_physical)[nodes]
    if np.count_nonzero(sharing) > 1:
        squares = average(np.square(errors)) * [1, 1, 1, graph.length * graph.length]
        weights = sharing / (sum_all(squares) + least)
        weights /= sum_all(weights)
        errors -= sum_all(errors.transpose(1, 2, 0) * weights)
        errors /= np.sqrt(np.maximum(1 - weights, 1e-9))[:, None, None]  # its own share of the mean

    x, y, z = rotate_points(errors, -angles[:, layer.estimates]).swapaxes(0, 1)
    yaw = errors[:, HEADING] * has_heading
    products = np.array([(x * x + y * y) / 2, z * z, yaw * yaw, x * yaw, y * yaw])
    spreads, vertical, yaw_variance, x_yaw, y_yaw = average(products)
    # The errors of position and heading are independent about one pivot, which lies behind a robot.
    yaw_variance += 1 / (RADIAN * RADIAN)
    pivots = points + np.array([-y_yaw, x_yaw, np.zeros_like(yaw_variance)]) / yaw_variance
    level = spreads - (x_yaw * x_yaw + y_yaw * y_yaw) / (2 * yaw_variance)
    level, vertical = np.maximum([level, vertical], 0) + least
    ends = np.arange(len(nodes)) + np.array([[len(nodes)], [0]])
    return tie_bodies(graph, ends, pivots, level, vertical, yaw_variance), spreads


def sample_prior_errors(ensemble: Ensemble, states: FloatArray, layer: Layer) -> FloatArray:
    """Return the errors of `states`, without those that the radios' common offset causes.

    These leave the ranges as they are. A prior without correlations would let noise pass for them.
    """
    errors = layer.sample_errors(states)
    if layer == FILTER and ensemble.window.noise.bias.any():
        errors -= average(errors * OFFSET_SIGNS)[..., None] * OFFSET_SIGNS
    return errors


def append_priors(coordinates: IntArray, size: int) -> IntArray:
    """Turn the `coordinates` of `size` free bodies and their predictions into those it needs."""
    coordinates = np.concatenate([coordinates, np.zeros((POSTS, *coordinates.shape[1:]), np.int64)])
    coordinates[size : 2 * size, BIAS] *= -1
    return coordinates


def average(products: FloatArray) -> FloatArray:
    """Average products of deviations from hypothesis 0 over the other hypotheses."""
    return np.asarray(sum_all(products) / (HYPOTHESES - 1))
