"""Stored node folders start alone with all their certificates, and together decide again."""

import asyncio
import shutil
from pathlib import Path

import numpy as np
import pytest

import tmesh
from tests.records.checks.commands import check_keys, run_for_answer, run_tmesh
from tests.records.checks.gluings import check_glued
from tests.records.checks.meshes import read_meshes
from tests.records.checks.nodes import (
    ask_socket,
    check_stored_nodes,
    move_to_free_ports,
    read_archive,
    run_nodes,
)
from tests.records.checks.records import check_stored_value, select
from tests.records.checks.swarms import check_slots
from tests.records.releases import (
    MOVED,
    V1,
    V2,
    V3,
    V4,
    V5,
    V6,
    V7,
    V9,
    V10,
    V11,
    V13,
    V14,
    each,
    inside,
)
from tests.sw.node.swarms import decide_all
from tests.waiting import await_condition, run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.node.handover.migration import migrate_folder
from tmesh.node.home import Home
from tmesh.node.members import Swarm

#: The swarms that the releases from 0.13.0 on have stored, by what they hold.
DECIDERS = {
    record: [name for name, swarm in record.expected.items() if swarm["decisions"]]
    for record in (V13, V14)
}
WITHOUT_LEDGER = {
    record: [name for name, swarm in record.expected.items() if "calls" not in swarm]
    for record in (V13, V14)
}

# Folders of *rounds*, which migrate at their start


def check_certificate_file():
    output = run_tmesh("verify pad.cert --swarm testnet/0/swarm.json")
    assert output.splitlines()[0] == V1["certificate"]


async def check_certificates(node, stored):
    """Check that a node returns the `stored` bytes, even against other evidence."""
    certificates = [*map(Certificate.decode, stored)]
    assert {old.name: old.label for old in certificates} == V1["final"]
    for old, data in zip(certificates, stored, strict=True):
        kept = await node.decide(old.resource.decode(), {"up": 1, "down": 0}, old.slot.number)
        assert (kept.encoded, kept.label) == (data, old.label)


@inside(V1)
def test_each_node_migrates_alone_with_all_its_decisions(folders):
    async def check_node(folder, stored):
        async with run_nodes([folder]) as (node,):
            await check_certificates(node, stored)
        swarm = Swarm.load(folder / "swarm.json")
        assert swarm.is_migrated
        assert swarm.genesis.previous.hex() == V1["swarm"]
        for data in stored:
            swarm.verify(Certificate.decode(data))

    for folder in folders:
        stored = [*read_archive(folder)]
        resource, holders = V1["open"]["resource"], V1["open"]["nodes"]
        assert (resource in run_tmesh(f"journal show {folder}")) == (folder.name in holders)
        for _ in range(2):  # the first start rewrites files
            run_patiently(check_node(folder, stored))
    check_certificate_file()


@inside(V1)
def test_the_migrated_nodes_decide_their_open_slot_when_they_are_asked_again(folders):
    """The journals favour the second outcome, but hold no lock, so the new evidence counts."""
    resource, (first, second) = V1["open"]["resource"], V1["open"]["outcomes"]

    async def work():
        async with run_nodes(folders) as nodes:
            certificates = await decide_all(nodes, resource, {first: 1, second: 0})
            assert {certificate.label for certificate in certificates} == {first}
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


@inside(V1)
def test_the_migrated_swarm_changes_its_rules_with_every_certificate(folders):
    stored = [[*read_archive(folder)] for folder in folders]

    async def work():
        async with run_nodes(folders) as nodes:
            swarm = Swarm.load(folders[0] / "swarm.json")
            proposal = swarm.successor(swarm.members, faults=0)
            text = proposal.model_dump_json()
            await asyncio.gather(
                *(ask_socket(folder, "amend", swarm=text) for folder in folders),
                *(node.wait() for node in nodes),
            )
        async with run_nodes(folders) as nodes:
            for point in await decide_all(nodes, "meet", tmesh.Point([4, 2])):
                assert point.value.tolist() == [4, 2]
            for node, own in zip(nodes, stored, strict=True):
                assert node.status()["swarm"] == proposal.genesis.id.hex()
                await check_certificates(node, own)

    run_patiently(work())
    check_certificate_file()


@inside(MOVED)
def test_each_moved_node_has_its_certificates_without_help_from_others(folders):
    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            assert node.status()["swarm"] == MOVED["swarm"]
            await check_slots(node, folder, MOVED["verified"])

    for folder in folders[:3]:
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


