"""What `tmesh run` does without a scenario."""

import json
from pathlib import Path

import pytest

from tmesh.cli import main


@pytest.fixture(autouse=True)
def enter_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_a_bare_run_commits_the_transaction(capsys):
    assert main(["run", "--device", "model", "--json", "bare.json"]) == 0
    bare = capsys.readouterr()
    assert main(["run", "transaction", "--device", "model"]) == 0
    assert capsys.readouterr() == bare
    assert not bare.err
    [answer] = json.loads(Path("bare.json").read_bytes())["answers"]
    assert (answer["kind"], answer["right"]) == ("transaction", True)


def test_the_linear_baseline_keeps_the_coherence_of_five_random_states(capsys):
    """The mean of n random pure qubits has the purity (1 + 1/n)/2."""
    assert main(["run", "--linear", "--json", "linear.json"]) == 0
    assert "nothing is decided" in capsys.readouterr().out
    figures = json.loads(Path("linear.json").read_bytes())
    assert figures["coherence_after"] == pytest.approx(0.6, abs=0.003)
    assert figures["entropy_after"] > figures["entropy_before"]
