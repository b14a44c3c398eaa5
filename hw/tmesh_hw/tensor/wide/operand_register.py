"""Collects quads into the operands of the Kronecker product or the MAC."""

from typing import Any

from amaranth import Cat, Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import PACKED, WIDTH
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import matrix
from tmesh_hw.numbers.pipeline import add_delays
from tmesh_hw.tensor.formats import OPERAND_QUAD, QUAD, list_numbers, quads
from tmesh_hw.tensor.timetable import Timetable


class OperandRegister(wiring.Component):
    """The pipeline's second entry, for the operands of a packet and for tiles.

    Members
    -------
    i: pulses of `OPERAND_QUAD`
    a, b: the last two quads, from `pair_latency` cycles after the second one on
    x: the Hermitian matrix of the last four quads, from `matrix_latency` cycles after the fourth on
    saturated: one of those four had that flag
    """

    pair_latency = 2
    matrix_latency = 3

    def __init__(self) -> None:
        super().__init__(
            {
                "i": In(pulses(OPERAND_QUAD)),
                "a": Out(QUAD),
                "b": Out(QUAD),
                "x": Out(matrix(4, WIDTH)),
                "saturated": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        entered = add_delays(m, self.i.payload, 1, reset_less=True)[-1]
        arrivals = Timetable(m, self.i.valid, 1)
        held = Signal(quads(4), reset_less=True)
        flags = Signal(4, reset_less=True)
        for quad, newer in zip(held, [*list(held)[1:], entered.quad], strict=True):
            with m.If(arrivals.during([1])):
                m.d.sync += quad.eq(newer)
        with m.If(arrivals[1]):
            m.d.sync += flags.eq(Cat(entered.saturated, flags))
        m.d.comb += [self.a.eq(held[2]), self.b.eq(held[3])]

        numbers = list_numbers(held)
        imaginary = [n for n, (_, _, part) in enumerate(PACKED[4]) if part]
        negatives = Cat(_negate(numbers[n]) for n in imaginary)
        # X must stay while the next quads arrive.
        times = Timetable(m, self.i.valid & self.i.payload.is_last, self.pair_latency)
        numbers = list_numbers(times.hold(self.pair_latency, held))
        negatives = times.hold(self.pair_latency, negatives)
        m.d.comb += self.saturated.eq(times.hold(self.pair_latency, flags.any()))
        for n, (i, j, part) in enumerate(PACKED[4]):
            name = "im" if part else "re"
            mirrored = negatives.word_select(imaginary.index(n), WIDTH) if part else numbers[n]
            m.d.comb += [self.x[i][j][name].eq(numbers[n]), self.x[j][i][name].eq(mirrored)]
        return m


def _negate(number: Value) -> Value:
    """Return minus `number`. The lowest number has no negative, and gives the highest."""
    clips = number == -1 << WIDTH - 1
    return (-number)[:WIDTH] ^ clips.replicate(WIDTH)
