"""The two ends of the narrow unit: one takes the numbers of each record, and one answers it."""

from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.commands import TENSOR
from tmesh_hw.blocks import StreamRegister
from tmesh_hw.blocks.register_queue import make_queue
from tmesh_hw.layouts import pulses, struct
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.tensor.formats import COMMANDS, NUMBER, OPTIONS, QUAD, order_layout
from tmesh_hw.tensor.narrow.memory import RECORDS

#: A number for the unit.
ORDER = order_layout(NUMBER)

#: The cycles for which all parts must be idle before the command changes, so that the last writes
#: have reached their memories. And the cycles that the new command takes to reach all parts.
_DRAINING = 4
_SETTLING = 6


class NarrowDispatcher(wiring.Component):
    """Takes orders one by one, and tells all parts which command they belong to.

    As in the wide unit's `Dispatcher`, the command and its options change only once all parts are
    idle, so they are static for everything in flight.

    Members
    -------
    i: stream of `ORDER`
    command, options: those of the present orders
    wanted: the address of the next order. accepts: that order may come in the next cycle.
    idle: no part has work
    o: pulses of orders, at most in every other cycle. `quad` has the last four numbers, and `place`
       counts the record's numbers before this one.
    """

    def __init__(self) -> None:
        address = ORDER["address"].shape
        delivery = struct(quad=QUAD, address=address, place=range(16), ends_record=1)
        super().__init__(
            {
                "i": In(stream.Signature(ORDER)),
                "command": Out(COMMANDS),
                "options": Out(OPTIONS),
                "wanted": Out(address),
                "accepts": In(1),
                "idle": In(1),
                "o": Out(pulses(delivery)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.entry = entry = StreamRegister(ORDER)
        wiring.connect(m, wiring.flipped(self.i), entry.i)
        order, takes = entry.o.payload, entry.o.ready
        wanted = Cat(order.command, order.options)
        present = Signal.like(wanted)
        changes = Signal()
        is_settled = Signal()
        is_drained = delay_pulse(m, self.idle & ~self.o.valid, _DRAINING).all()
        with m.If(changes):
            m.d.sync += present.eq(wanted)
        m.d.sync += [
            changes.eq(entry.o.valid & (wanted != present) & is_drained & ~changes),
            is_settled.eq(~delay_pulse(m, changes, _SETTLING).any()),
            self.command.eq(Cat(present[: len(order.command)] == n for n in range(len(TENSOR)))),
            self.options.eq(present[len(order.command) :]),
            self.o.valid.eq(takes),
        ]

        quad = Signal(QUAD, reset_less=True)
        address = Signal.like(order.address, reset_less=True)
        o = self.o.payload
        with m.If(takes):
            m.d.sync += [quad.eq(Cat(quad[1:], order.beat)), address.eq(order.address)]
        m.d.sync += o.ends_record.eq(order.ends_record)
        with m.If(self.o.valid):
            m.d.sync += o.place.eq(Mux(o.ends_record, 0, o.place + 1))
        m.d.comb += [
            takes.eq(entry.o.valid & (wanted == present) & is_settled & self.accepts),
            self.wanted.eq(order.address),
            o.quad.eq(quad),
            o.address.eq(address),
        ]
        return m


class Replier(wiring.Component):
    """Answers each record with a number of result quads, and then with its notes.

    It also counts the records without an answer. So no result lacks room, although the blocks that
    compute it never stall.

    Members
    -------
    quads: the quads before a record's notes. has_notes: whether it has any. Neither may change
       unless `idle`.
    ordered: a pulse for each record that needs an answer; only while `accepts`
    notes: pulses of each record's notes
    asks: a pulse once a record's notes are there, and its quads are wanted
    answered: the number of answered records, modulo `RECORDS`
    i: stream of the numbers of the quads. o: stream of all numbers.
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "quads": In(range(9)),
                "has_notes": In(1),
                "ordered": In(1),
                "accepts": Out(1),
                "idle": Out(1),
                "notes": In(pulses(QUAD)),
                "asks": Out(1),
                "answered": Out(range(RECORDS)),
                "i": In(stream.Signature(NUMBER)),
                "o": Out(stream.Signature(NUMBER)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        m.submodules.notes = notes = make_queue(QUAD, platform, depth=8, needed=RECORDS)
        m.submodules.exit = exit_ = StreamRegister(NUMBER)
        wiring.connect(m, exit_.o, wiring.flipped(self.o))
        sent = Signal(range(4 * 9))
        place, quad = sent[:2], sent[2:]
        # Numbers are two cycles apart, so these flags are in time.
        sends_notes = Signal()
        is_last = Signal()
        m.d.sync += [
            sends_notes.eq(quad == self.quads),
            is_last.eq(place.all() & (quad == self.quads - ~self.has_notes)),
        ]
        sends = exit_.i.valid & exit_.i.ready
        ends = sends & is_last
        m.d.comb += [
            notes.i.payload.eq(self.notes.payload),
            notes.i.valid.eq(self.notes.valid),
            notes.o.ready.eq(ends),
            exit_.i.payload.eq(Mux(sends_notes, Array(notes.o.payload)[place], self.i.payload)),
            exit_.i.valid.eq(Mux(sends_notes, notes.o.valid, self.i.valid)),
            self.i.ready.eq(exit_.i.ready & ~sends_notes),
        ]
        with m.If(sends):
            m.d.sync += sent.eq(Mux(is_last, 0, sent + 1))

        unanswered = Signal(range(RECORDS + 1))
        has_asked = Signal()
        m.d.sync += [
            unanswered.eq(unanswered + self.ordered - ends),
            self.answered.eq(self.answered + ends),
            has_asked.eq(notes.o.valid & ~ends),
            self.asks.eq(notes.o.valid & ~has_asked),
        ]
        m.d.comb += [self.accepts.eq(unanswered != RECORDS), self.idle.eq(unanswered == 0)]
        return m
