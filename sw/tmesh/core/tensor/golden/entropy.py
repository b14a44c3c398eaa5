"""The von Neumann entropy −Σ λ ln λ in integers, equal to the gateware bit for bit.

Each eigenvalue λ is clipped to [0, 1], and written as m·2⁻ˢ with a mantissa m in [1, 2). Then −λ ln
λ = 2⁻ˢ·m·(s ln 2 − ln m). This takes one multiplication, once ln m has been interpolated linearly
from a table.
"""

import functools
import itertools
import math

import numpy as np

from tmesh.core.numeric import IntArray, round_shift
from tmesh.core.tensor.golden.cordic import CordicFormat

#: The table of ln m has 2^SEGMENT_BITS segments.
SEGMENT_BITS = 6

#: Bits of the place within a segment, and fraction bits of the logarithm in the table.
PLACE_BITS, LOG_FRACTION = 12, 20

#: Fraction bits of the two factors, m and its logarithm, of at most 18 bits each.
MANTISSA, FACTOR = 17, 14

#: Fraction bits in which the terms are added.
SUM_FRACTION = 24


@functools.cache
def logarithms() -> tuple[list[int], list[int]]:
    """Tabulate ln m for a mantissa 1 ≤ m < 2, for linear interpolation in equal segments.

    Returns two lists: ln m at the start of each segment, and its increase across the segment. Both
    hold integers with `LOG_FRACTION` fraction bits.
    """
    scale, segments = 1 << LOG_FRACTION, 1 << SEGMENT_BITS
    points = [round(math.log(1 + k / segments) * scale) for k in range(segments + 1)]
    return points[:-1], [b - a for a, b in itertools.pairwise(points)]


def doublings(f: int) -> list[int]:
    """Tabulate s·ln 2 in fixed point, for the logarithm of an eigenvalue λ = m·2⁻ˢ.

    The table has one entry for each shift s that can bring the mantissa m into [1, 2).
    """
    steps = CordicFormat(f).fraction + 1
    return [round(s * math.log(2) * (1 << LOG_FRACTION)) for s in range(steps)]


def terms(values: IntArray, f: int) -> IntArray:
    """Return the entropy term −λ ln λ for each eigenvalue λ in `values`.

    The eigenvalues are integers with ``CordicFormat(f).fraction`` fraction bits. The results are
    integers with `SUM_FRACTION` fraction bits.
    """
    fraction = CordicFormat(f).fraction
    u = np.clip(values, 0, 1 << fraction)
    shift = np.zeros_like(u)
    for bit in range(fraction):
        shift += u < 1 << (fraction - bit)
    # m with 30 fraction bits, its leading one left out.
    m = ((u << shift) << (30 - fraction)) & ((1 << 30) - 1)
    start, rise = (np.array(table) for table in logarithms())
    segment = m >> (30 - SEGMENT_BITS)
    place = (m >> (30 - SEGMENT_BITS - PLACE_BITS)) & ((1 << PLACE_BITS) - 1)
    log_m = start[segment] + ((rise[segment] * place) >> PLACE_BITS)
    log = (np.array(doublings(f))[shift] - log_m) >> (LOG_FRACTION - FACTOR)
    mantissa = (1 << MANTISSA) + (m >> (30 - MANTISSA))
    product = (mantissa * log) >> (MANTISSA + FACTOR - SUM_FRACTION)
    return np.where(u == 0, np.int64(0), product >> shift)


def entropy(values: IntArray, f: int) -> IntArray:
    """Return the entropy (...,) of the eigenvalues `values` (..., n).

    The eigenvalues are integers with ``CordicFormat(f).fraction`` fraction bits. The result is in
    nats, as integers with `f` fraction bits.
    """
    total = np.sum(terms(values, f), axis=-1)
    return np.asarray(round_shift(total, SUM_FRACTION - f), dtype=np.int64)
