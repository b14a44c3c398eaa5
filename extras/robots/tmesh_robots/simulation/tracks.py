"""A swarm's published poses over time, and their errors.

Poses have the shape (ticks, robots, 4), with x, y, z and yaw. NaN stands for no pose.
"""

import math

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.trails.messages.encoded_map import TRIANGLE, Chart
from tmesh_robots.simulation.geometry import turn_about_z


def read_poses(chart: Chart, robots: int) -> tuple[FloatArray, FloatArray]:
    """Return one tick's poses (robots, 4), and their stated σ."""
    poses, deviations = np.full((2, robots, 4), np.nan)
    if placed := list(chart.fixes):
        *position, w, i, j, k = chart.compute_poses()[0].T
        yaw = np.arctan2(2 * (w * k + i * j), 1 - 2 * (j * j + k * k))
        poses[placed] = np.column_stack([*position, yaw])
        triangles = np.array([fix.covariance for fix in chart.fixes.values()])
        deviations[placed] = np.sqrt(triangles[:, np.diag(TRIANGLE)])
    return poses, deviations


def read_levels(chart: Chart, robots: int) -> FloatArray:
    """Return one tick's horizontal, vertical and heading protection levels (robots, 3)."""
    levels = np.full((robots, 3), np.nan)
    for robot, fix in chart.fixes.items():
        levels[robot] = fix.protection or np.nan
    return levels


def split_errors(errors: FloatArray) -> FloatArray:
    """Return the sizes (..., 3) of `errors` that the three protection levels bound."""
    x, y, z, yaw = np.moveaxis(errors, -1, 0)
    return np.abs(np.stack([np.hypot(x, y), z, yaw], axis=-1))


def align_poses(poses: FloatArray, onto: FloatArray) -> FloatArray:
    """Move each tick's `poses` by the rotation about z and the shift that fit `onto` best.

    A tick with fewer than two robots in both becomes NaN, since one position fits any other.
    """
    common = np.isfinite(poses + onto)[..., :1]
    counts = common.sum(axis=1, keepdims=True)
    source, target = (
        np.sum(side[..., :3], 1, where=common, keepdims=True) / np.where(counts > 1, counts, np.nan)
        for side in (poses, onto)
    )
    arms, wanted = poses[..., :3] - source, onto[..., :3] - target
    products = (arms[..., 0] - 1j * arms[..., 1]) * (wanted[..., 0] + 1j * wanted[..., 1])
    turns = np.angle(np.sum(products, axis=1, where=common[..., 0], keepdims=True))
    return np.dstack([target + turn_about_z(arms, turns), poses[..., 3] + turns])


def subtract_poses(poses: FloatArray, truth: FloatArray) -> FloatArray:
    """Return the errors of `poses`, with those of the yaw within half a turn."""
    errors = poses - truth
    errors[..., 3] -= math.tau * np.round(errors[..., 3] / math.tau)
    return errors


def measure_aligned(poses: FloatArray, truth: FloatArray) -> FloatArray:
    """Return the errors after alignment. They have the axes of `poses`, as their covariances do."""
    return subtract_poses(poses, align_poses(truth, poses))


def compute_rms(numbers: FloatArray) -> float:
    """Return the root mean square of the `numbers` that are not NaN; NaN if there is none."""
    known = numbers[~np.isnan(numbers)]
    return math.sqrt(np.mean(known**2)) if known.size else math.nan
