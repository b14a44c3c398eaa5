"""Layouts and small circuits that the datapaths for maps share."""

from collections.abc import Iterable, Sequence
from typing import Any

from amaranth import Cat, Module, Value, signed
from amaranth.lib import data

from tmesh.core.isa.commands import Command
from tmesh_hw.layouts import NamedArray
from tmesh_hw.numbers.rounding import exceeds


def numbers(f: int, *shape: int) -> Any:
    """Return the layout of an array of numbers in Q(2, f), by rows."""
    return NamedArray(numbers(f, *shape[1:]), shape[0]) if shape else signed(f + 2)


def kind_layout(commands: Sequence[Command]) -> data.StructLayout:
    """Return the layout of a one-hot choice among `commands`."""
    return data.StructLayout({command.name: 1 for command in commands})


def narrow(m: Module, targets: Iterable[Value], values: Iterable[Value]) -> Value:
    """Drive `targets` with the low bits of `values`; return a bit that tells if any did not fit."""
    pairs = list(zip(targets, values, strict=True))
    m.d.comb += [target.eq(value) for target, value in pairs]
    return Cat(exceeds(value, len(target)) for target, value in pairs).any()
