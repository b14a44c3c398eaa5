"""Gathering stamped transforms into a robot's sightings for one instant, without any I/O."""

import collections
import functools
import math
import statistics
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import RigidTransform

from tmesh.core.numeric import FloatArray
from tmesh.formats.ros.transforms import NORM_TOLERANCE, TransformBuffer, read_motion
from tmesh.fusion import Map, Sightings
from tmesh.fusion.maps.sightings import MAX_METRES, MAX_SIGHTINGS, Key
from tmesh.node.ros import messages
from tmesh.node.ros.settings import BridgeSettings
from tmesh.support.errors import InvalidInput

#: The noise that a sighting gains with its age, as targets move and odometry drifts.
METRES_PER_SECOND = 1.0

#: The most sightings that wait for TF.
MAX_PENDING = 1024

_NO_TURN = messages.Quaternion(0, 0, 0, 1)


class Snapshot(NamedTuple):
    """A robot's evidence at `time`, with the motion from its body into its odometry's frame."""

    time: float
    sightings: Sightings
    body: FloatArray


class _Target(NamedTuple):
    key: Key
    time: float
    frame: str
    #: From the target into `frame`.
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
        self._transforms, self._warn = transforms, warn
        self._odom, self._body = settings.name_frames(agent)
        self._pending = collections.deque[_Target](maxlen=MAX_PENDING)
        #: The newest targets first, each with the motion of the body at its time.
        self._located: dict[Key, tuple[_Target, FloatArray]] = {}

    def add(self, name: str, stamped: messages.TransformStamped, now: float) -> None:
        """Take a sighting of the target `name`. Raises `InvalidInput` for a bad one."""
        time, transform = self._settings.read_stamp(stamped.header.stamp, now), stamped.transform
        key = self._settings.parse_target(name, self._agent, self._agents)
        # A transform must state a rotation, so a detector of points fills in the identity.
        has_pose = transform.rotation != _NO_TURN
        if isinstance(key, str):  # some leave a landmark's quaternion at zero
            has_pose &= abs(math.hypot(*vars(transform.rotation).values()) - 1) <= NORM_TOLERANCE
        if not has_pose:
            transform = messages.Transform(transform.translation, _NO_TURN)
        frame = stamped.header.frame_id
        self._pending.append(_Target(key, time, frame, read_motion(transform), has_pose))

    def take_snapshot(self, now: float) -> Snapshot | None:
        """Return all sightings, carried to the time of the newest. Return None without news."""
        if not self._locate_pending(now):
            return None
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
        up = into_body[:3, 2] if has_odometry else None
        return Snapshot(newest.time, Sightings(seen, self._settings.sensor, up, None, extra), body)

    def _locate_pending(self, now: float) -> bool:
        """Move the sightings that TF covers into the odometry's frame. Tell whether any is new."""
        look_up = functools.cache(functools.partial(self._transforms.look_up, self._odom))
        faults, has_news = dict[tuple[str, float], str](), False
        for _ in range(len(self._pending)):
            target = self._pending.popleft()
            if (source := (target.frame, target.time)) not in faults:
                try:
                    body, sensor = look_up(self._body, target.time), look_up(*source)
                except InvalidInput as error:
                    faults[source] = str(error)
                else:
                    has_news |= self._keep(target._replace(motion=sensor @ target.motion), body)
                    continue
            # Odometry often arrives after the sighting that needs it.
            if now - target.time < self._settings.max_age and len(self._pending) < MAX_PENDING / 2:
                self._pending.append(target)
            else:
                self._warn(faults[source])
        return has_news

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
