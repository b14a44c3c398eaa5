"""`tmesh measure asic`: the cells of blocks and of the chip in SG13G2, after synthesis."""

import math
from collections.abc import Sequence
from typing import Any

from amaranth.lib import wiring

from tmesh.core.config import CHIP_ENGINE, CONFIGS
from tmesh.support import checks
from tmesh_hw import catalogue, yosys
from tmesh_hw.asic.chip.synthesis import synthesise_chip
from tmesh_hw.asic.equivalence import prove_equivalence
from tmesh_hw.asic.flow.processes import SG13G2
from tmesh_hw.asic.flow.synthesis import WRITE_JSON, WRITE_RTLIL, map_design
from tmesh_hw.asic.library import read_cells
from tmesh_hw.asic.netlist import Netlist, parse_json
from tmesh_hw.export import to_rtlil
from tmesh_hw.vendor import StandardCells

#: The blocks that are measured if a user names none.
BLOCKS = (
    "complex-multiplier width=18",
    "cordic f=16 iterative=true",
    "cordic f=16",
    "tensor-partial-trace",
)

_ROW = "| `{block}` | {cells:,} | {mm2:.3f} | {registers:,} | {macros} |"


def report_cells(names: Sequence[str], *, proves: bool = True) -> list[dict[str, Any]]:
    """Synthesise the named designs, print a Markdown table, and return its rows.

    With `proves`, ABC compares each block's netlist with its source.
    """
    for name in names:
        checks.choice("block", (name.split() or [""])[0], [CHIP_ENGINE, *catalogue.blocks()])
    blocks = {name: catalogue.block(name) for name in names if name != CHIP_ENGINE}
    library = read_cells(SG13G2.find_liberty())
    print("| design | standard cells | their mm² | registers | SRAMs |\n|---|--:|--:|--:|--:|")
    rows = []
    for name in names:
        if name in blocks:
            netlist, proven = _synthesise_block(blocks[name], proves)
        else:
            netlist, proven = synthesise_chip(CONFIGS[name]), None
        cells = [cell for cell in netlist.cells.values() if not cell.is_macro]
        row: dict[str, Any] = {
            "block": name,
            "cells": len(cells),
            "mm2": math.fsum(library[cell.kind].area for cell in cells) / 1e6,
            "registers": sum(cell.is_clocked for cell in cells),
            "macros": len(netlist.cells) - len(cells),
            "proven": proven,
        }
        print(_ROW.format(**row), flush=True)
        rows.append(row)
    for row in (row for row in rows if proves and row["block"] in blocks):
        verdict = "is proven equal" if row["proven"] else "could not be proven equal"
        print(f"\n`{row['block']}` {verdict} to its source.")
    return rows


def _synthesise_block(block: wiring.Component, proves: bool) -> tuple[Netlist, int | None]:
    """Return a block's netlist without AXI ports, and the result of `prove_equivalence`."""
    source = to_rtlil(block, StandardCells())
    cells = map_design(source, SG13G2, WRITE_RTLIL)
    netlist = parse_json(yosys.run(cells, WRITE_JSON))
    return netlist, prove_equivalence(source, cells) if proves else None
