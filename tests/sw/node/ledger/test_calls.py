"""A node's owner issues, pays and submits."""

import asyncio
import hashlib

import pytest

from tests.sw.node.ledger.books import count_coins, count_credit, make_swarm, read_state, running
from tests.sw.node.swarms import EAST, Air, decide_all, now, simulated, split
from tests.sw.node.swarms import make_swarm as make_plain_swarm
from tmesh import InvalidInput, NotSupported
from tmesh.consensus.wire import Signer
from tmesh.fusion.blocks.header import Tip
from tmesh.node.home import Home
from tmesh.node.ledger import payer
from tmesh.payments import Cause, MayStillCommit, Output, Receipt, Refused, Transfer, queue

ALICE = Signer.simulated(0, 77)
BOB = Signer.simulated(1, 77)


async def expect_refusal(call, cause):
    with pytest.raises(Refused) as refusal:
        await call
    assert refusal.value.cause == cause
    assert "\n" not in str(refusal.value)
    return refusal.value


@pytest.mark.parametrize("count", [1, 4, 7])
@simulated
async def test_a_payment_moves_its_amount_and_its_receipt_verifies_offline(tmp_path, count):
    folders = make_swarm(tmp_path, count)
    async with running(folders) as nodes:
        issuer = nodes[0].ledger.key
        await nodes[0].ledger.issue(100, "credit")
        receipt = await nodes[0].ledger.pay(30, "credit", BOB.public, memo="pad 3")
        assert await nodes[0].ledger.balance() == [(issuer, "credit", "", 70)]
        assert await nodes[-1].ledger.balance(BOB.public.hex()) == [(issuer, "credit", "", 30)]
    stored = Receipt.decode(receipt.encoded)
    stored.verify(Home(folders[-1]).swarm)
    assert stored.transfer.outputs[0] == (issuer, "credit", 30, BOB.public, "")
    assert stored.transfer.memo == "pad 3"


@pytest.mark.parametrize("rules", [{"witnesses": 3}, {"aggregate": True}, {"f": 12}])
@simulated
async def test_a_payee_spends_at_once_under_other_rules(tmp_path, rules):
    async with running(make_swarm(tmp_path, **rules)) as nodes:
        await nodes[0].ledger.issue(100, "credit", to=1)
        for agent in (1, 2, 3):
            await nodes[agent].ledger.pay(100 - agent, "credit", (agent + 1) % 4, issuer=0)
        assert await count_credit(nodes) == [97, 1, 1, 1]
        assert {result.value for result in await decide_all(nodes, "pad", EAST)} == {"east"}


