"""Tells a jump of the odometry from motion, and finds the frame that bridges it.

A jump fits neither the velocity before it nor a velocity soon after it. The tolerance follows the
odometry's own roughness, so smooth odometry reveals small jumps, and agile flight causes none.
Units are seconds, metres and radians.
"""

import math
from typing import NamedTuple

#: x, y and z, and a unit quaternion w, x, y, z.
type Pose = tuple[float, ...]

#: A shift x, y, z, after a rotation about z by the fourth number.
type Frame = tuple[float, float, float, float]

#: The least and the greatest tolerance for noise, in metres or radians.
_MIN_NOISE, MAX_NOISE = 0.15, 0.5

#: Any robot may accelerate by half a g, and one with rough motion by 3 g.
_MIN_ACCELERATION, _MAX_ACCELERATION = 5.0, 30.0

#: How fast a robot may swing its velocity round, and by how much its yaw rate may change at once.
_SWING_RATE, _YAW_RATE = 2.0, 3.0

#: Between those bounds, the tolerance is this many times the RMS miss of the last 2 to 50 segments.
_SIGMAS, _MIN_MEMORY, _MEMORY = 5.0, 2, 50


class Segment(NamedTuple):
    """The motion between two samples."""

    middle: float  #: its time
    seconds: float
    velocity: tuple[float, float, float]
    yaw_rate: float
    ends_at_zero: bool  #: as odometry does when it restarts


class Roughness(NamedTuple):
    """Running means over recent segments. A *miss* is the error of keeping the last velocity."""

    segments: int = 0
    seconds: float = math.inf
    square_metres: float = (MAX_NOISE / _SIGMAS) ** 2
    square_radians: float = (MAX_NOISE / _SIGMAS) ** 2

    def add(self, seconds: float, metres: float, radians: float) -> "Roughness":
        """Return the means with one more segment's duration and misses."""
        count, period, square_metres, square_radians = self
        share = 1 / min(count + 2, _MEMORY)
        return Roughness(
            count + 1,
            period + share * (seconds - period) if count else seconds,
            square_metres + share * (metres * metres - square_metres),
            square_radians + share * (radians * radians - square_radians),
        )


def measure_segment(start: float, a: Pose, end: float, b: Pose) -> Segment:
    """Measure the motion from the pose `a` at the time `start` to `b` at `end`."""
    seconds = max(end - start, 1e-6)
    velocity = (b[0] - a[0]) / seconds, (b[1] - a[1]) / seconds, (b[2] - a[2]) / seconds
    is_zero = math.hypot(*b[:3], b[6]) < _MIN_NOISE and math.hypot(*a[:3], 2 * a[6]) > MAX_NOISE
    return Segment((start + end) / 2, seconds, velocity, measure_yaw(a, b) / seconds, is_zero)


def compare_segments(
    segment: Segment, other: Segment, roughness: Roughness
) -> tuple[bool, float, float]:
    """Tell whether `segment` cannot continue `other`. Also return its misses, up to the limits."""
    middle, seconds, _, _, ends_at_zero = segment
    metres, radians = measure_misses(segment, other)
    if metres < _MIN_NOISE and radians < _MIN_NOISE:
        return False, metres, radians
    lever = seconds * abs(middle - other.middle)
    acceleration = math.hypot(_MIN_ACCELERATION, _SWING_RATE * math.hypot(*other.velocity))
    usual = math.sqrt(roughness.square_metres) if roughness.segments >= _MIN_MEMORY else math.inf
    max_metres = max(
        MAX_NOISE if ends_at_zero else _MIN_NOISE + acceleration * lever,
        min(_SIGMAS * usual, MAX_NOISE + _MAX_ACCELERATION * lever),
    )
    noise = _SIGMAS * math.sqrt(roughness.square_radians)
    max_radians = min(max(noise, _MIN_NOISE), MAX_NOISE) + _YAW_RATE * seconds
    if ends_at_zero and roughness.segments >= _MIN_MEMORY:
        max_radians = min(max_radians, max(noise, MAX_NOISE))
    is_surprise = metres > max_metres or radians > max_radians
    return is_surprise, min(metres, max_metres), min(radians, max_radians)


def is_corner(before: Segment, segment: Segment, after: Segment) -> bool:
    """Tell whether the velocity of `segment` lies between two that differ clearly."""
    a, b, c = before.velocity, segment.velocity, after.velocity
    return math.dist(a, c) > max(math.dist(a, b), math.dist(b, c), _MIN_NOISE / segment.seconds)


def bridge_jump(
    frame: Frame, a: Pose, b: Pose, seconds: float, last: Segment
) -> tuple[Frame, Segment]:
    """Bridge the jump from the raw pose `a`, which `frame` makes continuous, to `b`.

    Returns the frame in which `b` continues the `last` segment, and that segment in the new axes.
    """
    angle = last.yaw_rate * seconds - measure_yaw(a, b)
    ahead = [a[axis] + last.velocity[axis] * seconds for axis in range(3)]
    x, y, z = move_pose(frame, (*ahead, *a[3:]))[:3]
    u, v, w = _rotate(frame[3] + angle, *b[:3])
    last = last._replace(velocity=_rotate(-angle, *last.velocity))
    return (x - u, y - v, z - w, frame[3] + angle), last


def estimate_variances(jump: Segment, last: Segment, roughness: Roughness) -> tuple[float, float]:
    """Return the variances of a bridge: along an axis, and of the heading.

    A heading that jumps alone may have corrected itself or really turned, so all of it is in doubt.
    """
    metres, radians = measure_misses(jump, last)
    doubt = radians if metres < MAX_NOISE else 0.0
    return roughness.square_metres, roughness.square_radians + doubt * doubt


def move_pose(frame: Frame, pose: Pose) -> Pose:
    """Apply `frame` to `pose`."""
    (x, y, z), (w, i, j, k) = _rotate(frame[3], *pose[:3]), pose[3:]
    cos, sin = math.cos(frame[3] / 2), math.sin(frame[3] / 2)
    rotation = cos * w - sin * k, cos * i - sin * j, cos * j + sin * i, cos * k + sin * w
    return x + frame[0], y + frame[1], z + frame[2], *rotation


def measure_yaw(a: Pose, b: Pose) -> float:
    """Return the angle about z of the rotation from `a` to `b`, within ±π."""
    cosine = b[3] * a[3] + b[4] * a[4] + b[5] * a[5] + b[6] * a[6]
    sine = b[6] * a[3] - b[3] * a[6] + b[5] * a[4] - b[4] * a[5]
    return 2 * math.atan2(sine if cosine >= 0 else -sine, abs(cosine))


def measure_misses(segment: Segment, other: Segment) -> tuple[float, float]:
    """Return the metres and radians by which the velocity of `other` misses `segment`."""
    radians = math.remainder((segment.yaw_rate - other.yaw_rate) * segment.seconds, math.tau)
    return math.dist(segment.velocity, other.velocity) * segment.seconds, abs(radians)


def _rotate(angle: float, x: float, y: float, z: float) -> tuple[float, float, float]:
    cos, sin = math.cos(angle), math.sin(angle)
    return cos * x - sin * y, sin * x + cos * y, z
