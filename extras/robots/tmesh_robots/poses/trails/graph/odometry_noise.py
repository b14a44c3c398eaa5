"""The variance that the odometry adds to a residual.

A rigid trail has the true pose at one *reference* keyframe, and errs more with the distance from
there. `references` (2, m) has that keyframe for both ends of each residual.
"""

from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.residuals import RANGE, Residuals
from tmesh_robots.poses.trails.graph.tables import join_tables
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.relax.commands import X, Y


def add_drift(
    window: Window, residuals: Residuals, references: IntArray | None = None
) -> Residuals:
    """Add to each residual's variance the drift of both odometries, by default until now."""
    table = join_tables(residuals.table)
    references = window.newest[table["ends"]] if references is None else to_plain(references.T)
    add_drift_in_place(table, references, window.keyframes)
    return Residuals(table)


def get_scale_sigmas(graph: FactorGraph, params: GraphParams) -> FloatArray:
    """Return the σ of each node's scale. The filter has corrected those of known nodes."""
    sigmas = np.zeros(graph.window.nodes)
    sigmas[: graph.window.robots] = np.minimum(graph.window.noise["scale"], params.max_scale_error)
    return sigmas * ~graph.known.nodes


def estimate_stretches(
    graph: FactorGraph, residuals: Residuals, bodies: IntArray, params: GraphParams
) -> FloatArray:
    """Return the mean square by which unknown scales move each residual's ends.

    A wrong scale stretches each of the rigid `bodies` (2, m) about its centre.
    """
    ends, points = residuals.ends, graph.window.points[:, residuals.ends, residuals.keyframes]
    sums = np.array([np.bincount(bodies.ravel(), axis.ravel()) for axis in points])
    chords = points - sums[:, bodies] / np.bincount(bodies.ravel())[bodies]
    return sum_all(sum_all(np.square(get_scale_sigmas(graph, params)[ends] * chords).T))


def add_odometry_noise(
    graph: FactorGraph,
    residuals: Residuals,
    references: IntArray,
    bodies: IntArray,
    params: GraphParams,
) -> Residuals:
    """Add the drift, and raise each variance to that which both scales cause along one axis."""
    residuals = add_drift(graph.window, residuals, references)
    if np.count_nonzero(get_scale_sigmas(graph, params)):
        least = estimate_stretches(graph, residuals, bodies, params) / 3
        residuals.table["variance"] = np.maximum(residuals.variances, least)
    return residuals


@inlined
def sum_drift(residual: Any, keyframes: Any, first: int, second: int) -> float:
    """Return the variance of both ends' drift until their keyframes `first` and `second`."""
    variance = 0.0
    for side in range(2):
        now = keyframes[residual.ends[side], residual.keyframes[side]]
        then = keyframes[residual.ends[side], second if side else first]
        # The heading's error arises all along the path, so it rotates a point about the middle.
        x = residual.points[side, X] - (now.point[X] + then.point[X]) / 2
        y = residual.points[side, Y] - (now.point[Y] + then.point[Y]) / 2
        across = residual.normal[X] * y - residual.normal[Y] * x
        square = across * across if side == 0 and residual.source != RANGE else (x * x + y * y) / 2
        variance += then.drift - now.drift + (then.yaw_drift - now.yaw_drift) * square
    return variance


@compiled
def add_drift_in_place(residuals: Any, references: IntArray, keyframes: Any) -> None:
    """Do `add_drift` for a table of residuals, with `references` (m, 2)."""
    for n in range(len(residuals)):
        residuals[n].variance += sum_drift(
            residuals[n], keyframes, references[n, 0], references[n, 1]
        )
