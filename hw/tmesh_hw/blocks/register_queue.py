"""A queue of any depth for an ASIC, in which each word costs flip-flops."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.hdl import ShapeLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks.queue import Queue
from tmesh_hw.vendor import vendor_of


class RegisterQueue(wiring.Component):
    """A FIFO of `depth` payloads in registers. From a depth of 2, it passes one in each cycle.

    As in a `Queue`, ``i.ready`` and ``o.valid`` come from registers, and the latency is 1. The next
    free word loads in every cycle, so the gate of its clock need not wait for ``i.valid``.

    Members
    -------
    i, o: streams of `shape`
    """

    latency = interval = 1

    def __init__(self, shape: ShapeLike, *, depth: int) -> None:
        self.depth = depth
        super().__init__({"i": In(stream.Signature(shape)), "o": Out(stream.Signature(shape))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        payload = Value.cast(self.i.payload)
        enters = self.i.valid & self.i.ready
        leaves = self.o.valid & self.o.ready

        # Bit k tells whether the queue holds more than k payloads.
        filled = Signal(self.depth)
        with m.If(enters != leaves):
            m.d.sync += filled.eq(Mux(enters, Cat(1, filled), filled[1:]))
        m.d.comb += [self.i.ready.eq(~filled[-1]), self.o.valid.eq(filled[0])]

        # Both pointers are one-hot, so no decoder lies before the words.
        tail = Signal(self.depth, init=1)
        head = Signal(self.depth, init=1)
        with m.If(enters):
            m.d.sync += tail.eq(tail.rotate_left(1))
        with m.If(leaves):
            m.d.sync += head.eq(head.rotate_left(1))

        terms = []
        for index in range(self.depth):
            word = Signal(len(payload), name=f"word{index}", reset_less=True)
            with m.If(tail[index] & self.i.ready):
                m.d.sync += word.eq(payload)
            terms.append(word & head[index].replicate(len(word)))
        while len(terms) > 1:
            terms = [*terms[2:], terms[0] | terms[1]]
        m.d.comb += Value.cast(self.o.payload).eq(terms[0])
        return m


def make_queue(shape: ShapeLike, platform: Any, *, depth: int, needed: int) -> Any:
    """Return a `Queue` of `depth` entries, or just the `needed` words where each has a cost."""
    if vendor_of(platform).pays_per_register:
        return RegisterQueue(shape, depth=needed)
    return Queue(shape, depth=depth)
