"""The Kronecker product K = a ⊗ b on one multiplier, which also scales the tiles that pass it."""

import itertools
from typing import Any

from amaranth import Array, Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, PACKED, TILE_ORDER, WIDTH
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh_hw.layouts import struct
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.rounding import exceeds, round_at_once
from tmesh_hw.tensor.formats import NUMBER, QUAD
from tmesh_hw.tensor.narrow.bursts import (
    LEAD,
    PAIR_LATENCY,
    SLOTS,
    add_pairs,
    bursts,
    mark_slots,
    register,
)
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import MULTIPLY_LATENCY, vendor_of

#: What a burst holds, one-hot. The class `NarrowKronecker` describes each form.
FORM = struct(qubits=1, line_and_qubit=1, rows=1, matrix=1, tile=1, line=1)

#: The place in a packed matrix of each slot. The last four slots are two pairs for `add_pairs`.
X_ORDER = (*range(12), 12, 14, 15, 13)

#: A number of X. If an imaginary part `is_edge`, its conjugate's is its bitwise complement.
ENTRY = struct(value=NUMBER, is_edge=1)

#: The slots that hold the real and the imaginary parts of a product of `rows`.
ROW_SLOTS = (0, 3, 4, 7, 8, 11, 12, 15)

#: The places in a and b of each slot's factors: for two qubits, and for two rows.
_QUBIT_FACTORS = (
    *((0, 0), (0, 1), (1, 0), (1, 1)),  # the diagonal
    *((0, 2), (0, 3), (1, 2), (1, 3)),  # a's diagonal times b₀₁
    *((2, 0), (3, 0), (2, 1), (3, 1)),  # a₀₁ times b's diagonal
    *((2, 2), (3, 3), (3, 2), (2, 3)),  # a₀₁ b₀₁ and a₀₁ b₀₁*
)
_ROW_FACTORS = tuple(
    (i + p, j + q)
    for i, j in itertools.product((0, 2), repeat=2)
    for p, q in ((0, 0), (1, 1), (0, 1), (1, 0))
)

#: A matrix passes through the registers of a. Those of b then scale it by 0, ½, 1 or 2.
_SCALES = 0, 1 << FRACTION - 2, 1 << FRACTION - 1, 1 << FRACTION
_MATRIX_SCALES = [2] * SLOTS
_TILE_SCALES = [3] * 4 + [2] * 8 + [1] * 4
_LINE_SCALES = [
    scale if row == 0 else 0
    for scale, (row, _) in zip(_TILE_SCALES, itertools.chain(*TILE_ORDER), strict=True)
]

#: The cycles in which slot 0 has its factors, its product, and its rounded sum.
_CHOSEN = LEAD + 3
_MULTIPLIED = _CHOSEN + MULTIPLY_LATENCY
_ROUNDED = _MULTIPLIED + PAIR_LATENCY + 1


