"""A block for tests of `Packets`, in which only some operands have a result."""

from amaranth import Module, signed
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import struct


class Sieve(wiring.Component):
    """Returns the number `x` of each operand that has the flag `kept`, and ignores `unused`."""

    i: In(stream.Signature(struct(x=signed(8), unused=signed(8), kept=1)))
    o: Out(stream.Signature(struct(x=signed(8))))

    @staticmethod
    def has_result(operand):
        return operand.kept

    def elaborate(self, platform):
        m = Module()
        m.submodules.queue = queue = Queue(self.o.payload.shape(), depth=4)
        wiring.connect(m, queue.o, wiring.flipped(self.o))
        m.d.comb += [
            queue.i.payload.x.eq(self.i.payload.x),
            queue.i.valid.eq(self.i.valid & self.i.payload.kept),
            self.i.ready.eq(queue.i.ready),
        ]
        return m
