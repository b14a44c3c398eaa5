"""The datapath for two qubits: Kronecker product, 4×4 operator, partial traces, normalisation."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.hdl import ValueLike
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden import fixed
from tmesh_hw.blocks import Normalise, RoundedProduct, StreamRegister
from tmesh_hw.matrix.entrywise_mac import EntrywiseMac
from tmesh_hw.matrix.entrywise_partial_trace import EntrywisePartialTrace
from tmesh_hw.matrix.operand_reader import RESULT_KIND, OperandReader, command_layout
from tmesh_hw.matrix.result_writer import ResultWriter, result_layout


class TwoBodyDatapath(wiring.Component):
    """Applies a 4×4 operator U to two qubit states a and b, and returns both new states.

    That is the opcode EVOLVE. It has four stages: the Kronecker product a ⊗ b
    (`EntrywiseKronecker`, inside `OperandReader`), multiplication by U and U† (`EntrywiseMac`),
    both partial traces (`EntrywisePartialTrace`), and division by the total trace (`Normalise`).
    Five more opcodes reuse these stages, some of them on a 4×4 operand X::

        SQUARE         a² / Tr a²
        KRON           a ⊗ b
        CONJUGATE      U X U†
        JOINT          U (a ⊗ b) U†
        PARTIAL_TRACE  both partial traces of X

    One transfer on a port carries a whole command or reply, and replies keep the commands' order.
    Inside, matrices move entry by entry, without stalls, in the formats of
    `tmesh.core.tensor.golden.fixed`.

    With 1, 4 or 16 complex multipliers for the matrix products (``config.lanes``), an EVOLVE can
    start every 104, 26 or 7 cycles. The Kronecker stage needs 4 real multipliers for each entry
    that it outputs per cycle. The division needs one real multiplier in all.

    Parameters
    ----------
    config: the core configuration.

    Members
    -------
    i: stream of ``{opcode, u: 4×4, x: 4×4 Complex(f+2)}``; a is ``x[:2, :2]``, b ``x[2:, 2:]``.
       The command waits on the port: ``i.ready`` rises only as the block reads its last entry.
    o: stream of ``{y: 4×4 Complex(f+2), weight: signed(f+2), saturated: 1, vanished: 1}``. The new
       states are the diagonal blocks of `y`, and `weight` is their trace before the division.
       `saturated` flags an overflow, and `vanished` a trace too small to divide by.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        self.config = config
        f, lanes = config.f, config.lanes
        self._mac = EntrywiseMac(f=f, lanes=lanes, carry=RESULT_KIND)
        self._normalise = Normalise(
            f=f, width=2 * f + 8, states=2, interval=self._mac.interval(True)
        )
        super().__init__(
            {
                "i": In(stream.Signature(command_layout(f))),
                "o": Out(stream.Signature(result_layout(f))),
            }
        )

    @property
    def interval(self) -> int:
        """The clock cycles between the starts of consecutive EVOLVE operations, at full rate."""
        return self._mac.interval(True)

    @property
    def latency(self) -> int:
        """Cycles from an EVOLVE command to its reply, in an idle datapath."""
        return (
            1
            + RoundedProduct.latency
            + self._mac.latency(hermitian=True)
            + EntrywisePartialTrace.latency
            + self._normalise.latency
            + (2 if self._spare else 1) * StreamRegister.latency
        )

    @property
    def _spare(self) -> bool:
        """Whether a register buffers the partial traces, so that 16 multipliers need not wait."""
        # Result n must then start before the normaliser has taken the traces of result n − 2.
        return self.config.lanes == 16

    def model(self, opcode: Opcode, u: IntArray, x: IntArray) -> fixed.Reply:
        """Compute in software the exact reply that the hardware gives to a command.

        The operator `u` and the operand `x` are integer arrays (..., 4, 4, 2). Their last axis
        holds the real and the imaginary part.
        """
        return fixed.execute(opcode, u, x, self.config.f)

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        f, mac, normalise = self.config.f, self._mac, self._normalise
        m.submodules.mac, m.submodules.normalise = mac, normalise
        m.submodules.reader = reader = OperandReader(
            f=f, loads=mac.loads, inline=not self.config.matrix_engine
        )
        m.submodules.traces = traces = EntrywisePartialTrace(width=2 * f + 7, units=mac.units)
        m.submodules.writer = writer = ResultWriter(mac=mac, traces=traces, normalise=normalise)
        m.submodules.reply = reply = StreamRegister(self.o.payload.shape())
        wiring.connect(m, wiring.flipped(self.i), reader.i)
        wiring.connect(m, normalise.o, writer.states)
        wiring.connect(m, writer.o, reply.i)
        wiring.connect(m, reply.o, wiring.flipped(self.o))
        to_normalise = normalise.i
        if self._spare:
            m.submodules.spare = spare = StreamRegister(normalise.i.payload.shape())
            wiring.connect(m, spare.o, normalise.i)
            to_normalise = spare.i

        # The kind and the flag of the result whose traces are complete.
        traced = Signal(data.StructLayout({"traces": 1, "saturated": 1}), reset_less=True)
        with m.If(mac.o.valid & mac.o.last):
            m.d.sync += [traced.traces.eq(mac.o.carry.traces), traced.saturated.eq(mac.o.saturated)]
        m.d.comb += [
            reader.room.eq(mac.room),
            mac.begin.eq(reader.begin),
            mac.operators.eq(reader.operators),
            mac.x.eq(reader.x),
            traces.i.valid.eq(mac.o.valid & ~mac.o.carry.joint),
            traces.i.payload.x.eq(mac.o.y),
            to_normalise.valid.eq(traces.o.valid & ~traced.traces),
            to_normalise.payload.y.eq(traces.o.payload.r),
            to_normalise.payload.saturated.eq(traced.saturated),
            writer.i.eq(mac.o),
            writer.traces.valid.eq(traces.o.valid & traced.traces),
            writer.traces.payload.r.eq(traces.o.payload.r),
            writer.traces.payload.saturated.eq(traced.saturated),
            traces.o.ready.eq(Mux(traced.traces, writer.traces.ready, to_normalise.ready)),
        ]
        self._grant(m, to_normalise, writer.done)
        return m

    def _grant(self, m: Module, to_normalise: stream.Interface, done: ValueLike) -> None:
        """Add the flow control that lets the matrix multiplier start its next product.

        The multiplier cannot stall once it has started, so it must wait until the later stages are
        sure to have room. Depending on the opcode, a product is then normalised, or only rounded.
        Products of these two kinds are never in flight together, which keeps replies in order.

        `to_normalise` is the input stream of the normalising stage. `done` is high when a product
        that was only rounded leaves the datapath.
        """
        start, leaves = self._mac.next, self._normalise.o
        kind = start.payload.carry
        only_rounded, rounding = kind.joint | kind.traces, Signal()
        # Results that are not normalised yet, and traces that have not left yet.
        unfinished, tracing = Signal(range(16)), Signal(range(3))
        normalising, granted = Signal(), Signal()
        finishes = leaves.valid & leaves.ready
        remain = Mux(finishes, unfinished != 1, unfinished != 0)
        # At most one earlier result's traces may wait, and the normaliser must be ready for them.
        room = (tracing == 0) | ((tracing == 1) & to_normalise.ready)
        m.d.comb += [
            start.ready.eq(~rounding & Mux(only_rounded, ~normalising, room)),
            granted.eq(start.valid & start.ready & ~only_rounded),
        ]
        m.d.sync += [
            unfinished.eq(unfinished + granted - finishes),
            normalising.eq(granted | remain),
            tracing.eq(tracing + granted - (to_normalise.valid & to_normalise.ready)),
        ]
        with m.If(start.valid & start.ready & only_rounded):
            m.d.sync += rounding.eq(1)
        with m.If(done):
            m.d.sync += rounding.eq(0)
