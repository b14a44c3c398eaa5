"""Complex multiplication at full width."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import MULTIPLIER_WIDTH, IntArray
from tmesh.core.tensor.golden import algebra
from tmesh.support import checks
from tmesh_hw.numbers import Complex
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of


class ComplexMultiply(wiring.Component):
    """Multiplies complex integers exactly: ``o.p = i.a * i.b``.

    With ``i.conjugate``, b is conjugated first. The result is wide enough that nothing rounds or
    overflows. The block takes one product per cycle, and uses 4 real multipliers.

    Parameters
    ----------
    width: operand width in bits, at most 18.

    Members
    -------
    i: stream of ``{a: Complex(width), b: Complex(width), conjugate: 1}``
    o: stream of ``{p: Complex(2*width + 1)}``
    """

    latency, interval = MULTIPLY_LATENCY + 1, 1

    def __init__(self, *, width: int) -> None:
        self.width = checks.integer("width", width, 2, MULTIPLIER_WIDTH)
        operand, product = Complex(width), Complex(2 * width + 1)
        super().__init__(
            {
                "i": In(
                    stream.Signature(
                        data.StructLayout({"a": operand, "b": operand, "conjugate": 1})
                    )
                ),
                "o": Out(stream.Signature(data.StructLayout({"p": product}))),
            }
        )

    def model(self, a: IntArray, b: IntArray, conjugate: bool = False) -> IntArray:
        """Return the exact product of complex integers; `a`, `b` and the result are (..., 2)."""
        return algebra.complex_multiply(a, b, conjugate)

    def count_in_flight(self, platform: Any) -> int:
        """Return the most operands whose results have not left: one for each stage."""
        return self.latency

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        advance = Signal()
        valid = Signal(self.latency)
        m.d.comb += [
            advance.eq(~self.o.valid | self.o.ready),
            self.i.ready.eq(advance),
            self.o.valid.eq(valid[-1]),
        ]
        i, p, vendor = self.i.payload, self.o.payload.p, vendor_of(platform)
        re_re, im_im, re_im, im_re = (
            vendor.multiply(m, i.a[x], i.b[y], advance)
            for x, y in (("re", "re"), ("im", "im"), ("re", "im"), ("im", "re"))
        )
        conjugates = Signal(MULTIPLY_LATENCY, reset_less=True)
        conjugate = conjugates[-1]
        result = Signal.like(p, reset_less=True)
        m.d.comb += p.eq(result)
        with m.If(advance):
            m.d.sync += [
                valid.eq((valid << 1) | self.i.valid),
                conjugates.eq(Cat(i.conjugate, conjugates)),
                result.re.eq(_add(re_re, im_im, ~conjugate)),
                result.im.eq(_add(im_re, re_im, conjugate)),
            ]
        return m


def _add(x: ValueLike, y: ValueLike, subtract: ValueLike) -> Value:
    """Return x + y, or x − y if `subtract`, on one adder: y XOR `subtract`, plus a carry-in."""
    flipped = (y ^ Mux(subtract, -1, 0)).as_signed()
    return x + flipped + subtract
