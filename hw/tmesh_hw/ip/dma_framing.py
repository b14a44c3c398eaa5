"""Carries many packets of the engine in one transfer of a DMA."""

from typing import Any

from amaranth import Module, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

#: Bits of a packet's length. Xilinx's AXI DMA moves under 2²⁶ bytes, or 2²⁴ words, at once.
LENGTH_BITS = 24


def ends_packet(words: Any) -> Value:
    """Return a bit that is high while the stream `words` passes a word with ``last``."""
    return Value.cast(words.valid & words.ready & words.payload.last)


class DmaFraming(wiring.Component):
    """Splits a transfer into packets for `engine`, and joins their replies into one transfer.

    A simple DMA marks only the last word that it sends, and stops at the first mark that it
    receives. A fusion has about a thousand packets, and the processor would have to start each. So
    a word with its length precedes each packet instead::

        i           2  a  b  1  c|              | marks a word with `last`
        engine.i       a  b|    c|
        engine.o             A  B|  C  D|
        o                    A  B   C  D|

    The last word of a transfer always ends a packet. Wrong lengths thus get the engine's error
    replies, and never affect the next transfer. That one waits until this one is answered.

    Members
    -------
    i, o: streams of ``{data, last: 1}``, like the engine's

    Timing
    ------
    No latency. Each length takes one cycle.
    """

    def __init__(self, engine: wiring.Component) -> None:
        self._engine = engine
        super().__init__({"i": In(engine.i.signature.flip()), "o": Out(engine.o.signature)})

    def elaborate(self, platform: Any) -> Module:
        m, i, o = Module(), self.i, self.o
        m.submodules.engine = engine = self._engine
        words_left, unanswered, is_closing = Signal(LENGTH_BITS), Signal(LENGTH_BITS), Signal()
        is_length = (words_left == 0) & ~i.payload.last
        m.d.comb += [
            engine.i.valid.eq(i.valid & ~is_closing & ~is_length),
            engine.i.payload.data.eq(i.payload.data),
            engine.i.payload.last.eq(i.payload.last | (words_left == 1)),
            i.ready.eq(engine.i.ready & ~is_closing),
            o.valid.eq(engine.o.valid),
            o.payload.data.eq(engine.o.payload.data),
            o.payload.last.eq(engine.o.payload.last & is_closing & (unanswered == 1)),
            engine.o.ready.eq(o.ready),
        ]
        m.d.sync += unanswered.eq(unanswered + ends_packet(engine.i) - ends_packet(engine.o))
        with m.If(i.valid & i.ready):
            with m.If(i.payload.last):
                m.d.sync += [words_left.eq(0), is_closing.eq(1)]
            with m.Elif(is_length):
                m.d.sync += words_left.eq(i.payload.data)
            with m.Else():
                m.d.sync += words_left.eq(words_left - 1)
        with m.If(ends_packet(o)):
            m.d.sync += is_closing.eq(0)
        return m
