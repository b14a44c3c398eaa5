"""An export tells a user's synthesis all that it needs, and depends on no initial value."""

import re
import shutil

import numpy as np
import pytest

from tests.hw.export.test_power_up import collect_replies
from tmesh.core.isa.commands import Command
from tmesh_hw import yosys
from tmesh_hw.catalogue import block
from tmesh_hw.export import verilog

RELAX = "relax lanes=1 bodies=2 links=2 rows=2"

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def relax() -> str:
    return verilog(block(RELAX), "block")


def test_copied_registers_and_small_memories_keep_their_attributes(relax):
    assert re.search(r'\(\* keep = "true" \*\)\n  reg .*lane0\.local', relax)
    assert '(* ram_style = "distributed" *)\n  reg' in relax
    assert set(re.findall(r"\(\* (\w+)", relax)) <= {"keep", "ram_style", "parallel_case"}


def test_synthesis_sees_no_initial_block(relax):
    assert "initial" not in re.sub(r"`ifndef SYNTHESIS.*?`endif", "", relax, flags=re.DOTALL)


@pytest.mark.skipif(not shutil.which("iverilog"), reason="Icarus Verilog is missing")
def test_the_first_sweep_replies_although_all_registers_start_unknown(relax, tmp_path):
    records = [
        *([Command.WRITE_BODIES, body] for body in (0, 1)),
        [Command.WRITE_BODY_LINKS, 0, 0, 1, 0, 1],
        [Command.WRITE_ROWS, 0],
        *([Command.WRITE_SLOTS, slot] for slot in (0, 1)),
        [Command.RELAX, 0, 1],
    ]
    sent = [[*words, *[0] * (11 - len(words)), words is records[-1]] for words in records]
    unknown = re.sub(r"(?m)^(  reg .*?) = \d+'\w+;", r"\1 ;", relax)
    unknown = re.sub(r"  initial \w+ = 0;", "", unknown)
    assert len(collect_replies(block(RELAX), unknown, np.array(sent), 1, tmp_path, resets=11)) == 1


@pytest.mark.long
def test_each_xilinx_dsp_absorbs_three_stages_of_registers(relax, tmp_path):
    """Yosys leaves some registers of the second factor outside, as beside constant bits."""
    source = tmp_path / "block.v"
    source.write_text(relax)
    passes = "synth_xilinx -top block -run :coarse", "dump -o {out} t:DSP48E1"
    dsps = yosys.run("", f"read_verilog {source}", *passes).split("cell ")[1:]
    assert len(dsps) >= 13  # those of the lane
    for dsp in dsps:
        assert re.findall(r"\\([AMP])REG (?:1'1|1|2)\n", dsp) == ["A", "M", "P"]
