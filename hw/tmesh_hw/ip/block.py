"""Export of a single block as a module that takes and returns packets."""

import re
from collections.abc import Iterator

from amaranth.lib import wiring

from tmesh.support import checks
from tmesh_hw.export import Packets, verilog
from tmesh_hw.export.packets import WORD
from tmesh_hw.export.portable_verilog import WAIVED, add_waivers
from tmesh_hw.export.tops import list_streams
from tmesh_hw.export.word_packets import WordPackets
from tmesh_hw.ip.design import Design, Port
from tmesh_hw.ip.names import name_module
from tmesh_hw.ip.routed import name_form
from tmesh_hw.ip.tensor import TENSOR_BLOCKS
from tmesh_hw.ip.testbench import write_testbench
from tmesh_hw.ip.word_solver import WordSolver
from tmesh_hw.vendor import Ice40, Portable, StandardCells, Vendor
from tmesh_hw.vendor.ecp5.export import Ecp5Export

#: The choices of ``tmesh verilog --vendor``.
EXPORT_VENDORS = {
    vendor.name: vendor for vendor in (Portable(), Ecp5Export(), Ice40(), StandardCells())
}

#: An instance of a vendor's cell.
_MACRO = re.compile(r"^ +(MULT18X18D|DP16KD) ", re.MULTILINE)

#: Further warnings of `verilator -Wall` that an export with such cells waives, with the reasons.
_WAIVED_AT_CELLS = {"PINMISSING": "a block RAM's unused data pins stay open"}
_WAIVED_IN_MODELS = {
    **{
        rule: WAIVED[rule]
        for rule in ("DECLFILENAME", "PROCASSINIT", "TIMESCALEMOD", "WIDTHEXPAND")
    },
    "GENUNNAMED": "the checks of parameters need no names",
    "UNUSEDPARAM": "a model takes all parameters of its cell",
    "UNUSEDSIGNAL": "a model has all pins of its cell",
}

#: The meanings of the ports of a stream.
_MEANINGS = {
    "data": "numbers of a packet",
    "user": "flags of a packet",
    "last": "the beat ends its packet",
    "valid": "a beat is offered",
    "ready": "the beat is taken",
}


def block_design(
    component: wiring.Component,
    made_of: str,
    name: str = "",
    beat: int = 0,
    hertz: float = 1e8,
    flag_word: bool = False,
    vendor: str = "portable",
) -> Design:
    """Prepare the block `component` for export as a Verilog module with AXI4-Stream ports.

    Parameters
    ----------
    made_of: a short description of the block, which the exported files quote.
    name: the module's name; by default that of `name_export`.
    beat: the width of TDATA in bits, or 0 for a whole operand per transfer. An eigensolver of a
       chosen size has 32 bits by default, and always sends its flags in a word.
    hertz: the clock rate for the timing constraints.
    flag_word: send one-bit fields in an extra word of TDATA, instead of in TUSER.
    vendor: "portable", "ecp5" for that family's multipliers and memories, "ice40" for a family
       without LUT memory, or "cells" for the arithmetic of an ASIC.
    """
    platform = find_vendor(vendor)
    packets = wrap_in_packets(component, beat, flag_word)
    text = verilog(packets, name or name_export(packets, vendor), platform)
    name = re.findall(r"^module (\w+)", text, re.MULTILINE)[-1]
    has_bench = type(component) in TENSOR_BLOCKS.values() or isinstance(component, WordSolver)
    text, cells = add_cell_models(text, platform)
    return Design(
        name,
        made_of,
        text,
        list(_ports(packets)),
        hertz,
        packets=packets,
        bench=write_testbench(name, packets, bool(cells)) if has_bench else "",
        vendor=vendor,
        cells=cells,
    )


def name_export(packets: Packets, vendor: str) -> str | None:
    """Return a module's default name, from its block, parameters, packets and `vendor`.

    Return None for a component that `tmesh_hw.catalogue.block` did not build, since its parameters
    are unknown.
    """
    block = packets.component
    if not hasattr(block, "specification"):
        return None
    has_words = isinstance(packets, WordPackets)
    return name_module(
        " ".join(name_form(block)) or block.specification,
        f"beat{packets.beat}" if packets.beat != (WORD if has_words else 0) else "",
        "flag_word" if packets.flag_word and not has_words else "",
        "" if vendor == Portable.name else vendor,
    )


def find_vendor(name: str) -> Vendor:
    """Return the vendor that ``--vendor`` names. Raises `InvalidInput` for an unknown one."""
    return EXPORT_VENDORS[checks.choice("vendor", name, list(EXPORT_VENDORS))]


def add_cell_models(text: str, vendor: Vendor) -> tuple[str, str]:
    """Return a module's `text` with the waivers for its cells, and their models or else ""."""
    if not _MACRO.search(text):
        return text, ""
    return add_waivers(text, _WAIVED_AT_CELLS), add_waivers(vendor.cell_models(), _WAIVED_IN_MODELS)


def wrap_in_packets(component: wiring.Component, beat: int = 0, flag_word: bool = False) -> Packets:
    """Return the `Packets` behind which `component` is exported."""
    if isinstance(component, WordSolver):
        return WordPackets(component, beat)
    return Packets(component, beat, flag_word)


def _ports(packets: Packets) -> Iterator[Port]:
    yield Port("aclk", 1, False, "clock of everything, rising edge")
    yield Port("aresetn", 1, False, "reset, low: falls at any time, rises with the clock")
    for side, prefix in list_streams(packets):
        members = {**getattr(packets, side).payload.shape().members, "valid": 1, "ready": 1}
        for name, width in members.items():
            if width:
                output = (side == "o") != (name == "ready")
                meaning = f"U: {_MEANINGS[name]}" if side == "i_u" else _MEANINGS[name]
                yield Port(f"{prefix}_t{name}", int(width), output, meaning)
    if isinstance(packets, WordPackets):
        yield Port("m_axis_tkeep", len(packets.o.payload.data) // 8, True, "all ones")
