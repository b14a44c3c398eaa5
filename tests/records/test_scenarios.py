"""The scenarios of each release give its results, under its keys. `test_maps` has those of maps."""

import json
from pathlib import Path

import pytest

from tests.records.checks.commands import (
    check_keys,
    read_keys,
    run_for_answer,
    run_tmesh,
    run_to_json,
)
from tests.records.checks.gluings import check_glued, drop_sections
from tests.records.checks.records import check_nested, list_numbers, select
from tests.records.checks.votes import describe_verdict
from tests.records.releases import V2, V4, V5, V6, V7, V8, V9, V11, V12, inside
from tmesh.consensus.sections.certificate import SlotCertificate

#: How far a component may lie from that of 0.2.0, which a retired method computed.
TOLERANCES = {"point": 1e-12, "direction": 1e-4, "attitude": 1e-4, "frames": 1e-3}


def read_verdict(run):
    return SlotCertificate.decode(bytes.fromhex(run["answers"][0]["certificate"])).verdict


@inside(V2)
def test_the_released_scenario_gives_its_answers_under_the_released_keys():
    run_tmesh("run scenario.toml --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys("run", result)
    assert {key: result[key] for key in V2["run"]} == V2["run"]
    for answer, released in zip(result["answers"], V2["answers"], strict=True):
        facts = ["kind", "backed", "pruned"] + ["value"] * (released["kind"] == "choice")
        assert [answer[key] for key in facts] == [released[key] for key in facts]
        if "value" not in facts:
            numbers = list_numbers(answer["value"])
            assert numbers == pytest.approx(
                list_numbers(released["value"]), abs=TOLERANCES[released["kind"]]
            )


@pytest.mark.slow
@pytest.mark.parametrize("file", ["flight.toml", "stream.toml"])
@inside(V4)
def test_released_scenarios_give_their_released_results(file):
    run_tmesh(f"run {file} --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys(f"run {file}", result)
    assert select(result, V4[file]) == V4[file]


@pytest.mark.long
@pytest.mark.parametrize("arguments", V5["runs"], ids=lambda words: words.split()[0])
@inside(V5)
def test_released_missions_give_their_released_results(arguments):
    result, released = run_to_json(f"run {arguments}"), V5["runs"][arguments]
    check_keys("run of a mission", result)
    assert select(result, released["figures"]) == released["figures"]
    assert result["logbook"]["published"] >= released["least published"]


@pytest.mark.slow
@inside(V6)
def test_the_mission_has_its_released_keys_and_breaks_no_level():
    result = run_to_json(f"run {V6['mission']}")
    check_keys("run mission", result)
    assert (result["disagreements"], result["logbook"]["protection"]["broken"]) == (0, 0)


@pytest.mark.slow
@pytest.mark.parametrize("arguments", V6["gossip"])
@inside(V6)
def test_the_gossip_gives_its_released_results(arguments):
    result, released = run_to_json(f"run {arguments}"), V6["gossip"][arguments]
    check_keys("run gossip", result)
    assert select(result, released["figures"]) == released["figures"]
    assert result["answers"][0]["worst_error"] <= released["most degrees"]


@pytest.mark.long
@pytest.mark.parametrize("arguments", V7["runs"])
@inside(V7)
def test_the_gossip_keeps_its_keys_and_is_backed(arguments):
    run = run_to_json(f"run {arguments}")
    check_keys("run gossip", run)
    assert read_verdict(run).backed


@pytest.mark.slow
@inside(V8)
def test_the_hypergraph_keeps_its_keys_and_its_digest():
    run = run_to_json("run hypergraph --device model")
    check_keys("run hypergraph", run)
    assert read_verdict(run).digest.hex() == V8["digest of the run"]


@pytest.mark.slow
@pytest.mark.parametrize(("run", "scenario"), [("teams", "teams"), ("forked", "forked.toml")])
@inside(V9)
def test_released_scenarios_keep_their_keys_and_write_certificates_that_glue(run, scenario):
    result = run_to_json(f"run {scenario} --device model --certificates new")
    if run == "teams":
        check_keys("run teams", result)
    check_glued(run, result["glued"], drop_sections(V9["glue"][run]))
    assert run_for_answer("glue new")["digest"] == result["glued"]["digest"]


@inside(V11)
def test_the_run_of_a_transaction_keeps_its_value_and_its_keys():
    run = run_to_json("run transaction --device model")
    check_keys("run transaction", run)
    assert describe_verdict(read_verdict(run)) == V11["run"]


@pytest.mark.parametrize("file", V12["scenarios"])
@inside(V12)
def test_a_scenario_keeps_its_result_and_its_keys(file):
    run = run_to_json(f"run {file}")
    check_nested(run, V12["scenarios"][file])
    if f"run {file}" in read_keys():
        check_keys(f"run {file}", run)
