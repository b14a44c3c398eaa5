"""*Bursts*, in which the narrow blocks pass their numbers, and the arithmetic that they share."""

from collections.abc import Iterable
from typing import Any

from amaranth import Module, Mux, Signal, Value, signed
from amaranth.hdl import ShapeLike
from amaranth.lib import wiring
from amaranth.lib.wiring import Out

from tmesh_hw.numbers.pipeline import add_delays, delay_pulse, hold
from tmesh_hw.vendor import vendor_of

#: The cycles from a burst's start to its first number, in which a block sets its multiplexers.
LEAD = 2

#: The slots of a burst, which are also the cycles of a step.
SLOTS = 16

#: The cycles of `add_pairs`.
PAIR_LATENCY = 2


def bursts(shape: ShapeLike) -> wiring.Signature:
    """Return the signature of a port that passes one number in each cycle, or *slot*::

        starts      ▔▁▁▁▁▁▁▁▁▁▁▁▁▁▁▁▔▁▁▁▁
        slot          0123456789abcdef012

    `saturated` flags the whole burst if it is high in any slot, and is low between bursts. A
    block's `latency` counts from start to start. No block stalls.
    """
    return wiring.Signature({"starts": Out(1), "number": Out(shape), "saturated": Out(1)})


def mark_slots(slots: Iterable[int]) -> list[int]:
    """Return a table for `Timetable.spell` that is 1 in the given `slots`."""
    marked = set(slots)
    return [int(slot in marked) for slot in range(max(marked) + 1)]


def register(m: Module, value: Any) -> Any:
    """Return `value` a cycle later, from a register without a reset."""
    return add_delays(m, value, 1, reset_less=True)[-1]


def add_pairs(m: Module, platform: Any, number: Value, begins: Value, *, sum_first: bool) -> Value:
    """Return each `number` two cycles later, but a sum and a difference for each pair.

    A pair x, y `begins` in the cycle of x. It gives x − y and then x + y, or the reverse.
    """
    _, has_first, has_second = delay_pulse(m, begins, 2)
    earlier = register(m, number)
    left = Signal(signed(len(number) + 1))
    right = Signal.like(number)
    m.d.comb += [
        left.eq(Mux(has_second, hold(m, earlier, has_first), earlier)),
        right.eq(Mux(has_first, number, Mux(has_second, earlier, 0))),
    ]
    subtracts = has_second if sum_first else has_first
    return register(m, vendor_of(platform).add_subtract(m, left, right, subtracts))
