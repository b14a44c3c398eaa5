"""The contracts between the tensor engine's blocks, and the functional points of its test plan.

Like SystemVerilog's ``bind``, a `TensorMonitor` joins a finished design, and only reads the ports
of its components. No export or bitstream contains it.
"""

from collections.abc import Iterator
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, ResetInserter, ResetSignal, Signal, Value
from amaranth.hdl import Assert, Fragment, Print

from tmesh.core.isa.packets import AXES, Status
from tmesh.core.tensor.commands import WEIGHTS, Notes, Pass
from tmesh.core.tensor.golden.weigh import SKIPPED
from tmesh_hw.blocks import BlockQueue, Queue
from tmesh_hw.engine.tensor_port import TensorPort
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor import TensorJacobi, TensorKronecker, TensorMac
from tmesh_hw.tensor.formats import COMMANDS, OPTIONS
from tmesh_hw.tensor.normalise import TensorNormalise
from tmesh_hw.tensor.shared.level_memory import LevelMemory
from tmesh_hw.tensor.shared.link_reader import LinkReader
from tmesh_hw.tensor.shared.purify import TensorPurify
from tmesh_hw.tensor.shared.scheduler import StepScheduler
from tmesh_hw.tensor.shared.sweeper import Sweeper
from tmesh_hw.tensor.shared.tile_sequencer import TileSequencer
from tmesh_hw.tensor.shared.weigh import TensorWeigh
from tmesh_hw.tensor.wide.dispatcher import Dispatcher
from tmesh_hw.tensor.wide.partial_swap import PartialSwap
from tmesh_hw.tensor.wide.purifier import Purifier
from tmesh_hw.tensor.wide.result_rounder import ResultRounder
from tmesh_hw.tensor.wide.state_memory import StateMemory
from tmesh_hw.tensor.wide.streamer import Streamer
from tmesh_hw.tensor.wide.tiles.tiler import Tiler


