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
from tmesh.fusion.trails.recipe import TrailRecipe
from tmesh.fusion.trails.report import MAX_INSTANTS, MILLI, TrailReport

DEGREE = math.pi / 180

#: So many metres of way make a heading drift as much as a turn of one radian does.
METRES_PER_RADIAN = 10

#: A time in a report, with a sighting's delay, stays below `_NEVER`.
_TIME_BITS, _NEVER = 50, 1 << 48


@dataclasses.dataclass(frozen=True)
class Noise:
    """Each robot's standard deviations from its `Sensor` and `Drift`, in metres and radians."""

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
    """Holds an entry for each node and instant. Those beyond a node's `lengths` mean nothing."""

    def __init__(self, readings: Mapping[int, TrailReport], recipe: TrailRecipe) -> None:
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
        #: Each node's first keyframe whose measurements count.
        self.firsts: IntArray = np.zeros(self.nodes, np.int64)
        self._present = np.arange(MAX_INSTANTS) < self.lengths[: self.robots, None]
        self.times = self._pad([report.times for report in reports], _NEVER)
        #: The rank of each robot's times among those of all robots.
        self.moments = np.unique(self.times[: self.robots], return_inverse=True)[1]
        points = self._pad([report.points - report.points[-1] for report in reports])
        antennas = points + self._pad([report.antennas for report in reports])
        scale = np.array([1, 1, not self.flat]) / MILLI
        #: (3, nodes, instants), in metres
        self.points, self.antennas = (
            np.ascontiguousarray((track * scale).transpose(2, 0, 1)) for track in (points, antennas)
        )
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

        Returns the points (3, ...), their nearest instants, the variances that a straight line
        between two instants adds, and whether each time lies within its trail. A landmark's does.
        """
        # One search serves all trails, since each robot's times get a range of their own.
        robots, firsts = np.minimum(nodes, self.robots - 1), nodes * MAX_INSTANTS
        table = self.times[: self.robots] + (np.arange(self.robots)[:, None] << _TIME_BITS)
        passed = np.searchsorted(table.ravel(), times + (robots << _TIME_BITS), side="right")
        last = firsts + self.lengths.take(nodes) - 1
        before = np.minimum(np.maximum(passed - 1, firsts), last)
        after = np.minimum(before + 1, last)
        start, end = self.times.take(before), self.times.take(after)
        inside = (start <= times) & (times <= end)
        share = (times - start) * inside / np.maximum(end - start, 1)
        points = tracks.reshape(3, -1).take(before, axis=1)
        if share.any():
            points += share * (tracks.reshape(3, -1).take(after, axis=1) - points)
        bends = np.square(share * (1 - share) * self.ways.take(after) / 2)
        return points, before - firsts + (share > 0.5), bends, inside | (nodes >= self.robots)

    def _pad(self, columns: list[IntArray], filling: int = 0) -> IntArray:
        padded = np.full((self.nodes, MAX_INSTANTS, *columns[0].shape[1:]), filling)
        padded[: self.robots][self._present] = np.concatenate(columns)
        return padded


def find_median(values: FloatArray) -> FloatArray:
    """Return the lower median along the first axis."""
    return np.sort(values, axis=0)[(len(values) - 1) // 2]


def _read_noise(reports: list[TrailReport], recipe: TrailRecipe) -> Noise:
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
