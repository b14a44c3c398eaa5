"""A long queue in block RAM."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.block_memory import BlockMemory
from tmesh_hw.blocks.checks import check_choice
from tmesh_hw.blocks.queue import Queue
from tmesh_hw.numbers.pipeline import delay_pulse


class BlockQueue(wiring.Component):
    """A FIFO in block RAM that passes one payload per cycle, with both handshakes from registers.

    The RAM is read ahead into a short `Queue`, so a stall never reaches it.

    Parameters
    ----------
    shape: shape of the payload.
    depth: the payloads that it holds at least; a power of two from 8 to 16,384.
    ahead: the depth of the short queue, 8 or 16. Only 16 keeps the full rate.

    Members
    -------
    i, o: streams of `shape`
    """

    latency, interval = 2 + BlockMemory.latency + Queue.latency, 1

    def __init__(self, shape: ShapeLike, *, depth: int, ahead: int = 16) -> None:
        self._ahead = check_choice("ahead", ahead, (8, 16))
        self.depth = check_choice("depth", depth, [1 << bits for bits in range(3, 15)])
        super().__init__({"i": In(stream.Signature(shape)), "o": Out(stream.Signature(shape))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.words = memory = BlockMemory(width=len(Cat(self.i.payload)), depth=self.depth)
        m.submodules.ahead = ahead = Queue(self.o.payload.shape(), depth=self._ahead)
        wiring.connect(m, ahead.o, wiring.flipped(self.o))
        into = Signal(range(self.depth))
        out_of = Signal(range(self.depth))
        level = Signal(range(self.depth + 1))
        has_words = Signal()
        has_room = Signal()
        enters, reads = self.i.valid & self.i.ready, has_words & has_room
        # The flags are a cycle late. `ahead` more than makes up for the words that this wastes.
        m.d.sync += [
            into.eq(into + enters),
            out_of.eq(out_of + reads),
            level.eq(level + enters - reads),
            has_words.eq(Mux(reads, level > 1, level > 0)),
            has_room.eq(ahead.level < ahead.depth // 2),
            self.i.ready.eq(level < self.depth - 2),
        ]
        m.d.comb += [
            memory.write.eq(Cat(into, self.i.payload, enters)),
            memory.address.eq(out_of),
            ahead.i.payload.eq(memory.value),
            ahead.i.valid.eq(delay_pulse(m, reads, memory.latency)[-1]),
        ]
        return m
