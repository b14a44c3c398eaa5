"""The sliding window: the keyframes and the noise of all reporting robots, side by side in tables.

A *node* is anything with a position: the robots in ascending order, then the landmarks likewise,
then the *floor* from which heights count, and last the *frame* of GPS and anchors. A robot's own
frame has the axes of its odometry, and its newest point as the origin.
"""

import functools
import itertools
import math
import operator
import struct
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.graph.level import flatten_report
from tmesh_robots.poses.trails.graph.parameters import GraphParams
from tmesh_robots.poses.trails.graph.ranks import find_supported, select_supported
from tmesh_robots.poses.trails.graph.residuals import pair_nodes
from tmesh_robots.poses.trails.graph.tables import define_record, join_tables
from tmesh_robots.poses.trails.messages.encoded_map import MAX_PROTECTED
from tmesh_robots.poses.trails.messages.report import MAX_KEYFRAMES, MAX_TARGETS, MILLI, TrailReport
from tmesh_robots.relax.commands import Table

DEGREE = math.pi / 180

#: A heading drifts as much over this many metres as in a rotation by one radian.
METRES_PER_RADIAN = 10

#: A time in a report, with a sighting's delay, stays below `NEVER`.
NEVER = 1 << 48

#: The bits of a slot's number. Two nodes and a side still fit beside them into an int64.
SLOT_BITS = 34

type Readings = Mapping[int, TrailReport]

#: A robot's σ from its `Sensor` and `Drift`, in metres and radians.
NOISE = define_record(
    **dict.fromkeys(["metres", "range_share", "across", "bearing", "height", "position"], float),
    **dict.fromkeys(["bias", "drift", "yaw_drift", "idle", "scale"], float),
)
_get_noise = operator.attrgetter(
    *("sensor.metres", "sensor.range_share", "sensor.across_metres", "sensor.bearing_degrees"),
    *("sensor.height_metres", "sensor.position_metres", "sensor.bias_metres"),
    *("drift.metres", "drift.degrees", "drift.idle_metres", "drift.scale"),
)

#: A node's trail as a whole. Integers are milliseconds, millimetres and milliradians.
TRAIL = define_record(
    length=int,  # its keyframes
    step=int,  # the least time between two of them on the grid
    **dict.fromkeys(["flat", "started", "resumed"], int),  # as in its report, like the next
    odometer=(int, 2),
    **dict.fromkeys(["targets", "peers", "sightings", "heights", "positions"], int),  # how many
)
_TRAIL_FIELDS = struct.Struct("12q")
_NO_TRAIL = _TRAIL_FIELDS.pack(1, 1, 0, -NEVER, -NEVER, *[0] * 7)

KEYFRAME = define_record(
    time=int,
    odometry=(int, 3),  # the point as reported
    odometer=(int, 2),  # the distance and the rotation since the odometry started
    point=(float, 3),  # in metres in the robot's own frame, like the next
    antenna=(float, 3),
    travelled=float,  # the metres since the keyframe before
    drift=float,  # the variance along an axis that has gathered since the first keyframe
    yaw_drift=float,  # likewise of the heading
)
_COLUMNS = "times", "points", "antennas", "ways", "turns"


class Trails(NamedTuple):
    """The tables of a `Window`, as kernels take them."""

    records: Any  #: of `TRAIL`
    keyframes: Any
    noise: Any
    newest: IntArray
    firsts: IntArray


