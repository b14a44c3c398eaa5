"""A node repairs a damaged ledger file or names it, and never blames its team."""

import asyncio
import contextlib
import shutil
import sqlite3

import pytest

from tests.sw.node.handover.test_handover import certify_offline
from tests.sw.node.ledger.books import count_credit, make_swarm, read_state, running, store_name
from tests.sw.node.ledger.test_teams import make_teams
from tests.sw.node.swarms import simulated, split
from tests.sw.payments.bench import SECOND_GENESIS, Bench, certify, credit, make_block
from tmesh import Node, TMeshError, merge
from tmesh.node.home import SEALS, Home
from tmesh.node.storage import checked_tables, ledger_schema
from tmesh.node.storage.ledger_file import LedgerFile
from tmesh.payments import MayStillCommit, Refused, Transfer
from tmesh.payments.replica import Replica
from tmesh.support.errors import FileError

#: A journal that still has a damaged block or call would replace it.
pytestmark = pytest.mark.usefixtures("short_journals")

#: No block can replace these tables.
KEPT = ["node", "counts", "names", "calls"]
DERIVED = [
    "history",
    "holdings",
    "wallet",
    "signed",
    "logs",
    "slots",
    "outputs",
    "imports",
    "commits",
    "items",
]


@contextlib.contextmanager
def open_file(folder):
    with contextlib.closing(sqlite3.connect(Home(folder).ledger)) as file, file:
        yield file


def flip_bit(folder, table, column, row=-1):
    """Flip one bit of a field. Return False if the table has no such column."""
    with open_file(folder) as file:
        rows = file.execute(f"SELECT * FROM {table}")
        names = [description[0] for description in rows.description]
        if column >= len(names):
            return False
        fields = rows.fetchall()[row]
        match fields[column]:
            case int(number):
                flipped = number ^ 64
            case str(text) if text:
                flipped = chr(ord(text[0]) ^ 1) + text[1:]
            case bytes(data) if data:
                flipped = data[:-1] + bytes([data[-1] ^ 64])
            case _:  # the bit lies in the field's type
                flipped = 0
        same = " AND ".join(f"{name} IS ?" for name in names)
        update = f"UPDATE {table} SET {names[column]} = ? WHERE {same}"
        assert file.execute(update, [flipped, *fields]).rowcount == 1
    return True


async def fill_each_table(place):
    """Let agent 3 get coins from another team, and spend some. Return the folders and its rows.

    Its file has the name `credit`, as release 0.14.0 stored it.
    """
    folders = make_teams(place, "all", a=range(4), b=[4])
    async with running(folders) as nodes:
        await nodes[4].ledger.issue(100, "credit", to=3)
        await asyncio.sleep(1)
        store_name(nodes[3], "credit", nodes[4].ledger.key)
        await nodes[3].ledger.pay(30, "credit", 0, id="rent")
        await nodes[0].ledger.pay(5, "credit", 3, issuer=4, memo="refund")
        await asyncio.sleep(1)
        return folders, await nodes[3].ledger.history()


def test_the_tests_know_each_table():
    assert sorted(KEPT + DERIVED) == sorted(table.name for table in ledger_schema.TABLES)


@pytest.mark.slow_cases(table=DERIVED[2:])
@pytest.mark.parametrize("table", DERIVED)
@simulated
async def test_a_node_repairs_each_field_that_its_blocks_determine(tmp_path, caplog, table):
    folders, history = await fill_each_table(tmp_path)
    column, balance = 0, 75
    async with running([*folders[:3], folders[4]]):
        while flip_bit(folders[3], table, column, row=-(column % 2)):
            caplog.clear()
            async with running(folders[3:4]) as (node,):
                assert await count_credit([node]) == [balance]
                assert (await node.ledger.history())[:3] == history
                assert (await node.ledger.pay(30, "credit", 0, id="rent")).id == history[1].id
                await node.ledger.pay(1, "credit", 1)
                assert read_state(node, "a/")["halted"] is None
            assert f".ledger: its table `{table}` is damaged" in caplog.text
            assert "liars" not in caplog.text
            column += 1
            balance -= 1
    assert column >= 3
    history = merge(folders[3])
    assert (len(history.sound), history.ignored) == (3 + column, 0)


