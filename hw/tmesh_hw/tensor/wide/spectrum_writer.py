"""Packs the eigensolver's results into quads, with their entropy."""

import operator
from typing import Any

from amaranth import Cat, Module, Mux, Signal
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH, Notes
from tmesh.core.tensor.golden.entropy import (
    SUM_FRACTION,
)
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.dataflow import Dataflow
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.arithmetic import clip_number, round_even
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.jacobi_lane import FORMAT
from tmesh_hw.tensor.shared.entropy import TERM_LATENCY, compute_term


class SpectrumWriter(wiring.Component):
    """Rounds the numbers of `TensorJacobi` into quads, and adds the notes with their entropy.

    Members
    -------
    values: whether to send the quad of the eigenvalues
    i: pulses of `SOLVED`. o: pulses of quads.

    Timing
    ------
    A quad follows its last number by 19 cycles, and the notes come a cycle after the last quad.

    Numerics
    --------
    The entropy −Σ λ ln λ has the bits of `tmesh.core.tensor.golden.entropy.entropy`. It is computed
    before the eigenvalues are rounded to Q(2,16), half to even. An eigenvalue that rounds to 2
    clips, and counts as saturated.

    Resources
    ---------
    On an ECP5: 2 multipliers, 760 LUTs and 800 flip-flops.
    """

    latency = TERM_LATENCY + 1

    def __init__(self) -> None:
        super().__init__({"values": In(1), "i": In(pulses(SOLVED)), "o": Out(pulses(QUAD))})

    def elaborate(self, platform: Any) -> Module:
        m, i = Module(), self.i.payload
        flow, solved = Dataflow(m, platform, "entropy"), Signal(SOLVED)
        unrounded, place, last, saturated = flow.enter(i.number, i.place, i.last, i.saturated)
        rounded, clipped = clip_number(
            flow, round_even(flow, unrounded, FORMAT.fraction - FRACTION)
        )
        term, number, is_value = Signal(SUM_FRACTION + 2), Signal(NUMBER), Signal()
        outputs = [
            (term, compute_term(flow, flow.register(unrounded))),
            (number, rounded),
            (solved.place, place),
            (is_value, flow.stage(lambda place: place < 4, place)),
            (solved.last, last),
            (solved.saturated, flow.stage(operator.or_, saturated, clipped)),
        ]
        flow.leave(TERM_LATENCY, outputs)
        arrives = delay_pulse(m, self.i.valid, TERM_LATENCY)[-1]

        total, notes = Signal.like(term), Signal(QUAD)
        flag, quad, ends = Signal(), Signal(QUAD.size, reset_less=True), Signal()
        sends_notes = add_delays(m, ends, 1)[-1]
        with m.If(arrives & is_value):
            m.d.sync += [total.eq(total + term), flag.eq(flag | solved.saturated)]
        with m.If(ends):
            m.d.sync += [total.eq(0), flag.eq(0)]
        is_complete = arrives & solved.place[:2].all() & (self.values | ~is_value)
        m.d.sync += [
            quad.eq(Cat(quad[WIDTH:], number)),
            ends.eq(arrives & solved.last),
            notes[Notes.ENTROPY].eq(round_shift(total, SUM_FRACTION - FRACTION)),
            notes[Notes.SATURATED].eq(flag),
            self.o.valid.eq(is_complete | ends),
        ]
        m.d.comb += self.o.payload.eq(Mux(sends_notes, notes, quad))
        return m
