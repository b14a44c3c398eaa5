"""A node in a process, under datagrams that an attacker makes up, changes and repeats."""

import asyncio
import contextlib
import random
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from unittest import mock

import pytest

from tests.sw.node.test_control import is_serving
from tests.waiting import PATIENCE, await_condition, wait_until
from tmesh.node.client import Client
from tmesh.node.network.exchange import Datagram
from tmesh.node.network.session import DATAGRAM_BYTES
from tmesh.node.network.udp import UdpWire
from tmesh.node.node import Node
from tmesh.node.testnet import folders

from .test_parsers import RUNS

PORT = 17_300

#: Datagrams at once: fewer than the kernel keeps for a busy node.
AT_ONCE = 100


@contextlib.contextmanager
def started(folder: Path) -> Iterator[None]:
    """Its node, as a process."""
    command = [sys.executable, "-m", "tmesh", "node", "start", str(folder)]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: process.poll() is not None or is_serving(Client(folder)))
            yield
        finally:
            process.terminate()


async def decide(others: Sequence[Path], victim: Path, number: int) -> list[bytes]:
    """One decision of all nodes. Returns the datagrams that the victim got from the others."""
    sent, put = list[bytes](), UdpWire.put

    def record(self: UdpWire, datagram: Datagram) -> None:
        if datagram.to[1] == PORT + len(others):
            sent.append(datagram.data)
        put(self, datagram)

    with mock.patch.object(UdpWire, "put", record):
        async with asyncio.timeout(PATIENCE), contextlib.AsyncExitStack() as stack:
            nodes = [await stack.enter_async_context(Node(one)) for one in others]
            evidence = {"east": 0.7, "west": 0.3}
            await asyncio.gather(*(node.decide("pad", evidence, number) for node in nodes))
            await await_condition(lambda: Client(victim).status()["certificates"] > number)
    return sent


def made(rng: random.Random, real: list[bytes]) -> bytes:
    """A datagram of an attacker who has seen these."""
    data = bytearray(rng.choice(real))
    match rng.randrange(4):
        case 0:
            return rng.randbytes(rng.randrange(DATAGRAM_BYTES + 10))
        case 1:
            data[6:] = rng.randbytes(rng.randrange(DATAGRAM_BYTES - 6))
        case 2:
            for _ in range(rng.randint(1, 4)):
                data[rng.randrange(len(data))] = rng.randrange(256)
    return bytes(data)


@pytest.mark.slow
def test_a_flood_of_datagrams_changes_nothing(tmp_path: Path) -> None:
    """The node decides with the others before and after it. It answers a command after each batch,
    so the kernel drops none."""
    *others, victim = folders(tmp_path, 4, PORT)
    with started(victim):
        real = asyncio.run(decide(others, victim, 0))
        before, rng = Client(victim).status(), random.Random(0)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as attacker:
            for _ in range(0, 20 * RUNS, AT_ONCE):
                for _ in range(AT_ONCE):
                    attacker.sendto(made(rng, real), ("127.0.0.1", PORT + 3))
                after = Client(victim).status()
        for key in ("excluded", "open", "final", "refused"):
            assert after[key] == before[key]
        assert after["memory_bytes"] < before["memory_bytes"] + (1 << 24)
        asyncio.run(decide(others, victim, 1))
        assert Client(victim).status()["excluded"] == []
