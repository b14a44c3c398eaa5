"""The unit that executes the commands of RELAX."""

import dataclasses
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.config import CoreConfig
from tmesh.core.isa import relax_records
from tmesh.core.isa.commands import RELAXATION
from tmesh.support.errors import InvalidInput
from tmesh_hw.blocks import Queue, StreamRegister
from tmesh_hw.blocks.deep_memory import DeepMemory
from tmesh_hw.geometry.formats import kind_layout
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.relax.body_table import BodyTable
from tmesh_hw.relax.formats import POSE, SWEEP, assign, struct, view_record
from tmesh_hw.relax.link_pipeline import LinkPipeline
from tmesh_hw.relax.link_scheduler import LinkScheduler
from tmesh_hw.relax.mover import Mover
from tmesh_hw.relax.row_feed import RowFeed
from tmesh_hw.relax.slot_memory import SlotMemory
from tmesh_hw.relax.slot_numbers import count_lanes, to_body, to_lane
from tmesh_hw.vendor import vendor_of

#: A record with its command.
ORDER = struct(
    kind=kind_layout(RELAXATION),
    record=max(relax_records.count_bits(each.spec.packed_record) for each in RELAXATION),
)

#: The depth of the queue of losses, and how many may be owed when a further link begins.
_LOSSES, _MAX_OWED = 64, 44


@dataclasses.dataclass(frozen=True)
class _Parts:
    """The unit's submodules."""

    entry: StreamRegister
    bodies: BodyTable
    scheduler: LinkScheduler
    feed: RowFeed
    slots: SlotMemory
    pipeline: LinkPipeline
    mover: Mover
    losses: Queue


