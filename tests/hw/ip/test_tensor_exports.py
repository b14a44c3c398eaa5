"""The exports of the tensor engine and of its blocks work in other people's tools."""

import dataclasses
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

from tests.hw.ip.test_design import run, run_as_printed
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.devices.golden_engine import EngineModel
from tmesh.core.isa.commands import TENSOR, Command
from tmesh.core.isa.packets import Status
from tmesh.core.tensor.commands import Pass
from tmesh_hw.export import Packets
from tmesh_hw.ip.design import FILES, Design
from tmesh_hw.ip.instructions import summarise_engine
from tmesh_hw.ip.registers import REGISTERS
from tmesh_hw.ip.tensor import TENSOR_BLOCKS
from tmesh_sim.exports import findings
from tmesh_sim.tensor_packets import build_packet

ROOT = Path(__file__).parents[3]

needs_icarus = pytest.mark.skipif(not shutil.which("iverilog"), reason="iverilog is not on PATH")


@needs_icarus
@pytest.mark.slow
@pytest.mark.long_cases(name=["tensor-jacobi", "tensor-step"])
@pytest.mark.parametrize("name", TENSOR_BLOCKS)
def test_a_block_passes_the_linters_and_its_own_testbench(name, tmp_path):
    assert main(["verilog", name, "--name=mine", f"--folder={tmp_path}"]) == 0
    text = (tmp_path / "mine.v").read_text("utf-8")
    assert not re.search(r"\.register\b", text)
    found = findings(text)
    assert (found.icarus, found.verilator, found.paths) == ("", "", set())
    assert "PASS: 32 beats" in run(
        tmp_path, *["fusesoc", "--cores-root", ".", "run", "--target", "sim", "mine"]
    )


@needs_icarus
@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        ["tensor-kronecker interval=16", "--vendor=cells"],
        pytest.param(["tensor-step interval=16 lanes=2", "--beat=128"], marks=pytest.mark.long),
        pytest.param(["tensor-step interval=16", "--vendor=cells"], marks=pytest.mark.long),
    ],
    ids=" ".join,
)
def test_a_further_form_passes_the_linters_and_its_own_testbench(arguments, tmp_path):
    assert main(["verilog", *arguments, "--name=mine", f"--folder={tmp_path}"]) == 0
    warnings = findings((tmp_path / "mine.v").read_text("utf-8"))
    assert (warnings.icarus, warnings.verilator, warnings.paths) == ("", "", set())
    command = re.search("iverilog .*", (tmp_path / "mine.tb.v").read_text("utf-8"))[0]
    assert "PASS" in run(tmp_path, "sh", "-c", command)


def test_the_header_of_a_step_with_lanes_has_each_pair_and_each_flag(tmp_path):
    packets = Packets(TENSOR_BLOCKS["tensor-step"](lanes=4))
    sizes = "sizeof(s_command) == 128 && sizeof(s_reply) == 128 && sizeof(s_operator) == 128"
    flags = "S_REPLY_SATURATED == 1 && S_REPLY_SATURATED0 == 2 && S_REPLY_VANISHED3 == 256"
    header = FILES["h"](Design("s", "", "", [], 1e8, packets=packets))
    (tmp_path / "s.c").write_text(f'{header}_Static_assert({sizes} && {flags}, "");', "utf-8")
    run(tmp_path, "gcc", "-fsyntax-only", "-Wall", "-Werror", "s.c")


@needs_icarus
@pytest.mark.slow
@pytest.mark.parametrize("options", [["--beat=32"], ["--beat=128", "--flag-word"]])
def test_a_testbench_follows_the_framing_and_finds_a_fault(options, tmp_path):
    main(["verilog", "tensor-partial-trace", "--name=mine", f"--folder={tmp_path}", *options])
    command = re.search("iverilog .*", (tmp_path / "mine.tb.v").read_text("utf-8"))[0]
    assert "PASS" in run(tmp_path, "sh", "-c", f"{command} +vcd")
    assert " m_valid $end" in (tmp_path / "mine.vcd").read_text("utf-8")
    source = tmp_path / "mine.v"
    source.write_text(source.read_text("utf-8").replace(") + $signed(", ") - $signed(", 1), "utf-8")
    with pytest.raises(AssertionError, match=r"FAIL: result 0, word \d+ \(\w+\[.*\) is \S+, not"):
        run(tmp_path, "sh", "-c", command)


