"""The area, leakage and pins of the standard cells, from the process's Liberty file."""

import functools
import re
from collections.abc import Mapping
from typing import NamedTuple

from tmesh_hw.vendor.sg13g2 import liberty

#: The supply voltage in volts.
SUPPLY = 1.2

#: A table of energies, and the numbers in it. All are taken at a slope of 0.1 ns and a load of
#: 0.02 pF, the second of their rows and columns: they hardly depend on either.
_TABLE = re.compile(r"(?:rise|fall)_power \(\w+\) \{.*?values \((.*?)\);", re.DOTALL)
_ROW = re.compile(r'"([^"]*)"')


class Pin(NamedTuple):
    """A pin of a standard cell, with its capacitance in pF and its energy per transition in pJ."""

    output: bool
    capacitance: float
    energy: float


class CellType(NamedTuple):
    """A type of ASIC standard cell, with its area in µm², leakage power in µW, and pins."""

    area: float
    leakage: float
    pins: Mapping[str, Pin]


@functools.cache
def library() -> dict[str, CellType]:
    """Return the types of standard cells by name, at 1.2 V and 25 °C."""
    parts = re.split(r"\n  cell \((\w+)\) \{", liberty().read_text(encoding="utf-8"))
    kinds = {}
    for name, body in zip(parts[1::2], parts[2::2], strict=True):
        head, *pins = re.split(r"\n    pin \((\w+)\) \{", body)
        leakage = _number("cell_leakage_power", head) * 1e-6
        described = {pin: _pin(text) for pin, text in zip(pins[::2], pins[1::2], strict=True)}
        kinds[name] = CellType(_number("area", head), leakage, described)
    return kinds


def _pin(text: str) -> Pin:
    output = re.search(r'direction : "?output', text) is not None
    groups = re.findall(r"\n      internal_power \(\) \{(.*?)\n      \}", text, re.DOTALL)
    # An output has a group for each input that may have changed it, and state; the first input
    # stands for all. An input has a group for each state in which no output follows.
    related = [re.search(r'related_pin : "(\w+)"', group) for group in groups]
    first = [
        group
        for group, pin in zip(groups, related, strict=True)
        if pin is None or (related[0] is not None and pin[1] == related[0][1])
    ]
    energies = [_energy(table) for group in first for table in _TABLE.findall(group)]
    mean = sum(energies) / len(energies) if energies else 0.0
    return Pin(output, 0.0 if output else _number("capacitance", text), mean)


def _energy(table: str) -> float:
    rows = [list(map(float, row.split(","))) for row in _ROW.findall(table)]
    row = rows[min(1, len(rows) - 1)]
    return row[min(1, len(row) - 1)]


def _number(name: str, text: str) -> float:
    match = re.search(rf"\b{name} : ([\d.e+-]+);", text)
    return float(match[1]) if match else 0.0
