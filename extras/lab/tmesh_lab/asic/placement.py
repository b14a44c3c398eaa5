"""Placement of a block's standard cells, by coloquinte."""

import contextlib
import os
import sys
from collections.abc import Iterator

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.vendor.sg13g2 import SRAM

#: Height of a row of cells, in µm.
ROW = 3.78

#: Width and height of the macro in µm, and the space that stays free around it.
MACRO, HALO = (685.49, 385.37), 10.0

#: pF and Ω of a µm of wire: Metal2 and Metal3 of the process's LEF file, 0.2 µm wide.
CAPACITANCE, RESISTANCE = 9.2e-5, 0.52

#: Share of the area that has cells, and coloquinte's effort from 1 to 9.
FULL, EFFORT = 0.7, 3


def measure_cells(netlist: Netlist) -> FloatArray:
    """Return the width and the height of each cell, (cells, 2) in µm."""
    sizes = np.column_stack([netlist.areas / ROW, np.full(len(netlist.cells), ROW)])
    sizes[[cell.kind == SRAM for cell in netlist.cells.values()]] = MACRO
    return sizes


def plan_die(netlist: Netlist) -> tuple[FloatArray, dict[str, FloatArray]]:
    """Return the die's width and height in µm, and the centre of each macro by name.

    Macros lie in bands at the bottom and the top, and those of one memory side by side.
    """
    macros = sorted((cell.path, name) for name, cell in netlist.cells.items() if cell.kind == SRAM)
    slot = np.add(MACRO, 2 * HALO)
    logic = 1.1 * (netlist.areas.sum() - len(macros) * np.prod(MACRO)) / FULL
    width = np.sqrt(logic + len(macros) * slot.prod())
    columns = max(1, round(width / slot[0]))
    width, rows = columns * slot[0] if macros else width, -(-len(macros) // columns)
    height, bands = logic / width + 2 * ROW + rows * slot[1], np.array_split(np.arange(rows), 2)
    centres = [
        slot * (column + 0.5, row + 0.5) + (0, is_top * (height - rows * slot[1]))
        for is_top, band in enumerate(bands)
        for column in range(columns)
        for row in band
    ]
    return np.array([width, height]), {name: centres[n] for n, (_, name) in enumerate(macros)}


def place(netlist: Netlist) -> FloatArray:
    """Place the cells on the die of `plan_die`, and return their centres, (cells, 2) in µm.

    Each cell takes the room of 1 / `FULL` cells, which leaves space for buffers and wires.
    """
    from coloquinte import CellOrientation, CellRowPolarity, Circuit, Rectangle, Row

    # A row's height in coloquinte's whole numbers. A macro's area must fit into 32 bits.
    pitch, sizes, (die, macros) = 16, measure_cells(netlist), plan_die(netlist)
    unit, is_macro = pitch / ROW, sizes[:, 1] > ROW
    sizes = np.rint(np.where(is_macro[:, None], sizes + 2 * HALO, sizes / [FULL, 1]) * unit)
    corners = np.array([macros.get(name, die / 2) for name in netlist.cells]) * unit - sizes / 2
    circuit = Circuit(len(sizes))
    circuit.cell_width, circuit.cell_height = sizes.astype(int).T.tolist()
    circuit.cell_x, circuit.cell_y = np.rint(corners).astype(int).T.tolist()
    circuit.cell_is_fixed = is_macro.tolist()
    circuit.cell_row_polarity = [CellRowPolarity.ANY] * len(sizes)
    # Nets with thousands of loads get trees, wherever those loads lie.
    for cells in (net.cells for net in netlist.nets if len(net.cells) < 1000):
        circuit.add_net(cells.tolist(), *(sizes[cells] // 2).astype(int).T.tolist())
    circuit.rows = [
        Row(Rectangle(0, int(die[0] * unit), n * pitch, (n + 1) * pitch), CellOrientation.N)
        for n in range(int(die[1] / ROW))
    ]
    with _quiet():
        circuit.place(EFFORT)
    return (np.column_stack([circuit.cell_x, circuit.cell_y]) + sizes / 2) / unit


@contextlib.contextmanager
def _quiet() -> Iterator[None]:
    """Discard the standard output that a C++ library writes."""
    sys.stdout.flush()
    kept, nowhere = os.dup(1), os.open(os.devnull, os.O_WRONLY)
    try:
        os.dup2(nowhere, 1)
        yield
    finally:
        os.dup2(kept, 1)
        os.close(kept)
        os.close(nowhere)


def estimate_length(points: FloatArray) -> float:
    """Return the µm of a wire that joins `points`, (n, 2).

    That is the half-perimeter of their bounding box, or more for many points, as in a Steiner tree.
    """
    return float(np.ptp(points, axis=0).sum()) * max(1.0, 0.41 * len(points) ** 0.5)


def lengths(netlist: Netlist, places: FloatArray) -> FloatArray:
    """Return each net's estimated length in µm."""
    return np.array([estimate_length(places[net.cells]) for net in netlist.nets])
