"""Connects the resident states to the engine's decoder, control FSM and replies."""

from __future__ import annotations

from typing import TYPE_CHECKING

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command
from tmesh.core.isa.packets import INTEGER, Counter
from tmesh_hw.legacy.resident.bundle_reader import BundleReader
from tmesh_hw.legacy.resident.operators import Operators
from tmesh_hw.legacy.resident.resident import Resident, read_latency

if TYPE_CHECKING:
    from tmesh_hw.engine.engine import Parts


class StateWiring:
    """The submodules of an engine that store Bloch vectors and combine them.

    A GOSSIP command combines stored states, at one bundle per cycle if the input words are wide
    enough. Its reply follows when the last result is stored. A GOSSIP that uses a different
    operator than the previous one first spends 96 cycles loading it.
    """

    def __init__(self, config: CoreConfig) -> None:
        self._lanes = lanes = config.gossip_lanes
        self.bundles = BundleReader(link=config.link, lanes=lanes, rows=config.rows)
        self.operators = Operators(config=config)
        self.resident = Resident(f=config.f, lanes=lanes, rows=config.rows)

    def add_submodules(self, m: Module) -> None:
        """Add the submodules to the engine's module."""
        m.submodules.bundles = self.bundles
        m.submodules.operators = self.operators
        m.submodules.resident = self.resident

    def connect(self, m: Module, parts: Parts) -> None:
        """Route the bodies of packets to the operators, the states and the lanes."""
        m.d.comb += Cat(self.operators.row).eq(Cat(parts.body.last(packets.ROW_LENGTH)))
        self._connect_states(m, parts)
        self._connect_bundles(m, parts)

    def _connect_states(self, m: Module, parts: Parts) -> None:
        """Share the state memory's ports between READ_STATE, WRITE_STATE and the `Rounds` unit."""
        resident, rounds = self.resident, parts.rounds.unit if parts.rounds else None
        row, bank = packets.place(parts.decoder.o.payload.argument)
        for port, uses in ((resident.read, parts.reads), (resident.write, parts.writes)):
            m.d.comb += [port.place.row.eq(row), port.place.bank.eq(bank), port.valid.eq(uses)]
        r = parts.body.last(Command.WRITE_STATE.spec.integers)
        m.d.comb += [resident.write.r[n].eq(r[n]) for n in range(3)]
        # The state arrives that many cycles later.
        waiting = Signal(read_latency(self._lanes))
        m.d.sync += waiting.eq(Mux(parts.reads, Cat(1, waiting), 0))
        m.d.comb += parts.arrived.eq(waiting[-1])
        if rounds:
            with m.If(~parts.reads):
                m.d.comb += resident.read.eq(rounds.read)
            with m.If(~parts.writes):
                m.d.comb += resident.write.eq(rounds.write)

    def _connect_bundles(self, m: Module, parts: Parts) -> None:
        """Route the body of a GOSSIP packet to the lanes, the datapaths that combine states."""
        words, bundles = parts.decoder.body, self.bundles
        wiring.connect(m, bundles.o, self.resident.i)
        m.d.comb += [
            bundles.i.valid.eq(words.valid & parts.streams),
            bundles.i.payload.eq(words.payload),
            self.operators.argument.eq(parts.decoder.o.payload.argument),
            self.resident.form.eq(self.operators.form),
        ]
        with m.If(parts.streams):
            m.d.comb += words.ready.eq(bundles.i.ready)
            with m.If(words.valid & bundles.i.ready & words.payload.last):
                m.d.sync += parts.streams.eq(0)

    def list_steps(self) -> dict[Counter, Value]:
        """Return the increments of the performance counters for events and stalls."""
        resident, bundles = self.resident, self.bundles
        starved = bundles.i.ready & ~bundles.i.valid & ~resident.idle
        starved &= (resident.issued == 0) & ~resident.held
        return {
            Counter.EVENTS: resident.issued,
            Counter.HELD: resident.held,
            Counter.STARVED: starved,
        }

    def dispatch(self, m: Module, parts: Parts) -> None:
        """Take the control FSM to the first state of a GOSSIP command."""
        m.next = "LOAD"
        with m.If(self.operators.holds):
            m.d.sync += parts.streams.eq(1)
            m.next = "BUNDLES"

    def add_fsm_states(self, m: Module, parts: Parts) -> None:
        """Add the states of the control FSM that execute a GOSSIP command.

        They load the command's operator, pass the packet's bundles to the lanes, and wait until all
        results are stored.
        """
        bundles = self.bundles
        with m.State("LOAD"):
            m.d.comb += self.operators.loads.eq(1)
            with m.If(self.operators.last):
                m.d.sync += parts.streams.eq(1)
                m.next = "BUNDLES"
        with m.State("BUNDLES"), m.If(~parts.streams):
            m.next = "DRAIN"
        with m.State("DRAIN"), m.If(bundles.empty & self.resident.idle):
            m.d.sync += parts.status.eq(bundles.status)
            m.next = "REPLY"

    def execute(self, m: Module, parts: Parts) -> None:
        """Add READ_STATE, WRITE_STATE and WRITE_OPERATOR to the control FSM's state EXECUTE."""
        command = parts.decoder.o.payload.command
        m.d.sync += parts.writes.eq(command[Command.WRITE_STATE.name])
        with m.If(command[Command.READ_STATE.name] & parts.arrived):
            m.next = "REPLY"
        with m.If(command[Command.WRITE_OPERATOR.name]):
            m.d.comb += self.operators.stores.eq(1)
            with m.If(self.operators.last):
                m.next = "REPLY"

    def answer(self, m: Module, parts: Parts) -> tuple[Value, Value, Value]:
        """Return the flags and count of a reply to GOSSIP, and the body of one to READ_STATE."""
        header, answer = parts.decoder.o.payload, parts.replies.i.payload.reply
        size = 4 * INTEGER
        gossip, saturated = header.command[Command.GOSSIP.name], Signal()
        with m.If(self.bundles.start):
            m.d.sync += saturated.eq(0)
        with m.If(self.resident.saturations != 0):
            m.d.sync += saturated.eq(1)
        flags = Mux(saturated & gossip, packets.SATURATED, 0)
        count = Mux(gossip, self.bundles.count, 0)
        state = data.View(answer.body.shape(), Signal(size, name="state", reset_less=True))
        m.d.sync += [state[n].eq(self.resident.r[n] if n < 3 else 0) for n in range(4)]
        return flags, count, state.as_value()
