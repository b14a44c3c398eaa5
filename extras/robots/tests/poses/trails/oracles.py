"""Random operands for the kernels, and their geometry by complex numbers and exact trigonometry."""

import math

import numpy as np

#: The steps of a heading in a radian.
STEPS = (1 << 14) / math.tau


def draw_poses(rng, nodes, spread=1.0, coordinates=5):
    """Draw poses (nodes, coordinates, 32) whose hypotheses scatter by about `spread` decimetres."""
    sigmas = np.array([10, 10, 3, 2 * STEPS, 0.1, 0.01])[:coordinates, None]
    scatter = np.array([0.1, 0.1, 0.1, 0.02 * STEPS, 0.02, 0.01])[:coordinates, None] * spread
    poses = rng.normal(0, sigmas, (nodes, coordinates, 1))
    poses = poses + rng.normal(0, scatter, (nodes, coordinates, 32))
    poses[:, 3] = np.rint(poses[:, 3]) % (1 << 14)
    return poses


def to_complex(poses):
    """Return x + iy, z, and the rotation e^(iθ), each (..., h)."""
    x, y, z, heading = np.moveaxis(poses, -2, 0)[:4]
    return x + 1j * y, z, np.exp(1j * heading / STEPS)


def place_points(poses, points):
    """Take one point (m, 3) of each pose (m, coordinates, h) into the map, as (m, 3, h)."""
    level, z, rotation = to_complex(poses)
    level = level + rotation * (points[:, :1] + 1j * points[:, 1:2])
    return np.stack([level.real, level.imag, z + points[:, 2:]], axis=1)
