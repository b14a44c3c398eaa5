"""Wrappers that join purify or weigh with an accumulator, and give it streams for a bench.

Each `model` maps rows of operands to rows of results. A result's last number is the block's
latency as the wrapper measured it, so each comparison also checks that attribute.
"""

from typing import Any

import numpy as np
from amaranth import Array, Cat, Module, Signal, Value
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import WEIGHTS
from tmesh.core.tensor.golden.weigh import RESIDUAL_BITS
from tmesh_hw.blocks import Queue
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import quads
from tmesh_hw.tensor.shared.accumulator import Accumulator
from tmesh_hw.tensor.shared.purify import TensorPurify
from tmesh_hw.tensor.shared.weigh import WEIGHED, TensorWeigh
from tmesh_sim.payload_rows import rows

#: The depth of the queues, and the bits of a measured latency.
_DEPTH, _CLOCK_BITS = 16, 10

#: The least cycles between two qubits.
_QUBIT_INTERVAL = 3


class AccumulatingBlock(wiring.Component):
    """Feeds a `block` one qubit at a time, and takes the operand from `i` with its last qubit.

    Members
    -------
    i: stream of `operand`. o: stream of the fields `result`, and of ``latency``.
    """

    def __init__(self, block: Any, operand: data.StructLayout, **result: Any) -> None:
        self.block, self.interval = block, block.interval
        self.latency = block.latency + Queue.latency
        o = stream.Signature(struct(**result, latency=_CLOCK_BITS))
        super().__init__({"i": In(stream.Signature(operand)), "o": Out(o)})

    def elaborate(self, platform: Any) -> Module:
        m, now = Module(), Signal(_CLOCK_BITS)
        m.submodules.block = self.block
        m.submodules.accumulator = accumulator = Accumulator()
        m.submodules.starts = starts = Queue(_CLOCK_BITS, depth=_DEPTH)
        m.submodules.results = results = Queue(self.o.payload.shape(), depth=_DEPTH)
        wiring.connect(m, self.block.sums, accumulator)
        wiring.connect(m, results.o, wiring.flipped(self.o))
        has_room = starts.level + results.level < _DEPTH - 4
        self.send_qubits(m, self.i.valid & has_room, is_idle=~starts.o.valid)
        self.collect_result(m, results.i)
        m.d.sync += now.eq(now + 1)
        m.d.comb += [
            starts.i.payload.eq(now),
            starts.i.valid.eq(self.i.valid & self.i.ready),
            starts.o.ready.eq(results.i.valid),
            results.i.payload.latency.eq(now - starts.o.payload),
        ]
        return m

    def send_qubits(self, m: Module, may_start: Value, is_idle: Value) -> None:
        """Drive the block's inputs and `i.ready`. If it `is_idle`, no result is outstanding."""
        raise NotImplementedError

    def collect_result(self, m: Module, port: Any) -> None:
        """Give the stream `port` a pulse with each whole result."""
        raise NotImplementedError


class WholePurify(AccumulatingBlock):
    """A `TensorPurify` that takes and gives an agent's three qubits at once."""

    def __init__(self) -> None:
        qubits = quads(AXES)
        super().__init__(TensorPurify(), struct(qubits=qubits), qubits=qubits, saturated=1)

    def model(self, operands: IntArray) -> IntArray:
        """Return the results of `operands`."""
        results = self.block.model(operands.reshape(-1, AXES, 4))
        return rows(*results, np.full(len(operands), self.block.latency))

    def send_qubits(self, m: Module, may_start: Value, is_idle: Value) -> None:
        block = self.block
        starts = delay_pulse(m, block.asks, block.lead)[-1] & may_start
        turns = delay_pulse(m, starts, _QUBIT_INTERVAL * (AXES - 1))[::_QUBIT_INTERVAL]
        m.d.comb += [block.i.valid.eq(turns.any()), self.i.ready.eq(turns[-1])]
        for turn, qubit in zip(turns, self.i.payload.qubits, strict=True):
            with m.If(turn):
                m.d.comb += block.i.payload.eq(qubit)

    def collect_result(self, m: Module, port: Any) -> None:
        block, axis = self.block, Signal(AXES, init=1)
        m.submodules.flags = flags = Queue(1, depth=_DEPTH)
        with m.If(block.o.valid):
            m.d.sync += axis.eq(axis.rotate_left(1))
        qubits = add_delays(m, block.o.payload, _QUBIT_INTERVAL * (AXES - 1))
        m.d.comb += [
            flags.i.payload.eq(block.saturated.payload),
            flags.i.valid.eq(block.saturated.valid),
            flags.o.ready.eq(port.valid),
            port.payload.qubits.eq(Cat(qubits[::-_QUBIT_INTERVAL])),
            port.payload.saturated.eq(flags.o.payload),
            port.valid.eq(block.o.valid & axis[-1]),
        ]


