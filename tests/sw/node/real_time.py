"""Swarms of real nodes in one process, on loopback sockets, for `run_patiently`."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

from tests.waiting import PATIENCE
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import CARD, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.node import Node


def make_swarm(folder: Path, nodes: int = 4, *, rules: SectionRules) -> list[Path]:
    """Folders of a new swarm, by agent."""
    with contextlib.ExitStack() as stack:
        taken = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(nodes)]
        for one in taken:
            one.bind(("127.0.0.1", 0))
        ports = [one.getsockname()[1] for one in taken]
    homes = [Home.create(folder / str(port), f"127.0.0.1:{port}") for port in ports]
    made = Swarm.of([Member.load(home.folder / CARD) for home in homes], rules=rules)
    for home in homes:
        (home.folder / SWARM).write_text(made.model_dump_json())
    return [home.folder for home in sorted(homes, key=lambda home: home.signer.author)]


@contextlib.asynccontextmanager
async def running(folders: Sequence[Path]) -> AsyncIterator[list[Node]]:
    async with asyncio.timeout(PATIENCE), contextlib.AsyncExitStack() as stack:
        yield [await stack.enter_async_context(Node(folder)) for folder in folders]
