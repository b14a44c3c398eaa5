"""Schedules the multipliers that compute L X R† for several sets of 4×4 matrices at once."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import data, stream, wiring
from amaranth.lib.wiring import In, Out


class MacScheduler(wiring.Component):
    """Chooses which matrix entries the multipliers of `EntrywiseMac` compute in each cycle.

    A transaction multiplies three 4×4 matrices L, X and R†. Phase 1 computes T = L X, and phase 2
    the result Y = T R†. Several transactions may be in progress, each with its matrices in a
    separate memory region, called a slot. Phase 2 has priority over phase 1 of a later transaction.
    Each entry of T or Y is an inner product, which is never interrupted. The multipliers form
    groups that work in parallel, each on one inner product at a time.

    Parameters
    ----------
    slots: transactions that may be in progress.
    steps: inner products that each group of multipliers computes in one phase.
    hermitian_steps: that number for phase 2 of a Hermitian result, which needs only the upper
       triangle.
    terms: cycles per inner product.

    Members
    -------
    begin: Input ``{hermitian: 1, valid: 1}``. Starts a transaction; `hermitian` describes Y.
    begins_in: Output. The slot that the next new transaction gets.
    room: Output. A slot is free for a new transaction.
    loaded: Input pulse. All operands of a transaction are now in memory.
    turned: Input pulse. A transaction's T is now in memory.
    next: Output stream. It offers a slot that is ready for phase 2, which starts when the consumer
       accepts the offer.
    phase2: Output. The multipliers compute Y in this cycle, otherwise T.
    term: Output. The number of this cycle within the current inner product.
    at: Output, one ``{step, slot}`` for each of the two phases. It gives the number of the next
       inner product to compute, and its slot.
    tag: Output ``{valid, phase2, slot, step, hermitian, first, last, finish}``. It describes the
       previous cycle's work. Flags mark the `first` and `last` term of an inner product, and the
       `finish` of a phase.
    """

    def __init__(self, *, slots: int, steps: int, hermitian_steps: int, terms: int) -> None:
        self.slots, self.steps, self.terms = slots, steps, terms
        self._hermitian_steps = hermitian_steps
        at = {"step": range(steps), "slot": range(slots)}
        flags = ("valid", "phase2", "hermitian", "first", "last", "finish")
        super().__init__(
            {
                "begin": In(data.StructLayout({"hermitian": 1, "valid": 1})),
                "begins_in": Out(range(slots)),
                "room": Out(1, init=1),
                "loaded": In(1),
                "turned": In(1),
                "next": Out(stream.Signature(range(slots))),
                "phase2": Out(1),
                "term": Out(range(terms)),
                "at": Out(data.ArrayLayout(data.StructLayout(at), 2)),
                "tag": Out(data.StructLayout({**at, **dict.fromkeys(flags, 1)})),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        (step1, slot1), (step2, slot2) = ((at.step, at.slot) for at in self.at)
        running1, running2, waiting2 = Signal(), Signal(), Signal()
        held, hermitian, granted = Signal(), Signal(), Signal()
        last, finish1, finish2 = Signal(), Signal(), Signal()
        last_step1 = step1 == self.steps - 1
        last_step2 = step2 == Mux(hermitian, self._hermitian_steps - 1, self.steps - 1)
        m.d.comb += [
            self.phase2.eq(Mux(self.term == 0, running2, held)),
            last.eq(self.term == self.terms - 1),
            finish1.eq(running1 & ~self.phase2 & last & last_step1),
            finish2.eq(self.phase2 & last & last_step2),
            self.next.valid.eq(waiting2 & ~running2),
            self.next.payload.eq(slot2),
            granted.eq(self.next.valid & self.next.ready),
        ]
        m.d.sync += [
            held.eq(self.phase2),
            slot1.eq(slot1 + finish1),
            slot2.eq(slot2 + finish2),
            self.tag.valid.eq(self.phase2 | running1),
            self.tag.phase2.eq(self.phase2),
            self.tag.slot.eq(Mux(self.phase2, slot2, slot1)),
            self.tag.step.eq(Mux(self.phase2, step2, step1)),
            self.tag.hermitian.eq(hermitian),
            self.tag.first.eq(self.term == 0),
            self.tag.last.eq(last),
            self.tag.finish.eq(last & Mux(self.phase2, last_step2, last_step1)),
        ]
        with m.If(self.phase2 | running1):
            m.d.sync += self.term.eq(Mux(last, 0, self.term + 1))
        with m.If(running1 & ~self.phase2 & last):
            m.d.sync += step1.eq(step1 + 1)
        with m.If(self.phase2 & last):
            m.d.sync += step2.eq(Mux(last_step2, 0, step2 + 1))

        is_hermitian = Signal(self.slots)
        with m.If(self.begin.valid):
            m.d.sync += [
                self.begins_in.eq(self.begins_in + 1),
                is_hermitian.bit_select(self.begins_in, 1).eq(self.begin.hermitian),
            ]
        with m.If(granted):
            m.d.sync += [running2.eq(1), hermitian.eq(is_hermitian.bit_select(slot2, 1))]
        with m.If(finish2):
            m.d.sync += running2.eq(0)

        # Count the transactions in each phase and in total. A register says whether each count
        # differs from its limit.
        for name, more, fewer, differs, limit in (
            ("phase1", self.loaded, finish1, running1, 0),
            ("phase2", self.turned, granted, waiting2, 0),
            ("all", self.begin.valid, finish2, self.room, self.slots),
        ):
            count = Signal(range(self.slots + 1), name=f"transactions_{name}")
            next_count = Signal.like(count, name=f"next_{name}")
            m.d.comb += next_count.eq(count + more - fewer)
            m.d.sync += [count.eq(next_count), differs.eq(next_count != limit)]
        return m
