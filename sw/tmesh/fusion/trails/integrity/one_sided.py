"""Keeps up to f robots from deciding another one's pose by their word alone.

*Hearsay* is a row whose author needs nobody's consent to pull on another robot: a sighting of that
robot, or a measurement of a landmark that has at most 2f witnesses. A range between two robots is
the evidence of both, since each names the other.
"""

import numpy as np

from tmesh.core.isa.relax import HYPOTHESES
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.factor_graph import TrailSurvey
from tmesh.fusion.trails.recipe import TrailRecipe

#: The source of a row that is the robot's own evidence.
_OWN = -1


def mute_hearsay(survey: TrailSurvey) -> BoolArray:
    """Mark the nodes (nodes, h) that each hypothesis silences, so that some escape the liars' pull.

    Each odd hypothesis silences f authors of hearsay: the first of them those with the most weight,
    and the others the next in turn. Every fourth one silences the landmarks with few witnesses.
    """
    rows, paths, links = survey.rows, survey.paths, survey.link_of_row
    is_hearsay = np.where(survey.ends[links, 1] < paths.robots, rows.planar, ~survey.firm[links])
    authors = rows.find_authors(paths.robots)
    weights = np.bincount(authors, is_hearsay / rows.variances, paths.nodes)
    loudest = np.argsort(-weights, kind="stable")[: np.count_nonzero(weights)]
    muted = np.zeros((paths.nodes, HYPOTHESES), np.bool_)
    if survey.faults and len(loudest):
        groups = np.arange(len(loudest)) // survey.faults
        muted[loudest, 1::2] = groups[:, None] == np.arange(HYPOTHESES // 2) % (groups[-1] + 1)
        muted[survey.ends[~survey.firm, 1], 2::4] = True
    return muted


def mark_hearsay(
    survey: TrailSurvey, kept: BoolArray, faults: int, recipe: TrailRecipe
) -> tuple[BoolArray, BoolArray]:
    """Mark the robots whose place rests on the word of `faults` others, and likewise the headings.

    A heading needs `kept` rows at points that lie apart. Without a heading, a place needs rows at
    the newest point: a sighting, or the ranges of three links.
    """
    rows, paths = survey.rows, survey.paths
    sources = _find_sources(survey, kept)
    counted = kept[survey.link_of_row] & (rows.ends < paths.robots) & (rows.ends[0] != paths.floor)
    least = np.square(recipe.min_lever * survey.deviation)
    places, headings = np.zeros((2, paths.nodes), np.bool_)
    if np.count_nonzero(survey.group[: paths.robots]) == 1:  # a lone robot has only its own word
        return places, headings
    entries = np.flatnonzero(counted)  # an entry is one end of a row
    entries = entries[np.argsort(rows.ends.take(entries), kind="stable")]
    robots, planar = rows.ends.take(entries), rows.planar
    for robot in np.unique(robots[sources.take(entries) != _OWN]).tolist():
        chosen = entries[slice(*np.searchsorted(robots, [robot, robot + 1]))]
        chosen = chosen[sources.take(chosen) != robot]
        x, y = rows.points[0].take(chosen), rows.points[1].take(chosen)
        left, centre, variance = _remove_sources(sources.take(chosen), x, y, faults)
        if variance < least:
            indices = chosen[left] % len(planar)
            is_fixed = planar[indices].any() or len(np.unique(survey.link_of_row[indices])) >= 3
            is_near = 4 * centre < np.square(recipe.limit_metres)  # a half turn doubles the way
            places[robot], headings[robot] = not (is_fixed and is_near), True
    return places, headings


def _find_sources(survey: TrailSurvey, kept: BoolArray) -> IntArray:
    """Return for both ends (2, m) of each row the robot on whose word it rests, or `_OWN`.

    A landmark that at most f others hold rests on the first of them. One that no other robot
    holds rests on the robot itself, and tells it nothing.
    """
    rows, robots = survey.rows, survey.paths.robots
    holders: dict[int, list[int]] = {}
    links = np.flatnonzero(kept & (survey.ends[:, 1] >= robots))
    for robot, landmark in survey.ends[links].tolist():
        holders.setdefault(landmark, []).append(robot)
    by_link = np.full(len(kept), _OWN)
    for link, (robot, landmark) in zip(links, survey.ends[links].tolist(), strict=True):
        if (
            len(group := holders[landmark]) <= survey.faults + 1
            and not survey.known.nodes[landmark]
        ):
            by_link[link] = next((other for other in group if other != robot), robot)
    sources = np.tile(by_link[survey.link_of_row], (2, 1))
    is_seen = rows.planar & (rows.ends < robots).all(axis=0)
    sources[1, is_seen] = rows.ends[0, is_seen]
    return sources


def _remove_sources(
    sources: IntArray, x: FloatArray, y: FloatArray, faults: int
) -> tuple[BoolArray, float, float]:
    """Remove the f `sources` that spread the points most. Each source has the same weight.

    Returns which points are left, the squared length of their centre, and their variance.
    """
    names, index, counts = np.unique(sources, return_inverse=True, return_counts=True)
    means = np.array([np.bincount(index, z, len(names)) for z in (x, y, x * x + y * y)]) / counts
    left = np.ones(len(names), np.bool_)
    if np.count_nonzero(names != _OWN) <= faults:
        left = names == _OWN
    else:
        for others in range(len(names) - 1, len(names) - 1 - faults, -1):
            u, v, squares = sum_all(means * left)[:, None] - means
            moments = np.where(left & (names != _OWN), squares - (u * u + v * v) / others, np.inf)
            left[np.argmin(moments)] = False
    if not left.any():
        return left[index], 0.0, 0.0
    u, v, squares = sum_all(means * left) / np.count_nonzero(left)
    return left[index], u * u + v * v, squares - (u * u + v * v)
