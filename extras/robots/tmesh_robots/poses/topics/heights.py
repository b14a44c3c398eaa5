"""Turns the readings of a `Range` into heights. A rangefinder leans with its body.

A barometer's height does not lean, and comes in the same message. The odometry tells them apart.

The beam follows the x of the message's frame if TF points that downwards, and else the body's −z.
Until the robot has climbed, a `Range` is a rangefinder if it has bounds up to 200 m, or its frame
points down.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

from tmesh.core.numeric import FloatArray

#: A beam that leans further hits walls, or ground that is far away.
MAX_TILT_DEGREES = 45

#: A sensor that states a longer reach is no rangefinder.
MAX_BEAM_METRES = 200

#: Readings are compared over this many seconds, in which the odometry hardly drifts.
_SPAN = 0.5

#: A misfit below these metres tells nothing.
_NOISE_METRES = 0.01

#: Twice the logarithm of the likelihood ratio that overrules a message's hints: three σ.
_EVIDENCE = 9


class HeightSample(NamedTuple):
    """A reading, with the height of the odometry and the direction of up in the body's frame."""

    time: float
    metres: float
    mount: FloatArray  #: the motion from the sensor into the body
    z: float
    up: FloatArray


class Altimeter:
    """One sensor of heights. Bounds hint at a rangefinder, as does a frame that looks down."""

    def __init__(self, has_bounds: bool) -> None:
        self._is_hinted, self._count = has_bounds, 0
        #: The squared misfits to the odometry's climbs, if the readings are vertical or lean.
        self._vertical = self._leaning = _NOISE_METRES**2
        self._last: HeightSample | None = None

    @property
    def leans(self) -> bool:
        """Whether the readings so far are distances along a beam, and not heights."""
        evidence = self._count * math.log(self._vertical / self._leaning)
        return evidence > (-_EVIDENCE if self._is_hinted else _EVIDENCE)

    def convert(self, readings: Sequence[HeightSample]) -> list[float]:
        """Return the body's heights, with NaN wherever the beam leans too far."""
        for reading in readings:
            self._compare(reading)
        return [*map(_correct_tilt if self.leans else _subtract_mount, readings)]

    def _compare(self, new: HeightSample) -> None:
        self._is_hinted |= _looks_down(new)
        old = self._last
        if math.isnan(_correct_tilt(new)) or (old and abs(new.time - old.time) < _SPAN):
            return
        if old:
            # Both misfits are metres of the reading, or its noise alone would favour leaning.
            vertical = new.metres - old.metres - (climb := new.z - old.z)
            leaning = (_correct_tilt(new) - _correct_tilt(old) - climb) / _find_cosine(new)
            if min(abs(vertical), abs(leaning)) < 1:  # else the odometry or the ground has jumped
                self._vertical += vertical**2 + _NOISE_METRES**2
                self._leaning += leaning**2 + _NOISE_METRES**2
                self._count += 1
        self._last = new


def _subtract_mount(reading: HeightSample) -> float:
    return reading.metres - float(reading.mount[2, 3])


def _correct_tilt(reading: HeightSample) -> float:
    return reading.metres * _find_cosine(reading) - float(reading.up @ reading.mount[:3, 3])


def _looks_down(reading: HeightSample) -> bool:
    """Tell whether the frame's x, along which a `Range` measures, points down from the body."""
    return bool(reading.mount[2, 0] < -0.5)


def _find_cosine(reading: HeightSample) -> float:
    """Return the cosine of the beam's tilt, or NaN if that is too large."""
    cosine = -reading.up @ reading.mount[:3, 0] if _looks_down(reading) else reading.up[2]
    return float(cosine) if cosine >= math.cos(math.radians(MAX_TILT_DEGREES)) else math.nan
