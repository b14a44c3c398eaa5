"""The engine: hardware that executes command packets, and replies.

A unit of `tmesh_hw.legacy` is imported only for a configuration that has it.
"""

from __future__ import annotations

import dataclasses
import operator
from typing import TYPE_CHECKING, Any

from amaranth import Array, Cat, Const, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import packets
from tmesh.core.isa.commands import ROUNDS, SWEEPS, Command, Unit
from tmesh.core.isa.identity import describe_relax, identity
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import INTEGER, Counter, Status
from tmesh.core.isa.spectra import TRIANGLE
from tmesh.support.errors import InvalidInput
from tmesh_hw.engine.body import BodyReader
from tmesh_hw.engine.counters import Counters
from tmesh_hw.engine.decoder import Decoder
from tmesh_hw.engine.geometry_port import GeometryPort
from tmesh_hw.engine.matrix_port import MatrixPort
from tmesh_hw.engine.operators import Operators
from tmesh_hw.engine.packet_io import BundleReader, ReplyWriter
from tmesh_hw.engine.record_reader import list_commands
from tmesh_hw.engine.spectra_port import SpectraPort
from tmesh_hw.geometry.folded_datapath import FoldedDatapath
from tmesh_hw.geometry.link_datapath import LinkDatapath
from tmesh_hw.layouts import word_layout
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.vendor import vendor_of

if TYPE_CHECKING:
    from tmesh_hw.legacy.resident import Resident
    from tmesh_hw.legacy.rounds import Rounds
    from tmesh_hw.legacy.sweeps import SweepUnit


@dataclasses.dataclass(frozen=True)
class StateParts:
    """The submodules of an engine that store Bloch vectors and combine them."""

    bundles: BundleReader
    operators: Operators
    resident: Resident


@dataclasses.dataclass(frozen=True)
class Parts:
    """An engine's submodules, and the signals between them and its control FSM.

    Each signal describes the command that the FSM is handling.

    Members
    -------
    status: the status code for the command's reply
    ended: the command's packet has been read to the end
    streams: the packet's words are being passed to the gossip lanes
    reads, writes: the command is reading, or writing, an agent's stored state
    arrived: the state being read has arrived from memory
    asks: the command is waiting for the submodule `matrices` to accept it
    skipped: the number of gossip steps that the submodule `sweeps` skipped during the command
    """

    decoder: Decoder
    body: BodyReader
    states: StateParts | None
    counters: Counters
    replies: ReplyWriter
    rounds: Rounds | None
    matrices: MatrixPort | None
    sweeps: SweepUnit | None
    spectra: SpectraPort | None
    geometry: GeometryPort | None
    status: Any = dataclasses.field(default_factory=lambda: Signal(Status, name="status"))
    ended: Any = dataclasses.field(default_factory=lambda: Signal(name="ended"))
    streams: Any = dataclasses.field(default_factory=lambda: Signal(name="streams"))
    reads: Any = dataclasses.field(default_factory=lambda: Signal(name="reads"))
    writes: Any = dataclasses.field(default_factory=lambda: Signal(name="writes"))
    arrived: Any = dataclasses.field(default_factory=lambda: Signal(name="arrived"))
    asks: Any = dataclasses.field(default_factory=lambda: Signal(name="asks"))
    skipped: Any = dataclasses.field(default_factory=lambda: Signal(INTEGER, name="skipped"))


