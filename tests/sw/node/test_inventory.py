"""A key signs only beside its own journals, and no kill makes a node refuse its own folder."""

import asyncio
import contextlib
import itertools
import os
import shutil
import sqlite3
from unittest import mock

import pytest

from tests.sw.node.handover.test_handover import change_members
from tests.sw.node.ledger.books import make_swarm, running
from tests.sw.node.swarms import make_folders, make_rounds_swarm, read_cards, simulated
from tests.sw.node.test_streams import await_certificate, start_all
from tmesh import Client, InvalidInput, Node, TMeshError
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import CARD, INVENTORY, SECRET, SETTINGS, SWARM, Home
from tmesh.node.members import Swarm
from tmesh.node.storage import records
from tmesh.payments import MayStillCommit, Refused

REMEDY = "could sign twice; replace this member"


def copy_folder(folder, copy):
    """Copy what a kill would leave of a node."""
    return shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*.sock"))


async def start(folder):
    async with Node(folder):
        pass


async def make_used_folder(place):
    """Return the folder of a killed swarm of one, and its last tick. No neighbour can remind it."""
    (folder,) = make_swarm(place, 1, ledger=2)
    async with running([folder]) as nodes:
        await nodes[0].decide("old pad", "east")
        await nodes[0].ledger.issue(100, "credit")
        await change_members(nodes, [folder])
    async with running([folder]) as nodes:
        await nodes[0].decide("pad", "east")
        await nodes[0].ledger.pay(100, "credit", read_cards(make_folders(place, 1))[0].key)
        tick = await await_certificate(start_all(nodes)[0])
        await asyncio.sleep(2)
        return copy_folder(folder, place / "killed"), tick.number


async def check_memory(folder, last_tick):
    """Ask a node to contradict all that it has signed. Return False if it refuses to start."""
    async with contextlib.AsyncExitStack() as stack:
        try:
            node = await stack.enter_async_context(Node(folder))
        except TMeshError:
            return False
        for resource in "old pad", "pad":
            with contextlib.suppress(TimeoutError):
                result = await asyncio.wait_for(node.decide(resource, "west"), 3)
                assert result.value == "east"
        with pytest.raises((Refused, MayStillCommit)):
            await node.ledger.pay(100, "credit", 0, timeout=3)
        with contextlib.suppress(MayStillCommit):
            assert (await node.ledger.issue(1, "gold", timeout=3)).height > 2
        assert (await await_certificate(start_all([node])[0])).number > last_tick
        return True


@pytest.mark.slow
@pytest.mark.long_cases(count=[2])
@pytest.mark.parametrize("count", [1, 2])
def test_a_node_that_lost_any_files_refuses_or_signs_nothing_twice(tmp_path, monkeypatch, count):
    monkeypatch.setattr(records, "WASTE", 0)
    used, outcomes = [], {}

    @simulated
    async def prepare():
        used.extend(await make_used_folder(tmp_path))

    @simulated
    async def lose(names):
        copy = copy_folder(used[0], tmp_path / "copy")
        for name in names:
            (copy / name).unlink()
        outcomes[names] = await check_memory(copy, used[1])
        shutil.rmtree(copy)

    prepare()
    files = sorted(path.relative_to(used[0]) for path in used[0].rglob("*") if path.is_file())
    for names in itertools.combinations(files, count):
        lose(names=names)
    for names, has_started in outcomes.items():
        kinds = {name.suffix if len(name.stem) == 16 else name.name for name in names}
        if kinds.isdisjoint({".journal", ".certificates", "ticks.log", SECRET, SETTINGS, SWARM}):
            assert has_started, names
    assert not all(outcomes.values())


@pytest.mark.parametrize("disk", ["blank", "made by init", "of another member"])
@simulated
async def test_a_key_on_another_disk_neither_starts_nor_restores(tmp_path, disk):
    folders, backup = make_swarm(tmp_path, 2, ledger=2), tmp_path / "backup"
    async with running(folders) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await nodes[0].ledger.backup(backup)
    new = {"blank": tmp_path / "blank", "of another member": folders[1]}.get(disk)
    new = new or make_folders(tmp_path, 1)[0]
    new.mkdir(exist_ok=True)
    for name in SECRET, CARD, SETTINGS, SWARM:
        shutil.copy(folders[0] / name, new)
    for _ in "a refusal must leave no trace that passes", "for an earlier start":
        with pytest.raises(InvalidInput, match=REMEDY):
            Client(new).ledger.restore(backup)
        with pytest.raises(InvalidInput, match=REMEDY):
            await start(new)
    assert len(Client(new).ledger.sweep(1, ledger=backup)) == 1


