"""Lightens the bodies along z. Level ranges hardly resist there, so heights would settle slowly."""

import dataclasses

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_robots.poses.trails.graph.ranks import find_median
from tmesh_robots.poses.trails.graph.residuals import Residuals
from tmesh_robots.poses.trails.solver.logarithms import to_logarithm
from tmesh_robots.poses.trails.solver.parameters import SolverParams
from tmesh_robots.poses.trails.solver.rounded import FRACTION, Rounded
from tmesh_robots.relax.commands import BIAS, OCTAVE, OFF, UNIT_NORMAL, Framework, Z

#: All hypotheses share the masses. Those with this stride give the typical slope of a range.
_STRIDE = 3


def balance_masses(
    rounded: Rounded,
    residuals: Residuals,
    ends: IntArray,
    coordinates: IntArray,
    params: SolverParams,
) -> Framework:
    """Return the framework with masses along z that suit the `coordinates`, with room to climb."""
    heights = (coordinates[:, Z, ::_STRIDE] / FRACTION - rounded.centres[:, Z, None]) * rounded.unit
    a, b = residuals.points[Z, ..., None] + heights[ends.T]
    rises = find_median(np.square(a - b).T) + np.square(params.scatter_metres)
    # A range's stiffness along z is its squared slope.
    slopes = params.vertical_mass * rises / (np.square(residuals.lengths) + residuals.variances)
    shares = np.where(residuals.planar, np.abs(residuals.normals[Z]), slopes)
    masses = np.bincount(ends.ravel(), (1 / residuals.variances).repeat(2))
    vertical = np.bincount(ends.ravel(), (shares / residuals.variances).repeat(2))
    bodies = rounded.framework.bodies.copy()
    mobility = bodies["mobility"]
    gains = to_logarithm(masses / np.clip(vertical, masses / UNIT_NORMAL**2, masses))
    mobility[:, Z] += gains * (mobility[:, Z] > OFF)
    # A range moves z and the bias at once. If both were light, they would overshoot.
    mobility[:, BIAS] = np.maximum(mobility[:, BIAS] - np.minimum(gains, OCTAVE), OFF)
    return dataclasses.replace(rounded.framework, bodies=bodies)
