"""The sliding window: the keyframes and the noise of all reporting robots, side by side in arrays.

A *node* is anything with a position: the robots in ascending order, then the landmarks likewise,
then the *floor* from which heights count, and last the *frame* of GPS and anchors. A robot's own
frame has the axes of its odometry, and its newest point as the origin.
"""

import copy
import math
import operator
from collections.abc import Mapping
from typing import NamedTuple, TypeAlias

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.maps.sightings import Key
from tmesh.fusion.trails.graph.parameters import GraphParams
from tmesh.fusion.trails.graph.ranks import find_median, find_supported
from tmesh.fusion.trails.graph.residuals import pair_nodes
from tmesh.fusion.trails.messages.encoded_map import MAX_PROTECTED
from tmesh.fusion.trails.messages.report import MAX_KEYFRAMES, MAX_TARGETS, MILLI, TrailReport

DEGREE = math.pi / 180

#: A heading drifts as much over this many metres as in a rotation by one radian.
METRES_PER_RADIAN = 10

#: A time in a report, with a sighting's delay, stays below `NEVER`.
NEVER = 1 << 48

Readings: TypeAlias = Mapping[int, TrailReport]

#: These read the fields of `Noise`, in its order.
_get_sensor = operator.attrgetter(
    *("metres", "range_share", "across_metres", "bearing_degrees"),
    *("height_metres", "position_metres", "bias_metres"),
)
_get_drift = operator.attrgetter("metres", "degrees", "idle_metres", "scale")


class Noise(NamedTuple):
    """Each robot's σ from its `Sensor` and `Drift`, in metres and radians."""

    metres: FloatArray
    range_share: FloatArray
    across: FloatArray
    bearing: FloatArray
    height: FloatArray
    position: FloatArray
    bias: FloatArray
    drift: FloatArray
    yaw_drift: FloatArray
    idle: FloatArray
    scale: FloatArray

    def compute_drift(
        self, metres: FloatArray, radians: FloatArray, seconds: FloatArray
    ) -> tuple[FloatArray, FloatArray]:
        """Return the variances along an axis and of the heading. The robot is the last axis."""
        drift = np.square(self.drift) * metres + np.square(self.idle) * seconds
        return drift, np.square(self.yaw_drift) * (radians + metres / METRES_PER_RADIAN)


