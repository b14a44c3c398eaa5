"""Builds the inputs of single steps of a map's fusion."""

import numpy as np

import tmesh
from tests.sw.fusion.builders import to_poses
from tmesh import Sensor, Sightings
from tmesh_robots.poses.core import PoseCore
from tmesh_robots.poses.maps.gluing import Layout
from tmesh_robots.poses.maps.survey import MapSurvey
from tmesh_robots.poses.maps.view import round_sightings

#: It errs by 1/8 m along every axis and at any distance, which keeps the variances exact.
ROUND = Sensor(metres=0.125, range_share=0, bearing_degrees=0)


def open_core(config="ecpix5-map"):
    return PoseCore(tmesh.open_core("model", config))


def make_survey(views, faults=0):
    """Tabulate a list of `Sightings`. A plain dict gets the sensor `ROUND`."""
    stated = [view if isinstance(view, Sightings) else Sightings(view, ROUND) for view in views]
    return MapSurvey.from_views(dict(enumerate(map(round_sightings, stated))), faults)


def make_layout(views, poses, unplaced=()):
    """Put the authors of `views` at `poses`, and keep every sighting of the placed ones."""
    layout = Layout(make_survey(views), ~np.isin(range(len(views)), unplaced))
    layout.set_authors(to_poses(poses))
    layout.kept = layout.active.copy()
    return layout


def list_sightings(survey, mask=slice(None)):
    """List the author and the key of the sightings in `mask`."""
    return [(author, survey.keys[node]) for author, node in survey.ends.T[mask].tolist()]
