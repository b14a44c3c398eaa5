"""The stored data of 28025b9, whose nodes ran the protocol *rounds* and migrate at their start.

Each folder of tests/released records one release, which read or wrote its files. This file checks
28025b9, test_released_*.py the later releases, and compat/test_first_release.py the one before it.
tests/released/README.md describes the records, and compat/checks has the shared checks.
"""

import asyncio
import json
from pathlib import Path

import pytest

import tmesh
from tests.compat.checks.commands import run_tmesh
from tests.compat.checks.nodes import ask_socket, move_to_free_ports, read_archive, run_nodes
from tests.compat.checks.records import RELEASED, enter_release, read_record
from tests.sw.node.swarms import decide_all
from tests.waiting import run_patiently
from tmesh.consensus.finality import Certificate
from tmesh.formats.tidy import load_runs
from tmesh.node.members import Swarm
from tmesh.simulation.campaigns import Store

RECORD = RELEASED / "28025b9"
(EXPECTED,) = read_record(RECORD, "expected")


@pytest.fixture(autouse=True)
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture
def folders():
    return move_to_free_ports()


def check_certificate_file():
    output = run_tmesh("verify pad.cert --swarm testnet/0/swarm.json")
    assert output.splitlines()[0] == EXPECTED["certificate"]


async def check_certificates(node, stored):
    """Check that a node returns the `stored` bytes, even against other evidence."""
    certificates = [*map(Certificate.decode, stored)]
    assert {old.name: old.label for old in certificates} == EXPECTED["final"]
    for old, data in zip(certificates, stored, strict=True):
        kept = await node.decide(old.resource.decode(), {"up": 1, "down": 0}, old.slot.number)
        assert (kept.encoded, kept.label) == (data, old.label)


def test_the_released_certificate_verifies():
    check_certificate_file()


def test_each_released_node_has_all_its_decisions_without_help_from_others(folders):
    async def check_node(folder, stored):
        async with run_nodes([folder]) as (node,):
            await check_certificates(node, stored)
        swarm = Swarm.load(folder / "swarm.json")
        assert swarm.is_migrated
        assert swarm.genesis.previous.hex() == EXPECTED["swarm"]
        for data in stored:
            swarm.verify(Certificate.decode(data))

    for folder in folders:
        stored = [*read_archive(folder)]
        resource, holders = EXPECTED["open"]["resource"], EXPECTED["open"]["nodes"]
        assert (resource in run_tmesh(f"journal show {folder}")) == (folder.name in holders)
        for _ in range(2):  # the first start rewrites files
            run_patiently(check_node(folder, stored))
    check_certificate_file()


def test_the_migrated_nodes_decide_their_open_slot_when_they_are_asked_again(folders):
    """The journals favour the second outcome, but hold no lock, so the new evidence counts."""
    resource, (first, second) = EXPECTED["open"]["resource"], EXPECTED["open"]["outcomes"]

    async def work():
        async with run_nodes(folders) as nodes:
            certificates = await decide_all(nodes, resource, {first: 1, second: 0})
            assert {certificate.label for certificate in certificates} == {first}
            assert [node.status()["excluded"] for node in nodes] == [[]] * len(nodes)

    run_patiently(work())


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
