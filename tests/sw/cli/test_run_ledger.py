"""Ledgers in `tmesh run` and in campaigns."""

import csv
import json
from pathlib import Path

import pytest
from PIL import Image

from tmesh.cli.main import main

SHORT = "--device model --set payments.duration=1 --set partitions=[]"


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run_ledger(capsys):
    """Return a function that runs the command, and returns its text and its JSON."""

    def run(options):
        assert not main(["run", "ledger", "--json", "run.json", *options.split()])
        text = capsys.readouterr().out
        assert len(text.splitlines()) <= 25
        return " ".join(text.split()), json.loads(Path("run.json").read_bytes())

    return run


def test_the_story_runs_on_verilator_and_fits_a_screen(run_ledger):
    text, result = run_ledger("--picture run.svg")
    assert result["device"] == "verilator"
    assert result["cycles"] > 0
    assert not any(result["host_operations"].values())
    assert set(result["digests"].values()) == {result["history"]["digest"]}
    assert "1 of 2 transfers committed" in text
    assert "west and east committed" in text
    assert "each of the 8 honest agents merged its blocks to the same digest" in text
    assert "network split" in Path("run.svg").read_text("utf-8")


def test_model_and_verilator_give_one_history(run_ledger):
    on_model = run_ledger(SHORT)[1]
    assert run_ledger(f"{SHORT} --device verilator")[1]["history"] == on_model["history"]


def test_one_change_captures_a_team_whose_fork_is_pruned(run_ledger):
    text, result = run_ledger(f"{SHORT} --set teams.captured=1 --report run.html")
    [team] = result["captured"]
    assert f"The merge names {team} (a fork in slot" in text
    assert f"prunes {len(result['history']['pruned'])} transfers" in text
    assert "as captured" in Path("run.html").read_text("utf-8")


@pytest.mark.slow
def test_a_gif_shows_the_history_grow(run_ledger):
    run_ledger(f"{SHORT} --picture run.gif")
    with Image.open("run.gif") as gif:
        assert gif.n_frames > 10


def test_a_swarm_without_requests_has_only_its_first_coins(run_ledger):
    _, result = run_ledger(f"{SHORT} --set payments={{}} --set payments.load=0 --picture run.png")
    assert (result["decided"], result["latency"], result["requests"]) == (True, None, [])


@pytest.mark.parametrize("words", ["run ledger --certificates out", "protocols ledger"])
def test_commands_for_other_scenarios_refuse_in_one_line(words, capsys):
    assert main(words.split()) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1


@pytest.mark.slow
def test_a_campaign_varies_the_load_the_liars_and_the_split(capsys):
    Path("study.toml").write_text(
        'scenario = "ledger"\nseeds = 1\n[vary]\npayments.load = [1, 3]\npayments.duration = [1]\n'
        "payments.double_spends = [0]\n"
        "byzantine.evidence = [1]\n"
        # No team keeps a quorum, so no payment expires while its payer is cut off.
        '"partitions.0" = [{ start = 0, end = 1, groups = [[0, 2, 4, 6, 8, 10]] }]\n'
    )
    assert not main(["campaign", "study.toml", "--workers", "1", "--picture", "study.svg"])
    text = capsys.readouterr().out
    assert "latency" in text
    with Path("study.csv").open(encoding="utf-8") as file:
        rows = list(csv.DictReader(file))
    assert all(row["committed"] == row["payments"] for row in rows)
    assert [int(row["payments"]) + int(row["skipped"]) for row in rows] == [3, 9]
