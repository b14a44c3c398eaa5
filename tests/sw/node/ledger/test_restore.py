"""Lost ids are found again: a restored node repeats its calls, and pays none twice."""

import asyncio
import shutil

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import count_credit, make_swarm, running
from tests.sw.node.ledger.test_calls import expect_refusal
from tests.sw.node.ledger.test_teams import list_teams, make_teams
from tests.sw.node.swarms import simulated, split
from tmesh import Client, InvalidInput, Node, merge
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import SWARM, Home
from tmesh.node.storage.journal import write_whole
from tmesh.payments import Cause, MayStillCommit, Output, Transfer


def restore(folder, backup):
    """Do the manual's steps. Without a `backup`, the file is lost."""
    path = Home(folder).ledger
    for file in folder.glob(f"{path.name}*"):
        file.unlink()
    if backup is not None:
        shutil.copy(backup, path)


def blank_journal(path):
    """Put a journal back to its first state, as an old copy of the folder would."""
    write_whole(path, [])


def make_calls(ledger):
    """Start a hundred calls with fixed ids: 20 issues, and 80 payments."""
    issues = (ledger.issue(2, "credit", to=2, id=f"gift {n}") for n in range(20))
    payments = (ledger.pay(3, "credit", 1, id=f"rent {n}") for n in range(80))
    return asyncio.gather(*issues, *payments)


@pytest.mark.parametrize("ledger", [True, 2])
@pytest.mark.parametrize("source", ["backup", "nothing", "a neighbour's backup"])
@simulated
async def test_a_restored_node_repeats_a_hundred_ids_and_pays_none(tmp_path, ledger, source):
    folders, backup = make_swarm(tmp_path, ledger=ledger), tmp_path / "backup"
    async with running(folders[1:]) as others:
        async with running(folders[:1]) as (node,):
            await node.ledger.issue(1000, "credit")
            await others[2].ledger.issue(1, "tick", id="rent 1")
            await (node if source == "backup" else others[2]).ledger.backup(backup)
            receipts = await make_calls(node.ledger)
            history = await node.ledger.history(limit=200)
        restore(folders[0], None if source == "nothing" else backup)
        async with Node(folders[0]) as node:  # the calls come before any neighbour is heard
            again = await make_calls(node.ledger)
            assert [each.id for each in again] == [each.id for each in receipts]
            await expect_refusal(node.ledger.pay(4, "credit", 1, id="rent 5"), Cause.ID_REUSED)
            assert await node.ledger.history(limit=200) == history
            await node.ledger.pay(10, "credit", 3, id="new")
            assert await count_credit([node, *others]) == [750, 240, 40, 10]


@pytest.mark.usefixtures("short_journals")
@simulated
async def test_a_restored_node_signs_nothing_while_it_hears_nobody(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders[1:]) as others:
        async with running(folders[:1]) as (node,):
            await node.ledger.issue(5, "credit", to=1, id="gift")
        restore(folders[0], None)
        split(0)
        async with Node(folders[0]) as node:
            with pytest.raises(MayStillCommit):
                await node.ledger.issue(5, "credit", to=1, id="gift", timeout=10)
            with pytest.raises(MayStillCommit, match="not caught up"):
                await node.ledger.lookup("gift")
            split()
            await asyncio.sleep(5)
            assert (await node.ledger.lookup("gift")).height == 1
            assert await count_credit(others[:1]) == [5]


@simulated
async def test_a_copied_nonce_does_not_pass_for_a_payment(tmp_path):
    """The nonce is public once a refused transfer was listed."""

    async def doubt_rent(transfer, spent):
        return float(is_trusting or transfer.memo != "rent")

    is_trusting = False
    async with running(make_swarm(tmp_path, ledger=2), doubt_rent) as nodes:
        payer, liar = nodes[0].ledger, nodes[3].ledger
        await payer.issue(100, "credit")
        verdicts = liar.watch()
        await expect_refusal(payer.pay(30, "credit", 1, memo="rent", id="a"), Cause.DISBELIEVED)
        nonce = (await anext(v async for v in verdicts if v.cause)).transfer.nonce
        await liar.submit(Transfer([], [Output(liar.key, "dust", 1, payer.key)], nonce=nonce))
        await asyncio.sleep(1)
        assert await payer.lookup("a") is None
        is_trusting = True
        assert (await payer.pay(30, "credit", 1, memo="rent", id="a")).transfer.nonce == nonce
        assert await count_credit(nodes) == [70, 30, 0, 0]


@simulated
async def test_a_backup_is_one_private_file_that_the_merge_reads(tmp_path):
    (folder,), backup = make_swarm(tmp_path, 1), tmp_path / "backups" / "monday"
    async with running([folder]) as (node,):
        receipts = [await node.ledger.issue(1, "credit") for _ in range(5)]
        await node.ledger.backup(backup)
        with pytest.raises(InvalidInput, match="lies in a node's folder"):
            await node.ledger.backup(Home(folder).ledger)
    assert merge(backup, folder / SWARM).sound == {receipt.id for receipt in receipts}
    assert list(backup.parent.iterdir()) == [backup]
    assert backup.stat().st_mode & 0o077 == 0


