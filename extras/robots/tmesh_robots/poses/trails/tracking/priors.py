"""The priors of a correction: residuals that tie each free body to its frozen prediction.

Of 2n bodies, the first n are free, and the others are their predictions in the same order.

A prior has its node's variance in the ensemble, less the error that all nodes share and that of the
radios' biases.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.poses import RADIAN, rotate_by, wrap_angle
from tmesh_robots.poses.trails.graph.residuals import Residuals
from tmesh_robots.poses.trails.messages.checkpoint import FULL_POSE
from tmesh_robots.poses.trails.solver.biases import project_offsets
from tmesh_robots.poses.trails.solver.ties import tie_bodies
from tmesh_robots.poses.trails.tracking.block import Block
from tmesh_robots.poses.trails.tracking.ensemble import Ensemble
from tmesh_robots.poses.trails.tracking.layers import Filter
from tmesh_robots.relax.commands import BIAS, COORDINATES, HEADING, HYPOTHESES, X, Y, Z

#: The hypotheses that sample an error.
_SAMPLES = HYPOTHESES - 1

#: The biases take six of their 31 degrees of freedom. This factor restores the other errors' σ.
_LOST_FREEDOM = 1.1


class Priors(NamedTuple):
    """The priors of the nodes that a block measures."""

    residuals: Residuals  #: of their poses, between bodies
    spreads: FloatArray  #: each node's predicted variance along x or y
    biases: FloatArray  #: the σ of each node's bias


class _Middles(NamedTuple):
    """The measured `nodes`, each with the point in the middle of its trail."""

    estimates: FloatArray  #: of all nodes
    nodes: IntArray
    points: FloatArray
    has_heading: BoolArray


def tie_poses(ensemble: Ensemble, block: Block, layers: Filter) -> Priors:
    """Return the priors at the middles of the trails, with the spread of the `layers`."""
    window, graph, nodes = ensemble.window, block.graph, block.nodes
    is_robot, estimates = nodes < window.robots, to_plain(layers.get_estimates(ensemble.states))
    points = window.keyframes["point"][nodes, block.middles[nodes]]
    middles = _Middles(estimates, nodes, points, is_robot | (nodes > window.floor))
    errors = _sample_errors(ensemble.states[layers.samples], middles)
    if np.count_nonzero(window.noise["bias"]):
        # These leave the ranges as they are. Without correlations, noise would pass for them.
        errors = (errors - project_offsets(errors)) * _LOST_FREEDOM
    sharing = np.where(is_robot, ensemble.status[nodes] == FULL_POSE, nodes < window.floor)
    least = ensemble.params.min_prior * graph.sigma
    _remove_shared_error(errors, sharing, graph.length, least * least)
    pivots, variances, *spreads = _fit_priors(errors, middles, least * least)
    ends = np.arange(len(nodes))[:, None] + (len(nodes), 0)
    return Priors(tie_bodies(graph, ends, pivots, variances), *spreads)


def average(products: FloatArray) -> FloatArray:
    """Average products of deviations from hypothesis 0 over the other hypotheses."""
    return np.asarray(sum_all(products) / _SAMPLES)


@compiled
def _sample_errors(samples: FloatArray, middles: _Middles) -> FloatArray:
    """Return the errors at the `middles`, in metres and radians."""
    estimates, nodes, points, has_heading = middles
    errors = np.empty((len(nodes), COORDINATES, HYPOTHESES))
    for n in range(len(nodes)):
        own, best = samples[nodes[n]], estimates[nodes[n]]
        for h in range(HYPOTHESES):
            k = min(h, best.shape[1] - 1)
            x, y = rotate_by(own[HEADING, h], points[n, X], points[n, Y])
            u, v = rotate_by(best[HEADING, k], points[n, X], points[n, Y])
            errors[n, X, h] = own[X, h] - best[X, k] + (x - u)
            errors[n, Y, h] = own[Y, h] - best[Y, k] + (y - v)
            errors[n, Z, h] = own[Z, h] - best[Z, k]
            errors[n, BIAS, h] = own[BIAS, h] - best[BIAS, k]
            errors[n, HEADING, h] = wrap_angle(own[HEADING, h] - best[HEADING, k]) * (
                has_heading[n] / RADIAN
            )
    return errors


@compiled
def _remove_shared_error(
    errors: FloatArray, sharing: BoolArray, lever: float, least: float
) -> None:
    """Remove the weighted mean of the `sharing` nodes. No edge observes it, so it only weakens."""
    weights, mean, total = np.empty(len(errors)), np.zeros((BIAS, HYPOTHESES)), 0.0
    count = 0
    for n in range(len(errors)):
        squares = 0.0
        for h in range(HYPOTHESES):
            x = errors[n, X, h]
            y = errors[n, Y, h]
            z = errors[n, Z, h]
            arc = errors[n, HEADING, h] * lever
            squares += x * x + y * y + z * z + arc * arc
        weights[n] = sharing[n] / (squares / _SAMPLES + least)
        total, count = total + weights[n], count + sharing[n]
    if count < 2:
        return
    for n in range(len(errors)):
        for axis in range(BIAS):
            for h in range(HYPOTHESES):
                mean[axis, h] += errors[n, axis, h] * (weights[n] / total)
    for n in range(len(errors)):
        factor = 1 / np.sqrt(max(1 - weights[n] / total, 1e-9))  # for its own share of the mean
        for axis in range(BIAS):
            for h in range(HYPOTHESES):
                errors[n, axis, h] = (errors[n, axis, h] - mean[axis, h]) * factor


@compiled
def _fit_priors(errors: FloatArray, middles: _Middles, least: float) -> tuple[FloatArray, ...]:
    """Return the pivots and the variances for `tie_bodies`, the spreads, and the biases' σ.

    The errors of position and heading are independent about one pivot, which lies behind a robot.
    """
    estimates, nodes, points, has_heading = middles
    pivots, variances = np.empty((len(nodes), 3)), np.empty((len(nodes), 3))
    spreads, biases = np.empty(len(nodes)), np.empty(len(nodes))
    for n in range(len(nodes)):
        xx = zz = aa = xa = ya = bb = 0.0
        for h in range(HYPOTHESES):
            heading = estimates[nodes[n], HEADING, min(h, estimates.shape[2] - 1)]
            x, y = rotate_by(-heading, errors[n, X, h], errors[n, Y, h])
            z = errors[n, Z, h]
            angle = errors[n, HEADING, h] * has_heading[n]
            bias = errors[n, BIAS, h]
            xx, zz, bb = xx + (x * x + y * y) / 2, zz + z * z, bb + bias * bias
            aa, xa, ya = aa + angle * angle, xa + x * angle, ya + y * angle
        xa, ya, yaw = xa / _SAMPLES, ya / _SAMPLES, aa / _SAMPLES + 1 / (RADIAN * RADIAN)
        spreads[n], biases[n] = xx / _SAMPLES, np.sqrt(bb / _SAMPLES)
        pivots[n, X] = points[n, X] - ya / yaw
        pivots[n, Y] = points[n, Y] + xa / yaw
        pivots[n, Z] = points[n, Z]
        level = max(spreads[n] - (xa * xa + ya * ya) / (2 * yaw), 0)
        variances[n, 0] = level + least
        variances[n, 1] = zz / _SAMPLES + least
        variances[n, 2] = yaw
    return pivots, variances, spreads, biases
