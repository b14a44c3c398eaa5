"""Three ends: a call commits, is refused for good, or may still commit. Money is never guessed."""

import asyncio
import enum
import pickle

import pytest

from tests.sw.node.ledger.books import count_credit, make_swarm, running
from tests.sw.node.ledger.test_calls import BOB, expect_refusal
from tests.sw.node.swarms import simulated, split
from tmesh.node.home import Home
from tmesh.node.ledger import payer
from tmesh.node.ledger.settler import Settler
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer, queue

DECOMPOSED = "Gebu\N{COMBINING DIAERESIS}hr"


async def time_out_rent(nodes):
    await nodes[0].ledger.issue(100, "Gebühr")
    split(0, 1)
    with pytest.raises(MayStillCommit):
        await nodes[0].ledger.pay(30, "Gebühr", 2, id="rent", timeout=1)


@simulated
async def test_the_same_payment_in_other_words_is_the_same_call(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        await time_out_rent(nodes)
        address = Home(folders[2]).swarm.members[2].address
        words = [{"issuer": 0}, {"team": ""}, {"asset": DECOMPOSED}, {"to": address}]
        same = {"amount": 30, "asset": "Gebühr", "to": 2, "id": "rent"}
        calls = asyncio.gather(*(nodes[0].ledger.pay(**same | each) for each in words))
        await asyncio.sleep(1)
        split()
        assert len({receipt.id for receipt in await calls}) == 1
        assert [each.amount for each in await nodes[2].ledger.balance()] == [30]


@pytest.mark.parametrize(
    "other", [{"amount": 31}, {"to": 3}, {"issuer": 1}, {"memo": "x"}, {"asset": "x"}], ids=ascii
)
@simulated
async def test_a_reused_id_says_whether_its_first_transfer_may_commit(tmp_path, other):
    async with running(make_swarm(tmp_path)) as nodes:
        await time_out_rent(nodes)
        ledger, same = nodes[0].ledger, {"amount": 30, "asset": "Gebühr", "to": 2, "id": "rent"}
        refusal = await expect_refusal(ledger.pay(**same | other), Cause.ID_REUSED)
        assert (refusal.may_commit, pickle.loads(pickle.dumps(refusal)).id) == (True, "rent")
        assert str(refusal).endswith("the transfer of the id rent may still commit")
        split()
        await ledger.pay(**same)
        later = await expect_refusal(ledger.pay(**same | other), Cause.ID_REUSED)
        assert (refusal.committed, later.committed, later.may_commit) == (False, True, False)


@pytest.mark.parametrize("amount", [30, 31])
@simulated
async def test_a_call_checks_another_commit_that_has_its_nonce(tmp_path, monkeypatch, amount):
    """That is the fate of a restored node's call, whose forgotten transfer commits first."""

    async def commit_forgotten_transfer(settler, entry, was_listed):
        transfer = Transfer.decode(entry.body)
        paid, change = transfer.outputs
        outputs = paid._replace(amount=amount), change._replace(amount=100 - amount)
        return await node.ledger.submit(transfer._replace(outputs=outputs, expiry=99))

    async with running(make_swarm(tmp_path, 1)) as (node,):
        await node.ledger.issue(100, "credit")
        monkeypatch.setattr(Settler, "settle", commit_forgotten_transfer)
        call = node.ledger.pay(30, "credit", BOB.public, id="rent")
        if amount == 30:
            assert (await call).transfer.expiry == 99
        else:
            assert (await expect_refusal(call, Cause.ID_REUSED)).committed
        assert await count_credit([node]) == [100 - amount]


@simulated
async def test_a_lookup_tells_the_three_ends_and_never_pays(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path)) as nodes:
        ledger = nodes[0].ledger
        assert await ledger.lookup("rent") is None
        await time_out_rent(nodes)
        with pytest.raises(MayStillCommit, match="the id rent"):
            await ledger.lookup("rent")
        split()
        receipt = await ledger.pay(30, "Gebühr", 2, id="rent")
        assert await ledger.lookup("rent") == receipt
        monkeypatch.setattr(queue, "MAX_QUEUE_BYTES", 0)
        await expect_refusal(ledger.pay(1, "Gebühr", 2, id="tip"), Cause.QUEUE_FULL)
        assert await ledger.lookup("tip") is None


@simulated
async def test_no_second_call_commits_what_the_first_reports_as_refused(tmp_path):
    doubts = [0.0] * 4

    async def judge(transfer, spent):
        return doubts.pop() if spent and doubts else 1.0

    async with running(make_swarm(tmp_path), judge) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        calls = (nodes[0].ledger.pay(30, "credit", 1, id="a") for _ in range(3))
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        assert [outcome.cause for outcome in outcomes] == [Cause.DISBELIEVED] * 3
        assert await count_credit(nodes) == [100, 0, 0, 0]


