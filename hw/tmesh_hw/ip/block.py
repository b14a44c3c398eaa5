"""Export of a single block as a module that takes and returns packets."""

import re
from collections.abc import Iterator

from amaranth.lib import wiring

from tmesh_hw.export import Packets, verilog
from tmesh_hw.export.tops import list_streams
from tmesh_hw.ip.design import Design, Port
from tmesh_hw.ip.tensor import TENSOR_BLOCKS
from tmesh_hw.ip.testbench import write_testbench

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
) -> Design:
    """Prepare the block `component` for export as a Verilog module with AXI4-Stream ports.

    Parameters
    ----------
    made_of: a short description of the block, which the exported files quote.
    name: the module's name; by default one is generated, with a digest of the circuit.
    beat: the width of TDATA in bits, or 0 for a whole operand per transfer.
    hertz: the clock rate for the timing constraints.
    flag_word: send one-bit fields in an extra word of TDATA, instead of in TUSER.
    """
    packets = Packets(component, beat, flag_word)
    text = verilog(packets, name or None)
    name = re.findall(r"^module (\w+)", text, re.MULTILINE)[-1]
    bench = write_testbench(name, packets) if type(component) in TENSOR_BLOCKS.values() else ""
    return Design(name, made_of, text, list(_ports(packets)), hertz, packets=packets, bench=bench)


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
