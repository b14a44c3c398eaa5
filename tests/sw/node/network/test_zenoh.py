"""Zenoh across a router, on loopback and without discovery."""

import asyncio
import json
import socket
from typing import Any
from unittest import mock

import pytest

from tests.sw.node.links import FIRST, SECOND, SWARM, find_free_port, make_exchange
from tests.waiting import PATIENCE, await_condition
from tmesh.node.network.transport import Messenger
from tmesh.support.errors import LinkError

zenoh = pytest.importorskip("zenoh", exc_type=ImportError)

#: A session with these settings links only to the endpoints that a test names.
ISOLATED = {
    "scouting/multicast/enabled": False,
    "scouting/gossip/enabled": False,
    "listen/endpoints": [],
}


@pytest.fixture
def endpoint(monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr("tmesh.node.network.zenoh.RECHECK", 0.05)
    monkeypatch.setattr("tmesh.node.network.zenoh.STARTUP", PATIENCE)
    return f"tcp/127.0.0.1:{find_free_port(socket.SOCK_STREAM)}"


def open_router(endpoint: str) -> Any:
    config = zenoh.Config()
    for key, value in {**ISOLATED, "mode": "router", "listen/endpoints": [endpoint]}.items():
        config.insert_json5(key, json.dumps(value))
    return zenoh.open(config)


def make_messenger(me: int, settings: dict[str, Any]) -> Messenger:
    from tmesh.node.network.zenoh import ZenohWire

    return Messenger(make_exchange(me), ZenohWire(SWARM, ISOLATED | settings), lambda *_: None)


def test_clients_meet_through_a_router_that_starts_late_and_restarts(endpoint: str) -> None:
    async def story() -> None:
        settings = {"mode": "client", "connect/endpoints": [endpoint]}
        async with make_messenger(FIRST, settings) as first, make_messenger(SECOND, settings):
            peer = first.exchange.peers[SECOND]
            for _ in range(2):
                await await_condition(lambda: endpoint in peer.explain_silence())
                assert ".rs:" not in peer.explain_silence()
                peer.heard = None
                with open_router(endpoint):
                    await await_condition(lambda: peer.heard and not peer.problem)

    asyncio.run(story())


def test_a_peer_at_a_router_is_told_about_client_mode(endpoint: str) -> None:
    async def story() -> None:
        async with make_messenger(FIRST, {"connect/endpoints": [endpoint]}) as first:
            peer = first.exchange.peers[SECOND]
            await await_condition(lambda: 'mode = "client"' in peer.explain_silence())

    with open_router(endpoint):
        asyncio.run(story())


def test_a_busy_node_keeps_only_a_backlog_of_samples_and_no_long_one(monkeypatch) -> None:
    from tmesh.node.network.zenoh import ZenohWire

    monkeypatch.setattr("tmesh.node.network.zenoh.BACKLOG", 3)
    wire, received = ZenohWire(SWARM, ISOLATED), list[bytes]()

    async def story() -> None:
        await wire.open(make_exchange(FIRST), lambda batch: received.extend(d for d, _ in batch))
        for _ in range(2):
            for size in (1201, 1200, 1, 2, 3):
                wire._take_sample(mock.Mock(key_expr=f"tmesh/x/3/{SECOND}", payload=bytes(size)))
            await asyncio.sleep(0)
        wire.close()

    monkeypatch.setattr("tmesh.node.network.zenoh.STARTUP", PATIENCE)
    asyncio.run(story())
    assert list(map(len, received)) == 2 * [1200, 1, 2]


def test_a_port_in_use_ends_the_start(endpoint: str) -> None:
    messenger = make_messenger(FIRST, {"listen/endpoints": [endpoint]})
    with open_router(endpoint), pytest.raises(LinkError, match="in use"):
        asyncio.run(messenger.__aenter__())


@pytest.mark.parametrize(
    ("settings", "is_on"),
    [
        ({}, False),
        ({"transport": {"link": {"tx": {"keep_alive": 2}}}}, False),
        ({"transport/shared_memory": {"mode": "lazy"}}, False),
        ({"transport": {"shared_memory": {"enabled": True}}}, True),
        ({"transport/shared_memory/enabled": True}, True),
    ],
)
def test_shared_memory_is_off_unless_the_user_turns_it_on(settings: Any, is_on: bool) -> None:
    from tmesh.node.network.zenoh import ZenohWire

    config = ZenohWire(SWARM, settings)._config
    assert json.loads(config.get_json("transport/shared_memory/enabled")) is is_on
