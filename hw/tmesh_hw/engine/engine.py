"""The engine: commands in, replies out, states resident."""

import dataclasses
import operator
from typing import Any

from amaranth import Array, Cat, Const, Module, Mux, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out
from tmesh.config import CoreConfig
from tmesh.errors import InvalidInput
from tmesh.isa import packets
from tmesh.isa.commands import ROUNDS, Command, Unit
from tmesh.isa.identity import identity
from tmesh.isa.packets import INTEGER, Counter, Status

from tmesh_hw.engine.body import BodyReader
from tmesh_hw.engine.counters import Counters
from tmesh_hw.engine.decoder import Decoder
from tmesh_hw.engine.matrix_port import MatrixPort
from tmesh_hw.engine.operators import Operators
from tmesh_hw.engine.packet_io import BundleReader, ReplyWriter
from tmesh_hw.layouts import word_layout
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.resident import Resident
from tmesh_hw.resident.resident import read_latency
from tmesh_hw.rounds.rounds import Rounds
from tmesh_hw.vendor import vendor_of


@dataclasses.dataclass(frozen=True)
class Parts:
    """The parts of an engine, and signals between the control and the others.

    status: of the command; ended: no word of its packet is left. streams: words are bundles. reads,
    writes: a command reads or writes a state; arrived: the state that it reads. asks: a command
    goes to `matrices`.
    """

    decoder: Decoder
    body: BodyReader
    bundles: BundleReader
    operators: Operators
    resident: Resident
    counters: Counters
    replies: ReplyWriter
    rounds: Rounds | None
    matrices: MatrixPort | None
    status: Any = dataclasses.field(default_factory=lambda: Signal(Status, name="status"))
    ended: Any = dataclasses.field(default_factory=lambda: Signal(name="ended"))
    streams: Any = dataclasses.field(default_factory=lambda: Signal(name="streams"))
    reads: Any = dataclasses.field(default_factory=lambda: Signal(name="reads"))
    writes: Any = dataclasses.field(default_factory=lambda: Signal(name="writes"))
    arrived: Any = dataclasses.field(default_factory=lambda: Signal(name="arrived"))
    asks: Any = dataclasses.field(default_factory=lambda: Signal(name="asks"))


