"""The engine: hardware that executes command packets, and replies.

A unit of `tmesh_hw.legacy` brings its own wiring, and is imported only for a configuration that has
it.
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
from tmesh.core.isa.commands import Command, Unit
from tmesh.core.isa.identity import describe_relax, identity
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.isa.packets import INTEGER, Counter, Status
from tmesh.core.isa.spectra import TRIANGLE
from tmesh.support.errors import InvalidInput
from tmesh_hw.engine.body import BodyReader
from tmesh_hw.engine.counters import Counters
from tmesh_hw.engine.decoder import PacketDecoder
from tmesh_hw.engine.geometry_port import GeometryPort
from tmesh_hw.engine.matrix_port import MatrixPort
from tmesh_hw.engine.packet_io import ReplyWriter
from tmesh_hw.engine.record_reader import list_commands
from tmesh_hw.engine.spectra_port import SpectraPort
from tmesh_hw.geometry.folded_datapath import FoldedDatapath
from tmesh_hw.geometry.link_datapath import LinkDatapath
from tmesh_hw.layouts import word_layout
from tmesh_hw.matrix import EntrywiseMac
from tmesh_hw.numbers import onehot_mux

if TYPE_CHECKING:
    from tmesh_hw.legacy.resident.engine_wiring import StateWiring
    from tmesh_hw.legacy.rounds.engine_wiring import RoundWiring
    from tmesh_hw.legacy.sweeps.engine_wiring import SweepWiring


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

    decoder: PacketDecoder
    body: BodyReader
    states: StateWiring | None
    counters: Counters
    replies: ReplyWriter
    rounds: RoundWiring | None
    matrices: MatrixPort | None
    sweeps: SweepWiring | None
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

    `GeometryPort` serves RELAX, ALIGN and the other commands of arithmetic 3. It receives one
    packet while it executes the one before. `MatrixPort` serves MATRIX, and is pipelined too.
    Consecutive commands for the same unit overlap. Any other command waits until the units are
    idle, and then takes one cycle per packet word, plus a few cycles.

    A SPECTRA command, which finds the eigenvalues of many matrices, has exclusive use of the
    eigensolver in `MatrixPort`. Each older unit describes its commands in its `engine_wiring`.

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
        In an engine of matrix commands alone, it is one EVOLVE.
        """
        lanes = self.config.gossip_lanes
        if lanes:
            return 1 / lanes
        if self.config.relax_lanes and not self.config.links:
            return 1 / self.config.relax_lanes
        if not self.config.links:
            return EntrywiseMac.cycles(self.config.lanes, hermitian=True)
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
        if parts.states:
            parts.states.connect(m, parts)
        self._count(m, parts)
        self._control(m, parts)
        self._answer(m, parts)
        if parts.rounds and parts.states:
            parts.rounds.connect(m, parts, parts.states)
        if parts.matrices:
            self._connect_matrices(m, parts, parts.matrices)
        if parts.sweeps:
            parts.sweeps.connect(m, parts)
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
        has_matrices = Unit.MATRICES.available(config)
        states = rounds = sweeps = geometry = None
        if config.gossip_lanes:
            from tmesh_hw.legacy.resident.engine_wiring import StateWiring

            states = StateWiring(config)
        if config.rounds:
            from tmesh_hw.legacy.rounds.engine_wiring import RoundWiring

            rounds = RoundWiring(config)
        if Unit.SWEEPS.available(config):
            from tmesh_hw.legacy.sweeps.engine_wiring import SweepWiring

            sweeps = SweepWiring(config)
        if list_commands(config):
            geometry = GeometryPort(config=config, relax_clock=self._relax_clock)
        parts = Parts(
            decoder=PacketDecoder(config=config),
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
            if isinstance(part, wiring.Component):
                m.submodules[name] = part
            elif name in ("states", "sweeps") and part:
                part.add_submodules(m)
        if rounds:
            rounds.add_submodules(m, parts, platform)
        return parts

    def _count(self, m: Module, parts: Parts) -> None:
        """Connect the performance counters to their events, such as stalls and saturations."""
        matrices = parts.matrices
        saturations, steps = Const(0), {Counter.CYCLES: Const(1)}
        if parts.states:
            saturations = parts.states.resident.saturations
            steps |= parts.states.list_steps()
        if parts.rounds:
            rounds = parts.rounds.unit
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
            Unit.ROUNDS: parts.rounds.unit if parts.rounds else None,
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
                parts.states.add_fsm_states(m, parts)
            if parts.sweeps:
                parts.sweeps.add_fsm_states(m, parts)
            if parts.spectra:
                self._await_spectra(m, parts, parts.spectra)
            if parts.geometry:
                self._await_records(m, parts, parts.geometry)
            if parts.rounds:
                parts.rounds.add_fsm_states(m, parts)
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
                rounds.dispatch(m, parts)
        if states:
            with m.Elif(command[Command.GOSSIP.name]):
                states.dispatch(m, parts)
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
            parts.states.execute(m, parts)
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
        if parts.states:
            flags, count, unit_bodies[Command.READ_STATE] = parts.states.answer(m, parts)
        if parts.sweeps:
            count |= parts.skipped
            unit_bodies[Command.READ_QUBIT] = parts.sweeps.answer(m, parts)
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