def test_the_header_of_the_step_has_the_packets_of_all_three_streams(tmp_path):
    design = Design("s", "", "", [], 1e8, packets=Packets(TENSOR_BLOCKS["tensor-step"]()))
    sizes = "sizeof(s_command) == 32 && sizeof(s_reply) == 32 && sizeof(s_operator) == 128"
    check = f'_Static_assert({sizes} && S_ONE == 65536, "");'
    (tmp_path / "s.c").write_text(FILES["h"](design) + check, "utf-8")
    run(tmp_path, "gcc", "-fsyntax-only", "-Wall", "-Werror", "s.c")


@pytest.mark.parametrize("relax_hertz", [0, 2e8])
def test_only_the_files_for_a_soc_ask_for_length_words(relax_hertz):
    design = Design("e", "", "", [], 1e8, REGISTERS, relax_hertz=relax_hertz)
    assert "`control`" in FILES["md"](design)
    for suffix in "h", "md":
        assert ("length word" in FILES[suffix](design)) == bool(relax_hertz)


def test_a_sheet_states_the_cells_and_the_clock_after_routing():
    design = Design("s", "", "", [], 1e8, packets=Packets(TENSOR_BLOCKS["tensor-partial-trace"]()))
    assert re.search(r"MHz \|\n.*\n(\| [\d,]+ ){5}\|", FILES["md"](design))


@pytest.mark.parametrize("name", ["ulx3s-25f-tensor", "ecpix5-tensor"])
def test_the_header_packs_like_the_host_and_the_sheet_has_each_command(name, tmp_path):
    design = Design("e", "", "", [], 1e8, config=CONFIGS[name])
    assert all(f"| {each.name} | 0x{each:02X} |" in FILES["md"](design) for each in TENSOR)
    (tmp_path / "e.h").write_text(FILES["h"](design), "utf-8")
    (tmp_path / "main.c").write_text("""
        #include <stdio.h>
        #include "e.h"
        int main(void) {
          int32_t x[] = {-131072, 131071, -1, 0, 1, 2, -3, 4};
          uint8_t packet[E_PACKET_BYTES(2)];
          uint32_t size = e_pack(packet, E_STEP, 0x1234, e_argument(1, E_OPTION_EACH, 200), x, 2);
          for (uint32_t n = 0; n < size; n++) printf("%02x", packet[n]);
        }""")
    run(tmp_path, "gcc", "-std=c99", "-pedantic", "-Wall", "-Wconversion", "-Werror", "main.c")
    record = np.array([[-131072, 131071, -1, 0, 1, 2, -3, 4]])
    words = build_packet(CONFIGS[name], Command.STEP, record, 1, 200)
    words[0, 0] |= 0x1234 << 16
    assert run(tmp_path, "./a.out") == words.tobytes().hex()


#: Calls of the header with a value at its limit or beyond, and the status that they must get.
LIMITS = {
    "SOLVE, e_argument(1, 2, 0), Q(131071, -131072, 0, 0)": Status.OK,
    "SOLVE, e_argument(1, 2, 0), Q(0, 0, 0, 131072)": Status.BAD_LENGTH,
    "PUT_STATES, e_argument(1, 0, 0), Q(-131073, 0, 0, 0)": Status.BAD_LENGTH,
    "PUT_OPERATORS, e_argument(1, 0, 0), Q(0, INT32_MIN, 0, 0)": Status.BAD_LENGTH,
    "PUT_LINKS, e_argument(1, 0, 0), Q(1 << 18, 0, 0, 0)": Status.BAD_LENGTH,
    "PUT_THRESHOLDS, e_argument(1, 0, 0), Q(262143, 262143, -1, 1 << 30)": Status.OK,
    "PUT_THRESHOLDS, e_argument(1, 0, 0), Q(0, -1, 0, 0)": Status.BAD_LENGTH,
    "SWEEP_OPERATORS, e_argument(1, 0, 0), Q(0, -1, -1, -1)": Status.OK,
    "SWEEP_OPERATORS, e_argument(1, 0, 0), Q(1 << 18, 0, 0, 0)": Status.BAD_LENGTH,
    "GET_STATES, e_argument(256, 0, 1792), 0, 0": Status.OK,
    "GET_STATES, e_argument(1, 0, 65536), 0, 0": Status.BAD_ADDRESS,
    "GET_STATES, e_argument(1, 256, 0), 0, 0": Status.BAD_ADDRESS,
    "SOLVE_STATES, e_argument(1025, 0, 0), 0, 0": Status.BAD_ADDRESS,
    "GET_STATES, e_argument(0, 0, 0), 0, 0": Status.BAD_ADDRESS,
}


