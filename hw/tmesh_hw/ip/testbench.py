"""A self-checking Verilog testbench for an exported block, with results from its golden model."""

from collections.abc import Iterable
from pathlib import Path

import numpy as np

from tmesh_hw.export import Packets

#: The operands of a testbench.
OPERANDS = 32


def write_testbench(name: str, packets: Packets) -> str:
    """Return a testbench for the module `name`, which holds one of `tmesh_hw.ip.tensor`."""
    rng, fields = np.random.default_rng(0), packets.numbers["i"]
    limits = np.array([1 << field.width - 1 for field in fields])
    # Only some operands overflow. The flags change seldom, since each change drains the solver.
    shifts = rng.integers(4, size=(OPERANDS, 1))
    operands = rng.integers(-limits, limits, (OPERANDS, len(fields))) >> shifts
    for bit, flag in enumerate(packets.flags("i")):
        operands[:, fields.index(flag)] = 4 * np.arange(OPERANDS) // OPERANDS >> bit & 1
    sent = packets.encode_packet("i", operands)
    expected = packets.encode_packet("o", packets.component.model(operands))
    i, o = packets.i.payload.shape(), packets.o.payload.shape()
    ports = (
        f".{side}_axis_t{key}({wire}[{field.offset} +: {field.width}])"
        for side, wire, layout in (("s", "offered", i), ("m", "got", o))
        for key, field in layout
        if field.width
    )
    template = Path(__file__).with_name("testbench.v.in").read_text(encoding="utf-8")
    return template.format(
        name=name,
        sizes=f"SENT = {len(sent)}, EXPECTED = {len(expected)}, IN = {i.size}, OUT = {o.size}",
        ports=",\n    ".join(ports),
        beats=_fill_array("sent", i.size, sent) + _fill_array("expected", o.size, expected),
    )


def _fill_array(name: str, bits: int, beats: Iterable[int]) -> str:
    return "".join(f"\n    {name}[{n}] = {bits}'h{beat:x};" for n, beat in enumerate(beats))
