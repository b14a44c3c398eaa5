"""Chooses the rotations of `parallel_jacobi` from a table, without a division or a square root.

A rotation is J = [[1 − h, s], [−s̄, 1 − h]], with a complex *sine* s and a real *versine* h. It
should zero a *pivot*, the off-diagonal entry of a 2×2 block whose diagonal differs by a *gap*.
Logarithms of both address the table, so the angle is a few per cent off. That only slows the last
sweeps. A J that is not unitary would change the eigenvalues, so each entry is chosen to be.

A format with more than 16 fraction bits needs finer rotations, but s and h must still fit a
multiplier. So they get `fine_bits` further fraction bits, which are zero in a large rotation.
"""

import functools

import numpy as np

from tmesh.core.numeric import IntArray

#: The fraction bits of s and of h in Q(2,16). Both fit a multiplier of 18 bits: h has no sign.
SINE_BITS = 17
VERSINE_BITS = 19

#: A logarithm has this many fraction bits, and ignores the last `IGNORED_BITS` of its operand.
LOG_BITS = 5
IGNORED_BITS = 3

#: A pivot whose parts' logarithms are below this rounds to zero, so no rotation can shrink it.
MIN_PIVOT_LOG = 3

#: The table's rows are log₂|pivot / gap| in eighths. The first one leaves a matrix as it is.
RATIO_BITS = 3
RATIOS = range(-24 << RATIO_BITS, 8 << RATIO_BITS)

#: The table's columns are the pivot's phases within an octant. Column 0 is exactly real.
PHASES = 16
_PHASE_STEP = np.pi / 4 / (PHASES - 0.5)

#: An entry's sine may move by this many units, towards one whose versine needs no rounding. A
#: relative move costs `_MOVE_COST` times as much as a unit of that rounding.
_MAX_MOVE = 8
_MOVE_COST = 8

#: The fraction of a logarithm, by the bits behind its operand's leading one.
LOG_FRACTIONS = (np.log2(1 + (np.arange(32) + 0.5) / 32) * 2**LOG_BITS).astype(np.int64)

#: The table's column, by the distance of the logarithms of a pivot's parts, in sixteenths.
COLUMNS = np.rint(np.arctan(2 ** -((np.arange(128) + 0.5) / 16)) / _PHASE_STEP).astype(np.int64)


@functools.cache
def build_table(fine_bits: int = 0) -> IntArray:
    """Return the larger part of s, its smaller part, and h, in an array (3, ratios, phases)."""
    # A row serves four differences of logarithms, whose mean lies ⅜ of a row above the first.
    ratios = 2 ** ((np.array(RATIOS)[:, None] + 3 / 8) / 2**RATIO_BITS)
    phases = np.arange(PHASES) * _PHASE_STEP
    angles = np.arctan(2 * ratios / np.cos(phases)) / 2
    ideal = np.sin(angles) * np.exp(1j * phases) * 2**SINE_BITS
    is_small = abs(ideal) * 2**fine_bits < 2**SINE_BITS - 2 * _MAX_MOVE
    scale = np.where(is_small, 2**fine_bits, 1)
    ideal *= scale
    moves = np.arange(-_MAX_MOVE, _MAX_MOVE + 1)
    sines = np.round(ideal) + np.add.outer(moves, 1j * moves).reshape(-1, 1, 1)
    squares = (sines.real**2 + sines.imag**2) / (scale << SINE_BITS) ** 2
    versines = (1 - np.sqrt(1 - squares)) * (scale << VERSINE_BITS)
    unit = 2**fine_bits // scale
    costs = abs(versines - np.rint(versines)) * unit + _MOVE_COST * abs(sines / ideal - 1)
    costs[(sines.real < 0) | (sines.imag < 0)] = np.inf
    best = costs.argmin(axis=0, keepdims=True)
    parts = [np.take_along_axis(part, best, 0)[0] for part in (sines.real, sines.imag, versines)]
    return np.asarray(np.rint(parts) * unit, np.int64)


def choose_rotation(gap: IntArray, re: IntArray, im: IntArray, fine_bits: int) -> IntArray:
    """Return Re s, Im s and h on a new first axis, for the pivots `re` + i·`im`."""
    log_re, log_im = _take_log(re), _take_log(im)
    log_pivot = np.maximum(log_re, log_im)
    ratio = np.minimum(log_pivot - _take_log(gap) >> LOG_BITS - RATIO_BITS, RATIOS[-1])
    row = np.where(log_pivot >> LOG_BITS < MIN_PIVOT_LOG, 0, ratio - RATIOS[0])
    column = COLUMNS.take(_drop_sign(log_re - log_im) >> 1, mode="clip")
    larger, smaller, versine = build_table(fine_bits)[:, row, column]
    sine = np.where(log_re < log_im, [smaller, larger], [larger, smaller])
    return np.stack([*np.where(np.stack([re, im]) ^ gap < 0, -sine, sine), versine])


def _drop_sign(x: IntArray) -> IntArray:
    return np.maximum(x, ~x)


def _take_log(x: IntArray) -> IntArray:
    """Return log₂|x| plus a constant. One set bit stands for the ignored ones, so 0 has a log."""
    mantissa, exponent = np.frexp(_drop_sign(x) >> IGNORED_BITS << 1 | 1)
    fraction = LOG_FRACTIONS[((2 * mantissa - 1) * len(LOG_FRACTIONS)).astype(np.int64)]
    return np.asarray((exponent - 1 << LOG_BITS) + fraction)
