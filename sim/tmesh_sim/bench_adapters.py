"""Wrappers that give a block one input and one output stream, so that a bench can drive it."""

from typing import Any

import numpy as np
from amaranth import Array, Cat, Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks import Queue
from tmesh_hw.engine.spectra_port import SpectraPort
from tmesh_hw.matrix import EntrywiseKronecker, EntrywisePartialTrace
from tmesh_hw.matrix.entrywise_mac import ORDER, UPPER
from tmesh_hw.matrix.operand_reader import OperandReader
from tmesh_hw.numbers import matrix


class WholeKronecker(wiring.Component):
    """A wrapper that collects the entries of an `EntrywiseKronecker`, one product at a time.

    An `OperandReader` counts the block's beats, as in an engine.

    Members
    -------
    i: stream of ``{a: 2×2 Complex(f+2), b: 2×2 Complex(f+2), fine: 1}``
    o: stream of ``{k: 4×4 Complex(f+2), saturated: 1}``
    """

    latency = EntrywiseKronecker.latency + 1

    def __init__(self, *, f: int, loads: int) -> None:
        self.f, self._loads = f, loads
        self.interval = 1 + 16 // loads + self.latency
        operands = data.StructLayout({"a": matrix(2, f + 2), "b": matrix(2, f + 2), "fine": 1})
        result = data.StructLayout({"k": matrix(4, f + 2), "saturated": 1})
        super().__init__({"i": In(stream.Signature(operands)), "o": Out(stream.Signature(result))})

    def model(self, a: IntArray, b: IntArray, fine: bool) -> tuple[IntArray, BoolArray]:
        """Return the products a ⊗ b and their overflow flags, as the hardware does."""
        return fixed.kron(a, b, self.f, fine)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.reader = reader = OperandReader(f=self.f, loads=self._loads, inline=False)
        i, o, command, entries = self.i.payload, self.o.payload, reader.i.payload, reader.x
        columns, busy = Signal.like(o.k), Signal()
        beat = Signal(range(16 // self._loads))
        m.d.comb += [
            command.opcode.eq(Mux(i.fine, Opcode.EVOLVE, Opcode.KRON)),
            *(command.x[p][q].eq(i.a[p][q]) for p, q in np.ndindex(2, 2)),
            *(command.x[2 + p][2 + q].eq(i.b[p][q]) for p, q in np.ndindex(2, 2)),
            reader.i.valid.eq(self.i.valid),
            reader.room.eq(~busy),
            self.i.ready.eq(reader.i.ready),
            *(o.k[p][q].eq(columns[q][p]) for p, q in np.ndindex(4, 4)),
        ]
        with m.If(reader.begin.valid):
            m.d.sync += [busy.eq(1), o.saturated.eq(0)]
        with m.If(entries.valid):
            m.d.sync += [
                columns.eq(Cat(columns, entries.x)[len(entries.x.as_value()) :]),
                o.saturated.eq(o.saturated | entries.saturated),
                beat.eq(beat + 1),
                self.o.valid.eq(beat.all()),
            ]
        with m.If(self.o.valid & self.o.ready):
            m.d.sync += [self.o.valid.eq(0), busy.eq(0)]
        return m


class WholeTraces(wiring.Component):
    """A wrapper that feeds whole 4×4 matrices to an `EntrywisePartialTrace`, entry by entry.

    Members
    -------
    i: stream of ``{x: 4×4 Complex(width)}``
    o: stream of ``{r: 2 × 2×2 Complex(width + 1)}``
    """

    def __init__(self, *, width: int, units: int) -> None:
        self.width, self._units = width, units
        self._traces = EntrywisePartialTrace(width=width, units=units)
        command = data.StructLayout({"x": matrix(4, width)})
        super().__init__({"i": In(stream.Signature(command)), "o": Out(self._traces.o.signature)})

    @property
    def latency(self) -> int:
        """The clock cycles from accepting an input matrix to offering its partial traces."""
        return self._traces.latency

    @property
    def interval(self) -> int:
        """The clock cycles between two input matrices at full throughput."""
        return self._traces.interval

    def model(self, x: IntArray) -> IntArray:
        """Return both 2×2 partial traces of the 4×4 integer matrices `x`, as the hardware does."""
        return self._traces.model(x)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.traces = traces = self._traces
        wiring.connect(m, traces.o, wiring.flipped(self.o))
        beats = -(-len(UPPER) // self._units)
        beat = Signal(range(beats))
        m.d.comb += [
            traces.i.valid.eq(self.i.valid),
            self.i.ready.eq(traces.i.ready & (beat == beats - 1)),
        ]
        with m.If(traces.i.valid & traces.i.ready):
            m.d.sync += beat.eq(Mux(self.i.ready, 0, beat + 1))
        for unit in range(self._units):
            at = [ORDER[n] for n in range(unit, beats * self._units, self._units)]
            entries = Array(self.i.payload.x[p][q].as_value() for p, q in at)
            m.d.comb += traces.i.payload.x[unit].as_value().eq(entries[beat])
        return m


class EchoedSpectra(wiring.Component):
    """A test wrapper around `SpectraPort`, the unit for the batch eigenvalue command SPECTRA.

    A checksum replaces the eigensolver. An input packet has a header word, which holds the number
    of matrices minus one, and then the matrices. The reply starts with two copies of a status word,
    which says whether the packet's length was right and whether a result saturated. If the length
    was right, the checksums follow.

    A packet with only a header imitates any other command. Its reply is just the two status words
    of the latest packet with matrices.
    """

    def __init__(self, *, f: int) -> None:
        self.config = CoreConfig(f=f, link=64 if f == 16 else 32)
        self.port = port = SpectraPort(config=self.config, batch=8)
        super().__init__({"i": In(port.o.signature), "o": Out(port.o.signature)})

    def model(self, triangles: IntArray) -> IntArray:
        """Compute the fake eigensolver results (m, 6) that this test wrapper gives for m matrices.

        `triangles` (m, 16) holds the numbers of each matrix's upper triangle. A result is five XOR
        checksums of them and a fake saturation flag, which is set if the last number is negative.
        """
        sums = np.bitwise_xor.reduce(triangles[:, :-1].reshape(-1, 3, 5), axis=1)
        return np.column_stack([sums ^ triangles[:, -1:], triangles[:, -1] < 0])

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.port = port = self.port
        m.submodules.solver = solver = Queue(port.i_results.payload.shape(), depth=4)
        m.submodules.replies = replies = Queue(port.o.payload.shape(), depth=16)
        wiring.connect(m, solver.o, port.i_results)
        wiring.connect(m, replies.o, port.i_replies)
        wiring.connect(m, port.o, wiring.flipped(self.o))
        x, result, second = port.o_matrices.payload, solver.i.payload, Signal()
        m.d.comb += [
            *(result.numbers[k].eq(x[k] ^ x[k + 5] ^ x[k + 10] ^ x[15]) for k in range(5)),
            result.saturated.eq(x[15] < 0),
            solver.i.valid.eq(port.o_matrices.valid),
            port.o_matrices.ready.eq(solver.i.ready),
            port.start.last.eq(self.i.payload.data),
            port.i.valid.eq(self.i.valid),
            port.i.payload.eq(self.i.payload),
            replies.i.payload.data.eq(port.o_verdict.payload),
            replies.i.payload.last.eq(second),
        ]
        with m.FSM():
            with m.State("HEADER"):
                m.d.comb += self.i.ready.eq(1)
                with m.If(self.i.valid & self.i.payload.last):
                    m.next = "REPLY"
                with m.Elif(self.i.valid):
                    m.d.comb += port.start.valid.eq(1)
                    m.next = "BODY"
            with m.State("BODY"):
                m.d.comb += [self.i.ready.eq(port.i.ready), port.o_verdict.ready.eq(self.o.ready)]
                with m.If(~port.busy):
                    m.next = "REPLY"
            with m.State("REPLY"), m.If(replies.i.ready):
                m.d.comb += [replies.i.valid.eq(1), port.queued.eq(second)]
                m.d.sync += second.eq(~second)
                with m.If(second):
                    m.next = "HEADER"
        return m
