"""Evaluates rows in the first hypothesis on the host, for tests that need more than a loss."""

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.poses import HypothesisPoses, turn_points


def place_rows(rows: Rows, poses: HypothesisPoses) -> tuple[FloatArray, FloatArray, FloatArray]:
    """Return both points and the normal (m, 3) of each row, in the first hypothesis' frame."""
    angles, places = poses.angles[rows.ends, :1], poses.places[rows.ends, :, :1]
    a, b = (places[k] + turn_points(rows.points[:, k].T[..., None], angles[k]) for k in range(2))
    return a[..., 0], b[..., 0], turn_points(rows.normals.T[..., None], angles[0])[..., 0]


def compute_residuals(rows: Rows, poses: HypothesisPoses) -> FloatArray:
    """Return each row's residual in the first hypothesis, in metres. A long range's is negative."""
    a, b, normals = place_rows(rows, poses)
    ranges = np.sqrt(sum_all(np.square(b - a))) + sum_all(poses.biases[rows.ends.T, 0])
    return np.where(rows.planar, sum_all(normals * (b - a)), ranges - rows.lengths)