@simulated
async def test_an_idle_ledger_makes_no_blocks(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        await nodes[0].ledger.issue(1, "credit")
        await asyncio.sleep(20)
        assert [read_state(node)["slots"] for node in nodes] == [2] * 4
        assert nodes[3].status()["ledger"]["verdicts"] == {"commit": 1, "abort": 0, "undecided": 0}
        assert nodes[3].status()["certificates"] == 0


@simulated
async def test_many_calls_on_one_coin_run_side_by_side(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        ledger = nodes[0].ledger
        await ledger.issue(1000, "credit")
        calls = [ledger.pay(1 + call % 3, "credit", 1 + call % 3) for call in range(300)]
        receipts = await asyncio.gather(*calls)
        assert len({receipt.id for receipt in receipts}) == 300
        assert await count_credit(nodes) == [400, 100, 200, 300]
        assert read_state(nodes[0])["height"] < 20  # one at a time would take 600


@simulated
async def test_calls_beyond_the_balance_fail_and_all_others_pay(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        calls = [nodes[0].ledger.pay(7, "credit", 1) for _ in range(20)]
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        assert [each.cause for each in outcomes if isinstance(each, Exception)] == ["no-funds"] * 6
        assert await count_credit(nodes) == [2, 98, 0, 0]


@pytest.mark.parametrize("coins", [17, 100, 300])
@simulated
async def test_small_coins_pay_one_large_amount(tmp_path, coins):
    async with running(make_swarm(tmp_path)) as nodes:
        await asyncio.gather(*(nodes[1].ledger.issue(2, "credit", to=0) for _ in range(coins)))
        await nodes[0].ledger.pay(2 * coins - 1, "credit", 2, issuer=1)
        assert await count_credit(nodes) == [1, 0, 2 * coins - 1, 0]


@simulated
async def test_a_balance_may_exceed_the_largest_amount(tmp_path):
    largest = 2**63 - 1
    async with running(make_swarm(tmp_path, 1)) as (node,):
        for amount in (largest - 5, largest - 5, 3):
            await node.ledger.issue(amount, "credit")
        await node.ledger.pay(largest, "credit", BOB.public)
        assert await count_credit([node]) == [largest - 7]


@simulated
async def test_an_id_pays_once_also_at_the_same_time_and_after_a_restart(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        issues = [await nodes[0].ledger.issue(30, "credit", id="mint") for _ in range(2)]
        first = await asyncio.gather(*(nodes[0].ledger.pay(30, "credit", 2, id="a") for _ in "123"))
    async with running(folders) as nodes:
        again = await nodes[0].ledger.pay(30, "credit", 2, id="a")
        await expect_refusal(nodes[0].ledger.pay(31, "credit", 2, id="a"), Cause.ID_REUSED)
        await expect_refusal(nodes[0].ledger.issue(30, "credit", id="a"), Cause.ID_REUSED)
        assert await count_credit(nodes) == [0, 0, 30, 0]
    assert issues[0] == issues[1]
    assert first == [again] * 3


@simulated
async def test_a_timeout_names_the_id_that_then_pays_once(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        split(0, 1)
        with pytest.raises(MayStillCommit, match=r"2 members are reachable.*still commit") as late:
            await nodes[0].ledger.pay(30, "credit", 2, timeout=10)
    split()
    async with running(folders) as nodes:
        await asyncio.sleep(3)
        assert await count_credit(nodes) == [70, 0, 30, 0]  # its report was signed already
        await nodes[0].ledger.pay(30, "credit", 2, id=late.value.id)
        assert await count_credit(nodes) == [70, 0, 30, 0]


@simulated
async def test_a_node_that_stops_says_that_its_payment_may_still_commit(tmp_path):
    async with running(make_swarm(tmp_path)[:2]) as nodes:
        call = asyncio.create_task(nodes[0].ledger.issue(1, "credit", id="one"))
        await asyncio.sleep(1)
    with pytest.raises(MayStillCommit, match=r"has stopped.*the id one"):
        await call


@simulated
async def test_the_issuer_tells_two_assets_of_one_name_apart(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        await nodes[1].ledger.issue(5, "Gebühr", to=0)
        await nodes[2].ledger.issue(7, "Gebu\N{COMBINING DIAERESIS}hr", to=0)
        await expect_refusal(nodes[0].ledger.pay(1, "Gebühr", 3), Cause.AMBIGUOUS_ASSET)
        await expect_refusal(nodes[0].ledger.pay(6, "Gebühr", 3, issuer=1), Cause.NO_FUNDS)
        await nodes[0].ledger.pay(6, "Gebühr", 3, issuer=2)
        assert await nodes[3].ledger.balance() == [(nodes[2].ledger.key, "Gebühr", "", 6)]


@pytest.mark.parametrize(
    "changes",
    [
        *({"amount": amount} for amount in (0, -1, 2**63, 1.5, True, "3")),
        *({"asset": asset} for asset in ("", "x" * 65, 3, "\ud800")),
        *({"to": to} for to in (1, -1, "nobody", b"short", "00" * 32, None, 0.0)),
        *(
            {"memo": "x" * 256},
            {"memo": b""},
            {"id": ""},
            {"id": "a\n"},
            {"timeout": 0},
            {"team": 1},
        ),
    ],
    ids=ascii,
)
@simulated
async def test_a_bad_argument_gets_one_line_and_makes_no_block(tmp_path, changes):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with pytest.raises(InvalidInput, match=rf"\A{next(iter(changes))}.*\Z"):
            await node.ledger.pay(**{"amount": 1, "asset": "credit", "to": 0} | changes)
        assert read_state(node)["slots"] == 0


@simulated
async def test_a_swarm_without_the_rule_has_no_ledger(tmp_path):
    async with running(make_plain_swarm(tmp_path, 1)) as (node,):
        with pytest.raises(NotSupported, match="--ledger"):
            await node.ledger.balance()
        assert "ledger" not in node.status()


@simulated
async def test_a_double_spend_through_two_nodes_commits_once(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        swarm_id = nodes[0].ledger.swarm_id
        coin = Output(ALICE.public, "credit", 5, ALICE.public)
        issue = Transfer([], [coin])
        await nodes[0].ledger.submit(issue.sign(swarm_id, [ALICE.secret]))
        inputs = [issue.list_coins()[0].id]
        rivals = [
            Transfer(inputs, [coin._replace(owner=node.ledger.key)]).sign(swarm_id, [ALICE.secret])
            for node in nodes[:2]
        ]
        calls = (node.ledger.submit(rival) for node, rival in zip(nodes, rivals, strict=False))
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        (loser,) = [agent for agent, outcome in enumerate(outcomes) if isinstance(outcome, Refused)]
        assert not outcomes[loser].may_commit
        await expect_refusal(nodes[2].ledger.submit(rivals[loser]), Cause.SPENT_INPUT)
        assert (await nodes[3].ledger.submit(rivals[1 - loser])).id == outcomes[1 - loser].id
        assert await count_credit(nodes) == [5 * loser, 5 - 5 * loser, 0, 0]


@simulated
async def test_false_proofs_of_another_caller_do_not_fail_the_true_transfer(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        ledger = nodes[0].ledger
        issue = Transfer([], [Output(ALICE.public, "credit", 5, ALICE.public)])
        forged = asyncio.create_task(ledger.submit(issue.sign(ledger.swarm_id, [BOB.secret])))
        await asyncio.sleep(0.001)
        await ledger.submit(issue.sign(ledger.swarm_id, [ALICE.secret]))
        assert (await expect_refusal(forged, Cause.UNBALANCED)).may_commit


@simulated
async def test_watchers_get_each_verdict_in_order(tmp_path):
    async with running(make_swarm(tmp_path)) as nodes:
        results = nodes[3].ledger.watch()
        first = asyncio.ensure_future(anext(results))
        receipt = await nodes[0].ledger.issue(5, "credit")
        theft = Transfer([receipt.transfer.list_coins()[0].id], [])
        await expect_refusal(nodes[1].ledger.submit(theft), Cause.UNSIGNED)
        seen = [await first, await anext(results)]
        assert [(each.verdict, each.cause) for each in seen] == [
            ("commit", None),
            ("abort", "unsigned"),
        ]
        assert seen[0].receipt.id == receipt.id
        await results.aclose()


@pytest.mark.parametrize("limit", [(queue, "MAX_QUEUE_BYTES", 1000), (payer, "MAX_CALLS", 8)])
@simulated
async def test_full_queues_refuse_and_lose_nothing(tmp_path, monkeypatch, limit):
    monkeypatch.setattr(*limit)
    async with running(make_swarm(tmp_path)) as nodes:
        calls = (nodes[0].ledger.issue(1, "credit") for _ in range(10))
        outcomes = await asyncio.gather(*calls, return_exceptions=True)
        refused = [outcome for outcome in outcomes if isinstance(outcome, Refused)]
        assert {refusal.cause for refusal in refused} == {Cause.QUEUE_FULL}
        assert await count_coins(nodes[0]) == {"credit": 10 - len(refused)}


@simulated
async def test_a_dead_member_delays_one_block_and_later_fetches_all(tmp_path):
    folders = make_swarm(tmp_path)
    async with running(folders[:3]) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        start = now()
        for _ in range(20):
            await nodes[0].ledger.pay(1, "credit", 3)
        assert now() - start < 20 * 0.2
    async with running(folders[1:]) as nodes:
        await nodes[2].ledger.pay(20, "credit", 1, issuer=0)
        assert await count_credit(nodes) == [20, 0, 0]


@simulated
async def test_a_chain_of_members_pays_over_several_hops(tmp_path):
    Air.links = lambda source, target: abs(source - target) == 1
    async with running(make_swarm(tmp_path)) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        keys = [Signer(0, hashlib.sha256(bytes([n])).digest()).public for n in range(50)]
        await asyncio.gather(*(nodes[0].ledger.pay(2, "credit", key) for key in keys))
        assert await count_coins(nodes[3], keys[-1]) == {"credit": 2}


@simulated
async def test_a_payment_outlives_blocks_that_have_no_room_for_it(tmp_path, monkeypatch):
    """Liars with long entries can keep a member waiting until it leads, here for 20 blocks."""

    def fill_rarely(testimony, height):
        return list(testimony.readings) if height % 20 == 0 else []

    monkeypatch.setattr("tmesh.fusion.blocks.kind.order_authors", fill_rarely)
    async with running(make_swarm(tmp_path, 1)) as (node,):
        await node.ledger.issue(5, "credit")
        async with asyncio.TaskGroup() as group:
            call = group.create_task(node.ledger.pay(5, "credit", BOB.public))
            while not call.done():
                assert read_state(node)["height"] < 100
                await asyncio.sleep(0)


@simulated
async def test_a_full_queue_never_calls_a_listed_transfer_failed(tmp_path, monkeypatch):
    async with running(make_swarm(tmp_path)[:2]) as (node, _):
        issue = Transfer([], [Output(node.ledger.key, "credit", 1)])
        for call in (
            node.ledger.issue(1, "credit", id="a", timeout=1),
            node.ledger.submit(issue, timeout=1),
        ):
            with pytest.raises(MayStillCommit):
                await call
        monkeypatch.setattr(payer, "MAX_CALLS", 0)
        monkeypatch.setattr(queue, "MAX_QUEUE_BYTES", 0)
        with pytest.raises(MayStillCommit, match="other calls are waiting"):
            await node.ledger.issue(1, "credit", id="a")
        assert (await expect_refusal(node.ledger.submit(issue), Cause.QUEUE_FULL)).may_commit


@simulated
async def test_proofs_that_are_no_bytes_stop_no_node(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        entry = Transfer([], [Output(ALICE.public, "credit", 1)]).sign(node.ledger.swarm_id)
        with pytest.raises(InvalidInput, match="proofs"):
            await node.ledger.submit(entry._replace(proofs=entry.proofs.hex()))
        await node.ledger.issue(1, "credit")


@simulated
async def test_a_liar_cannot_lengthen_the_window_without_waiting_for_it(tmp_path, monkeypatch):
    """While a member is off, a liar voids each slot. It falls silent once that member is back."""
    folders = make_swarm(tmp_path)
    async with running(folders[:3]) as nodes:
        keeper = nodes[2]._host.ledger.keeper
        build = keeper.replicas[""].build_evidence
        monkeypatch.setattr(
            keeper.replicas[""],
            "build_evidence",
            lambda beliefs: build(beliefs)._replace(tip=Tip(9)),
        )
        call = asyncio.create_task(nodes[0].ledger.issue(1, "credit"))
        await asyncio.sleep(5)
        monkeypatch.setattr(keeper, "report", lambda *_: [])
        async with running(folders[3:]):
            await asyncio.wait_for(call, 15)
