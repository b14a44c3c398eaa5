"""Splitting of a packet's body into integers."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import INTEGER
from tmesh_hw.layouts import word_layout


class Integers(wiring.Component):
    """Splits the words of a packet's body into 32-bit integers, for a parser to read one by one.

    Parameters
    ----------
    link: bits of a word, a multiple of 32.

    Members
    -------
    start: the parser raises it when a packet begins
    empty: the parser raises it together with `start` if the body has no words
    i: stream of words
    integer, valid: the next integer, and whether it has arrived
    takes: the parser consumes that integer
    finishes: with `takes`, also discard the rest of the current word
    drops: the parser discards the current word without reading an integer
    ended: no word of the packet is left
    """

    def __init__(self, *, link: int) -> None:
        self.link = link
        super().__init__(
            {
                "start": In(1),
                "empty": In(1),
                "i": In(stream.Signature(word_layout(link))),
                "integer": Out(INTEGER),
                "valid": Out(1),
                "takes": In(1),
                "finishes": In(1),
                "drops": In(1),
                "ended": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        i, parts = self.i, self.link // INTEGER
        part = Signal(range(parts))
        word = i.payload.data
        m.d.comb += [
            self.integer.eq(word.word_select(part, INTEGER) if parts > 1 else word),
            self.valid.eq(i.valid & ~self.ended),
            i.ready.eq(self.drops | (self.takes & (self.finishes | (part == parts - 1)))),
        ]
        with m.If(self.takes):
            m.d.sync += part.eq(part + 1)
        with m.If(i.valid & i.ready):
            m.d.sync += [part.eq(0), self.ended.eq(i.payload.last)]
        with m.If(self.start):
            m.d.sync += self.ended.eq(self.empty)
        return m