def test_the_header_lets_no_value_wrap(tmp_path):
    config = CONFIGS["ulx3s-25f-tensor"]
    (tmp_path / "e.h").write_text(FILES["h"](Design("e", "", "", [], 1e8, config=config)), "utf-8")
    calls = "".join(f"show(E_{call});" for call in LIMITS)
    (tmp_path / "main.c").write_text(f"""
        #include <stdio.h>
        #include "e.h"
        #define Q(...) (int32_t[]){{__VA_ARGS__}}, 1
        void show(uint8_t command, uint32_t argument, int32_t *numbers, uint32_t quads) {{
          uint8_t packet[64];
          uint32_t size = e_pack(packet, command, 0, argument, numbers, quads);
          for (uint32_t n = 0; n < size; n++) printf("%02x", packet[n]);
          puts("");
        }}
        int main(void) {{
          int32_t x[4];
          e_split_threshold(x, (uint64_t)1 << 36);
          {calls}
          show(E_PUT_THRESHOLDS, e_argument(1, 0, 0), x, 1);
        }}""")
    run(tmp_path, "gcc", "-std=c99", "-Wall", "-Werror", "main.c")
    engine, lines = EngineModel(config), run(tmp_path, "./a.out").split()
    sent = (np.frombuffer(bytes.fromhex(line), np.uint32)[:, None] for line in lines)
    assert [engine.execute(packet)[0, 0] for packet in sent] == [*LIMITS.values(), Status.OK]
    assert engine.tensor.memories["thresholds"][0].tolist() == [-1, -1, 0, 0]


@pytest.mark.parametrize(("states", "axes"), [(4, 1), (8, 1), (128, 3), (2048, 5), (4096, 6)])
def test_a_tile_is_refused_unless_its_rows_lie_in_the_memory(states, axes):
    config = dataclasses.replace(CONFIGS["ulx3s-25f-tensor"], tensor_states=states)
    runs = (np.array([[Pass.TRANSPOSE, 0, axis, 0, 0, 0, 0, 0]]) for axis in range(9))
    replies = (EngineModel(config).execute(build_packet(config, Command.TILES, x)) for x in runs)
    assert [reply[0, 0] for reply in replies] == [Status.OK] * axes + [Status.BAD_ADDRESS] * (
        9 - axes
    )


def test_an_engines_summary_has_only_the_sizes_of_its_own_units():
    sizes = {"tensor_states": 16, "tensor_operators": 4}
    words = summarise_engine(dataclasses.replace(CONFIGS["ulx3s-25f-tensor"], **sizes)).split(", ")
    assert {"tensor_states=16", "tensor_operators=4"} < set(words)
    assert not [
        word for word in words if word.startswith(("agents", "operators", "links", "relax"))
    ]
    assert "agents=1024" in summarise_engine(CONFIGS["ecpix5-map"])


def test_the_header_writes_a_threshold_and_reads_a_residual(tmp_path):
    config, number = CONFIGS["ulx3s-25f-tensor"], 0x8_7656_4321  # both halves have their top bit
    engine = EngineModel(config, 0)
    engine.tensor.memories["quads"][0, 0] = 1 << 16
    engine.tensor.memories["states"][:6] = 1 << 15, 1 << 15, 0, 0
    engine.tensor.memories["states"][0, 2:] = 40000, 500
    engine.tensor.memories["links"][1, 1] = 3
    reply = engine.execute(build_packet(config, Command.WEIGH, np.zeros((2, 0), np.int64)))
    design = Design("e", "", "", [], 1e8, config=config)
    assert "`unpack_residual`" in FILES["md"](design)
    (tmp_path / "e.h").write_text(FILES["h"](design), "utf-8")
    (tmp_path / "main.c").write_text(f"""
        #include <stdio.h>
        #include "e.h"
        int main(void) {{
          int32_t x[4];
          uint8_t packet[64] = {{0}}, reply[] = {{{", ".join(map(str, reply.tobytes()))}}};
          e_split_threshold(x, {number}u);
          // A threshold has the format of a residual.
          uint8_t *sent = packet + E_REPLY_BYTES - E_HEADER_BYTES;
          e_pack(sent, E_PUT_THRESHOLDS, 0, e_argument(1, 0, 0), x, 1);
          printf("%llu ", (unsigned long long)e_unpack_residual(packet, 0));
          printf("%llu", (unsigned long long)e_unpack_residual(reply, 1));
        }}""")
    run(tmp_path, "gcc", "-std=c99", "-pedantic", "-Wall", "-Wconversion", "-Werror", "main.c")
    assert run(tmp_path, "./a.out") == f"{number} {40000**2 + 500**2}"


