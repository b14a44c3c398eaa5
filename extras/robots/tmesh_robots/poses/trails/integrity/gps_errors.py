"""Samples how far the lasting errors of GPS have shifted and rotated an anchored map.

The solver takes each position for new evidence, but a receiver errs alike for minutes. So each
receiver gets one constant error in each sample, and the map follows these with the filter's gain.
This *consider analysis* widens the covariances, and leaves the estimate as it is.

A *displacement* (4, h − 1) is a shift in metres and a rotation in radians about the map's origin.
"""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import XYZ, to_signs
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import MIN_SIGMA, locate_gradients
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.integrity.spread import estimate_covariances, sample_errors
from tmesh_robots.poses.trails.integrity.widening import invert_matrices
from tmesh_robots.relax.commands import HEADING, HYPOTHESES, X, Z

NO_DISPLACEMENT = np.zeros((4, HYPOTHESES - 1))

#: This information only keeps a displacement finite that no residual observes.
_NO_PRIOR = np.diag([MIN_SIGMA, MIN_SIGMA, MIN_SIGMA, 1])


def follow_gps_errors(
    graph: FactorGraph,
    counted: BoolArray,
    poses: FloatArray,
    displacement: FloatArray = NO_DISPLACEMENT,
    tracked: BoolArray | None = None,
) -> FloatArray:
    """Return the `displacement` after a correction by the `counted` residuals.

    The error that the `tracked` robots share sets the filter's gain. An acquisition has none.
    Anchors have no lasting error, and so pull the displacement back.
    """
    window, (first, second) = graph.window, graph.residuals.ends
    is_fixed = graph.known.anchors[first] | graph.known.anchors[second]
    residuals, edges = graph.select(counted & (is_fixed | (first == window.frame)))
    is_gps = residuals.ends[0] == window.frame
    if not len(is_gps) or not (is_gps.any() or displacement.any()):
        return displacement
    points, directions = locate_gradients(residuals, poses)
    # An edge's bias absorbs a displacement, however many ranges it has.
    biases = (
        np.square(find_median(window.noise["bias"])) * np.bincount(edges)[edges] * ~residuals.planar
    )
    (x, y, _), (u, v, w) = points.T, directions.T
    jacobians = np.array([u, v, w, x * v - y * u]) / np.sqrt(residuals.variances + biases)
    axes, receivers = np.argmax(residuals.normals, axis=0), residuals.ends[1] * is_gps
    errors = _draw_errors(window)[receivers, axes].T * is_gps

    information = sum_all(jacobians[:, None] * jacobians)
    forces = sum_all(jacobians[:, None] * errors) - _multiply(information, displacement)
    prior = _NO_PRIOR if tracked is None else _measure_prior(poses[tracked])
    return displacement + _multiply(invert_matrices((prior + information)[None])[0], forces)


def displace_points(displacement: FloatArray, points: FloatArray) -> FloatArray:
    """Return the errors (m, 4, h − 1) that a `displacement` gives the poses at `points` (m, 3)."""
    errors = np.tile(displacement, (len(points), 1, 1))
    errors[:, X:Z] += (points[:, 1::-1] * [-1, 1])[..., None] * displacement[HEADING]
    return errors


def _measure_prior(poses: FloatArray) -> FloatArray:
    """Return the information (4, 4) that the samples of `poses` have about their displacement."""
    errors, points = sample_errors(to_plain(poses)), poses[:, XYZ, 0]
    shared, centre = (sum_all(each.T).T / len(poses) for each in (errors, points))
    covariances = estimate_covariances(displace_points(shared, -centre[None]))
    return np.asarray(invert_matrices(covariances + MIN_SIGMA * MIN_SIGMA * np.eye(4))[0])


def _draw_errors(window: Window) -> FloatArray:
    """Return each receiver's errors (robots, 3, h − 1) in σ. All share half of their variance."""
    words = np.random.PCG64(0).random_raw((window.agents[-1] + 2, 3, 1))
    signs = to_signs(words[np.append(0, np.add(window.agents, 1))])[..., 1:]
    return np.asarray((signs[0] + signs[1:]) * np.sqrt(0.5))


def _multiply(a: FloatArray, b: FloatArray) -> FloatArray:
    """Multiply two matrices in a fixed order, so that all machines get the same bits."""
    return np.asarray(sum_all(a[:, None] * b.T))
