"""Buffer trees for nets with many loads, including the clock, placed near those loads."""

from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh_hw.asic.netlist import BUFFER, Netlist, StandardCell

#: The most loads of a net.
MOST = 10


def buffered(netlist: Netlist, places: FloatArray) -> tuple[Netlist, FloatArray]:
    """Insert buffer trees, so that no net has more than `MOST` loads.

    Return the new netlist and the positions of its cells, (cells, 2) in µm like `places`.
    """
    kinds = {name: cell.kind for name, cell in netlist.cells.items()}
    wired = {name: dict(cell.pins) for name, cell in netlist.cells.items()}
    positions = list(places)
    for net in netlist.nets:
        loads = [(pin, places[cell]) for pin, cell in zip(net.pins[1:], net.cells[1:], strict=True)]
        while len(loads) > MOST:
            above = []
            for group in _group_nearby(np.array([place for _, place in loads])):
                name = f"buffer{len(kinds)}"
                for load in group.tolist():
                    cell, _, pin = loads[load][0].partition(":")
                    wired[cell][pin] = f"{name}_x"
                kinds[name], wired[name] = BUFFER, {"A": net.name, "X": f"{name}_x"}
                positions.append(np.mean([loads[load][1] for load in group], axis=0))
                above.append((f"{name}:A", positions[-1]))
            loads = above
    cells = {name: StandardCell(kind, wired[name]) for name, kind in kinds.items()}
    return Netlist(netlist.ports, cells, netlist.copies), np.array(positions)


def _group_nearby(places: FloatArray) -> Iterator[IntArray]:
    """Split the points `places` into groups of neighbours, and yield each group's indices.

    Groups are halved along their longer side until none has more than `MOST` points.
    """
    left = [np.arange(len(places))]
    while left:
        group = left.pop()
        if len(group) <= MOST:
            yield group
            continue
        axis = int(np.argmax(np.ptp(places[group], axis=0)))
        order = group[np.argsort(places[group, axis], kind="stable")]
        left += np.array_split(order, 2)
