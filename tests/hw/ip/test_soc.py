"""The export for a SoC: its Verilog, and its script as far as a plain Tcl shell can tell."""

import dataclasses
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh_hw.ip import package, soc
from tmesh_sim.exports import findings

needs_tcl = pytest.mark.skipif(not shutil.which("tclsh"), reason="tclsh is missing")

CHIPS = {
    "zynq7020": "xc7z020clg400-1",
    "k26": "xck26-sfvc784-2LV-c",
    "zu7ev": "xczu7ev-ffvc1156-2-e",
}


@pytest.fixture
def export(tmp_path, monkeypatch):
    """Gives a configuration's files by suffix, without the Verilog, which takes a minute."""
    monkeypatch.setattr(soc, "write_verilog", lambda *_: "")
    monkeypatch.setattr(package, "verilog", lambda *_: "")
    return lambda config: {p.suffix: p for p in package.write(config, tmp_path / "a b", "mine")}


def run_script(script: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run a script with a chip, a slack and its own arguments, as if Vivado had built it."""
    for name in ("runs/impl_1/system_wrapper.bit", "gen/sources_1/bd/system/hw_handoff/system.hwh"):
        product = script.with_name("mine_project") / f"soc.{name}"
        product.parent.mkdir(parents=True)
        product.touch()
    command = ["tclsh", Path(__file__).with_name("vivado_stand_in.tcl"), script, *arguments]
    return subprocess.run(command, capture_output=True, text=True)


@needs_tcl
@pytest.mark.parametrize("part", soc.PARTS)
def test_the_script_connects_every_port_of_the_engine(part, export):
    files = export(f"{part}-trail")
    shell = run_script(files[".tcl"], CHIPS[part], "0.1", "250")
    assert (shell.returncode, shell.stderr) == (0, "")
    nets = re.findall(r"^connect_bd_\w+\t(\S+)\t(\S+)$", shell.stdout, re.MULTILINE)
    drivers, pins = {sink: source for source, sink in nets}, {pin for net in nets for pin in net}
    assert len(drivers) == len(nets)
    cells = re.findall(r"^create_bd_cell.*\t(\w+)$", shell.stdout, re.MULTILINE)
    assert {pin.partition("/")[0] for pin in pins} == set(cells)
    ports = re.findall(r"^ +([sm]_axi[sl]|\w+)\w* : ", files[".vhd"].read_text(), re.MULTILINE)
    assert {pin for pin in pins if "engine/" in pin} == {f"engine/{port}" for port in ports}
    for port, mhz in (("relax_clk", 250), ("aclk", 125)):
        assert f"CLKOUT{drivers[f'engine/{port}'][-1]}_REQUESTED_OUT_FREQ {mhz}" in shell.stdout
    assert drivers["engine/aresetn"] == "dma/mm2s_prmry_reset_out_n"
    assert ("processing_system7" in shell.stdout) == (part == "zynq7020")
    assert all(files[".tcl"].with_suffix(suffix).exists() for suffix in (".bit", ".hwh"))


@needs_tcl
def test_a_design_that_misses_its_clock_gives_no_bitstream(export):
    script = export("k26-trail")[".tcl"]
    assert "the design misses 100 MHz" in run_script(script, CHIPS["k26"], "-0.1").stderr
    assert not script.with_suffix(".bit").exists()


@pytest.mark.parametrize(("config", "is_soc"), [("k26-trail", True), ("ecpix5-trail", False)])
def test_only_an_engine_for_a_soc_has_a_second_clock(config, is_soc, export):
    files = export(config)
    assert (".tcl" in files) == is_soc
    for suffix in (".sdc", ".vhd", ".py", ".md"):
        assert ("relax_clk" in files[suffix].read_text("utf-8")) == is_soc


@pytest.mark.usefixtures("export")
def test_the_tensor_engine_is_exported_for_a_kria(tmp_path):
    assert main(["verilog", "--config=ecpix5-tensor", "--part=k26", f"--folder={tmp_path}"]) == 0
    texts = {path.suffix: path.read_text("utf-8") for path in tmp_path.glob("tmesh_*")}
    assert "kv260_som" in texts[".tcl"]
    assert "clock of the tensor unit" in texts[".md"]
    assert "SWEEP_OPERATORS" in texts[".h"]


@pytest.mark.parametrize(
    ("config", "part", "message"),
    [("ecpix5-map", "k26", "relax_lanes must not be 0"), ("k26-trail", "k27", "part must be")],
)
def test_a_wrong_engine_or_part_is_refused(config, part, message, tmp_path):
    with pytest.raises(ValueError, match=message):
        package.write(config, tmp_path, part=part)


@pytest.mark.long
def test_the_verilog_has_its_attributes_and_passes_the_linters(tmp_path):
    config = dataclasses.replace(CONFIGS["ulx3s-25f-trail"], relax_bodies=1024)
    text = package.write(config, tmp_path, part="k26")[0].read_text("utf-8")
    assert re.search(r"ASSOCIATED_BUSIF .*\n  input aclk;", text)
    assert "posedge relax_clk" in text
    assert re.search(r'ram_style = "ultra" \*\)\n  reg .*momenta', text)
    result = findings(text)
    assert (result.icarus or "", result.verilator, result.paths) == ("", "", set())
