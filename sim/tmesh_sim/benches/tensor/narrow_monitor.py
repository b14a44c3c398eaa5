"""The contracts and the functional points of the narrow unit, beside those of its shared parts."""

from typing import Any

from amaranth import Cat, Signal, Value

from tmesh.core.tensor.commands import Pass
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import COMMANDS, OPTIONS, STREAMED, any_of
from tmesh_hw.tensor.narrow.bursts import LEAD, SLOTS
from tmesh_hw.tensor.narrow.jacobi import NarrowJacobi
from tmesh_hw.tensor.narrow.kronecker import NarrowKronecker
from tmesh_hw.tensor.narrow.mac import NarrowMac
from tmesh_hw.tensor.narrow.memory import QuadReader
from tmesh_hw.tensor.narrow.normalise import NarrowNormalise
from tmesh_hw.tensor.narrow.partial_swap import NarrowSwap
from tmesh_hw.tensor.narrow.partial_trace import NarrowPartialTrace
from tmesh_hw.tensor.narrow.pipeline import KIND, WHOLE, WINDOW, NarrowPipeline
from tmesh_hw.tensor.narrow.purifier import NarrowPurifier
from tmesh_hw.tensor.narrow.records import NarrowDispatcher, Replier
from tmesh_hw.tensor.narrow.rounder import NarrowRounder
from tmesh_sim.benches.tensor.monitor import TensorMonitor


class NarrowMonitor(TensorMonitor):
    """A `TensorMonitor` for an engine with a `NarrowUnit`."""

    def _cover_room(self, event: str, happens: Value) -> None:
        """Cover nothing, since the `Replier` admits a record only if its result has room."""

    def _watch(self, part: Any, path: str) -> None:
        super()._watch(part, path)
        match part:
            case NarrowDispatcher():  # it comes before all other parts
                self._orders = part
                for name in COMMANDS.members:
                    self._cover(f"delivers {name}", part.o.valid & part.command[name])
                for name in OPTIONS.members:
                    self._cover(f"has the option {name}", part.options[name])
            case Replier():
                self._watch_replies(part)
            case QuadReader():
                self._require("gets runs only while it accepts", part.i.valid, part.accepts)
                self._cover("yields to the pipeline", ~part.accepts & ~part.is_free)
            case NarrowPipeline():
                self._watch_jobs(part)
            case NarrowKronecker() | NarrowMac() | NarrowPartialTrace():
                self._watch_bursts(part)
            case NarrowNormalise() | NarrowRounder():
                self._watch_bursts(part)
            case NarrowSwap():
                self._require_pause(part.i.valid & part.i.payload.builds, 3 * SLOTS)
                steps = delay_pulse(self._m, part.i.valid, NarrowPipeline.u_lag - 1)
                self._cover("refuses a rotation", steps[-1] & (part.u.as_value() == 0))
            case NarrowJacobi():
                self._watch_serial_solver(part)
            case NarrowPurifier():
                self._watch_narrow_agents(part)

    def _watch_replies(self, replier: Replier) -> None:
        self._require("gets records only while it accepts", replier.ordered, replier.accepts)
        self._require("gets notes only for its records", replier.notes.valid, ~replier.idle)
        shape = Cat(replier.quads, replier.has_notes)
        self._require(
            "changes its answers only while idle", shape != self._was(shape), replier.idle
        )
        self._cover("is full", ~replier.accepts)
        self._cover("waits for its receiver", replier.o.valid & ~replier.o.ready)

    def _watch_jobs(self, pipeline: NarrowPipeline) -> None:
        m, starts, outcome = self._m, pipeline.i.valid, pipeline.o
        owed = self._count(starts, outcome.valid)
        mode = Cat(pipeline.kind, pipeline.stride, pipeline.transposes, pipeline.discards)
        self._require("changes its mode only between jobs", mode != self._was(mode), owed == 0)
        self._require("has jobs of one kind", starts, sum(pipeline.kind.as_value()) == 1)
        self._require("writes only for its jobs", pipeline.write.valid | outcome.valid, owed != 0)
        self._require("has room for each job", starts, owed <= WINDOW)
        self._require_pause(starts, SLOTS)
        self._require_pause(starts & pipeline.is_any(*WHOLE, *Pass.__members__), 2 * SLOTS)
        fills = self._orders.o.valid & any_of(self._orders.command, "PUT", *STREAMED.members)
        self._require("shares no write with a packet", pipeline.write.valid, ~fills)
        self._cover("holds a packet back", pipeline.will_write & self._orders.command.STEP)
        earlier = delay_pulse(m, starts, 2 * SLOTS)
        for name in KIND.members:
            self._cover(f"runs {name}", starts & pipeline.kind[name])
            if name != "TRANSPOSE":
                flags = outcome.valid & outcome.payload.saturated
                self._cover(f"flags {name}", flags & pipeline.kind[name])
        for name in "STEP", "NORMALISE":
            vanishes = outcome.valid & outcome.payload.vanished
            self._cover(f"lets {name} vanish", vanishes & pipeline.kind[name])
        self._cover("steps at its full rate", starts & earlier[SLOTS])
        self._cover("mixes at its full rate", starts & earlier[-1] & pipeline.kind.MIX)
        self._cover_reset("a job", owed != 0)

    def _watch_bursts(self, block: Any) -> None:
        self._require_pause(block.i.starts, SLOTS)
        inside = delay_pulse(self._m, block.o.starts, LEAD + 2 * SLOTS - 1)[LEAD:].any()
        self._require("raises flags only within its bursts", block.o.saturated, inside)
        self._cover("saturates", block.o.saturated)

    def _watch_serial_solver(self, solver: NarrowJacobi) -> None:
        changes = solver.task != self._was(solver.task)
        self._require("changes its task only while idle", changes, solver.idle)
        orders = self._orders.o.valid & self._orders.command.SOLVE
        self._require("gets a packet's numbers only while ready", orders, solver.i.ready)
        for task, name in enumerate(("4x4 values", "2x2 values", "4x4 vectors", "2x2 vectors")):
            self._cover(f"finds {name}", solver.o.valid & (solver.task.as_value() == task))
        self._cover("saturates", solver.o.valid & solver.o.payload.saturated)
        self._cover_ties(solver.o.valid, solver.o.payload.number, 6)
        self._cover_reset("SOLVE", ~solver.idle)

    def _watch_narrow_agents(self, purifier: NarrowPurifier) -> None:
        m, read, write = self._m, purifier.read, purifier.write
        unwritten = Signal((1 << len(read.payload)) + 2)
        agent = unwritten.bit_select(read.payload, 3)
        with m.If(write.valid & write.payload.address[:2].all()):
            m.d.sync += unwritten.bit_select(write.payload.address[2:], 1).eq(0)
        with m.If(read.valid):
            m.d.sync += agent.eq(0b111)
        self._require("reads no stale qubit", read.valid, agent == 0)
        is_owed = unwritten.bit_select(write.payload.address[2:], 1)
        self._require("writes only the qubits that it has read", write.valid, is_owed)
        self._require("is idle only when all are written", purifier.idle, unwritten == 0)
        self._cover("overlaps agents", read.valid & ~purifier.idle)
        self._cover("holds an agent back", ~purifier.may_follow & self._orders.command.PURIFY)
        self._cover_reset("PURIFY", unwritten.any())
