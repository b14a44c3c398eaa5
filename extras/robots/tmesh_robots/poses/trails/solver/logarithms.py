"""Rounds factors to the core's logarithms, with the same bits on every machine."""

import math
from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.support.compiled import inlined
from tmesh_robots.relax.commands import OCTAVE, OFF

#: 2^(−1 + (k + ½)/32), by square roots alone, since IEEE 754 rounds those exactly.
_HALF_STEP = math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(math.sqrt(2))))))
_MIDPOINTS = np.cumprod(np.full(2 * OCTAVE, _HALF_STEP))[::2] / 2

#: How many of them lie below each 1024th.
_PARTS = 1024
_STEPS = np.searchsorted(_MIDPOINTS, (np.arange(_PARTS) + 0.5) / _PARTS).astype(np.int8)


def to_logarithm(factors: Any) -> IntArray:
    """Return the core's logarithms of positive `factors`, within its range."""
    fractions, exponents = np.frexp(factors)
    steps = OCTAVE * (exponents - 1) + _STEPS[(fractions * _PARTS).astype(np.int64)]
    return np.minimum(np.maximum(steps, OFF, dtype=np.int64), -OFF - 1)


@inlined
def take_logarithm(factor: float) -> int:
    """Do `to_logarithm` within a kernel, for one number."""
    fraction, exponent = math.frexp(factor)
    steps = OCTAVE * (exponent - 1) + int(_STEPS[int(fraction * _PARTS) % _PARTS])
    return min(max(steps, OFF), -OFF - 1)
