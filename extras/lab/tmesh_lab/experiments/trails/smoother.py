"""The best that a flight's measurements allow: a smoother with a pose for each robot and instant.

It is an oracle, so it shares no code with the product.
"""

import dataclasses

import numpy as np
import numpy.typing as npt
from scipy import sparse
from scipy.linalg import solveh_banded

Floats = npt.NDArray[np.float64]
Indices = npt.NDArray[np.int64]

#: The width of Cauchy's loss for ranges, in deviations. It has 95 % efficiency without outliers.
CAUCHY_WIDTH = 2.385

#: The ranges fix no common shift or turn, so each step is damped by this weight, in 1/m² or 1/rad².
_DAMPING = 1e-3

_MAX_STEPS = 100


@dataclasses.dataclass(frozen=True)
class MeasurementGraph:
    """The measurements of n robots at k instants. A pose is x, y, z and heading."""

    odometry: Floats  #: (n, k, 4), in a frame of each robot
    move_deviations: Floats  #: (n, k − 1, 4): the noise of the move between two instants
    pairs: Indices  #: (links, 2)
    ranges: Floats  #: (links, k)
    range_deviation: float

    @property
    def moves(self) -> Floats:
        """The measured moves, (n, k − 1, 4), each in the frame of the pose before it."""
        return _compute_moves(self.odometry)


def smooth(graph: MeasurementGraph, start: Floats, tolerance: float = 1e-3) -> Floats:
    """Return the most likely poses (n, k, 4) near `start`, by reweighted Gauss–Newton steps.

    The iteration ends once no pose moves by more than `tolerance`, in metres and radians.
    """
    poses, (robots, instants, _) = start.copy(), start.shape
    # Ordered by time, the normal equations are a band that is one instant wide.
    columns = np.arange(poses.size).reshape(instants, robots, 4).swapaxes(0, 1)
    for _ in range(_MAX_STEPS):
        parts = _linearise_moves(graph, poses, columns), _linearise_ranges(graph, poses, columns)
        jacobian = sparse.vstack([slopes for slopes, _ in parts], format="csr")
        lower = sparse.tril(jacobian.T @ jacobian, format="coo")
        band = np.zeros((np.max(lower.row - lower.col) + 1, poses.size), order="F")
        band[lower.row - lower.col, lower.col] = lower.data
        band[0] += _DAMPING
        gradient = jacobian.T @ np.concatenate([residuals for _, residuals in parts])
        step = solveh_banded(band, gradient, lower=True, overwrite_ab=True)
        poses -= step[columns]
        if abs(step).max() < tolerance:
            break
    return poses


def _compute_moves(poses: Floats) -> Floats:
    east, north, up, turn = np.moveaxis(np.diff(poses, axis=1), -1, 0)
    cos, sin = np.cos(poses[:, :-1, 3]), np.sin(poses[:, :-1, 3])
    return np.stack([cos * east + sin * north, cos * north - sin * east, up, turn], axis=-1)


def _linearise_moves(
    graph: MeasurementGraph, poses: Floats, columns: Indices
) -> tuple[sparse.csr_array, Floats]:
    """Return the Jacobian and the residuals of the odometry, in deviations."""
    moves = _compute_moves(poses)
    residuals = moves - graph.moves
    residuals[..., 3] = (residuals[..., 3] + np.pi) % (2 * np.pi) - np.pi
    later = np.tile(np.eye(4), (*moves.shape[:2], 1, 1))
    later[..., 0, 0] = later[..., 1, 1] = np.cos(poses[:, :-1, 3])
    later[..., 0, 1], later[..., 1, 0] = np.sin(poses[:, :-1, 3]), -np.sin(poses[:, :-1, 3])
    earlier = -later
    earlier[..., 0, 3], earlier[..., 1, 3] = moves[..., 1], -moves[..., 0]
    slopes = np.concatenate([earlier, later], axis=-1) / graph.move_deviations[..., None]
    ends = np.concatenate([columns[:, :-1], columns[:, 1:]], axis=-1)[:, :, None]
    return _assemble(slopes, ends, poses.size), (residuals / graph.move_deviations).ravel()


def _linearise_ranges(
    graph: MeasurementGraph, poses: Floats, columns: Indices
) -> tuple[sparse.csr_array, Floats]:
    """Return the Jacobian and the residuals of the ranges, with the weights of Cauchy's loss."""
    first, second = graph.pairs.T
    vectors = poses[second, :, :3] - poses[first, :, :3]
    distances = np.linalg.norm(vectors, axis=-1)
    residuals = distances - graph.ranges
    scales = 1 / np.hypot(graph.range_deviation, residuals / CAUCHY_WIDTH)
    slopes = vectors * (scales / distances)[..., None]
    ends = np.concatenate([columns[first, :, :3], columns[second, :, :3]], axis=-1)
    jacobian = _assemble(np.concatenate([-slopes, slopes], axis=-1), ends, poses.size)
    return jacobian, (residuals * scales).ravel()


def _assemble(slopes: Floats, columns: Indices, unknowns: int) -> sparse.csr_array:
    """Return the matrix whose rows have the `slopes` of the last axis in these `columns`."""
    starts = np.arange(0, slopes.size + 1, slopes.shape[-1])
    entries = slopes.ravel(), np.broadcast_to(columns, slopes.shape).ravel(), starts
    return sparse.csr_array(entries, shape=(len(starts) - 1, unknowns))