@pytest.mark.parametrize("table", KEPT)
@simulated
async def test_a_node_names_its_file_for_each_field_that_no_block_determines(tmp_path, table):
    folders, _ = await fill_each_table(tmp_path)
    path, column = Home(folders[3]).ledger, 0
    intact = path.read_bytes()
    while flip_bit(folders[3], table, column):
        with pytest.raises(FileError, match=rf"{path.name}: its table `{table}` is damaged"):
            async with Node(folders[3]):
                pass
        path.write_bytes(intact)
        column += 1
    assert column >= 3


@pytest.mark.parametrize("table", ["outputs", "wallet", "holdings", "history", "items"])
@simulated
async def test_a_running_node_repairs_a_row_when_it_reads_it(tmp_path, monkeypatch, table):
    """The scrub of a long file may not have come that far."""
    folders, history = await fill_each_table(tmp_path)
    monkeypatch.setattr(LedgerFile, "scrub", lambda file: iter(()))
    with open_file(folders[3]) as file:
        file.execute(f"UPDATE {table} SET crc = crc + 1")
    async with running(folders) as nodes:
        verdicts = nodes[3].ledger.watch()
        first, second = await asyncio.gather(
            nodes[3].ledger.pay(70, "credit", 1), nodes[3].ledger.pay(5, "credit", 2)
        )
        assert await count_credit(nodes) == [25, 70, 5, 0, 0]
        rows = await nodes[3].ledger.history(history[-1].cursor)
        assert {row.id for row in rows} == {first.id, second.id}
        assert (await anext(verdicts)).entry.id in (first.id, second.id)  # and no old one


@simulated
async def test_a_damaged_id_cannot_hide_its_call(tmp_path, monkeypatch):
    folders, _ = await fill_each_table(tmp_path)
    monkeypatch.setattr(LedgerFile, "scrub", lambda file: iter(()))
    monkeypatch.setattr(LedgerFile, "check_pages", lambda file: None)
    flip_bit(folders[3], "calls", 0)
    async with running(folders) as nodes:
        with pytest.raises(MayStillCommit, match="`calls` is damaged"):
            await nodes[3].ledger.pay(30, "credit", 0, id="rent")
        for call in (nodes[3].wait, nodes[3].ledger.balance):
            with pytest.raises(TMeshError, match="`calls` is damaged"):
                await call()


@simulated
async def test_the_scrub_of_a_long_file_goes_on_while_the_node_runs(tmp_path, monkeypatch, caplog):
    folders, _ = await fill_each_table(tmp_path)
    monkeypatch.setattr(checked_tables, "_SCRUBBED_ROWS", 1)
    flip_bit(folders[3], "wallet", 4)  # the owner, so that no query finds the coin
    async with running(folders) as nodes:
        assert "damaged" not in caplog.text
        await asyncio.sleep(20)
        assert sum(coin.output.amount for coin in await nodes[3].ledger.coins()) == 75


@simulated
async def test_a_block_that_spends_a_lost_row_starts_a_rebuild(tmp_path, caplog):
    folders, _ = await fill_each_table(tmp_path)
    with open_file(folders[3]) as file:
        file.execute("DELETE FROM outputs")
    async with running(folders) as nodes:
        await nodes[0].ledger.pay(25, "credit", 3, issuer=4)
        await asyncio.sleep(1)
        assert await count_credit(nodes[3:4]) == [100]
    assert "seems to break a rule" in caplog.text
    assert "liars" not in caplog.text


@simulated
async def test_a_rebuild_keeps_the_blocks_after_a_damaged_one(tmp_path, caplog):
    """The only neighbour has the damaged block, but not the later ones."""
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await asyncio.sleep(1)
    async with running(folders[:3]) as nodes:
        for _ in range(3):
            await nodes[0].ledger.pay(10, "credit", 3)
    flip_bit(folders[0], "items", 4, row=0)
    async with running(folders[:1]) as (node,):
        stale = await node.ledger.balance()
        assert (stale, len(stale.warnings)) == ([], 1)
        assert "it has lost slot 0" in caplog.text
        async with running(folders[3:]) as (lagging,):
            await asyncio.sleep(3)
            assert await count_credit([node, lagging]) == [70, 30]


