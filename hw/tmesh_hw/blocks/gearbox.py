"""A converter between packets of words of two widths."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.layouts import word_layout


class Gearbox(wiring.Component):
    """Cuts the bytes of each packet into words of another size. Zeros pad its last word.

    The narrower side can move a word in every cycle.

    Parameters
    ----------
    i_bytes, o_bytes: the sizes of the words.

    Members
    -------
    i, o: streams of ``{data, last: 1}``
    """

    def __init__(self, *, i_bytes: int, o_bytes: int) -> None:
        self._sizes = i_bytes, o_bytes
        i, o = (stream.Signature(word_layout(8 * size)) for size in self._sizes)
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m, (wide, size) = Module(), self._sizes
        # The latest words, of which the last `level` bytes have not left yet.
        window = Signal(8 * wide * -(-(size + wide - 1) // wide), reset_less=True)
        level = Signal(range(size + wide))
        has_ended = Signal()
        is_padded = Signal()
        leaves = self.o.valid & self.o.ready
        has_room = Mux(leaves, level < 2 * size, level < size)
        pads, enters = has_ended & (level < size), self.i.valid & self.i.ready
        words = [window[len(window) - 8 * max(n, size) :][: 8 * size] for n in range(size + wide)]
        m.d.comb += [
            self.i.ready.eq(has_room & ~has_ended),
            self.o.valid.eq(level >= size),
            self.o.payload.data.eq(Array(words)[level]),
            self.o.payload.last.eq(has_ended & (is_padded | (level == size))),
        ]
        m.d.sync += level.eq(level + Mux(enters | pads, wide, 0) - Mux(leaves, size, 0))
        with m.If(enters | pads):
            m.d.sync += [
                window.eq(Cat(window[8 * wide :], Mux(has_ended, 0, self.i.payload.data))),
                has_ended.eq(has_ended | self.i.payload.last),
                is_padded.eq(has_ended),
            ]
        with m.If(leaves & self.o.payload.last):
            m.d.sync += [level.eq(0), has_ended.eq(0)]
        return m
