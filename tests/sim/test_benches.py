"""The cocotb benches from plain pytest: exported Verilog on Verilator, bit for bit."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest

from tmesh_hw.export import TOP, simulation_verilog, verilog
from tmesh_sim.benches import runner
from tmesh_sim.benches.runner import BENCHES, run
from tmesh_sim.vectors import cases

#: The benches of `make test`: the tensor engine's four blocks. tests/hw checks every block without
#: cocotb.
QUICK = ("tensor_kronecker", "tensor_mac", "tensor_partial_trace", "tensor_jacobi")

#: The benches that `make slow` adds: the tensor engine, its AXI ports and its other units.
CHECKED = ("tensor_engine", "tensor_ip", "tensor_step", "tensor_purify", "tensor_weigh")

#: The lanes of the blocks that `tmesh verilog` exports without a parameter.
LANES = {"tensor_kronecker": 8, "tensor_mac": 8, "tensor_jacobi": 4, "tensor_step": 8}

#: Each block once. `tmesh check sim` runs all benches.
SOME = [
    (name, f, lanes)
    for name, f, lanes in BENCHES
    if (f, lanes) == (16 if name.startswith("tensor_") else 14, LANES.get(name, 1))
    and (name, f, lanes) not in runner.FORMS
]


@pytest.mark.long_cases(name=[name for name, *_ in SOME if name not in QUICK + CHECKED])
@pytest.mark.slow_cases(name=CHECKED)
@pytest.mark.parametrize(("name", "f", "lanes"), SOME)
def test_bench(name: str, f: int, lanes: int, tmp_path: Path) -> None:
    run(name, f, lanes, tmp_path, transactions=40, seed=f + lanes)


#: The sizes, formats and beats of the eigensolvers that CI checks.
SIZED_IN_CI = (
    ("tensor_jacobi3", 8, 2),
    ("tensor_jacobi5", 20, 1),
    ("tensor_jacobi8", 14, 1),
    ("parallel_jacobi2", 16, 1),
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


def test_a_word_selects_benches() -> None:
    assert {name for name, *_ in runner.select_benches("jacobi_")} == {"tensor_jacobi_cells"}
    assert {name for name, *_ in runner.select_benches("kronecker")} == {
        "tensor_kronecker",
        "tensor_kronecker_cells",
    }
    assert runner.select_benches("row_residual") == [("row_residual", 14, 1)]
    assert runner.select_benches("") == [*BENCHES, runner.ETHERNET]
    assert BENCHES[0][0] == "tensor_engine"


def test_the_benches_of_the_core_have_each_tensor_block_both_solvers_and_the_small_engine() -> None:
    present = runner.select_benches("", present=True)
    assert {*present} <= {*BENCHES}
    blocks = {name for name, *_ in cases() if name.startswith("tensor_")}
    assert blocks <= {name for name, *_ in present}
    solvers = {runner.SIZED[bench][0].split()[0] for bench in present if bench in runner.SIZED}
    assert solvers == {"tensor-jacobi", "parallel-jacobi"}
    assert [bench for bench in present if bench[0] == "tensor_engine"] == [("tensor_engine", 16, 1)]


def test_a_report_ends_with_a_summary_and_fails_with_any_bench(monkeypatch, capsys) -> None:
    monkeypatch.setattr(runner, "ProcessPoolExecutor", ThreadPoolExecutor)
    monkeypatch.setattr(runner, "outcome", lambda bench: (bench[2] != 4, f"lanes {bench[2]}"))
    assert runner.report("tensor_engine") == 1
    *lines, _, summary = capsys.readouterr().out.splitlines()
    assert lines == ["lanes 1", "lanes 4", "lanes 8"]
    assert summary.startswith("benches: 2 passed, 1 failed")
    assert runner.report("tensor_engine", present=True) == 0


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
