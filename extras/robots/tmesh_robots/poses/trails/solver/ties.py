"""The residuals that make two bodies agree on a pose: a joint of a trail, or a prior."""

from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.residuals import RESIDUAL, TIE, Residuals
from tmesh_robots.poses.trails.graph.scales import MAX_POINT_UNITS
from tmesh_robots.relax.commands import X, Y, Z


def tie_bodies(
    graph: FactorGraph, ends: IntArray, pivots: FloatArray, variances: FloatArray
) -> Residuals:
    """Return the residuals that make both `ends` (m, 2) agree on a pose, axis after axis.

    The pose has `variances` (m, 3) along x and y, along z, and about `pivots` (m, 3). Two residuals
    hold y at the ends of a lever, which also holds the heading. The others hold x and z.
    """
    bound = MAX_POINT_UNITS * graph.unit
    table = np.zeros((4 - graph.window.flat, len(ends)), RESIDUAL)
    longest = min(max(graph.length, graph.sigma), bound / 2)
    _fill_ties(ends, pivots, variances, (longest, bound), table)
    return Residuals(table.ravel())


@compiled
def _fill_ties(
    ends: IntArray, pivots: FloatArray, variances: FloatArray, limits: tuple[float, ...], ties: Any
) -> None:
    longest, bound = limits
    for n in range(len(ends)):
        level, vertical, yaw = variances[n, 0], variances[n, 1], variances[n, 2]
        lever = np.sqrt(level / max(yaw, level / (longest * longest)))
        forms = (X, 0.0, level), (Y, lever, 2 * level), (Y, -lever, 2 * level), (Z, 0.0, vertical)
        for k in range(len(ties)):
            tie, (normal, shift, variance) = ties[k, n], forms[k]
            tie.source, tie.normal[normal], tie.variance = TIE, 1, variance
            tie.ends[0], tie.ends[1] = ends[n, 0], ends[n, 1]
            for axis in range(3):
                point = min(max(pivots[n, axis] + shift * (axis == X), -bound), bound)
                tie.points[0, axis] = tie.points[1, axis] = point
