"""The registration of point sets, as a block for other designs."""

import math
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.golden.bounds import ALIGN_ROTATION, ALIGN_VALUE
from tmesh.support import checks
from tmesh_hw.blocks import Queue
from tmesh_hw.ip.data_sheet import fill_sheet
from tmesh_robots.hw.geometry import Align
from tmesh_robots.hw.geometry.formats import numbers

#: A result is uncertain below this gap between the two greatest eigenvalues, in LSB. It decides a
#: released flag, and so does not follow the bounds.
LEAST_GAP = 1236


class RegistrationBlock(wiring.Component):
    """An `Align` that takes a set of pairs as a packet, and whose weights may be rounded.

    Members
    -------
    i: stream of ``{a, b, weight, last: 1}``; `last` ends a set
    o: stream of the results of `Align`, with the flags `saturated`, `refused` and `uncertain`
    """

    #: The input field that `Packets` drives from TLAST.
    tlast = "last"

    def __init__(self, *, f: int) -> None:
        self.f = checks.integer("f", f, 4, 16)
        self._align, self._one = Align(f=f), 1 << self.f
        self._most_missed = self._one // 16
        self.interval, self.latency = self._align.interval, self._align.latency
        pair = {"a": numbers(f, 3), "b": numbers(f, 3), "weight": f + 1, "last": 1}
        flags = dict.fromkeys(("saturated", "refused", "uncertain"), 1)
        result = {**self._align.o.payload.shape().members, **flags}
        super().__init__(
            {
                "i": In(stream.Signature(data.StructLayout(pair))),
                "o": Out(stream.Signature(data.StructLayout(result))),
            }
        )

    @staticmethod
    def has_result(operand: data.View) -> Value:
        """Return a bit that is high for the last pair of a set."""
        return operand.last

    def describe(self) -> str:
        """Return the block's part of its data sheet, in Markdown."""
        spreads = [(s, 4 * s * s * self._one) for s in (0.5, 0.2, 0.1, 0.05, 0.02, 0.01)]
        errors = ((s, gap, math.degrees(min(ALIGN_ROTATION / gap, math.pi))) for s, gap in spreads)
        return fill_sheet(
            self,
            one=self._one,
            four=4 * self._one,
            most_missed=self._most_missed,
            least_gap=LEAST_GAP,
            unflagged_error=f"{math.degrees(ALIGN_ROTATION / LEAST_GAP):.2f}",
            rotation_error=f"{ALIGN_ROTATION:.2f}",
            value_error=f"{ALIGN_VALUE:.2f}",
            spreads="\n".join(f"| {s} | {gap:.0f} | {error:.2f} |" for s, gap, error in errors),
            interval=f"{self.interval:g}",
        )

    def elaborate(self, platform: Any) -> Module:
        m, pair, result = Module(), self.i.payload, self.o.payload
        m.submodules.align = align = self._align
        m.submodules.refusals = refusals = Queue(1, depth=64)
        takes = self.i.valid & self.i.ready
        weight, is_wrong = self._complete_weights(m, takes)
        solution, refused = align.o.payload, refusals.o.payload
        is_solved = solution.rotation.as_value() != 0
        gap = solution["values"][3] - solution["values"][2]
        m.d.comb += [
            align.i.payload.eq(Cat(pair.a, pair.b, Mux(pair.last, ~weight, weight))),
            align.i.valid.eq(self.i.valid & refusals.i.ready),
            self.i.ready.eq(align.i.ready & refusals.i.ready),
            refusals.i.payload.eq(is_wrong),
            refusals.i.valid.eq(takes & pair.last),
            result.eq(Mux(refused, 0, solution.as_value())),
            result.saturated.eq(~refused & ~is_solved),
            result.refused.eq(refused),
            result.uncertain.eq(~refused & is_solved & (gap < LEAST_GAP)),
            self.o.valid.eq(align.o.valid),
            align.o.ready.eq(self.o.ready),
            refusals.o.ready.eq(self.o.valid & self.o.ready),
        ]
        return m

    def _complete_weights(self, m: Module, takes: Value) -> tuple[Value, Value]:
        """Return the offered pair's weight, such that those of its set sum to exactly 1.

        Also return a bit that is high if the given weights up to this pair miss 1 by more than
        their rounding. Scaling them would need their sum in advance, so the last ones give way.
        """
        pair, one = self.i.payload, self._one
        left = Signal(range(-4 * one, one + 1), init=one)
        count = Signal(range(one), init=1)
        missed = left - pair.weight
        weight = Signal(self.f + 2)
        m.d.comb += weight.eq(Mux(left < 0, 0, Mux(pair.last | (missed < 0), left, pair.weight)))
        with m.If(takes & pair.last):
            m.d.sync += [left.eq(one), count.eq(1)]
        with m.Elif(takes):  # both stop, so that a long set cannot wrap them round
            m.d.sync += [
                left.eq(Mux(left < -one, left, missed)),
                count.eq(count + (count != self._most_missed)),
            ]
        return weight, (missed >= count) | (missed + count <= 0)
