"""A node in service: its alarms, its repairs of pages, dead members, and captured teams."""

import asyncio
import contextlib
import logging
import random
import sqlite3

import pytest
from prometheus_client import CollectorRegistry

from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.ledger.test_damage import fill_each_table, open_file
from tests.sw.node.ledger.test_restore import restore
from tests.sw.node.ledger.test_teams import list_teams
from tests.sw.node.swarms import InlineClock, now, simulated, split
from tests.sw.payments.bench import make_block
from tmesh import Node
from tmesh.consensus.sections import SlotCertificate
from tmesh.consensus.sections.items import Form, Topic, sign_item
from tmesh.node import metrics
from tmesh.node.home import Home
from tmesh.node.ledger import repairs
from tmesh.node.storage.checked_tables import compute_checksum
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import Cause, MayStillCommit, Output, Refused, Transfer
from tmesh.support.errors import FileError

pytestmark = pytest.mark.usefixtures("short_journals")


def read_metric(node, name, **labels):
    registry = CollectorRegistry()
    registry.register(metrics._Figures(node.status))
    return registry.get_sample_value(f"tmesh_ledger_{name}", labels)


@simulated
async def test_the_metrics_show_a_waiting_payment_a_failing_judge_and_the_files_size(tmp_path):
    async def fail(transfer, spent):
        raise ValueError

    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders, [fail, None, None, None]) as (node, other, *_):
        split(0)
        call = asyncio.create_task(node.ledger.issue(1, "credit"))
        await asyncio.sleep(7)
        assert read_metric(node, "oldest_wait_seconds") == pytest.approx(7)
        split()
        await call
        assert read_metric(node, "oldest_wait_seconds") == 0
        assert [read_metric(each, "has_judge") for each in (node, other)] == [1, 0]
        assert (
            read_metric(node, "judge_failures_total") == node.status()["ledger"]["judge_failures"]
        )
        files = [*folders[0].glob("*.ledger"), *folders[0].glob("*.ledger-wal")]
        assert read_metric(node, "file_bytes") == sum(file.stat().st_size for file in files)


@simulated
async def test_a_long_file_is_renewed_beside_the_running_node(tmp_path, monkeypatch, caplog):
    """The thread's work is held back here, so that the node must go on without its file."""
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        for _ in range(5):
            await nodes[0].ledger.issue(1, "credit")
        await asyncio.sleep(1)
    with open_file(folders[0]) as file:
        file.execute("UPDATE holdings SET crc = crc + 1")

    def run_late(loop, executor, function):
        future = loop.create_future()
        loop.call_later(12, lambda: future.set_result(function()))
        return future

    monkeypatch.setattr(repairs, "SHORT_BYTES", 0)
    caplog.set_level(logging.INFO)
    async with running(folders[1:]) as others:
        with monkeypatch.context() as patch:
            run_inline = InlineClock.run_in_executor
            patch.setattr(
                InlineClock,
                "run_in_executor",
                lambda loop, executor, function, *more: (
                    run_late if getattr(function, "__name__", "") == "renew" else run_inline
                )(loop, executor, function, *more),
            )
            async with running(folders[:1]) as (node,):
                call = asyncio.create_task(node.ledger.pay(5, "credit", 1))
                await others[0].ledger.issue(1, "credit", to=2)
                decisions = (each.decide("pad", "east") for each in (node, *others))
                await asyncio.gather(*decisions)
                await asyncio.sleep(6)
                assert (read_metric(node, "is_rebuilding"), call.done()) == (1, False)
                assert read_metric(node, "lag", team="") == 6
                await call
                assert (read_metric(node, "is_rebuilding"), read_state(node)["lag"]) == (0, 0)
                await asyncio.sleep(2)
    assert "rebuilding the ledger of the swarm: 0 of 6 slots" in caplog.text
    assert "has caught up" in caplog.text


def list_derived_pages(path):
    """List the root pages of all indices, and of the tables that blocks determine."""
    kept = "'node', 'counts', 'names', 'calls', 'spares'"
    with contextlib.closing(sqlite3.connect(path)) as file:
        query = f"SELECT rootpage FROM sqlite_master WHERE name NOT IN ({kept})"
        return [page for (page,) in file.execute(query)]


@pytest.mark.slow
@pytest.mark.long_cases(seed=range(1, 10))
@pytest.mark.parametrize("seed", range(10))
@simulated
async def test_a_node_repairs_any_bit_of_an_index_or_of_a_derived_page(tmp_path, seed):
    rng = random.Random(seed)
    folders, history = await fill_each_table(tmp_path)
    path = Home(folders[3]).ledger
    intact = path.read_bytes()
    async with running([*folders[:3], folders[4]]):
        for page in list_derived_pages(path):
            start = (page - 1) * 4096
            used = [place for place in range(start, start + 4096) if intact[place]]
            for place in rng.choice(used[:8]), rng.choice(used):  # the page's header, and any byte
                damaged = bytearray(intact)
                damaged[place] ^= 1 << rng.randrange(8)
                path.write_bytes(damaged)
                async with running(folders[3:4]) as (node,):
                    assert await count_credit([node]) == [75], (page, place - start)
                    assert (await node.ledger.lookup("rent")).id == history[1].id
                    assert len(await node.ledger.history()) == len(history)
                with contextlib.closing(sqlite3.connect(path)) as file:
                    assert file.execute("PRAGMA integrity_check").fetchall() == [("ok",)]


