"""The example that extends the step passes its own bench."""

import subprocess
import sys
from pathlib import Path

import pytest

EXAMPLE = Path(__file__).parents[2] / "examples" / "core/add_a_pipeline_stage.py"


@pytest.mark.long
def test_the_added_stage_passes_its_bench_and_is_exported(tmp_path):
    """The example gets a process, since it adds to the table of benches."""
    done = subprocess.run([sys.executable, EXAMPLE], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "purities of a pure and a mixed qubit: 1.0 0.5\n" in done.stdout
    assert "module purity_step" in (tmp_path / "build/verilog/purity_step.v").read_text("utf-8")
    assert (tmp_path / "build/verilog/purity_step.md").exists()
