"""The stored data of 0.13.0 (c0e38198), the first with ledgers of version 2.

The READMEs of tests/released/c0e38198 and c0e38198-moved describe the two records.
"""

import asyncio
import json
import shlex
import shutil
from pathlib import Path

import pytest

import tmesh
from tests.compat.checks.commands import run_for_answer
from tests.compat.checks.nodes import move_to_free_ports, run_nodes
from tests.compat.checks.records import RELEASED, check_nested, enter_release, read_record
from tests.sw.node.swarms import decide_all
from tests.waiting import run_patiently
from tmesh.cli.main import main
from tmesh.consensus.finality import Certificate
from tmesh.node.handover.migration import migrate_folder
from tmesh.node.home import Home
from tmesh.node.members import Swarm
from tmesh.payments import Receipt

EXPECTED, MOVED = read_record(RELEASED, "c0e38198/expected", "c0e38198-moved/expected")
LEDGERS = [swarm for swarm, record in EXPECTED.items() if "calls" in record]
FILES = [file for record in EXPECTED.values() for file in record["verified"]]
WALLETS = [home for swarm in LEDGERS for home in EXPECTED[swarm]["homes"]]

#: Evidence that contradicts each stored value.
CONTRARY = "other"


@pytest.fixture
def release(tmp_path, monkeypatch):
    enter_release("c0e38198", tmp_path, monkeypatch)


@pytest.fixture
def moved(tmp_path, monkeypatch):
    enter_release("c0e38198-moved", tmp_path, monkeypatch)
    return move_to_free_ports()


@pytest.fixture
def ask(capsys):
    """Run a command beside the running nodes, and parse each line of its JSON."""

    async def run_command(arguments):
        assert await asyncio.to_thread(main, shlex.split(f"{arguments} --json")) == 0
        text = capsys.readouterr().out
        if arguments.startswith("ledger history"):
            return [*map(json.loads, text.splitlines())]
        return json.loads(text)

    return run_command


def check_file(file, swarm_file, released):
    answer = run_for_answer(f"verify {file} --swarm {swarm_file}")
    check_nested(answer, {key: released[key] for key in released.keys() - {"warnings"}})
    data = Path(file).read_bytes()
    assert (Receipt if file.endswith(".receipt") else Certificate).decode(data).encoded == data


async def check_slots(node, folder, verified):
    """Check that a node answers contrary evidence with the vote of each `verified` certificate."""
    for file, released in verified.items():
        if file.endswith(".cert"):
            kept = await node.decide(released["resource"], CONTRARY)
            Path("again.cert").write_bytes(kept.encoded)
            answer = run_for_answer(f"verify again.cert --swarm {folder}/swarm.json")
            fields = released.keys() & {"resource", "kind", "value", "verdict", "backed", "final"}
            check_nested(answer, {key: released[key] for key in fields})


def list_rows(wallet):
    """The record has a history of one row as that row."""
    return wallet["history"] if isinstance(wallet["history"], list) else [wallet["history"]]


@pytest.mark.parametrize("file", FILES)
def test_a_receipt_or_certificate_verifies_and_keeps_its_bytes(file, release):
    swarm = Path(file).parent.name
    check_file(file, f"{swarm}/swarm.json", EXPECTED[swarm]["verified"][file])


@pytest.mark.parametrize("swarm", EXPECTED)
def test_each_swarm_file_keeps_the_id_that_names_its_journal(swarm, release):
    for home in map(Path, EXPECTED[swarm]["homes"]):
        (journal,) = home.glob("*.journal")
        for folder in home, home.parent:
            assert Swarm.load(folder / "swarm.json").genesis.id.hex().startswith(journal.stem)


@pytest.mark.parametrize("swarm", LEDGERS)
def test_a_backup_merges_with_a_killed_node_to_the_released_digest(swarm, release):
    first, *_, last = EXPECTED[swarm]["homes"]
    merged = run_for_answer(
        f"ledger merge {swarm}/r1.backup {first} {last} --swarm {swarm}/swarm.json"
    )
    assert merged["digest"] == EXPECTED[swarm]["merge"]


@pytest.mark.slow_cases(home=WALLETS[1:])
@pytest.mark.parametrize("home", WALLETS)
def test_a_node_alone_has_its_wallet_and_resumes_at_each_cursor(home, release, ask):
    swarm = Path(home).parent.name
    move_to_free_ports(swarm)
    wallet = EXPECTED[swarm]["wallets"][home]
    rows = list_rows(wallet)

    async def work():
        async with run_nodes([Path(home)]):
            check_nested(await ask(f"ledger balance {home}"), wallet["balance"])
            check_nested(await ask(f"ledger history {home}"), rows)
            for count, row in enumerate(rows, 1):
                check_nested(
                    await ask(f"ledger history {home} --after {row['cursor']}"), rows[count:]
                )

    for _ in range(2):  # the first start may rewrite files
        run_patiently(work())


@pytest.mark.parametrize("swarm", [swarm for swarm in EXPECTED if EXPECTED[swarm]["decisions"]])
def test_each_node_alone_keeps_its_values_against_contrary_evidence(swarm, release):
    record = EXPECTED[swarm]

    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            await check_slots(node, folder, record["verified"])
            if "frames" in record:
                assert (await node.glue(0)).to_dict()["local_frames"] == record["frames"]

    for folder in move_to_free_ports(swarm):
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


@pytest.mark.slow_cases(swarm=["disjoint"])
@pytest.mark.parametrize("swarm", LEDGERS)
def test_used_ids_pay_once_and_the_ledger_pays_again(swarm, release, ask):
    record, folders = EXPECTED[swarm], move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for command, transfer in record["calls"].items():
                assert (await ask(command))["id"] == transfer
            for home, wallet in record["wallets"].items():
                check_nested(await ask(f"ledger balance {home}"), wallet["balance"])
            receipt = await nodes[1].ledger.pay(1, "credit", nodes[2].ledger.key)
            receipt.verify(Swarm.load(Path(swarm, "swarm.json")))

    run_patiently(work())


@pytest.mark.parametrize("swarm", ["default", "rounds"])
def test_a_swarm_decides_again(swarm, release):
    folders = move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for point in await decide_all(nodes, "gate", tmesh.Point([4, 2])):
                assert point.value.tolist() == [4, 2]
                Swarm.load(folders[0] / "swarm.json").verify(point)

    run_patiently(work())


# A swarm that left *rounds* by a vote, while one member was off


@pytest.mark.parametrize("file", MOVED["verified"])
def test_certificates_from_before_and_after_the_move_verify(file, moved):
    check_file(file, moved[0] / "swarm.json", MOVED["verified"][file])


def test_each_moved_node_has_its_certificates_without_help_from_others(moved):
    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            assert node.status()["swarm"] == MOVED["swarm"]
            await check_slots(node, folder, MOVED["verified"])

    for folder in moved[:3]:
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


@pytest.mark.slow
@pytest.mark.parametrize("source", ["peers", "copy"])
def test_the_member_that_was_off_follows_the_vote_and_completes_a_quorum(source, moved):
    """It migrates at first, and then gets the swarm file from its peers or from its user."""
    *others, was_off = moved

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