class Window:
    """Holds an entry for each node and keyframe. Those beyond a node's `lengths` mean nothing."""

    def __init__(
        self, readings: Readings, faults: int, members: int = 0, flat: bool = True
    ) -> None:
        self.reports = reports = list(readings.values())
        names = {key for report in reports for key in report.targets if isinstance(key, str)}
        self.agents, self.faults = list(readings), faults
        self.members = max(members, self.agents[-1] + 1)  #: the swarm's size, with the absent ones
        self.protected = min(faults, MAX_PROTECTED)  #: g, the liars that the bank covers
        self.keys: list[Key] = [*readings, *sorted(names)]
        self.index = {key: node for node, key in enumerate(self.keys)}
        self.robots, self.floor = len(reports), len(self.keys)
        self.frame, self.nodes = self.floor + 1, self.floor + 2
        #: Whether each node is a robot, and whether it is a robot or a landmark.
        self.is_robot, self.is_physical = np.arange(self.nodes) < [[self.robots], [self.floor]]
        #: The nodes that each report names; −1 for an agent without a report.
        self.targets = np.full((self.robots, MAX_TARGETS), -1)
        for nodes, report in zip(self.targets, reports, strict=True):
            nodes[: len(report.targets)] = [self.index.get(key, -1) for key in report.targets]
        self.receivers = sum(len(own.positions) > 0 for own in reports)  #: the robots with GPS
        #: Whether each robot says that it is flat, and so measures no z.
        self.rovers: BoolArray = np.array([report.flat for report in reports])
        #: Whether all nodes have z = 0. A track that began in space passes `flat` = False.
        self.flat = flat and bool(self.rovers.all())
        #: Whether each node lies on the *ground*, the plane that the flat robots share.
        self.grounded = self._mark_grounded()
        self.noise = _read_noise(reports, faults)

        #: How many keyframes each node has.
        self.lengths: IntArray = np.ones(self.nodes, np.int64)
        self.lengths[: self.robots] = [len(report.times) for report in reports]
        self.newest = self.lengths - 1  #: each node's last keyframe
        #: Each node's first keyframe whose measurements count.
        self.firsts: IntArray = np.zeros(self.nodes, np.int64)
        #: When each odometry resumed after a gap within its trail, or −`NEVER`.
        self.resumed: IntArray = np.full(self.nodes, -NEVER)
        self.resumed[: self.robots] = [
            own.resumed if own.resumed > own.times[0] else -NEVER for own in reports
        ]
        self._present = np.arange(MAX_KEYFRAMES) < self.lengths[: self.robots, None]
        self.times = self._pad([report.times for report in reports], NEVER)
        points = self._pad([report.points for report in reports])
        robots, newest = slice(self.robots), (np.arange(self.robots), self.newest[: self.robots])
        #: Each robot's newest odometry, in milliseconds and millimetres.
        self.newest_times, self.newest_points = self.times[newest], points[newest]
        points[robots] -= self.newest_points[:, None] * self._present[..., None]
        antennas = points + self._pad([report.antennas for report in reports])
        #: (3, nodes, keyframes), in metres
        self.points, self.antennas = (
            np.ascontiguousarray((track / MILLI).transpose(2, 0, 1)) for track in (points, antennas)
        )
        millimetres = self._pad([report.ways for report in reports])
        milliradians = self._pad([report.turns for report in reports])[robots]
        self.travelled = millimetres / MILLI  #: the metres since the keyframe before
        #: (robots, 2): the millimetres and milliradians that each odometry has covered in all.
        self.odometers = np.array([report.odometer for report in reports])
        self.odometers += np.array([millimetres[robots].sum(axis=1), milliradians.sum(axis=1)]).T

        steps = np.diff(self.times[robots], prepend=self.times[robots, :1]) * self._present
        #: The robots' median time between their last two keyframes on the grid, in milliseconds.
        self.step = int(find_median(steps[newest[0], newest[1] - 1]))
        #: The variances that each odometry has gathered since its first keyframe: along an axis,
        #: and of the heading.
        self.drift, self.yaw_drift = np.zeros((2, self.nodes, MAX_KEYFRAMES))
        causes = self.travelled[robots].T, milliradians.T / MILLI, steps.T / MILLI
        drift = self.noise.compute_drift(*causes)
        self.drift[robots], self.yaw_drift[robots] = (np.cumsum(each.T, axis=1) for each in drift)

    def count_keyframes(self, times: IntArray) -> IntArray:
        """Count each robot's keyframes from its entry in `times` on, without its newest pose."""
        return ((self.times[: self.robots] >= times[:, None]) & self._present).sum(axis=1) - 1

    def keep_keyframes(self, counts: IntArray) -> "Window":
        """Return a view in which only each robot's last `counts` keyframes have measurements."""
        recent = copy.copy(self)
        recent.firsts = self.firsts.copy()
        recent.firsts[: self.robots] = np.maximum(self.lengths[: self.robots] - counts, 0)
        return recent

    def drop_ranges(self, ends: IntArray) -> "Window":
        """Return a view without the ranges between the nodes `ends` (m, 2)."""
        clear, robots = copy.copy(self), np.arange(self.robots)[:, None]
        is_dropped = np.isin(pair_nodes(robots, self.targets), pair_nodes(*ends.T))
        clear.targets = np.where(is_dropped, -1, self.targets)
        return clear

    def apply_scales(self, errors: FloatArray) -> "Window":
        """Return the window with each robot's trail stretched by 1 plus its entry in `errors`."""
        if not errors.any():
            return self
        scaled, growth = copy.copy(self), self.points[:, : self.robots] * errors[:, None]
        scaled.points, scaled.antennas = self.points.copy(), self.antennas.copy()
        scaled.points[:, : self.robots] += growth
        scaled.antennas[:, : self.robots] += growth
        return scaled

    def name_robots(self, marked: BoolArray) -> list[int]:
        """List the agents whose nodes are `marked`."""
        return [self.agents[robot] for robot in np.flatnonzero(marked[: self.robots])]

    def _mark_grounded(self) -> BoolArray:
        """Mark the flat robots, if over f, and the nodes that they and at most f others name."""
        if self.flat or np.count_nonzero(self.rovers) <= self.faults:
            return np.full(self.nodes, self.flat)
        drones, rovers = np.zeros((2, self.nodes), np.int64)
        for report in self.reports:
            keys = self.index.keys() & {*report.targets, *report.anchors}
            named = [self.index[key] for key in keys]
            if report.anchors or len(report.positions):
                named.append(self.frame)
            (rovers if report.flat else drones)[named] += 1
        return np.append(self.rovers, ((rovers > 0) & (drones <= self.faults))[self.robots :])

    def _pad(self, columns: list[IntArray], filling: int = 0) -> IntArray:
        padded = np.full((self.nodes, MAX_KEYFRAMES, *columns[0].shape[1:]), filling)
        padded[: self.robots][self._present] = np.concatenate(columns)
        return padded


def drop_stale(readings: Readings, faults: int, params: GraphParams) -> Readings:
    """Leave out the reports that ended long before those of over f robots, and of at least two."""
    newest = np.array([report.times.item(-1) for report in readings.values()])
    oldest = int(find_supported(newest, max(faults, 1))) - params.max_lag * MILLI
    return {agent: report for agent, report in readings.items() if report.times[-1] >= oldest}


def _read_noise(reports: list[TrailReport], faults: int) -> Noise:
    """Raise each stated σ to the (f + 1)th least, so that no liar outweighs all honest robots."""
    stated = np.array([_get_sensor(own.sensor) + _get_drift(own.drift) for own in reports])
    sigmas = np.maximum(stated, -find_supported(-stated, min(faults, (len(reports) - 1) // 2)))
    noise = Noise(*sigmas.T)
    return noise._replace(bearing=noise.bearing * DEGREE, yaw_drift=noise.yaw_drift * DEGREE)
