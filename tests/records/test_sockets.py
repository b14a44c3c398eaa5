"""A node's socket and metrics keep the commands, arguments and keys of each release."""

import asyncio
import time
from pathlib import Path

import pytest

import tmesh
from tests.records.checks.commands import check_keys, run_for_answer
from tests.records.checks.frames import to_rotations
from tests.records.checks.gluings import check_glued, drop_sections
from tests.records.checks.nodes import ask_socket, move_to_free_ports, read_metric_names, run_nodes
from tests.records.checks.records import list_numbers
from tests.records.releases import V2, V3, V9, V11, V12, each, inside
from tests.waiting import run_patiently
from tmesh.formats import read_evidence
from tmesh.fusion import Value
from tmesh.fusion.plain import describe_value


def check_verdict(digits, released):
    """Compare a new verdict with the record's. Only a rotation or direction may lose a last bit."""
    new, old = (describe_value(Value.decode(bytes.fromhex(each))) for each in (digits, released))
    if old["kind"] in ("choice", "point"):
        assert digits == released
        return
    assert list_numbers(new["value"]) == pytest.approx(list_numbers(old["value"]), abs=1e-4)
    assert new | {"value": None, "verdict": None} == old | {"value": None, "verdict": None}


@inside(V2)
def test_nodes_answer_the_released_socket_commands(folders):
    first = folders[0]

    async def ask(folder, command, **arguments):
        reply = await ask_socket(folder, command, **arguments)
        assert "error" not in reply, reply
        return reply

    async def check(command, **arguments):
        reply = await ask(first, command, **arguments)
        if reply.get("kind", "choice") == "choice":  # the record has the keys of this kind
            check_keys(f"socket {command}", reply)
        return reply

    async def decide_each_kind():
        for kind, (arguments, verdict) in V2["socket"].items():
            resource, number = f"new {kind}", arguments.get("number", 0)
            for folder in folders[1:]:
                await ask(folder, "believe", resource=resource, evidence=None)
            watching = asyncio.create_task(check("watch"))
            await check("status")  # by now the node has also read `watch`
            replies = [await check("decide", resource=resource, **arguments), await watching]
            replies.append(await check("final", resource=resource, number=number))
            (digits,) = {reply["verdict"] for reply in replies}
            check_verdict(digits, verdict)

    async def answer_a_question():
        await check("believe", resource="gate", evidence="shut")
        await check("forget", resource="gate")
        question = asyncio.create_task(check("questions"))
        slot = {"resource": "gate", "number": 4}
        decision = asyncio.create_task(ask(folders[1], "decide", evidence="open", **slot))
        assert (await question)["labels"] == ["open"]
        assert (await check("provisional", **slot))["value"] == "open"
        assert not (await check("answer", evidence="open", **slot))["late"]
        assert (await decision)["value"] == "open"

    async def work():
        async with run_nodes(folders) as nodes:
            for stored in ("open", "answer"):  # these end first, or `watch` might announce them
                resource = V2[stored]["resource"]
                await asyncio.gather(*(node.decide(resource, None) for node in nodes))
            await decide_each_kind()
            await answer_a_question()
            proposal = Path("next.json").read_text(encoding="utf-8")
            others = (ask(folder, "amend", swarm=proposal) for folder in folders[1:])
            replies = await asyncio.gather(check("amend", swarm=proposal), *others)
            assert {reply["successor"] for reply in replies} == {V2["successor"]}

    run_patiently(work())


@pytest.mark.parametrize("command", ["answer", "believe"])
@inside(V2)
def test_nodes_take_each_released_form_of_evidence(folders, command):
    async def work():
        async with run_nodes(folders) as nodes:
            for kind, (arguments, verdict) in V2["socket"].items():
                evidence = {key: arguments[key] for key in arguments.keys() - {"number"}}
                resource = f"new {kind}"
                reply = await ask_socket(folders[0], command, resource=resource, **evidence)
                assert "error" not in reply, reply
                certificates = await asyncio.gather(*(n.decide(resource, None) for n in nodes[1:]))
                check_verdict(certificates[0].verdict.encoded.hex(), verdict)

    run_patiently(work())


@inside(V3)
def test_socket_commands_take_each_released_argument(folders):
    quaternion = [1, 0, 0, 0]
    frames = tmesh.fuse(read_evidence(Path("evidence/frames.csv")).evidence).verdict.encoded.hex()
    forms = [
        {"kind": "attitude", "evidence": quaternion, "tolerance_degrees": 5, "frames": frames},
        {"kind": "frames", "evidence": {"1": quaternion}, "one_sided": True},
    ]
    options = {
        "believe": {"resource": "new", "max_age": 60, "numbers": [0, 1]},
        "track": {"resource": "new", "max_age": 60, "hertz": 5, "time": time.time()},
    }

    async def work():
        async with run_nodes(folders[:1]):
            for command, arguments in options.items():
                for form in forms:
                    assert await ask_socket(folders[0], command, **arguments, **form) == {}

    run_patiently(work())


TRUTH = V9.read("truth")


@pytest.mark.slow
@inside(V9)
def test_the_six_nodes_certify_and_glue_a_new_round():
    """Agent 0 uses the commands, agent 1 the socket, and the others the library."""
    move_to_free_ports()
    folders = [Path("testnet", name) for name in sorted(V9["agents"], key=V9["agents"].get)]
    truth = to_rotations(TRUTH["testnet"][0])
    links = [{j: truth[i] * truth[j].inv() for j in range(6) if j != i} for i in range(6)]
    typed, sent = (
        {j: link.as_quat(scalar_first=True).tolist() for j, link in own.items()}
        for own in links[:2]
    )
    words = " ".join(f"{j}={','.join(map(str, link))}" for j, link in typed.items())

    def run_command(arguments):
        return asyncio.to_thread(run_for_answer, f"node {arguments} --number 2")

    async def work():
        async with run_nodes(folders) as nodes:
            printed, answered, *results = await asyncio.gather(
                run_command(f"frames {folders[0]} {words}"),
                ask_socket(folders[1], "certify_frames", kind="frames", evidence=sent, number=2),
                *(node.certify_frames(tmesh.Frames(links[node.agent]), 2) for node in nodes[2:]),
            )
            check_keys("socket node frames", printed)
            check_keys("socket certify_frames", answered)
            for agent, result in enumerate([printed, answered, *(r.to_dict() for r in results)]):
                teams = {prefix for prefix, team in V9["teams"].items() if agent in team}
                assert result["certificates"].keys() == teams
            for node in nodes:
                while (await node.glue(2)).omitted:  # `run_nodes` limits this wait for the relay
                    await asyncio.sleep(0.02)
            gluings = [
                await run_command(f"glue {folders[0]}"),
                await ask_socket(folders[1], "glue", number=2),
                *[(await node.glue(2)).to_dict() for node in nodes[2:]],
            ]
            check_keys("socket node glue", gluings[0])
            check_keys("socket glue", gluings[1])
            check_keys("socket status", await ask_socket(folders[0], "status"))
            assert len({glued["digest"] for glued in gluings}) == 1
            check_glued("testnet", gluings[0], drop_sections(V9["node's glue"][0]))

    run_patiently(work())


@each("swarm", {V11: ["testnet"], V12: ["plain"]})
def test_a_node_serves_the_released_metrics(record, swarm, copy):
    assert set(record["metrics"]) <= read_metric_names(move_to_free_ports(swarm)[0])
