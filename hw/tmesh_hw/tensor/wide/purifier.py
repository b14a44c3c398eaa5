"""Runs PURIFY: all that lies between the memory of the states and `TensorPurify`."""

from typing import Any

from amaranth import Module, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh.core.tensor.commands import Notes
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD
from tmesh_hw.tensor.shared.accumulator import SUMS
from tmesh_hw.tensor.shared.purify import TensorPurify
from tmesh_hw.tensor.wide.state_memory import StateMemory

#: The cycles from the start of an agent until its first qubit is read.
_READ = TensorPurify.lead - StateMemory.latency - 2


class Purifier(wiring.Component):
    """Reads each ordered agent's three qubits, purifies them, and writes them back.

    Agents in ascending order overlap. Any other waits until all are written, since it may be one of
    them.

    Parameters
    ----------
    states: the capacity of the `StateMemory`.

    Members
    -------
    i: pulses of an agent's number; only while `accepts`
    room: the queue of results can take the notes of further agents
    read, qubits, write: the ports `fetch`, `o` and `write` of the `StateMemory`
    o: pulses of each agent's notes
    sums: the accumulator
    """

    def __init__(self, *, states: int) -> None:
        super().__init__(
            {
                "i": In(pulses(range(states))),
                "accepts": Out(1, init=1),
                "room": In(1),
                "idle": Out(1, init=1),
                "read": Out(pulses(range(states))),
                "qubits": In(pulses(QUAD)),
                "write": Out(pulses(struct(state=QUAD, address=range(states)))),
                "o": Out(pulses(QUAD)),
                "sums": Out(SUMS),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, address = Module(), self.i.payload.shape()
        m.submodules.purify = purify = TensorPurify()
        m.submodules.owed = owed = Queue(address, depth=32, in_luts=True)
        wiring.connect(m, purify.sums, wiring.flipped(self.sums))
        qubit = add_delays(m, self.qubits.payload, 1, reset_less=True)[-1]
        m.d.comb += purify.i.payload.eq(qubit)
        m.d.sync += purify.i.valid.eq(self.qubits.valid)

        agent = add_delays(m, self.i.payload, 1, reset_less=True)[-1]
        first = Signal(address, reset_less=True)
        ordered = delay_pulse(m, self.i.valid, 3)
        with m.If(ordered[1]):
            m.d.sync += first.eq(agent + (agent << 1))

        latest = self.read.payload  # it keeps the last address that was read
        is_waiting, is_beyond, starts = Signal(), Signal(), Signal()
        started = delay_pulse(m, starts, _READ + AXES * AXES)
        m.d.sync += [
            is_beyond.eq(first > latest),
            starts.eq(purify.asks & is_waiting & self.room & (is_beyond | ~owed.o.valid)),
            self.read.valid.eq(started[_READ - 1 : -AXES : AXES].any()),
            self.idle.eq(self.accepts & ~self.i.valid & ~started.any() & ~owed.o.valid),
        ]
        with m.If(ordered[-1] | starts):
            m.d.sync += is_waiting.eq(~starts)
        with m.If(self.i.valid | starts):
            m.d.sync += self.accepts.eq(starts)
        with m.If(starts):
            m.d.sync += latest.eq(first)
        with m.Elif(self.read.valid & ~started[_READ + AXES * (AXES - 1)]):
            m.d.sync += latest.eq(latest + 1)

        m.d.comb += [
            owed.i.payload.eq(self.read.payload),
            owed.i.valid.eq(self.read.valid),
            owed.o.ready.eq(self.write.valid),
            self.write.payload.state.eq(purify.o.payload),
            self.write.payload.address.eq(add_delays(m, owed.o.payload, 1, reset_less=True)[-1]),
            self.write.valid.eq(purify.o.valid),
            self.o.payload[Notes.SATURATED].eq(purify.saturated.payload),
            self.o.valid.eq(purify.saturated.valid),
        ]
        return m
