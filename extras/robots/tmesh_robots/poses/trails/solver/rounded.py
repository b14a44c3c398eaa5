"""Converts between poses and losses on the host, and the integers of one framework."""

import dataclasses

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.compiled import compiled
from tmesh_robots.poses.trails.graph.poses import rotate, round_angle, subtract_states, to_headings
from tmesh_robots.poses.trails.solver.parameters import Phase
from tmesh_robots.relax import commands as relax
from tmesh_robots.relax.commands import BIAS, COORDINATES, HEADING, HYPOTHESES, Framework, X, Y, Z
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS

#: The steps of a coordinate in one unit of the rows.
FRACTION = 1 << relax.FRACTION_BITS

_MAX_COORDINATE = (1 << (relax.PLACE_BITS - 1)) - 1
_HEADING_SHIFT = relax.HEADING_BITS - ANGLE_BITS


@dataclasses.dataclass(frozen=True)
class Rounded:
    """A framework, and what is needed to read its results."""

    framework: Framework
    centres: FloatArray  #: (bodies, 3): each body's origin in its node's frame, in units
    levers: FloatArray  #: each body's root mean square lever about z, in σ of its rows
    edges: IntArray  #: of each link
    unit: float  #: of the rows, in metres

    def to_coordinates(self, poses: FloatArray, nodes: IntArray, spare: int = 0) -> IntArray:
        """Round the `poses` of the bodies' `nodes` to RELAX's operand, with `spare` zeros after."""
        coordinates = np.zeros((len(nodes) + spare, COORDINATES, HYPOTHESES), np.int64)
        _round_poses(to_plain(poses), nodes, self.centres, self.unit, coordinates)
        return coordinates

    def to_poses(self, coordinates: IntArray) -> FloatArray:
        """Read the `coordinates` of the first bodies."""
        return _read_poses(to_plain(coordinates), self.centres, self.unit)

    def add_changes(
        self, states: FloatArray, nodes: IntArray, start: IntArray, end: IntArray
    ) -> FloatArray:
        """Move the `states` of `nodes` as the first bodies have moved, and return those changes.

        Only the change counts, so that a node beyond the core's range keeps its position.
        """
        changes = subtract_states(*(self.to_poses(each[: len(nodes)]) for each in (end, start)))
        states[nodes, :COORDINATES] += changes
        return changes

    def average_losses(self, sums: IntArray, count: int, phase: Phase) -> FloatArray:
        """Turn the `sums` of a phase's last sweep into the mean losses of `count` edges."""
        is_measured = self.edges < count  # the others are joints or priors
        edges, width = self.edges[is_measured], sums.shape[1]
        rows = np.bincount(edges, self.framework.links["rows"][is_measured], count)
        cells = (edges[:, None] * width + np.arange(width)).ravel()
        totals = np.bincount(cells, sums[is_measured.nonzero()].ravel(), count * width)
        means = totals.reshape(count, width) / np.maximum(rows, 1)[:, None]
        return np.asarray(means * (phase.full_loss / relax.FULL_LOSS))


@compiled
def _round_poses(
    poses: FloatArray, nodes: IntArray, centres: FloatArray, unit: float, coordinates: IntArray
) -> None:
    for body in range(len(nodes)):
        pose, centre = poses[nodes[body]], centres[body]
        for h in range(HYPOTHESES):
            angle = round_angle(pose[HEADING, h])
            cos, sin = to_headings(angle)
            x, y = rotate(cos, sin, centre[X] * unit, centre[Y] * unit)
            for axis, shift in (X, x), (Y, y), (Z, centre[Z] * unit), (BIAS, 0.0):
                steps = np.rint((pose[axis, h] + shift) * (FRACTION / unit))
                coordinates[body, axis, h] = min(max(steps, -_MAX_COORDINATE), _MAX_COORDINATE)
            # The core truncates a heading, so it starts in the middle of its step.
            coordinates[body, HEADING, h] = (2 * angle + 1) << (_HEADING_SHIFT - 1)


@compiled
def _read_poses(coordinates: IntArray, centres: FloatArray, unit: float) -> FloatArray:
    poses, step = np.empty((len(coordinates), COORDINATES, HYPOTHESES)), unit / FRACTION
    for n in range(len(coordinates)):
        own, pose, centre = coordinates[n], poses[n], centres[n]
        for h in range(HYPOTHESES):
            pose[HEADING, h] = angle = own[HEADING, h] >> _HEADING_SHIFT
            cos, sin = to_headings(angle)
            x, y = rotate(cos, sin, centre[X] * unit, centre[Y] * unit)
            for axis, shift in (X, x), (Y, y), (Z, centre[Z] * unit), (BIAS, 0.0):
                pose[axis, h] = own[axis, h] * step - shift
    return poses
