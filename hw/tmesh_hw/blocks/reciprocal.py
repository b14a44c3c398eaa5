"""Reciprocal of a normalised number by restoring division."""

import itertools
from typing import Any

from amaranth import Cat, Module, Mux, Signal, unsigned
from amaranth.hdl import ShapeLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import normalise
from tmesh.support import checks
from tmesh_hw.blocks.checks import check_fraction


class _Stage(wiring.Component):
    """A divider stage that computes `bits` quotient bits, one per cycle.

    A result appears ``bits + 1`` cycles after its input, and inputs can be ``bits + 2`` cycles
    apart. The stage takes no input while it holds a result, so there is no combinational path from
    ``o.ready`` to ``i.ready``.
    """

    def __init__(self, layout: data.StructLayout, bits: int) -> None:
        self.bits = bits
        super().__init__({"i": In(stream.Signature(layout)), "o": Out(stream.Signature(layout))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        left = Signal(range(self.bits + 1))
        busy = Signal()
        state = Signal(self.o.payload.shape(), reset_less=True)
        doubled = state.remainder << 1
        bit = doubled >= state.p
        m.d.comb += [
            self.o.valid.eq(busy & (left == 0)),
            self.o.payload.eq(state),
            self.i.ready.eq(~busy),
        ]
        with m.If(busy & (left != 0)):
            m.d.sync += [
                left.eq(left - 1),
                state.remainder.eq(Mux(bit, doubled - state.p, doubled)),
                state.g.eq(Cat(bit, state.g)),
            ]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += busy.eq(0)
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [state.eq(self.i.payload), left.eq(self.bits), busy.eq(1)]
        return m


class Reciprocal(wiring.Component):
    """Computes g = 1/p for p in [½, 1), by restoring division without multipliers.

    The input p has f+5 fraction bits, and its top bit must be set. The result has f+2 fraction
    bits, is rounded down, and stays below 2. In integers,
    ``o.g = min(2**(2f+7) // i.p, 2**(f+3) - 1)``.

    Each divider stage finds one bit per cycle. The block has enough stages to give a result every
    `interval` cycles.

    Parameters
    ----------
    f: fraction bits of the datapath's Q(2, f).
    interval: cycles between transactions, 3 to 128; large values give one iterative stage.
    carry: shape of data forwarded with the result.

    Members
    -------
    i: stream of ``{p: unsigned(f+5), carry}``
    o: stream of ``{g: unsigned(f+3), carry}``
    """

    def __init__(self, *, f: int, interval: int, carry: ShapeLike = 0) -> None:
        self.f = check_fraction(f)
        checks.integer("interval", interval, 3, 128)
        self._carry = carry
        per_stage, bits = interval - 2, f + 3
        self._stages = [min(per_stage, bits - done) for done in range(0, bits, per_stage)]
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout({"p": f + 5, "carry": carry}))),
                "o": Out(stream.Signature(data.StructLayout({"g": f + 3, "carry": carry}))),
            }
        )

    @property
    def latency(self) -> int:
        """Cycles from input to result: one per quotient bit, and one to load each stage."""
        return self.f + 3 + len(self._stages)

    @property
    def interval(self) -> int:
        """Cycles between inputs at full throughput; at most the constructor's `interval`."""
        return max(self._stages) + 2

    def model(self, p: IntArray) -> IntArray:
        """Compute in software the reciprocals 1/p that the hardware outputs, bit for bit.

        `p` holds numbers in [½, 1) as integers with f+5 fraction bits. The results have f+2.
        """
        return normalise.reciprocal(p, self.f)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f = self.f
        layout = data.StructLayout(
            {
                "p": unsigned(f + 5),
                "remainder": unsigned(f + 5),
                "g": unsigned(f + 3),
                "carry": self._carry,
            }
        )
        stages = [_Stage(layout, bits) for bits in self._stages]
        for n, stage in enumerate(stages):
            m.submodules[f"stage{n}"] = stage
        first, last = stages[0], stages[-1]
        for before, after in itertools.pairwise(stages):
            wiring.connect(m, before.o, after.i)
        m.d.comb += [
            first.i.valid.eq(self.i.valid),
            self.i.ready.eq(first.i.ready),
            first.i.payload.p.eq(self.i.payload.p),
            # Starting from ½ without its own comparison, the exact quotient 2 (p = ½) comes out as
            # all ones: the clip costs nothing.
            first.i.payload.remainder.eq(1 << (f + 4)),
            first.i.payload.carry.eq(self.i.payload.carry),
            self.o.valid.eq(last.o.valid),
            last.o.ready.eq(self.o.ready),
            self.o.payload.g.eq(last.o.payload.g),
            self.o.payload.carry.eq(last.o.payload.carry),
        ]
        return m
