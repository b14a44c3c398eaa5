"""`tmesh measure asic`: area, clock rate and energy of blocks in IHP's SG13G2 ASIC process."""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from amaranth.lib import wiring

from tmesh.support.errors import NotSupported
from tmesh.support.files import write_text
from tmesh_hw.asic.equivalence import proven
from tmesh_hw.asic.fan_out import buffered
from tmesh_hw.asic.netlist import gates, read
from tmesh_hw.asic.operands import workload
from tmesh_hw.asic.picture import draw
from tmesh_hw.asic.placement import FULL, find_placer, lengths, place
from tmesh_hw.asic.power import find_simulator, measure
from tmesh_hw.asic.timing import find_timer, rate
from tmesh_hw.catalogue import block
from tmesh_hw.export import to_rtlil, verilog
from tmesh_hw.vendor import Sg13g2
from tmesh_hw.vendor.sg13g2 import CORNERS, LEAST, SRAM

#: Blocks that are measured if a user names none.
BLOCKS = (
    "auditor f=16",
    "complex-multiplier width=18",
    "cordic f=16 iterative=true",
    "cordic f=16",
    "datapath f=16 lanes=1",
    "eigensolver f=16 n=4 cordics=1 iterative=true",
    "eigensolver f=16 n=4 cordics=1",
    "eigensolver f=16 n=4 cordics=1 vectors=true",
)

#: µm² of a NAND with two inputs, the unit of gate equivalents.
NAND = 7.2576

#: Operands that a block gets in turn, and the clock in MHz at which its power is stated.
OPERATIONS, CLOCK = 64, 100

#: Nanoseconds of the clock that a layout aims at.
LAYOUT_PERIOD = 10.0

#: Makes a layout in a block's folder. Without ``--manual-pdk`` LibreLane ignores the checkout in
#: PDK_ROOT, and tries to download the process.
LAYOUT_COMMAND = 'librelane --manual-pdk --pdk-root "$PDK_ROOT" --pdk ihp-sg13g2 config.json'


def _convert_block(name: str) -> tuple[wiring.Component, str]:
    """Return the block `name` and its RTLIL. Raises `NotSupported` if it has a memory macro."""
    made = block(name)
    source = to_rtlil(made, Sg13g2())
    if SRAM in source:
        raise NotSupported(f"{name}: a memory of {LEAST:,} bits or more needs a macro")
    return made, source


def layouts(names: Sequence[str], folder: Path) -> Iterator[Path]:
    """Write each block's Verilog and LibreLane configuration below `folder`. Yield the folders.

    Raises `NotSupported`, and writes nothing, if a block has a memory macro.
    """
    blocks = {name: _convert_block(name)[0] for name in names}
    for name, made in blocks.items():
        module = "tmesh_" + re.sub(r"\W+", "_", name)
        place = folder / module
        place.mkdir(parents=True, exist_ok=True)
        write_text(place / f"{module}.v", verilog(made, module, Sg13g2()))
        settings = {
            "DESIGN_NAME": module,
            "VERILOG_FILES": f"dir::{module}.v",
            "CLOCK_PORT": "aclk",
            "CLOCK_PERIOD": LAYOUT_PERIOD,
            "FP_CORE_UTIL": round(100 * FULL),
        }
        write_text(place / "config.json", json.dumps(settings, indent=2) + "\n")
        write_text(place / "layout.sh", f'cd "$(dirname "$0")" && {LAYOUT_COMMAND}\n')
        yield place


def report(
    names: Sequence[str], picture: Path | None = None, *, proves: bool = True
) -> list[dict[str, Any]]:
    """Measure the named blocks, print Markdown tables, and return their rows.

    picture: a file for a drawing of the first block's placed cells.
    proves: whether ABC compares each netlist with its source.

    Raises `ToolError` if a tool is missing, and `NotSupported` for a block with a memory macro.
    """
    find_placer()
    find_timer()
    find_simulator()
    print(
        f"Areas count the cells alone. The placed block is up to {1 / FULL:.2f} times as large.\n"
    )
    print(
        "| block | cells | mm² of cells | kGE | MHz, typical | MHz, slow | M/s per mm² of cells |"
    )
    print("|---|--:|--:|--:|--:|--:|--:|")
    rows = list[dict[str, Any]]()
    for name in names:
        made, source = _convert_block(name)
        work = workload(made, OPERATIONS)
        mapped = gates(made)
        plain = read(mapped)
        netlist, places = buffered(plain, place(plain))
        wires = lengths(netlist, places)
        if picture is not None and not rows:
            draw(netlist, places, picture)
        area, rates = (
            netlist.areas.sum(),
            {corner: rate(netlist, wires, corner) for corner in CORNERS},
        )
        power, cycles = measure(made, netlist, wires, work), work.interval / work.steps
        row = {
            "block": name,
            "cells": len(netlist.cells),
            "mm2": area / 1e6,
            "kge": area / NAND / 1e3,
            **rates,
            "density": rates["typical"] / cycles / area * 1e6,
            "picojoule": power.dynamic * cycles,
            "milliwatt": power.milliwatts(CLOCK),
            "proven": proven(source, mapped) if proves else None,
        }
        rows.append(row)
        figures = f"{row['mm2']:.3f} | {row['kge']:.0f} | {row['typical']:.0f} | {row['slow']:.0f}"
        print(f"| {name} | {row['cells']:,} | {figures} | {row['density']:,.2f} |", flush=True)
    print(f"\n| block | pJ per operation | mW at {CLOCK} MHz | registers and outputs proven |")
    print("|---|--:|--:|--:|")
    for row in rows:
        points = "–" if row["proven"] is None else f"{row['proven']:,}"
        print(f"| {row['block']} | {row['picojoule']:,.0f} | {row['milliwatt']:.1f} | {points} |")
    return rows