class RelaxUnit(wiring.Component):
    """Executes records of `isa.commands.RELAXATION` in order, like `golden.relax_unit.RelaxModel`.

    A sweep has two phases. First all links pass through `LinkPipeline`, and add their forces to the
    momenta. Once the last has arrived, all slots pass through `Mover`. The next record waits until
    the last slot is stored, so no body is read before its update.

    Parameters
    ----------
    config: the core configuration, which has the lanes and capacities.

    Members
    -------
    i: stream of `ORDER`; the caller has checked the addresses
    o: stream of result records, padded with zeros

    Timing
    ------
    In a pass of n lanes, a sweep takes max(rows, n, 8) cycles for each link, n for each body, and
    about 140 more.
    """

    def __init__(self, *, config: CoreConfig) -> None:
        if not config.relax_lanes:
            raise InvalidInput("config must have relax_lanes, not 0")
        self.config = config
        super().__init__({"i": In(stream.Signature(ORDER)), "o": Out(stream.Signature(POSE.size))})

    def elaborate(self, platform: Any) -> Module:
        m, config = Module(), self.config
        parts = _Parts(
            entry=StreamRegister(ORDER),
            bodies=BodyTable(bodies=config.relax_bodies),
            scheduler=LinkScheduler(config=config),
            feed=RowFeed(config=config),
            slots=SlotMemory(config=config),
            pipeline=LinkPipeline(config=config),
            mover=Mover(),
            losses=Queue(relax_records.LOSS["loss"].width, depth=_LOSSES),
        )
        for name, part in vars(parts).items():
            m.submodules[name] = part
        wiring.connect(m, wiring.flipped(self.i), parts.entry.i)
        # The record stays in `entry` until it has run.
        given, sweep = view_record(relax_records.SWEEP, parts.entry.o.payload.record), Signal(SWEEP)
        measures, last_lane = Signal(), Signal.like(sweep.hypothesis)
        m.d.comb += last_lane.eq(count_lanes(config, given) - 1)
        m.d.sync += [
            sweep.eq(given),
            sweep.hypothesis.eq(given.hypothesis & ~last_lane),
            sweep.last_slot.eq(given.last_slot | last_lane),
            measures.eq(parts.entry.o.payload.kind.READ_LOSSES),
        ]
        self._connect_links(m, platform, parts, sweep, measures)
        is_paid = self._queue_losses(m, parts, sweep, measures)
        moves, saturated = Signal(), Signal(config.relax_lanes)
        has_moved = self._move_bodies(m, parts, sweep, moves, saturated)
        self._control(m, parts, moves, has_moved, is_paid, saturated)
        return m

    def _connect_links(
        self, m: Module, platform: Any, parts: _Parts, sweep: Any, measures: Value
    ) -> None:
        """Pass the scheduler's links to the pipeline, and its orders to the memory of rows."""
        scheduler, feed, pipeline, slots = parts.scheduler, parts.feed, parts.pipeline, parts.slots
        lag, bodies = pipeline.row_lag - feed.latency, parts.bodies
        shift_lag = 1 + lag + DeepMemory.latency - bodies.shift_latency
        m.d.comb += [
            *(part.sweep.eq(sweep) for part in (scheduler, feed, pipeline)),
            *(part.issues.eq(scheduler.issues) for part in (bodies, pipeline)),
            bodies.ends.eq(scheduler.link.ends),
            feed.rewinds.eq(scheduler.starts),
            feed.i.eq(add_delays(m, scheduler.order, lag)[-1]),
            feed.lever_shifts.eq(vendor_of(platform).long_delay(m, bodies.lever_shifts, shift_lag)),
            pipeline.link.eq(scheduler.link),
            pipeline.lever_shifts.eq(bodies.lever_shifts),
            pipeline.ends_link.eq(scheduler.order.last),
            *(getattr(pipeline, n).eq(getattr(feed, n)) for n in ("row", "noise", "levers")),
            *(getattr(pipeline, n).eq(getattr(slots, n)) for n in ("ends", "biases")),
            *(getattr(slots, n).eq(getattr(pipeline, n)) for n in ("pair", "push", "forces")),
        ]
        with m.If(measures):
            m.d.comb += slots.push.feels.eq(0)

    def _queue_losses(self, m: Module, parts: _Parts, sweep: Any, measures: Value) -> Value:
        """Queue the losses of READ_LOSSES; return a bit that is high once all have been taken."""
        losses, loss, scheduler = parts.losses, parts.pipeline.loss, parts.scheduler
        owed, may_issue, is_paid = Signal(range(_LOSSES)), Signal(), Signal()
        promised = Mux(scheduler.issues & measures, count_lanes(self.config, sweep), 0)
        m.d.sync += [
            owed.eq(owed + promised - (losses.o.valid & losses.o.ready)),
            may_issue.eq(owed <= _MAX_OWED),
            is_paid.eq(owed == 0),
        ]
        m.d.comb += [
            losses.i.payload.eq(loss.value),
            losses.i.valid.eq(loss.valid & measures),
            scheduler.may_issue.eq(may_issue),
        ]
        return is_paid

    def _move_bodies(
        self, m: Module, parts: _Parts, sweep: Any, moves: Value, saturated: Value
    ) -> Value:
        """Update all slots after the pulse `moves`; return a pulse for the last one's write.

        The bitmask `saturated` collects the lanes that overflow in either phase of the sweep.
        """
        config, slots, mover = self.config, parts.slots, parts.mover
        source, target = (Signal(range(config.relax_slots), name=n) for n in ("source", "target"))
        is_reading, is_last = Signal(), source == sweep.last_slot
        with m.If(is_reading):
            m.d.sync += [source.eq(source + 1), is_reading.eq(~is_last)]
            m.d.comb += slots.read.eq(Cat(source, 1))
        m.d.comb += [
            parts.bodies.address.eq(to_body(config, sweep, source)),
            *assign(mover.i, slots.state),
            mover.i.body.eq(parts.bodies.body),
            mover.i.sweep.eq(sweep),
        ]
        *_, is_writing, was_writing = delay_pulse(
            m, is_reading, slots.read_latency + mover.latency + 1
        )
        is_silenced = delay_pulse(m, slots.state.silenced, mover.latency)[-1]
        with m.If(is_writing):
            m.d.sync += target.eq(target + 1)
            m.d.comb += [
                slots.write.slot.eq(target),
                *assign(slots.write.state, mover.o),
                slots.write.state.silenced.eq(is_silenced),
                slots.write.valid.eq(1),
            ]
        with m.If(moves):
            m.d.sync += [source.eq(0), target.eq(0), is_reading.eq(1)]

        pushed = add_delays(m, parts.pipeline.lane, slots.push_latency, reset_less=True)[-1]
        lane = Mux(is_writing, to_lane(config, sweep, target), pushed)
        overflows = Mux(is_writing, mover.o.saturated, slots.overflow)
        m.d.sync += saturated.eq(Mux(parts.scheduler.starts, 0, saturated | overflows << lane))
        return was_writing & ~is_writing

    def _store(self, m: Module, parts: _Parts) -> None:
        """Write the record in `entry` to the memory that its command names, if any."""
        kind, bits = parts.entry.o.payload.kind, parts.entry.o.payload.record
        for port, record, chosen in (
            (parts.bodies.write, relax_records.BODY, kind.WRITE_BODIES),
            (parts.scheduler.write, relax_records.LINK, kind.WRITE_BODY_LINKS),
            (parts.feed.write, relax_records.ROW, kind.WRITE_ROWS),
        ):
            fields = view_record(record, bits)
            m.d.comb += [port.address.eq(fields[next(iter(record))]), *assign(port.value, fields)]
            m.d.comb += port.valid.eq(parts.entry.o.valid & chosen)
        start, write = view_record(relax_records.START, bits), parts.slots.write
        with m.If(parts.entry.o.valid & kind.WRITE_SLOTS):
            m.d.comb += [write.slot.eq(start.slot), write.valid.eq(1)]
            m.d.comb += [*assign(write.state.pose, start), write.state.silenced.eq(start.silenced)]

    def _control(
        self,
        m: Module,
        parts: _Parts,
        moves: Value,
        has_moved: Value,
        is_paid: Value,
        saturated: Value,
    ) -> None:
        """Add the FSM that runs one record after another."""
        entry, slots, losses = parts.entry.o, parts.slots, parts.losses.o
        kind, result = entry.payload.kind, Signal.like(self.o.payload, reset_less=True)
        reads, starts = Signal(), Signal()
        has_read = delay_pulse(m, reads, slots.read_latency)[-1]
        has_pushed = delay_pulse(m, parts.pipeline.finishes, slots.push_latency)[-1]
        self._store(m, parts)
        m.d.sync += [reads.eq(0), starts.eq(0)]
        m.d.comb += [parts.scheduler.starts.eq(starts), self.o.payload.eq(result)]
        with m.If(reads):
            slot = view_record(relax_records.SLOT, entry.payload.record).slot
            m.d.comb += [slots.read.slot.eq(slot), slots.read.valid.eq(1)]

        def answer(value: Value) -> None:
            m.d.sync += [result.eq(value), self.o.valid.eq(1)]

        with m.If(self.o.ready):
            m.d.sync += self.o.valid.eq(0)
        m.d.comb += losses.ready.eq(~self.o.valid)
        with m.If(losses.valid & losses.ready):
            answer(losses.payload)
        with m.FSM():
            with m.State("IDLE"), m.If(entry.valid):
                with m.If(kind.READ_SLOTS):
                    m.d.sync += reads.eq(1)
                    m.next = "READ"
                with m.Elif(kind.RELAX | kind.READ_LOSSES):
                    m.d.sync += starts.eq(1)
                    m.next = "LINKS"
                with m.Else():
                    m.d.comb += entry.ready.eq(1)
            with m.State("READ"), m.If(has_read):
                answer(slots.state.pose)
                m.next = "ANSWER"
            with m.State("LINKS"), m.If(has_pushed):
                m.d.comb += moves.eq(kind.RELAX)
                m.next = "BODIES"
                with m.If(kind.READ_LOSSES):
                    m.next = "ANSWER"
            with m.State("BODIES"), m.If(has_moved):
                answer(saturated)
                m.next = "ANSWER"
            with m.State("ANSWER"), m.If(is_paid & ~self.o.valid):
                m.d.comb += entry.ready.eq(1)
                m.next = "IDLE"
