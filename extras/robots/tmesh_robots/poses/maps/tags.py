"""Turns the seen pose of a landmark into three points, with which it links two authors by itself.

A *tag* is a landmark, or an agent that is no author, whose whole pose several authors see. It gets
two further nodes, at the tips of its x and y axes. These never appear in the map.
"""

import dataclasses

import numpy as np

from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.recipe import RECIPE
from tmesh_robots.poses.maps.survey import MapSurvey


def add_axes(survey: MapSurvey) -> MapSurvey:
    """Append the tips of the tags' axes to the nodes, and two sightings for each seen tag."""
    authors, targets = survey.ends
    posed = survey.posed & ~survey.oriented & survey.precise & survey.binding
    angles = survey.orientation_noise[authors]
    posed &= angles * angles <= RECIPE.max_turn_variance
    observers = np.bincount(targets, posed)[targets]
    posed &= observers > 1
    if not posed.any():
        return survey
    rows, ranks = survey.rank_sightings(posed, observers)
    rows = rows[ranks < RECIPE.max_tags]
    tags, indices = np.unique(targets[rows], return_inverse=True)

    # All observers must use the same length. At this one, the orientation's noise outweighs that of
    # the point. A precise orientation would make it so long that other noise grows with it.
    metres = np.sqrt(survey.compute_median(survey.peaks, survey.binding))
    length = 2 * metres / max(survey.compute_median(angles, survey.binding), 0.01)
    axes = length * np.eye(3)[:, :2].repeat(len(rows), axis=1)
    tips = survey.named + np.append(2 * indices, 2 * indices + 1)
    rows = np.tile(rows, 2)
    points = survey.points[:, rows] + motions.rotate(survey.orientations[:, rows], axes)

    count, keys = len(authors), [*survey.keys, *(survey.keys[tag] for tag in tags.repeat(2))]
    longer = dataclasses.replace(survey.select(np.append(np.arange(count), rows)), keys=keys)
    longer.ends[1, count:], longer.points[:, count:], longer.posed[count:] = tips, points, False
    longer.ranges[count:] = np.sqrt(motions.dot(points, points))
    longer.extra_noise[count:] = np.sqrt(survey.peaks[rows] + np.square(length * angles[rows]))
    return longer
