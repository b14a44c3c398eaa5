"""Turns one robot's messages into entries in its body's frame."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import quote_cell
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.topics.axes import MARK, choose_axes, find_axes, read_px4_pose
from tmesh_robots.poses.topics.heights import (
    MAX_BEAM_METRES,
    MAX_TILT_DEGREES,
    Altimeter,
    HeightSample,
)
from tmesh_robots.poses.topics.ranges import is_valid_range
from tmesh_robots.poses.topics.transforms import (
    MAX_PENDING,
    TransformBuffer,
    TransformQueue,
    read_frame,
    read_point,
    read_pose,
)

#: The most frames of antennas, and of heights, since a live topic may name any number.
_MAX_FRAMES = 256


class TrailReader:
    """Reads the messages of `robot`. Each method that adds one raises `InvalidInput` if it is bad.

    With `uses_tf`, the odometry is the motion from the frame `body` into `odom` in `transforms`.
    Otherwise `add_odometry` supplies it. A measurement waits `patience` seconds for its TF. The
    callback `warn` gets the reason for each measurement that is dropped later. With `turns_up`,
    frames whose z is marked to point down are converted. `axes` replaces the mark of `odom`.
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
        turns_up: bool = True,
        axes: str | None = None,
        patience: float = 2.0,
    ) -> None:
        #: The frames of the odometry and of the body. Messages of odometry can replace them.
        self.odom, self.body = odom, body
        self._robot, self._given_body, self._transforms = robot, body, transforms
        self._uses_tf, self._patience, self._sampled = uses_tf, patience, -math.inf
        self._turns_up, self._warn, self._queue = turns_up, warn, TransformQueue[Entry](warn)
        self._axes = axes
        #: The motions that turn up the z of the odometry and of the body, and those two frames.
        self.odom_axes, self.body_axes, self._turned = np.eye(4), np.eye(4), ("", "")
        #: The time, the height and the direction of up of the recent poses.
        self._attitudes: list[tuple[float, ...]] = []
        self._altimeters: dict[str, Altimeter] = {}
        self._heights = defaultdict[str, list[tuple[float, float, FloatArray | None]]](list)
        #: The frames of ranges, and the first position on a body that TF gave for each.
        self._antennas, self._mounts = set[str](), dict[tuple[str, str], FloatArray]()

    def add_odometry(self, time: float, message: Any) -> None:
        """Take an `Odometry`, a stamped pose, or PX4's `VehicleOdometry`.

        Its child frame becomes the body, unless TF relates that frame to the given body.
        """
        if hasattr(message, "pose"):
            motion = read_pose(getattr(message.pose, "pose", message.pose))
        else:  # it names no frames, so it is stated in the given ones
            world = find_axes(self._axes or self.odom)
            motion = world @ read_px4_pose(message) @ find_axes(self._given_body)
        self.odom, body = read_frame(message) or self.odom, self._given_body
        child = getattr(message, "child_frame_id", "").removeprefix("/")
        if child in ("", self.odom):  # some visual odometry names the world twice
            child = body
        self.body = body if self._transforms.are_related(child, body) else child
        self._add_pose(time, motion, child, self.body)

    def add_sighting(self, time: float, name: str, stamped: Any) -> None:
        """Take a transform from a sensor to the target `name`. Only its translation counts."""
        point = [*read_point(stamped.transform.translation), 1]

        def resolve() -> Entry:
            if self._awaits_axes():
                raise InvalidInput("the robot has no odometry yet")
            mount = self.body_axes @ self._transforms.look_up(self.body, read_frame(stamped), time)
            return Entry(time, self._robot, "sighting", name, (*(mount[:3] @ point).tolist(),))

        self._queue.add(time, resolve)

    def add_height(self, time: float, message: Any) -> None:
        """Take a `Range` from a sensor down to the level that all robots share."""
        if not is_valid_range(message.range, message.min_range, message.max_range):
            raise InvalidInput("the height failed, or is not within its bounds")
        if (frame := read_frame(message)) not in self._altimeters:
            if len(self._altimeters) >= _MAX_FRAMES:
                raise InvalidInput(f"the heights have over {_MAX_FRAMES} frames")
            has_bounds = message.min_range < message.max_range <= MAX_BEAM_METRES
            self._altimeters[frame] = Altimeter(has_bounds)
        mount = self._transforms.find_mount(self.body, frame)
        self._heights[frame].append((time, float(message.range), mount))

    def add_position(self, time: float, message: Any) -> None:
        """Take a `PointStamped` in the frame that all robots share."""
        point = find_axes(read_frame(message) * self._turns_up)[:3, :3] @ read_point(message.point)
        entry = Entry(time, self._robot, "position", "", (*point.tolist(),))
        self._queue.add(time, lambda: entry)

    def add_antenna(self, frame: str) -> None:
        """Take the frame of a range. Another robot's frame stands for its namesake on this one."""
        prefix, slash, _ = self.body.rpartition("/")
        if len(self._antennas) < _MAX_FRAMES:
            self._antennas |= {frame, prefix + slash + frame.rpartition("/")[2]}

    def locate_antenna(self) -> tuple[float, ...]:
        """Return the mean position on the body of the ranges' frames, if TF has any."""
        keys = [(self.body, frame) for frame in sorted(self._antennas)]
        for key in keys:
            if key not in self._mounts and (mount := self._transforms.find_mount(*key)) is not None:
                self._mounts[key] = mount[:3, 3]
        known = [self.body_axes[:3, :3] @ self._mounts[key] for key in keys if key in self._mounts]
        return (*np.mean(known, axis=0).round(3).tolist(),) if known else ()

    def take(self, now: float) -> list[Entry]:
        """Remove and return the measurements that TF covers at the time `now`, but no heights."""
        if self._uses_tf and self._transforms.are_related(self.odom, self.body):
            for time in self._transforms.list_times(self.odom, self.body, self._sampled):
                if time <= now + self._patience:  # a false stamp must not hide earlier samples
                    self._sampled = time
                    self._add_pose(time, np.eye(4), self.odom, self.body)
        return self._queue.take(now - self._patience)

    def take_heights(self, now: float) -> list[Entry]:
        """Remove and return the heights whose attitude `take` has given.

        All heights so far tell whether their sensor leans, so a log needs only one call.
        """
        entries, attitudes = [], np.array(sorted(self._attitudes)).reshape(-1, 5)
        del self._attitudes[: -2 * MAX_PENDING]
        end = max([now - self._patience, *attitudes[-1:, 0]])
        for frame, waiting in self._heights.items():
            is_full = len(waiting) > MAX_PENDING
            ready = [each for each in waiting if each[0] <= end or is_full]
            waiting[:] = [each for each in waiting if each[0] > end and not is_full]
            if not (ready and len(attitudes)):
                continue
            times = [time for time, *_ in ready]
            states = np.array([np.interp(times, attitudes[:, 0], a) for a in attitudes.T[1:]]).T
            readings = [
                HeightSample(
                    time, metres, np.eye(4) if m is None else self.body_axes @ m, s[0], s[1:]
                )
                for (time, metres, m), s in zip(ready, states, strict=True)
            ]
            for time, metres in zip(times, self._altimeters[frame].convert(readings), strict=True):
                if math.isnan(metres):
                    self._warn(f"its rangefinder leans by over {MAX_TILT_DEGREES}° at {time} s")
                else:
                    entries.append(Entry(time, self._robot, "height", "", (metres,)))
        return entries

    def list_notes(self) -> Iterator[str]:
        """Tell what was assumed about the frames and the heights."""
        if self.odom_axes[2, 2] < 0:
            turned = "so it is turned up; anchors and results have z up, as in east-north-up"
            yield f"odometry in the frame {quote_cell(self.odom)} has z down, {turned}"
        if self.body_axes[2, 2] < 0:
            yield f"the body {quote_cell(self.body)} has z down, so it is turned to forward-left-up"
        for frame, altimeter in self._altimeters.items():
            sort = "lean with the body, and are corrected" if altimeter.leans else "are vertical"
            yield f"the heights in the frame {quote_cell(frame)} {sort}"

    def _awaits_axes(self) -> bool:
        frames = self.odom, self.body
        is_marked = any(map(MARK.search, (self._axes or self.odom, self.body)))
        return self._turns_up and self._turned != frames and is_marked

    def _add_pose(self, time: float, motion: FloatArray, child: str, body: str) -> None:
        frames = self.odom, body

        def resolve() -> Entry:
            pose = motion @ self._transforms.look_up(child, body, time)
            if self._turns_up and self._turned != frames:
                self.odom_axes, self.body_axes = choose_axes(*frames, pose, self._axes)
                self._turned = frames
            pose = self.odom_axes @ pose @ self.body_axes
            self._attitudes.append((time, *pose[2, [3, 0, 1, 2]].tolist()))
            numbers = np.append(pose[:3, 3], Rotation.from_matrix(pose[:3, :3]).as_quat())
            return Entry(time, self._robot, "odometry", "", (*numbers.tolist(),))

        self._queue.add(time, resolve)
