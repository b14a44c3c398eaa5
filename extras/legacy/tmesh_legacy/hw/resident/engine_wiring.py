"""Connects the resident states to the engine's decoder, control FSM and replies."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import data, wiring

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.commands import Command, Unit
from tmesh.core.isa.packets import INTEGER, Counter
from tmesh_hw.engine.interface import Bus, UnitAnswer, UnitWiring
from tmesh_legacy.hw.resident.bundle_reader import BundleReader
from tmesh_legacy.hw.resident.operators import Operators
from tmesh_legacy.hw.resident.resident import Resident, read_latency


class StateWiring(UnitWiring):
    """The submodules of an engine that store Bloch vectors and combine them.

    A GOSSIP command combines stored states, at one bundle per cycle if the input words are wide
    enough. Its reply follows when the last result is stored. A GOSSIP that uses a different
    operator than the previous one first spends 96 cycles loading it.

    Attributes
    ----------
    streams: the packet's words are being passed to the gossip lanes
    reads, writes: the command is reading, or writing, an agent's stored state
    """

    commands = tuple(command for command in Command if command.spec.unit == Unit.STATES)
    streamed = (Command.GOSSIP,)

    def __init__(self, config: CoreConfig) -> None:
        self._lanes = lanes = config.gossip_lanes
        self.bundles = BundleReader(link=config.link, lanes=lanes, rows=config.rows)
        self.operators = Operators(config=config)
        self.resident = Resident(f=config.f, lanes=lanes, rows=config.rows)
        self.streams, self.reads, self.writes, self._arrived = (
            Signal(name=name) for name in ("streams", "reads", "writes", "arrived")
        )

    def connect(self, m: Module, bus: Bus, platform: Any) -> None:
        """Route the bodies of packets to the operators, the states and the lanes."""
        m.submodules.bundles = self.bundles
        m.submodules.operators = self.operators
        m.submodules.resident = self.resident
        m.d.comb += Cat(self.operators.row).eq(Cat(bus.body.last(packets.ROW_LENGTH)))
        self._connect_states(m, bus)
        self._connect_bundles(m, bus)

    def _connect_states(self, m: Module, bus: Bus) -> None:
        """Connect the state memory's ports to READ_STATE and WRITE_STATE."""
        resident = self.resident
        m.d.sync += self.writes.eq(bus.executes & bus.is_one_of([Command.WRITE_STATE]))
        with m.If(bus.accepts(Command.READ_STATE) | bus.decoder.o.ready):
            m.d.sync += self.reads.eq(~bus.decoder.o.ready)
        row, bank = packets.place(bus.header.argument)
        for port, uses in ((resident.read, self.reads), (resident.write, self.writes)):
            m.d.comb += [port.place.row.eq(row), port.place.bank.eq(bank), port.valid.eq(uses)]
        r = bus.body.last(Command.WRITE_STATE.spec.integers)
        m.d.comb += [resident.write.r[n].eq(r[n]) for n in range(3)]
        # The state arrives that many cycles later.
        waiting = Signal(read_latency(self._lanes))
        m.d.sync += waiting.eq(Mux(self.reads, Cat(1, waiting), 0))
        m.d.comb += self._arrived.eq(waiting[-1])

    def _connect_bundles(self, m: Module, bus: Bus) -> None:
        """Route the body of a GOSSIP packet to the lanes, the datapaths that combine states."""
        words, bundles = bus.decoder.body, self.bundles
        m.d.sync += bundles.start.eq(bus.starts)
        wiring.connect(m, bundles.o, self.resident.i)
        m.d.comb += [
            bundles.i.valid.eq(words.valid & self.streams),
            bundles.i.payload.eq(words.payload),
            self.operators.argument.eq(bus.header.argument),
            self.resident.form.eq(self.operators.form),
        ]
        with m.If(self.streams):
            m.d.comb += words.ready.eq(bundles.i.ready)
            with m.If(words.valid & bundles.i.ready & words.payload.last):
                m.d.sync += self.streams.eq(0)

    def count_events(self) -> dict[Counter, Value]:
        resident, bundles = self.resident, self.bundles
        starved = bundles.i.ready & ~bundles.i.valid & ~resident.idle
        starved &= (resident.issued == 0) & ~resident.held
        return {
            Counter.EVENTS: resident.issued,
            Counter.HELD: resident.held,
            Counter.STARVED: starved,
            Counter.SATURATIONS: resident.saturations,
        }

    def dispatch(self, m: Module, bus: Bus) -> None:
        """Take the control FSM to the first state of a GOSSIP command."""
        m.next = "LOAD"
        with m.If(self.operators.holds):
            m.d.sync += self.streams.eq(1)
            m.next = "BUNDLES"

    def add_states(self, m: Module, bus: Bus) -> None:
        """Add the states of the control FSM that execute a GOSSIP command.

        They load the command's operator, pass the packet's bundles to the lanes, and wait until all
        results are stored.
        """
        bundles = self.bundles
        with m.State("LOAD"):
            m.d.comb += self.operators.loads.eq(1)
            with m.If(self.operators.last):
                m.d.sync += self.streams.eq(1)
                m.next = "BUNDLES"
        with m.State("BUNDLES"), m.If(~self.streams):
            m.next = "DRAIN"
        with m.State("DRAIN"), m.If(bundles.empty & self.resident.idle):
            m.d.sync += bus.status.eq(bundles.status)
            m.next = "REPLY"

    def execute(self, m: Module, bus: Bus) -> None:
        """Add READ_STATE, WRITE_STATE and WRITE_OPERATOR to the control FSM's state EXECUTE."""
        command = bus.header.command
        with m.If(command[Command.WRITE_STATE.name]):
            m.next = "REPLY"
        with m.If(command[Command.READ_STATE.name] & self._arrived):
            m.next = "REPLY"
        with m.If(command[Command.WRITE_OPERATOR.name]):
            m.d.comb += self.operators.stores.eq(1)
            with m.If(self.operators.last):
                m.next = "REPLY"

    def answer(self, m: Module, bus: Bus) -> UnitAnswer:
        """Return the flags and count of a reply to GOSSIP, and the body of one to READ_STATE."""
        header, answer = bus.header, bus.replies.i.payload.reply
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
        return UnitAnswer(flags, count, {Command.READ_STATE: state.as_value()})
