"""The pipeline that rotates a complex 2×2 block from both sides."""

from collections.abc import Sequence
from typing import Any

from amaranth import Cat, Module, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.rotation_table import SINE_BITS, VERSINE_BITS
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS
from tmesh_hw.eigen.parallel.formats import BLOCK, NUMBER, ROTATION, has_overflow
from tmesh_hw.vendor import vendor_of
from tmesh_hw.vendor.vendor import MULTIPLY_LATENCY, Vendor

#: The cycles of a rotation from one side: the multipliers, and two adders.
_SIDE = MULTIPLY_LATENCY + 2


class BlockRotator(wiring.Component):
    """Computes L† X R for a block X in each cycle, on 48 multipliers.

    Members
    -------
    block, left, right: X, L and R. A rotation of zeros is the identity.
    result: the product, `latency` cycles later
    overflow: a number left its range; one cycle after that `result`
    """

    latency = 2 * _SIDE

    def __init__(self) -> None:
        operands = {"block": In(BLOCK), "left": In(ROTATION), "right": In(ROTATION)}
        super().__init__({**operands, "result": Out(BLOCK), "overflow": Out(1)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        vendor = vendor_of(platform)
        columns = []
        for upper, lower in zip(*self.block, strict=True):
            # Exchanging the real and the imaginary parts conjugates the rotation.
            pair = [upper[1], upper[0], lower[1], lower[0]]
            p_im, p_re, q_im, q_re = _rotate_pair(m, vendor, pair, self.left)
            columns.append([[p_re, p_im], [q_re, q_im]])
        rows = [p + q for p, q in zip(*columns, strict=True)]
        right = ROTATION(vendor.delay_line(m, self.right, _SIDE))
        results = [x for row in rows for x in _rotate_pair(m, vendor, row, right)]
        m.d.comb += self.result.eq(Cat(x[: NUMBER.width] for x in results))

        halfway = vendor.delay_line(m, Cat(has_overflow(x) for row in rows for x in row), 1)
        earlier = vendor.delay_line(m, halfway.any(), _SIDE - 1)
        overflows = vendor.delay_line(m, Cat(earlier, *map(has_overflow, results)), 1)
        m.d.comb += self.overflow.eq(overflows.any())
        return m


def _rotate_pair(m: Module, vendor: Vendor, pair: Sequence[Value], rotation: Any) -> list[Value]:
    """Return the parts of two complex numbers times a `rotation`, each with one bit more."""

    def multiply(factor: Value, x: Value) -> Value:
        return vendor.multiply(m, factor, x[EXTRA_BITS:].as_signed())

    def register(x: Value, width: int) -> Value:
        return vendor.delay_line(m, x[:width].as_signed(), 1)

    def update(x: Value, products: Value, *, adds: bool) -> Value:
        # Each product keeps one bit too many, which rounds it as the carry into its adder.
        loss = multiply(rotation.h, x).shift_right(VERSINE_BITS - EXTRA_BITS - 1)
        doubled = vendor.delay_line(m, x, MULTIPLY_LATENCY).shift_left(1)
        kept = Cat(int(adds), register((doubled - loss)[1:], NUMBER.width)).as_signed()
        gain = register(products[SINE_BITS - EXTRA_BITS - 1 :], NUMBER.width + 2)
        return register((kept + gain if adds else kept - gain)[1:], NUMBER.width + 1)

    p_re, p_im, q_re, q_im = (x[: NUMBER.width].as_signed() for x in pair)
    s_re, s_im = rotation.s_re, rotation.s_im
    return [
        update(p_re, multiply(s_re, q_re) + multiply(s_im, q_im), adds=False),
        update(p_im, multiply(s_re, q_im) - multiply(s_im, q_re), adds=False),
        update(q_re, multiply(s_re, p_re) - multiply(s_im, p_im), adds=True),
        update(q_im, multiply(s_re, p_im) + multiply(s_im, p_re), adds=True),
    ]
