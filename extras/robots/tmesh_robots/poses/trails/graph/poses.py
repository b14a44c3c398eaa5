"""The poses of all nodes in all hypotheses, and rotations about z with the core's sines.

*Poses* are one array (nodes, coordinates, hypotheses). The coordinates are those of RELAX: x, y and
z in metres, the heading in steps of `FULL_TURN`, and the range bias in metres. The filter's
*states* have the odometry's scale as a sixth, and may have headings between two steps.
"""

import math
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.compiled import compiled, inlined
from tmesh_robots.relax.commands import COORDINATES, HEADING, X, Y, Z
from tmesh_robots.relax.golden.logarithms import ANGLE_BITS, SINE_BITS, sine

#: The coordinates of the position.
XYZ = slice(HEADING)

#: The steps of an angle in a whole turn, and in a radian.
FULL_TURN = 1 << ANGLE_BITS
RADIAN = FULL_TURN / math.tau

_QUARTER_TURN, _SINE_STEP = FULL_TURN // 4, 1 / 2**SINE_BITS
_SINES = sine(np.arange(FULL_TURN + _QUARTER_TURN) % FULL_TURN).astype(np.int16)


def round_angles(states: FloatArray) -> IntArray:
    """Return the headings (nodes, h) of `states` in whole steps."""
    return np.rint(states[:, HEADING]).astype(np.int64) & (FULL_TURN - 1)


def round_poses(states: FloatArray) -> FloatArray:
    """Return the poses in `states`, with headings in whole steps."""
    poses = states[:, :COORDINATES].copy()
    poses[:, HEADING] = round_angles(states)
    return poses


def subtract_states(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return a − b, with the shorter rotation between headings."""
    difference = a - b
    difference[:, HEADING] = wrap_angle(difference[:, HEADING])
    return difference


def move_into(states: FloatArray, frame: FloatArray) -> FloatArray:
    """Return `states` relative to the pose `frame` (coordinates, h or 1), with whole headings."""
    moved = states.copy()
    move_in_place(moved, to_plain(frame))
    return moved


def rotate_points(points: FloatArray, angles: IntArray) -> FloatArray:
    """Rotate `points` (m, 3, h) about z by `angles` (m, h), as the core does."""
    rotated = np.empty((len(angles), 3, max(angles.shape[1], points.shape[2])))
    rotated[:, X], rotated[:, Y] = rotate(*to_headings(angles), points[:, X], points[:, Y])
    rotated[:, Z] = points[:, Z]
    return rotated


def to_signs(words: npt.NDArray[np.uint64]) -> FloatArray:
    """Turn random `words` (..., 1) into ±1 for each hypothesis, alike on all machines."""
    return np.asarray(1.0 - 2.0 * np.unpackbits(words.astype("<u4").view(np.uint8), axis=-1))


@inlined
def to_headings(angles: Any) -> tuple[Any, Any]:
    """Return the core's cosines and sines of whole `angles`."""
    steps = angles & (FULL_TURN - 1)
    return _SINES[steps + _QUARTER_TURN] * _SINE_STEP, _SINES[steps] * _SINE_STEP


@inlined
def rotate(cos: Any, sin: Any, x: Any, y: Any) -> tuple[Any, Any]:
    """Rotate the point (x, y) to the left."""
    return cos * x - sin * y, sin * x + cos * y


@inlined
def wrap_angle(angle: Any) -> Any:
    """Return the same rotation within half a turn of zero."""
    return angle - FULL_TURN * np.rint(angle / FULL_TURN)


@inlined
def round_angle(heading: float) -> int:
    """Return a heading in whole steps, as `round_angles` does."""
    return int(np.rint(heading)) & (FULL_TURN - 1)


@inlined
def rotate_by(heading: float, x: float, y: float) -> tuple[float, float]:
    """Rotate the point (x, y) by the nearest whole heading."""
    cos, sin = to_headings(round_angle(heading))
    return rotate(cos, sin, x, y)


@inlined
def to_angle(cos: float, sin: float) -> int:
    """Invert `to_headings` by bisection. Unlike arctan2, this gives the same bits everywhere."""
    low, high = 0, _QUARTER_TURN
    while low < high:
        middle = (low + high) // 2
        (a, b), (c, d) = to_headings(middle), to_headings(middle + 1)
        if abs(sin) * (a + c) > abs(cos) * (b + d):
            low = middle + 1
        else:
            high = middle
    return (FULL_TURN // 2 - low if cos < 0 else low) * (-1 if sin < 0 else 1)


@inlined
def square_offset(x: float, y: float, z: float, angle: float) -> tuple[float, float, float]:
    """Return the squares of a difference of poses, as `square_distances` does."""
    return x * x + y * y, z * z, angle * angle * (1 / (RADIAN * RADIAN))


@compiled
def square_distances(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return the squared horizontal, vertical and heading differences (nodes, 3, h) of poses.

    Both are contiguous, and `b` may have one hypothesis. The heading is in radians.
    """
    squares = np.empty((len(a), 3, a.shape[2]))
    for n in range(len(a)):
        for h in range(a.shape[2]):
            k = min(h, b.shape[2] - 1)
            x, y, z = a[n, X, h] - b[n, X, k], a[n, Y, h] - b[n, Y, k], a[n, Z, h] - b[n, Z, k]
            angle = wrap_angle(a[n, HEADING, h] - b[n, HEADING, k])
            squares[n, 0, h], squares[n, 1, h], squares[n, 2, h] = square_offset(x, y, z, angle)
    return squares


@compiled
def move_in_place(states: FloatArray, frame: FloatArray) -> None:
    """Do `move_into` for contiguous arrays that share no memory."""
    for h in range(states.shape[2]):
        k = min(h, frame.shape[1] - 1)
        x, y, z, angle = frame[X, k], frame[Y, k], frame[Z, k], round_angle(frame[HEADING, k])
        cos, sin = to_headings(-angle)
        for n in range(len(states)):
            states[n, X, h], states[n, Y, h] = rotate(
                cos, sin, states[n, X, h] - x, states[n, Y, h] - y
            )
            states[n, Z, h] -= z
            states[n, HEADING, h] = (round_angle(states[n, HEADING, h]) - angle) & (FULL_TURN - 1)
