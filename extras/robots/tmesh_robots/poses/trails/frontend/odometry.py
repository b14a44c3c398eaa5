"""A robot's odometry: its poses at any time, its jumps, and the keyframes that a trail keeps.

Times count in steps of the trail. The code works on plain floats, which beat arrays at these sizes.
"""

import bisect
import math
from typing import NamedTuple

from tmesh_robots.poses.trails.frontend import jumps
from tmesh_robots.poses.trails.frontend.jumps import Frame, Pose, Roughness, Segment
from tmesh_robots.poses.trails.messages.report import MAX_POINT, MILLI

#: The keyframes on the grid that a trail keeps, and how many of them may rest.
KEPT_KEYFRAMES, RESTING_KEYFRAMES = 30, 8

#: A keyframe rests if both of its kept neighbours are this near. An odd one may be twice as far, so
#: that slow robots all keep the even ones, and a window that is long enough to rule out rivals.
RESTING_METRES = 0.2

#: Odometry is thinned to this many samples a step.
SAMPLES_PER_STEP = 20

#: Poses are interpolated across at most this many steps.
MAX_GAP = 2.5

#: A sample without such a neighbour stands for the times within this many steps.
MAX_OFFSET = 0.1

#: A jump may be spread over this many seconds, and a longer silence may hide one.
_JUMP_SECONDS = 0.5

#: This many poses in a row outvote a few whose stamps lie far ahead of them.
_OUTVOTING_POSES = 4


class Sample(NamedTuple):
    """A pose with its time."""

    time: float
    raw: Pose
    pose: Pose  #: in the continuous frame, once the sample is read


class Keyframe(NamedTuple):
    """A keyframe in the continuous frame, and the millimetres and milliradians covered until it."""

    time: float
    pose: Pose
    travelled: int
    rotated: int
    bridged: tuple[float, float]  #: the variances of all jumps and gaps so far, in m² and rad²
    started: float  #: the time of the trail's very first keyframe
    resumed: float  #: that of the first keyframe after the latest gap


class _Breaks(NamedTuple):
    """The jumps and gaps so far. Each time is that of the first sample after one."""

    start: float  #: of the trail
    jump: float
    gap: float = -math.inf
    frame: Frame | None = None  #: from the raw frame into the continuous one
    bridged: tuple[float, float] = (0.0, 0.0)

    def add_variances(self, position: float, yaw: float) -> "_Breaks":
        return self._replace(bridged=(self.bridged[0] + position, self.bridged[1] + yaw))


class _State(NamedTuple):
    """The state of the trail once the odometry up to `time` is read."""

    time: float
    breaks: _Breaks
    keyframes: tuple[Keyframe, ...] = ()
    resting: tuple[bool, ...] = ()  #: for each keyframe; the newest one never rests
    last: Segment | None = None  #: the latest that was no jump
    roughness: Roughness = Roughness()


_UNREAD = _State(-math.inf, _Breaks(-math.inf, -math.inf))