def _list_parts(fragment: Fragment, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield each component of an elaborated design, with its dotted path."""
    yield from ((path, origin) for origin in fragment.origins or ())
    for child, name, _ in fragment.subfragments:
        yield from _list_parts(child, f"{path}.{name}")


class TensorMonitor:
    """Adds a submodule to a `design` with one clock, which the bit `held` also resets.

    A broken contract stops the simulation. Each of the `points` prints its name when first hit.
    """

    def __init__(self, design: Fragment, held: Value) -> None:
        self._m, self.points = Module(), list[str]()
        self._runs = ~ResetSignal() & ~held
        for path, part in _list_parts(design):
            self._name = ".".join(path.split(".")[-2:])
            self._watch(part, path)
        design.add_subfragment(Fragment.get(ResetInserter(held)(self._m), None), "monitor")

    def _watch(self, part: Any, path: str) -> None:
        self._watch_part(part, path)
        self._watch_loop(part)
        self._watch_tiles(part)

    def _require(self, rule: str, when: Value, holds: Value) -> None:
        with self._m.If(when & self._runs):
            self._m.d.sync += Assert(holds, f"broken contract: {self._name} {rule}\n")

    def _cover(self, event: str, happens: Value) -> None:
        self.points.append(f"{self._name} {event}")
        is_hit = Signal(reset_less=True)
        with self._m.If(happens & ~is_hit & self._runs):
            self._m.d.sync += [is_hit.eq(1), Print(f"hit: {self.points[-1]}")]

    def _cover_room(self, event: str, happens: Value) -> None:
        """Cover a wait for room in the queue of results."""
        self._cover(event, happens)

    def _cover_ties(self, valid: Value, number: Value, shift: int) -> None:
        for way, bits in (("down", 0b01), ("up", 0b11)):
            self._cover(f"rounds a tie {way}", valid & (number[: shift + 1] == bits << shift - 1))

    def _cover_reset(self, work: str, is_busy: Value) -> None:
        was_interrupted = Signal(reset_less=True)
        self._m.d.sync += was_interrupted.eq(was_interrupted | (is_busy & ~self._runs))
        self._cover(f"is reset during {work}", was_interrupted)

    def _count(self, rises: Value, falls: Value) -> Signal:
        count = Signal(8)
        self._m.d.sync += count.eq(count + rises - falls)
        return count

    def _was(self, value: Any, cycles: int = 1) -> Any:
        return add_delays(self._m, value, cycles)[-1]

    def _require_pause(self, valid: Value, cycles: int) -> None:
        recent = delay_pulse(self._m, valid, cycles - 1)[1:]
        self._require(f"gets at most one operand in {cycles} cycles", valid, ~recent.any())

    def _watch_part(self, part: Any, path: str) -> None:
        match part:
            case TensorKronecker() | TensorMac() | TensorNormalise() | PartialSwap():
                self._watch_arithmetic(part)
            case TensorJacobi():
                self._watch_solver(part)
            case StepScheduler():
                self._watch_hazards(part)
            case StateMemory():
                owed = self._count(part.steps.valid, part.finished)
                self._require("gets results only for its steps", part.results.valid, owed != 0)
                is_used = part.read.valid | part.fetch.valid | part.write.valid
                self._require("serves the host only between sweeps", is_used, owed == 0)
                changes = part.discards != self._was(part.discards)
                self._require("changes its mode only while idle", changes, owed == 0)
            case Streamer():
                changes = part.command != self._was(part.command)
                self._require("changes its command only while idle", changes, part.idle)
                self._require("gets quads only while it accepts", part.i.valid, part.accepts)
            case ResultRounder():
                conjugates = part.joint.valid & part.taps.CONJUGATE
                self._cover_ties(conjugates, part.joint.payload.y[0][0], 16)
            case Sweeper():
                is_used = part.i.valid | part.write.valid
                self._require("gets orders only while idle", is_used, part.idle)
            case Dispatcher():
                for name in COMMANDS.members:
                    self._cover(f"delivers {name}", part.delivers[name])
                for name in OPTIONS.members:
                    self._cover(f"has the option {name}", part.options[name])
            case TensorPort():
                for status in Status.OK, Status.BAD_LENGTH, Status.BAD_ADDRESS:
                    is_given = part.verdict.valid & (part.verdict.payload == status)
                    self._cover(f"answers {status.name}", is_given)
            case Queue() if ".unit." in path or path.endswith((".owed", ".ahead")):
                self._require("never overflows", part.i.valid, part.i.ready)  # it gets pulses
            case Queue() | BlockQueue():
                self._cover("is full", ~part.i.ready & part.o.valid)

    def _watch_loop(self, part: Any) -> None:
        match part:
            case TensorPurify():
                self._watch_purify(part)
            case Purifier():
                self._watch_agents(part)
            case TensorWeigh():
                self._watch_weigh(part)
            case LevelMemory():
                self._watch_levels(part)
            case LinkReader():  # it comes before its `LevelMemory`
                self._interval = part.config.tensor_interval
                self._watch_weighed_sweeps(part)
            case Sweeper():
                self._cover("holds back the orders of WEIGH", part.mode.weighs & ~part.accepts)
                self._cover_room("waits for room to weigh", ~part.room & ~part.has_weighed)
                self._cover_reset("WEIGH", ~part.has_weighed)

    def _watch_tiles(self, part: Any) -> None:
        match part:
            case Tiler():
                is_moving = part.read.valid | part.fetch.valid | part.write.valid
                self._require("is idle only when all are written", part.idle, ~is_moving)
                self._cover("clips a tile", part.operands.valid & part.operands.payload.saturated)
                self._cover("has a run without flags", part.o.valid & ~Cat(part.o.payload).any())
                for note in Notes.SATURATED, Notes.VANISHED:
                    self._cover(f"notes {note.name}", part.o.valid & part.o.payload[note][0])
            case TileSequencer():
                self._watch_passes(part)

    def _watch_passes(self, runs: TileSequencer) -> None:
        settings = Cat(runs.mode, runs.operator, runs.stride)
        changes = settings != self._was(settings)
        self._require("changes its pass only when all are written", changes, runs.is_drained)
        self._require("gets quads only while it accepts", runs.i.valid, runs.accepts)
        self._require_pause(runs.i.valid, 5)
        for kind in Pass:
            starts = runs.starts & runs.mode[kind.name]
            self._cover(f"starts {kind.name}", starts)
            if kind <= Pass.MIX:
                self._cover(f"transposes {kind.name}", starts & runs.mode.transposes)
        self._cover("holds a run behind a pass", ~runs.accepts & ~runs.is_drained)
        self._cover_room("waits for room", ~runs.room & ~runs.accepts & runs.is_drained)
        self._cover_reset("TILES", ~runs.is_drained)

    def _watch_purify(self, block: TensorPurify) -> None:
        m, i, o = self._m, block.i, block.o
        turns = delay_pulse(m, block.asks, block.lead + 2 * AXES)[block.lead :: AXES]
        self._require("gets qubits only when it asks", i.valid, turns.any())
        earlier = delay_pulse(m, i.valid, block.latency)
        self._require("keeps its latency", earlier[-1] | o.valid, earlier[-1] & o.valid)
        self._cover("runs at its full rate", i.valid & earlier[block.interval])
        self._cover("saturates", block.saturated.valid & block.saturated.payload)

    def _watch_agents(self, purifier: Purifier) -> None:
        m, i, read, write = self._m, purifier.i, purifier.read, purifier.write
        self._require("gets agents only while it accepts", i.valid, purifier.accepts)
        unwritten = Signal(1 << len(read.payload))
        with m.If(write.valid):
            m.d.sync += unwritten.bit_select(write.payload.address, 1).eq(0)
        with m.If(read.valid):
            m.d.sync += unwritten.bit_select(read.payload, 1).eq(1)
        self._require("reads no stale qubit", read.valid, ~unwritten.bit_select(read.payload, 1))
        self._require("is idle only when all are written", purifier.idle, unwritten == 0)
        previous = Signal.like(i.payload)
        with m.If(i.valid):
            m.d.sync += previous.eq(i.payload)
        follows = i.valid & ~purifier.idle
        self._cover("gets an agent twice in a row", follows & (i.payload == previous))
        self._cover("gets a lower agent", follows & (i.payload < previous))
        most = AXES * -(-TensorPurify.latency // TensorPurify.interval)
        self._cover("is full", self._count(read.valid, write.valid) >= most)
        self._cover("waits for room", ~purifier.room & ~purifier.accepts & (unwritten == 0))
        self._cover_reset("PURIFY", unwritten.any())

    def _watch_weigh(self, block: TensorWeigh) -> None:
        m, i, o, axis = self._m, block.i, block.o, Signal(AXES, init=1)
        with m.If(i.valid):
            m.d.sync += axis.eq(axis.rotate_left(1))
        self._require_pause(i.valid, AXES)
        self._require_pause(ends := i.valid & axis[-1], block.interval)
        in_flight = delay_pulse(m, ends, block.latency)
        self._require("keeps its latency", in_flight[-1] | o.valid, in_flight[-1] & o.valid)
        is_idle = axis[0] & ~i.valid & ~in_flight.any()
        self._require("gets thresholds only while idle", block.thresholds.valid, is_idle)
        for level in range(SKIPPED + 1):
            self._cover(f"finds the level {level}", o.valid & (o.payload.level == level))
        flagged = Signal()
        with m.If(i.valid):
            m.d.sync += flagged.eq(i.payload.saturated | (flagged & ~axis[0]))
        was_flagged = self._was(flagged, block.latency - 1)
        self._cover("clips a difference", o.valid & o.payload.saturated & ~was_flagged)
        self._cover("gets a saturated step", o.valid & was_flagged)
        self._cover("gets a vanished step", o.valid & o.payload.vanished)

    def _watch_levels(self, memory: LevelMemory) -> None:
        m, started, added = self._m, memory.started, memory.added
        bases = Array(Signal.like(started.payload.base) for _ in range(16))
        newest, oldest = (self._count(port.valid, C(0))[:4] for port in (started, added))
        with m.If(started.valid):
            m.d.sync += bases[newest].eq(started.payload.base)
        self._require("gets levels only for its links", added.valid, newest != oldest)
        total, has_both = bases[oldest] + added.payload, bases[oldest].any() & added.payload.any()
        self._cover("adds a base", added.valid & has_both & (total < SKIPPED))
        self._cover("limits a level", added.valid & has_both & (total > SKIPPED))
        if self._interval == 2:  # slower steps never fill the queue
            self._cover("is full", ~memory.room & ~memory.idle)

    def _watch_weighed_sweeps(self, reader: LinkReader) -> None:
        m, mode, step = self._m, reader.mode, reader.o
        changes = mode != self._was(mode)
        self._require("changes its mode only while idle", changes, ~reader.running)
        self._require(
            "has all levels before a sweep", step.valid & ~mode.weighs, reader.has_weighed
        )
        for level in range(WEIGHTS):
            has_level = mode.is_weighed & (step.payload.fetch.weight == level)
            self._cover(f"steps at the level {level}", step.valid & has_level)
        has_weight = step.valid & mode.weighs & step.payload.fetch.weight.any()
        self._cover("weighs with the base", has_weight & mode.adds)
        self._cover("weighs without the base", has_weight & ~mode.adds)
        steps = Signal(16)
        m.d.sync += steps.eq(Mux(reader.start.valid, 0, steps + step.valid))
        links = Signal(16)
        with m.If(reader.start.valid):
            m.d.sync += links.eq(reader.start.payload.last_link + 1)
        ends = mode.is_weighed & self._was(reader.running) & ~reader.running
        self._cover("skips a link", ends & steps.any() & (steps < AXES * links))
        self._cover("skips all links", ends & ~steps.any())

    def _watch_arithmetic(self, block: Any) -> None:
        i, o, m = block.i, block.o, self._m
        self._require_pause(i.valid, block.interval)
        is_due = delay_pulse(m, i.valid, block.latency)[-1]
        self._require("keeps its latency", is_due | o.valid, is_due & o.valid)
        if isinstance(block, PartialSwap):
            self._cover("refuses a rotation", o.valid & ~o.payload.fits)
            return
        self._cover("runs at its full rate", i.valid & delay_pulse(m, i.valid, block.interval)[-1])
        saturates = o.valid & o.payload.saturated
        if isinstance(block, TensorKronecker):
            self._cover_ties(i.valid & ~i.payload.general, i.payload.a[0] * i.payload.b[0], 15)
        else:
            saturates &= ~delay_pulse(m, i.payload.saturated, block.latency)[-1]
        self._cover("saturates", saturates)
        if isinstance(block, TensorMac):
            column = (self._was(row[0], block.rows_lag) for row in i.payload.x)
            t = sum(u.re * x.re - u.im * x.im for u, x in zip(block.u[0], column, strict=True))
            self._cover_ties(self._was(i.valid, block.rows_lag), t, 16)
        if isinstance(block, TensorNormalise):
            self._cover("finds a vanished trace", o.valid & o.payload.vanished)

    def _watch_solver(self, solver: TensorJacobi) -> None:
        i, o, changes = solver.i, solver.o, solver.task != self._was(solver.task)
        self._require_pause(i.valid, 3)
        self._require("changes its task only while idle", changes, solver.idle)
        self._require("knows its task in time", i.valid, ~delay_pulse(self._m, changes, 3).any())
        accepted = delay_pulse(self._m, solver.accepts, 12).any()
        self._require("gets no quad long after it stops accepting", i.valid, accepted)
        for task, name in enumerate(("4x4 values", "2x2 values", "4x4 vectors", "2x2 vectors")):
            self._cover(f"finds {name}", o.valid & (solver.task.as_value() == task))
        self._cover("saturates", o.valid & o.payload.saturated)
        self._cover("is full", ~solver.accepts & ~solver.idle)
        self._cover("waits for room", ~solver.room & ~solver.idle)
        self._cover_ties(o.valid, o.payload.number, 6)

    def _watch_hazards(self, scheduler: StepScheduler) -> None:
        m, launches, states = self._m, scheduler.o.valid, scheduler.o.payload.states
        earlier = [Signal.like(states) for _ in range(scheduler.window + 1)]
        # A bit for each earlier step. Steps are `recent` until the pipeline has long been empty.
        shares, unfinished, recent = (Signal(len(earlier)) for _ in range(3))
        m.d.comb += shares.eq(
            Cat(Cat(a == b for a in states for b in step).any() for step in earlier)
        )
        was_busy = delay_pulse(m, unfinished[0], 3).any()
        left = unfinished >> scheduler.finished
        m.d.sync += unfinished.eq(left)
        with m.If(launches):
            m.d.sync += Cat(earlier).eq(Cat(states, earlier))
            m.d.sync += [unfinished.eq(Cat(1, left)), recent.eq(Cat(1, recent))]
        with m.Elif(~was_busy):
            m.d.sync += recent.eq(0)
        # The steps of WEIGH write nothing, so they need not wait.
        writes, is_free = launches & ~scheduler.discards, (shares & unfinished) == 0
        self._require("launches no step on a stale state", writes, is_free)
        self._cover("lets steps that write nothing overlap", launches & ~is_free)
        for k in range(len(earlier)):
            is_nearest = recent[k] & (shares[: k + 1] == 1 << k)
            self._cover(f"meets a hazard at the distance {k + 1}", writes & is_nearest)
        self._cover("launches a link with i = j", launches & (states[0] == states[1]))
        self._cover("is full", ~scheduler.room & unfinished[0])
