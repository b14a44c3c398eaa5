"""Nodes' folders with a real history, in which a captured team exports one coin twice."""

import asyncio

from tests.sw.node.ledger.books import make_swarm, running
from tmesh.consensus.genesis import Team
from tmesh.node.home import SETTINGS, Home


def make_two_teams(place, follow="all"):
    """Return five folders. Agent 0 is a team alone, so it can capture that team."""
    teams = [Team(prefix="a/", agents=[0]), Team(prefix="b/", agents=[1, 2, 3, 4])]
    folders = make_swarm(place, 5, teams=teams)
    for folder in folders:
        with (folder / SETTINGS).open("a") as settings:
            settings.write(f'follow = "{follow}"\n')
    return folders


async def export_twice(folders, judges=None):
    """Pay one coin to agent 1, who pays agent 2, and then to agent 4. Return the four receipts.

    Agent 4 misses the first export, and all others miss the second.
    """
    judges = judges or [None] * len(folders)
    async with running(folders) as nodes:
        issued = await nodes[0].ledger.issue(100, "credit")
        await asyncio.sleep(1)
    home = Home(folders[0])
    backup = {file: file.read_bytes() for file in (home.ledger, home.journal)}
    async with running(folders[:4], judges[:4]) as nodes:
        first = await nodes[0].ledger.pay(100, "credit", 1)
        await asyncio.sleep(1)
        onward = await nodes[1].ledger.pay(30, "credit", 2, issuer=0)
        await asyncio.sleep(1)
    for file, content in backup.items():
        file.write_bytes(content)
    async with running(folders[::4], judges[::4]) as (liar, _):
        second = await liar.ledger.pay(100, "credit", 4)
        await asyncio.sleep(1)
    return issued, first, onward, second
