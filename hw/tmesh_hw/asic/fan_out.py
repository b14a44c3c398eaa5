"""Trees of buffers for the nets with many loads, where the loads are; one is the clock's."""

from collections.abc import Iterator

import numpy as np
from tmesh.numeric import FloatArray, IntArray

from tmesh_hw.asic.netlist import BUFFER, Cell, Netlist

#: The most loads of a net.
MOST = 10


def buffered(netlist: Netlist, places: FloatArray) -> tuple[Netlist, FloatArray]:
    """The netlist with buffers, and the places of all cells, (cells, 2) in µm."""
    kinds = {name: cell.kind for name, cell in netlist.cells.items()}
    wired = {name: dict(cell.pins) for name, cell in netlist.cells.items()}
    found = list(places)
    for net in netlist.nets:
        loads = [(pin, places[cell]) for pin, cell in zip(net.pins[1:], net.cells[1:], strict=True)]
        while len(loads) > MOST:
            above = []
            for group in _near(np.array([place for _, place in loads])):
                name = f"buffer{len(kinds)}"
                for one in group.tolist():
                    cell, _, pin = loads[one][0].partition(":")
                    wired[cell][pin] = f"{name}_x"
                kinds[name], wired[name] = BUFFER, {"A": net.name, "X": f"{name}_x"}
                found.append(np.mean([loads[one][1] for one in group], axis=0))
                above.append((f"{name}:A", found[-1]))
            loads = above
    cells = {name: Cell(kind, wired[name]) for name, kind in kinds.items()}
    return Netlist(netlist.ports, cells), np.array(found)


def _near(places: FloatArray) -> Iterator[IntArray]:
    """Groups of at most `MOST` places that are near each other: halves of halves."""
    left = [np.arange(len(places))]
    while left:
        group = left.pop()
        if len(group) <= MOST:
            yield group
            continue
        axis = int(np.argmax(np.ptp(places[group], axis=0)))
        order = group[np.argsort(places[group, axis], kind="stable")]
        left += np.array_split(order, 2)
