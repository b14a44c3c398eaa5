"""The page of a run audits every statement, and accuses only Byzantine agents."""

import dataclasses
import math

import pytest

import tmesh
from tmesh_legacy.rounds.adversaries import names
from tmesh_legacy.rounds.report.page import page
from tmesh_legacy.rounds.report.statements import audits

SCENARIO = tmesh.Scenario(
    agents=7, majority=0.8, device="model", channel="lan", topology={"kind": "complete"}
)


@pytest.mark.parametrize("kind", names())
def test_honest_statements_hold_and_proven_ones_are_lies(kind: str) -> None:
    result = tmesh.run(SCENARIO.varied(byzantine={kind: 2}))
    assert ("noise" in result.bytes) == (kind == "garbage")
    found = audits(result)
    honest = [one for one in found if not result.byzantine[one["agent"]]]
    assert len(honest) == result.statements[~result.byzantine].sum()
    for one in honest:
        assert one["fault"] is None
        assert not one["round"] or tuple(one["recomputed"]) == one["stated"]
    accused = {one["agent"] for one in found if one["fault"]}
    assert accused >= {one.author for one in result.proofs if one.statements}


def test_the_page_finds_lies_that_no_agent_checked() -> None:
    scenario = SCENARIO.varied(byzantine={"stubborn": [2]}, rules={"level": "off"}, majority=0.6)
    result = tmesh.run(scenario)
    assert not result.proofs
    found = audits(result)
    lies = [one for one in found if one["fault"]]
    assert {one["agent"] for one in lies} == {2}
    cited = [found[number]["stated"][0] for number in lies[0]["cited"]]
    purified = math.tanh(4 * math.atanh(sum(cited) / 7 / 2**16))  # the lie claims to amplify
    assert lies[0]["recomputed"][0] == pytest.approx(2**16 * purified, abs=4)
    assert lies[0]["fault"] in page(result, scenario)


def test_the_page_finds_an_equivocator_without_a_proof() -> None:
    result = dataclasses.replace(
        tmesh.run(SCENARIO.varied(byzantine={"equivocate": [2]})), proofs=()
    )
    assert {one["agent"] for one in audits(result) if one["fault"]} == {2}


def test_a_long_run_keeps_its_first_rounds_and_its_proofs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tmesh_legacy.rounds.report.statements.MOST", 10)
    found = audits(tmesh.run(SCENARIO))
    assert [one["round"] for one in found] == 7 * [0] + 3 * [1]
    assert all(one["recomputed"] for one in found[7:])
    monkeypatch.setattr("tmesh_legacy.rounds.report.statements.MOST", 0)
    found = audits(tmesh.run(SCENARIO.varied(byzantine={"equivocate": [2]})))
    assert {one["agent"] for one in found if one["fault"]} == {2}