@pytest.mark.slow
@pytest.mark.parametrize("source", ["peers", "copy"])
@inside(MOVED)
def test_the_member_that_was_off_follows_the_vote_and_completes_a_quorum(source, folders):
    """It migrates at first, and then gets the swarm file from its peers or from its user."""
    *others, was_off = folders

    async def work():
        async with run_nodes(others[:2]) as nodes:
            if source == "peers":
                async with run_nodes([was_off]) as (node,):
                    await node.wait()
            else:
                migrate_folder(Home(was_off))
                shutil.copy(others[0] / "swarm.json", was_off)
            async with run_nodes([was_off]) as (node,):
                assert node.status()["swarm"] == MOVED["swarm"]
                await check_slots(node, was_off, MOVED["verified"])
                certificates = await decide_all([node, *nodes], "pad", "north")
                assert {certificate.label for certificate in certificates} == {"north"}

    run_patiently(work())


# Each node alone


def list_final(folder):
    """List resource, number and verdict of the slots that a released node holds as final."""
    team = V2["team"]
    return V2["final"] + (team["final"] if folder.name in team["nodes"] else [])


async def check_final(node, folder):
    for resource, number, verdict in list_final(folder):
        certificate = await node.final(resource, number)
        assert certificate.verdict.encoded.hex() == verdict
        Swarm.load(folder / "swarm.json").verify(certificate)


@inside(V2)
def test_each_released_node_has_all_its_decisions_without_help_from_others(folders):
    resource, holders = V2["open"]["resource"], V2["open"]["nodes"]

    async def check_node(folder, stored):
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert status["swarm"] == V2["swarm"]
            assert status["agent"] == V2["agents"][folder.name]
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


#: For each record, its slots, the nodes with an open slot, and the rates of its streams.
STREAMERS = {
    V3: (["map"], V3["open"]["nodes"], V3["hertz"]),
    V4: (["site"], [*map(str, V4["open"])], {"where": 1}),
    V5: (["site"], V5["open"], {"where": 2}),
    V6: (["frames", "site"], [], {"where": 2}),
    V7: (V7["resources"], [], {}),
}


@pytest.mark.slow_cases(slot=["site", "attitude"])
@each("slot", {record: slots for record, (slots, _, _) in STREAMERS.items()})
def test_each_node_alone_has_its_values_and_the_bounds_of_its_streams(record, slot, folders):
    _, open_nodes, hertz = STREAMERS[record]
    (certificate,) = record["certificates"][f"certificates/{slot}.cert"]
    check_stored_nodes(folders, record, certificate, open_nodes, hertz, exact=record is not V6)


@pytest.mark.parametrize("name", V9["agents"])
@inside(V9)
def test_a_node_finds_its_certificates_and_the_captured_team_in_its_own_files(name):
    move_to_free_ports()
    folder = Path("testnet", name)
    stored = sorted(read_archive(folder))

    async def check_node():
        async with run_nodes([folder]) as (node,):
            status = node.status()
            assert status["agent"] == V9["agents"][name]
            assert status["swarm"] == V9["swarms"][-1]
            assert status["certificates"] == len(stored)
            for number, released in enumerate(V9["node's glue"]):
                check_glued("testnet", (await node.glue(number)).to_dict(), released)

    for _ in range(2):  # the first start may rewrite files
        run_patiently(check_node())
    assert sorted(read_archive(folder)) == stored


async def check_verdict(node, released):
    certificate = await node.final(released["resource"], released["number"])
    assert certificate.verdict.encoded.hex() == released["verdict"]


@pytest.mark.parametrize("name", V11["agents"])
@inside(V11)
def test_a_node_finds_its_certificates_in_its_own_files(name):
    move_to_free_ports()
    stored = dict(V11["tmesh verify"])
    if name == "delta":
        del stored["certificates/missed.cert"]

    async def work():
        async with run_nodes([Path("testnet", name)]) as (node,):
            assert node.agent == V11["agents"][name]
            assert node.status()["swarm"] == V11["swarm"]
            assert node.status()["certificates"] == len(stored)
            for released in stored.values():
                await check_verdict(node, released)

    for _ in range(2):  # the first start may rewrite files
        run_patiently(work())


@each("swarm", DECIDERS)
def test_each_node_alone_keeps_its_values_against_contrary_evidence(record, swarm, copy):
    released = record[swarm]

    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            await check_slots(node, folder, released["verified"])
            if "frames" in released:
                glued = await asyncio.to_thread(run_for_answer, f"node glue {folder} --number 0")
                assert glued["local_frames"] == released["frames"]

    for folder in move_to_free_ports(swarm):
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


# The nodes together


