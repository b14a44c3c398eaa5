"""The memory of a mesh's links."""

from typing import Any

from amaranth import Cat, Module, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import BlockMemory, Queue
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse

#: Cycles from the choice of an address to its word. The RAMs may lie all over the chip, so address
#: and word each have a register for the way.
_READ_LATENCY = 1 + BlockMemory.latency + 1


class LinkMemory(wiring.Component):
    """Stores links, and streams them from the first to a given one, at one in each cycle.

    Parameters
    ----------
    shape: the shape of a link. depth: the number of links.

    Members
    -------
    write: ``{address, link}`` stores a link
    start: the address of the last link to stream; only after the previous stream has ended
    o: stream of ``{link, last: 1}``
    """

    def __init__(self, *, shape: data.StructLayout, depth: int) -> None:
        self._depth, address = depth, range(max(2, depth))
        super().__init__(
            {
                "write": In(pulses(data.StructLayout({"address": address, "link": shape}))),
                "start": In(pulses(address)),
                "o": Out(stream.Signature(data.StructLayout({"link": shape, "last": 1}))),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        width = self.o.payload.link.shape().size
        m.submodules.words = memory = BlockMemory(width=width, depth=self._depth)
        m.submodules.queue = queue = Queue(self.o.payload.shape())
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        address = Signal.like(self.start.payload, reset_less=True)
        last = Signal.like(self.start.payload, reset_less=True)
        running = Signal()
        has_room = Signal()
        reads = running & has_room
        # The memory never stalls, so the queue keeps room for the words on their way.
        m.d.sync += has_room.eq(queue.level < queue.depth - _READ_LATENCY - 4)
        with m.If(reads):
            m.d.sync += [address.eq(address + 1), running.eq(address != last)]
        with m.If(self.start.valid):
            m.d.sync += [address.eq(0), last.eq(self.start.payload), running.eq(1)]

        def delay(value: Any, cycles: int) -> Any:
            return add_delays(m, value, cycles, reset_less=True)[-1]

        m.d.comb += [
            memory.write.eq(delay(Cat(self.write.payload, self.write.valid), 1)),
            memory.address.eq(delay(address, 1)),
            queue.i.payload.eq(Cat(delay(memory.value, 1), delay(~running, _READ_LATENCY - 1))),
            queue.i.valid.eq(delay_pulse(m, reads, _READ_LATENCY)[-1]),
        ]
        return m
