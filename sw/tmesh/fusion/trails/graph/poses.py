"""The poses of all nodes in all hypotheses, and rotations about z with the core's sines."""

import dataclasses
import math

import numpy as np

from tmesh.core.golden.logarithms import ANGLE_BITS, SINE_BITS, cosine, sine
from tmesh.core.isa.relax import BIAS, HEADING
from tmesh.core.numeric import FloatArray, IntArray

#: The steps of an angle in a whole turn, and in a radian.
FULL_TURN = 1 << ANGLE_BITS
RADIAN = FULL_TURN / math.tau

_COSINES, _SINES = (wave(np.arange(FULL_TURN)) / 2**SINE_BITS for wave in (cosine, sine))

#: sin / (sin + cos) rises through a quadrant. These are its values between two steps.
_SLOPES = _SINES[: FULL_TURN // 4 + 1] / (_SINES + _COSINES)[: FULL_TURN // 4 + 1]
_BORDERS = (_SLOPES[1:] + _SLOPES[:-1]) / 2


@dataclasses.dataclass(frozen=True)
class HypothesisPoses:
    """Where each node's frame lies in each hypothesis, which is the last axis of each array."""

    places: FloatArray  #: (nodes, 3, h), in metres
    angles: IntArray  #: (nodes, h): the rotation about z, in steps of `FULL_TURN`
    biases: FloatArray  #: (nodes, h), in metres

    @classmethod
    def from_states(cls, states: FloatArray) -> "HypothesisPoses":
        """Split an array (nodes, coordinates, h) that has the coordinates in RELAX's order."""
        return cls(states[:, :HEADING].copy(), round_angles(states), states[:, BIAS].copy())

    def to_states(self) -> FloatArray:
        """Return the array that `from_states` takes."""
        return np.concatenate([self.places, self.angles[:, None], self.biases[:, None]], axis=1)

    def select(self, hypotheses: IntArray) -> "HypothesisPoses":
        """Return the given `hypotheses`, in their order."""
        return HypothesisPoses(*(array[..., hypotheses] for array in vars(self).values()))

    def move_into(self, origins: FloatArray, angles: IntArray) -> "HypothesisPoses":
        """Express the poses in frames with `origins` (3, h) and `angles` (h,), where h may be 1."""
        places = turn_points(self.places - origins, np.broadcast_to(-angles, self.angles.shape))
        return HypothesisPoses(places, (self.angles - angles) & (FULL_TURN - 1), self.biases)


def turn_points(points: FloatArray, angles: IntArray) -> FloatArray:
    """Turn `points` (m, 3, h) about z by `angles` (m, h), as the core does."""
    cos, sin = to_headings(angles)
    x, y = points[:, 0], points[:, 1]
    turned = np.empty((len(angles), 3, max(angles.shape[1], points.shape[2])))
    turned[:, 0], turned[:, 1], turned[:, 2] = cos * x - sin * y, sin * x + cos * y, points[:, 2]
    return turned


def to_headings(angles: IntArray) -> tuple[FloatArray, FloatArray]:
    """Return the core's cosines and sines of `angles`."""
    angles = angles & (FULL_TURN - 1)
    return _COSINES[angles], _SINES[angles]


def to_angles(cos: FloatArray, sin: FloatArray) -> IntArray:
    """Invert `to_headings`. Unlike arctan2, this gives the same bits on every machine."""
    acute = np.searchsorted(_BORDERS, np.abs(sin) / np.maximum(np.abs(sin) + np.abs(cos), 1e-9))
    return np.where(cos < 0, FULL_TURN // 2 - acute, acute) * np.where(sin < 0, -1, 1)


def round_angles(states: FloatArray) -> IntArray:
    """Return the headings of `states` (nodes, coordinates, h) in whole steps."""
    return np.asarray(np.rint(states[:, HEADING]).astype(np.int64) & (FULL_TURN - 1))


def subtract_states(a: FloatArray, b: FloatArray) -> FloatArray:
    """Return a − b for states (nodes, coordinates, h), with the shorter turn between headings."""
    difference = a - b
    difference[:, HEADING] -= FULL_TURN * np.rint(difference[:, HEADING] / FULL_TURN)
    return difference
