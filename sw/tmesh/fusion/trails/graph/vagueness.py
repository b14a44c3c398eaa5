"""Finds the residuals that say nothing. They are always inliers, and let their nodes wander."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.trails.graph.measurements import Rows
from tmesh.fusion.trails.graph.window import Paths
from tmesh.fusion.trails.recipe import TrailRecipe


def mark_vague(
    paths: Paths, rows: Rows, deviations: FloatArray, faults: int, recipe: TrailRecipe
) -> BoolArray:
    """Mark the ranges and sightings whose σ is far above the team's, and above a position's limit.

    That σ includes the biases of both ends, and their drift during a block of keyframes.
    `deviations` has each author's median σ of a measurement.
    """
    noise, robots = paths.noise, np.arange(paths.robots)
    # A bridged jump inflates one step, so each robot's median step counts.
    middles = -1 - (paths.lengths[robots] - 1) // 2
    slip, swerve, ways = (
        recipe.block * np.sort(steps[robots])[robots, middles]
        for steps in (np.diff(paths.slip), np.diff(paths.swerve), paths.ways)
    )
    ways = np.minimum(ways, _find_usual(ways, faults))  # speed alone makes no robot vague
    drifts, biases = np.zeros((2, paths.nodes))
    drifts[robots] = slip + (swerve + np.square(noise.scale)) * ways * ways / 4
    biases[robots] = np.square(noise.bias)
    usual = sum(_find_usual(x, faults) for x in (np.square(deviations), (drifts + biases)[robots]))
    variances = (
        rows.variances + np.add(*drifts[rows.ends]) + np.add(*biases[rows.ends]) * ~rows.planar
    )
    limits = np.maximum(recipe.limit_metres, recipe.limit_share * rows.lengths)
    is_vague = variances > np.maximum(recipe.vague_noise**2 * usual, np.square(limits))
    return np.asarray(is_vague & (rows.ends[0] < paths.robots))


def _find_usual(values: FloatArray, faults: int) -> float:
    """Return the greatest of the robots' `values` but for max(f, 1), and at least their median."""
    skipped = min(max(faults, 1), (len(values) - 1) // 2)
    return float(np.sort(values)[-1 - skipped]) if len(values) else 0.0
