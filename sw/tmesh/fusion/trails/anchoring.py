"""Chooses the map's frame: that of the robots' positions if these fix it, or an arbitrary one."""

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS
from tmesh.core.numeric import BoolArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.bodies import HypothesisPoses, turn_points
from tmesh.fusion.trails.paths import DEGREE, find_median
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.search import SheafCheck
from tmesh.fusion.trails.survey import TrailSurvey

#: A receiver's errors last, so all its positions together count as this many. RELAX assumes the
#: same when it gives a link a constant error of half a deviation.
INDEPENDENT_POSITIONS = 4


def is_anchored(
    survey: TrailSurvey, check: SheafCheck, poses: HypothesisPoses, recipe: TrailRecipe
) -> bool:
    """Tell whether the positions that hold would fix the map's heading without any f of them."""
    if survey.count_links(check.kept)[survey.paths.frame] <= survey.faults:
        return False
    rows = survey.rows
    eastings = (rows.ends[0] == survey.paths.frame) & (rows.normals[0] != 0)
    rows = rows.select(check.kept[survey.link_of_row] & eastings)
    robots = rows.ends[1]
    weights = INDEPENDENT_POSITIONS / (rows.variances * np.bincount(robots)[robots])
    points = turn_points(rows.points[:, 1].T[..., None], poses.angles[robots, :1])[..., 0]
    x, y, _ = (points + poses.places[robots, :, 0]).T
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
    places = turn_points(poses.places - origin[:, None], np.full_like(poses.angles, -angle))
    return HypothesisPoses(places, (poses.angles - angle) % (1 << ANGLE_BITS), poses.biases)


def list_spoofed(survey: TrailSurvey, check: SheafCheck) -> tuple[int, ...]:
    """List the agents of the group whose positions do not hold, or lay too far off to count."""
    paths = survey.paths
    holding = survey.count_links(check.holds & (survey.ends[:, 1] == paths.frame))
    return tuple(
        agent
        for robot, (agent, report) in enumerate(zip(paths.agents, paths.reports, strict=True))
        if len(report.positions) and check.group[robot] and not holding[robot]
    )
