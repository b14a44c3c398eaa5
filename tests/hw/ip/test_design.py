"""The files beside a module are true, and other people's tools read them."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from systemrdl import RDLCompiler

from tests.hw.ip.counting_stand_in import Counting
from tmesh_hw.catalogue import block, blocks
from tmesh_hw.export import Packets
from tmesh_hw.ip import block_design, package, write
from tmesh_hw.ip.design import FILES, Design
from tmesh_hw.ip.registers import REGISTERS
from tmesh_sim.exports import PACKED
from tmesh_sim.toolchain import verilator_environment

EXAMPLE = Path(__file__).parents[3] / "examples" / "core" / "verilog" / "eigensolver_tb.v"


@pytest.fixture(scope="module")
def solver(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the module of the example, made as its head says."""
    command = re.search(
        r"tmesh verilog '(.*)' --beat (\d+) --name (\w+)", EXAMPLE.read_text("utf-8")
    )
    assert command is not None
    folder = tmp_path_factory.mktemp("solver")
    text, beat, name = command.groups()
    write(block_design(block(text), text, name, int(beat)), folder)
    shutil.copy(EXAMPLE, folder)
    return folder


def run(folder: Path, *command: str) -> str:
    done = subprocess.run(
        command, cwd=folder, env=verilator_environment(), capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def run_as_printed(folder: Path, commands: list[str]) -> str:
    """Run the `commands` of an example, without the tests' settings for Verilator."""
    path = f"PATH={Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    faster = "MAKEFLAGS=OPT_FAST=-O0 OPT_GLOBAL=-O0 VM_PARALLEL_BUILDS=0"
    return run(
        folder, "env", "-u", "VERILATOR_ROOT", path, faster, "sh", "-ec", "\n".join(commands)
    )


@pytest.mark.long_cases(simulator=["verilator"])
@pytest.mark.parametrize("simulator", ["iverilog", "verilator"])
def test_the_example_finds_the_eigenvalues_of_a_noisy_bell_state(
    simulator: str, solver: Path
) -> None:
    if simulator == "iverilog" and shutil.which("iverilog") is None:
        pytest.skip("iverilog is not on PATH (Debian: apt-get install iverilog)")
    commands = re.findall(rf"^//   \$ ({simulator}.*)", EXAMPLE.read_text("utf-8"), re.M)
    said = run_as_printed(solver, commands)
    found = re.findall(r"eigenvalue \d: (\S+)", said)
    assert found == ["0.0500", "0.0500", "0.0500", "0.8500"]


#: Programs that read a description of the module.
READERS = {
    "h": ("gcc", "-fsyntax-only", "-Wall", "-Werror"),
    "vhd": ("ghdl", "-a"),
    "py": ("python3", "-m", "py_compile"),
}


@pytest.fixture(scope="module")
def engine(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the files of the small tensor engine, around a stand-in for its circuit."""
    folder = tmp_path_factory.mktemp("engine")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(package, "Engine", Counting)
        package.write("ulx3s-25f-tensor", str(folder))
    return folder


@pytest.mark.slow
@pytest.mark.parametrize("suffix", READERS)
def test_descriptions_are_read_by_their_tools(suffix: str, solver: Path, engine: Path) -> None:
    tool, *options = READERS[suffix]
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not on PATH")
    for folder, name in ((solver, "solver"), (engine, "tmesh_ulx3s_25f_tensor")):
        run(folder, tool, *options, f"{name}.{suffix}")


def test_a_systemrdl_compiler_finds_the_registers(tmp_path: Path) -> None:
    file, compiler = tmp_path / "some.rdl", RDLCompiler()
    file.write_text(FILES["rdl"](Design("some", "an engine", "", [], 1e8, REGISTERS)), "utf-8")
    compiler.compile_file(str(file))
    found = {one.inst_name: one for one in compiler.elaborate().top.registers()}
    assert [one.absolute_address for one in found.values()] == [one.address for one in REGISTERS]
    assert [name for name, one in found.items() if one.has_sw_writable] == ["control"]


@pytest.mark.parametrize("text", PACKED)
@pytest.mark.parametrize("flag_word", [False, True])
def test_every_block_has_its_words_and_its_pace(text: str, flag_word: bool) -> None:
    design = Design("some", text, "", [], 1e8, packets=Packets(block(text), 64, flag_word))
    assert design.packets is not None
    page, header = FILES["md"](design), FILES["h"](design)
    paces = {"registration": "a set every [1-9]", "gossip": "two links of a sweep is [1-9]"}
    paces["relax"] = "a link takes a clock for each row"
    usual = r"after [1-9]\d* clocks, .* begins an operation every [1-9]"
    assert re.search(paces.get(text.split()[0], usual), page)
    header = re.sub(r"union \{\s+(.*)(\n    .*)+\n  \};", r"\1", header)  # its first member
    for side, what in (("i", "command"), ("o", "reply")):
        (members,) = re.findall(rf"typedef struct {{([^}}]*)}} some_{what};", header)
        words = sum(int(count) for count in re.findall(r"\[(\d+)\];", members))
        assert 32 * words == 64 * design.packets.beats[side]  # whole beats, as DMA engines write


def test_the_files_of_the_gossip_block_have_its_commands() -> None:
    packets = Packets(block("gossip f=14 agents=4 links=4"), 32)
    design = Design("mesh", "", "", [], 1e8, packets=packets)
    row = "| 0x54 | WRITE_LINKS | 0: `link`; 1–2: `agents`; 3–6: `rotation` |"
    assert row in FILES["md"](design)
    assert "#define MESH_WRITE_LINKS 0x54\n" in FILES["h"](design)


@pytest.mark.skipif(not shutil.which("gcc"), reason="gcc is not on PATH")
def test_a_c_program_fills_the_words_of_relax_by_their_names(tmp_path: Path) -> None:
    packets = Packets(block("relax lanes=1 bodies=2 links=2 rows=2"), 128)
    (tmp_path / "fit.h").write_text(FILES["h"](Design("fit", "", "", [], 1e8, packets=packets)))
    (tmp_path / "main.c").write_text("""
        #include <stdio.h>
        #include "fit.h"
        int main(void) {
          fit_command c = {{FIT_WRITE_ROWS},
                           .write_rows = {.row = 1, .b = {-4, 5}, .deviation = 8}};
          for (unsigned n = 0; n < sizeof c / 4; n++) printf("%d ", ((int32_t *)&c)[n]);
        }""")
    run(tmp_path, "gcc", "-std=c11", "-pedantic", "-Wall", "-Werror", "main.c")
    words = run(tmp_path, "./a.out").split()
    assert words[:9] == ["98", "1", "0", "0", "-4", "5", "0", "0", "8"]
    assert len(words) == 12


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("registration f=17", "f must be from 4 to 16, not 17"),
        ("relax lanes=3 bodies=2 links=2 rows=2", "^lanes must be 1, 2, 4, 8 or 16, not 3"),
        ("relax lanes=1 bodies=3 links=2 rows=2", "^bodies must be even, not 3"),
        ("relax lanes=1 bodies=2 links=2 rows=65536", "^rows must be from 2 to 65535"),
        ("gossip f=4 agents=32 links=4", "agents must be from 2 to 31, not 32"),
        ("gossip f=16 agents=4 links=0", "links must be from 1 to 131071, not 0"),
    ],
)
def test_sizes_that_a_block_cannot_have_are_refused(text: str, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        block(text)


@pytest.mark.parametrize(
    ("text", "clocks"), [("complex-multiplier width=18", 4), ("cordic f=16", 3)]
)
def test_short_beats_slow_a_block_down(text: str, clocks: int) -> None:
    """Their operands have four and three words."""
    design = Design("some", text, "", [], 1e8, packets=Packets(block(text), 32))
    assert f"begins an operation every {clocks} clocks on average" in FILES["md"](design)


def test_the_same_blocks_are_exported() -> None:
    assert {text.split()[0] for text in PACKED} == {*blocks()}


def test_every_file_names_the_ports_of_the_module(solver: Path) -> None:
    header = re.search(
        r"module solver\((.*?)\);", (solver / "solver.v").read_text("utf-8"), re.DOTALL
    )
    assert header is not None
    ports = set(re.findall(r"\w+", header[1]))
    assert {"aclk", "s_axis_tuser", "m_axis_tlast"} <= ports
    for suffix, pattern in (
        ("vhd", r"^\s+(\w+) : (?:in|out) "),
        ("py", r"\b[io]_(\w+)="),
        ("md", r"^\| `(\w+)` \| \d+ \| (?:in|out)"),
    ):
        text = (solver / f"solver.{suffix}").read_text("utf-8")
        assert set(re.findall(pattern, text, re.MULTILINE)) == ports, suffix