class Odometry:
    """Takes poses in any order. `step` is in seconds, and `history` in steps.

    Late poses count within `history` of the newest one.
    """

    def __init__(self, step: float, history: int) -> None:
        self._step, self._history = step, history
        self._samples: list[Sample] = []  # ascending
        self._states = [_UNREAD]  # ascending; a late sample undoes those that it affects
        self._latest = _UNREAD  # the last of them, or one between two keyframes
        self._floor = -math.inf
        self._lookahead = _JUMP_SECONDS / max(step, 1)
        self._surprise = -math.inf  # the end of the latest segment that later ones had to judge
        self._late = -math.inf, 0  # the last late pose's time, and how many led up to it in a row
        self._limit = history * SAMPLES_PER_STEP // 8

    @property
    def newest(self) -> float:
        """The time of the newest pose; −∞ without any."""
        return self._samples[-1].time if self._samples else -math.inf

    @property
    def newest_sample(self) -> Sample:
        """The newest pose, as of the last call of `list_keyframes`."""
        return self._samples[-1]

    def find_last_jump(self) -> float:
        """Return the time of the first sample after the last jump, whether bridged or not."""
        return self._read().breaks.jump

    def add(self, time: float, pose: Pose) -> float:
        """Record a pose. Return the time after which `find_pose` may answer otherwise now."""
        if time <= self._floor:
            return math.inf
        samples, sample = self._samples, Sample(time, pose, pose)
        index = len(samples)
        if index and time <= samples[-1].time:
            if time < samples[0].time - self._history and not self._are_few(0):
                return math.inf
            index = bisect.bisect_left(samples, (time,))
            if samples[index].time == time:
                del samples[index]
            else:
                self._drop_future(index, time)
        samples.insert(index, sample)
        count = len(samples)
        for later in (index + 1, index, index - 1) if index + 1 < count else (index - 1,):
            if 0 < later < len(samples) - 1:  # the newest sample always stays
                self._thin(later)
        index -= 2 * (len(samples) < count)
        changed = samples[index - 1].time if index >= 1 else -math.inf
        if changed - self._lookahead <= self._surprise:
            index = bisect.bisect_left(samples, (changed - self._lookahead,))
            changed = samples[index - 1].time if index else -math.inf
        while len(self._states) > 1 and self._states[-1].time > changed:
            self._states.pop()
        if self._latest.time > changed:
            self._latest = self._states[-1]
        if len(samples) > self._limit:
            self._forget()
        return changed

    def list_keyframes(self) -> tuple[list[Keyframe], float]:
        """Return the kept keyframes with the newest pose, and the time of the trail's start."""
        state, newest = self._read(), self._samples[-1]
        keyframes = list(state.keyframes)
        if keyframes and (newest.time - keyframes[-1].time) * self._step < 0.001:
            return keyframes, state.breaks.start  # a report's times are whole milliseconds
        return [*keyframes, _follow(state, newest.time, newest.pose)], state.breaks.start

    def find_pose(self, time: float, start: float) -> Pose | None:
        """Interpolate the pose at `time`; None in a gap, and outside the trail from `start` on."""
        samples = self._samples
        index = bisect.bisect_left(samples, (time,))
        before, after = samples[index - (index > 0)], samples[index - (index == len(samples))]
        if after.time < start or time <= start - 1e-6:
            return None
        return _interpolate(before if before.time >= start else after, after, time)

    def _drop_future(self, index: int, time: float) -> None:
        """Drop a few samples from `index` on, if the odometry continues long before them."""
        last, count = self._late
        is_next = 0 < time - last <= MAX_GAP < self._samples[index].time - time
        self._late = time, count + 1 if is_next else 1
        if self._late[1] >= _OUTVOTING_POSES and self._are_few(index):
            del self._samples[index:]

    def _are_few(self, index: int) -> bool:
        """Tell whether the samples from `index` on could stem from one glitch of the clock."""
        samples = self._samples
        return len(samples) - index < _OUTVOTING_POSES or self.newest - samples[index].time <= 1

    def _thin(self, index: int) -> None:
        """Drop the sample at `index` or the one before, if they share a tick of the fine grid."""
        first = self._samples[index - 1].time * SAMPLES_PER_STEP
        second = self._samples[index].time * SAMPLES_PER_STEP
        tick = round(first)
        if second - tick < 0.5:
            del self._samples[index - (abs(second - tick) < abs(first - tick))]

    def _read(self) -> _State:
        """Follow the samples that are new, and return the state after the last one."""
        samples, state = self._samples, self._latest
        if not samples or samples[-1].time <= state.time:
            return state
        for index in range(bisect.bisect_left(samples, (state.time,)), len(samples)):
            time, raw, pose = samples[index]
            if time <= state.time:
                continue
            state = (index and self._continue(state, index)) or _State(time, _Breaks(time, time))
            if (frame := state.breaks.frame) or pose is not raw:
                pose = jumps.move_pose(frame, raw) if frame else raw
                if max(map(abs, pose)) > MAX_POINT / MILLI:
                    state, pose = _State(time, _Breaks(time, time)), raw
                samples[index] = Sample(time, raw, pose)
            before, after = samples[index - 1], samples[index]
            if state.breaks.start == time:
                before, first = after, math.ceil(time - 1e-6)
            elif (first := math.floor(before.time + 1e-6) + 1) > time + 1e-6:
                continue
            ticks = range(first, math.floor(time + 1e-6) + 1)
            for tick in ticks if len(ticks) <= MAX_GAP + 1 else (first, ticks[-1]):
                if between := _interpolate(before, after, tick):
                    state = _extend(state, _follow(state, tick, between))
            self._states.append(state)
        self._latest = state
        return state

    def _continue(self, state: _State, index: int) -> _State | None:
        """Follow the segment that ends at `index`. Return None for a jump without a bridge."""
        _, breaks, keyframes, resting, last, roughness = state
        segment, time = self._measure(index), self._samples[index].time
        seconds, is_jump = segment.seconds, True
        usual = max(MAX_GAP * roughness.seconds, _JUMP_SECONDS)
        is_gap = seconds > min(usual, MAX_GAP * self._step)
        if is_gap and segment.ends_at_zero:
            return None
        if last:
            is_jump, metres, radians = jumps.compare_segments(segment, last, roughness)
            if seconds <= MAX_GAP * self._step:
                roughness = roughness.add(seconds, metres, radians)
        if is_jump and self._stays_jump(state, segment, index):
            if is_gap or not last:
                return None
            breaks = breaks.add_variances(*jumps.estimate_variances(segment, last, state.roughness))
            a, b = self._samples[index - 1].raw, self._samples[index].raw
            frame, segment = jumps.bridge_jump(breaks.frame or (0, 0, 0, 0), a, b, seconds, last)
            breaks = breaks._replace(jump=time, frame=frame)
        elif is_gap:
            # All that the last velocity does not explain may be a jump.
            metres, radians = jumps.measure_misses(segment, last or segment)
            breaks = breaks.add_variances(metres * metres / 3, radians * radians)
            if seconds > self._step or max(metres, radians) > jumps.MAX_NOISE:
                breaks = breaks._replace(gap=time)
        return _State(time, breaks, keyframes, resting, segment, roughness)

    def _stays_jump(self, state: _State, segment: Segment, index: int) -> bool:
        """Tell whether the segments after a surprising one fail to confirm its velocity."""
        time = self._samples[index].time
        self._surprise = max(self._surprise, time)
        end = min(
            bisect.bisect_left(self._samples, (time + self._lookahead,)) + 1, len(self._samples)
        )
        if not (later := [*map(self._measure, range(index + 1, end))]):
            return state.last is not None
        last, roughness = state.last, state.roughness
        return any(
            jumps.compare_segments(segment, other, roughness)[0]
            and not (last and jumps.is_corner(last, segment, other))
            for other in later
        )

    def _measure(self, index: int) -> Segment:
        (start, a, _), (end, b, _) = self._samples[index - 1], self._samples[index]
        return jumps.measure_segment(start * self._step, a, end * self._step, b)

    def _forget(self) -> None:
        """Drop the samples beyond the history, except those around its kept keyframes."""
        self._read()
        horizon = self.newest - self._history
        index = bisect.bisect_right(self._states, horizon, key=lambda state: state.time) - 1
        if index > 0:
            del self._states[:index]
            oldest = self._states[0]
            index = bisect.bisect_left(self._samples, (oldest.time,))
            spared = {
                tick for keyframe in oldest.keyframes for tick in (keyframe.time - 1, keyframe.time)
            }
            old, recent = self._samples[: max(index - 2, 0)], self._samples[max(index - 2, 0) :]
            self._samples = [sample for sample in old if math.floor(sample.time) in spared] + recent
            self._floor = oldest.time
        self._limit = len(self._samples) + self._history * SAMPLES_PER_STEP // 8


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


