"""Turns one robot's messages into entries in its body's frame."""

import math
from collections.abc import Callable
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.ros.ranges import is_valid_range
from tmesh.formats.ros.transforms import (
    TransformBuffer,
    TransformQueue,
    read_frame,
    read_point,
    read_pose,
)
from tmesh.formats.trails.entries import Entry
from tmesh.support.errors import InvalidInput

#: The most frames that are tried as antennas, since a live topic may name any number.
_MAX_ANTENNAS = 256


class TrailReader:
    """Reads the messages of `robot`. Each method that adds one raises `InvalidInput` if it is bad.

    With `uses_tf`, the odometry is the motion from the frame `body` into `odom` in `transforms`.
    Otherwise `add_odometry` supplies it. A measurement waits `patience` seconds for its TF. The
    callback `warn` gets the reason for each measurement that `take` drops.
    """

    def __init__(
        self,
        robot: str,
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
        self._robot, self._given_body, self._transforms = robot, body, transforms
        self._uses_tf, self._patience, self._sampled = uses_tf, patience, -math.inf
        self._queue = TransformQueue[Entry](warn)
        #: The frames of ranges, and the first position on a body that TF gave for each.
        self._antennas, self._mounts = set[str](), dict[tuple[str, str], FloatArray]()

    def add_odometry(self, time: float, message: Any) -> None:
        """Take an `Odometry` or a stamped pose.

        Its child frame becomes the body, unless TF relates that frame to the given body.
        """
        motion, body = read_pose(getattr(message.pose, "pose", message.pose)), self._given_body
        self.odom = read_frame(message) or self.odom
        child = getattr(message, "child_frame_id", "").removeprefix("/")
        if child in ("", self.odom):  # some visual odometry names the world twice
            child = body
        self.body = body if self._transforms.are_related(child, body) else child
        self._add_pose(time, motion, child, self.body)

    def add_sighting(self, time: float, name: str, stamped: Any) -> None:
        """Take a transform from a sensor to the target `name`. Only its translation counts."""
        point = [*read_point(stamped.transform.translation), 1]

        def resolve() -> Entry:
            mount = self._transforms.look_up(self.body, read_frame(stamped), time)
            return Entry(time, self._robot, "sighting", name, (*(mount[:3] @ point).tolist(),))

        self._queue.add(time, resolve)

    def add_height(self, time: float, message: Any) -> None:
        """Take a `Range` from a sensor down to the level that all robots share."""
        if not is_valid_range(message, message.range):
            raise InvalidInput("the height failed, or is out of bounds")
        mount = self._transforms.find_mount(self.body, read_frame(message))
        metres = float(message.range - (0 if mount is None else mount[2]))
        self._queue.add(time, lambda: Entry(time, self._robot, "height", "", (metres,)))

    def add_position(self, time: float, message: Any) -> None:
        """Take a `PointStamped` in the frame that all robots share."""
        entry = Entry(time, self._robot, "position", "", (*read_point(message.point),))
        self._queue.add(time, lambda: entry)

    def add_antenna(self, frame: str) -> None:
        """Take the frame of a range. Another robot's frame stands for its namesake on this one."""
        prefix, slash, _ = self.body.rpartition("/")
        if len(self._antennas) < _MAX_ANTENNAS:
            self._antennas |= {frame, prefix + slash + frame.rpartition("/")[2]}

    def locate_antenna(self) -> tuple[float, ...]:
        """Return the mean position on the body of the ranges' frames, if TF has any."""
        keys = [(self.body, frame) for frame in sorted(self._antennas)]
        for key in keys:
            if key not in self._mounts and (mount := self._transforms.find_mount(*key)) is not None:
                self._mounts[key] = mount
        known = [self._mounts[key] for key in keys if key in self._mounts]
        return (*np.mean(known, axis=0).round(3).tolist(),) if known else ()

    def take(self, now: float) -> list[Entry]:
        """Remove and return the measurements that TF covers, at the time `now`."""
        if self._uses_tf and self._transforms.are_related(self.odom, self.body):
            for time in self._transforms.list_times(self.odom, self.body, self._sampled):
                if (
                    time <= now + self._patience
                ):  # a false stamp must not hide the samples before it
                    self._sampled = time
                    self._add_pose(time, np.eye(4), self.odom, self.body)
        return self._queue.take(now - self._patience)

    def _add_pose(self, time: float, motion: FloatArray, child: str, body: str) -> None:
        def resolve() -> Entry:
            pose = motion @ self._transforms.look_up(child, body, time)
            numbers = np.append(pose[:3, 3], Rotation.from_matrix(pose[:3, :3]).as_quat())
            return Entry(time, self._robot, "odometry", "", (*numbers.tolist(),))

        self._queue.add(time, resolve)
