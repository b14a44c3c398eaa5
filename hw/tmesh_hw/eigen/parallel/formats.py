"""The numbers of the parallel eigensolver."""

import itertools

from amaranth import Value, signed

from tmesh.core.numeric import MULTIPLIER_WIDTH
from tmesh.core.tensor.golden.parallel_jacobi import count_dropped_bits, count_fine_bits
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS
from tmesh_hw.layouts import NamedArray, struct

#: The row, column and part (1 is imaginary) of each number of a block.
PLACES = list(itertools.product(range(2), repeat=3))


class SolverShapes:
    """The shapes inside a solver whose input has `f` fraction bits.

    Attributes
    ----------
    fine_bits: the fraction bits beyond 16
    dropped_bits: the last bits of a number, which enter no multiplier
    bias: half of a factor's last bit. Each number carries it, so its top bits are already rounded.
    number: a number in Q(2, f + 6), plus `bias`. block: a complex 2×2 block of such numbers.
    rotation: the sine and the versine of `tmesh.core.tensor.golden.rotation_table`. They include
        their `fine_bits` only if the rotation `is_fine`.
    """

    def __init__(self, f: int) -> None:
        self.fine_bits = count_fine_bits(f)
        self.dropped_bits = count_dropped_bits(f)
        self.bias = 1 << self.dropped_bits - 1
        self.number = signed(2 + f + EXTRA_BITS)
        self.block = NamedArray(NamedArray(NamedArray(self.number, 2), 2), 2)
        sine = signed(MULTIPLIER_WIDTH)
        self.rotation = struct(
            s_re=sine, s_im=sine, h=MULTIPLIER_WIDTH, is_fine=int(self.fine_bits > 0)
        )

    def has_overflow(self, x: Value) -> Value:
        """Tell whether `x`, which has one bit more than a `number`, needs that bit."""
        return x[self.number.width] ^ x[self.number.width - 1]

    def negate(self, x: Value) -> Value:
        """Return the negative of a `number`, with its bias and one bit more."""
        return 2 * self.bias - x
