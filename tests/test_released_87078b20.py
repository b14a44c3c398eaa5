"""The stored data and results of 0.12.0 (87078b20), the first with a ledger.

tests/released/87078b20/README.md describes the record.
"""

import asyncio
import contextlib
import json
import shlex
from collections import Counter
from pathlib import Path
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.compat.checks.commands import check_keys, read_keys, run_for_answer, run_to_json
from tests.compat.checks.core import hash_results, read_complex, read_operand, run_call
from tests.compat.checks.exports import check_interface_and_bench
from tests.compat.checks.nodes import ask_socket, move_to_free_ports, read_metric_names, run_nodes
from tests.compat.checks.records import (
    RELEASED,
    check_nested,
    check_stored_value,
    enter_release,
    hash_values,
    read_record,
)
from tests.waiting import await_condition, run_patiently
from tmesh.cli.main import main
from tmesh.node.members import Swarm
from tmesh.node.storage import records
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Cause, Output, Receipt, Refused, SignedTransfer, Transfer

RECORD = RELEASED / "87078b20"
EXPECTED, CALLS = read_record(RECORD, "expected", "calls")

SWARMS = "plain", "teams"
NODES = [(swarm, name) for swarm in SWARMS for name in EXPECTED[swarm]["alone"]]

#: The secret key of the owner that is no member.
STRANGER = bytes(range(32))


@pytest.fixture
def release(tmp_path, monkeypatch):
    enter_release(RECORD.name, tmp_path, monkeypatch)


@pytest.fixture(scope="module")
def core():
    with tmesh.open_core() as engine:
        yield engine


def read_array(name):
    with np.load(RECORD / "matrices.npz") as archive:
        return read_complex(archive[name])


def call_core(core, method, *stored):
    if method == "weigh":
        arguments = [read_operand(operand, read_array) for operand in stored]
        return core.evolve(*arguments, weight=True)
    return run_call(core, method, *stored, read_array=read_array)


def read_signed(name):
    stored = json.loads((RECORD / "transfers" / f"{name}.json").read_bytes())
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
    names = EXPECTED[swarm]["alone"]
    async with run_nodes([Path(swarm, name) for name in names]) as nodes:
        yield dict(zip(names, nodes, strict=True))


async def repeat_calls(swarm, nodes):
    """Repeat each stored call. It must return its old transfer, and refuse another amount."""
    for call in EXPECTED[swarm]["calls"]:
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


# Results that stay


def test_refusals_keep_their_causes():
    assert set(EXPECTED["causes"]) <= set(Cause)


@pytest.mark.parametrize("name", CALLS)
def test_a_call_of_the_core_keeps_its_bits(name, core):
    call, pin = CALLS[name]
    assert hash_results(call_core(core, *call)) == pin


@pytest.mark.parametrize("call", EXPECTED["refused calls"], ids=lambda call: call[0])
def test_a_refused_call_is_still_refused(call, core):
    with pytest.raises(tmesh.InvalidInput):
        call_core(core, *call)


@pytest.mark.parametrize("arguments", ["certificates/overlap", "certificates/corridor"])
def test_glued_frames_keep_their_bits(arguments, release):
    glued = run_for_answer(f"glue {arguments}")
    glued["reasons"] = sorted(set(glued["reasons"]))
    check_stored_value(glued, EXPECTED["tmesh glue"][arguments])


@pytest.mark.parametrize("file", EXPECTED["scenarios"])
def test_a_scenario_keeps_its_result_and_its_keys(file, release):
    run = run_to_json(f"run {file}")
    check_nested(run, EXPECTED["scenarios"][file])
    if f"run {file}" in read_keys():
        check_keys(f"run {file}", run)


@pytest.mark.long
@pytest.mark.parametrize("name", EXPECTED["blocks"])
def test_an_export_keeps_its_interface(name, release):
    check_interface_and_bench(name, EXPECTED["blocks"][name])


# Stored data


@pytest.mark.parametrize("name", EXPECTED["transfers"])
def test_a_transfer_keeps_its_bytes_and_its_id(name):
    released = EXPECTED["transfers"][name]
    transfer = build_transfer(released)
    body = read_signed(name).body
    assert transfer.encode() == body
    assert transfer.id.hex() == released["id"]
    assert Transfer.decode(body) == transfer


@pytest.mark.parametrize("name", ["committed", "rival", "unsent"])
def test_a_signature_keeps_its_bytes(name):
    transfer = build_transfer(EXPECTED["transfers"][name])
    swarm_id = bytes.fromhex(EXPECTED["plain"]["first"])
    assert transfer.sign(swarm_id, [STRANGER]) == read_signed(name)


@pytest.mark.parametrize("file", EXPECTED["swarms"])
def test_a_swarm_keeps_its_ids_and_its_teams(file):
    swarm = Swarm.load(RECORD / file)
    teams = {team.prefix: list(team.agents) for team in swarm.sections.teams}
    assert [genesis.id.hex() for genesis in swarm.geneses] == EXPECTED["swarms"][file]["ids"]
    assert teams == EXPECTED["swarms"][file]["teams"]