async def seek_second_value(place):
    """A node loses the block of a payment. A liar and a lagging member then list its rival."""
    folders = make_swarm(place, ledger=2)
    honest, damaged, lagging, liar = folders
    async with running(folders) as nodes:
        (coin,) = (await nodes[3].ledger.issue(100, "credit")).transfer.list_coins()
        await asyncio.sleep(1)
        keys = [node.ledger.key for node in nodes]
    paid, rival = (Transfer([coin.id], [coin.output._replace(owner=key)]) for key in keys[:2])
    shutil.copytree(liar, place / "backup")
    async with running([honest, damaged, liar]) as nodes:
        await nodes[2].ledger.submit(paid)
        await asyncio.sleep(2)
    shutil.rmtree(liar)
    shutil.copytree(place / "backup", liar)
    flip_bit(damaged, "items", 4)
    async with running([damaged, lagging, liar]) as nodes:
        call = asyncio.create_task(nodes[2].ledger.submit(rival))
        await asyncio.sleep(30)
        async with running([honest]):
            (outcome,) = await asyncio.gather(call, return_exceptions=True)
            await asyncio.sleep(3)
    return outcome, merge(folders)


@simulated
async def test_no_second_value_comes_of_a_rebuild(tmp_path):
    outcome, history = await seek_second_value(tmp_path)
    assert isinstance(outcome, Refused)
    assert (len(history.sound), history.captured) == (2, {})


@simulated
async def test_without_its_count_of_slots_the_node_would_help_to_fork(tmp_path, monkeypatch):
    monkeypatch.setattr(Replica, "is_whole", True)
    _, history = await seek_second_value(tmp_path)
    assert len(history.pruned) == 2


@simulated
async def test_no_second_value_since_the_seal_waits_for_the_lost_block(tmp_path):
    folders = make_swarm(tmp_path, ledger=2)
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await asyncio.sleep(1)
    certify_offline(folders, folders, None)
    flip_bit(folders[0], "items", 4)
    async with running(folders[:1]):
        await asyncio.sleep(3)
        assert not list(folders[0].glob(f"{SEALS}/*/*.seal"))
        async with running(folders[1:]):
            await asyncio.sleep(5)
            assert list(folders[0].glob(f"{SEALS}/*/all-0.seal"))


@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE commits SET id = randomblob(32)",
        "UPDATE wallet SET asset = CAST(x'ff' AS TEXT), amount = amount + 1",
        "UPDATE holdings SET amount = CAST(x'ff' AS TEXT)",
    ],
)
@simulated
async def test_a_row_that_no_query_finds_neither_repeats_nor_blocks_a_payment(
    tmp_path, monkeypatch, damage
):
    folders, history = await fill_each_table(tmp_path)
    monkeypatch.setattr(LedgerFile, "scrub", lambda file: iter(()))
    with open_file(folders[3]) as file:
        file.execute(damage)
    async with running(folders) as nodes:
        assert (await nodes[3].ledger.pay(30, "credit", 0, id="rent")).id == history[1].id
        await nodes[3].ledger.pay(75, "credit", 1)
        assert await count_credit(nodes) == [25, 75, 0, 0, 0]


@simulated
async def test_a_lost_output_does_not_make_a_transfer_in_doubt_count_as_failed(
    tmp_path, monkeypatch
):
    folders, _ = await fill_each_table(tmp_path)
    async with running(folders) as nodes:
        split(3)
        with pytest.raises(MayStillCommit):
            await nodes[3].ledger.pay(70, "credit", 1, id="open", timeout=1)
    monkeypatch.setattr(LedgerFile, "scrub", lambda file: iter(()))
    with open_file(folders[3]) as file:
        file.execute("UPDATE outputs SET id = randomblob(33)")
    async with running(folders[3:4]) as (node,):
        with pytest.raises(MayStillCommit, match="no verdict"):
            await node.ledger.lookup("open")


def test_no_second_value_since_a_doubted_slot_stays_closed_during_the_rebuild():
    bench = Bench(SECOND_GENESIS)
    (coin,) = bench.issue_coins(credit(5))
    slot = bench.state.slot
    block = make_block(bench.state.tip, [], [bench.sign([coin], [credit(6)])], marks=1, version=2)
    bench.keeper.add_certificate(certify(bench.roster.genesis, slot, block))
    while bench.keeper.advance(None):
        assert not bench.keeper.admits_slot(slot)
    assert "unbalanced" in bench.replica.halted
