"""The cocotb benches from plain pytest: exported Verilog on Verilator, bit for bit."""

import os
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest

from tmesh_hw.export import TOP, simulation_verilog, verilog
from tmesh_sim.benches import report, runner, scores
from tmesh_sim.benches.runner import BENCHES, run
from tmesh_sim.benches.tensor import sign_off
from tmesh_sim.vectors import cases

#: The benches of `make test`: the tensor engine's four blocks. tests/hw checks every block without
#: cocotb.
QUICK = ("tensor_kronecker", "tensor_mac", "tensor_partial_trace", "tensor_jacobi")

#: The benches that `make slow` adds: the tensor engine and its other units.
CHECKED = ("tensor_engine", "tensor_step", "tensor_purify", "tensor_weigh")
CHECKED += tuple(dict.fromkeys(name for name, *_ in BENCHES if name.startswith("narrow_")))

#: The lanes of the blocks that `tmesh verilog` exports without a parameter.
LANES = {"tensor_kronecker": 8, "tensor_mac": 8, "tensor_jacobi": 4, "tensor_step": 8}

#: Each block once. `tmesh check sim` runs all benches.
SOME = [
    (name, f, lanes)
    for name, f, lanes in BENCHES
    if (f, lanes) == (16 if name.startswith(("tensor_", "narrow_")) else 14, LANES.get(name, 1))
    and (name, f, lanes) not in runner.FORMS
]


@pytest.mark.long_cases(name=[name for name, *_ in SOME if name not in QUICK + CHECKED])
@pytest.mark.slow_cases(name=CHECKED)
@pytest.mark.parametrize(("name", "f", "lanes"), SOME)
def test_bench(name: str, f: int, lanes: int, tmp_path: Path) -> None:
    run(name, f, lanes, tmp_path, transactions=40, seed=f + lanes)


@pytest.mark.long
def test_the_bench_of_the_wide_engine(tmp_path: Path) -> None:
    assert "no bit differs" in run("tensor_engine", 16, 8, tmp_path, transactions=40, seed=24)


#: The sizes, formats and beats of the eigensolvers that CI checks.
SIZED_IN_CI = (
    ("tensor_jacobi3", 24, 1),
    ("tensor_jacobi8", 14, 1),
    ("parallel_jacobi3", 16, 1),
)


@pytest.mark.slow
@pytest.mark.long_cases(bench=[bench for bench in runner.SIZED if bench not in SIZED_IN_CI])
@pytest.mark.parametrize("bench", runner.SIZED, ids=str)
def test_a_solver_of_a_chosen_size_passes_its_bench(bench, tmp_path: Path) -> None:
    run(*bench, tmp_path, transactions=0, seed=sum(bench[1:]))


#: The further exports that CI checks: the step has all arithmetic for standard cells.
FORMS_IN_CI = ("tensor_step_cells", 16, 1), ("tensor_trace_cells", 16, 1), ("tensor_lanes", 16, 2)


@pytest.mark.slow
@pytest.mark.long_cases(bench=[bench for bench in runner.FORMS if bench not in FORMS_IN_CI])
@pytest.mark.parametrize("bench", runner.FORMS, ids=str)
def test_a_form_for_standard_cells_or_with_lanes_passes_its_bench(bench, tmp_path: Path) -> None:
    run(*bench, tmp_path, transactions=0, seed=sum(bench[1:]))


@pytest.mark.slow
@pytest.mark.long_cases(f=[10, 14, 17, 20], block=["kronecker", "mac", "partial-trace"])
@pytest.mark.parametrize("f", [10, 12, 14, 17, 20, 24])
@pytest.mark.parametrize("block", ["kronecker", "mac", "partial-trace", "step"])
def test_a_block_in_another_format_passes_its_bench(block, f, tmp_path: Path) -> None:
    (bench,) = report.select_benches(f"tensor-{block} f={f}")
    summary = run(*bench, tmp_path, transactions=0, seed=f)
    assert re.fullmatch(r"[1-9][\d,]+ vectors, largest error \S+ LSB \(bound \S+\)", summary)


