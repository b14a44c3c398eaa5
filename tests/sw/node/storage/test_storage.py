"""A node verifies what it reads from its disk, and outlasts other programs' locks."""

import asyncio
import contextlib
import sqlite3

import pytest

from tests.sw.node.swarms import EAST, WEST, decide_all, make_swarm, running, simulated
from tmesh.node.home import BELIEFS, Home
from tmesh.node.storage import beliefs


def flip_bit(data, place):
    return data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :]


#: Each changes the key and the bytes of a stored certificate.
DAMAGES = {
    "outcome": lambda key, data: (key, flip_bit(data, data.index(b"west") + 9)),
    "resource": lambda key, data: (key, flip_bit(data, data.index(b"pad"))),
    "signature": lambda key, data: (key, flip_bit(data, len(data) - 40)),
    "key": lambda key, data: (flip_bit(key, 0), data),
}


@pytest.mark.parametrize("damage", DAMAGES)
@simulated
async def test_a_flipped_bit_changes_no_result(tmp_path, damage):
    folders = make_swarm(tmp_path)
    async with running(folders) as nodes:
        await decide_all(nodes, "pad", EAST)
    with contextlib.closing(sqlite3.connect(Home(folders[0]).archive)) as file, file:
        (row,) = file.execute("SELECT * FROM certificates")
        file.execute("UPDATE certificates SET decision = ?, bytes = ?", DAMAGES[damage](*row))
    async with running(folders[:1]) as (node,):
        call = asyncio.create_task(node.decide("pad", WEST))
        await asyncio.sleep(3)
        assert node.status()["open"] == []
        async with running(folders[1:2]):
            assert (await call).label == "east"
    async with running(folders[:1]) as (node,):
        Home(folders[0]).swarm.verify(await node.decide("pad", WEST))


@simulated
async def test_a_locked_archive_is_written_later(tmp_path):
    (folder,) = make_swarm(tmp_path, 1)
    async with running([folder]) as (node,):
        with contextlib.closing(sqlite3.connect(Home(folder).archive)) as other:
            other.execute("BEGIN EXCLUSIVE")
            await node.decide("pad", EAST)
            await asyncio.sleep(9)
            assert (await node.decide("dock", WEST)).label == "west"
            other.rollback()
            await asyncio.sleep(2)
            assert other.execute("SELECT count(*) FROM certificates").fetchone() == (2,)


@simulated
async def test_the_file_of_beliefs_does_not_grow_with_their_changes(tmp_path, monkeypatch):
    monkeypatch.setattr(beliefs, "WASTE", 4)
    folders = make_swarm(tmp_path, 2)
    async with running(folders) as nodes:
        nodes[1].believe("dock", "kept")
        for count in range(100):
            nodes[1].believe("pad", str(count))
    assert (folders[1] / BELIEFS).stat().st_size < 2000
    async with running(folders) as nodes:
        assert [(await nodes[0].decide(name, None)).label for name in ("dock", "pad")] == [
            "kept",
            "99",
        ]
