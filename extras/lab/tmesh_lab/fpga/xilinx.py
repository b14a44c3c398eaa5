"""The cells of large designs in Xilinx's FPGAs, by Yosys: `tmesh measure area --soc`, `--lanes`."""

import functools
import hashlib
import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from tmesh.core.config import CONFIGS
from tmesh_hw import yosys
from tmesh_hw.export import TOP, AxiStreamTop, Packets, convert
from tmesh_hw.ip.soc import PARTS, convert_engine
from tmesh_hw.ip.tensor import TensorStepBlock
from tmesh_hw.tensor.step import LANES
from tmesh_hw.vendor import Portable

#: A module with more lines of RTLIL than this, its small submodules included, is synthesised alone.
LARGE_LINES = 8000

#: The configurations that are counted, each with its chip.
ENGINES = {"ecpix5-tensor": "k26", **{f"{chip}-trail": chip for chip in PARTS}}

#: Resources of an FPGA. Each has patterns for types of cells, with the amount that a cell takes.
_WORTH: dict[str, Sequence[tuple[str, int]]] = {
    "lut": (
        (r"LUT\d|INV|SRL\w+|RAM(32|64)X1S", 1),
        ("RAM(32|64)X1D|RAM128X1S", 2),
        ("RAM(32|64)M|RAM128X1D|RAM256X1S", 4),
        ("RAM32M16|RAM64M8|RAM256X1D|RAM512X1S|RAM32X16DR8|RAM64X8SW", 8),
    ),
    "ff": (("FD[RSCP]E", 1),),
    "dsp": (("DSP48E[12]", 1),),
    "bram": (("RAMB18E[12]", 1), ("RAMB36E[12]", 2)),
}

_MODULE = re.compile(r"^module \\(\S+)\n(.*?)^end\n", re.MULTILINE | re.DOTALL)
_INSTANCE = re.compile(r"^  cell \\(\S+)(.*?^  end\n)", re.MULTILINE | re.DOTALL)

#: Amaranth numbers unnamed ports throughout a design, so they differ between equal modules.
_UNNAMED_PORT = r"\\port\$\S+"


def count_cells(rtlil: str, family: str) -> Counter[str]:
    """Synthesise a design for a Xilinx `family`, and count its cells by type.

    Yosys is slow on 32 flattened lanes. Large modules are therefore synthesised apart, and equal
    ones only once. Logic that is idle only in the whole design still counts.
    """
    bodies, cells_of_large = dict(_MODULE.findall(rtlil)), dict[str, Counter[str]]()

    def visit(name: str) -> tuple[str, dict[str, str]]:
        """Name a module by its content. Return that name, and the modules that its parent reads."""
        modules: dict[str, str] = {}

        def rename(instance: re.Match[str]) -> str:
            child, needed = visit(instance[1])
            modules.update(needed)
            wiring = _number_ports(instance[2], bodies[instance[1]], behind="connect ")
            return f"  cell \\{child}{wiring}"

        body = _number_ports(_INSTANCE.sub(rename, bodies[name]), bodies[name])
        key = f"m{hashlib.sha256(body.encode()).hexdigest()[:16]}"
        modules[key] = f"module \\{key}\n{body}end\n"
        text = "".join(modules.values())
        if name != TOP and text.count("\n") <= LARGE_LINES:
            return key, modules
        cells = cells_of_large[key] = Counter()
        for kind, instances in _synthesise(text, key, family).items():
            cells.update({k: instances * n for k, n in cells_of_large.get(kind, {kind: 1}).items()})
        ports = "".join(re.findall(r"^  wire .*(?:input|output) \d.*\n", body, re.MULTILINE))
        return key, {key: f"attribute \\blackbox 1\nmodule \\{key}\n{ports}end\n"}

    return cells_of_large[visit(TOP)[0]]


def _number_ports(text: str, module: str, behind: str = "") -> str:
    """Name the unnamed ports of `module` by their positions, wherever they follow `behind`."""
    positions = {port: n for n, port in re.findall(rf"put (\d+) .*({_UNNAMED_PORT})", module)}
    return re.sub(
        f"(?<={behind}){_UNNAMED_PORT}", lambda port: f"\\position${positions[port[0]]}", text
    )


@functools.cache
def _synthesise(rtlil: str, top: str, family: str) -> dict[str, int]:
    synthesis = f"synth_xilinx -family {family} -top {top} -flatten -noiopad -noclkbuf -uram"
    # Without these passes, Yosys 0.70 fails an assertion on a wire's name after ABC.
    purge = f"hierarchy -top {top}", "proc", "flatten", "opt_clean -purge"
    statistics = json.loads(yosys.run(rtlil, *purge, synthesis, "tee -q -o {out} stat -json"))
    return dict(statistics["modules"][f"\\{top}"]["num_cells_by_type"])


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


def report() -> list[dict[str, Any]]:
    """Print a Markdown table of each engine's share of its chip, and return the counts."""
    print("| configuration | part | LUT, % | FF, % | DSP, % | block RAM, % | UltraRAM, % |")
    print("|---|---|--:|--:|--:|--:|--:|")
    rows = []
    for name, chip in ENGINES.items():
        part = PARTS[chip]
        cells = count_cells(convert_engine(CONFIGS[name], chip), part.family)
        used = count_resources(cells) | {"uram": cells["URAM288"]}
        rows.append({"configuration": name, **used})
        shares = (f"{100 * n / getattr(part, key):.0f}" if n else "–" for key, n in used.items())
        print(f"| {name} | {chip} | {' | '.join(shares)} |", flush=True)
    return rows


def report_lanes() -> list[dict[str, Any]]:
    """Print a Markdown table of the exported steps' cells in an UltraScale+; return the counts."""
    print("| export | LUT | FF | DSP |\n|---|--:|--:|--:|")
    rows = []
    for lanes in LANES:
        top = AxiStreamTop(Packets(TensorStepBlock(lanes=lanes)))
        used = count_resources(count_cells(convert(top, Portable(), ports=top.ports), "xcup"))
        name = f"tensor-step lanes={lanes}"
        rows.append({"block": name, **used})
        print(f"| `{name}` | {used['lut']:,} | {used['ff']:,} | {used['dsp']:,} |", flush=True)
    return rows
