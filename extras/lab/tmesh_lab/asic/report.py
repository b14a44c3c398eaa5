"""`tmesh measure asic`: area, clock rate and energy of designs in IHP's SG13G2 ASIC process."""

import functools
import json
import operator
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
from amaranth.lib import wiring

from tmesh.core.config import CONFIGS, CoreConfig
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh.support.extras import require_package
from tmesh.support.figures import check_suffix
from tmesh.support.files import check_writable, write_text
from tmesh_hw.asic.library import find_cell
from tmesh_hw.asic.mapping import SG13G2_CELLS
from tmesh_hw.asic.netlist import Netlist, gates, map_engine, read
from tmesh_hw.asic.operands import workload
from tmesh_hw.catalogue import block
from tmesh_hw.catalogue import blocks as list_blocks
from tmesh_hw.export import TOP, to_rtlil, verilog
from tmesh_hw.vendor import Sg13g2
from tmesh_hw.vendor.sg13g2 import CORNERS, SRAM, liberty
from tmesh_lab.asic.engine import measure_engine
from tmesh_lab.asic.equivalence import proven
from tmesh_lab.asic.fan_out import buffered
from tmesh_lab.asic.picture import draw
from tmesh_lab.asic.placement import FULL, HALO, MACRO, lengths, place, plan_die
from tmesh_lab.asic.power import measure
from tmesh_lab.asic.timing import find_timer, repair_hold

#: Blocks that are measured if a user names none.
BLOCKS = (
    "complex-multiplier width=18",
    "cordic f=16 iterative=true",
    "cordic f=16",
    "tensor-partial-trace",
)

#: µm² of a NAND with two inputs, the unit of gate equivalents.
NAND = 7.2576

#: Operands that a block gets in turn, and the clock in MHz at which its power is stated.
OPERATIONS, CLOCK = 64, 100

#: Nanoseconds of the clock that a layout aims at. LibreLane must meet it in the slow corner too.
LAYOUT_PERIOD = 10.0

#: Makes a layout in a block's folder. Without ``--manual-pdk`` LibreLane ignores the checkout in
#: PDK_ROOT, and tries to download the process.
LAYOUT_COMMAND = 'librelane --manual-pdk --pdk-root "$PDK_ROOT" --pdk ihp-sg13g2 config.json'

#: The script that connects the macros to the power grid.
_POWER = Path(__file__).with_name("macro_power.tcl")

#: The rows of an engine's table: the keys that lead to each figure, and its decimals.
_FIGURES = {
    "standard cells, mm²": ("mm2", 3),
    "die with macros, mm²": ("die_mm2", 1),
    "clock at the typical corner, MHz": ("typical", 0),
    "clock at the slow corner, MHz": ("slow", 0),
    "a step of the gossip of frames, nJ": ("step nanojoule", 2),
    "a step with a stored unitary, nJ": ("unitary_step nanojoule", 2),
    "the eigenvalues of a 4×4 matrix, nJ": ("spectrum nanojoule", 2),
    "power during gossip, mW": ("step milliwatt", 1),
    "power when idle, mW": ("idle_milliwatt", 1),
}


def _find_design(text: str) -> CoreConfig | wiring.Component:
    """Return a tensor engine's configuration, or build a block."""
    engines = [name for name, config in CONFIGS.items() if config.tensor_interval]
    checks.choice("block", (text.split() or [""])[0], [*engines, *list_blocks()])
    return CONFIGS[text] if text in engines else block(text)


def layouts(names: Sequence[str], folder: Path) -> Iterator[Path]:
    """Write each design's Verilog and LibreLane configuration below `folder`. Yield the folders.

    A design with macros is written as its netlist, with the floorplan that `report` measures.
    """
    for name, made in {name: _find_design(name) for name in names}.items():
        module = "tmesh_" + re.sub(r"\W+", "_", name)
        check_writable((job := folder / module) / "config.json")
        settings: dict[str, Any] = {
            "DESIGN_NAME": module,
            "VERILOG_FILES": f"dir::{module}.v",
            "CLOCK_PORT": "aclk",
            "CLOCK_PERIOD": LAYOUT_PERIOD,
            "FP_CORE_UTIL": round(100 * FULL),
        }
        if isinstance(made, CoreConfig) or SRAM in (text := verilog(made, module, Sg13g2())):
            netlist = map_engine(made) if isinstance(made, CoreConfig) else read(gates(made))
            netlist = netlist.buffer_copies(*SG13G2_CELLS.buffer)
            text = netlist.verilog.replace(f"module {TOP} ", f"module {module} ", 1)
            settings |= _describe_macros(netlist)
            write_text(job / _POWER.name, _POWER.read_text(encoding="utf-8"))
        write_text(job / f"{module}.v", text)
        write_text(job / "config.json", json.dumps(settings, indent=2) + "\n")
        write_text(job / "layout.sh", f'cd "$(dirname "$0")" && {LAYOUT_COMMAND}\n')
        yield job


def _describe_macros(netlist: Netlist) -> dict[str, Any]:
    """Return LibreLane's settings for the die and the macros of `netlist`."""
    (die, centres), views = plan_die(netlist), "pdk_dir::libs.ref/sg13g2_sram"
    instances = {
        name: {"location": (at - np.divide(MACRO, 2) + HALO).round().tolist(), "orientation": "N"}
        for name, at in centres.items()
    }
    macro: dict[str, Any] = {kind: [f"{views}/{kind}/{SRAM}.{kind}"] for kind in ("gds", "lef")}
    ends = (*CORNERS.values(), "fast_1p32V_m55C")
    macro["lib"] = {f"*_{end.split('_')[0]}_*": [f"{views}/lib/{SRAM}_{end}.lib"] for end in ends}
    return {
        "SYNTH_ELABORATE_ONLY": True,
        "FP_SIZING": "absolute",
        "DIE_AREA": [0, 0, *np.ceil(die + 2 * HALO).tolist()],
        "MACROS": {SRAM: macro | {"instances": instances}},
        "PDN_CFG": f"dir::{_POWER.name}",
        "PDN_MACRO_CONNECTIONS": [
            f"{name} VPWR VGND {pin} VSS!" for name in instances for pin in ("VDD!", "VDDARRAY!")
        ],
    }


