"""A robot's odometry: its poses at any time, its jumps, and the instants that a trail keeps.

Times count in steps of the trail. The code works on plain floats, which beat arrays at these sizes.
"""

import bisect
import math
from typing import NamedTuple, TypeAlias

from tmesh.fusion.trails.report import MILLI

#: x, y and z, and a unit quaternion w, x, y, z.
Pose: TypeAlias = tuple[float, ...]

#: The instants on the grid that a trail keeps, and how many of them may rest.
KEPT_INSTANTS, RESTING_INSTANTS = 30, 8

#: An instant rests if both of its neighbours are this near, in millimetres.
RESTING_WAY = 200

#: Odometry is thinned to this many samples a step.
SAMPLES_PER_STEP = 20

#: Poses and ranges are interpolated across at most this many steps.
MAX_GAP = 2.5

#: A sample without such a neighbour stands for the times within this many steps.
MAX_OFFSET = 0.1

#: Motion that no robot makes: see `_is_surprise`.
_JUMP_METRES, _ACCELERATION, _JUMP_RADIANS, _TURN_RATE = 0.5, 5.0, 0.5, 3.0


class Sample(NamedTuple):
    """A pose with its time."""

    time: float
    pose: Pose


class Instant(NamedTuple):
    """A pose with its time, and the millimetres and milliradians covered until then."""

    time: float
    pose: Pose
    way: int
    turn: int
    started: float  #: the time of the trail's very first keyframe
    resumed: float  #: that of the first keyframe after the latest gap


class _Course(NamedTuple):
    """The state of the trail once the odometry up to `time` is read."""

    time: float
    start: float  #: the time of the first sample after the last jump
    instants: tuple[Instant, ...]
    resting: tuple[bool, ...]  #: for each instant; the newest one never rests
    has_paused: bool  #: whether the newest instant is near the one before


_UNREAD = _Course(-math.inf, -math.inf, (), (), False)


class Odometry:
    """Takes poses in any order. `step` is in seconds, and `history` in steps.

    Late poses count within `history` of the newest one.
    """

    def __init__(self, step: float, history: int) -> None:
        self._step, self._history = step, history
        self._samples: list[Sample] = []  # ascending
        self._courses = [_UNREAD]  # ascending; a late sample undoes those that it affects
        self._floor = -math.inf
        self._limit = history * SAMPLES_PER_STEP // 4

    @property
    def newest(self) -> float:
        """The time of the newest pose; −∞ without any."""
        return self._samples[-1].time if self._samples else -math.inf

    def add(self, time: float, pose: Pose) -> float:
        """Record a pose. Return the time after which `find_pose` may answer otherwise now."""
        if time <= self._floor:
            return math.inf
        samples, sample = self._samples, Sample(time, pose)
        index = len(samples)
        if index and time <= samples[-1].time:
            index = bisect.bisect_left(samples, (time,))
            if samples[index].time == time:
                del samples[index]
        samples.insert(index, sample)
        count = len(samples)
        for later in (index + 1, index, index - 1):
            if 0 < later < len(samples) - 1:  # the newest sample always stays
                self._thin(later)
        index -= 2 * (len(samples) < count)
        changed = samples[index - 1].time if index >= 1 else -math.inf
        # Whether a segment is a jump depends on the next one too.
        while len(self._courses) > 1 and self._courses[-1].time >= changed:
            self._courses.pop()
        if len(samples) > self._limit:
            self._forget()
        return changed

    def list_instants(self) -> tuple[list[Instant], float]:
        """Return the kept instants with the newest pose, and the time at which the trail starts."""
        course, newest = self._read(), self._samples[-1]
        instants = list(course.instants)
        if instants and (newest.time - instants[-1].time) * self._step < 0.001:
            return instants, course.start  # a report's times are whole milliseconds
        return [*instants, _follow(course.instants, *newest)], course.start

    def find_pose(self, time: float, start: float) -> Pose | None:
        """Interpolate the pose at `time`; None in a gap, and outside the trail from `start` on."""
        index = bisect.bisect_left(self._samples, (time,))
        around = [
            sample
            for sample in self._samples[max(index - 1, 0) : index + 1]
            if sample.time >= start
        ]
        return _interpolate(around[0], around[-1], time) if around and time > start - 1e-6 else None

    def _thin(self, index: int) -> None:
        """Drop the sample at `index` or the one before, if they share a tick of the fine grid."""
        first = self._samples[index - 1].time * SAMPLES_PER_STEP
        second = self._samples[index].time * SAMPLES_PER_STEP
        tick = round(first)
        if second - tick < 0.5:
            del self._samples[index - (abs(second - tick) < abs(first - tick))]

    def _read(self) -> _Course:
        """Follow the samples that are new, and return the state after the last one."""
        samples, course = self._samples, self._courses[-1]
        for index in range(bisect.bisect_left(samples, (course.time,)), len(samples)):
            before, after = samples[max(index - 1, 0)], samples[index]
            if after.time <= course.time:
                continue
            if index == 0 or self._is_jump(index):
                before, course = after, _UNREAD._replace(time=after.time, start=after.time)
                self._courses.append(course)
                ticks = {math.ceil(after.time - 1e-6)}
            elif (first := math.floor(before.time + 1e-6) + 1) > after.time + 1e-6:
                continue
            else:
                ticks = {first, first + 1, first + 2, math.floor(after.time + 1e-6)}
            for tick in sorted(ticks):
                if tick <= after.time + 1e-6 and (pose := _interpolate(before, after, tick)):
                    course = _extend(course, after.time, _follow(course.instants, tick, pose))
            self._courses.append(course)
        return course

    def _is_jump(self, index: int) -> bool:
        """Tell whether the segment that ends at `index` continues neither of its neighbours."""
        samples = self._samples
        a, b = samples[index - 1], samples[index]
        if math.dist(a.pose, b.pose) < _JUMP_RADIANS / 2.1:  # the usual case, in one call
            return False
        ends = [end for end in (index - 1, index + 1) if 0 < end < len(samples)]
        return bool(ends) and all(
            _is_surprise(a, b, samples[end - 1], samples[end], self._step) for end in ends
        )

    def _forget(self) -> None:
        """Drop the samples beyond the history, except those around its kept instants."""
        self._read()
        horizon = self.newest - self._history
        index = bisect.bisect_right(self._courses, horizon, key=lambda course: course.time) - 1
        if index > 0:
            del self._courses[:index]
            oldest = self._courses[0]
            index = bisect.bisect_left(self._samples, (oldest.time,))
            spared = {
                tick for instant in oldest.instants for tick in (instant.time - 1, instant.time)
            }
            old, recent = self._samples[: max(index - 2, 0)], self._samples[max(index - 2, 0) :]
            self._samples = [sample for sample in old if math.floor(sample.time) in spared] + recent
            self._floor = oldest.time
        self._limit = len(self._samples) + self._history * SAMPLES_PER_STEP // 4


