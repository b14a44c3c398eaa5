"""Buffers near their loads: trees for nets with many loads, a balanced clock tree, and delays."""

import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.netlist import Netlist, StandardCell
from tmesh_lab.asic.placement import CAPACITANCE, estimate_length

#: The most loads of a net, and the half-perimeter in µm beyond which a buffer gets only four.
MOST, REACH = 40, 1000.0

#: The pF beyond which a net gets a buffer at its driver: for data, and for a clock.
_HEAVY = 0.07, 0.13

#: The most pF for each unit of a buffer's drive strength. A stronger buffer takes more energy.
_DRIVE = 0.05

#: In ns: the delay of a buffer without load, and the skew that the loads of a clock net may have.
_DELAY, _SKEW = 0.09, 0.15

#: The further ns for each pF of load, of a cell with the drive strength 1.
_SLOPE = 3.6


class _Load(NamedTuple):
    """A pin as ``CELL:PIN``, its pF, its position, and a clock's ns from it to the registers."""

    pin: str
    capacitance: float
    place: FloatArray
    latency: float


def buffered(netlist: Netlist, places: FloatArray) -> tuple[Netlist, FloatArray]:
    """Insert buffer trees, so that no net has more than `MOST` loads, and clocks arrive together.

    Return the new netlist and the positions of its cells, (cells, 2) in µm like `places`.
    """
    cells, positions, latencies = _copy_cells(netlist), list(places), dict[int, float]()
    kinds, ranks = [find_cell(cell.kind) for cell in cells.values()], np.argsort(netlist.order)

    def add_buffer(net: str, loads: list[_Load], place: FloatArray) -> _Load:
        positions.append(place)
        strength = next((n for n in (1, 2, 4) if _count_load(loads, place) < n * _DRIVE), 8)
        kind, latency = f"sg13g2_buf_{strength}", _time(loads, place, strength)
        pin = _insert_buffer(cells, kind, net, [load.pin for load in loads])
        return _Load(pin, find_cell(kind).pins["A"].capacitance, place, latency)

    # A clock gate's subtree comes first, since its latency decides the gate's level in the tree.
    for net in sorted(netlist.nets, key=lambda net: -ranks[net.cells[0]]):
        (driver, *others), is_clock = net.cells.tolist(), net.name in netlist.clocks
        loads = [
            _Load(pin, kinds[n].pins[pin.split(":")[1]].capacitance, places[n], latencies.get(n, 0))
            for pin, n in zip(net.pins[1:], others, strict=True)
        ]
        while True:
            limit = min(load.latency for load in loads) + _SKEW if is_clock else math.inf
            late = [load for load in loads if load.latency > limit]
            if not late and len(loads) <= MOST:
                break
            early = [load for load in loads if load.latency <= limit]
            points, loads = np.array([load.place for load in early]), late
            for group in _group_nearby(points):
                loads.append(add_buffer(net.name, [early[n] for n in group], points[group].mean(0)))
        if _count_load(loads, places[driver]) > _HEAVY[is_clock]:
            loads = [add_buffer(net.name, loads, places[driver])]
        if is_clock:
            latencies[driver] = _time(loads, places[driver], 1)
    return Netlist(netlist.ports, cells, netlist.copies), np.array(positions)


def delay_pins(
    netlist: Netlist, places: FloatArray, slacks: Mapping[str, float]
) -> tuple[Netlist, FloatArray]:
    """Put small buffers before pins that miss their hold time. `slacks` are in ns, by pin."""
    cells, positions = _copy_cells(netlist), dict(zip(netlist.cells, places, strict=True))
    for pin, slack in slacks.items():
        name, _, port = pin.partition(":")
        for _ in range(1 + int(-slack / 0.05)):  # each takes at least that many ns
            buffer = _insert_buffer(cells, "sg13g2_buf_1", cells[name].pins[port], [pin])
            positions[buffer] = positions[name]
    return Netlist(netlist.ports, cells, netlist.copies), np.array(list(positions.values()))


def _copy_cells(netlist: Netlist) -> dict[str, StandardCell]:
    return {name: cell._replace(pins=dict(cell.pins)) for name, cell in netlist.cells.items()}


def _insert_buffer(cells: dict[str, StandardCell], kind: str, net: str, loads: list[str]) -> str:
    """Add a buffer between `net` and its pins `loads`, and return the buffer's input pin."""
    name = f"buffer{len(cells)}"
    cells[name] = StandardCell(kind, {"A": net, "X": f"{name}_x"})
    for cell, _, pin in (load.partition(":") for load in loads):
        cells[cell].pins[pin] = f"{name}_x"
    return f"{name}:A"


def _count_load(loads: list[_Load], place: FloatArray) -> float:
    """Return the pF of `loads` and of their wire from a driver at `place`."""
    length = estimate_length(np.array([place, *(load.place for load in loads)]))
    return CAPACITANCE * length + sum(load.capacitance for load in loads)


def _time(loads: list[_Load], place: FloatArray, strength: int) -> float:
    """Estimate the ns from the input of a clock's driver at `place` to the registers."""
    latency = sum(load.latency for load in loads) / len(loads)
    return latency + _DELAY + _SLOPE / strength * _count_load(loads, place)


def _group_nearby(places: FloatArray) -> Iterator[IntArray]:
    """Split the points `places` into groups of neighbours, and yield each group's indices.

    Groups are halved along their longer side until none has more than `MOST` points, or is wide.
    """
    left = [np.arange(len(places))]
    while left:
        group = left.pop()
        sides = np.ptp(places[group], axis=0)
        if len(group) <= (MOST if sides.sum() < REACH else 4):
            yield group
            continue
        left += np.array_split(group[np.argsort(places[group, sides.argmax()], kind="stable")], 2)
