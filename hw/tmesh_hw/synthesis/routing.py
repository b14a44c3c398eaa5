"""`tmesh measure area --routed`: the cells and the clock of exported blocks on an ECP5."""

import tempfile
from pathlib import Path
from typing import Any

from tmesh_hw.boards.build import read_report, run_tool
from tmesh_hw.ip import block_design
from tmesh_hw.ip.tensor import TENSOR_BLOCKS
from tmesh_hw.vendor import Ecp5

#: The blocks have more ports than the chip has pins, so only the clock stays one. Out of context,
#: nextpnr would route the clock through the fabric instead of a global net.
_YOSYS = """
read_verilog top.v
synth_ecp5 -nowidelut
delete -port x:* w:*clk %d
write_json top.json
"""

#: The run measures the clock that a block reaches, so a slower one than 100 MHz is no error.
_NEXTPNR = (
    "nextpnr-ecp5 --85k --speed 8 --freq 100 --timing-allow-fail --seed 1 "
    "--json top.json --report report.json --log top.tim"
)

#: These take most of the chip's multipliers. The default placer needs minutes for each iteration.
_CROWDED = "tensor-mac", "tensor-step"


def route_block(name: str) -> dict[str, Any]:
    """Route the default export of a tensor block as a user would, without macros or floorplan."""
    design = block_design(TENSOR_BLOCKS[name](), name)
    with tempfile.TemporaryDirectory() as place:
        folder = Path(place)
        (folder / "top.v").write_text(design.verilog, encoding="utf-8")
        (folder / "top.ys").write_text(_YOSYS, encoding="utf-8")
        run_tool(["yosys", "top.ys"], folder)
        placer = "static" if name in _CROWDED else "heap"
        run_tool([*_NEXTPNR.split(), "--placer", placer], folder)
        routed = read_report(folder / "report.json", Ecp5())
    cells = {kind: routed.cells[kind] for kind in ("lut", "ff", "dsp", "bram")}
    return {"block": name, **cells, "mhz": int(routed.reached)}


def report() -> list[dict[str, Any]]:
    """Print a Markdown table of the routed blocks, and return its rows."""
    print("| block | LUT | FF | DSP | BRAM | Fmax, MHz |")
    print("|---|--:|--:|--:|--:|--:|")
    rows = []
    for name in TENSOR_BLOCKS:
        rows.append(route_block(name))
        line = "| {block} | {lut:,} | {ff:,} | {dsp} | {bram} | {mhz} |".format(**rows[-1])
        print(line, flush=True)
    return rows
