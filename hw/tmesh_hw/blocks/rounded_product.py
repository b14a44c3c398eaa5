"""A complex product rounded to the format of its factors."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, signed
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray, any_flag
from tmesh.core.numeric import round_shift as rounded_shift
from tmesh.core.numeric import saturate as clipped
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks.checks import check_fraction
from tmesh_hw.blocks.complex_multiply import ComplexMultiply
from tmesh_hw.numbers import Complex, round_shift, saturate


class RoundedProduct(wiring.Component):
    """Multiplies two complex numbers in Q(2, f), and rounds the product to their width.

    The product is rounded half to even, to Q(2, f). With ``i.fine`` it is rounded to Q(1, f+1)
    instead, which suits entries of density matrices since they do not exceed 1. Overflow clips and
    sets ``o.saturated``. The block takes one product per cycle, and uses 4 multipliers.

    Parameters
    ----------
    f: fraction bits of Q(2, f).

    Members
    -------
    i: stream of ``{a: Complex(f+2), b: Complex(f+2), fine: 1}``
    o: stream of ``{p: Complex(f+2), saturated: 1}``
    """

    #: Cycles to multiply, round and clip; and cycles between products.
    latency, interval = ComplexMultiply.latency + 2, 1

    def __init__(self, *, f: int) -> None:
        self.f = check_fraction(f, fixed.SLACK)
        factor = Complex(f + 2)
        operands = data.StructLayout({"a": factor, "b": factor, "fine": 1})
        result = data.StructLayout({"p": factor, "saturated": 1})
        super().__init__({"i": In(stream.Signature(operands)), "o": Out(stream.Signature(result))})

    def model(self, a: IntArray, b: IntArray, fine: bool) -> tuple[IntArray, BoolArray]:
        """Compute the block's output in software: the rounded products a·b, and overflow flags.

        `a`, `b` and the products are integer arrays (..., 2) of real and imaginary parts. Products
        are rounded to Q(2, f), or with `fine` to Q(1, f+1).
        """
        full = fixed.complex_multiply(a, b)
        shift, slack = (self.f - 1, fixed.SLACK) if fine else (self.f, 0)
        p, flag = clipped(rounded_shift(full, shift), self.f + 2, slack)
        return p, any_flag(flag, (-1,))

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, stages = self.f, self.latency
        m.submodules.multiply = multiply = ComplexMultiply(width=f + 2)
        valid, fine = Signal(stages), Signal(stages - 1)
        advance = Signal()
        m.d.comb += [
            advance.eq(~self.o.valid | self.o.ready),
            self.o.valid.eq(valid[-1]),
            self.i.ready.eq(advance),
            multiply.i.valid.eq(1),
            multiply.o.ready.eq(advance),
            multiply.i.payload.a.eq(self.i.payload.a),
            multiply.i.payload.b.eq(self.i.payload.b),
        ]
        result = Signal.like(self.o.payload, reset_less=True)
        m.d.comb += self.o.payload.eq(result)
        flags = []
        with m.If(advance):
            m.d.sync += [
                valid.eq(Cat(self.i.valid, valid)),
                fine.eq(Cat(self.i.payload.fine, fine)),
            ]
            for part in ("re", "im"):
                # Doubling the product before rounding keeps one more fraction bit.
                product = multiply.o.payload.p[part]
                scaled = Mux(fine[-2], product << 1, product)
                rounded = Signal(signed(f + 7), name=f"rounded_{part}", reset_less=True)
                coarse, coarse_flag = saturate(rounded, f + 2)
                _, fine_flag = saturate(rounded, f + 2, fixed.SLACK)
                flags.append(Mux(fine[-1], fine_flag, coarse_flag))
                m.d.sync += [rounded.eq(round_shift(scaled, f)), result.p[part].eq(coarse)]
            m.d.sync += result.saturated.eq(flags[0] | flags[1])
        return m
