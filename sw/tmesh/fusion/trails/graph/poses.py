"""The poses of all nodes in all hypotheses, and rotations about z with the core's sines.

*Poses* are one array (nodes, coordinates, hypotheses). The coordinates are those of RELAX: x, y and
z in metres, the heading in steps of `FULL_TURN`, and the range bias in metres. The filter's
*states* have the odometry's scale as a sixth, and may have headings between two steps.
"""

import math

import numpy as np
import numpy.typing as npt

from tmesh.core.golden.logarithms import ANGLE_BITS, SINE_BITS, cosine, sine
from tmesh.core.isa.relax import COORDINATES, HEADING
from tmesh.core.numeric import FloatArray, IntArray

#: The coordinates of the position.
XYZ = slice(HEADING)

#: The steps of an angle in a whole turn, and in a radian.
FULL_TURN = 1 << ANGLE_BITS
RADIAN = FULL_TURN / math.tau

_COSINES, _SINES = (wave(np.arange(FULL_TURN)) / 2**SINE_BITS for wave in (cosine, sine))

#: sin / (sin + cos) rises through a quadrant. These are its values between two steps.
_SLOPES = _SINES[: FULL_TURN // 4 + 1] / (_SINES + _COSINES)[: FULL_TURN // 4 + 1]
_BORDERS = (_SLOPES[1:] + _SLOPES[:-1]) / 2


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
    difference[:, HEADING] -= FULL_TURN * np.rint(difference[:, HEADING] / FULL_TURN)
    return difference


def move_into(states: FloatArray, frame: FloatArray) -> FloatArray:
    """Return the poses in `states` relative to the pose `frame` (coordinates, h or 1)."""
    poses, angles = states[:, :COORDINATES].copy(), round_angles(frame[None])
    poses[:, XYZ] = rotate_points(states[:, XYZ] - frame[XYZ], -angles.repeat(len(poses), axis=0))
    poses[:, HEADING] = (round_angles(states) - angles) & (FULL_TURN - 1)
    return poses


def rotate_points(points: FloatArray, angles: IntArray) -> FloatArray:
    """Rotate `points` (m, 3, h) about z by `angles` (m, h), as the core does."""
    cos, sin = to_headings(angles)
    x, y = points[:, 0], points[:, 1]
    rotated = np.empty((len(angles), 3, max(angles.shape[1], points.shape[2])))
    rotated[:, 0], rotated[:, 1], rotated[:, 2] = cos * x - sin * y, sin * x + cos * y, points[:, 2]
    return rotated


def to_signs(words: npt.NDArray[np.uint64]) -> FloatArray:
    """Turn random `words` (..., 1) into ±1 for each hypothesis, alike on all machines."""
    return np.asarray(1.0 - 2.0 * np.unpackbits(words.astype("<u4").view(np.uint8), axis=-1))


def to_headings(angles: IntArray) -> tuple[FloatArray, FloatArray]:
    """Return the core's cosines and sines of `angles`."""
    angles = angles & (FULL_TURN - 1)
    return _COSINES[angles], _SINES[angles]


def to_angles(cos: FloatArray, sin: FloatArray) -> IntArray:
    """Invert `to_headings`. Unlike arctan2, this gives the same bits on every machine."""
    acute = np.searchsorted(_BORDERS, np.abs(sin) / np.maximum(np.abs(sin) + np.abs(cos), 1e-9))
    return np.where(cos < 0, FULL_TURN // 2 - acute, acute) * np.where(sin < 0, -1, 1)
