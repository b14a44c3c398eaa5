"""The numbers of the parallel eigensolver."""

import itertools

from amaranth import Value, signed

from tmesh.core.numeric import MULTIPLIER_WIDTH
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS
from tmesh_hw.layouts import Vector, struct

#: A number in Q(2,22) plus `BIAS`, which is half an LSB. Its top 18 bits are thus already rounded.
NUMBER = signed(MULTIPLIER_WIDTH + EXTRA_BITS)
BIAS = 1 << EXTRA_BITS - 1

#: A complex 2×2 block, and the row, column and part (1 is imaginary) of each of its numbers.
BLOCK = Vector(Vector(Vector(NUMBER, 2), 2), 2)
PLACES = list(itertools.product(range(2), repeat=3))

#: The sine and the versine of `tmesh.core.tensor.golden.rotation_table`.
ROTATION = struct(s_re=signed(MULTIPLIER_WIDTH), s_im=signed(MULTIPLIER_WIDTH), h=MULTIPLIER_WIDTH)


def negate_number(x: Value) -> Value:
    """Return the negative of a `NUMBER`, with its bias and one bit more."""
    return 2 * BIAS - x


def has_overflow(x: Value) -> Value:
    """Tell whether `x`, which has one bit more than a `NUMBER`, needs that bit."""
    return x[NUMBER.width] ^ x[NUMBER.width - 1]
