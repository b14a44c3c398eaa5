"""A converter between packets of words of two widths."""

import math
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import word_layout


class Gearbox(wiring.Component):
    """Cuts the bits of each packet into words of another size. Zeros pad its last word.

    The narrower side can move a word in every cycle.

    Parameters
    ----------
    i_bits, o_bits: the sizes of the words.

    Members
    -------
    i, o: streams of ``{data, last: 1}``
    """

    def __init__(self, *, i_bits: int, o_bits: int) -> None:
        self._sizes = i_bits, o_bits
        i, o = (stream.Signature(word_layout(size)) for size in self._sizes)
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m, unit = Module(), math.gcd(*self._sizes)
        wide, size = (bits // unit for bits in self._sizes)
        # The latest words, of which the last `level` units have not left yet.
        window = Signal(unit * wide * -(-(size + wide - 1) // wide), reset_less=True)
        level = Signal(range(size + wide))
        has_ended = Signal()
        is_padded = Signal()
        leaves = self.o.valid & self.o.ready
        has_room = Mux(leaves, level < 2 * size, level < size)
        pads, enters = has_ended & (level < size), self.i.valid & self.i.ready
        starts = (len(window) - unit * max(n, size) for n in range(size + wide))
        words = [window[start : start + unit * size] for start in starts]
        m.d.comb += [
            self.i.ready.eq(has_room & ~has_ended),
            self.o.valid.eq(level >= size),
            self.o.payload.data.eq(Array(words)[level]),
            self.o.payload.last.eq(has_ended & (is_padded | (level == size))),
        ]
        m.d.sync += level.eq(level + Mux(enters | pads, wide, 0) - Mux(leaves, size, 0))
        with m.If(enters | pads):
            m.d.sync += [
                window.eq(Cat(window[unit * wide :], Mux(has_ended, 0, self.i.payload.data))),
                has_ended.eq(has_ended | self.i.payload.last),
                is_padded.eq(has_ended),
            ]
        with m.If(leaves & self.o.payload.last):
            m.d.sync += [level.eq(0), has_ended.eq(0)]
        return m
