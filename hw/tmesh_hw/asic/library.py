"""The area, leakage, function and pins of cells and macros, from their Liberty files."""

import functools
import gzip
import os
import re
import zlib
from collections.abc import Iterator, Mapping
from pathlib import Path
from statistics import fmean, linear_regression
from typing import Any, NamedTuple

from tmesh.support.errors import NotSupported
from tmesh_hw.vendor.sg13g2 import liberty

#: The start of a group, an attribute, or the end of a group.
_STATEMENT = re.compile(r'(\w+)\s*(?:\(([^()]*)\)\s*(\{)?|:\s*("[^"]*"|[^;\n]*))|\}')


class Pin(NamedTuple):
    """A pin of a cell, with its capacitance in pF and its energy per transition in pJ.

    A register's input takes `energy` while its clock is high, and `unclocked` while it is low.
    `function` is an output's Boolean expression. A macro's clock has `accesses` in place of an
    energy: the pJ of a cycle, by the Boolean expression of the pins that select the access.
    In SG13G2, an output follows after `delay` ns, plus `resistance` ns for each pF of its load.
    """

    output: bool
    capacitance: float
    energy: float
    unclocked: float
    function: str
    accesses: Mapping[str, float]
    delay: float = 0.0
    resistance: float = 0.0


class CellType(NamedTuple):
    """A type of cell, with its area in µm², leakage power in µW, pins, and supply in volts."""

    area: float
    leakage: float
    pins: Mapping[str, Pin]
    supply: float


def find_asap7() -> Path | None:
    """Return the Liberty file of ASAP7's cells in the folder asap7 of PDK_ROOT, if there is one."""
    return min(Path(os.environ.get("PDK_ROOT", ""), "asap7").resolve().glob("*.lib"), default=None)


@functools.cache
def find_cell(kind: str) -> CellType:
    """Return the standard cell or macro `kind` of SG13G2 or ASAP7, at the typical corner."""
    path = liberty(name=kind) if kind.startswith("RM_") else liberty()
    cells = read_cells(path if "ASAP7" not in kind else find_asap7())
    if kind not in cells:
        raise NotSupported(f"the libraries in PDK_ROOT have no cell {kind}")
    return cells[kind]


def parse_liberty(path: Path) -> tuple[str, dict[str, Any]]:
    """Return the text and the group `library` of a Liberty file, which may be gzipped.

    A group has its `name`, its `span` in the text, its attributes, and a list for each kind of
    inner group. Raises `NotSupported` if the file is damaged.
    """
    data, stack = path.read_bytes(), list[dict[str, Any]]([{}])
    try:
        text = (gzip.decompress(data) if path.suffix == ".gz" else data).decode()
        code = re.sub(r"/\*.*?\*/", lambda comment: " " * len(comment[0]), text, flags=re.DOTALL)
        for statement in _STATEMENT.finditer(code):
            key, arguments, opens, value = statement.groups("")
            if opens:
                stack.append({"name": arguments.strip('" '), "span": statement.start()})
                stack[-2].setdefault(key, []).append(stack[-1])
            elif key:
                stack[-1][key] = arguments or value.strip('" ')
            else:
                group = stack.pop()
                group["span"] = slice(group["span"], statement.end())
        [root] = stack
        [top] = root["library"]
    except OSError, EOFError, zlib.error, ValueError, KeyError:
        raise NotSupported(f"{path} is damaged, or no Liberty file") from None
    return text, top


@functools.cache
def read_cells(path: Path) -> dict[str, CellType]:
    """Return the cells of the Liberty file `path`, by name."""
    _, top = parse_liberty(path)
    picofarad = 1e-3 if "ff" in top["capacitive_load_unit"] else 1.0  # energies scale likewise
    microwatt = {"1pW": 1e-6, "1nW": 1e-3}[top["leakage_power_unit"]]
    cells = {}
    for cell in top["cell"]:
        overall = (
            float(each["value"]) for each in cell.get("leakage_power", []) if "when" not in each
        )
        leakage = float(cell.get("cell_leakage_power", sum(overall))) * microwatt
        pins = {name: _read_pin(pin, picofarad) for name, pin in _list_pins(cell)}
        cells[cell["name"]] = CellType(
            float(cell["area"]), leakage, pins, float(top["nom_voltage"])
        )
    return cells


def _list_pins(cell: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the name and the attributes of each pin, and of each bit of a bus."""
    yield from ((pin["name"], pin) for pin in cell.get("pin", []) if pin["direction"] != "internal")
    for bus in cell.get("bus", []):
        for bit in range(int(bus["bus_type"].split("_")[1]) + 1):
            yield f"{bus['name']}[{bit}]", bus | bus["pin"][-1]


def _read_pin(pin: dict[str, Any], scale: float) -> Pin:
    groups, output = pin.get("internal_power", []), pin["direction"] == "output"
    capacitance = 0.0 if output else float(pin["capacitance"]) * scale
    if "pin_func_type" in pin:
        accesses = {group["when"]: sum(_list_energies(group)) for group in groups}
        return Pin(output, capacitance, 0.0, 0.0, "", accesses)
    high = [group for group in groups if group.get("when") == "CLK"]
    low = [group for group in groups if group.get("when") in ("!CLK", "(!CLK * RESET_B)")]
    energy, unclocked = (_average(chosen or groups) * scale for chosen in (high, low))
    timing = map(fmean, zip(*_fit_delays(pin), strict=True))
    return Pin(output, capacitance, energy, unclocked, pin.get("function", ""), {}, *timing)


def _fit_delays(pin: dict[str, Any]) -> Iterator[tuple[float, float]]:
    """Yield the delay and the resistance of each arc and edge, at the tables' second slope."""
    for arc in pin.get("timing", []):
        for table in arc.get("cell_rise", []) + arc.get("cell_fall", []):
            rows = table["index_2"].strip('" '), re.findall(r'"([^"]*)"', table["values"])[1]
            line = linear_regression(*([float(x) for x in row.split(",")] for row in rows))
            yield line.intercept, line.slope


def _average(groups: list[dict[str, Any]]) -> float:
    """Return the mean energy of a transition in the `groups` of a pin, summed over supply rails."""
    # An output has a group for each input that may have changed it, and state; the first input
    # stands for all. An input has a group for each state in which no output follows.
    rails = dict[Any, list[float]]()
    for group in groups:
        if group.get("related_pin") == groups[0].get("related_pin"):
            rails.setdefault(group.get("related_pg_pin"), []).extend(_list_energies(group))
    return sum(map(fmean, rails.values()))


def _list_energies(group: dict[str, Any]) -> Iterator[float]:
    """Yield the energy of a rise and of a fall, at the tables' second slope and second load.

    In SG13G2 those are 0.1 ns and 0.02 pF, and the energies hardly depend on either.
    """
    for table in group.get("rise_power", []) + group.get("fall_power", []):
        rows = re.findall(r'"([^"]*)"', table["values"]) or [table["values"]]
        yield float(rows[:2][-1].split(",")[:2][-1])
