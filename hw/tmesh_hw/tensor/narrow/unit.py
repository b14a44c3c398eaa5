"""The narrow tensor unit: every command on one pipeline, between memories of single numbers."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.isa.packets import AXES
from tmesh.core.tensor.commands import OPERATOR_QUADS, Notes, Pass
from tmesh_hw.numbers import onehot_mux
from tmesh_hw.numbers.look_up import look_up
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import NUMBER, QUAD, STREAMED, any_of
from tmesh_hw.tensor.narrow.bursts import LEAD, register
from tmesh_hw.tensor.narrow.jacobi import NarrowJacobi
from tmesh_hw.tensor.narrow.memory import (
    RECORD_QUADS,
    RECORDS,
    NumberMemory,
    QuadReader,
    count_quads,
)
from tmesh_hw.tensor.narrow.operators import NarrowOperators
from tmesh_hw.tensor.narrow.pipeline import WHOLE, WINDOW, NarrowPipeline
from tmesh_hw.tensor.narrow.purifier import NarrowPurifier
from tmesh_hw.tensor.narrow.records import ORDER, NarrowDispatcher, Replier
from tmesh_hw.tensor.narrow.spectrum_writer import NarrowSpectrumWriter
from tmesh_hw.tensor.shared.accumulator import Accumulator
from tmesh_hw.tensor.shared.sweeper import Sweeper
from tmesh_hw.tensor.shared.tile_sequencer import TileSequencer
from tmesh_hw.tensor.shared.weigher import Weigher
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import vendor_of

_STREAMED = tuple(STREAMED.members)


class NarrowUnit(wiring.Component):
    """Executes the commands of `tmesh.core.isa.commands.TENSOR` on single numbers.

    Steps, tiles and the streamed commands are all *jobs* of one pipeline, from a memory back into
    that memory. A streamed record lies in a scratch memory meanwhile::

        Sweeper, TileSequencer or a record ─ jobs ─ NarrowPipeline ═ NumberMemory
                                               └── NarrowOperators ─┘    │
                                                                     QuadReader ─┬─ Replier
        packet ─ NarrowDispatcher ─ NarrowJacobi ─ NarrowSpectrumWriter ─────────┘

    With the commands for frames, it also has a `NarrowPurifier` and a `Weigher`.
    `tmesh.core.tensor.golden.unit` defines the bits.

    Members
    -------
    i: stream of `ORDER`
    o: stream of the numbers of all results
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        super().__init__({"i": In(stream.Signature(ORDER)), "o": Out(stream.Signature(NUMBER))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        parts = _Parts(m, platform, self.config)
        wiring.connect(m, wiring.flipped(self.i), parts.dispatcher.i)
        wiring.connect(m, parts.replier.o, wiring.flipped(self.o))
        _connect_memories(m, parts)
        _connect_jobs(m, parts)
        _connect_outcomes(m, parts)
        _connect_solver(m, parts)
        if self.config.tensor_frames:
            _connect_frames(m, parts)
        _connect_orders(m, parts)
        return m


class _Parts:
    """The submodules of a `NarrowUnit`, and what each of them adds to the unit's control."""

    def __init__(self, m: Module, platform: Any, config: CoreConfig) -> None:
        self._m, self._vendor = m, vendor_of(platform)
        self.quads = quads = count_quads(config.tensor_states)
        self.dispatcher = self.add("dispatcher", NarrowDispatcher())
        self.replier = self.add("replier", Replier())
        self.memory = self.add("memory", NumberMemory(states=config.tensor_states))
        self.reader = self.add("reader", QuadReader(quads=quads))
        self.sweeper = self.add("sweeper", Sweeper(config=config, window=WINDOW))
        self.tiler = self.add("tiler", TileSequencer(config=config))
        operators = NarrowOperators(
            operators=config.tensor_operators, has_swaps=config.tensor_frames
        )
        self.operators = self.add("operators", operators)
        self.pipeline = self.add("pipeline", NarrowPipeline(quads=quads))
        self.jacobi = self.add("jacobi", NarrowJacobi(), awake=self.during("SOLVE"))
        self.spectra = self.add("spectra", NarrowSpectrumWriter(), awake=self.during("SOLVE"))

        #: The present order, and the number that it has brought.
        self.order = self.dispatcher.o.payload
        self.number = self.order.quad[3]
        #: For each command, the conditions under which its next order may come.
        self.accepts: dict[str, list[Value]] = {command.name: [] for command in TENSOR}
        #: A bit for each part that is idle, and the pulses of each part that gives notes.
        self.idle: list[Value] = []
        self.notes: list[tuple[Value, Any]] = []

    def add[Part: wiring.Component](
        self, name: str, part: Part, awake: Value | None = None
    ) -> Part:
        """Add a `part`, whose clock may stop unless it is `awake`."""
        gated: Any = part
        if awake is not None:
            gated = self._vendor.gate_in_simulation(part, awake)
            gated = self._vendor.gate_clock(self._m, name, gated, awake)
        self._m.submodules[name] = gated
        return part

    def during(self, *prefixes: str) -> Value:
        """Return a register that tells whether the command's name starts with one of `prefixes`."""
        return add_delays(self._m, any_of(self.dispatcher.command, *prefixes), 1)[-1]

    def require(self, condition: Value, *prefixes: str) -> None:
        """Let the orders of the commands with these `prefixes` wait for a `condition`."""
        for name, conditions in self.accepts.items():
            if name.startswith(prefixes):
                conditions.append(condition)

    def brings(self, numbers: int, *prefixes: str) -> Value:
        """Return a pulse for each order of those commands that completes that many `numbers`."""
        completes = self.order.place[: numbers.bit_length() - 1].all()
        return self.dispatcher.o.valid & completes & self.during(*prefixes)


def _connect_memories(m: Module, parts: _Parts) -> None:
    """Store what the packets bring, and share the memory's ports. The pipeline goes first."""
    memory, reader, pipeline, order = parts.memory, parts.reader, parts.pipeline, parts.order
    is_streamed = parts.during(*_STREAMED)
    m.d.comb += [
        memory.is_scratch.eq(is_streamed),
        memory.write.payload.address.eq(Cat(order.place[:2], order.address)),
        memory.write.payload.number.eq(parts.number),
        memory.write.valid.eq(parts.brings(1, "PUT_STATES", *_STREAMED)),
        memory.address.eq(Mux(pipeline.read.valid, pipeline.read.payload, reader.address)),
        pipeline.number.eq(memory.number),
        reader.number.eq(memory.number),
        reader.is_free.eq(~pipeline.read.valid),
        reader.i.payload.eq(Mux(is_streamed, parts.replier.answered * RECORD_QUADS, order.address)),
        reader.i.valid.eq(
            (is_streamed & parts.replier.asks) | parts.brings(1, "GET_STATES", "SOLVE_STATES")
        ),
    ]
    m.d.sync += reader.quads.eq(Mux(is_streamed, parts.replier.quads, 1))
    parts.require(~pipeline.will_write, *_STREAMED)
    parts.require(reader.accepts, "GET_STATES", "SOLVE_STATES", "PURIFY")

    operators, links = parts.operators.write, parts.sweeper.write
    m.d.comb += [
        operators.payload.word.eq(order.quad[2:]),
        operators.payload.address.eq(Cat(order.place[1], order.address)),
        operators.valid.eq(parts.brings(2, "PUT_OPERATORS")),
        links.payload.quad.eq(order.quad),
        links.payload.address.eq(order.address),
        links.valid.eq(parts.brings(4, "PUT_LINKS")),
    ]


def _connect_jobs(m: Module, parts: _Parts) -> None:
    """Let the sweeper, the tiler or a streamed record start each job."""
    pipeline, sweeper, tiler, order = parts.pipeline, parts.sweeper, parts.tiler, parts.order
    command = parts.dispatcher.command
    has_tiles, on_links = parts.during("TILES"), parts.during("SWEEP", "WEIGH")
    is_streamed = parts.during(*_STREAMED)
    mode = tiler.mode
    m.d.sync += [
        *(pipeline.kind[name].eq(command[name]) for name in _STREAMED),
        *(pipeline.kind[name].eq(has_tiles & mode[name]) for name in Pass.__members__),
        pipeline.kind.STEP.eq(command.STEP | on_links),
        pipeline.stride.eq(Mux(has_tiles, tiler.stride, 1)),
        pipeline.transposes.eq(has_tiles & mode.transposes & ~mode.SPLIT & ~mode.NORMALISE),
        parts.operators.repeats.eq(pipeline.is_any(*WHOLE)),
    ]
    m.d.comb += [
        sweeper.i.payload.quad.eq(order.quad),
        sweeper.i.payload.address.eq(order.address),
        sweeper.i.valid.eq(parts.brings(4, "SWEEP")),
        tiler.i.payload.eq(order.quad),
        tiler.i.valid.eq(parts.brings(4, "TILES")),
        tiler.room.eq(1),
    ]
    parts.require(sweeper.idle, "SWEEP")
    parts.require(tiler.accepts, "TILES")

    # A streamed record takes at least as long to come as its job does, so it never has to wait.
    filled = Signal(range(RECORDS))
    record = filled * RECORD_QUADS
    is_complete = parts.dispatcher.o.valid & order.ends_record & is_streamed
    m.d.sync += filled.eq(Mux(is_streamed, filled + is_complete, parts.replier.answered))
    with m.If(is_streamed):
        m.d.comb += parts.memory.write.payload.address.eq(Cat(order.place, filled))
    with m.If(pipeline.write.valid):
        m.d.comb += [
            parts.memory.write.payload.eq(pipeline.write.payload),
            parts.memory.write.valid.eq(1),
        ]

    job = Signal.like(pipeline.i.payload)
    fetch = Signal.like(parts.operators.i.payload)
    step, tile = sweeper.steps, tiler.tile
    with m.If(on_links):
        first, second = step.payload.states
        m.d.comb += [job.first.eq(first), job.second.eq(second), job.target.eq(first)]
        m.d.comb += fetch.eq(step.payload.fetch)
    with m.Elif(has_tiles):
        m.d.comb += [
            job.first.eq(Mux(mode.PAIR, tile.line, tile.address)),
            job.second.eq(tile.qubit),
            job.target.eq(tile.address),
            job.is_last.eq(tile.is_last),
            fetch.operand.eq(tiler.operator * OPERATOR_QUADS),
        ]
    with m.Else():
        m.d.comb += [job.first.eq(record), job.second.eq(record | 1), job.target.eq(record)]
        m.d.comb += [job.is_last.eq(1), fetch.operand.eq(order.address * OPERATOR_QUADS)]
    starts = add_delays(m, step.valid | delay_pulse(m, tiler.starts, 1)[-1] | is_complete, 1)[-1]
    m.d.comb += [
        pipeline.i.payload.eq(register(m, job)),
        pipeline.i.valid.eq(starts),
        parts.operators.i.payload.eq(register(m, fetch)),
        parts.operators.i.valid.eq(starts),
        pipeline.u.eq(parts.operators.u),
        tiler.is_drained.eq(pipeline.idle & ~starts),
    ]
    parts.idle += [pipeline.idle, sweeper.idle, tiler.idle, parts.reader.idle]


def _connect_outcomes(m: Module, parts: _Parts) -> None:
    """Count a sweep's flags, and gather those of a run of tiles or of a streamed record."""
    outcome, sweeper = parts.pipeline.o, parts.sweeper
    on_links = parts.during("SWEEP", "WEIGH")
    ends_step = outcome.valid & on_links
    notes = Signal(QUAD)
    ends_record = outcome.valid & outcome.payload.is_last
    for note in Notes.SATURATED, Notes.VANISHED:
        flag, seen = outcome.payload[note.name.lower()], Signal(name=note.name.lower())
        with m.If(outcome.valid & ~on_links):
            m.d.sync += seen.eq((seen | flag) & ~ends_record)
        m.d.comb += [
            notes[note].eq(seen | flag),
            sweeper.results.payload[note.name.lower()].eq(flag),
        ]
    m.d.comb += [
        notes[Notes.WEIGHT].eq(outcome.payload.weight),
        sweeper.results.valid.eq(ends_step),
        sweeper.finished.eq(ends_step),
    ]
    parts.notes += [(ends_record, notes), (sweeper.o.valid, sweeper.o.payload)]


def _connect_solver(m: Module, parts: _Parts) -> None:
    """Feed the eigensolver from the packet or from the states, and reply with its numbers."""
    jacobi, spectra, reader, replier = parts.jacobi, parts.spectra, parts.reader, parts.replier
    options, is_resident = parts.dispatcher.options, parts.during("SOLVE_STATES")
    m.d.sync += [
        jacobi.task.small.eq(options.SMALL | is_resident),
        jacobi.task.vectors.eq(options.VECTORS),
        spectra.values.eq(options.VALUES),
    ]
    wiring.connect(m, jacobi.o, spectra.i)
    m.d.comb += [jacobi.i.payload.eq(parts.number), jacobi.i.valid.eq(parts.brings(1, "SOLVE"))]
    with m.If(is_resident):
        wiring.connect(m, reader.o, jacobi.i)
    with m.If(parts.during("SOLVE")):
        wiring.connect(m, spectra.o, replier.i)
    with m.Else():
        wiring.connect(m, reader.o, replier.i)
    parts.accepts["SOLVE"].append(jacobi.i.ready)
    parts.idle.append(jacobi.idle)
    parts.notes.append((spectra.notes.valid, spectra.notes.payload))


def _connect_frames(m: Module, parts: _Parts) -> None:
    """Add the closed loop of a gossip: its partial swaps, PURIFY and WEIGH."""
    pipeline, sweeper, reader, order = parts.pipeline, parts.sweeper, parts.reader, parts.order
    purifies, weighs = parts.during("PURIFY"), parts.during("WEIGH")
    purifier = parts.add("purifier", NarrowPurifier(quads=parts.quads), awake=purifies)
    weigher = parts.add("weigher", Weigher(in_flight=16), parts.during("WEIGH", "PUT_THRESHOLDS"))
    accumulator = parts.add("accumulator", Accumulator())
    rotates, options = parts.during("SWEEP_ROTATIONS", "WEIGH"), parts.dispatcher.options
    m.d.comb += [
        sweeper.mode.rotates.eq(rotates),
        sweeper.mode.is_weighed.eq(options.WEIGHED),
        sweeper.mode.weighs.eq(weighs),
        sweeper.mode.adds.eq(options.BASE),
        pipeline.discards.eq(weighs),
        parts.operators.rotates.eq(rotates),
        parts.operators.swaps.eq(weighs),
        parts.operators.couplings.payload.eq(order.quad[2:]),
        parts.operators.couplings.valid.eq(parts.brings(2, "SWEEP_ROTATIONS")),
        accumulator.term.eq(Mux(purifies, purifier.sums.term, weigher.sums.term)),
        purifier.sums.total.eq(accumulator.total),
        weigher.sums.total.eq(accumulator.total),
    ]

    m.d.comb += [
        purifier.wanted.eq(parts.dispatcher.wanted),
        purifier.i.payload.eq(order.address),
        purifier.i.valid.eq(parts.brings(1, "PURIFY")),
        purifier.numbers.payload.eq(reader.o.payload),
        purifier.numbers.valid.eq(reader.o.valid & purifies),
    ]
    with m.If(purifies):
        m.d.sync += reader.quads.eq(AXES)
        m.d.comb += [reader.o.ready.eq(1), parts.replier.i.valid.eq(0)]
        wiring.connect(m, purifier.read, reader.i)
        wiring.connect(m, purifier.write, parts.memory.write)
    parts.require(purifier.may_follow, "PURIFY")

    # A step's first four numbers are the qubit that its link has carried.
    stepped = pipeline.normalise.o
    qubit = Timetable(m, stepped.starts, LEAD + 4).gather(range(LEAD, LEAD + 4), stepped.number)
    carried, outcome = weigher.carried, pipeline.o
    wiring.connect(m, weigher.level, sweeper.added)
    m.d.comb += [
        weigher.thresholds.payload.threshold.eq(order.quad),
        weigher.thresholds.payload.address.eq(order.address),
        weigher.thresholds.valid.eq(parts.brings(4, "PUT_THRESHOLDS")),
        sweeper.weigh.payload.eq(order.address),
        sweeper.weigh.valid.eq(parts.brings(1, "WEIGH")),
        sweeper.room.eq(1),
        weigher.own.payload.eq(pipeline.own.payload),
        weigher.own.valid.eq(pipeline.own.valid & weighs),
        carried.payload.states[0].eq(Cat(qubit)),
        carried.payload.saturated.eq(outcome.payload.saturated),
        carried.payload.vanished.eq(outcome.payload.vanished),
        carried.valid.eq(outcome.valid & weighs),
    ]
    parts.idle += [purifier.idle, sweeper.has_weighed]
    parts.notes += [(part.o.valid, part.o.payload) for part in (purifier, weigher)]


def _connect_orders(m: Module, parts: _Parts) -> None:
    """Tell the dispatcher when an order may come, and the replier how to answer its record."""
    dispatcher, replier = parts.dispatcher, parts.replier
    command, options = dispatcher.command, dispatcher.options.as_value()
    has_answer = ~parts.during("PUT")
    may_come = Cat(command[name] & Cat(bits).all() for name, bits in parts.accepts.items()).any()
    m.d.comb += [
        dispatcher.accepts.eq(may_come & replier.accepts),
        replier.ordered.eq(dispatcher.o.valid & parts.order.ends_record & has_answer),
        replier.has_notes.eq(~parts.during("GET_STATES")),
    ]
    pulses, notes = zip(*parts.notes, strict=True)
    m.d.comb += [
        replier.notes.payload.eq(onehot_mux(pulses, notes)),
        replier.notes.valid.eq(Cat(pulses).any()),
    ]
    quads = (look_up(_tabulate_quads(each), options[:4]) for each in TENSOR)
    m.d.sync += [
        replier.quads.eq(onehot_mux(command.as_value(), quads)),
        dispatcher.idle.eq(Cat(replier.idle, *parts.idle).all()),
    ]


def _tabulate_quads(command: Command) -> list[int]:
    """List the quads before the notes in a `command`'s answer, for each of its four low options."""
    spec = command.spec.quads
    assert spec is not None
    notes = int(spec.results > 0 and command != Command.GET_STATES)
    return [spec.count_results(n & spec.options) - notes for n in range(16)]
