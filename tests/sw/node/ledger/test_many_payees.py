"""Many payees are one call, with one id, memo and receipt."""

import asyncio
import json
from pathlib import Path

import pytest

from tests.sw.node.ledger.books import count_credit, make_swarm, running
from tests.sw.node.ledger.test_calls import BOB, expect_refusal
from tests.sw.node.ledger.test_commands import ask, run_beside
from tests.sw.node.ledger.test_teams import make_teams
from tests.sw.node.swarms import simulated
from tmesh import Client, InvalidInput
from tmesh.consensus.wire import Signer
from tmesh.node.home import Home
from tmesh.payments import Cause

STRANGERS = [Signer.simulated(number, 15).public for number in range(16)]


@simulated
async def test_one_receipt_proves_the_amount_of_each_payee(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        ledger, keys = nodes[0].ledger, [node.ledger.key for node in nodes]
        await ledger.issue(100, "credit")
        receipt = await ledger.pay_many({1: 30, 0: 7, keys[2]: 5}, "credit", memo="May")
        for key, amount in (keys[1], 30), (keys[2], 5):
            assert receipt.pays(to=key, amount=amount, asset="credit", issuer=keys[0], memo="May")
        assert await count_credit(nodes) == [65, 30, 5, 0]
        rows = [(await node.ledger.history())[-1] for node in nodes[:3]]
        assert [(row.direction, row.amount, row.payer, row.payee) for row in rows] == [
            ("out", 35, keys[0], None),
            ("in", 30, keys[0], keys[1]),
            ("in", 5, keys[0], keys[2]),
        ]
        await expect_refusal(ledger.pay_many({1: 60, 2: 6}, "credit"), Cause.NO_FUNDS)


@pytest.mark.parametrize("loses_file", [False, True])
@simulated
async def test_a_repetition_needs_the_same_payees_in_any_order(tmp_path, loses_file):
    """The change of each first call equals an amount that a later one pays to the payer."""
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders[1:]) as others:
        async with running(folders[:1]) as (node,):
            await node.ledger.issue(100, "credit")
            single = await node.ledger.pay(30, "credit", 1, id="one")
            many = await node.ledger.pay_many({1: 10, 2: 20}, "credit", id="two")
            own = await node.ledger.pay_many({1: 5, 0: 35}, "credit", id="own")
        for file in folders[0].glob(f"{Home(folders[0]).ledger.name}*") if loses_file else ():
            file.unlink()
        async with running(folders[:1]) as (node,):
            pay_many = node.ledger.pay_many
            assert (await pay_many({1: 30}, "credit", id="one")).id == single.id
            assert (await pay_many([(2, 20), (1, 10)], "credit", id="two")).id == many.id
            assert (await pay_many({0: 35, 1: 5}, "credit", id="own")).id == own.id
            for call_id, payees in [
                ("one", {1: 30, 0: 70}),
                ("two", {1: 10}),
                ("two", {1: 20, 2: 10}),
                ("two", {1: 10, 2: 20, 0: 40}),
                ("own", {1: 5}),
                ("own", {0: 35}),
            ]:
                call = pay_many(payees, "credit", id=call_id)
                assert (await expect_refusal(call, Cause.ID_REUSED)).committed
            await expect_refusal(node.ledger.pay(10, "credit", 1, id="two"), Cause.ID_REUSED)
            assert await count_credit([node, *others]) == [35, 45, 20, 0]


@pytest.mark.parametrize("count", [13, 15])
@simulated
async def test_simultaneous_calls_leave_room_for_their_change(tmp_path, count):
    async with running(make_swarm(tmp_path, 1, ledger=2)) as (node,):
        await node.ledger.issue(1000, "credit")
        payees = dict.fromkeys(STRANGERS[:count], 2)
        await asyncio.gather(*(node.ledger.pay_many(payees, "credit") for _ in range(8)))
        assert await count_credit([node]) == [1000 - 16 * count]
        assert [each.amount for each in await node.ledger.balance(STRANGERS[count - 1])] == [16]


@simulated
async def test_payees_in_other_teams_can_spend_their_coins(tmp_path):
    async with running(make_teams(tmp_path, "all", ledger=2, a=(0, 1), b=(2,), c=(3,))) as nodes:
        asset = 64 * "x"
        await nodes[0].ledger.issue(100, asset)
        payees = {1: 1, 2: 2, 3: 3} | dict.fromkeys(STRANGERS[:12], 1)
        receipt = await nodes[0].ledger.pay_many(payees, asset, memo=255 * "m")
        assert [output.team for output in receipt.transfer.outputs[:3]] == ["a/", "b/", "c/"]
        await asyncio.sleep(5)
        for agent in 1, 2, 3:
            await nodes[agent].ledger.pay(agent, asset, BOB.public, issuer=0)


@simulated
async def test_bad_payees_are_named_and_nothing_is_paid(tmp_path):
    async with running(make_swarm(tmp_path, 2, ledger=2)) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        for payees, message in [
            ({}, "1 to 15"),
            (dict.fromkeys(STRANGERS, 1), "1 to 15 of them, not 16"),
            ({1: 1, nodes[1].ledger.key: 2}, "comes twice"),
            ([(1, 1), (1, 1)], "comes twice"),
            ({0: 1 << 62, 1: 1 << 62}, "add up to at most"),
            ({0: 5, 1: -1}, "amount must be"),
            ({1: True}, "amount must be"),
            ({7: 1}, "payees: no member"),
            ({bytes(32): 1}, "payees: 0+ is no safe Ed25519 key"),
            *((shape, "such pairs") for shape in ("12", ["12"], [(1, 2, 3)], None, [1, 2])),
        ]:
            with pytest.raises(InvalidInput, match=message):
                await nodes[0].ledger.pay_many(payees, "credit")
        assert await count_credit(nodes) == [100, 0]


def test_the_shell_the_client_and_the_socket_make_the_same_call(shell):
    payer, payee = folders = make_swarm(Path(), 2, ledger=2)
    stranger, command = BOB.public.hex(), f"ledger pay-many {payer} credit --id a"

    def call_nodes():
        shell(f"ledger issue {payer} 100 credit")
        paid = json.loads(shell(f"{command} 1=30 {stranger}=5 --json").out)
        receipt = Client(payer).ledger.pay_many({BOB.public: 5, 1: 30}, "credit", id="a")
        assert receipt.id.hex() == paid["id"]
        for payees in {"1": 30, stranger: 5}, [[1, 30], [stranger, 5]]:
            call = {"payees": payees, "asset": "credit", "id": "a"}
            assert ask(payer, {"ledger": {"pay_many": call}}) == paid
        reused = json.loads(shell(f"{command} 1=30 --json", status=1).out)
        assert (reused["cause"], reused["committed"]) == ("id-reused", True)
        for words, message in ("1", "PAYEE=AMOUNT"), ("1=-3", "amount"), ("1=1 1=2", "twice"):
            assert message in shell(f"{command} {words}", status=2).err
        assert shell(f"ledger balance {payee}").out == "30 credit of agent 0\n"

    run_beside(folders, call_nodes)
