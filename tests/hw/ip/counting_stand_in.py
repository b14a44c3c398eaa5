"""A stand-in for `Engine`, for tests of the files and ports around one. It converts at once."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh_hw.layouts import word_layout


class Counting(wiring.Component):
    """Answers a command of one word n with the words n, n + 1 and n + 2, each after a pause."""

    def __init__(self, *, config: CoreConfig, digest: int = 0) -> None:
        self.config, self.digest = config, digest
        word = stream.Signature(word_layout(config.link))
        super().__init__({"i": In(word), "o": Out(word)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        number, left, pause = Signal(32), Signal(2), Signal(4, init=1)
        m.d.sync += pause.eq(Cat(pause[-1] ^ pause[0], pause))
        m.d.comb += [
            self.i.ready.eq(left == 0),
            self.o.valid.eq((left > 0) & pause[0]),
            self.o.payload.data.eq(number),
            self.o.payload.last.eq(left == 1),
        ]
        # An offered word stays.
        with m.If(self.o.valid & ~self.o.ready):
            m.d.sync += pause.eq(pause)
        with m.If(self.i.valid & self.i.ready):
            m.d.sync += [number.eq(self.i.payload.data), left.eq(3)]
        with m.Elif(self.o.valid & self.o.ready):
            m.d.sync += [number.eq(number + 1), left.eq(left - 1)]
        return m