class Engine(wiring.Component):
    """Executes the packets of `tmesh.isa` one after another; replies in the same order.

    `Decoder` takes packets apart. GOSSIP streams bundles through `Resident`, one a cycle where the
    link is wide enough. Its reply comes when the last result is written. An operator other than the
    last one used is loaded first, in 96 cycles. `Rounds` of agents overlap with those after them,
    and so do commands of `MatrixPort`. All other commands wait for them, and take a cycle for each
    of their words and a few more.

    Parameters
    ----------
    config: the core configuration. digest: identifies the build, 128 bits.

    Members
    -------
    i, o: streams of ``{data: link, last: 1}``
    """

    def __init__(self, *, config: CoreConfig, digest: int = 0) -> None:
        if not 0 <= operator.index(digest) < 1 << 128:
            raise InvalidInput(f"digest must have 128 bits, not {digest!r}")
        self.config, self.digest = config, digest
        word = stream.Signature(word_layout(config.link))
        super().__init__({"i": In(word), "o": Out(word)})

    @property
    def interval(self) -> float:
        """Cycles between updated states."""
        return 1 / self.config.gossip_lanes

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        parts = self._parts(m, platform)
        header, words = parts.decoder.o.payload, parts.decoder.body
        wiring.connect(m, wiring.flipped(self.i), parts.decoder.i)
        wiring.connect(m, parts.replies.o, wiring.flipped(self.o))
        m.d.comb += [
            parts.body.i.valid.eq(words.valid),
            parts.body.i.payload.eq(words.payload),
            parts.body.start.words.eq(header.words),
            Cat(parts.operators.row).eq(Cat(parts.body.last(packets.ROW_LENGTH))),
        ]
        self._connect_states(m, parts)
        self._connect_bundles(m, parts)
        self._count(m, parts)
        self._control(m, parts)
        self._answer(m, parts)
        if parts.rounds:
            self._connect_rounds(m, parts, parts.rounds)
        if parts.matrices:
            self._connect_matrices(m, parts, parts.matrices)
        return m

    def _parts(self, m: Module, platform: Any) -> Parts:
        """The parts, as submodules."""
        config = self.config
        parts = Parts(
            decoder=Decoder(config=config),
            body=BodyReader(config=config),
            bundles=BundleReader(link=config.link, lanes=config.gossip_lanes, rows=config.rows),
            operators=Operators(config=config),
            resident=Resident(f=config.f, lanes=config.gossip_lanes, rows=config.rows),
            counters=Counters(),
            replies=ReplyWriter(link=config.link, results=config.f + 2 if config.lanes else 0),
            rounds=Rounds(config=config) if config.rounds else None,
            matrices=MatrixPort(config=config) if config.lanes else None,
        )
        for name, part in vars(parts).items():
            if isinstance(part, wiring.Component) and part is not parts.rounds:
                m.submodules[name] = part
        if parts.rounds:
            # None is in progress while bundles are.
            awake = Signal(init=1)
            m.d.sync += awake.eq(~parts.streams)
            m.submodules.rounds = vendor_of(platform).gate_in_simulation(parts.rounds, awake)
        return parts

    def _connect_bundles(self, m: Module, parts: Parts) -> None:
        """The words of a GOSSIP go to the lanes, up to the last one."""
        words, bundles = parts.decoder.body, parts.bundles
        wiring.connect(m, bundles.o, parts.resident.i)
        m.d.comb += [
            bundles.i.valid.eq(words.valid & parts.streams),
            bundles.i.payload.eq(words.payload),
            parts.operators.argument.eq(parts.decoder.o.payload.argument),
            parts.resident.form.eq(parts.operators.form),
        ]
        with m.If(parts.streams):
            m.d.comb += words.ready.eq(bundles.i.ready)
            with m.If(words.valid & bundles.i.ready & words.payload.last):
                m.d.sync += parts.streams.eq(0)

    def _connect_states(self, m: Module, parts: Parts) -> None:
        """READ_STATE and WRITE_STATE read and write states, and so do rounds, at other times."""
        resident, rounds = parts.resident, parts.rounds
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
        """Connect the events that are counted."""
        resident, bundles, rounds, matrices = (
            parts.resident,
            parts.bundles,
            parts.rounds,
            parts.matrices,
        )
        starved = bundles.i.ready & ~bundles.i.valid & ~resident.idle
        starved &= (resident.issued == 0) & ~resident.held
        saturations = resident.saturations
        steps = {
            Counter.CYCLES: 1,
            Counter.EVENTS: resident.issued,
            Counter.HELD: resident.held,
            Counter.STARVED: starved,
        }
        if rounds:
            saturations += rounds.saturates
            steps |= {Counter.ROUNDS: rounds.counts, Counter.WAITED: rounds.waits}
        if matrices:
            saturations += matrices.saturates
        steps[Counter.SATURATIONS] = saturations
        m.d.comb += [parts.counters.steps[counter.name].eq(n) for counter, n in steps.items()]
        m.d.comb += parts.counters.number.eq(parts.decoder.o.payload.argument)

    def _control(self, m: Module, parts: Parts) -> None:
        """Execute one command after another; those of `rounds` and `matrices` overlap."""
        header, words, reply = parts.decoder.o, parts.decoder.body, parts.replies.i
        units = {Unit.ROUNDS: parts.rounds, Unit.MATRICES: parts.matrices}
        idle = {unit: part.idle for unit, part in units.items() if part}
        may_start, alone = Const(1), Const(1)
        for unit, is_idle in idle.items():
            may_start &= is_idle | _is_for(header.payload.command, unit)
            alone &= is_idle
        m.d.sync += [parts.writes.eq(0), parts.bundles.start.eq(0)]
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
            self._stream_bundles(m, parts)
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
        """Leave START, for the next state of the command."""
        header, rounds, command = parts.decoder.o, parts.rounds, parts.decoder.o.payload.command
        m.d.sync += parts.bundles.start.eq(1)
        with m.If(header.payload.status != Status.OK):
            m.next = "SKIP"
        if rounds:
            with m.Elif(_is_for(command, Unit.ROUNDS)):
                m.d.comb += [rounds.start.valid.eq(1), header.ready.eq(rounds.start.ready)]
                with m.If(rounds.start.ready & ~header.payload.ended):
                    m.next = "ROUND"
        with m.Elif(command[Command.GOSSIP.name]):
            m.next = "LOAD"
            with m.If(parts.operators.holds):
                m.d.sync += parts.streams.eq(1)
                m.next = "BUNDLES"
        with m.Elif(header.payload.ended):
            m.d.sync += parts.reads.eq(command[Command.READ_STATE.name])
            m.next = "EXECUTE"
        with m.Else():
            m.d.comb += parts.body.start.valid.eq(1)
            m.next = "BODY"

    def _receive_body(self, m: Module, parts: Parts) -> None:
        """States of a command with a body of fixed length."""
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

    def _stream_bundles(self, m: Module, parts: Parts) -> None:
        """States of a GOSSIP."""
        bundles = parts.bundles
        with m.State("LOAD"):
            m.d.comb += parts.operators.loads.eq(1)
            with m.If(parts.operators.last):
                m.d.sync += parts.streams.eq(1)
                m.next = "BUNDLES"
        with m.State("BUNDLES"), m.If(~parts.streams):
            m.next = "DRAIN"
        with m.State("DRAIN"), m.If(bundles.empty & parts.resident.idle):
            m.d.sync += parts.status.eq(bundles.status)
            m.next = "REPLY"

    def _execute(self, m: Module, parts: Parts) -> None:
        """Commands that are neither bundles nor rounds. The packet has ended; a MATRIX is answered
        later, by `MatrixPort`."""
        command, operators = parts.decoder.o.payload.command, parts.operators
        at_once = (Command.IDENTIFY, Command.COUNTER, Command.RESET, Command.WRITE_STATE)
        with m.If(Cat(command[each.name] for each in at_once).any()):
            m.next = "REPLY"
        m.d.comb += parts.counters.reset.eq(command[Command.RESET.name])
        m.d.sync += parts.writes.eq(command[Command.WRITE_STATE.name])
        with m.If(command[Command.READ_STATE.name] & parts.arrived):
            m.next = "REPLY"
        with m.If(command[Command.WRITE_OPERATOR.name]):
            m.d.comb += operators.stores.eq(1)
            with m.If(operators.last):
                m.next = "REPLY"
        if parts.matrices:
            # Asked for a cycle later, when the body is complete.
            with m.If(command[Command.MATRIX.name]):
                m.d.sync += parts.asks.eq(1)
                with m.If(parts.asks & parts.matrices.i.ready):
                    m.d.sync += parts.asks.eq(0)
                    m.d.comb += parts.decoder.o.ready.eq(1)
                    m.next = "START"

    def _answer(self, m: Module, parts: Parts) -> None:
        """The reply of a command that the control executes. Its body is complete two cycles after
        EXECUTE at the latest: `ReplyWriter` takes it no sooner."""
        header, answer = parts.decoder.o.payload, parts.replies.i.payload.reply
        gossip = header.command[Command.GOSSIP.name]
        saturated = Signal()
        with m.If(parts.bundles.start):
            m.d.sync += saturated.eq(0)
        with m.If(parts.resident.saturations != 0):
            m.d.sync += saturated.eq(1)
        size = 4 * INTEGER
        groups = identity(self.config, self.digest)
        known = Array(Cat(Const(value, INTEGER) for value in group) for group in groups)
        state = data.View(answer.body.shape(), Signal(size, name="state", reset_less=True))
        m.d.sync += [state[n].eq(parts.resident.r[n] if n < 3 else 0) for n in range(4)]
        description, value = (
            Signal(size, name=name, reset_less=True) for name in ("description", "value")
        )
        m.d.sync += description.eq(known[header.argument[:2]])
        bodies = {
            Command.IDENTIFY: description,
            Command.COUNTER: parts.counters.count,
            Command.READ_STATE: state.as_value(),
        }
        answers = []
        for command in bodies:
            answers.append(Signal(name=f"answers_{command.name.lower()}", attrs={"keep": 1}))
            wanted = header.command[command.name] & (parts.status == Status.OK)
            m.d.sync += answers[-1].eq(wanted)
        m.d.sync += value.eq(onehot_mux(answers, bodies.values()))
        m.d.comb += [
            answer.status.eq(parts.status),
            answer.flags.eq(Mux(saturated & gossip, packets.SATURATED, 0)),
            answer.tag.eq(header.tag),
            answer.value.eq(Mux(gossip, parts.bundles.count, 0)),
            answer.body.eq(value),
        ]

    def _connect_rounds(self, m: Module, parts: Parts, rounds: Rounds) -> None:
        """Rounds have the state memory, the operators and the replies for themselves."""
        header, replies = parts.decoder.o.payload, parts.replies
        m.d.comb += [
            rounds.i.payload.eq(parts.decoder.body.payload),
            *(rounds.start.payload.kind[c.name].eq(header.command[c.name]) for c in ROUNDS),
            rounds.start.payload.tag.eq(header.tag),
            rounds.start.payload.argument.eq(header.argument),
            rounds.r.eq(parts.resident.r),
            rounds.coefficient.eq(parts.operators.coefficient),
            parts.operators.shared.eq(~rounds.idle),
            parts.operators.address.eq(rounds.address),
        ]
        with m.If(~rounds.idle):
            m.d.comb += [
                replies.i.payload.reply.eq(rounds.o.payload),
                replies.i.valid.eq(rounds.o.valid),
                rounds.o.ready.eq(replies.i.ready),
            ]

    def _connect_matrices(self, m: Module, parts: Parts, matrices: MatrixPort) -> None:
        """Matrices come from a body, and their replies are longer."""
        header, replies, command = parts.decoder.o.payload, parts.replies, matrices.i.payload
        m.d.comb += [
            matrices.i.valid.eq(parts.asks),
            command.tag.eq(header.tag),
            command.command.opcode.eq(header.argument),
            Cat(command.command.u, command.command.x).eq(parts.body.integers.as_value()),
            replies.i.payload.results.eq(matrices.o.payload.results),
        ]
        with m.If(~matrices.idle):
            m.d.comb += [
                replies.i.payload.reply.eq(matrices.o.payload.reply),
                replies.i.payload.long.eq(1),
                replies.i.valid.eq(matrices.o.valid),
                matrices.o.ready.eq(replies.i.ready),
            ]


def _is_for(command: data.View, unit: Unit) -> Value:
    """Whether the unit executes the command, of which a header has one bit for each."""
    known = (each for each in Command if each.spec.unit == unit)
    return Cat(command[each.name] for each in known).any()
