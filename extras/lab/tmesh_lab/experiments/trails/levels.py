"""Judges protection levels: by the errors in a frame, and by the geometry of each pair without."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh_robots.simulation.tracks import subtract_poses


def mark_broken_pairs(poses: FloatArray, truth: FloatArray, levels: FloatArray) -> BoolArray:
    """Mark the robots (ticks, robots) that err against another by more than both levels allow.

    Pairs are compared by their level distance, their rise, their relative heading, and the bearing
    of one in the other's frame. No alignment is needed for that.
    """

    def relate(swarm: FloatArray) -> FloatArray:
        x, y, z, yaw = np.moveaxis(swarm[:, None] - swarm[:, :, None], -1, 0)
        return np.stack([np.hypot(x, y), z, yaw, np.arctan2(y, x) - swarm[:, :, None, 3]], axis=-1)

    true, sums = relate(truth), levels[:, None] + levels[:, :, None]
    errors = subtract_poses(relate(poses), true)
    errors[..., 2] = (errors[..., 2] + np.pi) % (2 * np.pi) - np.pi
    sines = sums[..., 0] / np.maximum(true[..., 0], 1e-9)
    swings = np.where(sines < 1, np.arcsin(np.minimum(sines, 1)), np.inf) + levels[:, :, None, 2]
    return np.asarray((abs(errors) > np.concatenate([sums, swings[..., None]], -1)).any((2, 3)))
