"""The robot's own TF tree, which relates its sensors, its body and its odometry, without any I/O.

A *motion* is a 4×4 matrix. That of a transform takes the child's coordinates to the parent's.
"""

import bisect
import math
from collections.abc import Callable
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import InvalidInput

#: How far the length of a quaternion may be from 1.
NORM_TOLERANCE = 0.01

#: The most samples of one frame, in case the clock stands still.
MAX_SAMPLES = 10_000

#: The most transforms between two frames.
MAX_DEPTH = 100

#: The most measurements that wait for TF.
MAX_PENDING = 512

#: No sensor lies farther from its robot's body.
MAX_MOUNT_METRES = 10

_BY_TIME = attrgetter("time")


class _Sample(NamedTuple):
    time: float  #: −∞ for a static transform
    parent: str
    transform: Any


#: The transforms that lead from frames to their parents.
_Links = dict[str, list[_Sample]]


class TransformBuffer:
    """Keeps the transforms of `/tf` and `/tf_static`, and interpolates them as tf2 does.

    A frame's newest transform replaces its others, whether it is static or moves. Unlike in tf2, a
    replaced static transform still joins frames that would otherwise lie apart.
    """

    def __init__(self) -> None:
        self._static: _Links = {}
        self._moving: _Links = {}
        #: The frames whose newest transform moves.
        self._replaced = set[str]()

    def add(self, stamped: Any, *, is_static: bool = False, time: float | None = None) -> None:
        """Keep a `TransformStamped`. `time` replaces its stamp.

        Only a lookup checks the numbers, as most are never needed.
        """
        time = read_stamp(stamped) / 10**9 if time is None else time
        parent, child = read_frame(stamped), stamped.child_frame_id.removeprefix("/")
        if not parent or child in ("", parent):  # tf2 ignores these too
            return
        sample, static = _Sample(time, parent, stamped.transform), self._static.get(child)
        if is_static:
            self._static[child] = [sample._replace(time=-math.inf)]
            self._replaced.discard(child)
        elif not static or child in self._replaced or static[0][1:] != sample[1:]:
            self._replaced.add(child)
            samples = self._moving.setdefault(child, [])
            bisect.insort(samples, sample, key=_BY_TIME)
            del samples[:-MAX_SAMPLES]

    def keep_between(self, first: float, last: float) -> None:
        """Forget the moving transforms outside a span of time."""
        for child, samples in list(self._moving.items()):
            del samples[bisect.bisect(samples, last, key=_BY_TIME) :]
            del samples[: bisect.bisect_left(samples, first, key=_BY_TIME)]
            if not samples:
                del self._moving[child]
                self._replaced.discard(child)

    def has_parent(self, frame: str) -> bool:
        """Tell whether a kept transform has `frame` as its child."""
        return frame in self._static or frame in self._moving

    def are_related(self, target: str, source: str) -> bool:
        """Tell whether the newest transforms have both frames in one tree."""
        try:
            self._find_path(target, source, math.inf)
        except InvalidInput:
            return False
        return True

    def look_up(self, target: str, source: str, time: float) -> FloatArray:
        """Return the motion from the frame `source` into `target` at `time`.

        Raises `InvalidInput` if a transform on the way is missing at that time, or is no motion.
        """
        down, up = self._find_path(target, source, time)
        motion = np.eye(4)
        for child, samples in up.items():
            motion = _interpolate(child, samples, time) @ motion
        for child, samples in reversed(down.items()):
            motion = np.linalg.inv(_interpolate(child, samples, time)) @ motion
        return motion

    def find_mount(self, body: str, frame: str) -> FloatArray | None:
        """Return the newest motion from a sensor's frame into the `body`, or None if it is none."""
        try:
            down, up = self._find_path(body, frame, math.inf)
            times = [samples[-1].time for samples in _list_moving(up)]
            mount = self.look_up(body, frame, min(times, default=math.inf))
        except InvalidInput:
            return None
        is_rigid = up and not _list_moving(down)
        return mount if is_rigid and math.hypot(*mount[:3, 3]) <= MAX_MOUNT_METRES else None

    def list_times(self, target: str, source: str, after: float) -> list[float]:
        """List the later stamps of the transforms between two frames, as far as all of them reach.

        Raises `InvalidInput` if the frames are not in one tree.
        """
        down, up = self._find_path(target, source, math.inf)
        moving = _list_moving(down | up)
        last = min((samples[-1].time for samples in moving), default=after)
        recent = (samples[bisect.bisect(samples, after, key=_BY_TIME) :] for samples in moving)
        return sorted({each.time for samples in recent for each in samples if each.time <= last})

    def _find_path(self, target: str, source: str, time: float) -> tuple[_Links, _Links]:
        """Return the links from each frame up to their first common ancestor."""
        for prefers_static in False, True:
            down, up = (self._climb(each, time, prefers_static) for each in (target, source))
            if common := [frame for frame in up if frame in down]:
                a, b = ([*line.items()][: [*line].index(common[0])] for line in (down, up))
                return dict(a), dict(b)
        for frame, line in ((source, up), (target, down)):
            if all(line.values()):
                raise InvalidInput(f"TF has a loop above {frame!r}")
        raise InvalidInput(f"TF has no path from {target!r} to {source!r}")

    def _climb(self, frame: str, time: float, prefers_static: bool) -> _Links:
        """Return the links above a frame at `time`. That of the root is empty."""
        line, frame = _Links(), frame.removeprefix("/")
        while frame not in line and len(line) < MAX_DEPTH:
            samples = self._moving.get(frame, [])
            moves = samples and samples[0].time <= time and not prefers_static
            if not (moves and (frame in self._replaced or time <= samples[-1].time)):
                samples = self._static.get(frame, samples)
            line[frame] = samples
            if samples:
                frame = samples[max(bisect.bisect(samples, time, key=_BY_TIME) - 1, 0)].parent
        return line


