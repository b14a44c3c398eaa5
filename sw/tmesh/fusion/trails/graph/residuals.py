"""Residuals as arrays, and their values on the host, for tests that need more than a loss."""

from typing import NamedTuple

import numpy as np

from tmesh.core.isa.relax import BIAS
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import sum_all
from tmesh.fusion.trails.graph.poses import XYZ, rotate_points, round_angles
from tmesh.fusion.trails.messages.report import MILLI

#: The least σ of a measurement in metres, which is the resolution of a report.
MIN_SIGMA = 1 / MILLI

#: All nodes lie below this.
PAIR_BASE = 1 << 16


class Residuals(NamedTuple):
    """Measurements that each compare a point a of one node with a point b of another, in metres.

    A range residual measures ‖b − a‖. A *planar* one measures b − a along a normal, and stands for
    one axis of a sighting, a height or a GPS position. Each array's last axis is the residual.
    """

    ends: IntArray  #: (2, m): the nodes
    keyframes: IntArray  #: (2, m): of each node
    points: FloatArray  #: (3, 2, m): x, y and z of a and b, each in its node's frame
    normals: FloatArray  #: (3, m): in the first node's frame; zero for a range
    lengths: FloatArray  #: a range, or the distance of a sighting; otherwise zero
    variances: FloatArray  #: without the odometry's drift, until `add_drift`
    times: IntArray  #: of each measurement, in milliseconds

    @property
    def planar(self) -> BoolArray:
        """Whether each residual has a normal."""
        return np.asarray(self.normals.any(axis=0))

    @property
    def sides(self) -> BoolArray:
        """(2, m): whether each end is the higher node, and so the second end of its edge."""
        return self.ends > self.ends[::-1]

    def find_authors(self, robots: int) -> IntArray:
        """Return the robot that states each residual. Of a range's two, that is the first."""
        return np.where(self.ends[0] < robots, self.ends[0], self.ends[1])

    def mark_sighted(self, robots: int) -> BoolArray:
        """Mark the residuals in which one robot sights another."""
        return self.planar & (self.ends < robots).all(axis=0)

    def select(self, marked: BoolArray) -> "Residuals":
        """Return the `marked` residuals."""
        if marked.all():
            return self
        return Residuals._make([array.compress(marked, axis=-1) for array in self])


def join_residuals(*parts: Residuals) -> Residuals:
    """Return the residuals of all `parts`, in their order."""
    arrays = (np.concatenate(each, axis=-1) for each in zip(*parts, strict=True))
    return Residuals(*arrays) if parts[1:] else parts[0]


def pair_nodes(first: IntArray, second: IntArray) -> IntArray:
    """Return a number for each pair of nodes, in whichever order: lower × `PAIR_BASE` + higher."""
    return np.minimum(first, second) * PAIR_BASE + np.maximum(first, second)


def locate_ends(residuals: Residuals, poses: FloatArray) -> tuple[FloatArray, ...]:
    """Return both points and the normal (m, 3, h) of each residual."""
    angles, points = round_angles(poses)[residuals.ends], residuals.points.transpose(1, 2, 0)
    origins = poses[:, XYZ][residuals.ends]
    a, b = (origins[k] + rotate_points(points[k, ..., None], angles[k]) for k in range(2))
    return a, b, rotate_points(residuals.normals.T[..., None], angles[0])


def locate_gradients(residuals: Residuals, poses: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return each point b (m, 3) in hypothesis 0, and the direction in which its residual grows."""
    a, b, normals = (each[..., 0] for each in locate_ends(residuals, poses[..., :1]))
    distances = np.sqrt(sum_all(np.square(b - a)))[:, None] + 1e-9
    return b, np.where(residuals.planar[:, None], normals, (b - a) / distances)


def evaluate_residuals(residuals: Residuals, poses: FloatArray) -> FloatArray:
    """Return each residual's value (m, h), in metres. A long range's is negative."""
    a, b, normals = locate_ends(residuals, poses)
    (x, y, z), (u, v, w) = (b - a).swapaxes(0, 1), normals.swapaxes(0, 1)
    ranges = np.sqrt(x * x + y * y + z * z) + np.add(*poses[:, BIAS][residuals.ends])
    excess = ranges - residuals.lengths[:, None]
    return np.where(residuals.planar[:, None], u * x + v * y + w * z, excess)
