"""*Purify*: makes an agent's three qubits a frame again.

A frame is three orthogonal Bloch vectors of the length ¼. A gossip shortens and skews them. Purify
scales all three by one gain, adds to each the cross product of the two others, and scales again.
That squares the agent's state as a 4×4 matrix, so the skew of a near frame falls to second order.

The numbers are halves of Bloch components in Q(2,16), so a frame's vectors have the length `UNIT`.
Each sum of products is exact. It is then divided by `UNIT`, rounded half to even, and clipped to
18 bits. The gain comes from a table with linear interpolation, and is below 16. A maximally mixed
agent thus stays so. Vectors grow less than 256-fold, and reach their full length from 1/200 of it.

The cross products cancel a mirrored frame, so only amplified noise remains of it. For right-handed
vectors, `tmesh.core.tensor.golden.bounds.purify_frame` bounds the error.
"""

import functools
import math

import numpy as np

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import BoolArray, IntArray, round_shift, saturate
from tmesh.core.tensor.commands import FRACTION, WIDTH

#: The length of a frame's vectors, which is also the gain 1.
UNIT_BITS = FRACTION - 3
UNIT = 1 << UNIT_BITS

#: The low bits of a squared norm, which interpolate within a segment of the table of gains.
SEGMENT_BITS = 8

#: A diagonal entry of the maximally mixed qubit.
HALF = 1 << FRACTION - 1


@functools.cache
def tabulate_gains() -> IntArray:
    """Return √(3 / n) at both ends of each segment of squared norms n, in steps of 1 / `UNIT`."""
    norms = range(1 << SEGMENT_BITS, (1 << WIDTH - 1) + 1, 1 << SEGMENT_BITS)
    doubled = (math.isqrt(4 * AXES * UNIT**3 // norm) for norm in norms)
    return np.array([(1 << WIDTH - 1) - 1, *((gain + 1) // 2 for gain in doubled)])


def purify(qubits: IntArray) -> tuple[IntArray, BoolArray]:
    """Purify the packed `qubits` (n, 3, 4) of n agents. Return the new ones, and n overflow flags.

    An agent is flagged if the root mean square length of its Bloch vectors exceeds 0.577. No
    number of any other agent clips.
    """
    top, bottom, re, im = np.moveaxis(qubits, -1, 0)
    vectors, saturated = _scale_vectors(np.stack([(top - bottom) >> 1, re, im], axis=-1))
    # The axes z, x and −y of a packed qubit are left-handed, which swaps the factors.
    crossed = np.cross(np.roll(vectors, -2, axis=1), np.roll(vectors, -1, axis=1))
    vectors, _ = _scale_vectors(_round_sums(UNIT * vectors + crossed)[0])
    z, re, im = np.moveaxis(vectors, -1, 0)
    return np.stack([HALF + z, HALF - z, re, im], axis=-1), saturated


def _scale_vectors(vectors: IntArray) -> tuple[IntArray, BoolArray]:
    """Give each agent's `vectors` (n, 3, 3) the root mean square length `UNIT`."""
    norms, saturated = _round_sums(np.square(vectors).sum(axis=(1, 2)))
    segments, places = np.divmod(norms, 1 << SEGMENT_BITS)
    starts, ends = tabulate_gains()[[segments, segments + 1],]
    gains, _ = _round_sums(UNIT * starts + (ends - starts) * (places << UNIT_BITS - SEGMENT_BITS))
    return _round_sums(vectors * gains[:, None, None])[0], saturated


def _round_sums(sums: IntArray) -> tuple[IntArray, BoolArray]:
    return saturate(round_shift(sums, UNIT_BITS), WIDTH)
