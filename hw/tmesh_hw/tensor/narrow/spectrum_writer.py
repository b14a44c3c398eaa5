"""Rounds the serial eigensolver's results, and finds their entropy."""

from typing import Any

from amaranth import Module, Mux, Signal
from amaranth.lib import stream, wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH, Notes
from tmesh.core.tensor.golden.entropy import SUM_FRACTION
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.dataflow import HeldDataflow
from tmesh_hw.numbers.rounding import round_at_once
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.jacobi_lane import FORMAT
from tmesh_hw.tensor.narrow.bursts import register
from tmesh_hw.tensor.shared.entropy import TERM_LATENCY, compute_term


class NarrowSpectrumWriter(wiring.Component):
    """Gives the bits of a `SpectrumWriter`. Each number waits at `i` until it is dealt with.

    Members
    -------
    values: whether to send the eigenvalues
    i: stream of `SOLVED`. o: stream of the rounded numbers.
    notes: pulses of each result's notes, after its numbers
    """

    def __init__(self) -> None:
        super().__init__(
            {
                "values": In(1),
                "i": In(stream.Signature(SOLVED)),
                "o": Out(stream.Signature(NUMBER)),
                "notes": Out(pulses(QUAD)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m, solved = Module(), self.i.payload
        flow = HeldDataflow(m, platform, "entropy")
        term = Signal(SUM_FRACTION + 2)
        flow.leave(TERM_LATENCY, [(term, compute_term(flow, *flow.enter(solved.number)))])
        rounded = register(m, round_at_once(solved.number, FORMAT.fraction - FRACTION))
        number, clips = saturate(rounded, WIDTH)

        is_value = register(m, solved.place < 4)
        waited = Signal(range(TERM_LATENCY + 1))
        is_done = Signal()
        is_sent = self.values | ~is_value
        m.d.comb += [
            self.o.payload.eq(number),
            self.o.valid.eq(is_done & is_sent),
            self.i.ready.eq(is_done & (self.o.ready | ~is_sent)),
        ]
        with m.If(self.i.valid & ~is_done):
            m.d.sync += waited.eq(waited + 1)
            m.d.sync += is_done.eq(waited == Mux(is_value, TERM_LATENCY, 1))

        total = Signal.like(term)
        notes = self.notes.payload
        m.d.sync += self.notes.valid.eq(self.i.ready & solved.last)
        with m.If(self.i.ready):
            m.d.sync += [waited.eq(0), is_done.eq(0)]
        saturated = Signal()
        with m.If(self.i.ready & is_value):
            m.d.sync += [total.eq(total + term), saturated.eq(saturated | solved.saturated | clips)]
        with m.If(self.notes.valid):
            m.d.sync += [total.eq(0), saturated.eq(0)]
        m.d.comb += [
            notes[Notes.ENTROPY].eq(round_at_once(total, SUM_FRACTION - FRACTION)),
            notes[Notes.SATURATED].eq(saturated),
        ]
        return m
