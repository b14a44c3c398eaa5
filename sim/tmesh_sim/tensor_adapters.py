"""Wrappers that give the blocks of the tensor engine two streams, so that a bench drives them."""

from typing import Any

from amaranth import Array, Module, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.tensor import WIDTH
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import matrix
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.tensor import TensorJacobi, TensorKronecker, TensorMac
from tmesh_hw.tensor.formats import QUAD, count_rows
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.microcode import TASK


class PatientBlock(wiring.Component):
    """Runs a `block` of pulses at its interval, on operands whose results fit a queue.

    The block gets the complement of its operands in all other cycles. A `TensorMac` takes all of U
    behind its other operands, and a `TensorKronecker` gives zeros for the result that is not valid.

    Members
    -------
    i, o: streams of the block's operands and results
    """

    def __init__(self, block: Any) -> None:
        self.block, self.interval = block, block.interval
        self.latency = block.latency + Queue.latency
        operands = dict(block.i.payload.shape().members)
        if isinstance(block, TensorMac):
            operands["u"] = matrix(4, WIDTH)
        i, o = stream.Signature(struct(**operands)), stream.Signature(block.o.payload.shape())
        super().__init__({"i": In(i), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        m.submodules.results = results = Queue(self.o.payload.shape(), depth=64)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        owed, takes, operands = Signal(range(64)), block.i.valid, self.i.payload.as_value()
        m.d.sync += owed.eq(owed + takes - (self.o.valid & self.o.ready))
        since = delay_pulse(m, takes, block.interval)
        m.d.comb += [
            self.i.ready.eq((owed < 60) & ~since[1 : block.interval].any()),
            takes.eq(self.i.valid & self.i.ready),
            block.i.payload.eq(operands ^ (~takes).replicate(len(operands))),
            results.i.payload.eq(block.o.payload),
            results.i.valid.eq(block.o.valid),
        ]
        if isinstance(block, TensorMac):
            self._stream_rows(m, takes)
        if isinstance(block, TensorKronecker):
            general = add_delays(m, self.i.payload.general, block.latency)[-1]
            with m.If(general):
                m.d.comb += results.i.payload.k.eq(0)
            with m.Else():
                m.d.comb += results.i.payload.row.eq(0)
        return m

    def _stream_rows(self, m: Module, takes: Any) -> None:
        mac, cycle = self.block, Signal(range(self.interval))
        m.d.sync += cycle.eq(cycle + 1)
        with m.If(takes):
            m.d.sync += cycle.eq(0)
        beats = data.ArrayLayout(mac.u.shape(), 4 // count_rows(mac.interval))
        u = beats(hold(m, self.i.payload.u, takes))
        rows = Array(u[n * len(u) // mac.interval].as_value() for n in range(mac.interval))[cycle]
        m.d.comb += mac.u.eq(add_delays(m, rows, mac.rows_lag - 1)[-1])


class PatientJacobi(wiring.Component):
    """Runs a `TensorJacobi` by the rules of its ports. It feeds as late as they allow.

    Members
    -------
    i: stream of ``{quad, task}``. o: stream of `SOLVED`.
    """

    def __init__(self, *, lanes: int) -> None:
        self.block = TensorJacobi(lanes=lanes)
        i = stream.Signature(struct(quad=QUAD, task=TASK))
        super().__init__({"i": In(i), "o": Out(stream.Signature(SOLVED))})

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.block = block = self.block
        m.submodules.results = results = Queue(SOLVED, depth=64)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        is_same, takes = self.i.payload.task == block.task, block.i.valid
        changes = self.i.valid & ~is_same & block.idle
        with m.If(changes):
            m.d.sync += block.task.eq(self.i.payload.task)
        pauses = delay_pulse(m, changes, 4)[1:].any() | delay_pulse(m, takes, 2)[1:].any()
        m.d.comb += [
            self.i.ready.eq(is_same & add_delays(m, block.accepts, 12)[-1] & ~pauses),
            takes.eq(self.i.valid & self.i.ready),
            block.i.payload.eq(self.i.payload.quad),
            block.room.eq(results.level < 16),
            results.i.payload.eq(block.o.payload),
            results.i.valid.eq(block.o.valid),
        ]
        return m
