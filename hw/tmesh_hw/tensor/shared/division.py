"""The steps of the division by the trace p that do not depend on the divider's form."""

from amaranth import C, Cat, Value

from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.leading_zeros import count_leading_zeros
from tmesh_hw.tensor.arithmetic import round_even
from tmesh_hw.tensor.formats import Format


class DividerFormat(Format):
    """A `Format` with the sizes of the divider."""

    def __init__(self, f: int) -> None:
        super().__init__(f)
        self.trace_bits = 2 * self.f + 2  # of a trace below 2
        self.divisor_bits = self.f + 5  # cut from the top of the shifted trace
        self.reciprocal_bits = self.f + 3
        #: The cycles that a component takes. The divider has a stage for each bit.
        self.cycles = self.reciprocal_bits + 10
        self._lowest = self.trace_bits - 1 - WEIGHT_BITS  # the bit of 2⁻⁸

    def find_shift(self, p: Value) -> Value:
        """Return the shift that brings `p` into [½, 1)."""
        top = self.trace_bits - 1
        return count_leading_zeros(Cat(p[self._lowest : top], p[top:-1].any()))[1]

    def vanishes(self, p: Value) -> Value:
        """Tell whether `p` is below 2⁻⁸."""
        return p[-1] | ~p[self._lowest : -1].any()

    def overflows(self, p: Value) -> Value:
        """Tell whether `p` is 2 or more."""
        return ~p[-1] & p[self.trace_bits : -1].any()

    def cut_divisor(self, shifted: Value, overflow: Value) -> Value:
        """Return the divisor of `normalise.reciprocal`, from the top of the `shifted` trace."""
        bits = self.divisor_bits
        return Cat(shifted[-bits:-1] | overflow.replicate(bits - 1), C(1, 1))


def multiply_by_reciprocal(fmt: DividerFormat, flow: Dataflow, scaled: Tap, reciprocal: Tap) -> Tap:
    """Return half of `scaled` · `reciprocal` in Q(2, f). The reciprocal's top bit is always set."""
    fraction = flow.wire(lambda g: g[: fmt.width], reciprocal)
    partial = flow.multiply_exactly(scaled, fraction)
    product = flow.stage(lambda x, y: x + (y << fmt.width), partial, scaled)
    return round_even(flow, product, fmt.f + 4)
