"""`tmesh measure area --families`: Yosys's resource counts for FPGAs of several vendors."""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from amaranth.lib import wiring

from tmesh_hw import yosys
from tmesh_hw.export import to_rtlil
from tmesh_hw.vendor import Ice40, Portable
from tmesh_lab.fpga.area import counted

#: Yosys commands by family, for blocks without vendor macros.
FAMILIES = {
    "iCE40 UltraPlus": "; ".join(Ice40.synthesis),
    "Xilinx 7": "synth_xilinx -flatten -noiopad -noclkbuf",
    "Intel Cyclone V": "synth_intel_alm -noiopad -noclkbuf",
}

#: Resources of an FPGA. Each has patterns for types of cells, with the amount that a cell takes.
_WORTH: dict[str, Sequence[tuple[str, int]]] = {
    "lut": (
        (r"SB_LUT4|LUT\d|INV|SRL\w+|RAM(32|64)X1S|MISTRAL_ALUT\w+", 1),
        ("RAM(32|64)X1D|RAM128X1S", 2),
        ("RAM(32|64)M|RAM128X1D|RAM256X1S|MISTRAL_MLAB", 4),
        ("RAM32M16|RAM64M8|RAM256X1D|RAM512X1S|RAM32X16DR8|RAM64X8SW", 8),
    ),
    "ff": ((r"SB_DFF\w*|FD[RSCP]E|MISTRAL_FF", 1),),
    "dsp": ((r"SB_MAC16|DSP48E[12]|MISTRAL_MUL\w+", 1),),
    "bram": ((r"SB_RAM40_4K|RAMB18E[12]|MISTRAL_M10K", 1), ("RAMB36E[12]", 2)),
}


def cells(component: wiring.Component, passes: str) -> dict[str, int]:
    """Synthesise `component` with the Yosys commands `passes`, and count its FPGA resources.

    The keys are lut (lookup tables), ff (flip-flops), dsp (multipliers) and bram (block memories).
    """
    text = yosys.run(
        to_rtlil(component, Portable()), f"{passes} -top tmesh", "tee -q -o {out} stat -json"
    )
    return count_resources(json.loads(text)["design"]["num_cells_by_type"])


def count_resources(cells_by_type: Mapping[str, int]) -> dict[str, int]:
    """Add up the resources lut, ff, dsp and bram that the cells of a netlist take."""
    return {
        name: sum(
            worth * count
            for pattern, worth in kinds
            for kind, count in cells_by_type.items()
            if re.fullmatch(pattern, kind)
        )
        for name, kinds in _WORTH.items()
    }


def report(blocks: Mapping[str, wiring.Component]) -> list[dict[str, Any]]:
    """Print the resources that each block needs on each FPGA family; return the table's rows."""
    print("| block | family | LUT | FF | multipliers | block memories |")
    print("|---|---|--:|--:|--:|--:|")
    rows = []
    for name, component in blocks.items():
        by_family = {"ECP5": counted(component)}
        by_family |= {family: cells(component, passes) for family, passes in FAMILIES.items()}
        for family, counts in by_family.items():
            rows.append({"block": name, "family": family, **counts})
            figures = " | ".join(f"{count:,}" for count in counts.values())
            print(f"| {name} | {family} | {figures} |", flush=True)
    return rows
