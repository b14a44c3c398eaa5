"""Coarse arithmetic on logarithms (Mitchell 1962), and sines. This module defines their bits.

A logarithm counts 32nds of an octave. Its upper bits are a number's exponent, and its five lowest
are the bits behind the number's leading one. `log` is thus up to 8 % too small, and `exp` up to
6.2 % too large. RELAX uses them only for factors that scale a whole force.
"""

import numpy as np

from tmesh.core.numeric import IntArray

#: The bits of an angle in a whole turn, and the fraction bits of its sine.
ANGLE_BITS = SINE_BITS = 14

#: `scale` clips its logarithm to these. The first gives zero for any number of 24 bits.
MIN_SCALE, MAX_SCALE = -26 * 32, 5 * 32 - 1

#: The odd polynomial of sin(πx/2) for |x| ≤ 1, with alternating signs and 15 fraction bits.
SINE_TERMS = (51472, 21165, 2603, 142)


def log(x: IntArray) -> IntArray:
    """Return 32 log₂ x for 0 ≤ x < 2³¹, rounded down. Zero counts as 1."""
    x = np.maximum(x, 1)
    exponent = np.frexp(x)[1].astype(np.int64) - 1
    return 32 * exponent + ((x << 5) >> exponent) - 32


def exp(logarithm: IntArray) -> IntArray:
    """Return 2^(logarithm/32), rounded down. That is 0 for any negative logarithm."""
    power = ((32 + (logarithm & 31)) << np.maximum(logarithm >> 5, 0)) >> 5
    return np.where(logarithm < 0, 0, power)


def log_one_plus(logarithm: IntArray) -> IntArray:
    """Return the logarithm of 1 + x, given that of x."""
    return np.maximum(logarithm, 0) + exp(5 * 32 - np.abs(logarithm))


def scale(x: IntArray, logarithm: IntArray) -> IntArray:
    """Return x · 2^(logarithm/32) for x of 24 bits, with halves rounded up."""
    logarithm = np.clip(logarithm, MIN_SCALE, MAX_SCALE)
    return ((x * (32 + (logarithm & 31)) >> 4 - (logarithm >> 5)) + 1) >> 1


def sine(angle: IntArray) -> IntArray:
    """Return the sine of any `angle`, within 1.5 of its last bits."""
    quarter = 1 << ANGLE_BITS - 2
    x = quarter - np.abs((angle & 2 * quarter - 1) - quarter)
    square, total = x * x >> 9, np.zeros_like(x)
    for term in reversed(SINE_TERMS):
        total = term - (total * square >> 15)
    magnitude = (x * total + (1 << 12)) >> 13
    return np.where(angle & 2 * quarter, -magnitude, magnitude)


def cosine(angle: IntArray) -> IntArray:
    """Return the cosine of any `angle`."""
    return sine(angle + (1 << ANGLE_BITS - 2))