class WholeWeigh(AccumulatingBlock):
    """A `TensorWeigh` that takes a whole link with its thresholds.

    It stores the thresholds only if they change, which costs time. Each qubit comes later than the
    block allows by its number of ``pauses``.
    """

    def __init__(self) -> None:
        operand = struct(
            own=quads(AXES),
            carried=quads(AXES),
            flags=data.ArrayLayout(2, AXES),  # of each step: saturated, and above it vanished
            thresholds=data.ArrayLayout(RESIDUAL_BITS, WEIGHTS),
            pauses=data.ArrayLayout(4, AXES),
        )
        super().__init__(TensorWeigh(), operand, **WEIGHED.members)

    def model(self, operands: IntArray) -> IntArray:
        """Return the results of `operands`."""
        own, carried, flags, thresholds, _ = np.hsplit(
            operands, np.cumsum([4 * AXES, 4 * AXES, AXES, WEIGHTS])
        )
        qubits = (side.reshape(-1, AXES, 4) for side in (own, carried))
        residuals, levels, clipped = self.block.model(*qubits, thresholds)
        vanished, saturated = np.divmod(np.bitwise_or.reduce(flags, axis=1), 2)
        latencies = np.full(len(operands), self.block.latency)
        return rows(residuals, levels, saturated | clipped, vanished, latencies)

    def send_qubits(self, m: Module, may_start: Value, is_idle: Value) -> None:
        link, port = self.i.payload, self.block.i
        axis, waited = Signal(range(AXES)), Signal(range(32))
        is_last = axis == AXES - 1
        gaps = [self.interval - _QUBIT_INTERVAL * (AXES - 1), *[_QUBIT_INTERVAL] * (AXES - 1)]
        is_due = waited >= Array(gaps)[axis] + link.pauses[axis]
        is_stored = self._store_thresholds(m, is_idle)
        m.d.comb += [
            port.valid.eq(is_due & (axis.any() | (may_start & is_stored))),
            port.payload.eq(Cat(link.own[axis], link.carried[axis], link.flags[axis])),
            self.i.ready.eq(port.valid & is_last),
        ]
        m.d.sync += waited.eq(waited + ~waited.all())
        with m.If(port.valid):
            m.d.sync += [waited.eq(1), axis.eq(axis + 1 + is_last)]

    def _store_thresholds(self, m: Module, is_idle: Value) -> Value:
        """Give the block the operand's thresholds. Return whether it has them."""
        wanted, port = self.i.payload.thresholds, self.block.thresholds
        stored, is_known = Signal.like(wanted), Signal()
        is_stored, address = is_known & (stored == wanted), port.payload.address
        m.d.comb += [
            port.valid.eq(self.i.valid & ~is_stored & is_idle),
            port.payload.threshold.eq(wanted[address]),
        ]
        with m.If(port.valid):
            m.d.sync += [address.eq(address + 1), is_known.eq(address.all()), stored.eq(wanted)]
        return Value.cast(is_stored)

    def collect_result(self, m: Module, port: Any) -> None:
        m.d.comb += port.valid.eq(self.block.o.valid)
        m.d.comb += [port.payload[name].eq(self.block.o.payload[name]) for name in WEIGHED.members]
