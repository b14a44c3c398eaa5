"""Each block of `tmesh_hw.streams` gives the golden bits under random stalls and resets."""

import collections
import re
import subprocess
from pathlib import Path

import numpy as np
import pytest
from amaranth import Value

from tests.hw.ip.test_tensor_exports import needs_icarus
from tmesh.core.tensor.golden.quads import pack_hermitian
from tmesh_hw import streams
from tmesh_hw.export import TOP, convert
from tmesh_hw.export.portable_verilog import portable_verilog
from tmesh_hw.vendor import Ecp5, Portable, StandardCells
from tmesh_hw.vendor.ecp5.export import Ecp5Export
from tmesh_sim.payload_rows import fields, pack, rows

BENCH = Path(__file__).with_name("streams_tb.v")
VENDORS = {"portable": Portable(), "ecp5": Ecp5(), "cells": StandardCells()}

F = 12
FIRST_U = np.random.default_rng(0).integers(-(2**F) // 2, 2**F // 2, (4, 4, 2))

BLOCKS = {
    "step": lambda: streams.Step(interval=16, f=F, u=FIRST_U),
    "fast step": lambda: streams.Step(f=F, u=FIRST_U),
    "kronecker": lambda: streams.Kronecker(interval=16, f=F),
    "fast kronecker": lambda: streams.Kronecker(f=F),
    "mac": lambda: streams.Mac(interval=16, f=F, u=FIRST_U),
    "fast mac": lambda: streams.Mac(f=F, u=FIRST_U),
    "partial trace": lambda: streams.PartialTrace(f=F),
    "jacobi": lambda: streams.Jacobi(n=2, f=F),
    "parallel jacobi": lambda: streams.ParallelJacobi(n=2),
}
IN_CI = [
    ("step", "ecp5"),
    ("kronecker", "portable"),
    ("mac", "portable"),
    ("partial trace", "portable"),
    ("jacobi", "portable"),
    ("parallel jacobi", "portable"),
]
FURTHER = [
    *((name, vendor) for name in BLOCKS for vendor in ("portable", "ecp5")),
    ("mac", "cells"),
]


def draw_operands(block, rng, words):
    """Return rows of random numbers, of which every third operand is large enough to saturate."""
    layout = fields(block.i.payload.shape())
    limits = np.array([2 ** (field.width - 1) for field in layout])
    numbers = rng.integers(-limits, limits, (60, words, len(layout)))
    numbers[np.arange(60) % 3 > 0] //= 8
    if isinstance(block, streams.Step):
        numbers[..., [0, 1, 4, 5]] = abs(numbers[..., [0, 1, 4, 5]] + 1) // 2 + 2**F // 4
    if isinstance(block, streams.Mac):
        x = numbers[..., :32].reshape(-1, 4, 4, 2)
        numbers[:, 0, :32] = ((x + x.swapaxes(1, 2) * [1, -1]) / 2).astype(int).reshape(-1, 32)
    if layout[-1].width == 1:
        numbers[..., -1] = rng.random((60, 1)) < 0.1
    return numbers.reshape(-1, len(layout))


def draw_operator_rows(rng):
    """Return the rows of 12 operators. One has a flag, and one has eight rows."""
    last = np.arange(48) % 4 == 3
    last[19] = False
    return rows(rng.integers(-(2**F) // 2, 2**F // 2, (48, 8)), last, np.arange(48) == 11)


def predict(block, operand, u, is_flagged):
    """Return the rows of numbers that `o` must give for the rows `operand`."""
    numbers = operand[0]
    match block:
        case streams.Step():
            step = block.model(u, numbers[:4], numbers[4:])
            flags = step.saturated | is_flagged, step.vanished
            return [[*pack_hermitian(step.states).flat, *flags]]
        case streams.Kronecker():
            x, saturated = block.model(numbers[:4], numbers[4:])
            return [[*x.flat, saturated]]
        case streams.Mac():
            y, saturated = block.model(u, numbers[:32].reshape(4, 4, 2))
            return [[*y, saturated or numbers[32] or is_flagged]]
        case streams.PartialTrace():
            return [[*block.model(numbers[:12]).flat, numbers[12]]]
    (result,) = block.model(operand.T)
    return [[number, place == len(result) - 1] for place, number in enumerate(result)]


def read_ecp5_models():
    """Return the project's models of cells, and Yosys's of the carry chain."""
    folder = Ecp5.library.parent
    text = "".join((folder / f"{name}_sim.vh").read_text("utf-8") for name in ("common", "ccu2c"))
    modules = re.findall(r"^module (?:LUT2|LUT4|CCU2C)\b.*?^endmodule\n", text, re.M | re.S)
    return Ecp5Export().cell_models() + "".join(modules)


def simulate(block, vendor, operands, operator_rows, words, folder):
    """Run the Verilog bench, and return its events as (kind, cycle, value)."""
    text = portable_verilog(convert(block, vendor), TOP, TOP)
    text = re.sub(r"\(\* ram_style .* \*\)", "", text)  # Icarus takes none before a ROM's function
    (folder / "block.sv").write_text(text + (read_ecp5_models() if vendor.library else ""), "utf-8")
    u_port = getattr(block, "i_u", None)
    stimuli = {"operands": (operands, block.i), "rows": (operator_rows, u_port)}
    for name, (numbers, port) in stimuli.items():
        lines = [f"{pack(row, fields(port.payload.shape())):x}" if port else "0" for row in numbers]
        (folder / f"{name}.hex").write_text("\n".join(lines), "utf-8")
    life = 3 * block.latency + 60
    sizes = {"WORDS": words, "OPERANDS": len(operands), "ROWS": len(operator_rows)}
    sizes |= {"LIFE": life, "CYCLES": 5 * life}
    ports = {"I": block.i, "O": block.o, "U": u_port or block.i}
    sizes |= {name: len(Value.cast(port.payload)) for name, port in ports.items()}
    command = ["iverilog", "-g2012", "-s", "bench", "-o", "bench", BENCH, "block.sv"]
    command += [f"-Pbench.{name}={size}" for name, size in sizes.items()]
    command += ["-DHAS_U"] if u_port else []
    subprocess.run(command, cwd=folder, check=True)
    log = subprocess.check_output(["vvp", "-n", "bench"], cwd=folder, text=True, timeout=600)
    events = [line.split() for line in log.splitlines() if "$finish" not in line]
    return [(kind, int(cycle), int(value, 16)) for kind, cycle, value in events]


@needs_icarus
@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "vendor"),
    [*IN_CI, *(pytest.param(*x, marks=pytest.mark.long) for x in FURTHER if x not in IN_CI)],
)
def test_a_block_keeps_its_bits_and_its_latency_under_stalls_and_resets(name, vendor, tmp_path):
    block, rng = BLOCKS[name](), np.random.default_rng(1)
    words = 4 if "jacobi" in name else 1
    operands, operator_rows = draw_operands(block, rng, words), draw_operator_rows(rng)
    events = simulate(block, VENDORS[vendor], operands, operator_rows, words, tmp_path)

    layout, first_delays = fields(block.o.payload.shape()), []
    for kind, cycle, value in events:
        if kind == "reset":
            u, is_flagged, first_cycle, has_offered = FIRST_U, False, None, False
            owed, taken, new_rows = collections.deque(), [], []
        elif kind == "row":
            new_rows.append(operator_rows[value])
            *_, is_last, has_flag = new_rows[-1]
            if is_last:
                u = np.array(new_rows)[-4:, :8].reshape(4, 4, 2) if len(new_rows) >= 4 else None
                is_flagged, new_rows = has_flag or len(new_rows) != 4, []
        elif kind == "operand":
            taken.append(operands[value])
            if len(taken) == words:
                results = predict(block, np.array(taken), u, is_flagged)
                owed.extend(pack(np.array(row, np.int64), layout) for row in results)
                taken, first_cycle = [], first_cycle or cycle
        else:
            assert value == owed[0], f"cycle {cycle}"
            if not has_offered:
                first_delays.append(cycle - first_cycle)
            has_offered = True
            if kind == "result":
                owed.popleft()

    counts = collections.Counter(kind for kind, *_ in events)
    assert not owed
    assert counts["reset"] >= 3
    assert min(counts["result"], counts["waits"]) >= 20
    if words == 1:
        assert set(first_delays) == {block.latency}
    else:
        assert max(first_delays) <= block.latency
