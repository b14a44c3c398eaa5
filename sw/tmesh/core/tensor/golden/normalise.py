"""The golden model of the division by the trace, which ends a step."""

import dataclasses

import numpy as np

from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import BoolArray, IntArray, any_flag, round_shift, saturate
from tmesh.core.tensor.golden.algebra import SLACK


@dataclasses.dataclass(frozen=True)
class Normalised:
    """The result of `normalise`: groups of 2×2 density matrices, each divided by its trace.

    `states` has the shape (..., k, 2, 2, 2): k matrices per group, with real and imaginary parts on
    the last axis. It is in Q(2, f). The other fields have one entry per group. `weight` is the
    trace that each of its matrices had before the division. `saturated` flags an overflow, and
    `vanished` a trace too small to divide by.
    """

    states: IntArray
    weight: IntArray
    saturated: BoolArray
    vanished: BoolArray


def reciprocal(p: IntArray, f: int) -> IntArray:
    """Return 1/p in fixed point with f + 2 fraction bits, rounded down and clipped to below 2.

    `p` is a number in [½, 1) with f + 5 fraction bits.
    """
    return np.minimum((1 << (2 * f + 7)) // p, (1 << (f + 3)) - 1)


def normalise(y: IntArray, f: int) -> Normalised:
    """Divide groups of Hermitian 2×2 matrices by their trace, to get density matrices in Q(2, f).

    `y` is (..., k, 2, 2, 2): k matrices per group, with real and imaginary parts on the last axis.
    It has 2f + 1 fraction bits. All matrices of a group must have the same trace.

    A trace below 2⁻⁸ sets the result's flag `vanished`, and gives maximally mixed states. A trace
    of 2 or more sets `saturated`.
    """
    full = 2 * f + 2
    p = y[..., 0, 0, 0, 0] + y[..., 0, 1, 1, 0]
    vanished = p < 1 << (2 * f + 1 - WEIGHT_BITS)
    overflow = p >= 1 << full
    weight, _ = saturate(round_shift(p, f + 1), f + 2)
    bounded = np.where(vanished, 1 << (full - 1), np.minimum(p, (1 << full) - 1))
    shift = np.zeros(bounded.shape, dtype=np.int64)
    for bit in range(1, WEIGHT_BITS + 2):
        shift += bounded < 1 << (full - bit)
    g = reciprocal((bounded << shift) >> (f - 3), f)
    numerators = np.stack(
        [y[..., 0, 0, 0] - y[..., 1, 1, 0], 2 * y[..., 0, 1, 0], 2 * y[..., 0, 1, 1]], axis=-1
    )
    numerators = np.where(vanished[..., None, None], np.int64(0), numerators)
    # A larger numerator saturates all the same, but its shift could overflow int64.
    limit = 1 << 61 - WEIGHT_BITS
    numerators = np.clip(numerators, -limit, limit)
    scaled, flag = saturate(round_shift(numerators << shift[..., None, None], f + 1), f + 2, SLACK)
    products = scaled * g[..., None, None]
    z = round_shift((1 << (2 * f + 3)) + products[..., 0], f + 4)
    re, im = (round_shift(products[..., k], f + 4) for k in (1, 2))
    zero = np.zeros_like(z)
    rows = [z, zero, re, im, re, -im, (1 << f) - z, zero]
    states = np.stack(rows, axis=-1).reshape(*z.shape, 2, 2, 2)
    return Normalised(states, weight, any_flag(flag, (-1, -2)) | overflow, vanished)
