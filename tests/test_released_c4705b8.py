"""The two promises of test_released.py for the release c4705b8, the first with *sections*.

tests/released/c4705b8/README.md describes the record.
"""

import asyncio
import contextlib
import csv
import json
import re
import sqlite3
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from typer.main import get_command

import tmesh
from tests.test_released import (
    ROOT,
    accepts_key,
    ask_socket,
    enter_release,
    keeps_name,
    list_json_keys,
    move_to_free_ports,
    read_columns,
    run_nodes,
    run_tmesh,
)
from tests.waiting import run_patiently
from tmesh.cli import app
from tmesh.consensus.finality import Certificate
from tmesh.formats import read_evidence
from tmesh.formats.tidy import load_runs
from tmesh.node.home import NodeSettings
from tmesh.node.members import Swarm
from tmesh.simulation.campaigns import Store
from tmesh.simulation.studies.study import Study
from tmesh.simulation.studies.variation import Steps

RECORD = ROOT / "tests" / "released" / "c4705b8"
SURFACE = json.loads((RECORD / "surface.json").read_bytes())
EXPECTED = json.loads((RECORD / "expected.json").read_bytes())


@pytest.fixture(autouse=True)
def release(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders() -> list[Path]:
    return move_to_free_ports()


def check_keys(output: str, document: Any, surface: Any = SURFACE) -> None:
    """Check that a document has the released keys of an output. `#` is an agent or a team."""
    keys = {re.sub(r"\.(\d+\b|team\d+/)", ".#", key) for key in list_json_keys(document)}
    assert set(surface["json"][output]) - keys == set(), output


def read_outputs(json_path: str, csv_path: str) -> dict[str, Any]:
    rows = csv.DictReader(Path(csv_path).read_text(encoding="utf-8").splitlines())
    return {"json": json.loads(Path(json_path).read_bytes()), "csv": list(rows)}


# Programs


@pytest.mark.parametrize("names", ["documented names", "exported names"])
def test_released_names_take_their_released_arguments(names: str) -> None:
    assert [entry for entry in SURFACE[names].items() if not keeps_name(*entry)] == []


def test_released_commands_take_their_arguments_and_flags_and_require_no_others() -> None:
    check_arguments_and_flags(SURFACE["commands"])


def check_arguments_and_flags(commands: dict[str, Any]) -> None:
    """Check each command's parameters. A flag that ends with `=` takes a value."""
    root = get_command(app)
    for name, released in commands.items():
        command: Any = root
        for word in name.split()[1:]:
            command = command.commands[word]
        arguments = [each for each in command.params if each.param_type_name == "argument"]
        flags = {
            spelling + ("" if option.is_flag else "=")
            for option in command.params
            if option not in arguments
            for spelling in [*option.opts, *option.secondary_opts]
        }
        assert set(released["flags"]) <= flags, name
        assert len(released.get("arguments", ())) <= len(arguments), name
        assert sum(each.required for each in command.params) <= released["required"], name


def run_scenario(file: str, surface: Any = SURFACE) -> Any:
    """Check that a scenario has its released keys and runs. Return the run's JSON."""
    written = tomllib.loads(Path(file).read_text(encoding="utf-8"))
    keys = {key.rstrip("[]{}").replace(".then.", ".") for key in list_json_keys(written)}
    assert set(surface["scenario keys"][file]) <= keys
    run_tmesh(f"run {file} --device model --json run.json")
    result = json.loads(Path("run.json").read_bytes())
    assert (result["agents"], result["disagreements"]) == (written["agents"], 0)
    return result


@pytest.mark.parametrize("file", SURFACE["scenario keys"])
def test_scenarios_with_every_released_key_run(file: str) -> None:
    run_scenario(file)


def test_nodes_and_campaigns_keep_their_released_keys() -> None:
    for key in SURFACE["node keys"]:
        assert accepts_key(NodeSettings, key), key
    for key in SURFACE["campaign keys"]:
        step_key = key.removeprefix("vary.*.")
        assert accepts_key(Study if step_key == key else Steps, step_key), key


def run_fuse(arguments: str, surface: Any = SURFACE) -> list[Any]:
    """Run `tmesh fuse`, check the keys that the record has for it, and return its results."""
    run_tmesh(f"fuse {arguments} --json fused.json --output fused.csv")
    outputs = read_outputs("fused.json", "fused.csv")
    if f"fuse {arguments}" in surface["json"]:
        check_keys(f"fuse {arguments}", outputs, surface)
    return outputs["json"]["results"]


@pytest.mark.parametrize("arguments", EXPECTED["fuse"])
def test_released_tables_fuse_to_their_released_bits(arguments: str) -> None:
    results, released = run_fuse(arguments), EXPECTED["fuse"][arguments]
    assert [{key: result[key] for key in released[0]} for result in results] == released


@pytest.mark.parametrize("kind", EXPECTED["digests"])
def test_released_calls_keep_their_bits_in_arithmetic_1_and_2(kind: str) -> None:
    evidence = read_evidence(Path(f"evidence/{kind}.csv")).evidence
    digests = EXPECTED["digests"][kind]
    assert tmesh.fuse(evidence).verdict.digest.hex() == digests["default"]
    for config, digest in digests.items():
        assert tmesh.fuse(evidence, config=config).verdict.digest.hex() == digest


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
        if "value" not in facts:  # SciPy normalises the quaternions, so their last bit may vary
            numbers = list_numbers(answer["value"])
            assert numbers == pytest.approx(list_numbers(released["value"]), abs=1e-12)


def test_nodes_answer_the_released_socket_commands(folders: list[Path]) -> None:
    first, asked = folders[0], set()

    async def ask(folder: Path, command: str, **arguments: Any) -> Any:
        reply = await ask_socket(folder, command, **arguments)
        assert "error" not in reply, reply
        asked.update([command, *arguments])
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
            assert [reply["verdict"] for reply in replies] == [verdict] * 3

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
    for command, arguments in SURFACE["socket commands"].items():
        assert {command, *arguments.replace("=", "").split()} <= asked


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
                assert certificates[0].verdict.encoded.hex() == verdict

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


def read_archive(folder: Path) -> Iterator[bytes]:
    for archive in folder.glob("*.certificates"):
        with contextlib.closing(sqlite3.connect(archive)) as database:
            yield from [data for (data,) in database.execute("SELECT bytes FROM certificates")]


async def check_final(node: tmesh.Node, folder: Path) -> None:
    for resource, number, verdict in list_final(folder):
        certificate = await node.final(node.decision(resource, (), number))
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


def check_campaign(expected: Any, surface: Any) -> None:
    """Check that the store has the released runs, and that the campaign repeats their columns."""
    with Store("campaign.jsonl") as store:
        assert {key: store[key] for key in expected["store"]} == expected["store"]
    run_tmesh("campaign campaign.toml --output again.csv --json again.json --workers 1")
    check_keys("campaign", read_outputs("again.json", "again.csv"), surface)
    columns = expected["campaign"]
    assert read_columns("again.csv", columns) == read_columns("campaign.csv", columns)


def test_the_released_campaign_opens_whole_and_continues() -> None:
    stored = Path("campaign.jsonl").read_bytes()
    released = load_runs(Path("campaign.csv"))
    assert sorted(released["bytes"]) == sorted(run["bytes"] for run in EXPECTED["store"].values())
    check_campaign(EXPECTED, SURFACE)
    assert Path("campaign.jsonl").read_bytes().startswith(stored)
