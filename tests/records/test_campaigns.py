"""Stored campaigns open whole, and take further runs."""

import json
from pathlib import Path

import pytest

from tests.records.checks.commands import check_campaign, check_keys, read_outputs, run_tmesh
from tests.records.releases import V1, V2, V3, V4, inside
from tmesh.formats.tidy import load_runs
from tmesh.simulation.campaigns import Store


@inside(V1)
def test_the_released_store_opens_whole_and_takes_further_runs():
    stored = Path("campaign.jsonl").read_bytes()
    results = {
        entry["tmesh run"]: entry["result"] for entry in map(json.loads, stored.splitlines())
    }
    released = load_runs(Path("campaign.csv"))
    assert sorted(released["bytes"]) == sorted(result["bytes"] for result in results.values())

    Path("scenario.toml").write_text('agents = 4\ntopology.kind = "complete"\n', encoding="utf-8")
    Path("campaign.toml").write_text(
        'scenario = "scenario.toml"\nseeds = 1\nvary.channel = ["lan"]\n', encoding="utf-8"
    )
    run_tmesh("campaign campaign.toml --output again.csv --workers 1")
    assert Path("campaign.jsonl").read_bytes().startswith(stored)
    assert Path("campaign.jsonl").read_bytes() != stored
    with Store("campaign.jsonl") as store:
        assert {key: store[key] for key in results} == results


@inside(V2)
def test_the_released_campaign_opens_whole_and_continues():
    stored = Path("campaign.jsonl").read_bytes()
    released = load_runs(Path("campaign.csv"))
    assert sorted(released["bytes"]) == sorted(run["bytes"] for run in V2["store"].values())
    campaign = Path("campaign.toml")  # the key `model` is retired
    campaign.write_bytes(campaign.read_bytes().replace(b'model = "messages"\n', b""))
    check_campaign(V2)
    assert Path("campaign.jsonl").read_bytes().startswith(stored)


@pytest.mark.slow
@inside(V3)
def test_the_released_campaign_runs_and_has_its_columns():
    run_tmesh("campaign campaign.toml --output runs.csv --json runs.json --workers 1")
    outputs = read_outputs("runs.json", "runs.csv")
    check_keys("campaign", outputs)
    assert [row["question.sensor"] for row in outputs["csv"]] == ["camera"]


@pytest.mark.slow
@inside(V4)
def test_the_released_campaign_opens_its_store_and_runs_again():
    check_campaign(V4)
