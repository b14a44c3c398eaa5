"""Chooses the map's frame: that of GPS and anchors if these fix it, or an arbitrary one."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh_robots.poses.trails.graph.factor_graph import FactorGraph
from tmesh_robots.poses.trails.graph.poses import XYZ, move_into
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import locate_ends
from tmesh_robots.poses.trails.graph.scales import MAX_POINT_UNITS
from tmesh_robots.poses.trails.graph.window import DEGREE, NEVER
from tmesh_robots.poses.trails.integrity.estimate import SwarmEstimate
from tmesh_robots.poses.trails.integrity.parameters import IntegrityParams
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.relax.commands import COORDINATES, X, Z

#: A receiver's errors last, so all its positions together count as this many. RELAX assumes the
#: same when it gives an edge a constant error of σ/2.
INDEPENDENT_POSITIONS = 4


def is_anchored(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray, params: IntegrityParams
) -> bool:
    """Tell whether GPS and anchors would fix the map's heading without any f robots."""
    authors, sums = _sum_moments(graph, kept, poses)
    window, radians = graph.window, params.limit_degrees * DEGREE
    has_z = window.grounded[window.frame] or graph.known.anchors.any()
    if np.count_nonzero(has_z | ~window.rovers[authors]) <= window.faults:
        return False
    return _find_least_moment(sums, window.faults) * radians * radians >= 1


def is_steerable(graph: FactorGraph, poses: FloatArray, params: IntegrityParams) -> bool:
    """Tell whether f robots could rotate a tracked map, since the others' GPS hardly resists."""
    authors, sums = _sum_moments(graph, np.ones_like(graph.firm), poses)
    if len(authors) <= graph.window.faults:  # slow receivers take turns, so most must be honest
        return graph.window.receivers <= 2 * graph.window.faults
    least, whole = (_find_least_moment(sums, faults) for faults in (graph.window.faults, 0))
    radians = params.limit_degrees * DEGREE
    return least < params.min_leverage * whole and least * radians * radians < 1


def _sum_moments(
    graph: FactorGraph, kept: BoolArray, poses: FloatArray
) -> tuple[IntArray, FloatArray]:
    """Return the robots that measure the frame, and their sums for `_find_least_moment`."""
    first, second = graph.residuals.ends
    eastings = (first == graph.window.frame) & (graph.residuals.normals[X] != 0)
    counted = graph.residuals_of(kept) & (eastings | graph.known.anchors[second])
    residuals, edges = graph.select(counted)
    robots = graph.ends[edges, 0]
    weights = INDEPENDENT_POSITIONS / (residuals.variances * np.bincount(edges)[edges])
    x, y, _ = locate_ends(residuals, poses)[1].T  # the receiver or the anchor is the lever
    authors, terms = np.unique(robots), (1, x, y, x * x + y * y)
    return authors, np.array([np.bincount(robots, weights * z)[authors] for z in terms])


def _find_least_moment(sums: FloatArray, faults: int) -> float:
    """Return the least moment of inertia that the robots' points have without those of f robots.

    `sums` (4, robots) has the weighted sums of 1, x, y and x² + y². Liars could rotate the map
    about any robot. So each one's centre serves as a pivot, and the f greatest moments about it go.
    """
    mass, x, y, squares = sums
    u, v = (sums[1:3] / mass)[..., None]
    moments = squares - 2 * (u * x + v * y) + mass * (u * u + v * v)
    staying = np.argsort(moments, kind="stable")[:, : len(mass) - faults]
    mass, x, y, squares = sum_all(sums[:, staying])
    return float((squares - (x * x + y * y) / mass).min())


def change_frame(
    graph: FactorGraph, members: BoolArray, poses: FloatArray, anchored: bool
) -> FloatArray:
    """Express all hypotheses in hypothesis 0's frame node, or else about its members' median."""
    centre = np.zeros((COORDINATES, 1))
    centre[XYZ] = find_median(poses[members, XYZ, :1])
    return move_into(poses, poses[graph.window.frame, :, :1] if anchored else centre)


def list_spoofed(estimate: SwarmEstimate) -> tuple[int, ...]:
    """List the agents of the group whose GPS contradicts the map."""
    graph, window, fit = estimate.graph, estimate.graph.window, estimate.fit
    if graph.known.since[window.frame] == NEVER:  # no GPS position was judged
        return ()
    edges = graph.ends[:, 1] == window.frame
    spoofed = graph.count_edges(edges & ~fit.inliers) > 0
    # Positions beyond the core's range have no edge. They are true if the robot is there too.
    unjudged = estimate.grants.has_position & window.is_robot & (graph.count_edges(edges) == 0)
    for robot in np.flatnonzero(unjudged):
        for keyframe, *position in window.reports[robot].positions[-1:]:
            miss = np.abs((position - graph.origin) / MILLI - estimate.poses[robot, XYZ, 0])
            miss[Z] *= not (window.rovers[robot] or window.grounded[window.frame])
            slack = window.travelled[robot, keyframe:].sum() + 3 * window.noise["position"][robot]
            spoofed[robot] = miss.max() > slack + MAX_POINT_UNITS * graph.unit / 4
    return tuple(window.name_robots(spoofed & fit.group))
