"""Lightens the bodies along z. Level ranges hardly resist there, so heights would settle slowly."""

import dataclasses
from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.relax.commands import BIAS, OCTAVE, OFF, UNIT_NORMAL, Framework, Z
from tmesh.poses.trails.graph.ranks import sort_columns
from tmesh.poses.trails.graph.residuals import RANGE, Residuals
from tmesh.poses.trails.solver.logarithms import to_logarithm
from tmesh.poses.trails.solver.parameters import SolverParams
from tmesh.poses.trails.solver.rounded import FRACTION, Rounded
from tmesh.support.compiled import compiled

#: All hypotheses share the masses. Those with this stride give the typical slope of a range.
_STRIDE = 3

#: The residuals whose medians are found side by side.
_CHUNK = 64


def balance_masses(
    rounded: Rounded,
    residuals: Residuals,
    ends: IntArray,
    coordinates: IntArray,
    params: SolverParams,
) -> Framework:
    """Return the framework with masses along z that suit the `coordinates`, with room to climb."""
    heights = (coordinates[:, Z, ::_STRIDE] / FRACTION - rounded.centres[:, Z, None]) * rounded.unit
    room, factor = float(params.scatter_metres * params.scatter_metres), float(params.vertical_mass)
    masses, vertical = _sum_stiffness(residuals.table, ends, heights, room, factor)
    bodies = rounded.framework.bodies.copy()
    mobility = bodies["mobility"]
    gains = to_logarithm(masses / np.clip(vertical, masses / UNIT_NORMAL**2, masses))
    mobility[:, Z] += gains * (mobility[:, Z] > OFF)
    # A range moves z and the bias at once. If both were light, they would overshoot.
    mobility[:, BIAS] = np.maximum(mobility[:, BIAS] - np.minimum(gains, OCTAVE), OFF)
    return dataclasses.replace(rounded.framework, bodies=bodies)


@compiled
def _sum_stiffness(
    residuals: Any, ends: IntArray, heights: FloatArray, room: float, factor: float
) -> tuple[FloatArray, FloatArray]:
    """Return each body's whole stiffness, and that along z. A range's is its squared slope."""
    masses, vertical = np.zeros(len(heights)), np.zeros(len(heights))
    rises = np.zeros((heights.shape[1], _CHUNK))
    for first in range(0, len(residuals), _CHUNK):
        count = min(_CHUNK, len(residuals) - first)
        for n in range(count):
            points, i, j = residuals[first + n].points, ends[first + n, 0], ends[first + n, 1]
            for h in range(len(rises)):
                rise = points[0, Z] + heights[i, h] - (points[1, Z] + heights[j, h])
                rises[h, n] = rise * rise
        sort_columns(rises)
        for n in range(count):
            own = residuals[first + n]
            slope = (
                factor
                * (rises[(len(rises) - 1) // 2, n] + room)
                / (own.length * own.length + own.variance)
            )
            share = slope if own.source == RANGE else abs(own.normal[Z])
            for side in range(2):
                masses[ends[first + n, side]] += 1 / own.variance
                vertical[ends[first + n, side]] += share / own.variance
    return masses, vertical
