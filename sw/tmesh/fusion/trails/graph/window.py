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
from tmesh.fusion.trails.messages.report import MAX_INSTANTS, MILLI, TrailReport
from tmesh.fusion.trails.recipe import TrailRecipe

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
        self,
        readings: Mapping[int, TrailReport],
        faults: int,
        recipe: TrailRecipe,
        flat: bool = True,
    ) -> None:
        self.reports = reports = list(readings.values())
        names = {key for report in reports for key in report.targets if isinstance(key, str)}
        self.agents = list(readings)
        self.keys: list[Key] = [*readings, *sorted(names)]
        self.index = {key: node for node, key in enumerate(self.keys)}
        self.robots, self.floor = len(reports), len(self.keys)
        self.frame, self.nodes = self.floor + 1, self.floor + 2
        #: Whether each robot says that it is flat, and so measures no z.
        self.rovers: BoolArray = np.array([report.flat for report in reports])
        #: Whether all nodes have z = 0. A track that began in space passes `flat` = False.
        self.flat = flat and bool(self.rovers.all())
        #: Whether each node lies on the *ground*, the plane that the flat robots share.
        self.grounded = self._mark_grounded(faults)
        self.noise = _read_noise(reports, faults * recipe.bound_noise)

        #: How many instants each node has.
        self.lengths: IntArray = np.ones(self.nodes, np.int64)
        self.lengths[: self.robots] = [len(report.times) for report in reports]
        #: Each node's first keyframe whose measurements count.
        self.firsts: IntArray = np.zeros(self.nodes, np.int64)
        #: When each odometry resumed after a gap within its trail, or −`NEVER`.
        self.resumed: IntArray = np.full(self.nodes, -NEVER)
        self.resumed[: self.robots] = [
            own.resumed if own.resumed > own.times[0] else -NEVER for own in reports
        ]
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
        #: (3, nodes, instants), in metres
        self.points, self.antennas = (
            np.ascontiguousarray((track / MILLI).transpose(2, 0, 1)) for track in (points, antennas)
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

    def _mark_grounded(self, faults: int) -> BoolArray:
        """Mark the flat robots, if over f, and the nodes that they and at most f others name."""
        if self.flat or np.count_nonzero(self.rovers) <= faults:
            return np.full(self.nodes, self.flat)
        drones, rovers = np.zeros((2, self.nodes), np.int64)
        for report in self.reports:
            named = [
                self.index[key] for key in self.index.keys() & {*report.targets, *report.anchors}
            ]
            if report.anchors or len(report.positions):
                named.append(self.frame)
            (rovers if report.flat else drones)[named] += 1
        return np.append(self.rovers, ((rovers > 0) & (drones <= faults))[self.robots :])

    def _pad(self, columns: list[IntArray], filling: int = 0) -> IntArray:
        padded = np.full((self.nodes, MAX_INSTANTS, *columns[0].shape[1:]), filling)
        padded[: self.robots][self._present] = np.concatenate(columns)
        return padded


def find_median(values: FloatArray) -> FloatArray:
    """Return the lower median along the first axis."""
    return np.sort(values, axis=0)[(len(values) - 1) // 2]


def drop_stale(
    readings: Mapping[int, TrailReport], faults: int, recipe: TrailRecipe
) -> dict[int, TrailReport]:
    """Leave out the reports that ended long before those of over f robots, and of at least two."""
    newest = sorted(report.times.item(-1) for report in readings.values())
    now = newest[max(len(newest) - max(faults, 1) - 1, 0)]
    oldest = now - recipe.max_lag * MILLI
    return {agent: report for agent, report in readings.items() if report.times[-1] >= oldest}


def _read_noise(reports: list[TrailReport], faults: int) -> Noise:
    """Raise each stated σ to the (f + 1)th least, so that no liar outweighs all honest robots."""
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
    least = np.sort(stated, axis=0)[min(faults, (len(reports) - 1) // 2)]
    return Noise(*np.maximum(stated, least).T)
