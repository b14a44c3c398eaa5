"""The von Neumann entropy of the eigensolver's results, and their packing into quads."""

import functools
import operator
from typing import Any

from amaranth import Array, C, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, WIDTH, Notes
from tmesh.core.tensor.golden import entropy
from tmesh.core.tensor.golden.entropy import (
    FACTOR,
    LOG_FRACTION,
    MANTISSA,
    PLACE_BITS,
    SEGMENT_BITS,
    SUM_FRACTION,
)
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import round_shift
from tmesh_hw.numbers.dataflow import Dataflow, Tap
from tmesh_hw.numbers.leading_zeros import count_leading_zeros
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.arithmetic import clip_number, round_even, shift_by
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.jacobi import SOLVED
from tmesh_hw.tensor.jacobi_lane import FORMAT

#: The cycles from an eigenvalue to its term of the entropy.
_TERM = 18


class SpectrumWriter(wiring.Component):
    """Rounds the numbers of `TensorJacobi` into quads, and adds the notes with their entropy.

    Parameters
    ----------
    spares_multiplier: whether the smaller of its two products is built of LUTs.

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

    latency = _TERM + 1

    def __init__(self, *, spares_multiplier: bool = False) -> None:
        self._spares_multiplier = spares_multiplier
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
            (term, _compute_term(flow, flow.register(unrounded), self._spares_multiplier)),
            (number, rounded),
            (solved.place, place),
            (is_value, flow.stage(lambda place: place < 4, place)),
            (solved.last, last),
            (solved.saturated, flow.stage(operator.or_, saturated, clipped)),
        ]
        flow.leave(_TERM, outputs)
        arrives = delay_pulse(m, self.i.valid, _TERM)[-1]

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


def _compute_term(flow: Dataflow, value: Tap, spares_multiplier: bool) -> Tap:
    """Return −λ ln λ for the eigenvalue λ = `value`, as `entropy.terms` does."""
    fraction = FORMAT.fraction

    def cut(tap: Tap, high: int, bits: int) -> Tap:
        return flow.wire(lambda x: x[high - bits : high], tap)

    # The term is 0 for λ ≤ 0 as for λ ≥ 1. Otherwise λ = (1 + mantissa) · 2^−shift.
    is_inside = flow.stage(lambda x: ~x[fraction:].any() & x[:fraction].any(), value)
    shift = flow.stage(lambda x: count_leading_zeros(Cat(x[:fraction], C(0, 1)))[1], value)
    mantissa = shift_by(flow, cut(value, fraction, fraction), shift, fraction, left=True)
    segment = cut(mantissa, fraction, SEGMENT_BITS)
    start, rise = (_look_up(flow, table, segment) for table in entropy.logarithms())
    place = cut(mantissa, fraction - SEGMENT_BITS, PLACE_BITS)
    if spares_multiplier:
        above = flow.multiply_in_luts(flow.wire(lambda x: Cat(x, 0).as_signed(), rise), place)
    else:
        above = flow.multiply(rise, place)
    base = flow.stage(operator.sub, _look_up(flow, entropy.doublings(FRACTION), shift), start)
    log = flow.stage(lambda base, above: base - above[PLACE_BITS:], base, above)
    factor = flow.wire(lambda x: Cat(x, C(1, 1)), cut(mantissa, fraction, MANTISSA))
    product = flow.multiply(factor, cut(log, LOG_FRACTION + 4, FACTOR + 4))

    def keep_inside(product: Value, is_inside: Value) -> Value:
        return Mux(is_inside, product[MANTISSA + FACTOR - SUM_FRACTION :], 0)

    scaled = flow.stage(keep_inside, product, is_inside)
    return shift_by(flow, scaled, shift, len(scaled.value), left=False)


def _look_up(flow: Dataflow, table: list[int], index: Tap) -> Tap:
    """Return ``table[index]`` after two stages: a LUT for each 16 entries, then their choice."""

    def read_page(page: list[int], n: Value) -> Value:
        bits = range(max(table).bit_length())
        columns = (sum((entry >> bit & 1) << k for k, entry in enumerate(page)) for bit in bits)
        return Cat(C(column, 16).bit_select(n[:4], 1) for column in columns)

    starts = range(0, len(table), 16)
    pages = [flow.stage(functools.partial(read_page, table[k : k + 16]), index) for k in starts]
    return flow.stage(lambda n, *pages: Array(pages)[n], flow.wire(lambda n: n[4:], index), *pages)