@simulated
async def test_an_emptied_archive_counts_as_lost(tmp_path):
    (folder,) = make_swarm(tmp_path, 1)
    await start(folder)
    Home(folder).archive.write_bytes(b"")
    with pytest.raises(InvalidInput, match=rf"\.certificates: .*{REMEDY}"):
        await start(folder)


@simulated
async def test_a_key_joins_a_second_swarm_and_keeps_needing_the_files_of_the_first(tmp_path):
    (folder,) = make_swarm(tmp_path, 1)
    first, journal = Home(folder).swarm, Home(folder).journal
    await start(folder)
    journal.unlink()
    Swarm.of(read_cards([folder]), rules=SectionRules(window=1)).save(folder / SWARM)
    await start(folder)
    first.save(folder / SWARM)
    with pytest.raises(InvalidInput, match=REMEDY):
        await start(folder)


@pytest.mark.parametrize("make", [make_swarm, make_rounds_swarm])
@simulated
async def test_an_older_folder_that_has_never_started_is_refused(tmp_path, make):
    (folder,) = make(tmp_path, 1)
    (folder / INVENTORY).unlink()
    for _ in range(2):
        with pytest.raises(InvalidInput, match=f"no journal of this swarm, .*{REMEDY}"):
            await start(folder)


@simulated
async def test_the_seals_of_an_older_folder_show_that_it_has_lost_a_journal(tmp_path):
    folder, _ = await make_used_folder(tmp_path)
    for path in folder / INVENTORY, Home(folder).journal, *folder.glob("*.lock"):
        path.unlink()
    with pytest.raises(InvalidInput, match=rf"\.journal: .*{REMEDY}"):
        await start(folder)


@contextlib.contextmanager
def record_kills(folders, place):
    """Yield a list that gets a copy of each state of the `folders`, before and after each write."""
    copies, seen = [], set()
    is_copying = False

    def take_copies():
        nonlocal is_copying
        is_copying = True
        for folder in filter(os.path.exists, folders):
            files = (path for path in folder.rglob("*") if path.is_file())
            if (state := frozenset((path, path.stat().st_size) for path in files)) not in seen:
                seen.add(state)
                copies.append(copy_folder(folder, place / str(len(copies))))
        is_copying = False

    def watch(write):
        def watched(*arguments, **options):
            if is_copying:
                return write(*arguments, **options)
            take_copies()
            result = write(*arguments, **options)
            take_copies()
            return result

        return watched

    calls = [(os, name) for name in ("open", "pwrite", "fsync", "rename", "replace")]
    with contextlib.ExitStack() as stack:
        for module, name in *calls, (sqlite3, "connect"):
            stack.enter_context(mock.patch.object(module, name, watch(getattr(module, name))))
        yield copies


@simulated
async def test_a_killed_init_leaves_a_whole_node_or_can_be_repeated(tmp_path):
    address = Home(make_folders(tmp_path, 1)[0]).settings.listen
    with record_kills([tmp_path / "robot"], tmp_path / "kills") as copies:
        Home.create(tmp_path / "robot", address)
    assert len(copies) > 6
    for copy in copies:
        if not (copy / SECRET).exists():
            Home.create(copy, address)
        Swarm.of(read_cards([copy])).save(copy / SWARM)
        await start(copy)


@pytest.mark.slow
@pytest.mark.parametrize("make", [make_swarm, make_rounds_swarm])
@simulated
async def test_a_node_that_is_killed_in_its_first_start_decides_afterwards(tmp_path, make):
    folders = make(tmp_path, 1)
    with record_kills(folders, tmp_path / "kills") as copies:
        await start(folders[0])
    assert len(copies) > 12
    for copy in copies:
        async with Node(copy) as node:
            assert (await node.decide("pad", "east")).value == "east"


@pytest.mark.slow
@pytest.mark.parametrize("is_older", [False, True])
@simulated
async def test_no_kill_in_a_replacement_locks_a_member_or_the_newcomer_out(tmp_path, is_older):
    old, backup = make_swarm(tmp_path, ledger=2), tmp_path / "backup"
    new = [*old[:3], *make_folders(tmp_path, 1)]
    async with running(old) as nodes:
        await nodes[0].ledger.issue(100, "credit")
        await nodes[0].ledger.backup(backup)
    if is_older:
        (old[0] / INVENTORY).unlink()
    with record_kills([new[0], new[3]], tmp_path / "kills") as copies:
        async with running(old[:3]) as nodes:
            await change_members(nodes, new)
        Client(new[3]).ledger.restore(backup)
        async with running(new) as nodes:
            await nodes[0].ledger.pay(1, "credit", 3)
    assert len(copies) > 40
    for copy in copies:
        if not (copy / SWARM).exists():
            shutil.copy(new[0] / SWARM, copy)
        await start(copy)
