"""Chooses the map's frame: that of the robots' positions if these fix it, or an arbitrary one."""

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.paths import DEGREE, NEVER, find_median
from tmesh.fusion.trails.poses import HypothesisPoses, turn_points
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.search import SheafCheck
from tmesh.fusion.trails.survey import TrailSurvey

#: A receiver's errors last, so all its positions together count as this many. RELAX assumes the
#: same when it gives a link a constant error of half a deviation.
INDEPENDENT_POSITIONS = 4


def is_anchored(
    survey: TrailSurvey, check: SheafCheck, poses: HypothesisPoses, recipe: TrailRecipe
) -> bool:
    """Tell whether the positions and anchors would fix the map's heading without any f robots."""
    rows, links = survey.rows, survey.link_of_row
    eastings = (rows.ends[0] == survey.paths.frame) & (rows.normals[0] != 0)
    counted = check.kept[links] & (eastings | survey.known.anchors[rows.ends[1]])
    rows, links = rows.select(counted), links[counted]
    robots, nodes = survey.ends[links, 0], rows.ends[1]  # a receiver or an anchor is the lever
    weights = INDEPENDENT_POSITIONS / (rows.variances * np.bincount(links)[links])
    points = turn_points(rows.points[:, 1].T[..., None], poses.angles[nodes, :1])[..., 0]
    x, y, _ = (points + poses.places[nodes, :, 0]).T
    for _ in range(survey.faults + 1):
        if not weights.any():  # the positions had no levers
            return False
        dx, dy = (axis - sum_all(weights * axis) / sum_all(weights) for axis in (x, y))
        moments = np.bincount(robots, weights * (dx * dx + dy * dy)).astype(np.float64)
        weights = weights * (robots != np.argmax(moments))
    radians = recipe.limit_degrees * DEGREE
    return bool(sum_all(moments) * radians * radians >= 1)


def change_frame(
    survey: TrailSurvey, members: BoolArray, poses: HypothesisPoses, anchored: bool
) -> HypothesisPoses:
    """Express all hypotheses in the first one's shared frame, or else about its members' median."""
    origin, angle = find_median(poses.places[members, :, 0]), 0
    if anchored:
        origin, angle = poses.places[survey.paths.frame, :, 0], poses.angles[survey.paths.frame, 0]
    return poses.move_into(origin[:, None], np.array([angle]))


def list_spoofed(survey: TrailSurvey, check: SheafCheck) -> tuple[int, ...]:
    """List the agents of the group whose positions are outliers, or lay too far off to count."""
    paths = survey.paths
    if survey.known.since[paths.frame] == NEVER:  # no position was judged
        return ()
    holding = survey.count_links(check.holds & (survey.ends[:, 1] == paths.frame))
    return tuple(
        agent
        for robot, (agent, report) in enumerate(zip(paths.agents, paths.reports, strict=True))
        if check.group[robot] and not holding[robot]
        if (report.positions[:, 0] >= paths.firsts[robot]).any()
    )