@pytest.mark.long
@pytest.mark.parametrize("f", [11, 24])
@pytest.mark.parametrize(("interval", "vendor"), [(2, "portable"), (4, "portable"), (16, "cells")])
def test_each_form_of_the_step_takes_other_formats(interval, vendor, f, tmp_path, monkeypatch):
    form = "step", f"tensor-step interval={interval} f={f}", vendor
    monkeypatch.setitem(runner.FORMATS, ("tensor_step", f, 1), form)
    run("tensor_step", f, 1, tmp_path, transactions=0, seed=f)


@pytest.mark.long
def test_the_waveform_of_a_step_shows_its_qubits_by_name(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("WAVES", "1")
    monkeypatch.setenv("TMESH_BENCHES", str(tmp_path))
    monkeypatch.setenv("COCOTB_TEST_FILTER", "a_faulty_u")
    has_passed, text = report.check_bench(("tensor_step", 10, 1), seed=1)
    assert has_passed, text
    waveform = Path(text.rpartition("waveform: ")[2]).read_text(encoding="utf-8")
    codes = {name: code for code, name in re.findall(r"\$var \w+ +\d+ (\S+) (\S+)", waveform)}
    assert 15 <= len(codes) <= 25
    assert {"clock", "in_b_01_im", "out_saturated"} <= codes.keys()
    assert f"\nr1 {codes['out_a_00_re']}\n" in waveform  # that test steps |0⟩ under the identity


def test_a_word_selects_benches() -> None:
    select = report.select_benches
    assert {name for name, *_ in select("jacobi_")} == {"tensor_jacobi_cells"}
    assert {name for name, *_ in select("kronecker")} == {
        "tensor_kronecker",
        "tensor_kronecker_cells",
        "narrow_kronecker",
    }
    assert select("tensor_weigh") == [("tensor_weigh", 16, 1)]
    assert select("") == [*BENCHES, runner.ETHERNET]
    assert BENCHES[0][0] == "tensor_engine"


def test_the_name_of_an_export_selects_its_benches() -> None:
    select = report.select_benches
    traces = [("tensor_partial_trace", 16, 1), ("tensor_trace_cells", 16, 1)]
    assert select("tensor-partial-trace") == traces
    assert select("tensor-step f=13") == [("tensor_step", 13, 1)]
    assert select("tensor-step lanes=8") == [("tensor_lanes", 16, 8)]
    assert select("tensor-step interval=2") == [("tensor_step", 16, 8)]
    with pytest.raises(ValueError, match="no bench's name contains 'tensor-step f=1'"):
        select("tensor-step f=1")


def test_the_benches_of_the_core_have_each_tensor_block_both_solvers_and_the_small_engine() -> None:
    core = report.select_benches("", core=True)
    assert {*core} <= {*BENCHES}
    blocks = {name for name, *_ in cases() if name.startswith(("tensor_", "narrow_"))}
    assert blocks <= {name for name, *_ in core}
    solvers = {runner.SIZED[bench][0].split()[0] for bench in core if bench in runner.SIZED}
    assert solvers == {"tensor-jacobi", "parallel-jacobi"}
    assert [bench for bench in core if bench[0] == "tensor_engine"] == [("tensor_engine", 16, 1)]


def test_a_report_prints_each_result_as_it_ends_and_fails_with_any_bench(monkeypatch) -> None:
    """Each bench ends only after the result of the next one was printed."""
    lines, printed = [], {lanes: threading.Event() for lanes in (1, 4, 8)}

    def note_line(text, **_):
        lines.append(text.strip())
        if text.startswith("lanes"):
            printed[int(text[-1])].set()

    def check_bench(bench, seed):
        lanes = bench[2]
        assert lanes == 8 or printed[{1: 4, 4: 8}[lanes]].wait(60)
        return lanes != 4, f"lanes {lanes}"

    monkeypatch.setattr(report, "ProcessPoolExecutor", lambda: ThreadPoolExecutor(3))
    monkeypatch.setattr(report, "check_bench", check_bench)
    monkeypatch.setattr(report, "print", note_line, raising=False)
    assert report.report("tensor-normalise") == 1
    assert lines[1:-1] == ["lanes 8", "lanes 4", "lanes 1"]
    assert lines[-1].startswith("benches: 2 passed, 1 failed")
    assert report.report("tensor-normalise", core=True) == 0


def test_only_a_report_of_engines_ends_with_their_coverage(tmp_path, monkeypatch, capsys) -> None:
    def check_bench(bench, seed):
        (folder := report.find_folder(bench)).mkdir(exist_ok=True)
        (folder / sign_off.COVERAGE_ROW).write_text(f"| {bench[2]} |", encoding="utf-8")
        return True, "ok"

    monkeypatch.setenv("TMESH_BENCHES", str(tmp_path))
    monkeypatch.setattr(report, "ProcessPoolExecutor", ThreadPoolExecutor)
    monkeypatch.setattr(report, "check_bench", check_bench)
    report.report("tensor_engine")
    assert "points hit |\n| 1 |\n| 4 |\n| 8 |\n" in capsys.readouterr().out
    report.report(core=True)
    assert "|" not in capsys.readouterr().out


def test_scores_sum_the_vectors_and_keep_the_largest_error(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    scores.record_vectors(900)
    scores.record_vectors(300)
    assert scores.describe_scores(tmp_path) == "1,200 vectors, no bit differs"
    scores.check_errors([0.25, -1.5], bound=4)
    scores.check_errors([0.5], bound=0.5)
    assert scores.describe_scores(tmp_path) == "1,200 vectors, largest error 1.50 LSB (bound 4.00)"
    for error in 4.01, np.nan:
        with pytest.raises(AssertionError, match=r"exceeds the bound of 4\.00"):
            scores.check_errors([0, error], bound=4)


@pytest.mark.parametrize(
    ("variables", "options"),
    [("", "--core"), ("ALL=1", ""), ("ALL=0", "--core"), ("ONLY=relax", "--only relax")],
)
def test_make_sim_checks_the_tensor_core_unless_it_is_told_otherwise(variables, options) -> None:
    words = ["make", "-s", "sim", "--old-file=setup", "TMESH=echo", *variables.split()]
    environment = {"PATH": os.environ["PATH"]}  # an outer make would pass its variables on
    printed = subprocess.check_output(words, cwd=Path(__file__).parents[2], env=environment)
    assert printed.decode().split() == ["check", "sim", *options.split()]


@pytest.mark.slow
def test_the_inputs_beyond_four_equal_parts_are_checked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the last of seven expected replies is wrong."""
    sent = np.ones((7, 8), dtype=np.int64)
    monkeypatch.setattr(runner, "vectors", lambda *_: (sent, np.vstack([sent[:6], 2 * sent[6]])))
    with pytest.raises((AssertionError, SystemExit)):
        run("queue", 14, 1, tmp_path, transactions=7, seed=3)
    assert "reply 3: " in (tmp_path / "test.log").read_text(encoding="utf-8")


#: Exports that break a rule of AXI, each with the message of the bench.
FAULTS = {
    "a top that resets by the clock alone": (
        simulation_verilog,
        "m_axis_tvalid is high in a reset",
    ),
    "a VALID that falls when a command does": (
        lambda dut: re.sub(
            r"assign m_axis_tvalid = (.*);",
            r"assign m_axis_tvalid = (\1) & s_axis_tdata[0];",
            verilog(dut, TOP),
        ),
        "m_axis_tvalid fell before m_axis_tready rose",
    ),
    "a payload that follows the command": (
        lambda dut: re.sub(
            r"assign m_axis_tdata = (.*);",
            r"assign m_axis_tdata = (\1) ^ s_axis_tdata;",
            verilog(dut, TOP),
        ),
        "changed before m_axis_tready",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_an_export_that_breaks_axi_is_found(
    fault: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make, said = FAULTS[fault]
    monkeypatch.setattr(runner, "verilog", lambda dut, name: make(dut))
    with pytest.raises((AssertionError, SystemExit)):  # the runner leaves where a test fails
        run("queue", 14, 1, tmp_path, transactions=40, seed=3)
    assert said in (tmp_path / "test.log").read_text(encoding="utf-8")
