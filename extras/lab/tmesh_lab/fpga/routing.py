"""`tmesh measure area --routed`: the cells and the clock of exported blocks on an ECP5."""

import json
import tempfile
from importlib.metadata import version
from pathlib import Path
from typing import Any

from tmesh.support import checks
from tmesh_hw.boards.build import read_report, run_tool
from tmesh_hw.catalogue import block
from tmesh_hw.ip import block_design
from tmesh_hw.ip.routed import FLOORPLANNED, read_routed
from tmesh_hw.ip.tensor import TENSOR_BLOCKS
from tmesh_hw.vendor import Ecp5
from tmesh_hw.vendor.ecp5.export import Ecp5Export
from tmesh_hw.vendor.ecp5.floorplan import floorplan, tie_controls

#: The exports to route: the block as `tmesh verilog` takes it, and its ``--vendor``.
FORMS = (
    *((name, "portable") for name in TENSOR_BLOCKS),
    ("tensor-mac interval=16", "portable"),
    ("tensor-step interval=16", "portable"),
    ("tensor-step interval=16", "ecp5"),
    *((f"tensor-jacobi n={n}", "portable") for n in range(2, 9)),
    ("tensor-jacobi n=8 lanes=4", "portable"),
    ("parallel-jacobi n=4", "ecp5"),
    ("parallel-jacobi n=8", "ecp5"),
    ("parallel-jacobi n=8 f=20", "ecp5"),
)

#: abc9 can crash Yosys on instantiated multipliers, so such an export takes the engine's steps.
_SYNTHESIS = {"portable": ("synth_ecp5 -nowidelut",), "ecp5": Ecp5Export.synthesis}

#: The blocks have more ports than the chip has pins, so only the clock stays one. Out of context,
#: nextpnr would route the clock through the fabric instead of a global net.
_DELETE_PORTS = "delete -port x:* w:*clk %d"

#: The run measures the clock that a block reaches, so a slower one than 100 MHz is no error.
_NEXTPNR = (
    "nextpnr-ecp5 --85k --speed 8 --freq 100 --timing-allow-fail --seed 1 "
    "--json top.json --report report.json --log top.tim"
)


def route_block(name: str, vendor: str = "portable") -> dict[str, Any]:
    """Route the export of the block `name`, and return its cells and clock."""
    design = block_design(block(name), name, "top", vendor=vendor)
    with tempfile.TemporaryDirectory() as place:
        (Path(place) / "top.v").write_text(design.verilog, encoding="utf-8")
        return route_folder(Path(place), name, vendor)


def route_folder(folder: Path, name: str, vendor: str) -> dict[str, Any]:
    """Route the module ``top`` of the file top.v in `folder`, and return its cells and clock."""
    script = ["read_verilog top.v", *_SYNTHESIS[vendor], _DELETE_PORTS, "write_json top.json"]
    (folder / "top.ys").write_text("\n".join(script), encoding="utf-8")
    run_tool(["yosys", "top.ys"], folder)
    netlist = json.loads((folder / "top.json").read_text(encoding="utf-8"))
    module = netlist["modules"]["top"]
    if name in FLOORPLANNED:
        for cell, site in floorplan(module["cells"]).items():
            module["cells"][cell]["attributes"]["BEL"] = site
    tie_controls(module)
    (folder / "top.json").write_text(json.dumps(netlist), encoding="utf-8")
    run_tool(_NEXTPNR.split(), folder)
    routed = read_report(folder / "report.json", Ecp5())
    cells = {kind: routed.cells[kind] for kind in ("lut", "ff", "dsp", "bram")}
    mhz = int(routed.reached)
    return {"block": name, "vendor": vendor, **cells, "mhz": mhz, "release": version("tmesh")}


def report(only: str = "") -> list[dict[str, Any]]:
    """Route the `FORMS`, and print a Markdown table of them. Return a row for each form.

    With `only`, just the form with that text is routed, and the others keep their stored rows.
    """
    if only:
        checks.choice("only", only, list(dict.fromkeys(name for name, _ in FORMS)))
    print("| block | vendor | LUT | FF | DSP | BRAM | Fmax, MHz |")
    print("|---|---|--:|--:|--:|--:|--:|")
    rows = []
    for name, vendor in FORMS:
        if only not in ("", name):
            rows += [row for row in read_routed(vendor).values() if row["block"] == name]
            continue
        rows.append(route_block(name, vendor))
        line = "| {block} | {vendor} | {lut:,} | {ff:,} | {dsp} | {bram} | {mhz} |"
        print(line.format(**rows[-1]), flush=True)
    return rows
