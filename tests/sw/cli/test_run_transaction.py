"""Transactions in `tmesh run`, in scenarios and in campaigns."""

import csv
import json
import re
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import tmesh
from tmesh.cli.main import main


@pytest.fixture
def run_transaction(tmp_path, monkeypatch, capsys):
    """Return a function that runs the command, and returns its text and its JSON."""
    monkeypatch.chdir(tmp_path)

    def run(options):
        assert not main(["run", "transaction", "--json", "run.json", *options.split()])
        return capsys.readouterr().out, json.loads(Path("run.json").read_bytes())

    return run


def test_the_story_runs_on_verilator_and_fits_a_screen(run_transaction):
    text, result = run_transaction("--picture run.svg")
    (answer,) = result["answers"]
    assert answer["value"] == {"name": "land at pad 3", "verdict": "commit"}
    assert answer["pruned"] == [liar["agent"] for liar in result["byzantine"]]
    assert answer["seconds"] > 1  # the partition ends then
    assert result["cycles"] > 0
    assert not any(result["host_operations"].values())
    assert len(text.splitlines()) <= 25
    assert max(map(len, text.splitlines())) <= 80
    assert re.findall(r"^\d\. (\w+)", text, re.M) == ["Sheaf", "Gossip", "Interference", "Collapse"]
    assert "2 hyperedges" in Path("run.svg").read_text("utf-8")
    assert run_transaction("--device model")[1]["answers"] == [answer]


def test_the_story_has_the_means_of_a_files_beliefs(run_transaction):
    beliefs = np.linspace(0.2, 0.4, 11)
    np.savez("beliefs.npz", evidence=np.c_[beliefs, 1 - beliefs])
    text, _ = run_transaction(
        "--device model --set evidence=beliefs.npz --set byzantine.evidence=[0]"
    )
    words = " ".join(text.split())
    assert f"The mean is {(1 + beliefs[1:].sum()) / 11:.3f}." in words
    assert f"kept beliefs to {beliefs[1:].mean():.3f}" in words
    assert "the verdict abort" in words


@pytest.mark.long
def test_the_animation_has_a_frame_for_each_round(run_transaction):
    run_transaction("--device model --picture run.gif")
    with Image.open("run.gif") as animation:
        assert animation.n_frames > 16 + 8


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "outcome"),
    [
        ("--set seconds=0.5 --picture run.gif", "No honest agent has a certificate"),
        ("--set question.then.kind=point --report run.html", "'land at pad 3', then the point"),
        ("--set majority=0.5 --set noise=0 --set byzantine.evidence=0", "verdict undecided"),
    ],
)
def test_other_endings_are_told_and_drawn(run_transaction, changes, outcome):
    text, _ = run_transaction(f"--device model {changes}")
    assert outcome in " ".join(text.split())


def test_a_bare_scenario_computes_on_a_tensor_engine():
    question = {"kind": "transaction"}
    result = tmesh.run(tmesh.Scenario(agents=5, device="verilator", question=question))
    assert result.answers[0].right
    assert not any(result.host_operations.values())


@pytest.mark.parametrize(
    "change",
    [{"outcomes": 3}, {"hertz": 5}, {"question": {"kind": "transaction", "file": "a.csv"}}],
)
def test_keys_that_do_not_fit_a_transaction_are_refused(change):
    with pytest.raises(tmesh.InvalidInput, match="a transaction"):
        tmesh.Scenario.shipped("transaction").varied(**change)


@pytest.mark.slow
def test_a_campaign_varies_the_liars(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = 'seeds = 1\nscenario = "transaction"\n[vary]\n"byzantine.evidence" = [0, 2]\n'
    Path("liars.toml").write_text(text, "utf-8")
    assert not main(["campaign", "liars.toml", "--workers", "1"])
    rows = csv.DictReader(Path("liars.csv").read_text("utf-8").splitlines())
    assert [(float(row["pruned"]), float(row["error"])) for row in rows] == [(0, 0), (2, 0)]


@pytest.mark.slow
def test_a_campaign_tells_each_verdict_and_its_cause(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name, belief in ("yes", 0.9), ("no", 0.1), ("tie", 0.5):
        Path(f"{name}.csv").write_text("belief\n" + f"{belief}\n" * 4, "utf-8")
    Path("vote.toml").write_text('agents = 4\nquestion.kind = "transaction"\n', "utf-8")
    varied = 'vary.evidence = ["yes.csv", "no.csv", "tie.csv"]'
    Path("all.toml").write_text(f'seeds = 1\nscenario = "vote.toml"\n{varied}\n', "utf-8")
    assert not main(["campaign", "all.toml", "--workers", "1"])
    assert "| 1 abort |" in capsys.readouterr().out
    rows = csv.DictReader(Path("all.csv").read_text("utf-8").splitlines())
    results = [(row["verdict"], row["cause"]) for row in rows]
    assert results == [("commit", ""), ("abort", ""), ("undecided", "a near tie")]


def test_a_provisional_value_is_undecided_until_its_certificate_commits(run_transaction):
    split = "partitions=[{start=0,end=1,groups=[[0,1,8,9]]}]"  # seven honest agents lack a quorum
    text, _ = run_transaction(f"--device model --set question.provisional=[0.5] --set {split}")
    words = " ".join(text.split())
    assert (
        "(witnesses: 7): the verdict undecided on 'land at pad 3'. "
        "The certificate then made it a commit."
    ) in words
