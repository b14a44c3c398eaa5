"""The paths and the noise of all nodes of a section, side by side in arrays.

A *node* is anything with a place: the witnesses in ascending order, then the landmarks likewise,
then the floor from which heights count, and last the shared frame of the positions. A robot's
frame here has the axes of its odometry, and its newest point as the origin.
"""

import copy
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

#: A time in a report, with a sighting's delay, stays below `NEVER`.
NEVER = 1 << 48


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
    scale: FloatArray

    def compute_drift(
        self, ways: FloatArray, turns: FloatArray, seconds: FloatArray
    ) -> tuple[FloatArray, FloatArray]:
        """Return the variances along an axis and of the heading. The robot is the last axis."""
        slip = np.square(self.drift) * ways + np.square(self.idle) * seconds
        return slip, np.square(self.swerve) * (turns + ways / METRES_PER_RADIAN)


class Paths:
    """Holds an entry for each node and instant. Those beyond a node's `lengths` mean nothing."""

    def __init__(
        self, readings: Mapping[int, TrailReport], recipe: TrailRecipe, flat: bool | None = None
    ) -> None:
        self.reports = reports = list(readings.values())
        names = {key for report in reports for key in report.targets if isinstance(key, str)}
        self.agents = list(readings)
        self.keys: list[Key] = [*readings, *sorted(names)]
        self.index = {key: node for node, key in enumerate(self.keys)}
        self.robots, self.floor = len(reports), len(self.keys)
        self.frame, self.nodes = self.floor + 1, self.floor + 2
        self.flat = (
            2 * sum(report.flat for report in reports) > len(reports) if flat is None else flat
        )
        self.noise = _read_noise(reports, recipe)

        #: How many instants each node has.
        self.lengths: IntArray = np.ones(self.nodes, np.int64)
        self.lengths[: self.robots] = [len(report.times) for report in reports]
        #: Each node's first keyframe whose measurements count.
        self.firsts: IntArray = np.zeros(self.nodes, np.int64)
        self._present = np.arange(MAX_INSTANTS) < self.lengths[: self.robots, None]
        self.times = self._pad([report.times for report in reports], NEVER)
        points = self._pad([report.points for report in reports])
        robots, newest = (
            slice(self.robots),
            (np.arange(self.robots), self.lengths[: self.robots] - 1),
        )
        #: Each robot's newest odometry, in milliseconds and millimetres.
        self.newest_times, self.newest_points = self.times[newest], points[newest]
        points[robots] -= self.newest_points[:, None] * self._present[..., None]
        antennas = points + self._pad([report.antennas for report in reports])
        scale = np.array([1, 1, not self.flat]) / MILLI
        #: (3, nodes, instants), in metres
        self.points, self.antennas = (
            np.ascontiguousarray((track * scale).transpose(2, 0, 1)) for track in (points, antennas)
        )
        ways = self._pad([report.ways for report in reports])
        turns = self._pad([report.turns for report in reports])[robots]
        self.ways = ways / MILLI
        #: (robots, 2): the millimetres and milliradians that each odometry has covered in all.
        self.odometers = np.array([report.odometer for report in reports])
        self.odometers += np.array([ways[robots].sum(axis=1), turns.sum(axis=1)]).T

        steps = np.diff(self.times[robots], prepend=self.times[robots, :1]) * self._present
        #: The robots' median time between their last two keyframes on the grid, in milliseconds.
        self.step = int(find_median(steps[newest[0], newest[1] - 1]))
        #: The variances that each odometry has gathered since its first keyframe: along an axis,
        #: and of the heading.
        self.slip, self.swerve = np.zeros((2, self.nodes, MAX_INSTANTS))
        drift = self.noise.compute_drift(self.ways[robots].T, turns.T / MILLI, steps.T / MILLI)
        self.slip[robots], self.swerve[robots] = (np.cumsum(each.T, axis=1) for each in drift)

    def count_keyframes(self, times: IntArray) -> IntArray:
        """Count each robot's keyframes from its entry in `times` on, without its newest pose."""
        return np.asarray(
            ((self.times[: self.robots] >= times[:, None]) & self._present).sum(1) - 1
        )

    def keep_keyframes(self, counts: IntArray) -> "Paths":
        """Return a view in which only each robot's last `counts` keyframes have measurements."""
        recent = copy.copy(self)
        recent.firsts = self.firsts.copy()
        recent.firsts[: self.robots] = np.maximum(self.lengths[: self.robots] - counts, 0)
        return recent

    def apply_scales(self, errors: FloatArray) -> None:
        """Stretch each robot's trail by 1 plus its entry in `errors`."""
        if errors.any():
            growth = self.points[:, : self.robots] * errors[:, None]
            self.points[:, : self.robots] += growth
            self.antennas[:, : self.robots] += growth

    def name_robots(self, marked: BoolArray) -> list[int]:
        """List the agents whose nodes are `marked`."""
        return [self.agents[robot] for robot in np.flatnonzero(marked[: self.robots])]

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
                drift.scale,
            )
            for sensor, drift in ((report.sensor, report.drift) for report in reports)
        ]
    )
    return Noise(*np.maximum(stated, find_median(stated) * recipe.median_noise).T)
