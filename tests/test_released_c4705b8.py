"""The stored data and results of the release c4705b8, the first with *sections*.

tests/released/c4705b8/README.md describes the record.
"""

import asyncio
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import (
    check_campaign,
    check_fused_table,
    check_keys,
    run_tmesh,
)
from tests.compat.checks.nodes import ask_socket, move_to_free_ports, read_archive, run_nodes
from tests.compat.checks.records import RELEASED, enter_release, read_record
from tests.waiting import run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.formats import read_evidence
from tmesh.formats.tidy import load_runs
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_value
from tmesh.node.members import Swarm

RECORD = RELEASED / "c4705b8"
(EXPECTED,) = read_record(RECORD, "expected")

#: How far a component may lie from the record's, which a retired method computed.
TOLERANCES = {"point": 1e-12, "direction": 1e-4, "attitude": 1e-4, "frames": 1e-3}


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


# Results that stay


@pytest.mark.parametrize("arguments", EXPECTED["fuse"])
def test_released_tables_keep_their_findings_and_bits(arguments: str) -> None:
    check_fused_table(
        arguments.replace("--config ecpix5", "--config ecpix5-tensor"),  # its successor
        EXPECTED["fuse"][arguments],
        retired={"attitude", "angles", "frames", "graph"},
    )


@pytest.mark.parametrize("kind", [kind for kind in EXPECTED["digests"] if kind != "frames"])
def test_released_calls_keep_their_bits(kind: str) -> None:
    evidence = read_evidence(Path(f"evidence/{kind}.csv")).evidence
    digests = EXPECTED["digests"][kind]
    for config in None, "default", "ecpix5-map":  # `default` once rounded attitudes otherwise
        assert tmesh.fuse(evidence, config=config).verdict.digest.hex() == digests["ecpix5"]


def check_verdict(digits: str, released: str) -> None:
    """Compare a new verdict with the record's. Only a rotation or direction may lose a last bit."""
    new, old = (describe_value(Value.decode(bytes.fromhex(each))) for each in (digits, released))
    if old["kind"] in ("choice", "point"):
        assert digits == released
        return
    assert list_numbers(new["value"]) == pytest.approx(list_numbers(old["value"]), abs=1e-4)
    assert new | {"value": None, "verdict": None} == old | {"value": None, "verdict": None}


def list_numbers(value: Any) -> Any:
    return np.array([[int(k), *v] for k, v in value.items()] if isinstance(value, dict) else value)


