"""Registers of an ASIC start with any bits. One clock of reset must make a block usable."""

import random
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from tests.waiting import PATIENCE
from tmesh.core.isa.commands import Command
from tmesh_hw.catalogue import block
from tmesh_hw.export import verilog
from tmesh_robots.sim.block_packets import draw_exchanges
from tmesh_sim.payload_rows import PayloadField, fields, pack, ports, rows
from tmesh_sim.vectors import build, vectors

pytestmark = pytest.mark.skipif(not shutil.which("iverilog"), reason="Icarus Verilog is missing")

BENCH = Path(__file__).with_name("power_up_tb.v")

#: Blocks with their lanes or CORDIC units. The other blocks are parts of these.
BLOCKS = [
    ("complex_multiply", 1),
    ("cordic", 1),
    ("entropy", 1),
    ("geometry", 1),
    ("real_jacobi", 1),
    ("real_jacobi", 2),
    ("normalise", 1),
    ("quotient", 1),
    ("square_root", 1),
    ("tensor_engine", 1),
]


def powered_up(text: str) -> str:
    """Verilog with random bits in each register, and in each memory that starts with zeros."""
    rng = random.Random(0)
    text = re.sub(
        r"(?m)^(  reg .* = (\d+)')h\w+;",
        lambda found: f"{found[1]}h{rng.getrandbits(int(found[2])):x};",
        text,
    )
    text = re.sub(r"(?m)^(  initial \w+ = )0;", r"\1{8{$random}};", text)  # behind a ROM
    return re.sub(r"(\[n\] = )(\d+)'h0+;", r"\1{\2{$random}};", text)


def answers_rightly(name: str, dut: Any, text: str, folder: Path) -> bool:
    """Whether the Verilog of a block gives the replies of its integer model."""
    sent, expected = vectors(name, dut, 8, seed=0)
    out_of = fields(ports(dut)[1])
    replies = collect_replies(dut, text, sent, len(expected), folder)
    return replies == [f"{pack(row, out_of):x}" for row in expected]


def collect_replies(
    dut: Any, text: str, sent: Any, count: int, folder: Path, resets: int = 1
) -> list[str]:
    """Return up to `count` replies of a block's Verilog in hexadecimal, after `resets` clocks."""
    into, out_of = (fields(layout) for layout in ports(dut))
    (folder / "sent.hex").write_text("".join(f"{pack(row, into):x}\n" for row in sent))
    (folder / "block.v").write_text(text)
    sizes = {"SENT": len(sent), "REPLIES": count, "RESETS": resets}
    for side, layout in (("IN", into), ("OUT", out_of)):
        sizes[side] = -(-sum(field.width for field in layout) // 8) * 8
    options = [f"-P{BENCH.stem}.{key}={size}" for key, size in sizes.items()]
    subprocess.run(["iverilog", "-g2005", *options, BENCH, "block.v"], cwd=folder, check=True)
    said = subprocess.check_output(["vvp", "a.out"], cwd=folder, text=True, timeout=PATIENCE)
    return re.findall(r"reply 0*(\w+)", said)


@pytest.mark.long_cases(name=["geometry", "tensor_engine", "real_jacobi"])
@pytest.mark.slow
@pytest.mark.parametrize(("name", "lanes"), BLOCKS)
def test_a_reset_suffices_after_power_up(name: str, lanes: int, tmp_path: Path) -> None:
    dut = build(name, 14, lanes)
    assert answers_rightly(name, dut, powered_up(verilog(dut, "block")), tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("lanes", [1, 4])
def test_relax_survives_sweeps_over_the_words_of_power_up(lanes: int, tmp_path: Path) -> None:
    """Such sweeps have undefined results, but the right number, and do no harm to the next problem.

    From four lanes on, further registers without a reset lie between the parts.
    """
    dut, rng = block(f"relax lanes={lanes} bodies=4 links=2 rows=4"), np.random.default_rng(0)
    blind = rows([Command.READ_LOSSES, Command.RELAX], [[1, 3, *[0] * 9]] * 2)
    sent, expected = [blind], []
    for operands, is_cut, results in draw_exchanges("relax", dut, rng, 0):
        if not is_cut:
            sent.append(rows(operands, np.arange(len(operands)) == len(operands) - 1))
            expected += [
                pack(row, [PayloadField(32, True)] * 5 + [PayloadField(2, False)])
                for row in results
            ]
    text, undefined = powered_up(verilog(dut, "block")), 2 * lanes + 1
    replies = collect_replies(dut, text, np.concatenate(sent), undefined + len(expected), tmp_path)
    assert [int(reply, 16) % 2**162 for reply in replies[undefined:]] == expected


def test_a_program_in_a_rom_leaves_no_unknown_bits_after_one_clock_of_reset(tmp_path: Path) -> None:
    dut = build("tensor_purify", 16, 1)
    assert answers_rightly("tensor_purify", dut, verilog(dut, "block"), tmp_path)


def test_a_block_without_reset_fails_only_with_random_registers(tmp_path: Path) -> None:
    dut = build("cordic", 14, 16)
    text = verilog(dut, "block")
    broken = text.replace("axi_reset <= 1'h1", "axi_reset <= 1'h0")
    assert answers_rightly("cordic", dut, powered_up(text), tmp_path)
    assert answers_rightly("cordic", dut, broken, tmp_path)
    assert not answers_rightly("cordic", dut, powered_up(broken), tmp_path)