class NarrowKronecker(wiring.Component):
    """Turns the operands of each burst into the Hermitian matrix X, one number in each slot.

    ==============  ==========================  ==============================================
    form            slots of `i`                slots of `o`
    ==============  ==========================  ==============================================
    qubits          a₀, b₀, a₁, b₁, … b₃        a ⊗ b in Q(1,17), in the order of `X_ORDER`
    line_and_qubit  the same, for a tile's row  the same, after halving a₂ and a₃
    rows            the same, for two rows      their product in Q(2,16), in the `ROW_SLOTS`
    matrix          16 numbers by `X_ORDER`     the same numbers
    tile            the same, of a tile         the matrix of `golden.joint.load_tiles`
    line            the same                    likewise, with zeros for all rows but the first
    ==============  ==========================  ==============================================

    Members
    -------
    form: see `FORM`. It must not change while a burst is in flight.
    i: bursts of numbers. o: bursts of `ENTRY`.
    a: the first operand, from the slot 7 to the slot 15 of `i`

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.kronecker`.
    """

    latency = _ROUNDED + 1 - LEAD

    def __init__(self) -> None:
        super().__init__(
            {"form": In(FORM), "i": In(bursts(NUMBER)), "o": Out(bursts(ENTRY)), "a": Out(QUAD)}
        )

    def elaborate(self, platform: Any) -> Module:
        m, form = Module(), self.form
        times = Timetable(m, self.i.starts, _ROUNDED + SLOTS)
        joins = form.qubits | form.line_and_qubit
        a, b = self._store_factors(m, times, is_matrix=~joins & ~form.rows)
        scaled = (form.matrix, _MATRIX_SCALES), (form.tile, _TILE_SCALES), (form.line, _LINE_SCALES)
        factors = [(joins, _QUBIT_FACTORS), (form.rows, _ROW_FACTORS)]
        for is_on, table in scaled:
            factors.append((is_on, tuple((n % 4, k) for n, k in enumerate(table))))
        places = times.spell(
            _CHOSEN, *((is_on, [left + 4 * right for left, right in x]) for is_on, x in factors)
        )
        product = vendor_of(platform).name_stages("k").multiply(m, a[places[:2]], b[places[2:]])

        all_pairs = form.rows, mark_slots(range(0, SLOTS, 2))
        begins = times.spell(_MULTIPLIED, all_pairs, (~form.matrix, mark_slots([12, 14])))
        total = add_pairs(m, platform, product, begins, sum_first=False)
        rounded = round_at_once(Mux(form.rows, total, total.shift_left(1)), FRACTION)
        self._clip_numbers(m, times, register(m, rounded), joins)
        m.d.comb += [self.o.starts.eq(times[self.latency]), self.a.eq(Cat(a))]
        return m

    def _store_factors(self, m: Module, times: Timetable, is_matrix: Value) -> list[Array]:
        """Return the registers of a and of b."""
        halves = times.spell(LEAD, (self.form.line_and_qubit, mark_slots([4, 6])))
        entering = Signal(NUMBER)
        m.d.comb += entering.eq(Mux(halves, round_at_once(self.i.number, 1), self.i.number))
        a, b = (
            Array(Signal(NUMBER, name=f"{name}{n}", reset_less=True) for n in range(4))
            for name in "ab"
        )
        for place, scale in enumerate(_SCALES):
            passing = is_matrix, mark_slots(range(place, SLOTS, 4))
            with m.If(times.spell(LEAD, passing, (~is_matrix, mark_slots([2 * place])))):
                m.d.sync += a[place].eq(entering)
            with m.If(times[LEAD + 2 * place + 1]):
                m.d.sync += b[place].eq(self.i.number)
            with m.If(is_matrix):
                m.d.sync += b[place].eq(scale)
        return [a, b]

    def _clip_numbers(self, m: Module, times: Timetable, rounded: Value, joins: Value) -> None:
        """Drive `o` with the `rounded` numbers.

        Clipping is not symmetric, and a product is negated before its conjugate is clipped.
        """
        number, is_far = saturate(rounded, WIDTH, SLACK)
        clips = exceeds(rounded, WIDTH)
        lowest = -1 << WIDTH - 1
        is_imaginary = times.spell(_ROUNDED, (1, [PACKED[4][place][2] for place in X_ORDER]))
        is_edge = (rounded == lowest) | (clips & (joins | rounded[-1]))
        entry = Signal(ENTRY)
        m.d.comb += [
            entry.value.eq(number),
            entry.is_edge.eq(is_imaginary & is_edge),
            self.o.number.eq(register(m, entry)),
        ]
        has_slack = times.spell(_ROUNDED, (~self.form.rows, [1] * SLOTS))
        is_strict = times.spell(_ROUNDED, (self.form.rows, mark_slots(ROW_SLOTS)))
        is_far |= is_imaginary & joins & (rounded == lowest - SLACK)
        m.d.sync += self.o.saturated.eq((has_slack & is_far) | (is_strict & clips))
