"""Kronecker product of two 2×2 matrices, which leaves entry by entry."""

from collections.abc import Sequence
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks import RoundedProduct
from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.matrix.entries import choose_entry, list_entries
from tmesh_hw.numbers import Complex, matrix


class EntrywiseKronecker(wiring.Component):
    """Computes a ⊗ b of two complex 2×2 matrices, and outputs it column by column.

    This is the first stage of the gossip step, and feeds an `EntrywiseMac`. The operands are in
    Q(2, f). Each product is rounded half to even, and an overflow clips and sets ``o.saturated``.

    A *beat* is one cycle with `loads` entries. The caller counts the 16/loads beats, and holds `x`
    and `mode` from the cycle before the first one to the last one. The block never stalls, and uses
    4·loads real multipliers.

    Parameters
    ----------
    f: fraction bits of Q(2, f).
    loads: entries in a beat: 1, 2 or 4.

    Members
    -------
    x: 4×4 Complex(f+2); a is ``x[:2, :2]``, and b is ``x[2:, 2:]``
    mode: ``{fine: 1, square: 1, whole: 1}``. `fine` rounds to Q(1, f+1) instead of Q(2, f).
       `square` replaces b by |0⟩⟨0|. `whole` outputs x itself instead of a product.
    next_beat: the number of the next cycle's beat
    reads: an input that is high in each beat
    o: ``{x: loads × Complex(f+2), saturated: 1, valid: 1}``, `latency` cycles after its beat
    """

    #: Cycles to choose the factors, and to multiply them.
    latency = 1 + RoundedProduct.latency

    def __init__(self, *, f: int, loads: int) -> None:
        self.f, self.loads = f, check_choice("loads", loads, (1, 2, 4))
        entries = data.ArrayLayout(Complex(f + 2), loads)
        super().__init__(
            {
                "x": In(matrix(4, f + 2)),
                "mode": In(data.StructLayout({"fine": 1, "square": 1, "whole": 1})),
                "next_beat": In(range(self.interval)),
                "reads": In(1),
                "o": Out(data.StructLayout({"x": entries, "saturated": 1, "valid": 1})),
            }
        )

    @property
    def interval(self) -> int:
        """The beats of one product."""
        return 16 // self.loads

    def model(self, a: IntArray, b: IntArray, fine: bool) -> tuple[IntArray, BoolArray]:
        """Return the exact a ⊗ b (..., 4, 4, 2) of integers (..., 2, 2, 2), and overflow flags."""
        return fixed.kron(a, b, self.f, fine)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        mode, valid = self.mode, Signal()
        m.d.sync += valid.eq(self.reads)
        add_kronecker(
            m, self.x, self.next_beat, (mode.fine, mode.square, mode.whole), valid, self.o
        )
        return m


def add_kronecker(
    m: Module, x: data.View, next_beat: Value, mode: Sequence[Value], valid: Value, o: data.View
) -> None:
    """Add the logic of an `EntrywiseKronecker` to `m`. `valid` is its ``reads``, a cycle later."""
    f, (fine, square, whole) = len(x[0][0].re) - 2, mode
    fine_now, fine_later, saturated = Signal(), Signal(), []
    m.d.sync += [fine_now.eq(fine), fine_later.eq(fine_now)]
    for e in range(len(o.x)):
        m.submodules[f"product{e}"] = product = RoundedProduct(f=f)
        columns = [(i, j) for j, i in list_entries(e, len(o.x))]
        at_a = Signal(4, name=f"at_a{e}", attrs={"keep": 1})
        at_b = Signal(2, name=f"at_b{e}", attrs={"keep": 1})
        is_constant, is_one = Signal(name=f"is_constant{e}"), Signal(name=f"is_one{e}")
        next_x = Array(4 * i + j for i, j in columns)[next_beat]
        next_a = Array(4 * (i >> 1) + (j >> 1) for i, j in columns)[next_beat]
        next_b = Array(2 * (i & 1) + (j & 1) for i, j in columns)[next_beat]
        m.d.sync += [
            at_a.eq(Mux(whole, next_x, next_a)),
            at_b.eq(next_b),
            is_constant.eq(whole | square),
            is_one.eq(whole | (square & (next_b == 0))),
        ]
        b = Array(x[2 + i][2 + j].as_value() for i in (0, 1) for j in (0, 1))[at_b]
        factor = Signal(Complex(f + 2), name=f"factor{e}", reset_less=True)
        # With `whole`, the factor is 1, so the multiplier passes x's entry unchanged.
        m.d.sync += factor.as_value().eq((b & ~is_constant.replicate(len(b))) | (is_one << f))
        into = product.i.payload
        entries = (x[i][j] for i in range(4) for j in range(4))
        m.d.comb += [
            into.a.as_value().eq(choose_entry(m, entries, at_a)),
            into.b.eq(factor),
            into.fine.eq(fine_later),
            product.i.valid.eq(valid),
            product.o.ready.eq(1),
            o.x[e].eq(product.o.payload.p),
            o.valid.eq(product.o.valid),
        ]
        saturated.append(product.o.payload.saturated)
    m.d.comb += o.saturated.eq(Cat(saturated).any())
