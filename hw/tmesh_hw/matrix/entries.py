"""Helpers that send a 4×4 matrix through a few ports, entry by entry."""

from collections.abc import Iterable
from typing import Any

from amaranth import Array, Module, Signal, Value


def list_entries(port: int, ports: int) -> list[tuple[int, int]]:
    """List the (row, column) of the entry that passes `port` in each cycle, if rows come first."""
    return [divmod(n, 4) for n in range(port, 16, ports)]


def choose_entry(m: Module, entries: Iterable[Any], number: Value) -> Value:
    """Return ``entries[number]`` a cycle later, from two levels of multiplexers."""
    values = [entry.as_value() for entry in entries]
    fours = [values[n : n + 4] for n in range(0, len(values), 4)]
    chosen = [Signal(len(values[0]), name="chosen", reset_less=True) for _ in fours]
    which = Signal(max(1, (len(fours) - 1).bit_length()), reset_less=True)
    m.d.sync += [
        which.eq(number[2:]),
        *(
            register.eq(Array(four)[number[:2]])
            for register, four in zip(chosen, fours, strict=True)
        ),
    ]
    return Array(chosen)[which]
