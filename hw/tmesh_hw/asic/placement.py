"""Placement of a block's standard cells, by coloquinte."""

import contextlib
import os
import sys
from collections.abc import Iterator
from importlib.util import find_spec

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import ToolError
from tmesh.support.extras import suggest_install
from tmesh_hw.asic.netlist import Netlist

#: Height of a row of cells and the grid across it, in µm.
ROW, SITE = 3.78, 0.48

#: Share of the area that has cells, and coloquinte's effort from 1 to 9.
FULL, EFFORT = 0.7, 3


def find_placer() -> None:
    """Check that the placement library coloquinte is installed, and raise `ToolError` if not."""
    if find_spec("coloquinte") is None:
        raise ToolError(f"coloquinte is missing: {suggest_install('asic')}")


def place(netlist: Netlist) -> FloatArray:
    """Place the cells on a square die, and return their centres, (cells, 2) in µm."""
    from coloquinte import CellOrientation, CellRowPolarity, Circuit, Rectangle, Row

    unit = 100  # of coloquinte's whole numbers in a µm
    widths = np.rint(netlist.areas / ROW / SITE).astype(np.int64) * round(SITE * unit)
    height = round(ROW * unit)
    side = np.sqrt(netlist.areas.sum() / FULL) * unit
    rows = int(np.ceil(side / height))
    circuit = Circuit(len(widths))
    circuit.cell_width, circuit.cell_height = widths.tolist(), [height] * len(widths)
    circuit.cell_row_polarity = [CellRowPolarity.ANY] * len(widths)
    for net in netlist.nets:
        middles = (widths[net.cells] // 2).tolist()
        circuit.add_net(net.cells.tolist(), middles, [height // 2] * len(middles))
    circuit.rows = [
        Row(Rectangle(0, int(side), n * height, (n + 1) * height), CellOrientation.N)
        for n in range(rows)
    ]
    with _quiet():
        circuit.place(EFFORT)
    corners = np.column_stack([circuit.cell_x, circuit.cell_y])
    return (corners + np.column_stack([widths / 2, np.full(len(widths), height / 2)])) / unit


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


def lengths(netlist: Netlist, places: FloatArray) -> FloatArray:
    """Return each net's length in µm: the half-perimeter of its cells' bounding box."""
    return np.array([np.ptp(places[net.cells], axis=0).sum() for net in netlist.nets])