@pytest.mark.parametrize("place", range(40))
@pytest.mark.parametrize("flipped", [b"\x00", b"\xff"])
def test_a_damaged_key_passes_neither_a_search_nor_the_scrub(tmp_path, place, flipped):
    path, keys = tmp_path / "a.ledger", [bytes([64 + n]) * 33 for n in range(40)]
    LedgerFile(path).close()
    with contextlib.closing(sqlite3.connect(path)) as file, file:
        rows = [(key, "", compute_checksum([key, ""])) for key in keys]
        file.executemany("INSERT INTO imports VALUES (?, ?, ?)", rows)
    path.write_bytes(path.read_bytes().replace(keys[place], flipped + keys[place][1:]))
    with contextlib.closing(LedgerFile(path)) as file:
        for key in keys:
            with contextlib.suppress(FileError):
                assert file.open_team("").has_imported(key)
        with pytest.raises(FileError, match="`imports` is damaged"):
            list(file.scrub())


@pytest.mark.parametrize("ledger", [True, 2])
@simulated
async def test_no_slot_awaits_a_member_that_has_long_been_dead(tmp_path, ledger):
    folders = make_swarm(tmp_path, ledger=ledger)
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        split(3)
        await asyncio.sleep(12)
        for _ in range(70):  # that includes a roll call
            start = now()
            await nodes[0].ledger.pay(1, "credit", 1)
            assert now() - start < Home(folders[0]).rules.delta
        split()
        await asyncio.sleep(3)
        await nodes[3].ledger.issue(1, "tick", timeout=1)


@pytest.mark.parametrize("starts", [None, 2**32 + 1000])
@simulated
async def test_a_node_reaches_other_teams_whatever_its_count_of_starts_was(tmp_path, starts):
    """None stands for a lost file. The large count comes of a clock in 2106, in release 0.13.0."""
    sender, *relays = make_swarm(tmp_path, 3, ledger=2, teams=list_teams(a=[0], b=[1, 2]))

    async def submit(nonce):
        async with running([sender]) as (node,):
            coin = Output(node.ledger.key, "credit", 1, node.ledger.key, "b/")
            await node.ledger.submit(Transfer([], [coin], nonce=nonce, team="b/"), timeout=10)
            return node.ledger.key

    async with running(relays):
        for nonce in range(3):
            key = await submit(nonce)
        if starts is None:
            restore(sender, None)
        else:
            with open_file(sender) as file:
                row = 0, key, starts
                file.execute("REPLACE INTO node VALUES (?, ?, ?, ?)", [*row, compute_checksum(row)])
        await submit(3)


@simulated
async def test_a_captured_team_that_keeps_a_coin_takes_no_final_answer(tmp_path, caplog):
    folders = make_swarm(tmp_path, 5, ledger=2, teams=list_teams(a=range(4), b=[4]))
    async with running(folders) as (node, *_, liar):
        await node.ledger.issue(100, "credit")
        gift = Output(liar.ledger.key, "dust", 1, node.ledger.key, "b/")
        await liar.ledger.submit(Transfer([], [gift], team="b/"))
        keeper, commits = liar._host.ledger.keeper, Topic(Form.COMMIT, 1)
        state = keeper.replicas["b/"].state
        unsigned = Transfer([], [gift], nonce=1, team="b/").sign(liar.ledger.swarm_id)
        block = make_block(state.tip, [0] * state.tip.size, [unsigned], marks=1, version=2)
        vote = sign_item(Home(folders[4]).signer, state.slot, commits, block.digest)
        signed = {vote.author: vote.signature}
        keeper.add_certificate(SlotCertificate.assemble(state.slot, commits, block, signed))
        await asyncio.sleep(5)
    caplog.clear()
    async with running(folders[1:4]), Node(folders[0]) as node:
        await asyncio.sleep(3)
        assert read_state(node, "b/")["halted"]
        with pytest.raises(Refused, match=Cause.NO_FUNDS):
            await node.ledger.pay(500, "credit", 1, timeout=20)
        assert await node.ledger.lookup("unused") is None
        assert "stopped it" in (await node.ledger.balance()).warnings[0]
    assert "rebuilds" not in caplog.text


@simulated
async def test_the_alarm_of_a_waiting_payment_outlasts_its_timeout(tmp_path):
    async with running(make_swarm(tmp_path, ledger=2)) as (node, *_):
        split(0)
        with pytest.raises(MayStillCommit):
            await node.ledger.issue(1, "credit", id="late", timeout=1)
        await asyncio.sleep(4)
        assert read_metric(node, "oldest_wait_seconds") == pytest.approx(5)
        split()
        await node.ledger.issue(1, "credit", id="late")
        assert read_metric(node, "oldest_wait_seconds") == 0


@simulated
async def test_a_team_that_withholds_the_block_of_a_receipt_blocks_no_payment(tmp_path):
    """The payer is in no team, so it could pay in either."""
    folders = make_swarm(tmp_path, 3, ledger=2, teams=list_teams(a=[0], b=[1]))
    async with running(folders) as (liar, bank, payer):
        await liar.ledger.issue(1, "tick")
        await bank.ledger.issue(100, "credit", to=2)
        await asyncio.sleep(2)
        split(0)
        await liar.ledger.issue(1, "tick")
        gift = Output(liar.ledger.key, "dust", 1, payer.ledger.key, "a/")
        await payer.ledger.deposit(await liar.ledger.submit(Transfer([], [gift], team="a/")))
    split()
    async with running(folders[1:]) as (bank, payer):
        await payer.ledger.pay(1, "credit", 1, issuer=1, timeout=30)