def report(
    names: Sequence[str],
    picture: Path | None = None,
    *,
    proves: bool = True,
    glitches: bool = False,
) -> list[dict[str, Any]]:
    """Measure the named blocks and tensor engines, print Markdown tables, and return their rows.

    picture: a file for a drawing of the first one's placed cells.
    proves: whether ABC compares each netlist without a macro with its source.
    glitches: whether to simulate each block with its cells' delays, too.

    Raises `NotSupported` without the placer or the process, and `ToolError` without OpenSTA.
    """
    require_package("coloquinte", "asic", "placing cells")
    find_timer()
    designs = {name: _find_design(name) for name in names}
    liberty()
    if picture:
        check_suffix(picture)
    blocks = {name: made for name, made in designs.items() if not isinstance(made, CoreConfig)}
    if glitches and len(blocks) < len(designs):
        raise InvalidInput("--glitches simulates only blocks, and no engine")
    rows = (
        _report_blocks(blocks, picture if names[0] in blocks else None, proves, glitches)
        if blocks
        else {}
    )
    for name, config in designs.items():
        if isinstance(config, CoreConfig):
            row = measure_engine(config, picture if name == names[0] else None)
            rows[name] = {"block": name, **row}
            _print_engine(rows[name])
    return [rows[name] for name in names]


def _print_engine(row: dict[str, Any]) -> None:
    """Print an engine's figures in SG13G2, and where its energy goes."""
    print(f"\n{row['block']} has {row['macros']} macros, and meets the hold times of both corners.")
    print("Its energies are lower bounds, since they leave out glitches.")
    if row["asap7"]:
        print("The JSON file also has figures in ASAP7, without memories, wires or a clock tree.")
    print("\n| simulated | SG13G2 |\n|---|--:|")
    for label, (keys, digits) in _FIGURES.items():
        value = functools.reduce(operator.getitem, keys.split(), row)
        print(f"| {label} | {value:,.{digits}f} |")
    print("\n| nJ in SG13G2 | step | step with a stored unitary | spectrum |\n|---|--:|--:|--:|")
    works = row["step"], row["unitary_step"], row["spectrum"]
    for split in ("blocks", "parts"):
        for name in works[0][split]:
            label = name if split == "blocks" else f"all {name}"
            print(f"| {label} |", *(f"{work[split][name]:.2f} |" for work in works))


def _report_blocks(
    blocks: dict[str, wiring.Component], picture: Path | None, proves: bool, glitches: bool
) -> dict[str, dict[str, Any]]:
    """Measure `blocks`, print their tables, and return their rows by name."""
    print(f"Areas count cells and macros. Placed cells fill at most {FULL:.0%} of their rows.\n")
    print(
        "| block | cells | mm² of cells | kGE | MHz, typical | MHz, slow | M/s per mm² of cells |"
    )
    print("|---|--:|--:|--:|--:|--:|--:|")
    rows = dict[str, dict[str, Any]]()
    for name, made in blocks.items():
        source = to_rtlil(made, Sg13g2())
        work = workload(made, OPERATIONS)
        mapped = gates(made)
        plain = read(mapped)
        netlist, places, rates = repair_hold(*buffered(plain, place(plain)))
        if picture is not None and not rows:
            draw(netlist, places, picture)
        area = netlist.areas.sum()
        leakage = sum(find_cell(cell.kind).leakage for cell in netlist.cells.values())
        energy, cycles = (
            measure(made, netlist, lengths(netlist, places), work),
            work.interval / work.steps,
        )
        row = {
            "block": name,
            "cells": len(netlist.cells),
            "mm2": area / 1e6,
            "kge": area / NAND / 1e3,
            **rates,
            "density": rates["typical"] / cycles / area * 1e6,
            "picojoule": energy * cycles,
            "milliwatt": (energy * CLOCK + leakage) / 1e3,
            "proven": proven(source, mapped) if proves and SRAM not in source else None,
        }
        if glitches:
            timed = measure(made, netlist, lengths(netlist, places), work, glitches=True)
            row["glitch_factor"] = timed / energy
        rows[name] = row
        figures = f"{row['mm2']:.3f} | {row['kge']:.1f} | {row['typical']:.0f} | {row['slow']:.0f}"
        print(f"| {name} | {row['cells']:,} | {figures} | {row['density']:,.2f} |", flush=True)
    print(f"\n| block | pJ per operation | mW at {CLOCK} MHz | registers and outputs proven |")
    print("|---|--:|--:|--:|")
    for row in rows.values():
        points = "–" if row["proven"] is None else f"{row['proven']:,}"
        print(f"| {row['block']} | {row['picojoule']:,.0f} | {row['milliwatt']:.1f} | {points} |")
    if glitches:
        print("\n| an operation | pJ without delays | pJ with delays | factor |\n|---|--:|--:|--:|")
        for name, row in rows.items():
            picojoule, factor = row["picojoule"], row["glitch_factor"]
            assert isinstance(picojoule, float) and isinstance(factor, float)
            print(f"| `{name}` | {picojoule:,.1f} | {picojoule * factor:,.1f} | {factor:.2f} |")
    return rows