def test_the_header_writes_a_run_that_joins_two_qubits(tmp_path):
    config = CONFIGS["ulx3s-25f-tensor"]
    design = Design("e", "", "", [], 1e8, config=config)
    assert all(f"| {kind.name} | {kind.value} |" in FILES["md"](design) for kind in Pass)
    (tmp_path / "e.h").write_text(FILES["h"](design), "utf-8")
    (tmp_path / "main.c").write_text("""
        #include <stdio.h>
        #include "e.h"
        int main(void) {
          int32_t x[8] = {[E_RUN_KIND] = E_PASS_PAIR | E_PASS_TRANSPOSED, [E_RUN_OPERATOR] = 1,
            [E_RUN_AXIS] = 1, [E_RUN_FIRST] = 16, [E_RUN_LINE] = 2, [E_RUN_QUBIT] = 3};
          uint8_t packet[E_PACKET_BYTES(2)];
          uint32_t size = e_pack(packet, E_TILES, 0, e_argument(1, 0, 0), x, 2);
          for (uint32_t n = 0; n < size; n++) printf("%02x", packet[n]);
        }""")
    run(tmp_path, "gcc", "-std=c99", "-pedantic", "-Wall", "-Wconversion", "-Werror", "main.c")
    engine = EngineModel(config, 0)
    memories = engine.tensor.memories
    memories["quads"][8:16] = np.kron(np.eye(4), [2**16, 0]).reshape(8, 4)
    memories["states"][2:4] = np.array([[6, 2, 1, -2], [3, 5, 3, 1]]) << 13
    engine.execute(np.frombuffer(bytes.fromhex(run(tmp_path, "./a.out")), np.uint32)[:, None])
    assert np.array_equal(memories["states"][16:32:4], np.outer([3, 5, 6, 2], [6, 2, 2, -4]) << 10)


def test_the_worked_packet_of_the_manual_stores_its_qubit():
    page = (ROOT / "docs/engine-interface.md").read_text("utf-8")
    words = re.findall(r"^    ([0-9A-F]{8})  ", page, re.M)
    config, sent = CONFIGS["ulx3s-25f-tensor"], np.array([[int(x, 16)] for x in words], np.uint32)
    wanted = build_packet(config, Command.PUT_STATES, np.array([[1, 1, 0, -1]]) << 15, address=5)
    wanted[0, 0] |= 7 << 16
    np.testing.assert_array_equal(sent, wanted)
    assert EngineModel(config, 0).execute(sent).ravel().tolist() == [0x70000, 0, 0, 0, 0, 0]


@pytest.mark.long
def test_the_c_example_gossips_on_the_verilated_export(tmp_path):
    shutil.copytree(ROOT / "examples/core/verilog", tmp_path, dirs_exist_ok=True)
    commands = re.findall(r"^ \*     (.*)", (tmp_path / "sweep.c").read_text("utf-8"), re.M)
    printed = run_as_printed(tmp_path, commands)

    u = ((1 + 1j) * np.eye(4) + (1 - 1j) * np.eye(4)[[0, 2, 1, 3]]) / 2
    qubits = np.array([[[2, 0], [0, 0]], [[1, 1], [1, 1]], [[1, -1j], [1j, 1]]]) / 2
    for i, j in [(0, 1), (1, 2)] * 4:
        y = (u @ np.kron(qubits[i], qubits[j]) @ u.conj().T).reshape(2, 2, 2, 2)
        qubits[i], qubits[j] = np.einsum("ikjk->ij", y), np.einsum("kikj->ij", y)
    found = np.loadtxt(re.findall(r"^qubit \d:(.*)", printed, re.M))
    assert found == pytest.approx(qubits.view(float).reshape(3, 8)[:, [0, 6, 2, 3]], abs=1e-4)
    assert "\n0 steps saturated" in printed