class Engine(wiring.Component):
    """The hardware that executes the host's command packets (`isa`), and replies in order.

    A GOSSIP command combines stored states, at one bundle per cycle if the input words are wide
    enough. Its reply follows when the last result is stored. A GOSSIP that uses a different
    operator than the previous one first spends 96 cycles loading it.

    Two units are pipelined: `Rounds`, for UPDATE and related commands, and `MatrixPort`, for
    MATRIX. Consecutive commands for the same unit overlap. Any other command waits until both units
    are idle, and then takes one cycle per packet word, plus a few cycles.

    A SWEEP command, which gossips along stored mesh links, lasts until its last result is stored. A
    SPECTRA command, which finds the eigenvalues of many matrices, has exclusive use of the
    eigensolver in `MatrixPort`.

    In arithmetic 3, `GeometryPort` replaces the unit for SWEEP. It receives one packet while it
    executes the one before, and other commands wait until it is idle. It also serves RELAX.

    Parameters
    ----------
    config: the core configuration.
    digest: a 128-bit number that identifies the build to the host.
    relax_clock: the clock of RELAX, if that has its own. It must be no slower than the engine's.

    Members
    -------
    i, o: streams of command words and reply words, ``{data: config.link, last: 1}``
    """

    def __init__(
        self, *, config: CoreConfig, digest: int = 0, relax_clock: Value | None = None
    ) -> None:
        if not 0 <= operator.index(digest) < 1 << 128:
            raise InvalidInput(f"digest must have 128 bits, not {digest!r}")
        self.config, self.digest, self._relax_clock = config, digest, relax_clock
        word = stream.Signature(word_layout(config.link))
        super().__init__({"i": In(word), "o": Out(word)})

    @property
    def interval(self) -> float:
        """The clock cycles that the engine needs for each gossip update, at full throughput.

        If the engine has gossip lanes, an update is one new state computed by a GOSSIP command.
        Otherwise it is the processing of one mesh link by a sweep, or of one row in one lane.
        """
        lanes = self.config.gossip_lanes
        if lanes:
            return 1 / lanes
        if not self.config.links:
            return 1 / self.config.relax_lanes
        if Unit.GEOMETRY.available(self.config):
            return (FoldedDatapath if self.config.folded else LinkDatapath).interval
        from tmesh_hw.legacy.sweeps import SweepUnit

        return SweepUnit.interval

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        parts = self._add_parts(m, platform)
        header, words = parts.decoder.o.payload, parts.decoder.body
        wiring.connect(m, wiring.flipped(self.i), parts.decoder.i)
        wiring.connect(
            m, (parts.geometry or parts.spectra or parts.replies).o, wiring.flipped(self.o)
        )
        m.d.comb += [
            parts.body.i.valid.eq(words.valid),
            parts.body.i.payload.eq(words.payload),
            parts.body.start.words.eq(header.words),
        ]
        if states := parts.states:
            m.d.comb += Cat(states.operators.row).eq(Cat(parts.body.last(packets.ROW_LENGTH)))
            self._connect_states(m, parts, states.resident)
            self._connect_bundles(m, parts, states)
        self._count(m, parts)
        self._control(m, parts)
        self._answer(m, parts)
        if parts.rounds and states:
            self._connect_rounds(m, parts, parts.rounds, states)
        if parts.matrices:
            self._connect_matrices(m, parts, parts.matrices)
        if parts.sweeps:
            self._connect_sweeps(m, parts, parts.sweeps)
        if parts.spectra and parts.matrices:
            self._connect_spectra(m, parts, parts.spectra, parts.matrices)
        if parts.geometry:
            self._connect_geometry(m, parts, parts.geometry)
        return m

    def _add_parts(self, m: Module, platform: Any) -> Parts:
        """Create the submodules that the engine's configuration needs, and add them to `m`.

        Returns them, bundled with the signals that they share.
        """
        config = self.config
        lanes, rows = config.gossip_lanes, config.rows
        has_matrices = Unit.MATRICES.available(config)
        states = rounds = sweeps = geometry = None
        if lanes:
            from tmesh_hw.legacy.resident import Resident

            states = StateParts(
                bundles=BundleReader(link=config.link, lanes=lanes, rows=rows),
                operators=Operators(config=config),
                resident=Resident(f=config.f, lanes=lanes, rows=rows),
            )
        if config.rounds:
            from tmesh_hw.legacy.rounds import Rounds

            rounds = Rounds(config=config)
        if Unit.SWEEPS.available(config):
            from tmesh_hw.legacy.sweeps import SweepUnit

            sweeps = SweepUnit(config=config)
        if list_commands(config):
            geometry = GeometryPort(config=config, relax_clock=self._relax_clock)
        parts = Parts(
            decoder=Decoder(config=config),
            body=BodyReader(config=config),
            states=states,
            counters=Counters(),
            replies=ReplyWriter(link=config.link, results=config.f + 2 if has_matrices else 0),
            rounds=rounds,
            matrices=MatrixPort(config=config) if has_matrices else None,
            sweeps=sweeps,
            spectra=SpectraPort(config=config) if Unit.SPECTRA.available(config) else None,
            geometry=geometry,
        )
        for name, part in vars(parts).items():
            if isinstance(part, StateParts):
                for inner_name, inner_part in vars(part).items():
                    m.submodules[inner_name] = inner_part
            elif isinstance(part, wiring.Component) and part is not parts.rounds:
                m.submodules[name] = part
        if parts.rounds:
            # No round is in progress while bundles stream.
            awake = Signal(init=1)
            m.d.sync += awake.eq(~parts.streams)
            m.submodules.rounds = vendor_of(platform).gate_in_simulation(parts.rounds, awake)
        return parts

    def _connect_bundles(self, m: Module, parts: Parts, states: StateParts) -> None:
        """Route the body of a GOSSIP packet to the lanes, the datapaths that combine states."""
        words, bundles = parts.decoder.body, states.bundles
        wiring.connect(m, bundles.o, states.resident.i)
        m.d.comb += [
            bundles.i.valid.eq(words.valid & parts.streams),
            bundles.i.payload.eq(words.payload),
            states.operators.argument.eq(parts.decoder.o.payload.argument),
            states.resident.form.eq(states.operators.form),
        ]
        with m.If(parts.streams):
            m.d.comb += words.ready.eq(bundles.i.ready)
            with m.If(words.valid & bundles.i.ready & words.payload.last):
                m.d.sync += parts.streams.eq(0)

    def _connect_states(self, m: Module, parts: Parts, resident: Resident) -> None:
        """Share the state memory's ports between READ_STATE, WRITE_STATE and the `Rounds` unit."""
        from tmesh_hw.legacy.resident.resident import read_latency

        rounds = parts.rounds
        row, bank = packets.place(parts.decoder.o.payload.argument)
        for port, uses in ((resident.read, parts.reads), (resident.write, parts.writes)):
            m.d.comb += [port.place.row.eq(row), port.place.bank.eq(bank), port.valid.eq(uses)]
        r = parts.body.last(Command.WRITE_STATE.spec.integers)
        m.d.comb += [resident.write.r[n].eq(r[n]) for n in range(3)]
        # The state arrives that many cycles later.
        waiting = Signal(read_latency(self.config.gossip_lanes))
        m.d.sync += waiting.eq(Mux(parts.reads, Cat(1, waiting), 0))
        m.d.comb += parts.arrived.eq(waiting[-1])
        if rounds:
            with m.If(~parts.reads):
                m.d.comb += resident.read.eq(rounds.read)
            with m.If(~parts.writes):
                m.d.comb += resident.write.eq(rounds.write)

    def _count(self, m: Module, parts: Parts) -> None:
        """Connect the performance counters to their events, such as stalls and saturations."""
        rounds, matrices = parts.rounds, parts.matrices
        saturations, steps = Const(0), {Counter.CYCLES: Const(1)}
        if parts.states:
            resident, bundles = parts.states.resident, parts.states.bundles
            starved = bundles.i.ready & ~bundles.i.valid & ~resident.idle
            starved &= (resident.issued == 0) & ~resident.held
            saturations = resident.saturations
            steps |= {
                Counter.EVENTS: resident.issued,
                Counter.HELD: resident.held,
                Counter.STARVED: starved,
            }
        if rounds:
            saturations += rounds.saturates
            steps |= {Counter.ROUNDS: rounds.counts, Counter.WAITED: rounds.waits}
        if matrices:
            # A refused SPECTRA must change nothing, so its results carry their flags alone.
            spectra, saturates = parts.spectra, matrices.saturates
            saturations += saturates & ~spectra.busy if spectra else saturates
        steps[Counter.SATURATIONS] = saturations
        m.d.comb += [parts.counters.steps[counter.name].eq(n) for counter, n in steps.items()]
        m.d.comb += parts.counters.number.eq(parts.decoder.o.payload.argument)

    def _control(self, m: Module, parts: Parts) -> None:
        """Add the control FSM, which executes one command after another.

        Consecutive commands for one of `Rounds`, `MatrixPort` and `GeometryPort` start without
        waiting for the previous reply.
        """
        header, words, reply = parts.decoder.o, parts.decoder.body, parts.replies.i
        units = {
            Unit.ROUNDS: parts.rounds,
            Unit.MATRICES: parts.matrices,
            Unit.GEOMETRY: parts.geometry,
        }
        idle = {unit: part.idle for unit, part in units.items() if part}
        may_start, alone = Const(1), Const(1)
        for unit, is_idle in idle.items():
            may_start &= is_idle | _is_for(header.payload.command, unit)
            if unit != Unit.GEOMETRY:  # it keeps the replies in order by itself
                alone &= is_idle
        if parts.states:
            m.d.sync += [parts.writes.eq(0), parts.states.bundles.start.eq(0)]
        if parts.spectra:
            m.d.sync += parts.spectra.start.valid.eq(0)
        with m.FSM():
            with m.State("START"):
                m.d.sync += [
                    parts.status.eq(header.payload.status),
                    parts.ended.eq(header.payload.ended),
                ]
                with m.If(header.valid & may_start):
                    self._start(m, parts)
            self._receive_body(m, parts)
            with m.State("EXECUTE"):
                self._execute(m, parts)
            if parts.states:
                self._stream_bundles(m, parts, parts.states)
            if parts.sweeps:
                self._await_sweeps(m, parts, parts.sweeps)
            if parts.spectra:
                self._await_spectra(m, parts, parts.spectra)
            if parts.geometry:
                self._await_records(m, parts, parts.geometry)
            if parts.rounds:
                with m.State("ROUND"):
                    m.d.comb += [
                        parts.rounds.i.valid.eq(words.valid),
                        words.ready.eq(parts.rounds.i.ready),
                    ]
                    with m.If(words.valid & words.ready & words.payload.last):
                        m.next = "START"
            with m.State("SKIP"):
                m.d.comb += words.ready.eq(~parts.ended)
                with m.If(parts.ended | (words.valid & words.payload.last)):
                    m.next = "REPLY"
            # A refused command is answered in order: wait until earlier commands have finished.
            with m.State("REPLY"), m.If(alone):
                m.d.comb += reply.valid.eq(1)
                with m.If(reply.ready):
                    m.d.comb += header.ready.eq(1)
                    m.d.sync += parts.reads.eq(0)
                    m.next = "START"

    def _start(self, m: Module, parts: Parts) -> None:
        """Add the dispatch logic, which takes the control FSM to a new command's first state."""
        header, rounds, command = parts.decoder.o, parts.rounds, parts.decoder.o.payload.command
        if states := parts.states:
            m.d.sync += states.bundles.start.eq(1)
        with m.If(header.payload.status != Status.OK):
            m.next = "SKIP"
        if rounds:
            with m.Elif(_is_for(command, Unit.ROUNDS)):
                m.d.comb += [rounds.start.valid.eq(1), header.ready.eq(rounds.start.ready)]
                with m.If(rounds.start.ready & ~header.payload.ended):
                    m.next = "ROUND"
        if states:
            with m.Elif(command[Command.GOSSIP.name]):
                m.next = "LOAD"
                with m.If(states.operators.holds):
                    m.d.sync += parts.streams.eq(1)
                    m.next = "BUNDLES"
        if parts.spectra:
            with m.Elif(command[Command.SPECTRA.name]):
                m.d.sync += parts.spectra.start.valid.eq(1)
                m.next = "SPECTRA"
        if parts.geometry:
            with m.Elif(_is_for(command, Unit.GEOMETRY)):
                m.d.comb += parts.geometry.start.valid.eq(1)
                m.next = "RECORDS"
        with m.Elif(header.payload.ended):
            if states:
                m.d.sync += parts.reads.eq(command[Command.READ_STATE.name])
            m.next = "EXECUTE"
        with m.Else():
            m.d.comb += parts.body.start.valid.eq(1)
            m.next = "BODY"

    def _receive_body(self, m: Module, parts: Parts) -> None:
        """Add the FSM states that read and check a command packet's body of fixed length."""
        words, body = parts.decoder.body, parts.body
        with m.State("BODY"):
            m.d.comb += [body.reads.eq(1), words.ready.eq(body.i.ready)]
            m.d.sync += parts.ended.eq(words.payload.last)
            with m.If(body.complete):
                m.next = "CHECK"
        with m.State("CHECK"):
            m.next = "SKIP"
            with m.If(~body.whole):
                m.d.sync += parts.status.eq(Status.BAD_LENGTH)
            with m.Elif(~body.fits):
                m.d.sync += parts.status.eq(Status.BAD_VALUE)
            with m.Else():
                m.next = "EXECUTE"

    def _stream_bundles(self, m: Module, parts: Parts, states: StateParts) -> None:
        """Add the states of the control FSM that execute a GOSSIP command.

        They load the command's operator, pass the packet's bundles to the lanes, and wait until all
        results are stored.
        """
        bundles = states.bundles
        with m.State("LOAD"):
            m.d.comb += states.operators.loads.eq(1)
            with m.If(states.operators.last):
                m.d.sync += parts.streams.eq(1)
                m.next = "BUNDLES"
        with m.State("BUNDLES"), m.If(~parts.streams):
            m.next = "DRAIN"
        with m.State("DRAIN"), m.If(bundles.empty & states.resident.idle):
            m.d.sync += parts.status.eq(bundles.status)
            m.next = "REPLY"

    def _await_sweeps(self, m: Module, parts: Parts, sweeps: SweepUnit) -> None:
        """Add the control FSM's states that hand a command to `sweeps`, and wait for its answer.

        `sweeps` is the unit that gossips along stored mesh links, in the command SWEEP.
        """
        with m.State("ASK_SWEEPS"):
            m.d.comb += sweeps.i.valid.eq(1)
            with m.If(sweeps.i.ready):
                m.next = "AWAIT_SWEEPS"
        with m.State("AWAIT_SWEEPS"), m.If(sweeps.o.valid):
            m.d.comb += sweeps.o.ready.eq(1)
            m.d.sync += [
                parts.status.eq(sweeps.o.payload.status),
                parts.skipped.eq(sweeps.o.payload.skipped),
            ]
            m.next = "REPLY"

    def _await_spectra(self, m: Module, parts: Parts, spectra: SpectraPort) -> None:
        """Add the control FSM's state for SPECTRA, the command that finds many matrices' spectra.

        In this state, the unit `spectra` reads the matrices from the packet. The state ends when
        that unit reports whether the packet had the right length.
        """
        words, verdict = parts.decoder.body, spectra.o_verdict
        with m.State("SPECTRA"):
            m.d.comb += [words.ready.eq(spectra.i.ready), verdict.ready.eq(1)]
            with m.If(verdict.valid):
                m.d.sync += parts.status.eq(
                    Mux(verdict.payload.whole, Status.OK, Status.BAD_LENGTH)
                )
                m.next = "REPLY"

    def _await_records(self, m: Module, parts: Parts, geometry: GeometryPort) -> None:
        """Add the control FSM's state in which `geometry` reads a packet and checks its records."""
        with m.State("RECORDS"):
            m.d.comb += parts.decoder.body.ready.eq(geometry.i.ready)
            with m.If(geometry.verdict.valid):
                m.d.sync += parts.status.eq(geometry.verdict.payload)
                m.next = "REPLY"

    def _execute(self, m: Module, parts: Parts) -> None:
        """Add the logic of the control FSM's state EXECUTE, which runs a fully received command.

        A MATRIX command is only handed over here, to a unit that replies later. Commands that
        consume their packet as a stream, such as GOSSIP, SPECTRA and UPDATE, never enter this
        state.
        """
        command = parts.decoder.o.payload.command
        at_once = [Command.IDENTIFY, Command.COUNTER, Command.RESET]
        at_once += [Command.WRITE_STATE] if parts.states else []
        with m.If(Cat(command[each.name] for each in at_once).any()):
            m.next = "REPLY"
        m.d.comb += parts.counters.reset.eq(command[Command.RESET.name])
        if parts.states:
            m.d.sync += parts.writes.eq(command[Command.WRITE_STATE.name])
            with m.If(command[Command.READ_STATE.name] & parts.arrived):
                m.next = "REPLY"
            with m.If(command[Command.WRITE_OPERATOR.name]):
                m.d.comb += parts.states.operators.stores.eq(1)
                with m.If(parts.states.operators.last):
                    m.next = "REPLY"
        if parts.sweeps:
            with m.If(_is_for(command, Unit.SWEEPS)):
                m.next = "ASK_SWEEPS"
        if parts.matrices:
            # Asked for a cycle later, when the body is complete.
            with m.If(command[Command.MATRIX.name]):
                m.d.sync += parts.asks.eq(1)
                with m.If(parts.asks & parts.matrices.i.ready):
                    m.d.sync += parts.asks.eq(0)
                    m.d.comb += parts.decoder.o.ready.eq(1)
                    m.next = "START"

    def _answer(self, m: Module, parts: Parts) -> None:
        """Drive the fields of the reply to the current command: status, flags, tag, value and body.

        This covers the commands for which the engine's control FSM sends the reply. The pipelined
        units `Rounds` and `MatrixPort` build their replies themselves.
        """
        header, answer = parts.decoder.o.payload, parts.replies.i.payload.reply
        size, flags, count = 4 * INTEGER, Const(0), Const(0)
        unit_bodies = {}
        if states := parts.states:
            gossip, saturated = header.command[Command.GOSSIP.name], Signal()
            with m.If(states.bundles.start):
                m.d.sync += saturated.eq(0)
            with m.If(states.resident.saturations != 0):
                m.d.sync += saturated.eq(1)
            flags = Mux(saturated & gossip, packets.SATURATED, 0)
            count = Mux(gossip, states.bundles.count, 0)
            state = data.View(answer.body.shape(), Signal(size, name="state", reset_less=True))
            m.d.sync += [state[n].eq(states.resident.r[n] if n < 3 else 0) for n in range(4)]
            unit_bodies[Command.READ_STATE] = state.as_value()
        if parts.sweeps:
            from tmesh_hw.legacy.sweeps.formats import QUBIT

            count |= parts.skipped
            qubit, stored = Signal(answer.body.shape()), parts.sweeps.o.payload.qubit
            m.d.comb += [qubit[n].eq(stored[name]) for n, name in enumerate(QUBIT)]
            unit_bodies[Command.READ_QUBIT] = qubit.as_value()
        if parts.spectra:
            verdict = parts.spectra.o_verdict.payload
            is_answered = header.command[Command.SPECTRA.name] & (parts.status == Status.OK)
            flags |= Mux(is_answered & verdict.saturated, packets.SATURATED, 0)
        groups = identity(self.config, self.digest)
        known = Array(Cat(Const(value, INTEGER) for value in group) for group in groups)
        description, value = (
            Signal(size, name=name, reset_less=True) for name in ("description", "value")
        )
        m.d.sync += description.eq(known[header.argument[:2]])
        bodies = {
            Command.IDENTIFY: description,
            Command.COUNTER: parts.counters.count,
            **unit_bodies,
        }
        answers = []
        for command in bodies:
            answers.append(Signal(name=f"answers_{command.name.lower()}", attrs={"keep": 1}))
            wanted = header.command[command.name] & (parts.status == Status.OK)
            m.d.sync += answers[-1].eq(wanted)
        # The body is valid at most two cycles after the FSM's EXECUTE state. That is in time,
        # because `ReplyWriter` does not read it sooner.
        m.d.sync += value.eq(onehot_mux(answers, bodies.values()))
        if self.config.relax_lanes:
            sizes = Array(Const(part, INTEGER) for part in describe_relax(self.config))
            is_identify = header.command[Command.IDENTIFY.name] & (header.status == Status.OK)
            part, relax = sizes[header.argument[:2]], Signal(INTEGER)
            m.d.sync += relax.eq(Mux(is_identify, part, 0))
            count |= relax
        m.d.comb += [
            answer.status.eq(parts.status),
            answer.flags.eq(flags),
            answer.tag.eq(header.tag),
            answer.value.eq(count),
            answer.body.eq(value),
        ]

    def _connect_rounds(self, m: Module, parts: Parts, rounds: Rounds, states: StateParts) -> None:
        """Connect the `Rounds` unit, which executes UPDATE and related commands, to the engine.

        While that unit is busy, it controls the read address of the memory of operators, and it is
        the source of the engine's replies.
        """
        header, replies = parts.decoder.o.payload, parts.replies
        m.d.comb += [
            rounds.i.payload.eq(parts.decoder.body.payload),
            *(rounds.start.payload.kind[c.name].eq(header.command[c.name]) for c in ROUNDS),
            rounds.start.payload.tag.eq(header.tag),
            rounds.start.payload.argument.eq(header.argument),
            rounds.r.eq(states.resident.r),
            rounds.coefficient.eq(states.operators.coefficient),
            states.operators.shared.eq(~rounds.idle),
            states.operators.address.eq(rounds.address),
        ]
        with m.If(~rounds.idle):
            m.d.comb += [
                replies.i.payload.reply.eq(rounds.o.payload),
                replies.i.valid.eq(rounds.o.valid),
                rounds.o.ready.eq(replies.i.ready),
            ]

    def _connect_matrices(self, m: Module, parts: Parts, matrices: MatrixPort) -> None:
        """Connect the unit for MATRIX commands: operands from the packet, results to the reply."""
        header, replies, command = parts.decoder.o.payload, parts.replies, matrices.i.payload
        m.d.comb += [
            matrices.i.valid.eq(parts.asks),
            command.tag.eq(header.tag),
            command.command.opcode.eq(header.argument),
            Cat(command.command.u, command.command.x).eq(parts.body.integers.as_value()),
            replies.i.payload.results.eq(matrices.o.payload.results),
        ]
        with m.If(~(matrices.idle | parts.spectra.busy) if parts.spectra else ~matrices.idle):
            m.d.comb += [
                replies.i.payload.reply.eq(matrices.o.payload.reply),
                replies.i.payload.long.eq(1),
                replies.i.valid.eq(matrices.o.valid),
                matrices.o.ready.eq(replies.i.ready),
            ]

    def _connect_sweeps(self, m: Module, parts: Parts, sweeps: SweepUnit) -> None:
        """Wire the current packet's header and body to `sweeps`, the unit that executes SWEEP."""
        header, command = parts.decoder.o.payload, sweeps.i.payload
        body = parts.body.last(Command.WRITE_LINK.spec.integers)
        m.d.comb += [
            *(command.kind[each.name].eq(header.command[each.name]) for each in SWEEPS),
            command.argument.eq(header.argument),
            command.agents.eq(Cat(body[:2])),
            command.numbers.eq(Cat(body[-4:])),
        ]
        with m.If(parts.decoder.o.ready):
            m.d.sync += parts.skipped.eq(0)

    def _connect_spectra(
        self, m: Module, parts: Parts, spectra: SpectraPort, matrices: MatrixPort
    ) -> None:
        """Connect the unit `spectra`, whose command SPECTRA finds the eigenvalues of many matrices.

        During that command, it borrows the eigensolver of the unit `matrices`. All of the engine's
        replies pass through `spectra`, so that it can append its results to a SPECTRA reply.
        """
        words, replies, answer = parts.decoder.body, parts.replies, matrices.o.payload
        command, result = matrices.i.payload.command, spectra.i_results.payload
        wiring.connect(m, replies.o, spectra.i_replies)
        m.d.comb += [
            spectra.start.last.eq(parts.decoder.o.payload.argument),
            spectra.i.valid.eq(words.valid),
            spectra.i.payload.eq(words.payload),
            spectra.queued.eq(replies.i.valid & replies.i.ready),
            spectra.o_matrices.ready.eq(matrices.i.ready),
            spectra.i_results.valid.eq(matrices.o.valid & spectra.busy),
            result.numbers.eq(Cat(answer.results[:4], answer.reply.body[1][: self.config.f + 2])),
            result.saturated.eq(answer.reply.flags == packets.SATURATED),
        ]
        with m.If(spectra.busy):
            m.d.comb += [
                matrices.i.valid.eq(spectra.o_matrices.valid),
                matrices.o.ready.eq(spectra.i_results.ready),
                command.opcode.eq(Opcode.EIGENVALUES_4),
            ]
            # The solver reads no other number of X.
            for number, (row, column, part) in enumerate(TRIANGLE):
                entry = command.x[row][column]["im" if part else "re"]
                m.d.comb += entry.eq(spectra.o_matrices.payload[number])

    def _connect_geometry(self, m: Module, parts: Parts, geometry: GeometryPort) -> None:
        """Give the unit `geometry` its packets, and pass all of the engine's replies through it."""
        header, words, replies = parts.decoder.o.payload, parts.decoder.body, parts.replies
        wiring.connect(m, (parts.spectra or replies).o, geometry.i_replies)
        names = [command.name for command in list_commands(self.config)]
        m.d.comb += [
            *(geometry.start.payload.kind[name].eq(header.command[name]) for name in names),
            geometry.start.payload.last.eq(header.argument),
            geometry.i.valid.eq(words.valid),
            geometry.i.payload.eq(words.payload),
            geometry.queued.eq(replies.i.valid & replies.i.ready),
        ]


def _is_for(command: data.View, unit: Unit) -> Value:
    """Return a bit that is high if the one-hot `command` is one that `unit` executes.

    The geometry unit's port also takes ALIGN and the commands of RELAX, if the engine has them.
    """
    units = (unit, Unit.ALIGN, Unit.RELAX) if unit == Unit.GEOMETRY else (unit,)
    members = command.shape().members
    known = (each for each in Command if each.spec.unit in units and each.name in members)
    return Cat(command[each.name] for each in known).any()
