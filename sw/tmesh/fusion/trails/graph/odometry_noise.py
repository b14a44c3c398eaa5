"""The variance that the odometry adds to a residual.

A rigid trail has the true pose at one *reference* keyframe, and errs more with the distance from
there. `references` (2, m) has that keyframe for both ends of each residual.
"""

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned.helpers import to_plain
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import FactorGraph
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.residuals import Residuals
from tmesh.fusion.trails.graph.window import Window
from tmesh.support.compiled import compiled


def add_drift(
    window: Window, residuals: Residuals, references: IntArray | None = None
) -> Residuals:
    """Add to each residual's variance the drift of both odometries, by default until now."""
    ends, keyframes, points, normals = map(to_plain, residuals[:4])
    spans = ends, keyframes, to_plain(window.newest[ends] if references is None else references)
    variances = residuals.variances.copy()
    _sum_drift(spans, (window.points, window.drift, window.yaw_drift), points, normals, variances)
    return residuals._replace(variances=variances)


def get_scale_sigmas(graph: FactorGraph, params: GraphParams) -> FloatArray:
    """Return the σ of each node's scale. The filter has corrected those of known nodes."""
    sigmas = np.zeros(graph.window.nodes)
    sigmas[: graph.window.robots] = np.minimum(graph.window.noise.scale, params.max_scale_error)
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
    if not graph.window.noise.scale.any():
        return residuals
    least = estimate_stretches(graph, residuals, bodies, params) / 3
    return residuals._replace(variances=np.maximum(residuals.variances, least))


@compiled
def _sum_drift(
    spans: tuple[IntArray, IntArray, IntArray],
    tracks: tuple[FloatArray, FloatArray, FloatArray],
    points: FloatArray,
    normals: FloatArray,
    variances: FloatArray,
) -> None:
    (ends, keyframes, references), (track, drift, yaw_drift) = spans, tracks
    for k in range(len(variances)):
        for side in range(2):
            node, now, then = ends[side, k], keyframes[side, k], references[side, k]
            # The heading's error arises all along the path, so it rotates a point about the middle.
            x = points[0, side, k] - (track[0, node, now] + track[0, node, then]) / 2
            y = points[1, side, k] - (track[1, node, now] + track[1, node, then]) / 2
            square = (x * x + y * y) / 2
            if side == 0 and (normals[0, k] or normals[1, k] or normals[2, k]):
                across = normals[0, k] * y - normals[1, k] * x
                square = across * across
            rotated = (yaw_drift[node, then] - yaw_drift[node, now]) * square
            variances[k] += drift[node, then] - drift[node, now] + rotated
