"""Reading one robot's odometry and sightings from its messages, in its body's frame."""

import collections
import math
from collections.abc import Callable
from typing import Any, Literal, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.ros.transforms import TransformBuffer, read_point, read_pose
from tmesh.support.errors import InvalidInput

#: The most sightings that wait for TF.
MAX_PENDING = 1024


class Measurement(NamedTuple):
    """A pose of the body in its odometry, or the place of a target in the body's frame."""

    time: float
    sort: Literal["odometry", "sighting"]
    target: str  #: of a sighting; else empty
    #: x, y and z, and for odometry a quaternion with its scalar last.
    numbers: tuple[float, ...]


class TrailReader:
    """Turns one robot's messages into the measurements of its trail.

    With `uses_tf`, the odometry is the motion from the frame `body` into `odom` in `transforms`.
    Otherwise `add_odometry` supplies it. A sighting waits `patience` seconds for its TF. The
    callback `warn` gets the reason for each measurement that `take` drops.
    """

    def __init__(
        self,
        odom: str,
        body: str,
        transforms: TransformBuffer,
        warn: Callable[[str], None],
        *,
        uses_tf: bool = True,
        patience: float = 2.0,
    ) -> None:
        #: The frames of the odometry and of the body. Messages of odometry can replace them.
        self.odom, self.body = odom, body
        self._given_body, self._transforms, self._warn = body, transforms, warn
        self._uses_tf, self._patience = uses_tf, patience
        self._sampled = -math.inf
        self._ready: list[Measurement] = []
        #: Sightings in their sensors' frames.
        self._pending = collections.deque[tuple[str, Measurement]]()

    def add_odometry(self, time: float, message: Any) -> None:
        """Take a `nav_msgs/Odometry`. Raises `InvalidInput` for a bad one.

        Its child frame becomes the body, unless TF relates that frame to the given body.
        """
        motion, body = read_pose(message.pose.pose), self._given_body
        child = message.child_frame_id.removeprefix("/") or body
        if child != body and self._transforms.are_related(child, body):
            motion, child = motion @ self._transforms.look_up(child, body, time), body
        self.odom, self.body = message.header.frame_id.removeprefix("/") or self.odom, child
        self._ready.append(_describe_odometry(time, motion))

    def add_sighting(self, time: float, name: str, stamped: Any) -> None:
        """Take a transform from a sensor to the target `name`. Raises `InvalidInput` if it is bad.

        Only its translation counts.
        """
        point = tuple(read_point(stamped.transform.translation))
        self._pending.append((stamped.header.frame_id, Measurement(time, "sighting", name, point)))

    def take(self, now: float) -> list[Measurement]:
        """Remove and return the measurements that TF covers, at the time `now`."""
        if self._uses_tf and self._transforms.are_related(self.odom, self.body):
            self._sample_odometry(now + self._patience)
        self._locate_sightings(now - self._patience)
        ready, self._ready = self._ready, []
        return ready

    def _sample_odometry(self, until: float) -> None:
        for time in self._transforms.list_times(self.odom, self.body, self._sampled):
            if time > until:  # one false stamp must not hide the samples before it
                break
            self._sampled = time
            try:
                motion = self._transforms.look_up(self.odom, self.body, time)
            except InvalidInput as error:
                self._warn(str(error))
            else:
                self._ready.append(_describe_odometry(time, motion))

    def _locate_sightings(self, expired: float) -> None:
        for _ in range(len(self._pending)):
            frame, sighting = self._pending.popleft()
            try:
                mount = self._transforms.look_up(self.body, frame, sighting.time)
            except InvalidInput as error:
                if sighting.time > expired and len(self._pending) < MAX_PENDING:
                    self._pending.append((frame, sighting))
                else:
                    self._warn(str(error))
            else:
                point = mount[:3] @ np.array([*sighting.numbers, 1])
                self._ready.append(sighting._replace(numbers=tuple(point.tolist())))


def _describe_odometry(time: float, motion: FloatArray) -> Measurement:
    turn = Rotation.from_matrix(motion[:3, :3]).as_quat()
    return Measurement(time, "odometry", "", (*motion[:3, 3].tolist(), *turn.tolist()))
