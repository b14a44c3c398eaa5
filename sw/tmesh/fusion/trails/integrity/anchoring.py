"""Chooses the map's frame: that of the robots' positions if these fix it, or an arbitrary one."""

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import MAX_POINT_UNITS, TrailSurvey
from tmesh.fusion.trails.graph.poses import HypothesisPoses, turn_points
from tmesh.fusion.trails.graph.window import DEGREE, NEVER, find_median
from tmesh.fusion.trails.integrity.outliers import SheafCheck
from tmesh.fusion.trails.messages.report import MILLI
from tmesh.fusion.trails.recipe import TrailRecipe

#: A receiver's errors last, so all its positions together count as this many. RELAX assumes the
#: same when it gives a link a constant error of half a deviation.
INDEPENDENT_POSITIONS = 4


def is_anchored(
    survey: TrailSurvey, check: SheafCheck, poses: HypothesisPoses, recipe: TrailRecipe
) -> bool:
    """Tell whether the positions and anchors would fix the map's heading without any f robots."""
    authors, sums = _sum_moments(survey, check.kept, poses)
    has_z = survey.paths.grounded[survey.paths.frame] or survey.known.anchors.any()
    if np.count_nonzero(has_z | ~survey.paths.rovers[authors]) <= survey.faults:
        return False
    radians = recipe.limit_degrees * DEGREE
    return _find_least_moment(sums, survey.faults) * radians * radians >= 1


def is_steerable(survey: TrailSurvey, poses: HypothesisPoses, recipe: TrailRecipe) -> bool:
    """Tell whether f robots could turn a tracked map, since the others' positions hardly resist."""
    authors, sums = _sum_moments(survey, np.ones_like(survey.firm), poses)
    if len(authors) <= survey.faults:
        return False  # slow receivers take turns, and `survey_tracks` has counted them all
    least, whole = (_find_least_moment(sums, faults) for faults in (survey.faults, 0))
    radians = recipe.limit_degrees * DEGREE
    return least < recipe.min_leverage * whole and least * radians * radians < 1


def _sum_moments(
    survey: TrailSurvey, kept: BoolArray, poses: HypothesisPoses
) -> tuple[IntArray, FloatArray]:
    """Return the robots that measure the frame, and their sums for `_find_least_moment`."""
    rows, links = survey.rows, survey.link_of_row
    eastings = (rows.ends[0] == survey.paths.frame) & (rows.normals[0] != 0)
    counted = kept[links] & (eastings | survey.known.anchors[rows.ends[1]])
    rows, links = rows.select(counted), links[counted]
    robots, nodes = survey.ends[links, 0], rows.ends[1]  # a receiver or an anchor is the lever
    weights = INDEPENDENT_POSITIONS / (rows.variances * np.bincount(links)[links])
    points = turn_points(rows.points[:, 1].T[..., None], poses.angles[nodes, :1])[..., 0]
    x, y, _ = (points + poses.places[nodes, :, 0]).T
    authors, terms = np.unique(robots), (1, x, y, x * x + y * y)
    return authors, np.array([np.bincount(robots, weights * z)[authors] for z in terms])


def _find_least_moment(sums: FloatArray, faults: int) -> float:
    """Return the least moment of inertia that the robots' points have without those of f robots.

    `sums` (4, robots) has the weighted sums of 1, x, y and x² + y². Liars could turn the map about
    any robot, so each one's centre serves as a pivot, and the f greatest moments about it go.
    """
    mass, x, y, squares = sums
    u, v = (sums[1:3] / mass)[..., None]
    moments = squares - 2 * (u * x + v * y) + mass * (u * u + v * v)
    staying = np.argsort(moments, kind="stable")[:, : len(mass) - faults]
    mass, x, y, squares = sum_all(sums[:, staying])
    return float((squares - (x * x + y * y) / mass).min())


def change_frame(
    survey: TrailSurvey, members: BoolArray, poses: HypothesisPoses, anchored: bool
) -> HypothesisPoses:
    """Express all hypotheses in the first one's shared frame, or else about its members' median."""
    origin, angle = find_median(poses.places[members, :, 0]), 0
    if anchored:
        origin, angle = poses.places[survey.paths.frame, :, 0], poses.angles[survey.paths.frame, 0]
    return poses.move_into(origin[:, None], np.array([angle]))


def list_spoofed(
    survey: TrailSurvey, check: SheafCheck, poses: HypothesisPoses, located: BoolArray
) -> tuple[int, ...]:
    """List the agents of the group whose positions contradict the map."""
    paths, edges = survey.paths, survey.ends[:, 1] == survey.paths.frame
    if survey.known.since[paths.frame] == NEVER:  # no position was judged
        return ()
    spoofed = survey.count_links(edges & ~check.holds) > 0
    # Positions beyond the core's range have no edge. They are true if the robot is there too.
    for robot in np.flatnonzero((located & (survey.count_links(edges) == 0))[: paths.robots]):
        for keyframe, *position in paths.reports[robot].positions[-1:]:
            miss = np.abs((position - survey.origin) / MILLI - poses.places[robot, :, 0])
            miss[2] *= not (paths.rovers[robot] or paths.grounded[paths.frame])
            slack = paths.ways[robot, keyframe:].sum() + 3 * paths.noise.position[robot]
            spoofed[robot] = miss.max() > slack + MAX_POINT_UNITS * survey.unit / 4
    return tuple(paths.name_robots(spoofed & check.group))
