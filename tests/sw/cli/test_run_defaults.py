"""A bare command takes the present method, and a retired one gets a single warning."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.waiting import PATIENCE
from tmesh.cli import main

ROOT = Path(__file__).parents[3]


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


def run_command(command):
    """Run `tmesh` as a user does, and return its status, its output and its lines of warnings."""
    words = [Path(sys.executable).with_name("tmesh"), *shlex.split(command)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE)
    return done.returncode, done.stdout, done.stderr.splitlines()


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    ["run gossip --device model", f"fuse {ROOT}/examples/protocol/testnet_links.csv"],
    ids=["run", "fuse"],
)
def test_the_option_arithmetic_changes_no_result(command):
    status, output, notes = run_command(command)
    assert status == 0
    assert not [note for note in notes if "older" in note or "arithmetic" in note]
    assert run_command(f"{command} --arithmetic 5") == (0, output, notes)
    status, same_output, (warning, *same_notes) = run_command(f"{command} --arithmetic 1")
    assert (status, same_output, same_notes) == (0, output, notes)
    assert "arithmetic 1 is retired" in warning
    status, output, [complaint] = run_command(f"{command} --arithmetic 6")
    assert (status, output) == (2, "")
    assert "arithmetic must be from 1 to 5" in complaint


@pytest.mark.slow
def test_a_campaign_warns_once_of_a_retired_arithmetic():
    Path("own.toml").write_text("agents = 4\ntopology.kind = 'complete'\nrules.arithmetic = 4")
    Path("study.toml").write_text("scenario = 'own.toml'\nseeds = 2\nvary.kills = [0, 1]")
    status, _, notes = run_command("campaign study.toml --workers 2")
    assert status == 0
    assert len([note for note in notes if "retired" in note]) == 1


@pytest.mark.parametrize("command", ["run", "fuse"])
def test_the_help_offers_no_arithmetic(command, capsys):
    assert main([command, "--help"]) == 0
    assert "arithmetic" not in capsys.readouterr().out
