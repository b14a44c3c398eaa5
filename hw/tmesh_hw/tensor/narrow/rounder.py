"""Rounds the exact results of the MAC or of the partial trace, and scales them to a tile."""

from typing import Any

from amaranth import Module, Mux, Signal, Value
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.tensor.commands import FRACTION, PACKED, WIDTH
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.pipeline import delay_pulse
from tmesh_hw.numbers.rounding import exceeds, round_at_once
from tmesh_hw.tensor.formats import NUMBER
from tmesh_hw.tensor.narrow.bursts import (
    LEAD,
    PAIR_LATENCY,
    add_pairs,
    bursts,
    mark_slots,
    register,
)
from tmesh_hw.tensor.narrow.mac import Y_SLOTS
from tmesh_hw.tensor.narrow.partial_trace import TRACE_NUMBER
from tmesh_hw.tensor.timetable import Timetable

#: A tile needs the sums and differences of Y₁₂ and Y₀₃. So from the slot of Re Y₁₂ on, the numbers
#: of these slots follow each other, as two pairs for `add_pairs`.
_PAIRED = 25, 21, 22, 26

#: The place in a packed matrix of each slot of `o` that has a number of all of Y.
WHOLE_PLACES = {
    **{slot: PACKED[4].index(entry) for slot, entry in Y_SLOTS.items() if slot not in _PAIRED},
    **{slot: PACKED[4].index(Y_SLOTS[own]) for slot, own in enumerate(_PAIRED, _PAIRED[0])},
}

#: The cycles in which slot 0 is rounded, halved, paired, and summed.
_ROUNDED = LEAD + 1
_HALVED = _ROUNDED + 2
_CHOSEN = _HALVED + 1
_SUMMED = _CHOSEN + PAIR_LATENCY


class NarrowRounder(wiring.Component):
    """Drops 16 fraction bits of each number, with halves rounded to even, and clips it.

    Members
    -------
    is_whole: `i` has both products of a `NarrowMac`, instead of the eight numbers of two traces
    is_tile: Y then becomes a tile, as in `tmesh.core.tensor.golden.joint.store_tiles`. Neither bit
       may change while a burst is in flight.
    i: bursts of exact numbers. o: bursts of the traces, or of the numbers at `WHOLE_PLACES`.
    """

    latency = _SUMMED + 1 - LEAD

    def __init__(self) -> None:
        super().__init__(
            {
                "is_whole": In(1),
                "is_tile": In(1),
                "i": In(bursts(TRACE_NUMBER)),
                "o": Out(bursts(NUMBER)),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = Timetable(m, self.i.starts, _SUMMED + max(WHOLE_PLACES))
        rounded = register(m, round_at_once(self.i.number, FRACTION))
        number, is_far = saturate(rounded, WIDTH, SLACK)
        slots = (self.is_whole, mark_slots(Y_SLOTS)), (~self.is_whole, [1] * 8)
        clips = times.spell(_ROUNDED, *slots) & Mux(self.is_tile, is_far, exceeds(rounded, WIDTH))
        clips |= delay_pulse(m, self.i.saturated, _ROUNDED - LEAD)[-1]

        result, overflows = saturate(self._scale(m, platform, times, register(m, number)), WIDTH)
        overflows &= times.spell(_SUMMED + _PAIRED[0], (self.is_tile, [1] * len(_PAIRED)))
        m.d.sync += self.o.saturated.eq(delay_pulse(m, clips, _SUMMED - _ROUNDED)[-1] | overflows)
        m.d.comb += [self.o.starts.eq(times[self.latency]), self.o.number.eq(register(m, result))]
        return m

    def _scale(self, m: Module, platform: Any, times: Timetable, number: Value) -> Value:
        """Bring the `_PAIRED` slots together. For a tile, add them up, and halve the diagonal."""
        diagonal = mark_slots(slot for slot, (i, j, _) in Y_SLOTS.items() if i == j)
        halves = times.spell(_HALVED - 1, (self.is_tile, diagonal))
        halved = Signal(NUMBER, reset_less=True)
        m.d.sync += halved.eq(Mux(halves, round_at_once(number, 1), number))
        options = [halved, *(times.hold(_HALVED + slot, halved) for slot in _PAIRED[1:])]
        chosen = register(m, times.choose(_HALVED + _PAIRED[0], range(4), options))
        begins = times.spell(_CHOSEN + _PAIRED[0], (self.is_tile, mark_slots([0, 2])))
        return add_pairs(m, platform, chosen, begins, sum_first=False)
