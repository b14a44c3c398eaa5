"""The division of both partial traces by the full trace, with one shifter and one multiplier."""

from typing import Any

from amaranth import Cat, Module, Mux, Signal, Value, signed
from amaranth.lib import wiring
from amaranth.lib.wiring import In, Out

from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.tensor.commands import FRACTION, WIDTH
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh_hw.numbers import saturate
from tmesh_hw.numbers.dataflow import Dataflow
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
from tmesh_hw.tensor.narrow.partial_trace import TRACE_NUMBER
from tmesh_hw.tensor.shared.division import DividerFormat, multiply_by_reciprocal
from tmesh_hw.tensor.timetable import Timetable
from tmesh_hw.vendor import vendor_of

_FORMAT = DividerFormat(FRACTION)

#: A shifted number keeps its bits from the divisor's lowest one on, and one bit for all below.
_LOWEST = _FORMAT.trace_bits - _FORMAT.divisor_bits

#: The slots that have the trace p, and those that have a Bloch component.
_TRACES = 0, 4
_COMPONENTS = 1, 2, 3, 5, 6, 7

#: The cycles in which slot 0 is summed, shifted, rounded, multiplied, and divided.
_SUMMED = LEAD + PAIR_LATENCY
_SHIFTED = _SUMMED + 2
_ROUNDED = _SHIFTED + 1
_MULTIPLIED = _SHIFTED + WIDTH // 2
_DIVIDED = _MULTIPLIED + 6


class NarrowNormalise(wiring.Component):
    """Divides two packed qubits by their common trace p, like a `TensorNormalise`.

    Each diagonal first becomes its sum p and its difference z. All slots then pass one shifter,
    which brings p into [½, 1). A divider finds two bits of 1/p in each cycle, while the components
    wait for it. At the end, each z becomes a diagonal again::

        i ─ p, z ─ shift ─┬─ round ─ wait ─ multiply ─ ½ ± z ─ o
                          └─ 1/p ──────────────┘

    Members
    -------
    i: bursts of a `NarrowPartialTrace`. o: bursts of the two new packed qubits.
    weight, vanished: the rounded p, and whether it is below 2⁻⁸, for 15 cycles from `o`'s start

    Numerics
    --------
    The bits are those of `tmesh.core.tensor.golden.normalise`.
    """

    latency = _DIVIDED + PAIR_LATENCY - LEAD

    def __init__(self) -> None:
        super().__init__(
            {
                "i": In(bursts(TRACE_NUMBER)),
                "o": Out(bursts(NUMBER)),
                "weight": Out(NUMBER),
                "vanished": Out(1),
            }
        )

    def elaborate(self, platform: Any) -> Module:
        m = Module()
        times = Timetable(m, self.i.starts, _DIVIDED + 8)
        begins = times.spell(LEAD, (1, mark_slots(_TRACES)))
        total = add_pairs(m, platform, self.i.number, begins, sum_first=True)
        vanished = times.hold(_SUMMED, _FORMAT.vanishes(total))
        overflow = times.hold(_SUMMED, _FORMAT.overflows(total))
        shifted = _shift_numbers(m, times, total)
        divisor = _FORMAT.cut_divisor(shifted[: 1 + _FORMAT.divisor_bits], overflow)
        reciprocal = _find_reciprocal(m, times, divisor)

        rounded = register(m, round_at_once(shifted, FRACTION + 2 - _LOWEST))
        number, clips = saturate(rounded, WIDTH, SLACK)
        is_component = times.spell(_ROUNDED, (1, mark_slots(_COMPONENTS)))
        scaled = register(m, Mux(is_component & vanished, 0, number)[:WIDTH].as_signed())
        scaled = vendor_of(platform).long_delay(m, scaled, _MULTIPLIED - _ROUNDED - 1)
        saturated = (is_component & clips & ~vanished) | (times[_ROUNDED] & overflow)
        saturated |= delay_pulse(m, self.i.saturated, _ROUNDED - LEAD)[-1]

        flow = Dataflow(m, platform, "quotient")
        half = Signal(NUMBER)
        product = multiply_by_reciprocal(_FORMAT, flow, *flow.enter(scaled, reciprocal))
        flow.leave(_DIVIDED - _MULTIPLIED, [(half, product)])
        is_middle = times.spell(_DIVIDED, (1, mark_slots(_TRACES)))
        entry = Signal(NUMBER)
        m.d.comb += [
            entry.eq(Mux(is_middle, 1 << FRACTION - 1, half)),
            self.o.starts.eq(times[self.latency]),
            self.o.number.eq(add_pairs(m, platform, entry, is_middle, sum_first=True)),
            self.o.saturated.eq(delay_pulse(m, saturated, self.latency + LEAD - _ROUNDED)[-1]),
            self.weight.eq(times.hold(_MULTIPLIED + _TRACES[1], scaled)),
            self.vanished.eq(times.hold(_MULTIPLIED + _TRACES[1], vanished)),
        ]
        return m


def _shift_numbers(m: Module, times: Timetable, total: Value) -> Value:
    """Return each slot's shifted `total`, cut down to the bits that its rounding needs.

    The entries beside the diagonal are doubled too. The second p is not shifted: it is the weight.
    """
    first_shift = _FORMAT.find_shift(total)
    is_doubled = times.spell(_SUMMED, (1, mark_slots([2, 3, 6, 7])))
    later = Mux(times[_SUMMED + _TRACES[1]], 0, times.hold(_SUMMED, first_shift) + is_doubled)
    shift = register(m, Mux(times[_SUMMED], first_shift, later)[: len(first_shift)])
    shifted = Signal(signed(len(total) + WEIGHT_BITS + 1))
    m.d.comb += shifted.eq(register(m, total) << shift)
    # A number beyond ±4 saturates all the same, so two bits stand for all above.
    high = _FORMAT.trace_bits + 1
    sign = shifted[-1]
    top = Mux(exceeds(shifted, high + 2), Cat(~sign, sign), shifted[high : high + 2])
    return register(m, Cat(shifted[:_LOWEST].any(), shifted[_LOWEST:high], top).as_signed())


def _find_reciprocal(m: Module, times: Timetable, cut: Value) -> Value:
    """Return the bits of `normalise.reciprocal` below its leading one, for seven cycles.

    This is restoring division by the radix 4. For p = ½, the remainder stays equal to the divisor,
    so the quotient 2 comes out as all ones: it clips for free.
    """
    divisor = times.hold(_SHIFTED, cut)
    multiples = divisor, divisor.shift_left(1), times.hold(_SHIFTED, cut + cut.shift_left(1))
    remainder = Signal.like(divisor, name="remainder", reset_less=True)
    bits = Signal(WIDTH, reset_less=True)
    rests = [Signal(signed(len(divisor) + 3), name="rest") for _ in multiples]
    m.d.comb += [x.eq(remainder.shift_left(2) - y) for x, y in zip(rests, multiples, strict=True)]
    below_one, below_two, below_three = (rest[-1] for rest in rests)
    lower = Mux(below_one, remainder.shift_left(2), rests[0])
    upper = Mux(below_three, rests[1], rests[2])
    m.d.sync += remainder.eq(Mux(times[_SHIFTED], -cut, Mux(below_two, lower, upper)))
    with m.If(times.during(range(_SHIFTED + 1, _MULTIPLIED + 1))):
        m.d.sync += bits.eq(Cat(~Mux(below_two, below_one, below_three), ~below_two, bits))
    return bits
