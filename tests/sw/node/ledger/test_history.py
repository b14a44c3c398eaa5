"""A payee misses nothing: the history, its cursors, and how fresh an answer is."""

import asyncio
import gc
import tracemalloc
from unittest import mock

import pytest

from tests.sw.node.ledger.books import count_credit, make_swarm, running
from tests.sw.node.ledger.test_calls import ALICE, BOB, expect_refusal
from tests.sw.node.ledger.test_restore import restore
from tests.sw.node.ledger.test_teams import make_teams
from tests.sw.node.swarms import now, simulated, split
from tmesh import InvalidInput, Node
from tmesh.consensus.wire import Signer
from tmesh.payments import Cause, MayStillCommit, Output, Transfer
from tmesh.payments.account import list_history_rows
from tmesh.payments.store import LogId

ME, YOU, BANK = (bytes([number]) * 32 for number in (1, 2, 3))


def credit(amount, owner, issuer=BANK):
    return Output(issuer, "credit", amount, owner)


@pytest.mark.parametrize(
    ("spent", "outputs", "rows"),
    [
        pytest.param(
            [credit(9, ME)], [credit(4, YOU), credit(5, ME)], [("out", 4, ME, YOU)], id="a payment"
        ),
        pytest.param(
            [credit(9, YOU)],
            [credit(4, ME), credit(2, ME), credit(3, YOU)],
            [("in", 6, YOU, ME)],
            id="two outputs",
        ),
        pytest.param([credit(4, ME), credit(5, ME)], [credit(9, ME)], [], id="gathered coins"),
        pytest.param([], [credit(9, ME)], [("in", 9, BANK, ME)], id="the bank's issue"),
        pytest.param([], [credit(9, ME, ME)], [("in", 9, ME, ME)], id="an own issue"),
        pytest.param(
            [],
            [credit(4, ME, ME), credit(5, YOU, ME)],
            [("in", 4, ME, ME), ("out", 5, ME, YOU)],
            id="a shared issue",
        ),
        pytest.param([credit(9, YOU, ME)], [credit(9, BANK, ME)], [], id="others trade my asset"),
        pytest.param(
            [credit(9, ME)],
            [credit(4, YOU), credit(5, BANK)],
            [("out", 9, ME, None)],
            id="two payees",
        ),
        pytest.param(
            [credit(4, YOU), credit(5, BANK)],
            [credit(9, ME)],
            [("in", 9, None, ME)],
            id="two payers",
        ),
        pytest.param([credit(9, ME, ME)], [], [("out", 9, ME, None)], id="burnt coins"),
        pytest.param(
            [credit(1, ME), credit(2, YOU, YOU)],
            [credit(1, YOU), credit(2, ME, YOU)],
            [("out", 1, ME, YOU), ("in", 2, YOU, ME)],
            id="a swap",
        ),
    ],
)
def test_a_row_has_the_net_amount_of_one_asset(spent, outputs, rows):
    transfer = Transfer([bytes(33)] * len(spent), outputs)
    listed = list_history_rows(ME, bytes(32), transfer, spent, 1)
    assert [(row.direction, row.amount, row.payer, row.payee) for row in listed] == rows


@pytest.mark.parametrize("ledger", [True, 2])
@simulated
async def test_a_merchant_pages_through_the_payments_that_came_while_it_was_off(tmp_path, ledger):
    folders = make_swarm(tmp_path, ledger=ledger)
    async with running(folders[:3]) as nodes:
        payer = nodes[0].ledger
        await payer.issue(100, "credit")
        receipts = [await payer.pay(n, "credit", 3, memo=f"invoice {n}") for n in range(1, 13)]
        rows, cursor = [], "0"
        for size in (5, 5, 2, 0):
            async with Node(folders[3]) as merchant:
                page = await merchant.ledger.history(cursor, limit=5)
                assert (len(page), page.warnings) == (size, [])
                rows += page
                cursor, key = page.cursor, merchant.ledger.key
    assert [row[:-1] for row in rows] == [
        ("in", n, "credit", payer.key, payer.key, key, f"invoice {n}", "", each.height, each.id)
        for n, each in enumerate(receipts, 1)
    ]
    assert cursor == rows[-1].cursor


@simulated
async def test_a_watch_continues_the_history_without_a_gap_or_a_repeat(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as nodes:
        await asyncio.gather(*(nodes[0].ledger.issue(n, "credit", to=1) for n in range(1, 151)))
        first = await nodes[1].ledger.history(limit=20)
        later = asyncio.gather(*(nodes[0].ledger.issue(n, "credit", to=1) for n in range(151, 201)))
        rows = nodes[1].ledger.watch(first.cursor)
        seen = [*first, *[await anext(rows) for _ in range(180)]]
        await later
        assert sorted(row.amount for row in seen) == list(range(1, 201))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(rows), 5)