def test_the_released_scenario_gives_its_answers_under_the_released_keys() -> None:
    run_tmesh("run scenario.toml --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    check_keys("run", result)
    assert {key: result[key] for key in EXPECTED["run"]} == EXPECTED["run"]
    for answer, released in zip(result["answers"], EXPECTED["answers"], strict=True):
        facts = ["kind", "backed", "pruned"] + ["value"] * (released["kind"] == "choice")
        assert [answer[key] for key in facts] == [released[key] for key in facts]
        if "value" not in facts:
            numbers = list_numbers(answer["value"])
            assert numbers == pytest.approx(
                list_numbers(released["value"]), abs=TOLERANCES[released["kind"]]
            )


def test_nodes_answer_the_released_socket_commands(folders: list[Path]) -> None:
    first = folders[0]

    async def ask(folder: Path, command: str, **arguments: Any) -> Any:
        reply = await ask_socket(folder, command, **arguments)
        assert "error" not in reply, reply
        return reply

    async def check(command: str, **arguments: Any) -> Any:
        reply = await ask(first, command, **arguments)
        if reply.get("kind", "choice") == "choice":  # the record has the keys of this kind
            check_keys(f"socket {command}", reply)
        return reply

    async def decide_each_kind() -> None:
        for kind, (arguments, verdict) in EXPECTED["socket"].items():
            resource, number = f"new {kind}", arguments.get("number", 0)
            for folder in folders[1:]:
                await ask(folder, "believe", resource=resource, evidence=None)
            watching = asyncio.create_task(check("watch"))
            await check("status")  # by now the node has also read `watch`
            replies = [await check("decide", resource=resource, **arguments), await watching]
            replies.append(await check("final", resource=resource, number=number))
            (digits,) = {reply["verdict"] for reply in replies}
            check_verdict(digits, verdict)

    async def answer_a_question() -> None:
        await check("believe", resource="gate", evidence="shut")
        await check("forget", resource="gate")
        question = asyncio.create_task(check("questions"))
        slot = {"resource": "gate", "number": 4}
        decision = asyncio.create_task(ask(folders[1], "decide", evidence="open", **slot))
        assert (await question)["labels"] == ["open"]
        assert (await check("provisional", **slot))["value"] == "open"
        assert not (await check("answer", evidence="open", **slot))["late"]
        assert (await decision)["value"] == "open"

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            for stored in ("open", "answer"):  # these end first, or `watch` might announce them
                resource = EXPECTED[stored]["resource"]
                await asyncio.gather(*(node.decide(resource, None) for node in nodes))
            await decide_each_kind()
            await answer_a_question()
            proposal = Path("next.json").read_text(encoding="utf-8")
            others = (ask(folder, "amend", swarm=proposal) for folder in folders[1:])
            replies = await asyncio.gather(check("amend", swarm=proposal), *others)
            assert {reply["successor"] for reply in replies} == {EXPECTED["successor"]}

    run_patiently(work())


@pytest.mark.parametrize("command", ["answer", "believe"])
def test_nodes_take_each_released_form_of_evidence(folders: list[Path], command: str) -> None:
    async def work() -> None:
        async with run_nodes(folders) as nodes:
            for kind, (arguments, verdict) in EXPECTED["socket"].items():
                evidence = {key: arguments[key] for key in arguments.keys() - {"number"}}
                resource = f"new {kind}"
                reply = await ask_socket(folders[0], command, resource=resource, **evidence)
                assert "error" not in reply, reply
                certificates = await asyncio.gather(*(n.decide(resource, None) for n in nodes[1:]))
                check_verdict(certificates[0].verdict.encoded.hex(), verdict)

    run_patiently(work())


# Stored data


@pytest.mark.parametrize("file", EXPECTED["certificates"])
def test_released_certificates_verify(file: str) -> None:
    swarm, released = EXPECTED["certificates"][file]
    result = json.loads(run_tmesh(f"verify {file} --swarm {swarm} --json"))
    assert {key: result[key] for key in released} == released
    assert Certificate.decode(Path(file).read_bytes()).encoded == Path(file).read_bytes()
    if result["kind"] == "choice":
        check_keys("verify", result)


def list_final(folder: Path) -> list[tuple[str, int, str]]:
    """List resource, number and verdict of the slots that a released node holds as final."""
    team = EXPECTED["team"]
    return EXPECTED["final"] + (team["final"] if folder.name in team["nodes"] else [])


async def check_final(node: tmesh.Node, folder: Path) -> None:
    for resource, number, verdict in list_final(folder):
        certificate = await node.final(resource, number)
        assert certificate.verdict.encoded.hex() == verdict
        Swarm.load(folder / "swarm.json").verify(certificate)


def test_each_released_node_has_all_its_decisions_without_help_from_others(
    folders: list[Path],
) -> None:
    resource, holders = EXPECTED["open"]["resource"], EXPECTED["open"]["nodes"]

    async def check_node(folder: Path, stored: list[bytes]) -> None:
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert status["swarm"] == EXPECTED["swarm"]
            assert status["agent"] == EXPECTED["agents"][folder.name]
            assert status["certificates"] == len(stored)
            unfinished = [row["decision"] for row in status["open"]]
            assert (resource in unfinished) == (folder.name in holders)
            await check_final(node, folder)

    for folder in folders:
        stored = sorted(read_archive(folder))
        assert (resource in run_tmesh(f"journal show {folder}")) == (folder.name in holders)
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder, stored))
        assert sorted(read_archive(folder)) == stored


def test_released_nodes_decide_with_their_stored_evidence_beliefs_and_answers(
    folders: list[Path],
) -> None:
    """All calls abstain, so each value stems from the nodes' folders."""

    async def work() -> None:
        async with run_nodes(folders) as nodes:
            for stored, holder in [("open", None), ("belief", nodes[2]), ("answer", nodes[1])]:
                resource, value = EXPECTED[stored]["resource"], EXPECTED[stored]["value"]
                calls = (node.decide(resource, None) for node in nodes if node is not holder)
                for certificate in await asyncio.gather(*calls):
                    assert np.array_equal(certificate.value, value)
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


def test_the_released_proposal_changes_the_rules_and_keeps_every_value(folders: list[Path]) -> None:
    async def work() -> None:
        async with run_nodes(folders) as nodes:
            await asyncio.gather(*(node.amend(Swarm.load(Path("next.json"))) for node in nodes))
            await asyncio.gather(*(node.wait() for node in nodes))
        async with run_nodes(folders) as nodes:
            for node, folder in zip(nodes, folders, strict=True):
                assert node.status()["swarm"] == EXPECTED["successor"]
                await check_final(node, folder)
            resource = EXPECTED["open"]["resource"]
            await asyncio.gather(*(node.decide(resource, "right") for node in nodes))

    run_patiently(work())


def test_the_released_campaign_opens_whole_and_continues() -> None:
    stored = Path("campaign.jsonl").read_bytes()
    released = load_runs(Path("campaign.csv"))
    assert sorted(released["bytes"]) == sorted(run["bytes"] for run in EXPECTED["store"].values())
    campaign = Path("campaign.toml")  # the key `model` is retired
    campaign.write_bytes(campaign.read_bytes().replace(b'model = "messages"\n', b""))
    check_campaign(EXPECTED)
    assert Path("campaign.jsonl").read_bytes().startswith(stored)