def _follow(state: _State, time: float, pose: Pose) -> Keyframe:
    """Make the next keyframe. The chord counts as travelled, so that jitter does not add up."""
    if not state.keyframes:
        return Keyframe(time, pose, 0, 0, (0.0, 0.0), time, time)
    last, breaks = state.keyframes[-1], state.breaks
    travelled = last.travelled + round(MILLI * math.dist(last.pose[:3], pose[:3]))
    rotated = last.rotated + round(MILLI * abs(jumps.measure_yaw(last.pose, pose)))
    resumed = time if last.time < breaks.gap - 1e-6 else last.resumed
    return Keyframe(time, pose, travelled, rotated, breaks.bridged, last.started, resumed)


def _extend(state: _State, keyframe: Keyframe) -> _State:
    """Append `keyframe`. A full trail drops a resting keyframe if it has many, else its oldest."""
    keyframes, resting = [*state.keyframes, keyframe], [*state.resting, False]
    if state.keyframes:
        resting[-2] = _is_resting(keyframes, len(keyframes) - 2)
    if len(keyframes) > KEPT_KEYFRAMES:
        index = resting.index(True) if sum(resting) > RESTING_KEYFRAMES else 0
        del keyframes[index], resting[index]
        if index:
            resting[index - 1 : index + 1] = [_is_resting(keyframes, i) for i in (index - 1, index)]
    return _State(*state[:2], tuple(keyframes), tuple(resting), state.last, state.roughness)


def _is_resting(keyframes: list[Keyframe], index: int) -> bool:
    point, before, after = (
        keyframes[index].pose[:3],
        keyframes[max(index - 1, 0)],
        keyframes[index + 1],
    )
    metres = max(math.dist(point, before.pose[:3]), math.dist(point, after.pose[:3]))
    return metres <= RESTING_METRES * (1 + keyframes[index].time % 2)
