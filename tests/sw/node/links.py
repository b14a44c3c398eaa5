"""Helpers for tests of one link between two agents, without nodes around it."""

import asyncio
import socket
from collections.abc import Coroutine
from typing import Any

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from tmesh.node.network.exchange import Exchange

from .perturbations import Clock

SWARM = bytes(32)

#: The agents' numbers, which need not be contiguous.
FIRST, SECOND = 3, 70
OTHER = {FIRST: SECOND, SECOND: FIRST}

_SECRETS = {agent: X25519PrivateKey.from_private_bytes(bytes([agent] * 32)) for agent in OTHER}


def make_exchange(me: int) -> Exchange:
    """Start a new run of one of the two agents."""
    keys = {OTHER[me]: _SECRETS[OTHER[me]].public_key().public_bytes_raw()}
    return Exchange(me, _SECRETS[me], keys, SWARM)


def find_free_port(kind: socket.SocketKind = socket.SOCK_DGRAM) -> int:
    """Return a loopback port that no program uses now."""
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def run_simulated(story: Coroutine[Any, Any, None]) -> None:
    """Run a coroutine in simulated time."""
    with asyncio.Runner(loop_factory=Clock) as runner:
        runner.run(story)
