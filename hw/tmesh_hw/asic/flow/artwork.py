"""The GDS of a layout, and its picture, from its DEF through KLayout."""

from pathlib import Path
from typing import Any

import klayout.db
import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection
from matplotlib.figure import Figure
from matplotlib.patches import Patch, Rectangle
from scipy.spatial import KDTree

from tmesh.support.errors import ToolError
from tmesh.support.figures import write
from tmesh_hw.asic.flow.processes import Process
from tmesh_hw.export import TOP

#: KLayout's modes for the shapes of a cell: those of its LEF file, or those of its GDS file.
_FROM_LEF, _FROM_GDS = 1, 2

#: The key of the property in which an instance has its name.
_NAME = 1

#: The title and the colour of each unit. A step's partial trace ends in the first registers of its
#: normalisation, so the picture cannot tell the two apart.
_UNIT_STYLES = {
    "kronecker": ("Kronecker product", "#4477aa"),
    "mac": ("unitary MAC", "#ee6677"),
    "partial_trace": ("partial trace", "#228833"),
    "normalise": ("partial trace, normalised", "#228833"),
    "operator": ("stored unitary", "#ccbb44"),
    "queues": ("queues", "#66ccee"),
    "other": ("other", "#bbbbbb"),
}
_METAL_COLOURS = {2: "#4477aa", 3: "#ee6677", 4: "#228833", 5: "#ccbb44"}

#: The side of the magnified square, in rows of cells.
_DETAIL_ROWS = 8


def write_gds(source: Path, target: Path, process: Process, name: str = TOP) -> None:
    """Join the DEF file `source` and the shapes of the library's cells in the GDS file `target`."""
    layout = _read_def(source, process, has_shapes=True)
    top = layout.cell(name)
    for cell in map(layout.cell, top.called_cells()):
        if cell.is_empty():
            raise ToolError(f"{process.gds} has no shapes for {cell.name}")
    options = klayout.db.SaveLayoutOptions()
    options.gds2_write_timestamps = False  # the same layout gives the same bytes
    top.write(str(target), options)


def draw_layout(
    source: Path, target: Path, process: Process, title: str, is_routed: bool, name: str = TOP
) -> None:
    """Draw the cells of the DEF file `source` by their unit, and the wires at its centre."""
    layout = _read_def(source, process, has_shapes=False)
    top = layout.cell(name)
    figure = Figure(figsize=(11 if is_routed else 6, 6), layout="constrained")
    figure.suptitle(title)
    axes = figure.subplots(1, 1 + is_routed, squeeze=False)[0]
    row_height = _draw_cells(axes[0], layout, top)
    if is_routed:
        centre = top.dbbox().center()
        half = _DETAIL_ROWS * row_height / 2
        window = klayout.db.DBox(centre, centre).enlarged(half, half)
        axes[0].add_patch(Rectangle((window.left, window.bottom), 2 * half, 2 * half, fill=False))
        _draw_wires(axes[1], layout, top, window)
    for each in axes:
        each.set(aspect="equal", xlabel="µm", ylabel="µm")
    write(figure, target)


def _read_def(path: Path, process: Process, *, has_shapes: bool) -> Any:
    options = klayout.db.LoadLayoutOptions()
    config = options.lefdef_config
    config.lef_files = [str(process.find_file(pattern)) for pattern in process.lefs]
    config.read_lef_with_def = False
    if has_shapes:
        config.macro_resolution_mode = _FROM_GDS
        config.macro_layout_files = [str(process.find_file(process.gds))]
        config.map_file = str(process.find_file(process.layer_map))
        config.instance_property_name = None
    else:
        config.macro_resolution_mode = _FROM_LEF
        config.instance_property_name = _NAME
    layout = klayout.db.Layout()
    layout.read(str(path), options)
    return layout


def _draw_cells(axes: Axes, layout: Any, top: Any) -> float:
    """Colour each cell like the nearest register, whose unit is known. Return a row's height."""
    outline = layout.layer(next(each for each in layout.layer_infos() if each.name == "OUTLINE"))
    boxes, units = [], []
    for instance in top.each_inst():
        name = instance.property(_NAME)
        if name and not name.startswith("FILLER"):  # a via has no name
            box = instance.dbbox(outline)
            boxes.append((box.left, box.bottom, box.right, box.top))
            units.append(name.rpartition("_")[0])
    corners = np.array(boxes)[:, [[0, 1], [2, 1], [2, 3], [0, 3]]]
    centres = corners.mean(axis=1)
    is_register = np.isin(units, list(_UNIT_STYLES))
    _, nearest = KDTree(centres[is_register]).query(centres)
    nearest_units = np.array(units)[is_register][nearest].tolist()
    colours = [_UNIT_STYLES[unit][1] for unit in nearest_units]
    axes.add_collection(PolyCollection(list(corners), facecolors=colours, linewidths=0))
    die = top.dbbox()
    axes.set(xlim=(die.left, die.right), ylim=(die.bottom, die.top))
    _add_legend(axes, dict(style for unit, style in _UNIT_STYLES.items() if unit in nearest_units))
    return float(np.ptp(corners[0, :, 1]))


def _draw_wires(axes: Axes, layout: Any, top: Any, window: Any) -> None:
    colours = {}
    for number, colour in _METAL_COLOURS.items():
        names = f"Metal{number}", f"M{number}"
        for info in (info for info in layout.layer_infos() if info.name in names):
            shapes = top.begin_shapes_rec_touching(layout.layer(info), window)
            pieces = klayout.db.Region(shapes).merged().decompose_trapezoids_to_region()
            outlines = [
                np.array([(point.x, point.y) for point in piece.each_point_hull()]) * layout.dbu
                for piece in pieces.each()
            ]
            axes.add_collection(
                PolyCollection(outlines, facecolors=colour, linewidths=0, alpha=0.7)
            )
            colours[f"metal {number}"] = colour
    axes.set(xlim=(window.left, window.right), ylim=(window.bottom, window.top))
    _add_legend(axes, colours)


def _add_legend(axes: Axes, colours: dict[str, str]) -> None:
    handles = [Patch(color=colour, label=label) for label, colour in colours.items()]
    axes.legend(
        handles=handles, loc="lower center", bbox_to_anchor=(0.5, 1), ncols=3, frameon=False
    )
