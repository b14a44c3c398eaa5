"""Runs PURIFY in the narrow unit: all that lies between its memory and `TensorPurify`."""

from typing import Any

from amaranth import Array, Cat, Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh.core.tensor.commands import Notes
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.shared.accumulator import SUMS
from tmesh_hw.tensor.shared.purify import TensorPurify


class NarrowPurifier(wiring.Component):
    """Has each ordered agent's three qubits read, purifies them, and writes them back.

    Agents in a row overlap, so the writes need only a counter. Any other agent must wait until all
    are written, since it may be one of them.

    Parameters
    ----------
    quads: the quads that an address can name.

    Members
    -------
    wanted: the agent whose order comes next. may_follow: that agent need not wait.
    i: pulses of an agent's number; at most four may be without their notes
    read: pulses of that agent's first quad. numbers: pulses of the twelve numbers from there on.
    write: pulses of ``{address, number}``
    o: pulses of each agent's notes
    sums: the accumulator
    """

    def __init__(self, *, quads: int) -> None:
        super().__init__(
            {
                "wanted": In(range(quads)),
                "may_follow": Out(1),
                "i": In(pulses(range(quads))),
                "idle": Out(1),
                "read": Out(pulses(range(quads))),
                "numbers": In(pulses(NUMBER)),
                "write": Out(pulses(struct(address=range(4 * quads), number=NUMBER))),
                "o": Out(pulses(QUAD)),
                "sums": Out(SUMS),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, i = Module(), self.i
        m.submodules.purify = purify = TensorPurify()
        wiring.connect(m, purify.sums, wiring.flipped(self.sums))
        self._feed_qubits(m, purify)
        self._write_qubits(m, purify)

        following = Signal.like(i.payload)
        unwritten = Signal(6)  # qubits
        address = self.write.payload.address
        ends_qubit = self.write.valid & address[:2].all()
        m.d.sync += unwritten.eq(unwritten + (i.valid.replicate(2) & AXES) - ends_qubit)
        with m.If(i.valid):
            m.d.sync += following.eq(i.payload + 1)
        with m.If(i.valid & self.idle):
            m.d.sync += address.eq(self.read.payload << 2)
        m.d.comb += [
            self.idle.eq(unwritten == 0),
            self.may_follow.eq(self.idle | (self.wanted == following)),
            self.read.payload.eq(i.payload + (i.payload << 1)),
            self.read.valid.eq(i.valid),
            self.o.payload[Notes.SATURATED].eq(purify.saturated.payload),
            self.o.valid.eq(purify.saturated.valid),
        ]
        return m

    def _feed_qubits(self, m: Module, purify: TensorPurify) -> None:
        """Gather the numbers into qubits, and give `purify` three of them when it asks."""
        m.submodules.waiting = waiting = Queue(QUAD, depth=16, in_luts=True)
        qubit = Signal(QUAD, reset_less=True)
        place = Signal(2)
        with m.If(self.numbers.valid):
            m.d.sync += [qubit.eq(Cat(qubit[1:], self.numbers.payload)), place.eq(place + 1)]
        starts = delay_pulse(m, purify.asks & (waiting.level >= AXES), purify.lead + AXES * 2)
        m.d.sync += [
            waiting.i.valid.eq(self.numbers.valid & place.all()),
            purify.i.valid.eq(starts[purify.lead - 1 :: AXES].any()),
        ]
        m.d.comb += [
            waiting.i.payload.eq(qubit),
            waiting.o.ready.eq(purify.i.valid),
            purify.i.payload.eq(waiting.o.payload),
        ]

    def _write_qubits(self, m: Module, purify: TensorPurify) -> None:
        """Write the new qubits number by number, to consecutive addresses."""
        m.submodules.purified = purified = Queue(QUAD, depth=8, in_luts=True)
        address = self.write.payload.address
        m.d.comb += [
            purified.i.payload.eq(purify.o.payload),
            purified.i.valid.eq(purify.o.valid),
            purified.o.ready.eq(address[:2].all()),
            self.write.payload.number.eq(Array(purified.o.payload)[address[:2]]),
            self.write.valid.eq(purified.o.valid),
        ]
        with m.If(self.write.valid):
            m.d.sync += address.eq(address + 1)