@pytest.mark.usefixtures("short_journals")
@simulated
async def test_a_restored_node_keeps_a_watch_waiting_until_it_has_its_blocks(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(1, "credit", to=3)
        cursor = (await nodes[3].ledger.history()).cursor
    restore(folders[3], None)
    async with running(folders[3:]) as (node,):
        row = asyncio.ensure_future(anext(node.ledger.watch(cursor)))
        await asyncio.sleep(30)
        async with running(folders[:3]) as others:
            await others[0].ledger.issue(2, "credit", to=3)
            assert (await row).amount == 2


@pytest.mark.parametrize("follow", ["all", "own"])
@simulated
async def test_a_payment_from_another_team_has_one_row(tmp_path, follow):
    async with running(make_teams(tmp_path, follow, a=(0, 1), b=(1, 2))) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        for payee in (1, 2):
            await nodes[0].ledger.pay(30, "credit", payee, team="b/")
        await asyncio.sleep(2)
        histories = [await node.ledger.history() for node in nodes[1:]]
        payers = [[(row.amount, row.team, row.payer) for row in rows] for rows in histories]
        assert payers == [[(30, "a/", nodes[0].ledger.key)], [(30, "a/", None)]]


@simulated
async def test_a_watch_starts_when_it_is_called_and_leaks_nothing_if_it_is_dropped(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        verdicts, unread = node.ledger.watch(), node.ledger.watch()
        receipt = await node.ledger.issue(1, "credit")
        assert (await anext(verdicts)).receipt == receipt
        await verdicts.aclose()
        del unread
        gc.collect()
        assert node._host.ledger.events.results.count_subscribers(None) == 0


@pytest.mark.parametrize(
    "arguments",
    [{"after": after} for after in ("", "1", "1-00", "0-" + "0" * 16, 1.0, b"0", False)]
    + [{"limit": limit} for limit in (0, 1001, "5", None)],
    ids=ascii,
)
@simulated
async def test_a_bad_cursor_or_limit_gets_one_line(tmp_path, arguments):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        with pytest.raises(InvalidInput, match=rf"\A{next(iter(arguments))}.*\Z"):
            await node.ledger.history(**arguments)


@pytest.mark.parametrize("call", ["balance", "pay"])
@simulated
async def test_no_false_lack_of_funds_follows_a_restart(tmp_path, call):
    folders = make_swarm(tmp_path)
    async with running(folders[:3]) as nodes:
        await nodes[0].ledger.issue(50, "credit", to=3)
        async with Node(folders[3]) as node:
            if call == "pay":
                await node.ledger.pay(50, "credit", 0, issuer=0)
            else:
                holdings = await node.ledger.balance()
                assert (holdings[0].amount, holdings.heights, holdings.warnings) == (
                    50,
                    {"": 2},
                    [],
                )


@simulated
async def test_an_answer_says_how_fresh_it_is_beyond_a_split(tmp_path, caplog):
    async with running(make_swarm(tmp_path)) as nodes:
        ledger = nodes[3].ledger
        await expect_refusal(ledger.pay(50, "credit", 0, issuer=0), Cause.NO_FUNDS)
        split(3)
        await nodes[0].ledger.issue(50, "credit", to=3)
        await asyncio.sleep(10)
        for answer in await asyncio.gather(ledger.balance(), ledger.coins(), ledger.history()):
            assert (answer, answer.heights) == ([], {"": 0})
            assert "may be stale" in answer.warnings[0]
        assert "may be stale" in caplog.text
        with pytest.raises(MayStillCommit, match=r"too few coins.*stale.*the id rent"):
            await ledger.pay(50, "credit", 0, issuer=0, id="rent")
        with pytest.raises(MayStillCommit, match=r"knows no commit.*stale"):
            await ledger.lookup("rent")
        split()
        await asyncio.sleep(3)
        await ledger.pay(50, "credit", 0, issuer=0, id="rent")


@simulated
async def test_a_lone_node_warns_after_four_deltas(tmp_path):
    async with Node(make_swarm(tmp_path, delta=0.5)[0]) as node:
        start = now()
        assert (await node.ledger.balance()).warnings
        assert now() - start == pytest.approx(2, abs=0.01)


@simulated
async def test_one_liar_cannot_make_a_ledger_look_stale(tmp_path, monkeypatch):
    folders = make_teams(tmp_path, "all", a=range(4), b=range(4, 8))
    async with running(folders[1:]) as others:
        monkeypatch.setattr(
            others[0]._host.ledger.keeper.logs, "_describe", lambda _: (9, bytes(8))
        )
        async with running(folders[:1]) as (node,):
            await asyncio.sleep(2)
            assert not (await node.ledger.balance()).warnings
            await expect_refusal(node.ledger.pay(1, "credit", 2), Cause.NO_FUNDS)
            await node.ledger.issue(1, "credit", timeout=2)


@pytest.mark.slow
@simulated
async def test_dust_costs_a_balance_and_a_refusal_no_memory(tmp_path):
    async def measure_peak():
        tracemalloc.start()
        await ledger.balance()
        await expect_refusal(ledger.pay(1, "dust", BOB.public), Cause.AMBIGUOUS_ASSET)
        await expect_refusal(
            ledger.pay(10**6, "dust", BOB.public, issuer=ALICE.public), Cause.NO_FUNDS
        )
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return peak

    async with running(make_swarm(tmp_path, 1)) as (node,):
        ledger, peaks = node.ledger, []
        for nonces in (range(10), range(10, 500)):
            dust = 16 * [Output(ALICE.public, "dust", 1, ledger.key)]
            issues = (Transfer([], dust, nonce=nonce) for nonce in nonces)
            entries = (issue.sign(ledger.swarm_id, [ALICE.secret]) for issue in issues)
            await asyncio.gather(*map(ledger.submit, entries))
            await asyncio.sleep(2)
            peaks.append(await measure_peak())
        assert peaks[1] < 2 * peaks[0]
        await ledger.pay(1000, "dust", BOB.public, issuer=ALICE.public)
        assert [each.amount for each in await ledger.balance(asset="dust")] == [7000]
        assert await ledger.balance(asset="credit") == []


@pytest.mark.parametrize("follow", ["all", "own"])
@pytest.mark.parametrize("size", [1, 4])
@simulated
async def test_no_false_lack_of_funds_follows_a_payment_from_another_team(tmp_path, follow, size):
    folders = make_teams(tmp_path, follow, a=[0], b=range(1, 1 + size))
    async with running(folders[:-1]) as nodes:
        await nodes[0].ledger.issue(50, "credit", to=size)
        await asyncio.sleep(2)
        async with Node(folders[-1]) as node:
            await node.ledger.pay(50, "credit", 0, issuer=0)


@simulated
async def test_a_neighbour_that_claims_no_block_does_not_end_the_wait(tmp_path, monkeypatch):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders[:3]) as nodes:
        await nodes[0].ledger.issue(50, "credit", to=3)
    async with running(folders[:2]) as (_, liar):
        monkeypatch.setattr(liar._host.ledger.keeper.logs, "_describe", lambda _: (0, bytes(8)))
        async with Node(folders[3]) as node:
            assert await count_credit([node]) == [50]


@simulated
async def test_another_teams_liar_cannot_keep_a_small_team_from_paying(tmp_path, monkeypatch):
    folders = make_teams(tmp_path, "all", a=(0, 1), b=range(2, 6), c=[6])
    async with running(folders[1:6]) as others:
        logs = others[1]._host.ledger.keeper.logs
        monkeypatch.setattr(logs, "_describe", lambda _: (2**31, bytes(8)))
        logs._turns.update(dict.fromkeys([LogId("a/", "a/"), LogId("c/", "c/")]))
        async with running([folders[0], folders[6]]) as nodes:
            await nodes[0].ledger.issue(1, "credit", timeout=1)
            await nodes[1].ledger.issue(1, "credit", timeout=15)


@simulated
async def test_many_issuers_of_one_name_slow_no_call_and_no_refusal(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as (node,):
        ledger, liars = node.ledger, [Signer.simulated(number, 5) for number in range(50)]
        await ledger.issue(100, "credit")
        for liar in liars:
            issue = Transfer([], [Output(liar.public, "credit", 1, ledger.key)])
            await ledger.submit(issue.sign(ledger.swarm_id, [liar.secret]))
        file = node._host.ledger.file
        with mock.patch.object(file, "_check_row", wraps=file._check_row) as check_row:
            assert await ledger.balance(asset="credit", issuer=0) == [
                (ledger.key, "credit", "", 100)
            ]
            await ledger.pay(1, "credit", BOB.public, issuer=0)
            assert check_row.call_count < len(liars)
            check_row.reset_mock()
            await ledger.pay(99, "credit", BOB.public)
            assert check_row.call_count < len(liars)
            check_row.reset_mock()
            await expect_refusal(ledger.pay(1, "credit", BOB.public), Cause.AMBIGUOUS_ASSET)
            assert check_row.call_count < len(liars)
