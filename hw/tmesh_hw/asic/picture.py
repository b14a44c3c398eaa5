"""A picture of placed cells."""

from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.collections import PolyCollection
from matplotlib.patches import Patch

from tmesh.core.numeric import FloatArray
from tmesh.support.figures import write
from tmesh_hw.asic.netlist import BUFFER, Netlist
from tmesh_hw.asic.placement import ROW

#: Colours of the cells.
COLOURS = {"registers": "#c0392b", "buffers": "#2c6fbb", "logic": "#c9ced6"}


def draw(netlist: Netlist, places: FloatArray, path: Path) -> None:
    """Draw the placed cells of an ASIC netlist, and save the picture at `path`.

    `places` (cells, 2) has the centre of each cell, in µm.
    """
    kinds = [cell.kind for cell in netlist.cells.values()]
    groups = [
        "registers" if "_dfr" in kind else "buffers" if kind == BUFFER else "logic"
        for kind in kinds
    ]
    halves = np.column_stack([netlist.areas / ROW, np.full(len(places), ROW)]) / 2
    corners = np.array([[-1, -1], [1, -1], [1, 1], [-1, 1]])
    outlines = places[:, None] + corners * halves[:, None]
    figure, axis = plt.subplots(figsize=(6, 6), layout="constrained")
    axis.add_collection(
        PolyCollection(list(outlines), facecolors=[COLOURS[group] for group in groups])
    )
    axis.autoscale_view()
    axis.set(aspect="equal", xlabel="µm", ylabel="µm")
    handles = [
        Patch(color=colour, label=f"{name}, {groups.count(name):,}")
        for name, colour in COLOURS.items()
    ]
    figure.legend(handles=handles, loc="outside upper center", ncols=3, frameon=False)
    write(figure, path)
    plt.close(figure)
