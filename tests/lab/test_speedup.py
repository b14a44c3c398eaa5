"""`tmesh measure speedup`: NumPy does the same work as the model, and the board gives its bits."""

import json
from pathlib import Path

import pytest

from tmesh import open_device
from tmesh.cli.main import main
from tmesh.core.golden.quaternions import are_within
from tmesh.fusion.core import CountingCore
from tmesh_lab.experiments.float_core import FloatCore
from tmesh_lab.experiments.speedup import draw_pass, run_pass


def test_floating_point_refines_the_frames_as_the_model_does() -> None:
    cocycle, rough = draw_pass(agents=64, seed=0)
    exact = run_pass(cocycle, rough, CountingCore(open_device("model")))
    floating = run_pass(cocycle, rough, FloatCore())
    assert are_within(floating, exact, 10).all()  # 0.1°
    assert not are_within(rough, exact, 10).any()


@pytest.mark.slow
def test_the_command_times_board_and_host(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    command = ["measure", "speedup", "--agents", "12", "--matrices", "300", "--json"]
    assert main([*command, str(tmp_path / "out.json")]) == 0
    result = json.loads((tmp_path / "out.json").read_text(encoding="utf-8"))
    # A step takes four cycles, a matrix 29, and no ECP5 design runs at 400 MHz.
    for job, cycles in (("sweeps", 4 * result["steps"]), ("spectra", 29 * 300)):
        *_, board, host, added, overlapped = result[job].values()
        assert board > cycles / 400e6
        assert max(board, host) * 0.999 < overlapped < added == board + host
    assert "No real board ran" in capsys.readouterr().out
