"""Turns the rows of a tile into the operands of the Kronecker product or the MAC."""

import operator
from collections.abc import Iterator
from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import TILE_ORDER, WIDTH
from tmesh.core.tensor.golden import algebra
from tmesh_hw.layouts import pulses
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import add_delays, delay_pulse
from tmesh_hw.tensor.formats import OPERAND_QUAD, QUAD
from tmesh_hw.tensor.shared.tile_sequencer import MODE
from tmesh_hw.tensor.timetable import copy_bit
from tmesh_hw.tensor.wide.tiles.shuffle import Pick, delay_data, shuffle_quads

#: How the butterfly combines each number of the last quad with the one two places away.
_BUTTERFLY = operator.sub, operator.add, operator.add, operator.sub


class TileLoader(wiring.Component):
    """Shuffles and scales the quads that a pass reads, like `golden.joint.load_tiles`.

    ==================  ==========================================================================
    pass                result
    ==================  ==========================================================================
    MIX                 the tile as a packed Hermitian matrix in Q(1,17)
    NORMALISE           the same, with zeros for all rows but the first
    SPLIT, TRANSPOSE    the tile's numbers in that order, but not scaled, so that they stay exact
    JOIN                the line as a packed qubit, and then the new qubit
    PAIR                both qubits as they are
    ==================  ==========================================================================

    Members
    -------
    mode: see `MODE`. It must not change while a tile is in flight.
    i: the quads that were read. starts: a tile's first one is there, and the others follow.
    o: pulses of `OPERAND_QUAD`, `latency` cycles later
    turns: bit n is high in the cycle before `o` has the quad n
    """

    latency = 7

    def __init__(self) -> None:
        super().__init__(
            {
                "mode": In(MODE),
                "i": In(QUAD),
                "starts": In(1),
                "o": Out(pulses(OPERAND_QUAD)),
                "turns": Out(4),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = delay_pulse(m, self.starts, self.latency + 3)
        joins = copy_bit(m, self.mode.PAIR | self.mode.JOIN)
        line = add_delays(m, delay_data(m, self.i, 1), 2, reset_less=True)
        picks = self._list_picks(times[1:], joins)
        shuffled = delay_data(m, shuffle_quads(m, line, picks), 1)

        scaled = Signal(QUAD, reset_less=True)
        clips = Signal(4, reset_less=True)
        for place, number in enumerate(scaled):
            wide = self._scale_number(m, shuffled, place, times[2:])
            m.d.sync += Cat(number, clips[place]).eq(Cat(saturate(wide, WIDTH, algebra.SLACK)))
        m.d.comb += [
            self.turns.eq(times[self.latency - 1 :]),
            self.o.payload.quad.eq(scaled),
            self.o.payload.saturated.eq(clips.any()),
            self.o.payload.is_last.eq(times[-1]),
        ]
        m.d.sync += self.o.valid.eq(self.turns[:2].any() | (self.turns[2:].any() & ~joins))
        return m

    def _list_picks(self, turns: Value, joins: Value) -> Iterator[Pick]:
        """Yield the numbers of all quads. Quad n is picked when the row n + 1 has arrived."""
        for place in range(4):
            yield Pick(joins, 1, place, place)
        for n, numbers in enumerate(TILE_ORDER):
            for place, (row, column) in enumerate(numbers):
                is_wanted = ~joins & ~self.mode.NORMALISE if row else ~joins
                yield Pick(turns[n] & is_wanted, n + 1 - row, column, place)

    def _scale_number(self, m: Module, quad: Any, place: int, turns: Value) -> Value:
        """Return the number at `place` of each `quad`, scaled and rounded, but not yet clipped."""
        mode = self.mode
        has_butterfly = turns[3] & mode.MIX
        doubles = copy_bit(m, turns[0] & (mode.MIX | mode.NORMALISE))
        halves = copy_bit(m, has_butterfly | (turns[0] & mode.JOIN & (place >= 2)))
        # Both terms have one more fraction bit than the result.
        number = quad[place]
        own = Mux(doubles, number.shift_left(2), Mux(halves, number, number.shift_left(1)))
        other = quad[place ^ 2] & copy_bit(m, has_butterfly).replicate(WIDTH).as_signed()
        terms = (delay_data(m, term, 1) for term in (own, other))
        total = delay_data(m, _BUTTERFLY[place](*terms)[: WIDTH + 2].as_signed(), 1)
        rounded = total.shift_right(1) + total[:2].all()
        return Value.cast(delay_data(m, rounded[: WIDTH + 1].as_signed(), 1))
