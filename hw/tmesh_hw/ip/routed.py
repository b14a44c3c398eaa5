"""The cells and the clock of exported blocks after routing, for their data sheets.

`sheets/routed.json` has the figures of `tmesh measure area --routed --json`.
"""

import itertools
import json
from pathlib import Path
from typing import Any

from tmesh.core.tensor.commands import FRACTION
from tmesh_hw.export import Packets
from tmesh_hw.export.packets import WORD
from tmesh_hw.ip.tensor import TENSOR_BLOCKS, TensorJacobiBlock, TensorStepBlock
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.vendor import StandardCells

UNROUTED = (
    "**This form has not been routed, so no clock is known for it.** The period in the `.sdc` file "
    "is only a start."
)

_FOR_CELLS = (
    "This form is for an ASIC: its multipliers and adders are plain gates, and its queues are "
    "registers. If each operand has one result, `tmesh layout` routes the block with its default "
    "beats, and reports its area, clock and energy. The period in the `.sdc` file is only a start."
)

_ROUTED = """\
These figures are for `tmesh verilog '{block}'{option}` with its default beats, including its AXI \
ports.

| LUT4 | flip-flops | 18×18 multipliers | block RAMs | clock after routing, MHz |
|--:|--:|--:|--:|--:|
| {lut:,} | {ff:,} | {dsp} | {bram} | {mhz} |

`tmesh measure area --routed` measured them with T-MESH {release}, on an ECP5 LFE5U-85F of speed \
grade 8, with Yosys and one seed of nextpnr. \
Portable Verilog takes `synth_ecp5 -nowidelut`. The block is alone on the \
chip, and the paths to its ports are not timed. Set the period in the `.sdc` file to your own \
clock's.

An ECP5 25F has 28 multipliers and 56 block RAMs, a 45F has 72 and 108, and an 85F 156 and 208."""

#: These take so many multipliers or block RAMs that nextpnr puts them far from their logic.
FLOORPLANNED = (
    "tensor-mac",
    "tensor-step",
    "tensor-jacobi n=8 lanes=4",
    "parallel-jacobi n=4",
    "parallel-jacobi n=8",
    "parallel-jacobi n=8 f=20",
)

_FLOORPLAN = (
    "That form was routed with a floorplan: `tmesh_hw.vendor.ecp5.floorplan.place_macros` fixes "
    "the sites of its multipliers and block RAMs. Without one, nextpnr takes far longer, or stalls."
)


def read_routed(vendor: str = "portable") -> dict[str, dict[str, Any]]:
    """Return the stored cells and clock of each form for `vendor`, by the text that exports it."""
    text = (Path(__file__).with_name("sheets") / "routed.json").read_text(encoding="utf-8")
    return {row["block"]: row for row in json.loads(text) if row["vendor"] == vendor}


def name_form(block: Any) -> list[str]:
    """Return a tensor block's family and format, and then its further parameters but defaults.

    Forms with an equal first text are related, and a sheet may quote the figures of such a one.
    """

    def add_format(family: str, f: int) -> str:
        return family if f == FRACTION else f"{family} f={f}"

    if isinstance(block, WordSolver):
        words = [add_format(f"{block.family} n={block.form.n}", block.form.f)]
        if not block.form.vectors:
            words.append("vectors=false")
        if block.lanes != 1:
            words.append(f"lanes={block.lanes}")
        return words
    words = [name for name, kind in TENSOR_BLOCKS.items() if type(block) is kind]
    if isinstance(block, TensorJacobiBlock):
        if block.block.lanes != 4:
            words.append(f"lanes={block.block.lanes}")
    elif words:
        words = [add_format(words[0], block.format.f)]
        if block.interval > 2:
            words.append(f"interval={block.interval}")
    if isinstance(block, TensorStepBlock) and block.lanes > 1:
        words.append(f"lanes={block.lanes}")
    return words


def describe_routing(packets: Packets, vendor: str) -> str:
    """Return a sheet's section with the figures of this very form, or else of a related one."""
    if vendor == StandardCells.name:
        return f"\n## Cells and clock\n\n{_FOR_CELLS}"
    words, paragraphs = name_form(packets.component), []
    own = " ".join(words), vendor
    related = itertools.product([own[0], *words[:1]], [vendor, "portable", "ecp5"])
    routed = [(text, kind) for text, kind in related if text in read_routed(kind)]
    if isinstance(packets.component, WordSolver):
        has_default_beats = len(packets.i.payload.data) == WORD
    else:
        has_default_beats = packets.beats == {"i": 1, "o": 1} and not packets.flag_word
    if own not in routed or not has_default_beats:
        paragraphs.append(UNROUTED)
    for text, kind in routed[:1]:
        option = "" if kind == "portable" else f" --vendor {kind}"
        paragraphs.append(_ROUTED.format(**read_routed(kind)[text], option=option))
        if text in FLOORPLANNED:
            paragraphs.append(_FLOORPLAN)
    return "\n\n".join(["\n## Cells and clock", *paragraphs])
