"""Swarms of real nodes in one process, in simulated time, with links that a test can cut."""

import asyncio
import contextlib
import functools
import os
import socket
from typing import ClassVar
from unittest import mock

from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import CARD, SETTINGS, SWARM, Home
from tmesh.node.members import Member, Swarm
from tmesh.node.node import Node
from tmesh.simulation.network import GilbertElliott

from . import stored_rounds
from .perturbations import Clock

EAST, WEST = {"east": 0.8, "west": 0.2}, {"east": 0.2, "west": 0.8}


class Air(GilbertElliott):
    """A channel of 5 ms. It carries a datagram if `Air.links(source, target)` says so."""

    name: ClassVar[str] = "air"
    links: ClassVar = None
    delay: ClassVar[float] = 0.005

    def open(self, rng):
        return self

    def transmit(self, source, target):
        return [Air.delay] if Air.links is None or Air.links(source, target) else []


def split(*side):
    """Cut the links between some stations and all others. Without any, heal the cut."""
    Air.links = lambda source, target: (source in side) == (target in side)


class InlineClock(Clock):
    """Simulated time would pass while a thread computes, so this loop computes at once."""

    def run_in_executor(self, executor, function, *arguments):
        future = self.create_future()
        future.set_result(function(*arguments))
        return future


def simulated(test):
    """Run an asynchronous test in simulated time, for ten minutes of it at most."""

    @functools.wraps(test)
    def run(**fixtures):
        Air.links = None
        with mock.patch.object(os, "fsync"), asyncio.Runner(loop_factory=InlineClock) as runner:
            runner.run(asyncio.wait_for(test(**fixtures), 600))

    return run


def make_folders(place, count):
    """Make the folders of nodes at free ports, without a swarm file."""
    with contextlib.ExitStack() as stack:
        probes = [stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(count)]
        for probe in probes:
            probe.bind(("127.0.0.1", 0))
        ports = [probe.getsockname()[1] for probe in probes]
    folders = [Home.create(place / str(port), f"127.0.0.1:{port}").folder for port in ports]
    for folder in folders:
        with (folder / SETTINGS).open("a") as settings:
            settings.write('channel = {model = "air"}\n')
    return folders


def read_cards(folders):
    return [Member.load(folder / CARD) for folder in folders]


def make_swarm(place, count=4, rules=None, **changes):
    """Make the folders of a swarm, by agent. `changes` are rules of sections."""
    folders = make_folders(place, count)
    if changes.get("aggregate"):
        for folder in folders:
            Home(folder).add_vote_key()
    swarm = Swarm.in_order(read_cards(folders), rules=rules or SectionRules(**changes))
    for folder in folders:
        swarm.save(folder / SWARM)
    return folders


def make_rounds_swarm(place, count=4):
    """Make the folders of a swarm of *rounds*, by agent. Each migrates at its first start."""
    folders = make_folders(place, count)
    stored_rounds.save_swarm(stored_rounds.build_swarm(read_cards(folders)), folders)
    return folders


@contextlib.asynccontextmanager
async def running(folders):
    """Run the nodes of some folders, once they have greeted each other."""
    async with contextlib.AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(Node(folder)) for folder in folders]
        await asyncio.sleep(0.7)
        yield nodes


async def decide_all(nodes, resource, evidence, number=0):
    """Call `decide` on each node, with one evidence for all or a list."""
    stated = evidence if isinstance(evidence, list) else [evidence] * len(nodes)
    calls = (node.decide(resource, own, number) for node, own in zip(nodes, stated, strict=True))
    return await asyncio.gather(*calls)


def now():
    return asyncio.get_running_loop().time()
