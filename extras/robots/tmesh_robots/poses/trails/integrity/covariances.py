"""Turns the spread of the hypotheses into each pose's covariance, and into samples of its error."""

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import RADIAN, XYZ, move_into, subtract_states
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.integrity.estimate import Grants
from tmesh_robots.poses.trails.integrity.gps_errors import displace_points
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.integrity.spread import estimate_covariances, sample_errors
from tmesh_robots.poses.trails.integrity.widening import widen_heights
from tmesh_robots.poses.trails.solver.biases import project_offsets
from tmesh_robots.relax.commands import HEADING, Z

#: A heading's error comes from the drift, so precise measurements do not narrow it.
_LEAST_MISFITS = np.array([[0.0], [0.0], [0.0], [1.0]])


def measure_misfit(
    graph: FactorGraph, kept: BoolArray, losses: FloatArray, params: IntegrityParams
) -> float | None:
    """Return the factor by which the variances seem to exceed the stated ones, if edges tell it."""
    counted = kept & graph.firm  # liars can add any number of other edges
    (least, most), losses = params.misfits, losses[counted]
    return float(min(max(find_median(losses), least), most)) if len(losses) else None


def sample_acquired_errors(
    graph: FactorGraph,
    poses: FloatArray,
    misfit: float,
    displacement: FloatArray | None,
    params: IntegrityParams,
) -> tuple[FloatArray, FloatArray]:
    """Return the covariances (nodes, 4, 4) and the samples (nodes, 4, h − 1) of an acquisition.

    Only an anchored map has a `displacement`. Its errors count against the shared frame.
    """
    samples = _sample_errors(graph, poses, np.sqrt(misfit), displacement)
    unseen = np.tile(_estimate_rounding(graph), (graph.window.nodes, 1, 1))
    unseen[:, HEADING, HEADING] += measure_unseen_yaw(graph.window, params.pieces)
    return estimate_covariances(samples) + misfit * unseen, samples


def measure_unseen_yaw(window: Window, pieces: int) -> FloatArray:
    """Return the variance of each heading's drift since the middle of its trail's newest piece."""
    nodes, middle = np.arange(window.nodes), window.newest - window.lengths // (2 * pieces)
    return np.asarray(window.yaw_drift[nodes, window.newest] - window.yaw_drift[nodes, middle])


def sample_tracked_errors(
    graph: FactorGraph,
    poses: FloatArray,
    misfits: FloatArray,
    grants: Grants,
    displacement: FloatArray | None,
    params: IntegrityParams,
) -> tuple[FloatArray, FloatArray]:
    """Return the covariances and the samples of a tick. `misfits` scales each node's variances."""
    misfits = np.maximum(misfits[:, None, None], _LEAST_MISFITS)
    samples = _sample_errors(graph, poses, np.sqrt(misfits), displacement)
    if displacement is None and _is_single_file(poses[grants.has_pose, :Z, 0], params):
        # Odometry then fixes only the square of the file's rotation, which halves the spread.
        samples[:, HEADING] += find_median(samples[grants.has_pose, HEADING])
    widen_heights(graph, grants.has_position, samples[:, Z])
    return estimate_covariances(samples) + _estimate_rounding(graph), samples


def _sample_errors(
    graph: FactorGraph, poses: FloatArray, factors: FloatArray, displacement: FloatArray | None
) -> FloatArray:
    lasting = np.zeros(1)
    if displacement is not None:
        poses = move_into(poses, poses[graph.window.frame])
        lasting = displace_points(displacement, poses[:, XYZ, 0])
    if graph.window.noise["bias"].any():  # precise ranges do not narrow an offset's error
        shifted = sample_errors(project_offsets(subtract_states(poses, poses[..., :1])))
        lasting = lasting + shifted * np.maximum(1 - factors, 0)
    return sample_errors(poses) * factors + lasting


def _estimate_rounding(graph: FactorGraph) -> FloatArray:
    """Return the covariance (4, 4) that the core's resolution adds to each pose."""
    covariance, square = np.zeros((4, 4)), graph.unit * graph.unit
    covariance.flat[::5] = square, square, square * (not graph.window.flat), 1 / (RADIAN * RADIAN)
    return covariance


def _is_single_file(points: FloatArray, params: IntegrityParams) -> bool:
    """Tell whether three or more `points` (m, 2) lie nearly on one line."""
    if len(points) < 3:
        return False
    centred = to_plain((points - sum_all(points.T) / len(points)).T[None])
    [[(xx, xy), (_, yy)]] = estimate_covariances(centred).tolist()
    width = params.file_width * (xx + yy)
    return bool(xx * yy - xy * xy < width * width)
