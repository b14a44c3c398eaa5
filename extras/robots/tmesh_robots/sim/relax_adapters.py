"""Wrappers that give the parts of RELAX two streams and one clock, so that a bench drives them."""

from typing import Any

from amaranth import ClockSignal, Module, Mux, ResetSignal, Signal
from amaranth.hdl import ShapeLike
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.blocks.crossing import ClockCrossing
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import delay_pulse, hold
from tmesh_robots.hw.relax.formats import assign
from tmesh_robots.hw.relax.mover import FoldedMover
from tmesh_robots.hw.relax.residual import RowResidual
from tmesh_robots.hw.relax.sums import RowSums


class PatientPipeline(wiring.Component):
    """Runs a `block` with plain ports `i` and `o`, on operands whose results fit a queue.

    The block gets zeros in the other cycles. A `FoldedMover` gets each operand for all its turns.

    Members
    -------
    i, o: streams of the block's operands and results
    """

    def __init__(self, block: Any) -> None:
        self._turns = block.interval if isinstance(block, FoldedMover) else 0
        self.block, self.interval = block, max(self._turns, 1)
        self.latency = self._turns + block.latency + Queue.latency
        operands = {n: shape for n, shape in block.i.shape().members.items() if n != "turn"}
        i, o = stream.Signature(struct(**operands)), stream.Signature(block.o.shape())
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        m.submodules.results = results = Queue(block.o.shape(), depth=64)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        owed, takes, operands = Signal(range(64)), Signal(), Signal.like(self.i.payload)
        m.d.sync += owed.eq(owed + takes - (self.o.valid & self.o.ready))
        since = delay_pulse(m, takes, self._turns + block.latency)
        m.d.comb += [
            self.i.ready.eq((owed < 60) & ~since[1 : self.interval].any()),
            takes.eq(self.i.valid & self.i.ready),
            operands.eq(Mux(takes, self.i.payload, 0)),
            results.i.valid.eq(since[-1]),
        ]
        if isinstance(block, RowSums):  # its sums have no reset, so its owner clears them
            with m.If(ResetSignal()):
                m.d.comb += operands.levers.clears.eq(1)
        if isinstance(block, RowResidual | RowSums):
            _connect_stage(Dataflow(m, platform), block, operands, results.i.payload)
            return m
        if self._turns:
            operands = hold(m, operands, takes)
            m.d.comb += block.i.turn.eq(since[1 : 1 + self._turns])
        m.d.comb += [*assign(block.i, operands), results.i.payload.eq(block.o)]
        return m


class MailedQueue(wiring.Component):
    """A `Queue` behind the mailboxes of a `ClockCrossing`, both of whose sides have one clock.

    Members
    -------
    i, o: streams of `shape`
    """

    def __init__(self, shape: ShapeLike) -> None:
        super().__init__({"i": In(stream.Signature(shape)), "o": Out(stream.Signature(shape))})

    def elaborate(self, platform: Any) -> Module:
        m, queue = Module(), Queue(self.i.payload.shape(), depth=4)
        m.submodules.crossing = crossing = ClockCrossing(queue, one_by_one=True)
        wiring.connect(m, wiring.flipped(self.i), crossing.i)
        wiring.connect(m, crossing.o, wiring.flipped(self.o))
        m.d.comb += crossing.clock.eq(ClockSignal())
        return m


def _connect_stage(flow: Dataflow, block: Any, operands: Any, results: Any) -> None:
    """Pass each number to and from a stage of a lane at its time."""
    times = dict.fromkeys(("force", "pull", "loss"), RowResidual.latency)
    times["turned"] = RowResidual.turned_time
    late = times if isinstance(block, RowSums) else {}
    late_motion = dict.fromkeys(RowResidual.late_members, RowResidual.shift_time)
    for group in operands.shape().members:
        for name in operands[group].shape().members:
            time = {"pulls": late, "motion": late_motion}.get(group, {}).get(name, 0)
            flow.drive(time, [(block.i[group][name], flow.enter(operands[group][name])[0])])
    for name in results.shape().members:
        time = times[name] if isinstance(block, RowResidual) else block.latency
        flow.leave(block.latency, [(results[name], flow.enter(block.o[name], time=time)[0])])
