"""A user's own bench, as docs/library.md shows it, passes a sound design and fails a faulty one."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tmesh_hw.tensor import TensorPartialTrace
from tmesh_sim.cocotb_bench import run_bench

PAGE = Path(__file__).parents[2] / "docs/library.md"
RELEASED_MIXER = Path(__file__).with_name("released_mixer.py")


def run_page(folder, plant=lambda design: design):
    page = PAGE.read_text("utf-8")
    design, bench, *_ = re.findall(r"```(?:python|py)\n(.*?)```", page, re.DOTALL)
    (folder / "mixer.py").write_text(plant(design), encoding="utf-8")
    (folder / "bench.py").write_text(bench, encoding="utf-8")
    return subprocess.run([sys.executable, "bench.py"], cwd=folder, capture_output=True, text=True)


@pytest.mark.slow
def test_the_manuals_module_passes_its_bench_and_leaves_a_waveform(tmp_path, monkeypatch):
    monkeypatch.setenv("WAVES", "1")
    done = run_page(tmp_path)
    assert done.stdout.endswith("PASS\n"), done.stderr
    assert "o__valid" in (tmp_path / "build/bench/dump.vcd").read_text(encoding="utf-8")


@pytest.mark.long
def test_the_released_module_with_an_inner_step_passes_the_bench(tmp_path):
    done = run_page(tmp_path, lambda _: RELEASED_MIXER.read_text("utf-8"))
    assert done.stdout.endswith("PASS\n"), done.stderr


@pytest.mark.long
def test_the_manuals_bench_finds_a_step_that_ignores_stalls(tmp_path):
    design = RELEASED_MIXER.read_text("utf-8").replace("EnableInserter(runs)(step)", "step")
    done = run_page(tmp_path, lambda _: design)
    assert done.returncode
    assert "test.log" in done.stderr


@pytest.mark.filterwarnings("ignore::amaranth.hdl.UnusedElaboratable")
def test_a_bench_needs_a_component_and_a_file(tmp_path):
    with pytest.raises(ValueError, match=r"^design must be an instance of wiring\.Component"):
        run_bench(TensorPartialTrace, __file__, tmp_path)
    with pytest.raises(ValueError, match=r"^tests: there is no Python file .*absent\.py$"):
        run_bench(TensorPartialTrace(), tmp_path / "absent.py", tmp_path)