class TransformQueue[ResultT]:
    """Holds measurements until their TF arrives. `warn` gets the reason for each that expires."""

    def __init__(self, warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._pending: list[tuple[float, Callable[[], ResultT]]] = []

    def add(self, time: float, resolve: Callable[[], ResultT]) -> None:
        """Queue a measurement, whose `resolve` raises `InvalidInput` while TF lacks a transform."""
        self._pending.append((time, resolve))

    def take(self, expired: float) -> list[ResultT]:
        """Remove and return the resolved measurements. Drop the others up to the time `expired`."""
        results, pending, self._pending = [], self._pending, []
        for index, (time, resolve) in enumerate(pending):
            try:
                results.append(resolve())
            except InvalidInput as error:
                if time > expired and len(pending) - index <= MAX_PENDING:
                    self._pending.append((time, resolve))
                else:
                    self._warn(str(error))
        return results


def read_frame(message: Any) -> str:
    """Return the frame in a message's header, or "" without one."""
    return str(getattr(getattr(message, "header", None), "frame_id", "")).removeprefix("/")


def read_stamp(message: Any) -> int:
    """Return the nanoseconds of a message's stamp, or 0 without one."""
    try:
        stamp = getattr(message, "header", message).stamp
        return int(stamp.sec) * 10**9 + int(stamp.nanosec)
    except AttributeError, TypeError, ValueError:
        return 0


def read_time(stamp: Any) -> float:
    """Convert a stamp to seconds."""
    return float(stamp.sec + stamp.nanosec / 1e9)


def read_quaternion(quaternion: Any) -> list[float]:
    """Return x, y, z and w. Raises `InvalidInput` unless their length is about 1."""
    components = [quaternion.x, quaternion.y, quaternion.z, quaternion.w]
    if not abs(math.hypot(*components) - 1) <= NORM_TOLERANCE:
        raise InvalidInput(f"the quaternion {components} does not have length 1")
    return components


def read_motion(transform: Any) -> FloatArray:
    """Convert a transform to a motion. Raises `InvalidInput` for bad numbers."""
    return _build_motion(_read_numbers(transform))


def read_pose(pose: Any) -> FloatArray:
    """Convert a `Pose` to a motion. Raises `InvalidInput` for bad numbers."""
    return _build_motion(np.array(read_point(pose.position) + read_quaternion(pose.orientation)))


def read_point(point: Any) -> list[float]:
    """Return x, y and z. Raises `InvalidInput` unless they are finite and not absurdly far."""
    shift = [point.x, point.y, point.z]
    if not math.hypot(*shift) < 1e9:
        raise InvalidInput(f"the translation {shift} is not a place on Earth")
    return shift


def _list_moving(links: _Links) -> list[list[_Sample]]:
    return [samples for samples in links.values() if samples[0].time > -math.inf]


def _interpolate(child: str, samples: list[_Sample], time: float) -> FloatArray:
    index = bisect.bisect(samples, time, key=_BY_TIME)
    if index and samples[index - 1].time in (time, -math.inf):
        return read_motion(samples[index - 1].transform)
    if not 0 < index < len(samples):
        raise InvalidInput(f"TF has no transform of {child!r} at {time:.3f} s")
    before, after = samples[index - 1 : index + 1]
    if before.parent != after.parent:
        return read_motion(before.transform)
    share = (time - before.time) / (after.time - before.time)
    first, second = _read_numbers(before.transform), _read_numbers(after.transform)
    if first[3:] @ second[3:] < 0:  # q and -q are one rotation
        second[3:] *= -1
    return _build_motion(first + share * (second - first))


def _read_numbers(transform: Any) -> FloatArray:
    numbers = read_point(transform.translation) + read_quaternion(transform.rotation)
    return np.array(numbers, dtype=float)


def _build_motion(numbers: FloatArray) -> FloatArray:
    motion = np.eye(4)
    motion[:3, :3], motion[:3, 3] = Rotation.from_quat(numbers[3:]).as_matrix(), numbers[:3]
    return motion