class Window:
    """Holds an entry for each node and keyframe. Those beyond a node's `lengths` mean nothing."""

    def __init__(
        self,
        readings: Readings,
        faults: int,
        members: int = 0,
        flat: bool = True,
        presumed: frozenset[int] = frozenset(),
    ) -> None:
        #: The agents that count as flat, although they do not state it.
        self.presumed = presumed = presumed and presumed.intersection(readings)
        if presumed:
            readings = {**readings, **{i: flatten_report(readings[i]) for i in presumed}}
        self.reports = reports = list(readings.values())
        named = list(itertools.chain.from_iterable([report.targets for report in reports]))
        self.agents, self.faults = list(readings), faults
        self.members = max(members, self.agents[-1] + 1)  #: the swarm's size, with the absent ones
        self.protected = min(faults, MAX_PROTECTED)  #: g, the liars that the bank covers
        self.keys: list[Key] = [*readings, *sorted(key for key in {*named} if isinstance(key, str))]
        self.index = {key: node for node, key in enumerate(self.keys)}
        self.robots, self.floor = len(reports), len(self.keys)
        self.frame, self.nodes = self.floor + 1, self.floor + 2
        #: Whether each node is a robot, and whether it is a robot or a landmark.
        self.is_robot = (nodes := np.arange(self.nodes)) < self.robots
        self.is_physical = nodes < self.floor
        self.noise = _read_noise(tuple(map(_get_noise, reports)), faults)  #: by robot

        trails = [*map(_pack_trail, reports), _NO_TRAIL * (self.nodes - self.robots)]
        self.trails: Table = np.frombuffer(bytearray().join(trails), TRAIL)
        self.keyframes: Table = np.zeros((self.nodes, MAX_KEYFRAMES), KEYFRAME)
        self.latest: Table = np.empty(self.robots, KEYFRAME)  #: each robot's newest keyframe
        _fill_keyframes(
            (*map(self.join_column, _COLUMNS),), self.noise, self.trails, self.keyframes
        )
        ends = np.fromiter(map(self.index.get, named, itertools.repeat(-1)), np.int64, len(named))
        summary = _summarise_trails(self.trails, self.keyframes, ends, self.latest)
        #: The nodes that each report names; −1 for an agent without a report.
        self.targets: IntArray = summary[0]
        self.newest: IntArray = summary[1]  #: each node's last keyframe
        #: When each odometry resumed after a gap within its trail, or −`NEVER`.
        self.resumed: IntArray = summary[2]
        #: The robots' median time between their last two keyframes on the grid, in milliseconds.
        self.step: int = summary[3]
        #: Each node's first keyframe whose measurements count.
        self.firsts: IntArray = np.zeros(self.nodes, np.int64)

        self.receivers = int(np.count_nonzero(self.trails["positions"]))  #: the robots with GPS
        #: Whether each robot says that it is flat, and so measures no z.
        self.rovers: BoolArray = self.trails["flat"][: self.robots] > 0
        #: Whether all nodes have z = 0. A track that began in space passes `flat` = False.
        self.flat = flat and bool(np.count_nonzero(self.rovers) == self.robots)
        #: Whether each node lies on the *ground*, the plane that the flat robots share.
        self.grounded = self._mark_grounded()

    lengths = property(lambda self: self.trails["length"])  #: how many keyframes each node has

    # Views of the keyframes' columns. The last two axes are the node and the keyframe.
    times = property(lambda self: self.keyframes["time"])
    points = property(lambda self: self.keyframes["point"].transpose(2, 0, 1))
    travelled = property(lambda self: self.keyframes["travelled"])
    drift = property(lambda self: self.keyframes["drift"])
    yaw_drift = property(lambda self: self.keyframes["yaw_drift"])

    @property
    def tables(self) -> Trails:
        """The tables that kernels read."""
        return Trails(self.trails, self.keyframes, self.noise, self.newest, self.firsts)

    @property
    def is_presumed(self) -> BoolArray:
        """Whether each node is a robot that is `presumed` flat."""
        marked = np.zeros(self.nodes, np.bool_)
        for agent in self.presumed:
            marked[self.index[agent]] = True
        return marked

    @property
    def is_floating(self) -> BoolArray:
        """Whether each node is a flying robot that measures neither its height nor its position."""
        is_measured = (self.trails["heights"] > 0) | (self.trails["positions"] > 0)
        return np.asarray(self.is_robot & ~(self.grounded | is_measured))

    def join_column(self, field: str) -> IntArray:
        """Join one array of all reports, which are contiguous, into a flat one."""
        arrays = map(operator.attrgetter(field), self.reports)
        return np.frombuffer(bytearray().join(arrays), np.int64)

    def count_keyframes(self, times: IntArray) -> IntArray:
        """Count each robot's keyframes from its entry in `times` on, without its newest pose."""
        own = self.times[: self.robots]
        return np.asarray(((times[:, None] <= own) & (own < NEVER)).sum(axis=1) - 1)

    def keep_keyframes(self, counts: IntArray) -> "Window":
        """Return a view in which only each robot's last `counts` keyframes have measurements."""
        firsts = self.firsts.copy()
        firsts[: self.robots] = np.maximum(self.lengths[: self.robots] - counts, 0)
        return self._replace(firsts=firsts)

    def drop_ranges(self, ends: IntArray) -> "Window":
        """Return a view without the ranges between the nodes `ends` (m, 2)."""
        pairs = pair_nodes(np.arange(self.robots)[:, None], self.targets)
        return self._replace(
            targets=np.where(np.isin(pairs, pair_nodes(*ends.T)), -1, self.targets)
        )

    def apply_scales(self, errors: FloatArray) -> "Window":
        """Return the window with each trail stretched by 1 plus its `errors` (robots, 1 or 3)."""
        if not np.count_nonzero(errors):
            return self
        keyframes = join_tables(self.keyframes).reshape(self.keyframes.shape)
        growth = keyframes["point"][: self.robots] * errors[:, None]
        keyframes["point"][: self.robots] += growth
        keyframes["antenna"][: self.robots] += growth
        return self._replace(keyframes=keyframes)

    def name_robots(self, marked: BoolArray) -> list[int]:
        """List the agents whose nodes are `marked`."""
        return [self.agents[robot] for robot in marked[: self.robots].nonzero()[0]]

    def _replace(self, **changes: Any) -> "Window":
        view = object.__new__(Window)
        vars(view).update(vars(self), **changes)
        return view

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


