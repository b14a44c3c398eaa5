"""Residuals as a table, and their values on the host, for tests that need more than a loss."""

import dataclasses
from typing import Any

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.trails.graph.poses import (
    XYZ,
    rotate,
    rotate_points,
    round_angle,
    round_angles,
    to_headings,
)
from tmesh_robots.poses.trails.graph.tables import define_record, join_tables
from tmesh_robots.poses.trails.messages.report import MILLI
from tmesh_robots.relax.commands import BIAS, HEADING, HYPOTHESES, Table, X, Y, Z

#: The least σ of a measurement in metres, which is the resolution of a report.
MIN_SIGMA = 1 / MILLI

#: All nodes lie below this.
PAIR_BASE = 1 << 16

#: The sorts of residuals. Sightings and positions have one for each axis. Ties hold two bodies.
RANGE, SIGHTING, HEIGHT, POSITION, TIE = 0, 1, 4, 5, 8

#: A residual compares a point a of one node with a point b of another, in metres. A range measures
#: ‖b − a‖. All other sorts are *planar*, and measure b − a along a normal.
RESIDUAL = define_record(
    source=int,  # its sort
    ends=(int, 2),  # the nodes
    keyframes=(int, 2),  # of each node
    points=(float, (2, 3)),  # a and b, each in its node's frame
    normal=(float, 3),  # in the first node's frame; zero for a range
    length=float,  # a range, or the distance of a sighting; otherwise zero
    variance=float,  # without the odometry's drift, until `add_drift`
    time=int,  # of the measurement, in milliseconds
)

#: A node's pose in each hypothesis, in the form that `evaluate_hypotheses` reads.
_FRAME = define_record(**dict.fromkeys(["x", "y", "z", "cos", "sin", "bias"], (float, HYPOTHESES)))


@dataclasses.dataclass(frozen=True, eq=False)
class Residuals:
    """A `table` of `RESIDUAL`, with views of its columns. Their last axis is the residual."""

    table: Table

    ends = property(lambda self: self.table["ends"].T)
    keyframes = property(lambda self: self.table["keyframes"].T)
    points = property(lambda self: self.table["points"].T)  #: (3, 2, m)
    normals = property(lambda self: self.table["normal"].T)
    lengths = property(lambda self: self.table["length"])
    variances = property(lambda self: self.table["variance"])
    times = property(lambda self: self.table["time"])

    @property
    def planar(self) -> BoolArray:
        """Whether each residual has a normal."""
        return np.asarray(self.table["source"] != RANGE)

    def find_authors(self, robots: int) -> IntArray:
        """Return the robot that states each residual. Of a range's two, that is the first."""
        return np.where(self.ends[0] < robots, self.ends[0], self.ends[1])

    def mark_sighted(self, robots: int) -> BoolArray:
        """Mark the residuals in which one robot sights another."""
        return np.asarray(self.planar & (np.maximum(*self.ends) < robots))

    def select(self, marked: BoolArray) -> "Residuals":
        """Return the `marked` residuals."""
        is_whole = np.count_nonzero(marked) == len(self.table)
        return self if is_whole else Residuals(self.table.compress(marked))


def join_residuals(*parts: Residuals) -> Residuals:
    """Return the residuals of all `parts`, in their order."""
    return Residuals(join_tables(*[part.table for part in parts]))


def pair_nodes(first: IntArray, second: IntArray) -> IntArray:
    """Return a number for each pair of nodes, in whichever order: lower × `PAIR_BASE` + higher."""
    return np.minimum(first, second) * PAIR_BASE + np.maximum(first, second)


def locate_ends(residuals: Residuals, poses: FloatArray) -> tuple[FloatArray, ...]:
    """Return both points and the normal (m, 3) of each residual, in hypothesis 0."""
    ends, points = residuals.ends, residuals.points.transpose(1, 2, 0)[..., None]
    angles, origins = round_angles(poses[..., :1])[ends], poses[:, XYZ, 0][ends]
    a, b = (origins[k] + rotate_points(points[k], angles[k])[..., 0] for k in range(2))
    return a, b, rotate_points(residuals.normals.T[..., None], angles[0])[..., 0]


def locate_gradients(residuals: Residuals, poses: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return each point b (m, 3) in hypothesis 0, and the direction in which its residual grows."""
    a, b, normals = locate_ends(residuals, poses)
    distances = np.sqrt(sum_all(np.square(b - a)))[:, None] + 1e-9
    return b, np.where(residuals.planar[:, None], normals, (b - a) / distances)


def evaluate_residuals(residuals: Residuals, poses: FloatArray) -> FloatArray:
    """Return each residual's value in hypothesis 0, in metres. A long range's is negative."""
    a, b, normals = locate_ends(residuals, poses)
    ranges = np.sqrt(sum_all(np.square(b - a))) + np.add(*poses[residuals.ends, BIAS, 0])
    return np.where(residuals.planar, sum_all(normals * (b - a)), ranges - residuals.lengths)


def to_frames(poses: FloatArray) -> Table:
    """Convert `poses` for `evaluate_hypotheses`."""
    frames = np.empty(len(poses), _FRAME)
    _fill_frames(to_plain(poses), frames)
    return frames


@inlined
def to_variance(sigma: float) -> float:
    """Return the variance of a measurement, which is at least that of its rounding."""
    return max(sigma, MIN_SIGMA) * max(sigma, MIN_SIGMA)


@inlined
def evaluate_hypotheses(residual: Any, frames: Any, values: FloatArray) -> None:
    """Write a residual's value in each of the first hypotheses to `values`."""
    i, j, points = frames[residual.ends[0]], frames[residual.ends[1]], residual.points
    ax, ay, bx, by, rise = points[0, X], points[0, Y], points[1, X], points[1, Y], points[1, Z]
    nx, ny, nz, length = residual.normal[X], residual.normal[Y], residual.normal[Z], residual.length
    rise, is_range = rise - points[0, Z], residual.source == RANGE
    for h in range(len(values)):
        (ux, uy), (vx, vy) = rotate(i.cos[h], i.sin[h], ax, ay), rotate(j.cos[h], j.sin[h], bx, by)
        x, y, z = j.x[h] + vx - (i.x[h] + ux), j.y[h] + vy - (i.y[h] + uy), j.z[h] - i.z[h] + rise
        u, v = rotate(i.cos[h], i.sin[h], nx, ny)
        excess = np.sqrt(x * x + y * y + z * z) + (i.bias[h] + j.bias[h]) - length
        values[h] = excess if is_range else u * x + v * y + nz * z


@compiled
def _fill_frames(poses: FloatArray, frames: Any) -> None:
    for n in range(len(poses)):
        frame = frames[n]
        for h in range(poses.shape[2]):
            frame.x[h], frame.y[h], frame.z[h] = poses[n, X, h], poses[n, Y, h], poses[n, Z, h]
            frame.cos[h], frame.sin[h] = to_headings(round_angle(poses[n, HEADING, h]))
            frame.bias[h] = poses[n, BIAS, h]