@pytest.mark.parametrize("file", EXPECTED["receipts"])
def test_a_receipt_verifies_and_keeps_its_bytes(file, release):
    swarm_file, released = EXPECTED["receipts"][file]
    stored = Path(file).read_bytes()
    assert Receipt.decode(stored).encoded == stored
    answer = run_for_answer(f"verify {file} --swarm {swarm_file}")
    check_keys("verify", answer)
    check_nested(answer, released | {"receipt": stored.hex()})


@pytest.mark.parametrize("arguments", EXPECTED["tmesh verify"])
def test_the_command_verify_keeps_its_status_and_its_first_line(arguments, release, capsys):
    status = main(["verify", *json.loads(arguments)])
    first_line = capsys.readouterr().out.partition("\n")[0]
    released = EXPECTED["tmesh verify"][arguments]
    if "land drone 8" in arguments:  # a genuine commit of another name had the status 2
        released = [1, released[1]]
    assert [status, first_line] == released


@pytest.mark.parametrize("sources", EXPECTED["merges"])
def test_a_merge_keeps_its_digest_and_its_findings(sources, release):
    released = dict(EXPECTED["merges"][sources])
    status = released.pop("status")
    check_stored_value(run_for_answer(f"ledger merge {sources}", status), released)


@pytest.mark.parametrize(("swarm", "name"), NODES)
def test_a_journal_keeps_its_records(swarm, name, release):
    paths = sorted(Path(swarm, name).glob("*.journal"))
    stored = [[record.hex() for record in records.stored(path)] for path in paths]
    assert hash_values(stored) == EXPECTED[swarm]["journals"][name]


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
def test_a_node_finds_its_coins_heights_and_receipts_in_its_own_files(swarm, name, release):
    move_to_free_ports(swarm)

    async def work():
        async with run_nodes([Path(swarm, name)]) as (node,):
            return await describe_node(node, EXPECTED[swarm]["calls"])

    for _ in range(2):  # the first start may rewrite files
        assert to_plain(run_patiently(work())) == EXPECTED[swarm]["alone"][name]


@pytest.mark.parametrize(("swarm", "name"), NODES)
def test_a_migrated_history_starts_at_the_first_block(swarm, name, release):
    """Its rows add up to the stored balance, apart from the node's issues to others."""
    move_to_free_ports(swarm)
    stored = EXPECTED[swarm]["alone"][name]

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
def test_a_migration_that_is_cut_off_loses_nothing(release, step):
    """The first step copies the blocks into a new file, and the second derives their rows."""
    move_to_free_ports("plain")

    async def work():
        async with run_nodes([Path("plain/1")]) as (node,):
            return await describe_node(node, EXPECTED["plain"]["calls"])

    crash = mock.patch.object(LedgerFile, step, side_effect=ZeroDivisionError)
    with crash, pytest.raises(ZeroDivisionError):
        run_patiently(work())
    assert to_plain(run_patiently(work())) == EXPECTED["plain"]["alone"]["1"]


def test_a_node_serves_the_released_metrics(release):
    assert set(EXPECTED["metrics"]) <= read_metric_names(move_to_free_ports("plain")[0])


def test_old_ids_pay_once_and_old_transfers_keep_their_fate(release):
    released = EXPECTED["plain"]

    async def work():
        async with run_swarm("plain") as nodes:
            await repeat_calls("plain", nodes)
            in_doubt = bytes.fromhex(released["calls"][-1]["transfer"])
            await await_commit(nodes.values(), in_doubt)
            assert await read_balances(nodes) == released["balances"]

            await check_spent(nodes["3"], "rival")
            for name in "committed", "unsent":
                receipt = await nodes["3"].ledger.submit(read_signed(name))
                assert receipt.id.hex() == EXPECTED["transfers"][name]["id"]

    run_patiently(work())


def test_coins_that_crossed_teams_are_spent_once(release):
    async def work():
        async with run_swarm("teams") as nodes:
            await repeat_calls("teams", nodes)
            assert await read_balances(nodes) == EXPECTED["teams"]["balances"]
            await check_spent(nodes["echo"], "crossed-again")

            # The earlier members certified the transfer that made golf's only coin.
            receipt = await nodes["golf"].ledger.pay(33, "credit", nodes["echo"].agent, issuer=4)
            receipt.verify(Swarm.load("teams/golf/swarm.json"))
            assert await nodes["golf"].ledger.balance() == []

    run_patiently(work())


def test_the_socket_and_the_commands_keep_their_keys_and_statuses(release, capsys):
    folder = Path("plain/0")
    order = {"amount": 1, "asset": "credit", "to": 1}
    calls = {
        "issue": order,
        "pay": order,
        "receipt": {"id": EXPECTED["transfers"]["committed"]["id"]},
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