def rotate(pose: Pose, x: float, y: float, z: float) -> tuple[float, float, float]:
    """Turn a vector of the body's frame into the axes of the odometry."""
    _, _, _, w, i, j, k = pose
    a, b, c = 2 * (j * z - k * y), 2 * (k * x - i * z), 2 * (i * y - j * x)
    return x + w * a + j * c - k * b, y + w * b + k * a - i * c, z + w * c + i * b - j * a


def _interpolate(before: Sample, after: Sample, time: float) -> Pose | None:
    nearest = before if time - before.time < after.time - time else after
    offset, gap = abs(time - nearest.time), after.time - before.time
    if offset < 1e-6 or not 0 < gap <= MAX_GAP:
        return nearest.pose if offset <= MAX_OFFSET else None
    share, a, b = (time - before.time) / gap, before.pose, after.pose
    cosine = a[3] * b[3] + a[4] * b[4] + a[5] * b[5] + a[6] * b[6]
    angle = math.acos(min(abs(cosine), 1.0)) or 1e-9
    first = math.sin((1 - share) * angle) / math.sin(angle)
    second = math.copysign(math.sin(share * angle) / math.sin(angle), cosine)
    return (
        *[a[axis] + share * (b[axis] - a[axis]) for axis in (0, 1, 2)],
        *[first * a[axis] + second * b[axis] for axis in (3, 4, 5, 6)],
    )


def _follow(instants: tuple[Instant, ...], time: float, pose: Pose) -> Instant:
    """Make the instant after `instants`. Its way is the chord, so that jitter does not add up."""
    if not instants:
        return Instant(time, pose, 0, 0, time, time)
    last, (x, y, z, w, i, j, k), way, turn, started, resumed = instants[-1]
    # The turn about z, of the rotation from the last pose to this one.
    cosine = pose[3] * w + pose[4] * i + pose[5] * j + pose[6] * k
    sine = pose[6] * w - pose[3] * k + pose[5] * i - pose[4] * j
    way += round(MILLI * math.hypot(pose[0] - x, pose[1] - y, pose[2] - z))
    turn += round(MILLI * 2 * math.atan2(abs(sine), abs(cosine)))
    return Instant(time, pose, way, turn, started, time if time - last > MAX_GAP else resumed)


def _extend(course: _Course, time: float, instant: Instant) -> _Course:
    """Append `instant`. A full trail drops a resting instant if it has many, else its oldest."""
    _, start, instants, resting, had_paused = course
    has_paused = bool(instants) and instant.way - instants[-1].way <= RESTING_WAY
    if had_paused and has_paused:
        resting = (*resting[:-1], True)
    if len(instants) == KEPT_INSTANTS:
        index = resting.index(True) if sum(resting) > RESTING_INSTANTS else 0
        instants = instants[:index] + instants[index + 1 :]
        resting = resting[:index] + resting[index + 1 :]
    return _Course(time, start, (*instants, instant), (*resting, False), has_paused or not instants)


def _is_surprise(a: Sample, b: Sample, c: Sample, d: Sample, step: float) -> bool:
    """Tell whether no robot moves from `a` to `b` next to a motion from `c` to `d`.

    A robot may accelerate by half a g, and also swing its velocity round by a radian a second.
    """
    seconds, other = (b.time - a.time) * step, (d.time - c.time) * step
    (x, y, z, *_), (u, v, w, *_), ratio = c.pose, d.pose, seconds / other
    expected = a.pose[0] + (u - x) * ratio, a.pose[1] + (v - y) * ratio, a.pose[2] + (w - z) * ratio
    acceleration = _ACCELERATION + math.hypot(u - x, v - y, w - z) / other
    slack = _JUMP_METRES + acceleration * seconds * (seconds + other) / 2
    if math.dist(expected, b.pose[:3]) > slack:
        return True
    angle = _measure_angle(a.pose, b.pose) - _JUMP_RADIANS - _TURN_RATE * seconds
    return angle > 0 and angle > 2 * ratio * _measure_angle(c.pose, d.pose)


def _measure_angle(a: Pose, b: Pose) -> float:
    return 2 * math.acos(min(abs(a[3] * b[3] + a[4] * b[4] + a[5] * b[5] + a[6] * b[6]), 1.0))
