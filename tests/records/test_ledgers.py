"""Stored transfers and ledgers keep their bytes, balances and histories, and pay again."""

import asyncio
import contextlib
import json
import shlex
from collections import Counter
from pathlib import Path
from unittest import mock

import pytest

from tests.records.checks.commands import check_keys, run_for_answer
from tests.records.checks.nodes import ask_socket, move_to_free_ports, run_nodes
from tests.records.checks.records import check_nested, check_stored_value
from tests.records.releases import V12, V13, V14, each, inside
from tests.waiting import await_condition, run_patiently
from tmesh.cli.main import main
from tmesh.node.members import Swarm
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Cause, Output, Refused, SignedTransfer, Transfer

NODES = [(swarm, name) for swarm in ("plain", "teams") for name in V12[swarm]["alone"]]

#: The swarms with a ledger that the releases from 0.13.0 on have stored, and their nodes' folders.
LEDGERS = {
    record: [name for name, swarm in record.expected.items() if "calls" in swarm]
    for record in (V13, V14)
}
WALLETS = {
    record: [home for swarm in swarms for home in record[swarm]["homes"]]
    for record, swarms in LEDGERS.items()
}

#: The secret key of the owner that is no member.
STRANGER = bytes(range(32))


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


def read_signed(name):
    stored = json.loads((V12.folder / "transfers" / f"{name}.json").read_bytes())
    return SignedTransfer(bytes.fromhex(stored["body"]), bytes.fromhex(stored["proofs"]))


def build_transfer(stored):
    inputs = tuple(map(bytes.fromhex, stored["inputs"]))
    outputs = tuple(
        Output(bytes.fromhex(issuer), asset, amount, bytes.fromhex(owner), team)
        for issuer, asset, amount, owner, team in stored["outputs"]
    )
    fields = {key: stored[key] for key in ("memo", "expiry", "nonce", "team")}
    return Transfer(inputs, outputs, **fields)


def to_plain(value):
    """Turn tuples into lists and bytes into digits, as the record has them."""
    return json.loads(json.dumps(value, default=bytes.hex))


@contextlib.asynccontextmanager
async def run_swarm(swarm):
    """Run all present members of a stored swarm, and yield them by their folders' names."""
    move_to_free_ports(swarm)
    names = V12[swarm]["alone"]
    async with run_nodes([Path(swarm, name) for name in names]) as nodes:
        yield dict(zip(names, nodes, strict=True))


async def repeat_calls(swarm, nodes):
    """Repeat each stored call. It must return its old transfer, and refuse another amount."""
    for call in V12[swarm]["calls"]:
        method = getattr(nodes[call["node"]].ledger, call["call"])
        arguments = call["arguments"]
        assert (await method(**arguments)).id.hex() == call["transfer"]
        with pytest.raises(Refused) as refusal:
            await method(**arguments | {"amount": arguments["amount"] - 1})
        assert refusal.value.cause == "id-reused"


async def await_commit(nodes, transfer_id):
    await await_condition(lambda: all(node.ledger.receipt(transfer_id) for node in nodes))


async def read_balances(nodes):
    return {name: to_plain(await node.ledger.balance()) for name, node in nodes.items()}


async def check_spent(node, name):
    with pytest.raises(Refused) as refusal:
        await node.ledger.submit(read_signed(name))
    assert refusal.value.cause == "spent-input"


# Transfers


def test_refusals_keep_their_causes():
    assert set(V12["causes"]) <= set(Cause)


@pytest.mark.parametrize("name", V12["transfers"])
def test_a_transfer_keeps_its_bytes_and_its_id(name):
    released = V12["transfers"][name]
    transfer = build_transfer(released)
    body = read_signed(name).body
    assert transfer.encode() == body
    assert transfer.id.hex() == released["id"]
    assert Transfer.decode(body) == transfer


@pytest.mark.parametrize("name", ["committed", "rival", "unsent"])
def test_a_signature_keeps_its_bytes(name):
    transfer = build_transfer(V12["transfers"][name])
    swarm_id = bytes.fromhex(V12["plain"]["first"])
    assert transfer.sign(swarm_id, [STRANGER]) == read_signed(name)


