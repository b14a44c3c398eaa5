"""`tmesh measure kernels` times only peers that compute what the model computes."""

import json

import numpy as np
import pytest

from tmesh.cli.main import main
from tmesh_lab.experiments import peers
from tmesh_lab.legacy.experiments import kernels


@pytest.fixture(autouse=True)
def _shrink_the_work(monkeypatch):
    for name, value in {"AGENTS": 40, "MATRICES": 200, "SETS": 20}.items():
        monkeypatch.setattr(kernels, name, value)


def test_the_command_prints_and_writes_a_row_for_each_kernel(tmp_path, capsys):
    assert main(["measure", "kernels", "--repeats", "1", "--json", str(tmp_path / "out.json")]) == 0
    rows = json.loads((tmp_path / "out.json").read_text(encoding="utf-8"))
    lines = capsys.readouterr().out.splitlines()[2:]
    assert len(rows) == 13
    for row, line in zip(rows, lines, strict=True):
        assert line.startswith(f"| {row['work']} | {row['peer']} |")
        assert line.endswith(f"| {row['peer_ns'] / row['model_ns']:.2f} |")


def test_a_peer_with_other_results_stops_the_command(monkeypatch, capsys):
    monkeypatch.setattr(peers, "align_with_numpy", lambda a, b: np.eye(3, 4))
    assert main(["measure", "kernels", "--repeats", "1"]) != 0
    assert "NumPy and the model disagree on: ALIGN" in capsys.readouterr().err


def test_a_missing_compiler_is_named(monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert main(["measure", "kernels"]) != 0
    assert "apt-get install gcc" in capsys.readouterr().err