@simulated
async def test_a_cursor_is_refused_where_a_restore_has_changed_the_history(tmp_path):
    (folder,), backup = make_swarm(tmp_path, 1), tmp_path / "backup"
    async with running([folder]) as (node,):
        await node.ledger.issue(1, "credit")
        await node.ledger.backup(backup)
        await node.ledger.issue(2, "credit")
        await asyncio.sleep(2)
        kept, lost = (row.cursor for row in await node.ledger.history())
    restore(folder, backup)
    blank_journal(Home(folder).journal)
    async with running([folder]) as (node,):
        for _ in ("too short", "as long, but with another commit"):
            with pytest.raises(InvalidInput, match="does not fit"):
                await node.ledger.history(lost)
            with pytest.raises(InvalidInput, match="does not fit"):
                await anext(node.ledger.watch(lost))
            await node.ledger.issue(3, "credit")
        assert [row.amount for row in await node.ledger.history(kept)] == [3, 3]


@pytest.mark.parametrize("follow", ["all", "own"])
@simulated
async def test_a_node_finds_its_ids_and_coins_in_a_team_that_it_has_left(tmp_path, follow):
    folders = make_teams(tmp_path, follow, a=(0, 1), b=(1, 2))
    async with running(folders) as nodes:
        minted = await nodes[0].ledger.issue(5, "credit", id="mint")
        await change_members(
            nodes, folders, SectionRules(ledger=True, teams=list_teams(a=[1], b=range(3)))
        )
    async with running(folders[1:]):
        async with running(folders[:1]):
            await asyncio.sleep(3)
        restore(folders[0], None)
        async with Node(folders[0]) as node:
            assert (await node.ledger.issue(5, "credit", id="mint")).id == minted.id
            await node.ledger.pay(5, "credit", 2)


@simulated
async def test_a_team_of_one_fetches_its_lost_blocks_from_a_follower(tmp_path):
    folders = make_teams(tmp_path, "all", a=[0], b=[1])
    async with running(folders[1:]):
        async with running(folders[:1]) as (node,):
            await node.ledger.issue(1, "tick")
            minted = await node.ledger.issue(5, "credit", id="mint")
            await asyncio.sleep(2)
        restore(folders[0], None)
        async with Node(folders[0]) as node:
            assert (await node.ledger.issue(5, "credit", id="mint")).id == minted.id
    assert not merge(folders).captured


@simulated
async def test_a_restored_node_does_not_book_the_way_of_its_own_coin_as_a_payment(tmp_path):
    folders = make_teams(tmp_path, "own", a=[0], b=range(1, 5))
    async with running(folders[:4]) as others:
        async with running(folders[4:]) as (node,):
            coin = Output(others[0].ledger.key, "credit", 5, node.ledger.key, "a/")
            await node.ledger.deposit(
                await others[0].ledger.submit(Transfer([], [coin], team="a/"))
            )
            await node.ledger.pay(2, "credit", 1, issuer=0)
        restore(folders[4], None)
        async with running(folders[4:]) as (node,):
            await asyncio.sleep(5)
            rows = await node.ledger.history()
            assert sorted((row.direction, row.amount) for row in rows) == [("in", 5), ("out", 2)]


@pytest.mark.parametrize("earlier", ["a plain copy", "only its log", "a link to a plain copy"])
@simulated
async def test_a_backup_over_an_earlier_copy_reads_back_whole(tmp_path, earlier):
    (folder,), copies = make_swarm(tmp_path, 1), tmp_path / "copies"
    copies.mkdir()
    async with running([folder]) as (node,):
        receipts = [await node.ledger.issue(1, "credit")]
        for path in folder.glob("*.ledger*"):
            shutil.copy(path, copies)
        receipts += [await node.ledger.issue(1, "credit") for _ in range(9)]
    backup = copies / Home(folder).ledger.name
    if earlier == "only its log":
        backup.unlink()
    elif earlier == "a link to a plain copy":
        (tmp_path / "link").symlink_to(backup)
    Client(folder).ledger.backup(tmp_path / "link" if "link" in earlier else backup)
    assert merge(backup, folder / SWARM).sound == {receipt.id for receipt in receipts}


@simulated
async def test_rare_payments_leave_the_ledgers_file_alone_and_survive_a_kill(tmp_path):
    (folder,), receipts = make_swarm(tmp_path, 1, ledger=2), []
    async with running([folder]) as (node,):
        size = node.status()["ledger"]["file_bytes"]
        for _ in range(4):
            receipts.append(await node.ledger.issue(1, "credit"))
            await asyncio.sleep(65)
        assert node.status()["ledger"]["file_bytes"] == size
        shutil.copytree(folder, tmp_path / "killed", ignore=shutil.ignore_patterns("*.sock"))
    async with Node(tmp_path / "killed") as node:
        assert [row.id for row in await node.ledger.history()] == [each.id for each in receipts]
