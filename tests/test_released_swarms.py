"""The swarms that real nodes of 0.13.0 (c0e38198) and of 0.14.0 (e0526e03) have stored.

The README of each folder in tests/released describes its record.
"""

import asyncio
import json
import shlex
from pathlib import Path

import pytest

import tmesh
from tests.compat.checks.commands import run_for_answer
from tests.compat.checks.nodes import move_to_free_ports, run_nodes
from tests.compat.checks.records import RELEASED, check_nested, enter_release, read_record
from tests.compat.checks.swarms import check_file, check_slots
from tests.sw.node.swarms import decide_all
from tests.waiting import run_patiently
from tmesh.cli.main import main
from tmesh.node.members import Swarm

EXPECTED = {name: read_record(RELEASED, f"{name}/expected")[0] for name in ("c0e38198", "e0526e03")}
SWARMS = {(name, swarm): record for name in EXPECTED for swarm, record in EXPECTED[name].items()}
LEDGERS = [key for key, record in SWARMS.items() if "calls" in record]
PLAIN = [key for key in SWARMS if key not in LEDGERS]
DECIDERS = [key for key, record in SWARMS.items() if record["decisions"]]
FILES = [(name, file) for (name, _), record in SWARMS.items() for file in record["verified"]]
WALLETS = [(name, home) for name, swarm in LEDGERS for home in SWARMS[name, swarm]["homes"]]


@pytest.fixture
def release(request, tmp_path, monkeypatch):
    """Enter a copy of a release's data, and return the record of each of its swarms."""
    enter_release(request.param, tmp_path, monkeypatch)
    return EXPECTED[request.param]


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


def list_rows(wallet):
    """The record has a history of one row as that row."""
    return wallet["history"] if isinstance(wallet["history"], list) else [wallet["history"]]


@pytest.mark.parametrize(("release", "file"), FILES, indirect=["release"])
def test_a_receipt_or_certificate_verifies_and_keeps_its_bytes(file, release):
    swarm = Path(file).parent.name
    check_file(file, f"{swarm}/swarm.json", release[swarm]["verified"][file])


@pytest.mark.parametrize(("release", "swarm"), SWARMS, indirect=["release"])
def test_each_swarm_file_keeps_the_id_that_names_its_journal(swarm, release):
    for home in map(Path, release[swarm]["homes"]):
        (journal,) = home.glob("*.journal")
        for folder in home, home.parent:
            assert Swarm.load(folder / "swarm.json").genesis.id.hex().startswith(journal.stem)


@pytest.mark.parametrize(("release", "swarm"), LEDGERS, indirect=["release"])
def test_a_backup_merges_with_a_killed_node_to_the_released_digest(swarm, release):
    first, *_, last = release[swarm]["homes"]
    merged = run_for_answer(
        f"ledger merge {swarm}/r1.backup {first} {last} --swarm {swarm}/swarm.json"
    )
    assert merged["digest"] == release[swarm]["merge"]


@pytest.mark.slow_cases(home=[home for _, home in WALLETS[1:]])
@pytest.mark.parametrize(("release", "home"), WALLETS, indirect=["release"])
def test_a_node_alone_has_its_wallet_and_resumes_at_each_cursor(home, release, ask):
    swarm = Path(home).parent.name
    move_to_free_ports(swarm)
    wallet = release[swarm]["wallets"][home]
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


@pytest.mark.parametrize(("release", "swarm"), DECIDERS, indirect=["release"])
def test_each_node_alone_keeps_its_values_against_contrary_evidence(swarm, release, ask):
    record = release[swarm]

    async def check_node(folder):
        async with run_nodes([folder]) as (node,):
            await check_slots(node, folder, record["verified"])
            if "frames" in record:
                glued = await ask(f"node glue {folder} --number 0")
                assert glued["local_frames"] == record["frames"]

    for folder in move_to_free_ports(swarm):
        for _ in range(2):  # the first start may rewrite files
            run_patiently(check_node(folder))


@pytest.mark.slow_cases(swarm=["disjoint"])
@pytest.mark.parametrize(("release", "swarm"), LEDGERS, indirect=["release"])
def test_used_ids_pay_once_and_the_ledger_pays_again(swarm, release, ask):
    record, folders = release[swarm], move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for command, transfer in record["calls"].items():
                assert (await ask(command))["id"] == transfer
            for home, wallet in record["wallets"].items():
                check_nested(await ask(f"ledger balance {home}"), wallet["balance"])
            ledger = nodes[1].ledger
            issuer = (await ledger.balance(asset="credit"))[0].issuer
            receipt = await ledger.pay(1, "credit", nodes[2].ledger.key, issuer=issuer)
            receipt.verify(Swarm.load(Path(swarm, "swarm.json")))

    run_patiently(work())


@pytest.mark.parametrize(("release", "swarm"), PLAIN, indirect=["release"])
def test_a_swarm_decides_again(swarm, release):
    folders = move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for point in await decide_all(nodes, "gate", tmesh.Point([4, 2])):
                assert point.value.tolist() == [4, 2]
                Swarm.load(folders[0] / "swarm.json").verify(point)

    run_patiently(work())
