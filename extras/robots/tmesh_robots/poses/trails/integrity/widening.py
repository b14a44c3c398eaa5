"""Widens the spread of each z and heading that the measurements fix only weakly.

Long level ranges hardly resist a vertical shift, and a short trail hardly resists a rotation. Such
weak forces take more sweeps than any bound of work allows. The hypotheses then stay where they
began, and agree although the measurements say little.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.odometry_noise import add_drift, estimate_stretches
from tmesh_robots.poses.trails.graph.poses import RADIAN, XYZ, round_poses, subtract_states
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import Residuals, locate_gradients
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.relax.commands import BIAS, HYPOTHESES, Z


def widen_hypotheses(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, offset: float, params: IntegrityParams
) -> FloatArray:
    """Give each free robot's pose at least the variance that the `kept` edges allow.

    `offset` is the σ of each edge's offset, in metres.
    """
    window, length, widened = graph.window, graph.length + graph.sigma, poses.copy()
    priors = np.diag(1 / np.square([length, length, length, 1]))  # they only keep the bound finite
    information = (
        _measure_information(graph, kept, poses, offset * offset, params) / params.widening
    )
    bounds = invert_matrices(information + priors).diagonal(axis1=1, axis2=2)
    least = bounds * [0, 0, 1, RADIAN * RADIAN]
    least[:, XYZ] = np.maximum(least[:, XYZ], _measure_blind_drift(graph, kept)[:, None])
    least[window.grounded, Z] = least[graph.known.nodes] = least[window.robots :] = 0
    errors = subtract_states(poses, poses[..., :1])[:, :BIAS]
    variances = sum_all(np.square(errors)) / (HYPOTHESES - 1)
    factors = np.sqrt(np.maximum(least / np.maximum(variances, 1e-12), 1))
    widened[:, :BIAS] += errors * (factors[..., None] - 1)
    return round_poses(widened)


def widen_newcomers(graph: FactorGraph, poses: FloatArray) -> FloatArray:
    """Add the known robots' median variance of z to each newcomer whose z only ranges fix.

    Its height errs as theirs do. But its hypotheses hardly follow theirs, and would seem certain.
    """
    window, known, widened = graph.window, graph.known.nodes, poses.copy()
    errors = poses[:, Z] - poses[:, Z, :1]
    squares = np.maximum(sum_all(np.square(errors)), 1e-12)
    ranged = window.is_robot & ~known & ~_mark_measured_heights(window, graph.residuals)
    factors = np.sqrt(1 + find_median(squares[known & window.is_robot]) / squares[ranged])
    widened[ranged, Z] += errors[ranged] * (factors[:, None] - 1)
    return widened


def widen_heights(graph: FactorGraph, has_position: BoolArray, errors: FloatArray) -> None:
    """Widen the `errors` (nodes, h) of z in place, so that none from ranges alone is sharp.

    The ensemble samples only a few tilts of the swarm, and a robot near their axes seems certain.
    So does a newcomer, whose z hardly follows those of its neighbours. Each such robot therefore
    gets at least their median variance.
    """
    window = graph.window
    ranged = has_position & window.is_robot & ~_mark_measured_heights(window, graph.residuals)
    if np.count_nonzero(ranged):
        squares = np.maximum(sum_all(np.square(errors[ranged])), 1e-12)
        errors[ranged] *= np.sqrt(np.maximum(find_median(squares) / squares, 1))[:, None]


def _measure_blind_drift(graph: FactorGraph, kept: BoolArray) -> FloatArray:
    """Return the variance of each node's drift since its last measurement, heights aside."""
    window, counted = graph.window, graph.residuals_of(kept & ~graph.height_edges)
    residuals = graph.residuals.select(counted)
    last, nodes = np.zeros(window.nodes, np.int64), np.arange(window.nodes)
    np.maximum.at(last, residuals.ends.ravel(), residuals.keyframes.ravel())
    return np.asarray(window.drift[nodes, window.newest] - window.drift[nodes, last])


def _mark_measured_heights(window: Window, residuals: Residuals) -> BoolArray:
    """Mark the nodes whose z follows from the ground, a height, GPS or a sighting."""
    marked = window.grounded.copy()
    marked[residuals.table["ends"][residuals.normals[Z].nonzero()]] = True
    return marked


def _measure_information(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, bias: float, params: IntegrityParams
) -> FloatArray:
    """Return the Fisher information (nodes, 4, 4) about each pose, if all others were known.

    An edge's `bias`, a variance, absorbs a part of the mean gradient of its ranges. A tilt of the
    swarm absorbs all of that mean along z, unless something else holds the other end's z.
    """
    window, (residuals, edges) = graph.window, graph.select(graph.residuals_of(kept))
    # A wrong scale mimics the very motion that reveals a pose, so it does not average out.
    stretches = estimate_stretches(graph, residuals, residuals.ends, params)
    weights = 1 / (add_drift(window, residuals).variances + stretches)
    (points, directions), ends = locate_gradients(residuals, poses), residuals.table["ends"]
    x, y = (points[:, None, :Z] - poses[ends, :Z, 0]).T
    u, v, w = directions.T
    gradients = np.array([[u, v, w, x[k] * v - y[k] * u] for k in range(2)]) * [[[-1]], [[1]]]

    ranging = weights * ~residuals.planar
    masses = np.bincount(edges, ranging)[edges] + 1e-30
    means = _sum_by(edges, gradients * ranging, len(kept))[..., edges]
    shares = np.tile(1 - 1 / np.sqrt(1 + masses * bias), (2, 4, 1))
    is_held = graph.known.nodes | _mark_measured_heights(window, residuals)
    shares[:, Z][~is_held[ends.T[::-1]]] = 1
    gradients = (gradients - means / masses * shares * ~residuals.planar).transpose(1, 2, 0)
    products = gradients[:, None] * (gradients * weights[:, None])
    return _sum_by(ends.ravel(), products.reshape(4, 4, -1), window.nodes).transpose(2, 0, 1)


def _sum_by(indices: IntArray, terms: FloatArray, size: int) -> FloatArray:
    """Sum the `terms` (..., m) that have the same one of `size` `indices`."""
    sums = [np.bincount(indices, own, size) for own in terms.reshape(-1, len(indices))]
    return np.reshape(sums, (*terms.shape[:-1], size))


def invert_matrices(matrices: FloatArray) -> FloatArray:
    """Invert positive definite `matrices` (m, 4, 4), by Gauss–Jordan steps in a fixed order."""
    both = np.concatenate([matrices * (1 + 1e-9 * np.eye(4)), 0 * matrices + np.eye(4)], axis=2)
    for k in range(4):
        pivots = both[:, k] / both[:, k, k, None]
        both -= both[..., k, None] * pivots[:, None]
        both[:, k] = pivots
    return both[..., 4:]
