"""A bare export gives the golden bits under a clock enable, and is hardly larger than its block."""

import json
import re
import subprocess
import sys

import pytest

from tests.hw.export.test_power_up import powered_up
from tests.hw.ip.test_design import run
from tests.hw.ip.test_tensor_exports import needs_icarus
from tmesh.cli import main
from tmesh_hw import yosys
from tmesh_hw.catalogue import block
from tmesh_hw.export import convert
from tmesh_hw.ip import bare_design
from tmesh_hw.ip.block import EXPORT_VENDORS
from tmesh_hw.ip.design import FILES
from tmesh_hw.vendor.ecp5.export import Ecp5Export
from tmesh_sim.exports import findings, lint

SMALLEST = (
    "tensor-partial-trace",
    "tensor-kronecker interval=16",
    "tensor-mac interval=16",
    "tensor-step interval=16",
)
FASTEST = "tensor-kronecker", "tensor-mac", "tensor-step"

#: Each block once, on the two vendors for FPGAs.
IN_CI = list(zip(SMALLEST, ["portable", "portable", "portable", "ecp5"], strict=True))
ON_FPGAS = [(text, vendor) for text in (*SMALLEST, *FASTEST) for vendor in ("portable", "ecp5")]
FURTHER = [
    *ON_FPGAS,
    *((text, "cells") for text in SMALLEST),
    *((f"{text} f={f}", "ecp5") for text in SMALLEST for f in (12, 24)),
    ("tensor-mac interval=4 f=10", "portable"),
    ("tensor-step interval=4 lanes=2 f=17", "portable"),
]


def list_cases(quick, further):
    return [*quick, *(pytest.param(*x, marks=pytest.mark.long) for x in further if x not in quick)]


def export(folder, text, vendor="portable"):
    """Export a block as mine.v, and return the command that runs its testbench."""
    options = "--bare", "--name=mine", f"--vendor={vendor}", f"--folder={folder}"
    assert main(["verilog", text, *options]) == 0
    return re.search("iverilog .*", (folder / "mine.tb.v").read_text("utf-8"))[0]


@needs_icarus
@pytest.mark.slow
@pytest.mark.parametrize(("text", "vendor"), list_cases(IN_CI, FURTHER))
def test_a_block_gives_the_golden_bits_under_a_random_enable_from_any_power_up(
    text, vendor, tmp_path
):
    command, source = export(tmp_path, text, vendor), tmp_path / "mine.v"
    verilog = source.read_text("utf-8")
    if "cells.sv" in command:
        assert lint("--top", "mine", tmp_path / "mine.cells.sv", source) == ""
    else:
        assert findings(verilog).clean
    assert ("MULT18X18D" in verilog) == (vendor == "ecp5" and not re.search("trace|24", text))
    source.write_text(powered_up(verilog), "utf-8")
    assert "PASS: 32 results" in run(tmp_path, "sh", "-c", command)


@needs_icarus
@pytest.mark.slow
def test_the_testbench_finds_multipliers_that_ignore_the_enable(tmp_path):
    command, source = export(tmp_path, SMALLEST[1], "ecp5"), tmp_path / "mine.v"
    assert "PASS" in run(tmp_path, "fusesoc", "--cores-root", ".", "run", "--target", "sim", "mine")
    run(tmp_path, "sh", "-c", f"{command} +vcd")
    assert " o_valid $end" in (tmp_path / "mine.vcd").read_text("utf-8")
    source.write_text(re.sub(r"\.CE0\(.*\)", ".CE0(1'b1)", source.read_text("utf-8")), "utf-8")
    with pytest.raises(AssertionError, match=r"FAIL: in cycle \d+, o_k is \w+, not"):
        run(tmp_path, "sh", "-c", command)


def count_luts(folder, source, vendor):
    """Synthesise Verilog or RTLIL for an ECP5, and count the LUT4 of logic, carries and RAMs."""
    synthesis = Ecp5Export.synthesis if vendor == "ecp5" else ["synth_ecp5 -nowidelut"]
    (folder / "top.v").write_text(source, "utf-8")
    rtlil, read = (source, []) if "endmodule" not in source else ("", [f"read -sv {folder}/top.v"])
    printed = yosys.run(rtlil, *read, *synthesis, "tee -q -o {out} stat -json")
    cells = json.loads(printed)["design"]["num_cells_by_type"]
    sizes = {"LUT4": 1, "CCU2C": 2, "TRELLIS_DPR16X4": 6}
    return sum(size * cells.get(name, 0) for name, size in sizes.items())


@pytest.mark.slow
@pytest.mark.parametrize(("text", "vendor"), list_cases(IN_CI[:1], ON_FPGAS))
def test_an_export_has_at_most_a_tenth_more_luts_than_its_block(text, vendor, tmp_path):
    inner = block(text).block
    own = count_luts(tmp_path, convert(inner, EXPORT_VENDORS[vendor]), vendor)
    exported = count_luts(tmp_path, bare_design(block(text), text, vendor=vendor).verilog, vendor)
    print(f"{text}, {vendor}: {exported} LUTs, and {own} in the block")
    assert 0 < exported <= 1.1 * own


@pytest.mark.slow
def test_all_files_have_the_ports_of_the_module(tmp_path):
    command = sys.executable, "-m", "tmesh", "verilog", "tensor-partial-trace f=12", "--bare"
    done = subprocess.run([*command, f"--folder={tmp_path}"], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    name = "tmesh_tensor_partial_trace_f12_bare"
    texts = {x.name.removeprefix(f"{name}."): x.read_text("utf-8") for x in tmp_path.iterdir()}
    assert texts.keys() == {"v", "md", "tb.v", "sdc", "core", "vhd"}
    declared = re.findall(r"^  (in|out)put (?:\[(\d+):0\] )?(\w+);", texts["v"], re.M)
    ports = {(port, str(int(top or 0) + 1), way) for way, top, port in declared}
    assert {("i_y", str(12 * 31), "in"), ("ce", "1", "in"), ("o_first", "128", "out")} < ports
    assert set(re.findall(r"^\| `(\w+)` \| (\d+) \| (in|out)", texts["md"], re.M)) == ports
    assert set(re.findall(r"(\w+) : (in|out) ", texts["vhd"])) == {(x[0], x[2]) for x in ports}
    assert re.findall(r"get_ports (\w+)", texts["sdc"]) == ["clk"]


@pytest.mark.slow
def test_the_sheet_of_a_mac_has_its_timing_and_no_word_of_packets():
    sheet = FILES["md"](bare_design(block("tensor-mac interval=16 f=10"), ""))
    assert "| to its result | 34 |\n| to the next operand, at the least | 16 |" in sheet
    assert "| 0 | `u[0]` | 1 | 4 |\n| 1 | `u[0]` | 5 | 8 |" in sheet
    assert not re.search("AXI|axis|packet|TLAST|MHz", sheet)


@pytest.mark.parametrize(
    "arguments",
    [
        [],
        ["tensor-jacobi"],
        ["cordic f=16"],
        ["tensor-mac", "--beat=32"],
        ["tensor-mac", "--flag-word"],
    ],
)
def test_only_a_block_that_never_stalls_is_exported_bare(arguments, tmp_path, capsys):
    assert main(["verilog", *arguments, "--bare", f"--folder={tmp_path}"]) == 2
    assert re.fullmatch(r".*bare: .*\n", capsys.readouterr().err)
