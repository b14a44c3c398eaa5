"""The one multiplier and accumulator that purify and weigh share."""

from typing import Any

from amaranth import Module, Signal, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.tensor.formats import JOINT_WIDTH, NUMBER

#: A term a · b. If the sum `continues`, the next cycle's term is added to it.
TERM = struct(a=NUMBER, b=NUMBER, continues=1)

#: How a block uses an `Accumulator`.
SUMS = wiring.Signature({"term": Out(TERM), "total": In(signed(JOINT_WIDTH))})


class Accumulator(wiring.Component):
    """Adds up one product in each cycle.

    Members
    -------
    term: see `TERM`
    total: the sum up to a term, `latency` cycles after it

    Numerics
    --------
    Sums of up to fifteen terms are exact.

    Resources
    ---------
    On an ECP5, it takes a multiplier, 40 LUTs and 160 flip-flops.
    """

    latency = 6

    def __init__(self) -> None:
        super().__init__(SUMS.flip())

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        flow = Dataflow(m, platform, "term")
        a, b, continues = flow.enter(self.term.a, self.term.b, self.term.continues)
        product = Signal(signed(2 * NUMBER.width))
        is_open = Signal()
        multiplied = flow.multiply(flow.register(a), flow.register(b))
        flow.leave(self.latency - 1, [(product, multiplied), (is_open, continues)])

        # A second register shows the sum, so that the loop has an adder and no multiplexer.
        running = Signal.like(self.total, reset_less=True)
        shown = Signal.like(self.total, reset_less=True)
        total = running + product
        m.d.sync += [running.eq(total), shown.eq(total)]
        with m.If(~is_open):
            m.d.sync += running.eq(0)
        m.d.comb += self.total.eq(shown)
        return m
