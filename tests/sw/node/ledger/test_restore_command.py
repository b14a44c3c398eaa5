"""`tmesh ledger restore` verifies a backup, loses nothing, and trusts no row."""

import asyncio
import contextlib
import shutil
import sqlite3

import pytest

from tests.sw.node.handover.test_handover import certify_offline
from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running
from tests.sw.node.ledger.test_damage import flip_bit
from tests.sw.node.ledger.test_restore import blank_journal, restore
from tests.sw.node.swarms import make_folders, read_cards, simulated
from tmesh import Client, InvalidInput, Node, merge
from tmesh.cli import main
from tmesh.consensus.wire import Signer
from tmesh.node.home import SWARM, Home
from tmesh.node.ledger.service import LedgerService
from tmesh.node.storage.checked_tables import compute_checksum
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import MayStillCommit
from tmesh.support.errors import FileError

pytestmark = pytest.mark.usefixtures("short_journals")


async def pay_after_a_backup(place, count=4):
    """Agent 0 issues 100, makes a backup, and then pays 30 to the last agent."""
    folders, backup = make_swarm(place, count, ledger=2), place / "backup"
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await nodes[0].ledger.backup(backup)
        receipt = await nodes[0].ledger.pay(30, "credit", count - 1, id="rent")
        await asyncio.sleep(1)
    return folders, backup, receipt


@simulated
async def test_a_restore_keeps_the_newer_blocks_and_calls_of_the_old_file(tmp_path):
    (folder,), backup, receipt = await pay_after_a_backup(tmp_path, 1)
    flip_bit(folder, "items", 4, row=0)
    flip_bit(folder, "counts", 1)
    assert Client(folder).ledger.restore(backup) == {"": 2}
    async with running([folder]) as (node,):
        assert (await node.ledger.lookup("rent")).id == receipt.id
        assert node._host.ledger.file.find_call("rent").entry.id == receipt.id
    assert not list(folder.glob(".tmesh*"))


@simulated
async def test_a_node_never_goes_on_without_the_blocks_that_it_has_finished(tmp_path, caplog):
    (folder,), backup, _ = await pay_after_a_backup(tmp_path, 1)
    restore(folder, None)
    assert Client(folder).ledger.restore(backup) == {"": 1}
    assert "lacks 1 finished slots" in caplog.text
    async with running([folder]) as (node,):
        assert "signs nothing until it is back at 2 slots" in caplog.text
        assert read_state(node)["lag"] == 1
        with pytest.raises(MayStillCommit):
            await node.ledger.issue(1, "credit", timeout=10)
    assert main(["ledger", "restore", str(folder), str(backup), "--force"]) == 2


@simulated
async def test_three_restored_nodes_wait_for_the_member_that_has_the_later_blocks(tmp_path):
    folders, backup, rent = await pay_after_a_backup(tmp_path)
    for folder in folders[:3]:
        restore(folder, None)
        Client(folder).ledger.restore(backup)
    async with running(folders[:3]) as nodes:
        with pytest.raises(MayStillCommit):
            await nodes[0].ledger.pay(100, "credit", 1, timeout=10)
        async with running(folders[3:]) as returned:
            assert (await nodes[0].ledger.pay(70, "credit", 2)).height == rent.height + 1
            assert await count_credit(nodes + returned) == [0, 0, 70, 30]
            assert not any(read_state(node)["halted"] for node in nodes + returned)


@simulated
async def test_the_count_of_finished_slots_outlasts_changes_of_members(tmp_path):
    folders, backup, _ = await pay_after_a_backup(tmp_path)
    certify_offline(folders, folders, None)
    restore(folders[0], backup)
    for _ in "the first start carries the count over", "the second finds it":
        async with running(folders[:1]) as (node,):
            assert read_state(node)["lag"] == 1
        restore(folders[0], backup)
        blank_journal(Home(folders[0]).find_journal(Home(folders[0]).swarm.geneses[0]))
    assert not list(folders[0].glob("seals/*/*.seal"))


@simulated
async def test_a_backup_has_the_batch_that_only_the_journal_holds(tmp_path):
    (folder,), backup = make_swarm(tmp_path, 1, ledger=2), tmp_path / "backup"
    async with running([folder]) as (node,):
        receipts = [await node.ledger.issue(1, "credit", id=str(n)) for n in range(5)]
        shutil.copytree(folder, tmp_path / "killed", ignore=shutil.ignore_patterns("*.sock"))
    with contextlib.closing(sqlite3.connect(Home(tmp_path / "killed").ledger)) as file:
        assert file.execute("SELECT count(*) FROM items").fetchone() == (0,)
    ledger = Client(tmp_path / "killed").ledger
    ledger.backup(backup)
    for source in backup, tmp_path / "killed":
        assert merge(source, folder / SWARM).sound == {receipt.id for receipt in receipts}
    assert len(ledger.sweep(Signer.generate(0).public)) == 5