@simulated
async def test_a_call_without_room_is_no_refusal_while_its_id_waits(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path)) as nodes:
        ledger = nodes[0].ledger
        minted = await ledger.issue(100, "credit", id="mint")
        monkeypatch.setattr(payer, "MAX_CALLS", 1)
        first, second, third, fourth = await asyncio.gather(
            *(ledger.pay(30, "credit", 1, id=call_id) for call_id in "aab"),
            ledger.issue(100, "credit", id="mint"),
            return_exceptions=True,
        )
        assert (first.height, type(second), third.cause) == (4, MayStillCommit, Cause.QUEUE_FULL)
        assert fourth == minted


@pytest.mark.parametrize("ledger", [True, 2])
@pytest.mark.parametrize(("busy_blocks", "commits"), [(2, True), (99, False)])
@simulated
async def test_undecided_is_no_refusal_until_the_expiry(tmp_path, ledger, busy_blocks, commits):
    judged = []

    async def judge(transfer, spent):
        if not spent:
            return None
        judged.append(transfer)
        return 0.5 if len(judged) <= 4 * busy_blocks else 1.0

    async with running(make_swarm(tmp_path, ledger=ledger), judge) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        call = nodes[0].ledger.pay(30, "credit", 1, id="a")
        if commits:
            await call
        else:
            assert not (await expect_refusal(call, Cause.UNDECIDED)).may_commit
            assert await nodes[0].ledger.lookup("a") is None
        assert len({transfer.id for transfer in judged}) == 1
        assert len(judged) > 4 * 2


@pytest.mark.parametrize(
    "asset", [DECOMPOSED, "\N{ANGSTROM SIGN}", "a\0b", 21 * "\u0958"], ids=ascii
)
@simulated
async def test_a_coin_of_any_spelling_can_be_paid(tmp_path, asset):
    """The last name is too long in NFC."""
    async with running(make_swarm(tmp_path, 1)) as (node,):
        ledger = node.ledger
        await ledger.submit(Transfer([], [Output(ledger.key, asset, 5, ledger.key)]))
        (holding,) = await ledger.balance(asset=asset)
        await ledger.pay(2, holding.asset, BOB.public)
        await ledger.pay(3, holding.asset, BOB.public, issuer=holding.issuer)
        assert await ledger.balance(BOB.public) == [holding]


@simulated
async def test_change_is_split_only_while_too_few_coins_are_free(tmp_path):
    async with running(make_swarm(tmp_path, 2, ledger=2)) as nodes:
        ledger, counts = nodes[0].ledger, []
        await ledger.issue(10**9, "credit")
        for _ in range(2):
            await asyncio.gather(*(ledger.pay(1, "credit", 1) for _ in range(200)))
            counts.append(len(await ledger.coins()))
        assert counts[0] == counts[1] < 2 * 200


@simulated
async def test_a_judge_reads_the_ledger_without_waiting_for_its_own_block(tmp_path):
    async def judge(transfer, spent):
        balances.append([holding.amount for holding in await nodes[1].ledger.balance()])
        return 1.0

    balances = []
    async with running(make_swarm(tmp_path), [None, judge, None, None]) as nodes:
        for _ in range(2):
            await nodes[0].ledger.issue(5, "credit", to=1)
        assert (balances, nodes[1].status()["ledger"]["judge_failures"]) == ([[], [5]], 0)


@simulated
async def test_a_name_in_another_form_still_pays_its_nfc_beside_a_few_such_coins(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        ledger = node.ledger
        await ledger.issue(100, DECOMPOSED)
        await ledger.submit(Transfer([], [Output(ledger.key, DECOMPOSED, 1, ledger.key)]))
        receipts = [await ledger.pay(amount, DECOMPOSED, BOB.public) for amount in (50, 1)]
        assert [each.transfer.outputs[0].asset for each in receipts] == ["Gebühr", DECOMPOSED]


@simulated
async def test_an_enumeration_serves_as_an_asset_and_as_an_id(tmp_path):
    words, folders = enum.StrEnum("Words", ["CREDIT", "RENT"]), make_swarm(tmp_path, 1)
    for _ in range(2):
        async with running(folders) as (node,):
            await node.ledger.issue(5, words.CREDIT, id="mint")
            await node.ledger.pay(2, words.CREDIT, BOB.public, id=words.RENT)
            assert await count_credit([node]) == [3]


@simulated
async def test_a_node_restarts_while_its_caller_holds_a_refusal(tmp_path):
    folders = make_swarm(tmp_path, 1)
    async with running(folders) as (node,):
        for _ in range(2):  # the plan stops at the first coin, and must leave no query open
            await node.ledger.issue(10, "credit")
        with pytest.raises(Refused, match="unknown-team") as held:
            await node.ledger.pay(1, "credit", 0, team="nowhere/")
        node._host.ledger.file.count_start()  # any write that the stop leaves uncommitted
        node._host.stop(None)
    async with running(folders) as (node,):
        await node.ledger.pay(1, "credit", 0, timeout=5)
    assert held.value.cause == Cause.UNKNOWN_TEAM
