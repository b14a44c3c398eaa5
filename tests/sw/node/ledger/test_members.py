"""A ledger outlasts changes of members, and an existing swarm can get one."""

import asyncio
import logging
import shutil

import pytest

from tests.sw.node import swarms
from tests.sw.node.handover.test_handover import certify_offline, change_members
from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.swarms import EAST, decide_all, make_folders, read_cards, simulated
from tmesh import InvalidInput, merge
from tmesh.consensus.finality.rules import Rules
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import SectionRules
from tmesh.node.handover.heritage import Heritage
from tmesh.node.home import Home
from tmesh.node.ledger.service import LedgerService
from tmesh.node.storage import records
from tmesh.payments import MayStillCommit, Refused, Transfer
from tmesh.payments.roster import name_slot


@simulated
async def test_new_members_keep_the_coins_the_ids_and_the_receipts(tmp_path, caplog):
    old, (newcomer,) = make_swarm(tmp_path), make_folders(tmp_path, 1)
    new = [newcomer, *old[1:]]
    async with running(old) as nodes:
        await nodes[1].ledger.issue(100, "credit")
        before = await nodes[1].ledger.pay(30, "credit", 2, id="a")
        await nodes[1].ledger.pay(5, "credit", 0)
        with caplog.at_level(logging.WARNING):
            await change_members(nodes, new)
    assert "departing member" in caplog.text
    assert "owns 5 credit" in caplog.text
    async with running([*new, old[0]]) as (*nodes, leaver):
        assert (await nodes[1].ledger.pay(30, "credit", 2, id="a")).id == before.id
        await nodes[2].ledger.pay(20, "credit", 0, issuer=1)
        after = await nodes[0].ledger.pay(1, "credit", 3, issuer=1)
        assert await count_credit(nodes) == [19, 65, 10, 1]
        await leaver.wait()
    for receipt in (before, after):
        receipt.verify(Home(newcomer).swarm)
    assert len(merge(new).sound) == 5


async def spend_twice_across_a_change(place, monkeypatch):
    """Two honest members leave after a payment that a third has missed, and that a liar forgets.

    Returns the result of a rival payment among the new members, and the merge of all folders.
    """
    monkeypatch.setattr(records, "WASTE", 0)  # as under load, no journal keeps a certified slot
    old, newcomers = make_swarm(place), make_folders(place, 2)
    first, second, lagging, liar = old
    async with running(old) as nodes:
        (coin,) = (await nodes[2].ledger.issue(100, "credit")).transfer.list_coins()
        await asyncio.sleep(1)
        swarm_id, keys = nodes[0].ledger.swarm_id, [node.ledger.key for node in nodes]
    paid, rival = (
        Transfer([coin.id], [coin.output._replace(owner=key)]).sign(
            swarm_id, [Home(lagging).secret]
        )
        for key in keys[:2]
    )
    shutil.copytree(liar, place / "backup")
    async with running([first, second, liar]) as nodes:
        await nodes[0].ledger.submit(paid)
        await asyncio.sleep(1)
    shutil.rmtree(liar)
    shutil.copytree(place / "backup", liar)
    certify_offline(old, [*newcomers, lagging, liar], None)
    with monkeypatch.context() as patch:  # the seals arrive long before the blocks
        patch.setattr(LedgerService, "receive", lambda *_: iter(()))
        async with running([*newcomers, *old]) as nodes:
            call = asyncio.create_task(nodes[0].ledger.submit(rival))
            await asyncio.sleep(40)
            patch.undo()
            (outcome,) = await asyncio.gather(call, return_exceptions=True)
    return outcome, merge([*newcomers, *old])


@simulated
async def test_new_members_wait_for_the_highest_block_in_their_seals(tmp_path, monkeypatch):
    outcome, history = await spend_twice_across_a_change(tmp_path, monkeypatch)
    assert isinstance(outcome, Refused)
    assert outcome.cause == "spent-input"
    assert (len(history.sound), history.captured) == (2, {})


@simulated
async def test_seals_without_that_block_would_let_a_coin_be_spent_twice(tmp_path, monkeypatch):
    monkeypatch.setattr(Heritage, "_find_last_block", lambda *_: None)
    _, history = await spend_twice_across_a_change(tmp_path, monkeypatch)
    assert len(history.pruned) == 2


@simulated
async def test_new_members_finish_a_block_that_the_old_ones_had_locked(tmp_path, monkeypatch):
    old, new = make_swarm(tmp_path), make_folders(tmp_path, 4)
    with monkeypatch.context() as patch:
        patch.setattr(Rules, "_finish", lambda self, state, replies: state)
        async with running(old) as nodes:
            owner = nodes[0].ledger.key
            with pytest.raises(MayStillCommit):
                await nodes[0].ledger.issue(100, "credit", timeout=0.5)
    certify_offline(old, new, None)
    async with running([*new, *old]) as nodes:
        await asyncio.sleep(10)
        assert [holding.amount for holding in await nodes[0].ledger.balance(owner)] == [100]


@simulated
async def test_an_existing_swarm_gets_a_ledger_whose_slots_were_spent_before(tmp_path, monkeypatch):
    folders = swarms.make_swarm(tmp_path, witnesses=1)
    with monkeypatch.context() as patch:  # earlier releases take it for an ordinary slot
        patch.setattr(Slot, "is_of_ledger", False)
        async with running(folders) as nodes:
            slot = name_slot("", 0)
            await asyncio.gather(*(node._host.decisions.decide(slot, EAST) for node in nodes[2:]))
            await asyncio.sleep(2)
    async with running(folders) as nodes:
        await decide_all(nodes, "pad", EAST)
        await change_members(nodes, folders, SectionRules(ledger=True))
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit", to=1)
        assert await count_credit(nodes) == [0, 100, 0, 0]
        assert (await nodes[0].final("pad")).value == "east"
        assert read_state(nodes[0])["slots"] == 1


@simulated
async def test_a_swarm_without_a_ledger_refuses_its_slots_and_its_reports(tmp_path):
    async with running(swarms.make_swarm(tmp_path, 1)) as (node,):
        membership = node._host.runtime.membership
        assert not membership.admits_slot(name_slot("", 0))
        assert not membership.admits_report(Slot("pad"), bytes([131]))


def test_a_ledger_cannot_be_turned_off(tmp_path):
    folders = make_swarm(tmp_path)
    with pytest.raises(InvalidInput, match="ledger: a swarm keeps its ledger for good"):
        Home(folders[0]).swarm.successor(read_cards(folders), rules=SectionRules())
