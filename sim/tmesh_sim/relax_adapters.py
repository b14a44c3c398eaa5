"""A wrapper that gives a pipeline of RELAX two streams, so that a bench can drive it."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh_hw.blocks import Queue
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.relax.kronecker import RowKronecker
from tmesh_hw.relax.mac import RowMac


class PatientPipeline(wiring.Component):
    """Runs a `block` with plain ports `i` and `o`, on operands whose results fit a queue.

    The block gets zeros in the other cycles.

    Members
    -------
    i, o: streams of the block's operands and results
    """

    interval = 1

    def __init__(self, block: Any) -> None:
        self.block, self.latency = block, block.latency + Queue.latency
        i, o = (stream.Signature(port.shape()) for port in (block.i, block.o))
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        m.submodules.results = results = Queue(block.o.shape(), depth=64)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        owed, takes, operands = Signal(range(64)), Signal(), Signal.like(block.i)
        m.d.sync += owed.eq(owed + takes - (self.o.valid & self.o.ready))
        m.d.comb += [
            self.i.ready.eq(owed < 60),
            takes.eq(self.i.valid & self.i.ready),
            operands.eq(Mux(takes, self.i.payload, 0)),
            results.i.valid.eq(delay_pulse(m, takes, block.latency)[-1]),
        ]
        if isinstance(block, RowMac | RowKronecker):
            _connect_stage(Dataflow(m, platform), block, operands, results.i.payload)
        else:
            m.d.comb += [block.i.eq(operands), results.i.payload.eq(block.o)]
        return m


def _connect_stage(flow: Dataflow, block: Any, operands: Any, results: Any) -> None:
    """Pass each number to and from a stage of a lane at its time."""
    times = dict.fromkeys(("force", "pull", "loss"), RowMac.latency)
    times["turned"] = RowMac.turned_time
    late = times if isinstance(block, RowKronecker) else {}
    late_motion = dict.fromkeys(RowMac.late_members, RowMac.shift_time)
    for group in operands.shape().members:
        for name in operands[group].shape().members:
            time = {"pulls": late, "motion": late_motion}.get(group, {}).get(name, 0)
            flow.drive(time, [(block.i[group][name], *flow.enter(operands[group][name]))])
    for name in results.shape().members:
        time = times[name] if isinstance(block, RowMac) else block.latency
        flow.leave(block.latency, [(results[name], *flow.enter(block.o[name], time=time))])
