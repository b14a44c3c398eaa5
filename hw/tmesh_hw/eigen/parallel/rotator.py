"""The pipeline that rotates a complex 2×2 block from both sides."""

from collections.abc import Sequence
from typing import Any

from amaranth import Cat, Module, Mux, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.rotation_table import SINE_BITS, VERSINE_BITS
from tmesh_hw.eigen.parallel.formats import SolverShapes
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY, WIDE_LATENCY, Vendor

#: The cycles of the adders that follow the multipliers of each side.
_ADDERS = 2


def count_rotator_cycles(shapes: SolverShapes) -> int:
    """Return a `BlockRotator`'s latency. Wide products take longer, and a cycle to be scaled."""
    return 2 * ((WIDE_LATENCY + 1 if shapes.fine_bits else MULTIPLY_LATENCY) + _ADDERS)


class BlockRotator(wiring.Component):
    """Computes L† X R for a block X in each cycle, with 48 products.

    Members
    -------
    block, left, right: X, L and R. A rotation of zeros is the identity.
    result: the product, `latency` cycles later
    overflow: a number left its range; one cycle after that `result`
    """

    def __init__(self, shapes: SolverShapes) -> None:
        self._shapes = shapes
        self.latency = count_rotator_cycles(shapes)
        self._side = self.latency // 2
        rotation = In(shapes.rotation)
        operands = {"block": In(shapes.block), "left": rotation, "right": rotation}
        super().__init__({**operands, "result": Out(shapes.block), "overflow": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        vendor = vendor_of(platform)
        shapes = self._shapes
        columns = []
        for upper, lower in zip(*self.block, strict=True):
            # Exchanging the real and the imaginary parts conjugates the rotation.
            pair = [upper[1], upper[0], lower[1], lower[0]]
            p_im, p_re, q_im, q_re = self._rotate_pair(m, vendor, pair, self.left)
            columns.append([[p_re, p_im], [q_re, q_im]])
        rows = [p + q for p, q in zip(*columns, strict=True)]
        right = shapes.rotation(vendor.delay_line(m, self.right, self._side))
        results = [x for row in rows for x in self._rotate_pair(m, vendor, row, right)]
        m.d.comb += self.result.eq(Cat(x[: shapes.number.width] for x in results))

        halfway = vendor.delay_line(m, Cat(shapes.has_overflow(x) for row in rows for x in row), 1)
        earlier = vendor.delay_line(m, halfway.any(), self._side - 1)
        overflows = vendor.delay_line(m, Cat(earlier, *map(shapes.has_overflow, results)), 1)
        m.d.comb += self.overflow.eq(overflows.any())
        return m

    def _rotate_pair(
        self, m: Module, vendor: Vendor, pair: Sequence[Value], rotation: Any
    ) -> list[Value]:
        """Return the parts of two complex numbers times a `rotation`, each with one bit more."""
        width = self._shapes.number.width
        fine_bits = self._shapes.fine_bits
        dropped_bits = self._shapes.dropped_bits
        if fine_bits:
            is_fine = add_delays(m, rotation.is_fine, WIDE_LATENCY + 1, reset_less=True)

        def multiply(factor: Value, x: Value) -> Value:
            rounded = x[dropped_bits:].as_signed()
            if fine_bits:
                return vendor.multiply_wide(m, rounded, factor)
            return vendor.multiply(m, factor, rounded)

        def scale(product: Value, age: int) -> Value:
            if not fine_bits:
                return product
            scaled = Mux(is_fine[age], product.shift_right(fine_bits), product)
            return vendor.delay_line(m, scaled, 1)

        def register(x: Value, bits: int) -> Value:
            return vendor.delay_line(m, x[:bits].as_signed(), 1)

        def update(x: Value, products: Value, *, adds: bool) -> Value:
            # Each product keeps one bit too many, which rounds it as the carry into its adder.
            loss = multiply(rotation.h, x).shift_right(VERSINE_BITS - dropped_bits - 1)
            doubled = vendor.delay_line(m, x, self._side - _ADDERS).shift_left(1)
            reduced = register((doubled - scale(loss, WIDE_LATENCY))[1:], width)
            kept = Cat(int(adds), reduced).as_signed()
            total = register(products[SINE_BITS - dropped_bits - 1 :], width + 2)
            gain = scale(total, WIDE_LATENCY + 1)
            return register((kept + gain if adds else kept - gain)[1:], width + 1)

        p_re, p_im, q_re, q_im = (x[:width].as_signed() for x in pair)
        s_re, s_im = rotation.s_re, rotation.s_im
        return [
            update(p_re, multiply(s_re, q_re) + multiply(s_im, q_im), adds=False),
            update(p_im, multiply(s_re, q_im) - multiply(s_im, q_re), adds=False),
            update(q_re, multiply(s_re, p_re) - multiply(s_im, p_im), adds=True),
            update(q_im, multiply(s_re, p_im) + multiply(s_im, p_re), adds=True),
        ]