# Merges


@pytest.mark.parametrize("sources", V12["merges"])
@inside(V12)
def test_a_merge_keeps_its_digest_and_its_findings(sources):
    released = dict(V12["merges"][sources])
    status = released.pop("status")
    check_stored_value(run_for_answer(f"ledger merge {sources}", status), released)


@each("swarm", LEDGERS)
def test_a_backup_merges_with_a_killed_node_to_the_released_digest(record, swarm, copy):
    first, *_, last = record[swarm]["homes"]
    merged = run_for_answer(
        f"ledger merge {swarm}/r1.backup {first} {last} --swarm {swarm}/swarm.json"
    )
    assert merged["digest"] == record[swarm]["merge"]


# Each node alone


async def describe_node(node, calls):
    """Return the fields that the record has of a node that runs alone."""
    ledger = node.ledger
    status = node.status()["ledger"]
    balance, coins, unowned = await asyncio.gather(
        ledger.balance(), ledger.coins(), ledger.coins(b"")
    )
    receipts = [ledger.receipt(bytes.fromhex(call["transfer"])) for call in calls]
    return {
        "agent": node.agent,
        "key": ledger.key,
        "first": ledger.swarm_id,
        "teams": {team: [own["height"], own["halted"]] for team, own in status["teams"].items()},
        "followed": sorted(status["followed"].items()),
        "balance": balance,
        "coins": sorted(coins),
        "without an owner": unowned,
        "receipts": [receipt and receipt.id for receipt in receipts],
    }


@pytest.mark.parametrize(("swarm", "name"), NODES)
@inside(V12)
def test_a_node_finds_its_coins_heights_and_receipts_in_its_own_files(swarm, name):
    move_to_free_ports(swarm)

    async def work():
        async with run_nodes([Path(swarm, name)]) as (node,):
            return await describe_node(node, V12[swarm]["calls"])

    for _ in range(2):  # the first start may rewrite files
        assert to_plain(run_patiently(work())) == V12[swarm]["alone"][name]


@pytest.mark.parametrize(("swarm", "name"), NODES)
@inside(V12)
def test_a_migrated_history_starts_at_the_first_block(swarm, name):
    """Its rows add up to the stored balance, apart from the node's issues to others."""
    move_to_free_ports(swarm)
    stored = V12[swarm]["alone"][name]

    async def work():
        async with run_nodes([Path(swarm, name)]) as (node,):
            rows = await node.ledger.history()
            issues = {row.id for row in rows if not node.ledger.receipt(row.id).transfer.inputs}
            return [row for row in rows if row.direction == "in" or row.id not in issues]

    totals = Counter()
    for row in run_patiently(work()):
        totals[row.issuer.hex(), row.asset] += row.amount if row.direction == "in" else -row.amount
    for issuer, asset, _, amount in stored["balance"]:
        totals[issuer, asset] -= amount
    assert not any(totals.values())


@pytest.mark.parametrize("step", ["add_spares", "add_history"])
@inside(V12)
def test_a_migration_that_is_cut_off_loses_nothing(step):
    """The first step copies the blocks into a new file, and the second derives their rows."""
    move_to_free_ports("plain")

    async def work():
        async with run_nodes([Path("plain/1")]) as (node,):
            return await describe_node(node, V12["plain"]["calls"])

    crash = mock.patch.object(LedgerFile, step, side_effect=ZeroDivisionError)
    with crash, pytest.raises(ZeroDivisionError):
        run_patiently(work())
    assert to_plain(run_patiently(work())) == V12["plain"]["alone"]["1"]


def list_rows(wallet):
    """The record has a history of one row as that row."""
    return wallet["history"] if isinstance(wallet["history"], list) else [wallet["history"]]


