"""A picture of placed cells."""

from collections.abc import Sequence
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
from matplotlib.collections import PolyCollection
from matplotlib.patches import Patch

from tmesh.core.numeric import FloatArray
from tmesh.support.figures import write
from tmesh_hw.asic.netlist import Netlist
from tmesh_hw.vendor.sg13g2 import SRAM
from tmesh_lab.asic.placement import measure_cells


def draw(netlist: Netlist, places: FloatArray, path: Path, groups: Sequence[str] = ()) -> None:
    """Draw the placed cells and macros of an ASIC netlist, and save the picture at `path`.

    `places` (cells, 2) has the centre of each cell, in µm. `groups` names each cell's colour; by
    default, registers differ from logic.
    """
    cells = netlist.cells.values()
    groups = groups or ["registers" if cell.is_clocked else "logic" for cell in cells]
    colours = {name: plt.get_cmap("tab20")(n) for n, name in enumerate(sorted(set(groups)))}
    halves = measure_cells(netlist) / 2
    corners = np.array([[-1, -1], [1, -1], [1, 1], [-1, 1]])
    outlines = places[:, None] + corners * halves[:, None]
    figure, axis = plt.subplots(figsize=(6, 6), layout="constrained")
    faces, widths = [colours[name] for name in groups], [cell.kind == SRAM for cell in cells]
    axis.add_collection(
        PolyCollection(list(outlines), facecolors=faces, edgecolors="k", linewidths=widths)
    )
    axis.autoscale_view()
    axis.set(aspect="equal", xlabel="µm", ylabel="µm")
    handles = [Patch(color=colour, label=name) for name, colour in colours.items()]
    figure.legend(handles=handles, loc="outside upper center", ncols=4, frameon=False)
    write(figure, path)
    plt.close(figure)