@inside(V2)
def test_released_nodes_decide_with_their_stored_evidence_beliefs_and_answers(folders):
    """All calls abstain, so each value stems from the nodes' folders."""

    async def work():
        async with run_nodes(folders) as nodes:
            for stored, holder in [("open", None), ("belief", nodes[2]), ("answer", nodes[1])]:
                resource, value = V2[stored]["resource"], V2[stored]["value"]
                calls = (node.decide(resource, None) for node in nodes if node is not holder)
                for certificate in await asyncio.gather(*calls):
                    assert np.array_equal(certificate.value, value)
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


@inside(V2)
def test_the_released_proposal_changes_the_rules_and_keeps_every_value(folders):
    async def work():
        async with run_nodes(folders) as nodes:
            await asyncio.gather(*(node.amend(Swarm.load(Path("next.json"))) for node in nodes))
            await asyncio.gather(*(node.wait() for node in nodes))
        async with run_nodes(folders) as nodes:
            for node, folder in zip(nodes, folders, strict=True):
                assert node.status()["swarm"] == V2["successor"]
                await check_final(node, folder)
            resource = V2["open"]["resource"]
            await asyncio.gather(*(node.decide(resource, "right") for node in nodes))

    run_patiently(work())


@pytest.mark.parametrize(
    ("resource", "number"),
    [
        pytest.param("gate", 0, id="expired"),
        pytest.param("dock", 1, id="before its numbers"),
        pytest.param("dock", 4, id="after its numbers"),
    ],
)
@inside(V3)
def test_stored_beliefs_keep_their_limits(folders, resource, number):
    """A node asks its user only if no belief applies."""

    async def work():
        async with run_nodes(folders) as nodes:
            # The open map ends first, or `questions` might announce that one.
            await asyncio.gather(*(node.decide("yard", None) for node in nodes))
            question = asyncio.create_task(ask_socket(folders[2], "questions"))
            await ask_socket(folders[2], "status")  # by now the node has also read `questions`
            slot = {"resource": resource, "number": number}
            decision = asyncio.create_task(
                ask_socket(folders[0], "decide", evidence="open", **slot)
            )
            assert select(await question, slot) == slot
            await ask_socket(folders[2], "decide", evidence="open", **slot)  # a second witness
            assert (await decision)["value"] == "open"

    run_patiently(work())


PINS = V10.read("pins")


@pytest.mark.slow
@inside(V10)
def test_the_nodes_know_their_old_round_alone_and_certify_a_new_one_together():
    move_to_free_ports()
    folders = sorted(Path("testnet").iterdir())
    evidence = read_meshes()[V10["on nodes"]].list_evidence()
    stored = Certificate.decode(Path("certificates/round0.cert").read_bytes())

    async def work():
        for folder in folders:
            async with run_nodes([folder]) as (node,):
                assert node.status()["swarm"] == V10["swarm"]
                old = await node.certify_frames(evidence[node.agent], 0)
                assert list(old.already_decided) == ["team0/"]
                assert old.certificates["team0/"].verdict == stored.verdict
        async with run_nodes(folders) as nodes:
            calls = (node.certify_frames(evidence[node.agent], 2) for node in nodes)
            for new in await asyncio.gather(*calls):
                digest = new.certificates["team0/"].verdict.digest
                assert digest.hex()[:16] == PINS[V10["on nodes"]]["fuse 5"][0]

    run_patiently(work())


@pytest.mark.slow
@inside(V11)
def test_the_nodes_catch_up_use_their_stored_beliefs_and_certify_new_frames():
    folders = move_to_free_ports()
    stored = V11["tmesh verify"]

    async def work():
        async with run_nodes(folders) as (alpha, *_, delta):
            await await_condition(lambda: delta.status()["certificates"] == len(stored))
            await check_verdict(delta, stored["certificates/missed.cert"])

            # Without the stored beliefs, one witness would leave the slot undecided.
            evidence = {"name": "pay Eve", "belief": 0.8}
            answer = await ask_socket(
                folders[0], "decide", resource="coin 9", kind="transaction", evidence=evidence
            )
            check_keys("socket decide", answer)
            check_stored_value(answer, V11["believed"])

            old = await ask_socket(folders[0], "certify_frames", evidence=None, number=0)
            check_keys("socket certify_frames", old)
            await asyncio.to_thread(run_tmesh, "node frames testnet --links links.csv --number 1")
            new = await alpha.final("frames", 1)
            assert new.verdict.encoded.hex() == stored["certificates/frames.cert"]["verdict"]

    run_patiently(work())


@each("swarm", WITHOUT_LEDGER)
def test_a_swarm_decides_again(swarm, copy):
    folders = move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for point in await decide_all(nodes, "gate", tmesh.Point([4, 2])):
                assert point.value.tolist() == [4, 2]
                Swarm.load(folders[0] / "swarm.json").verify(point)

    run_patiently(work())
