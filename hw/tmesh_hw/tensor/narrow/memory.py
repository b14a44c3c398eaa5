"""The memory of the stored qubits, which moves one number in each cycle, and its slow reader."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import WIDTH
from tmesh_hw.blocks import BlockMemory
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import NUMBER
from tmesh_hw.tensor.narrow.bursts import register

#: The records of a streamed command that the scratch memory holds, and the quads of each.
RECORDS = 4
RECORD_QUADS = 4


def count_quads(states: int) -> int:
    """Count the quads that an address of a `NumberMemory` can name."""
    return max(states, RECORDS * RECORD_QUADS)


class NumberMemory(wiring.Component):
    """Stores the qubits, and in a second memory the records of the streamed commands.

    A number's address is four times that of its quad, plus its place. It can be read from the
    cycle after its write.

    Members
    -------
    is_scratch: both ports use the second memory. It must not change during an access.
    write: pulses of ``{address, number}``
    address: the read address. number: the number there, `latency` cycles later.
    """

    latency = 1 + BlockMemory.latency + 1

    def __init__(self, *, states: int) -> None:
        self._states = states
        address = range(4 * count_quads(states))
        super().__init__(
            {
                "is_scratch": In(1),
                "write": In(pulses(struct(address=address, number=NUMBER))),
                "address": In(address),
                "number": Out(NUMBER),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.states = states = BlockMemory(width=WIDTH, depth=4 * self._states)
        m.submodules.scratch = scratch = BlockMemory(width=WIDTH, depth=4 * count_quads(0))
        write = register(m, self.write.payload)
        address = register(m, self.address)
        for words, is_used in (states, ~self.is_scratch), (scratch, self.is_scratch):
            m.d.sync += words.write.valid.eq(self.write.valid & is_used)
            m.d.comb += [
                words.write.address.eq(write.address),
                words.write.value.eq(write.number),
                words.address.eq(address),
            ]
        m.d.comb += self.number.eq(register(m, Mux(self.is_scratch, scratch.value, states.value)))
        return m


class QuadReader(wiring.Component):
    """Reads runs of quads into a stream, in those cycles that the pipeline leaves free.

    Members
    -------
    i: pulses of a run's first quad; only while `accepts`. quads: the length of each run.
    is_free: the memory's read port serves `address` in this cycle. number: see `NumberMemory`.
    o: stream of the numbers
    """

    #: The most numbers that are on their way, or waiting.
    _AHEAD = 4

    def __init__(self, *, quads: int) -> None:
        super().__init__(
            {
                "i": In(pulses(range(quads))),
                "accepts": Out(1, init=1),
                "quads": In(range(RECORD_QUADS + 1)),
                "is_free": In(1),
                "address": Out(range(4 * quads)),
                "number": In(NUMBER),
                "o": Out(stream.Signature(NUMBER)),
                "idle": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.ahead = ahead = make_queue(NUMBER, platform, depth=8, needed=self._AHEAD)
        wiring.connect(m, ahead.o, wiring.flipped(self.o))
        left = Signal.like(self.quads)
        owed = Signal(range(self._AHEAD + 1))
        reads = ~self.accepts & self.is_free & (owed != self._AHEAD)
        m.d.sync += owed.eq(owed + reads - (self.o.valid & self.o.ready))
        with m.If(reads):
            m.d.sync += self.address.eq(self.address + 1)
        with m.If(reads & self.address[:2].all()):
            m.d.sync += [left.eq(left - 1), self.accepts.eq(left == 1)]
        with m.If(self.i.valid):
            m.d.sync += [self.address.eq(self.i.payload << 2), left.eq(self.quads)]
            m.d.sync += self.accepts.eq(0)
        m.d.comb += [
            ahead.i.payload.eq(self.number),
            ahead.i.valid.eq(delay_pulse(m, reads, NumberMemory.latency)[-1]),
            self.idle.eq(self.accepts & (owed == 0)),
        ]
        return m