@pytest.mark.long_cases(home=WALLETS[V13][1:])
@pytest.mark.slow_cases(home=[*WALLETS[V13][1:], *WALLETS[V14]])
@each("home", WALLETS)
def test_a_node_alone_has_its_wallet_and_resumes_at_each_cursor(record, home, copy, ask):
    swarm = Path(home).parent.name
    move_to_free_ports(swarm)
    wallet = record[swarm]["wallets"][home]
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


# The nodes together


@inside(V12)
def test_old_ids_pay_once_and_old_transfers_keep_their_fate():
    released = V12["plain"]

    async def work():
        async with run_swarm("plain") as nodes:
            await repeat_calls("plain", nodes)
            in_doubt = bytes.fromhex(released["calls"][-1]["transfer"])
            await await_commit(nodes.values(), in_doubt)
            assert await read_balances(nodes) == released["balances"]

            await check_spent(nodes["3"], "rival")
            for name in "committed", "unsent":
                receipt = await nodes["3"].ledger.submit(read_signed(name))
                assert receipt.id.hex() == V12["transfers"][name]["id"]

    run_patiently(work())


@inside(V12)
def test_coins_that_crossed_teams_are_spent_once():
    async def work():
        async with run_swarm("teams") as nodes:
            await repeat_calls("teams", nodes)
            assert await read_balances(nodes) == V12["teams"]["balances"]
            await check_spent(nodes["echo"], "crossed-again")

            # The earlier members certified the transfer that made golf's only coin.
            receipt = await nodes["golf"].ledger.pay(33, "credit", nodes["echo"].agent, issuer=4)
            receipt.verify(Swarm.load("teams/golf/swarm.json"))
            assert await nodes["golf"].ledger.balance() == []

    run_patiently(work())


@pytest.mark.slow_cases(swarm=["disjoint"])
@each("swarm", LEDGERS)
def test_used_ids_pay_once_and_the_ledger_pays_again(record, swarm, copy, ask):
    released, folders = record[swarm], move_to_free_ports(swarm)

    async def work():
        async with run_nodes(folders) as nodes:
            for command, transfer in released["calls"].items():
                assert (await ask(command))["id"] == transfer
            for home, wallet in released["wallets"].items():
                check_nested(await ask(f"ledger balance {home}"), wallet["balance"])
            ledger = nodes[1].ledger
            issuer = (await ledger.balance(asset="credit"))[0].issuer
            receipt = await ledger.pay(1, "credit", nodes[2].ledger.key, issuer=issuer)
            receipt.verify(Swarm.load(Path(swarm, "swarm.json")))

    run_patiently(work())


@inside(V12)
def test_the_socket_and_the_commands_keep_their_keys_and_statuses(capsys):
    folder = Path("plain/0")
    order = {"amount": 1, "asset": "credit", "to": 1}
    calls = {
        "issue": order,
        "pay": order,
        "receipt": {"id": V12["transfers"]["committed"]["id"]},
        "submit": json.loads(Path("transfers/unsent.json").read_bytes()),
        "coins": {},
        "balance": {},
    }

    async def run_command(arguments):
        status = await asyncio.to_thread(main, shlex.split(f"ledger {arguments} --json"))
        return status, json.loads(capsys.readouterr().out)

    async def work():
        async with run_swarm("plain") as nodes:
            watched = asyncio.create_task(ask_socket(folder, "ledger", watch={}))
            for name, arguments in calls.items():
                reply = await ask_socket(folder, "ledger", **{name: arguments})
                check_keys(f"socket {name}", reply)
            check_keys("socket watch", await watched)
            check_keys("socket status", await ask_socket(folder, "status"))
            refusal = await ask_socket(folder, "ledger", pay=order | {"amount": 10**6})
            check_keys("socket refusal", refusal)

            for name, arguments in ("pay", "1 credit --to 1"), ("balance", ""):
                status, answer = await run_command(f"{name} {folder} {arguments}")
                assert status == 0
                check_keys(f"ledger {name}", answer)
            status, answer = await run_command(f"submit {folder} transfers/rival.json")
            assert (status, answer["cause"]) == (1, "spent-input")
            assert nodes["0"].status()["ledger"]["teams"][""]["halted"] is None

    run_patiently(work())
