"""The paths and the noise of all nodes of a section, side by side in arrays.

A *node* is anything with a place: the witnesses in ascending order, then the landmarks likewise,
then the floor from which heights count, and last the shared frame of the positions. A robot's
frame here has the axes of its odometry, and its newest point as the origin.
"""

import dataclasses
import math
from collections.abc import Mapping

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.recipe import Recipe
from tmesh.fusion.trails.report import MAX_INSTANTS, MILLI, TrailReport

DEGREE = math.pi / 180

#: So many metres of way make a heading drift as much as a turn of one radian does.
METRES_PER_RADIAN = 10

_NEVER = 1 << 60


@dataclasses.dataclass(frozen=True)
class Noise:
    """Each robot's standard deviations, in metres and radians, as `Sensor` and `Drift` name them."""

    metres: FloatArray
    range_share: FloatArray
    across: FloatArray
    bearing: FloatArray
    height: FloatArray
    position: FloatArray
    bias: FloatArray
    drift: FloatArray
    swerve: FloatArray
    idle: FloatArray


class Paths:
    """Holds an entry for each node and instant. A short trail repeats its newest instant."""

    def __init__(self, readings: Mapping[int, TrailReport], recipe: Recipe) -> None:
        self.reports = reports = list(readings.values())
        names = {key for report in reports for key in report.targets if isinstance(key, str)}
        self.agents = list(readings)
        self.keys: list[Key] = [*readings, *sorted(names)]
        self.robots, self.floor = len(reports), len(self.keys)
        self.frame, self.nodes = self.floor + 1, self.floor + 2
        self.flat = 2 * sum(report.flat for report in reports) > len(reports)
        self.noise = _read_noise(reports, recipe)

        #: How many instants each node has.
        self.lengths: IntArray = np.ones(self.nodes, np.int64)
        self.lengths[: self.robots] = [len(report.times) for report in reports]
        self._present = np.arange(MAX_INSTANTS) < self.lengths[: self.robots, None]
        self.times = self._pad([report.times for report in reports], _NEVER)
        points = self._pad([report.points - report.points[-1] for report in reports])
        scale = np.array([1, 1, not self.flat]) / MILLI
        self.points: FloatArray = points * scale
        self.antennas = (points + self._pad([report.antennas for report in reports])) * scale
        self.ways = self._pad([report.ways for report in reports]) / MILLI

        robots, noise = slice(self.robots), self.noise
        seconds = (
            np.diff(self.times[robots], prepend=self.times[robots, :1]) * self._present / MILLI
        )
        turns = self._pad([report.turns for report in reports])[robots] / MILLI
        turns += self.ways[robots] / METRES_PER_RADIAN
        #: The variances that each odometry has gathered since its first instant: along an axis,
        #: and of the heading.
        self.slip, self.swerve = np.zeros((2, self.nodes, MAX_INSTANTS))
        slips = np.square(noise.drift)[:, None] * self.ways[robots]
        self.slip[robots] = np.cumsum(slips + np.square(noise.idle)[:, None] * seconds, axis=1)
        self.swerve[robots] = np.cumsum(np.square(noise.swerve)[:, None] * turns, axis=1)

    def name_robots(self, marked: BoolArray) -> list[int]:
        """List the agents whose nodes are `marked`."""
        return [self.agents[robot] for robot in np.flatnonzero(marked[: self.robots])]

    def interpolate(
        self, tracks: FloatArray, nodes: IntArray, times: IntArray
    ) -> tuple[FloatArray, IntArray, FloatArray, BoolArray]:
        """Read `tracks`, which are `points` or `antennas`, at one time for each of `nodes`.

        Returns the points, their nearest instants, the variances that the straight line between two
        instants adds, and whether each time lies within its trail. A landmark's always does.
        """
        last = self.lengths[nodes] - 1
        before = np.clip(np.count_nonzero(self.times[nodes] <= times[:, None], axis=1) - 1, 0, last)
        after = np.minimum(before + 1, last)
        start, end = self.times[nodes, before], self.times[nodes, after]
        inside = (start <= times) & (times <= end)
        share = np.where(inside, times - start, 0) / np.maximum(end - start, 1)
        first, second = tracks[nodes, before], tracks[nodes, after]
        bend = share * (1 - share) * self.ways[nodes, after] / 2
        points = first + share[:, None] * (second - first)
        return points, before + (share > 0.5), bend * bend, inside | (nodes >= self.robots)

    def _pad(self, columns: list[IntArray], filling: int = 0) -> IntArray:
        padded = np.full((self.nodes, MAX_INSTANTS, *columns[0].shape[1:]), filling)
        padded[: self.robots][self._present] = np.concatenate(columns)
        return padded


def find_median(values: FloatArray) -> FloatArray:
    """Return the lower median along the first axis."""
    return np.sort(values, axis=0)[(len(values) - 1) // 2]


def _read_noise(reports: list[TrailReport], recipe: Recipe) -> Noise:
    stated = np.array(
        [
            (
                sensor.metres,
                sensor.range_share,
                sensor.across_metres,
                sensor.bearing_degrees * DEGREE,
                sensor.height_metres,
                sensor.position_metres,
                sensor.bias_metres,
                drift.metres,
                drift.degrees * DEGREE,
                drift.idle_metres,
            )
            for sensor, drift in ((report.sensor, report.drift) for report in reports)
        ]
    )
    return Noise(*np.maximum(stated, find_median(stated) * recipe.median_noise).T)
