"""Turns the pipeline's results into the rows of a tile."""

import operator
from collections.abc import Iterator
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import TILE_ORDER, WIDTH
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import QUAD, RESULT_QUAD
from tmesh_hw.tensor.shared.tile_sequencer import MODE
from tmesh_hw.tensor.timetable import copy_bit
from tmesh_hw.tensor.wide.tiles.shuffle import Pick, delay_data, shuffle_quads

#: How the butterfly combines each number of the last quad with the one two places away.
_BUTTERFLY = operator.add, operator.sub, operator.sub, operator.add

#: A row leaves this many quads after the quad of its number. The first column needs the third quad.
_LAG = 2


class TileStorer(wiring.Component):
    """Scales and shuffles the quads of each result, like `golden.joint.store_tiles`.

    ==================  ==========================================================================
    pass                result
    ==================  ==========================================================================
    PAIR, JOIN, MIX     the four rows of the tile whose packed matrix arrives, or its four columns
    TRANSPOSE           the columns of the tile whose numbers arrive in that order
    SPLIT               both quads as they are
    NORMALISE           the second quad as it is, as the first row
    ==================  ==========================================================================

    Parameters
    ----------
    has_gaps: whether a result's fourth quad may be late. The others always follow each other.

    Members
    -------
    mode: see `MODE`. It must not change while a tile is in flight.
    i: a `RESULT_QUAD`. turns: bit n is high in the cycle before `i` has the quad n.
    o: a `RESULT_QUAD`. Each of a tile's flags is a pulse, at the latest beside its last row.
    rows: bit n is high while `o` has the row n. will_end: a tile's last row comes next.
    """

    def __init__(self, *, has_gaps: bool) -> None:
        self._has_gaps = has_gaps
        super().__init__(
            {
                "mode": In(MODE),
                "i": In(RESULT_QUAD),
                "turns": In(4),
                "o": Out(RESULT_QUAD),
                "rows": Out(4),
                "will_end": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        mode = self.mode
        result = delay_data(m, self.i, 1)
        turns = add_delays(m, self.turns, 4)[1:]
        scaled = (self._scale_number(m, result.quad, place, turns[0]) for place in range(4))
        numbers, clips = zip(*(saturate(number, WIDTH) for number in scaled), strict=True)

        # Each quad enters the line in its cycle of `arrivals`, and the last one is pushed on.
        arrivals = turns[-1]
        is_split = copy_bit(m, mode.SPLIT | mode.NORMALISE)
        pushes = delay_pulse(m, Mux(is_split, arrivals[1], arrivals[3]), _LAG)
        line = self._build_line(m, Cat(numbers), turns[-2].any() | pushes[:-1].any())
        whole = Cat(arrivals[_LAG:], pushes[1:]) & (~is_split).replicate(4)
        shuffled = shuffle_quads(m, line, self._list_picks(whole, is_split))

        rows = Mux(mode.SPLIT, pushes[1:], Mux(mode.NORMALISE, pushes[-1], whole))
        saturated, vanished = delay_data(m, Cat(result.saturated, result.vanished), 2)
        flags = Cat(saturated | Cat(clips).any(), vanished) & arrivals.any().replicate(2)
        m.d.comb += [
            self.o.quad.eq(delay_data(m, shuffled, 1)),
            Cat(self.o.saturated, self.o.vanished).eq(add_delays(m, flags, _LAG + 2)[-1]),
            self.rows.eq(add_delays(m, rows, 2)[-1]),
            self.will_end.eq(add_delays(m, pushes[-1], 1)[-1]),
        ]
        return m

    def _scale_number(self, m: Module, quad: Any, place: int, turns: Value) -> Value:
        """Return the number at `place` of each `quad`, scaled and rounded, but not yet clipped."""
        scales = self.mode.PAIR | self.mode.JOIN | self.mode.MIX
        halves = copy_bit(m, turns[0] & scales)
        has_butterfly = copy_bit(m, turns[3] & scales)
        combine = _BUTTERFLY[place]
        number = quad[place]
        rounds_up = halves & number[:2].all()
        carry = rounds_up if combine is operator.add else rounds_up.as_signed()  # 1 or −1
        own = Mux(halves, number.shift_right(1), number)
        other = quad[place ^ 2] & has_butterfly.replicate(WIDTH).as_signed() | carry
        terms = (delay_data(m, term, 1) for term in (own, other))
        return Value.cast(delay_data(m, combine(*terms), 1))

    def _build_line(self, m: Module, quad: Value, will_move: Value) -> list[Any]:
        """Return a delay line of `quad`, which rests in a gap. `will_move` comes a cycle ahead."""
        line = [Signal(QUAD, name="line", reset_less=True) for _ in range(2 * _LAG + 1)]
        for older, newer in zip(line, [quad, *line], strict=False):
            with m.If(copy_bit(m, will_move) if self._has_gaps else 1):
                m.d.sync += older.eq(newer)
        return line

    def _list_picks(self, turns: Value, is_split: Value) -> Iterator[Pick]:
        """Yield the numbers of all rows. Bit n of `turns` announces the row n of a whole tile."""
        transposes = self.mode.transposes
        for place in range(4):
            yield Pick(is_split, _LAG, place, place)
        for n, numbers in enumerate(TILE_ORDER):
            for place, (row, column) in enumerate(numbers):
                yield Pick(turns[row] & ~transposes, _LAG + row - n, place, column)
                yield Pick(turns[column] & transposes, _LAG + column - n, place, row)
