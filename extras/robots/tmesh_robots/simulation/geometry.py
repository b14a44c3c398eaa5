"""Geometry of simulated paths, in a frame whose z points up."""

import numpy as np

from tmesh.core.numeric import FloatArray


def compute_distances(paths: FloatArray) -> FloatArray:
    """Return the distances (n, n, k) between `paths` (n, k, 3 or 4)."""
    return np.asarray(np.linalg.norm(paths[:, None, :, :3] - paths[None, :, :, :3], axis=-1))


def turn_about_z(points: FloatArray, angles: FloatArray | float) -> FloatArray:
    """Turn `points` (..., 3) about the z axis by `angles` (...) in radians."""
    turned = (points[..., 0] + 1j * points[..., 1]) * np.exp(1j * angles)
    return np.stack(np.broadcast_arrays(turned.real, turned.imag, points[..., 2]), axis=-1)


def relate_poses(observers: FloatArray, others: FloatArray) -> FloatArray:
    """Return the poses `others` in the body frames of `observers`. A pose is x, y, z and yaw."""
    relative = others - observers
    relative[..., :3] = turn_about_z(relative[..., :3], -observers[..., 3])
    return relative