def drop_ended(readings: Readings, faults: int, params: GraphParams) -> Readings:
    """Leave out the reports that ended long before those of over f robots, and of at least two."""
    newest = [report.times.item(-1) for report in readings.values()]
    oldest = int(find_supported(np.array(newest), max(faults, 1))) - params.max_lag * MILLI
    return dict(itertools.compress(readings.items(), [time >= oldest for time in newest]))


@inlined
def compute_drift(noise: Any, metres: float, radians: float, seconds: float) -> tuple[float, float]:
    """Return the variances of a robot's odometry along an axis, and of its heading."""
    drift = noise.drift * noise.drift * metres + noise.idle * noise.idle * seconds
    return drift, noise.yaw_drift * noise.yaw_drift * (radians + metres / METRES_PER_RADIAN)


@inlined
def find_slot(own: Any, other: Any, time: int) -> int:
    """Return the *slot* of a time: its step on the edge between two trails.

    The longer of both steps counts, so a short step or a false delay gains no weight.
    """
    step = max(own.step, other.step)
    return int(((time + step // 2) // step + (1 << SLOT_BITS - 1)) & ((1 << SLOT_BITS) - 1))


def _pack_trail(own: TrailReport) -> bytes:
    """Return a record of `TRAIL`, with a step that is still unknown."""
    head = len(own.times), 1, own.flat, own.started, own.resumed, *own.odometer
    sizes = map(len, (own.targets, own.peers, own.sightings, own.heights, own.positions))
    return _TRAIL_FIELDS.pack(*head, *sizes)


@functools.lru_cache(maxsize=4)
def _read_noise(stated: tuple[tuple[float, ...], ...], faults: int) -> Table:
    """Raise each stated σ to the (f + 1)th least, so that no liar outweighs all honest robots."""
    sigmas = np.array(stated, np.float64)
    sigmas = np.maximum(sigmas, -find_supported(-sigmas, min(faults, (len(stated) - 1) // 2)))
    noise = sigmas.ravel().view(NOISE)
    noise["bearing"] *= DEGREE
    noise["yaw_drift"] *= DEGREE
    return noise


@compiled
def _fill_keyframes(columns: tuple[IntArray, ...], noise: Any, trails: Any, keyframes: Any) -> None:
    """Unpack the reports' joined `columns` into `keyframes`, and find the step of each trail."""
    (times, points, antennas, ways, turns), end = columns, 0
    for node in range(len(trails)):
        for k in range(MAX_KEYFRAMES):
            keyframes[node, k].time = NEVER
    for robot in range(len(noise)):
        trail, drift, yaw_drift = trails[robot], 0.0, 0.0
        start, end, way, turn = end, end + trail.length, trail.odometer[0], trail.odometer[1]
        for n in range(start, end):
            key, span = keyframes[robot, n - start], times[n] - times[max(n - 1, start)]
            for axis in range(3):
                offset = points[3 * n + axis] - points[3 * (end - 1) + axis]
                key.odometry[axis] = points[3 * n + axis]
                key.point[axis] = offset / MILLI
                key.antenna[axis] = (offset + antennas[3 * n + axis]) / MILLI
            way += ways[n]
            turn += turns[n]
            key.time = times[n]
            key.travelled = ways[n] / MILLI
            along, about = compute_drift(
                noise[robot], key.travelled, turns[n] / MILLI, span / MILLI
            )
            drift, yaw_drift = drift + along, yaw_drift + about
            key.odometer[0], key.odometer[1], key.drift, key.yaw_drift = way, turn, drift, yaw_drift
            if n == start + 1 or (start < n < end - 1 and span < trail.step):
                trail.step = span


@compiled
def _summarise_trails(
    trails: Any, keyframes: Any, named: IntArray, latest: Any
) -> tuple[IntArray, IntArray, IntArray, int]:
    """Fill `latest`, and return a window's `targets`, `newest`, `resumed` and `step`."""
    targets, spans, start = np.empty((len(latest), MAX_TARGETS), np.int64), np.zeros(len(latest)), 0
    newest, resumed = np.empty(len(trails), np.int64), np.empty(len(trails), np.int64)
    for node in range(len(trails)):
        trail, keys = trails[node], keyframes[node]
        last = newest[node] = trail.length - 1
        resumed[node] = trail.resumed if trail.resumed > keys[0].time else -NEVER
        if node < len(latest):
            latest[node] = keys[last]
            spans[node] = keys[last - 1].time - keys[last - 2].time if last > 1 else 0
            for k in range(MAX_TARGETS):
                targets[node, k] = named[start + k] if k < trail.targets else -1
            start += trail.targets
    return targets, newest, resumed, int(select_supported(spans, len(spans), len(spans) // 2))
