"""The order of the records, and of both phases of a sweep."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out
from amaranth.utils import exact_log2

from tmesh.core.config import CoreConfig
from tmesh.core.isa import relax_records
from tmesh_hw.blocks import StreamRegister
from tmesh_hw.layouts import struct
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_robots.hw.relax.formats import ORDER, SWEEP, view_record

#: The registers on the way to the mover's results, which may lie across the chip.
_HOPS = 2


class Sequencer(wiring.Component):
    """Starts one record after another, and passes the slots of a sweep through the movers.

    A sweep has two phases. First all links add their forces to the momenta. Once the last force has
    arrived, all slots are read, moved and written. The next record waits until the last slot is
    written, so no body is read before its update.

    Parameters
    ----------
    config: the core configuration.
    interval: the cycles for which the mover needs a slot.
    latency: those from a slot's last `read` to its `write`.

    Members
    -------
    i: stream of `ORDER`
    has_room: while low, no record is taken
    order, takes: the record, and a pulse at which to execute it unless it is a sweep
    sweep, measures: the running sweep, and whether it is READ_LOSSES
    starts, finishes: pulses to and from its first phase
    is_paid: high once all its losses have left
    read, write: ``{slot, valid: 1}``, for the first mover, while the others take the following
       slots; `read` also serves READ_SLOTS
    turn: one-hot, the cycle of a slot's `interval`
    peeks: high if `read` serves READ_SLOTS
    has_moved: a pulse in the cycle after a sweep's last `write`

    Resources
    ---------
    Only LUTs and flip-flops.
    """

    def __init__(self, *, config: CoreConfig, interval: int, latency: int) -> None:
        self._config, self._latency = config, latency
        access = struct(slot=range(config.relax_slots), valid=1)
        super().__init__(
            {
                "i": In(stream.Signature(ORDER)),
                "has_room": In(1),
                "order": Out(ORDER),
                "takes": Out(1),
                "sweep": Out(SWEEP),
                "measures": Out(1),
                "starts": Out(1),
                "finishes": In(1),
                "is_paid": In(1),
                "read": Out(access),
                "turn": Out(interval, init=1),
                "peeks": Out(1),
                "write": Out(access),
                "has_moved": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        moves = Signal()
        m.submodules.entry = entry = StreamRegister(ORDER, every=3)
        wiring.connect(m, wiring.flipped(self.i), entry.i)
        kind = self.order.kind
        sweep = Signal(SWEEP, reset_less=True)
        m.d.comb += [
            self.order.eq(entry.o.payload),
            entry.o.ready.eq(self.takes),
            self.sweep.eq(sweep),
        ]
        m.d.sync += [self.takes.eq(0), self.starts.eq(0)]
        with m.FSM():
            with m.State("IDLE"):
                given = view_record(relax_records.SWEEP, self.order.record)
                m.d.sync += [
                    sweep.eq(given),
                    sweep.hypothesis.eq(given.hypothesis & -self._config.relax_lanes),
                    self.measures.eq(kind.READ_LOSSES),
                ]
                with m.If(entry.o.valid & self.has_room & ~self.takes):
                    m.d.sync += self.takes.eq(1)
                    with m.If(kind.RELAX | kind.READ_LOSSES):
                        m.d.sync += self.starts.eq(1)
                        m.next = "LINKS"
            with m.State("LINKS"), m.If(self.finishes):
                m.d.comb += moves.eq(~self.measures)
                m.next = "BODIES"
            with m.State("BODIES"), m.If(Mux(self.measures, self.is_paid, self.has_moved)):
                m.next = "IDLE"
        self._count_slots(m, moves)
        return m

    def _count_slots(self, m: Module, moves: Value) -> None:
        """Drive `read` and `write` with all slots of the sweep, after the pulse `moves`."""
        read = self.read
        write = Signal.like(self.write)
        is_moving = Signal()
        movers = self._config.relax_movers
        mover_bits, lane_bits = exact_log2(movers), exact_log2(self._config.relax_lanes)
        body, peeks = read.slot[lane_bits:], self.takes & self.order.kind.READ_SLOTS
        ends_body = read.slot[mover_bits:lane_bits].all()
        is_last = ends_body & (body == self.sweep.last_body[: len(body)])
        advances = is_moving & self.turn[-1]
        writes, ends = (delay_pulse(m, x, self._latency) for x in (advances, advances & is_last))
        m.d.comb += [read.valid.eq(is_moving | self.peeks), write.valid.eq(writes[-1 - _HOPS])]
        m.d.comb += self.write.eq(add_delays(m, write, _HOPS, keep=1)[-1])
        m.d.sync += [self.peeks.eq(peeks), self.has_moved.eq(ends[-1])]
        with m.If(is_moving):
            m.d.sync += self.turn.eq(Cat(self.turn[-1], self.turn))
        with m.If(advances):
            m.d.sync += [read.slot.eq(read.slot + movers), is_moving.eq(~is_last)]
        with m.If(write.valid):
            m.d.sync += write.slot.eq(write.slot + movers)
        with m.If(peeks):
            m.d.sync += read.slot.eq(view_record(relax_records.SLOT, self.order.record).slot)
        with m.If(self.starts):
            m.d.sync += [read.slot.eq(0), write.slot.eq(0)]
        with m.If(moves):
            m.d.sync += is_moving.eq(1)