@simulated
async def test_a_backup_with_false_rows_misleads_a_newcomer_in_nothing(
    tmp_path, monkeypatch, caplog
):
    folders, _, receipt = await pay_after_a_backup(tmp_path)
    (new,), backup = make_folders(tmp_path, 1), tmp_path / "false"
    Client(folders[0]).ledger.backup(backup)
    shutil.copy(folders[0] / SWARM, new / SWARM)
    key, bank = (bytes.fromhex(card.key) for card in read_cards([new, folders[0]]))
    coin = bytes(33), bank, "credit", 999, key, ""
    forged = {
        "node": (0, key, 2**32 - 2),
        "counts": ("", 10**9, 10**9),
        "names": ("credit", key),
        "outputs": coin,
        "wallet": coin,
        "holdings": ("credit", bank, "", "999"),
    }
    with contextlib.closing(sqlite3.connect(backup)) as file, file:
        for table, row in forged.items():
            marks = ", ".join("?" * (len(row) + 1))
            file.execute(f"REPLACE INTO {table} VALUES ({marks})", [*row, compute_checksum(row)])
        ((block,),) = file.execute("SELECT bytes FROM items WHERE position = 1")
        false_block = block.replace((30).to_bytes(8), (31).to_bytes(8))
        file.execute("UPDATE items SET bytes = ? WHERE position = 1", [false_block])
        file.execute("INSERT INTO spares (bytes) VALUES (?)", [block])
    assert Client(new).ledger.restore(backup) == {"": 2}
    assert "1 of its blocks or receipts are damaged, false" in caplog.text
    certify_offline(folders, [*folders, new], None)
    shutil.copy(folders[0] / SWARM, new / SWARM)
    monkeypatch.setattr(LedgerService, "_work_ahead", lambda service: None)
    async with Node(new) as node:
        assert (read_state(node)["height"], read_state(node)["lag"]) == (2, 0)
    async with running([*folders[:3], new]) as nodes:
        ledger = nodes[3].ledger
        assert (await ledger.balance(), await ledger.lookup("rent")) == ([], None)
        await nodes[0].ledger.pay(5, "credit", key, timeout=30)
        assert nodes[3]._host.ledger.file.find_stored_issuer("credit") is None
        await ledger.pay(2, "credit", 1, issuer=0, timeout=30)
        assert await count_credit(nodes) == [65, 2, 0, 3]
        assert ledger.receipt(receipt.id) is not None


@simulated
async def test_a_refused_restore_leaves_the_folder_as_it_was(tmp_path):
    (folder,), backup, _ = await pay_after_a_backup(tmp_path / "own", 1)
    _, foreign, _ = await pay_after_a_backup(tmp_path / "other", 1)
    ledger, before = Client(folder).ledger, Home(folder).ledger.read_bytes()
    with pytest.raises(InvalidInput, match="of another swarm"):
        ledger.restore(foreign)
    with pytest.raises(FileError, match="holds no ledger"):
        ledger.restore(folder / SWARM)
    with pytest.raises(FileError, match="No such file"):
        ledger.restore(tmp_path / "nothing")
    assert Home(folder).ledger.read_bytes() == before
    async with Node(folder):
        with pytest.raises(FileError, match="a node runs here"):
            ledger.restore(backup)


@simulated
async def test_a_waiting_transfer_is_withdrawn_once_its_id_turns_out_to_be_paid(tmp_path):
    """The journal is old too, and the only neighbour lags, so the node signs a second transfer."""
    folders, backup = make_swarm(tmp_path, ledger=2), tmp_path / "backup"
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(40, "credit")
        await asyncio.sleep(1)
        await nodes[0].ledger.backup(backup)
    async with running(folders[:3]) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        first = await nodes[0].ledger.pay(30, "credit", 2, id="rent")
        await asyncio.sleep(1)
    restore(folders[0], backup)
    blank_journal(Home(folders[0]).journal)
    async with running([folders[0], folders[3]]) as (payer, _):
        call = asyncio.create_task(payer.ledger.pay(30, "credit", 2, id="rent"))
        await asyncio.sleep(5)
        assert read_state(payer)["queue"] == 1
        async with running(folders[1:3]) as (_, payee):
            assert (await call).id == first.id
            await asyncio.sleep(2)
            assert await count_credit([payer, payee]) == [110, 30]


@simulated
async def test_a_backup_cannot_file_a_paid_transfer_under_another_id(tmp_path):
    folders, backup, rent = await pay_after_a_backup(tmp_path)
    with contextlib.closing(LedgerFile(Home(folders[0]).ledger, read_only=True)) as file:
        call = file.find_call("rent")
    with contextlib.closing(LedgerFile(backup)) as file:
        file.write_call("next rent", call)
        file.detach_log()
    Client(folders[0]).ledger.restore(backup)
    async with running(folders) as nodes:
        assert (await nodes[0].ledger.pay(30, "credit", 3, id="next rent")).id != rent.id
        assert await count_credit(nodes) == [40, 0, 0, 60]


@simulated
async def test_an_old_file_that_cannot_be_opened_stays(tmp_path, caplog):
    (folder,), backup, _ = await pay_after_a_backup(tmp_path, 1)
    path = Home(folder).ledger
    path.write_bytes(damaged := b"s" + path.read_bytes()[1:])
    with pytest.raises(FileError, match="`tmesh ledger restore` replaces it"):
        await Node(folder).__aenter__()
    Client(folder).ledger.restore(backup)
    assert [file.read_bytes() for file in folder.glob("*.ledger-old-1")] == [damaged]
    assert "it stays as" in caplog.text


@simulated
async def test_the_old_files_count_stays_if_the_journal_is_old(tmp_path):
    (folder,), backup, _ = await pay_after_a_backup(tmp_path, 1)
    blank_journal(Home(folder).journal)
    flip_bit(folder, "items", 4)
    assert Client(folder).ledger.restore(backup) == {"": 1}
    async with running([folder]) as (node,):
        with pytest.raises(MayStillCommit):
            await node.ledger.issue(1, "credit", timeout=10)
