"""Each known coin can be spent, in whichever team it lies, and after its owner has left."""

import asyncio
import dataclasses

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import count_credit, running
from tests.sw.node.ledger.test_calls import BOB, expect_refusal
from tests.sw.node.ledger.test_teams import list_teams, make_teams
from tests.sw.node.swarms import Air, make_folders, read_cards, simulated, split
from tmesh import Client, InvalidInput
from tmesh.consensus.genesis import SectionRules
from tmesh.payments import Cause, MayStillCommit, Output, Transfer

VERSIONS = pytest.mark.parametrize("ledger", [True, 2])


@VERSIONS
@pytest.mark.parametrize("follow", ["all", "own"])
@simulated
async def test_a_member_without_a_team_pays_through_others(tmp_path, ledger, follow):
    Air.links = lambda source, target: abs(source - target) == 1
    folders = make_teams(tmp_path, follow, count=5, ledger=ledger, a=(0, 1), b=(1, 2))
    async with running(folders) as nodes:
        outsider = nodes[4].ledger
        for payer in (0, 2):
            receipt = await nodes[payer].ledger.issue(20, f"of {payer}", to=4)
            await outsider.deposit(receipt)
            await outsider.deposit(receipt)
    async with running(folders) as nodes:
        outsider = nodes[4].ledger
        await asyncio.sleep(5)
        assert [(each.team, each.amount) for each in await outsider.balance(asset="of 2")] == [
            ("b/", 20)
        ]
        await outsider.pay(20, "of 0", 2, issuer=0)
        await asyncio.gather(*(outsider.pay(1, "of 2", 2, issuer=2) for _ in range(10)))
        await outsider.issue(7, "credit", to=0)
        await asyncio.sleep(5)
        assert sorted(each.amount for each in await nodes[2].ledger.balance()) == [10, 20]
        assert await count_credit(nodes[:1]) == [7]
        rows = sorted((row.direction, row.amount) for row in await outsider.history())
        assert rows == [*2 * [("in", 20)], *10 * [("out", 1)], ("out", 7), ("out", 20)]


@simulated
async def test_a_refusal_is_final_also_for_a_member_without_a_team(tmp_path):
    async def doubt_payments(transfer, spent):
        return float(not spent)

    folders = make_teams(tmp_path, "all", count=3, ledger=2, a=(0, 1))
    async with running(folders, doubt_payments) as nodes:
        await nodes[0].ledger.issue(20, "credit", to=2)
        await asyncio.sleep(2)
        await expect_refusal(
            nodes[2].ledger.pay(5, "credit", 0, issuer=0, id="a"), Cause.DISBELIEVED
        )
        assert await nodes[2].ledger.lookup("a") is None


@simulated
async def test_a_deposit_refuses_a_receipt_that_is_false_or_for_another_key(tmp_path):
    async with running(make_teams(tmp_path, "own", count=2, ledger=2, a=[0])) as nodes:
        receipt = await nodes[0].ledger.issue(20, "credit")
        with pytest.raises(InvalidInput, match="pays nothing to this node"):
            await nodes[1].ledger.deposit(receipt)
        body = receipt.body.replace(nodes[0].ledger.key, nodes[1].ledger.key)
        with pytest.raises(InvalidInput, match="has not judged"):
            await nodes[1].ledger.deposit(dataclasses.replace(receipt, body=body))
        assert (await nodes[1].ledger.balance()).heights == {}


@VERSIONS
@simulated
async def test_a_new_member_spends_the_coins_that_it_got_before_joining(tmp_path, ledger):
    old, (robot,) = (
        make_teams(tmp_path, "all", count=2, ledger=ledger, a=[0], b=[1]),
        make_folders(tmp_path, 1),
    )
    async with running(old) as nodes:
        await nodes[0].ledger.issue(50, "credit", to=read_cards([robot])[0].key)
        rules = SectionRules(ledger=ledger, teams=list_teams(a=[0], b=[1, 2]))
        await change_members(nodes, [*old, robot], rules)
    async with running([*old, robot]) as nodes:
        await nodes[2].ledger.pay(45, "credit", 1, issuer=0)
        assert await count_credit(nodes) == [0, 45, 5]
        assert "a/" in nodes[2].status()["ledger"]["followed"]


@VERSIONS
@simulated
async def test_a_repeated_call_ends_after_its_coins_have_left_the_old_team(tmp_path, ledger):
    folders = make_teams(tmp_path, "all", count=5, ledger=ledger, a=range(4), b=range(1, 5))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        teams = list_teams(a=range(1, 5), b=range(4))
        await change_members(nodes, folders, SectionRules(ledger=ledger, teams=teams))
    async with running(folders) as nodes:
        await asyncio.sleep(3)
        loop = asyncio.get_running_loop()
        loop.call_later(0.004, split, 0)  # the move of the coin has just left
        with pytest.raises(MayStillCommit):
            await nodes[0].ledger.pay(30, "credit", 1, id="rent", timeout=2)
        loop.call_later(2, split)
        await nodes[0].ledger.pay(30, "credit", 1, id="rent", timeout=60)
        assert await count_credit(nodes[:2]) == [70, 30]


@simulated
async def test_a_false_transfer_for_another_team_gets_its_verdict(tmp_path):
    async with running(make_teams(tmp_path, "own", count=2, ledger=2, a=[0], b=[1])) as nodes:
        forged = Transfer([], [Output(BOB.public, "credit", 1, team="a/")], team="a/")
        await expect_refusal(nodes[1].ledger.submit(forged), Cause.UNBALANCED)


@VERSIONS
@simulated
async def test_any_member_submits_the_sweep_of_a_departed_one(tmp_path, ledger):
    old = make_teams(tmp_path, "own", count=4, ledger=ledger, a=(0, 3), b=(1, 3), c=[2])
    backup = tmp_path / "backup"
    async with running(old) as nodes:
        key = nodes[3].ledger.key
        await nodes[0].ledger.issue(10, "credit", to=3, team="a/")
        await nodes[0].ledger.issue(20, "credit", to=3, team="b/")  # it needs its receipt
        await asyncio.sleep(2)
        rules = SectionRules(ledger=ledger, teams=list_teams(a=[0], b=[1], c=[2]))
        await change_members(nodes, old[:3], rules)
    async with running(old) as (*nodes, leaver):
        await leaver.wait()
        await nodes[0].ledger.issue(40, "credit", to=key)
        await nodes[0].ledger.backup(backup)
    own, later = (Client(old[3]).ledger.sweep(2, ledger=file) for file in (None, backup))
    assert (len(own), len({*own, *later})) == (2, 3)
    async with running(old[:3]) as nodes:
        for _ in range(10):  # a wallet's transfer would expire
            await nodes[0].ledger.issue(1, "tick")
        await asyncio.gather(*map(nodes[2].ledger.submit, own + later))
        await nodes[2].ledger.pay(70, "credit", 1, issuer=0)
        await asyncio.sleep(2)
        assert await count_credit(nodes) == [0, 70, 0]
