"""Gathering stamped transforms into a robot's sightings for one instant, without any I/O."""

import functools
import math
import statistics
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map, Sightings
from tmesh_robots.poses.maps.sightings import MAX_METRES, MAX_SIGHTINGS, Key
from tmesh_robots.poses.ros import messages
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.topics.axes import find_axes
from tmesh_robots.poses.topics.transforms import (
    NORM_TOLERANCE,
    TransformBuffer,
    TransformQueue,
    read_motion,
)

#: The noise that a sighting gains with its age, as targets move and odometry drifts.
METRES_PER_SECOND = 1.0

_NO_TURN = messages.Quaternion(0, 0, 0, 1)


class Snapshot(NamedTuple):
    """A robot's evidence at `time`, with the motion from its body into its odometry's frame."""

    time: float
    sightings: Sightings
    body: FloatArray


class _Target(NamedTuple):
    key: Key
    time: float
    #: From the target into the odometry's frame.
    motion: FloatArray
    has_pose: bool


class SightingBuffer:
    """Keeps the newest sighting of each target, in the frame of the robot's odometry.

    `agents` is the size of the swarm. The callback `warn` gets the reason for each sighting that is
    dropped after `add` has accepted it.
    """

    def __init__(
        self,
        settings: BridgeSettings,
        agent: int,
        agents: int,
        transforms: TransformBuffer,
        warn: Callable[[str], None],
    ) -> None:
        self._settings, self._agent, self._agents = settings, agent, agents
        self._odom, self._body = settings.name_frames(agent)
        self._warn, self._queue = warn, TransformQueue[tuple[_Target, FloatArray]](warn)
        self._look_up = functools.cache(functools.partial(transforms.look_up, self._odom))
        #: The newest targets first, each with the motion of the body at its time.
        self._located: dict[Key, tuple[_Target, FloatArray]] = {}
        self._is_unstated = False

    def resume(self, agents: int, is_renumbered: bool) -> None:
        """State the sightings again in a swarm of `agents`, but none of a renumbered robot."""
        if is_renumbered:
            self._queue = TransformQueue(self._warn)
            self._located = {k: pair for k, pair in self._located.items() if isinstance(k, str)}
        self._agents, self._is_unstated = agents, bool(self._located)

    def add(self, name: str, stamped: messages.TransformStamped, now: float) -> None:
        """Take a sighting of the target `name`. Raises `InvalidInput` for a bad one."""
        time, transform = self._settings.choose_time(stamped, now), stamped.transform
        key = self._settings.parse_target(name, self._agent, self._agents)
        # A transform must state a rotation, so a detector of points fills in the identity.
        has_pose = transform.rotation != _NO_TURN
        if isinstance(key, str):  # some leave a landmark's quaternion at zero
            has_pose &= abs(math.hypot(*vars(transform.rotation).values()) - 1) <= NORM_TOLERANCE
        if not has_pose:
            transform = messages.Transform(transform.translation, _NO_TURN)
        motion = read_motion(transform)

        def resolve() -> tuple[_Target, FloatArray]:
            body, sensor = (self._look_up(f, time) for f in (self._body, stamped.header.frame_id))
            return _Target(key, time, sensor @ motion, has_pose), body

        self._queue.add(time, resolve)

    def take_snapshot(self, now: float) -> Snapshot | None:
        """Return all sightings, carried to the time of the newest. Return None without news."""
        self._look_up.cache_clear()
        are_new = [self._keep(*pair) for pair in self._queue.take(now - self._settings.max_age)]
        if not (any(are_new) or self._is_unstated):
            return None
        self._is_unstated = False
        located = sorted(self._located.values(), key=lambda pair: _rank(*pair))
        newest, body = located[0]
        # Without odometry, a turn of the robot would falsify older sightings.
        has_odometry = self._odom != self._body
        span = self._settings.max_age if has_odometry else 0.5 / self._settings.hertz
        recent = [pair for pair in located[:MAX_SIGHTINGS] if newest.time - pair[0].time <= span]
        self._located = {target.key: (target, then) for target, then in recent}
        into_body, seen, extra = np.linalg.inv(body), dict[Key, Any](), dict[Key, float]()
        for target, _ in recent:
            motion = into_body @ target.motion
            seen[target.key] = RigidTransform(motion) if target.has_pose else motion[:3, 3]
            if target.time < newest.time:
                extra[target.key] = METRES_PER_SECOND * (newest.time - target.time)
        up = (into_body @ find_axes(self._odom))[:3, 2] if has_odometry else None
        return Snapshot(newest.time, Sightings(seen, self._settings.sensor, up, None, extra), body)

    def _keep(self, target: _Target, body: FloatArray) -> bool:
        if not _measure_range(target, body) < MAX_METRES / 2:
            self._warn(f"{target.key!r} is over {MAX_METRES // 2:,} metres away")
            return False
        if target.key in self._located and self._located[target.key][0].time > target.time:
            return False
        self._located[target.key] = target, body
        return True


def find_snapshot(snapshots: Sequence[Snapshot], atlas: Map, agent: int) -> Snapshot | None:
    """Return the snapshot that an agent's pose in a map came from, or None without a pose.

    That is usually the last one, but a busy node reads late. The landmarks show which one it took.
    """
    if agent not in atlas.poses:
        return None
    into_body = np.linalg.inv(atlas.poses[agent].as_matrix())[:3]
    mapped = {name: into_body @ [*point, 1] for name, point in atlas.landmarks.items()}

    def measure_misfit(snapshot: Snapshot) -> float:
        places = snapshot.sightings.seen.items()
        seen = {key: p.translation if isinstance(p, RigidTransform) else p for key, p in places}
        gaps = [math.dist(seen[name], point) for name, point in mapped.items() if name in seen]
        return statistics.median(gaps or [math.inf])

    return min(reversed(snapshots), key=measure_misfit, default=None)


def _measure_range(target: _Target, body: FloatArray) -> float:
    return float(np.linalg.norm(target.motion[:3, 3] - body[:3, 3]))


def _rank(target: _Target, body: FloatArray) -> tuple[float, float]:
    return -target.time, _measure_range(target, body)
