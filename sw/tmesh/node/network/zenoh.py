"""Datagrams over Zenoh, which finds the other machines and routes between networks.

A datagram is published under the key `tmesh/SWARM/RECEIVER/SENDER`. SWARM is the start of the swarm
id, and RECEIVER and SENDER are agent numbers. Each node subscribes to the keys that name it as the
receiver. Datagrams are encrypted as over UDP, so a Zenoh router cannot read or forge them.
"""

import asyncio
import json
import logging
import re
import threading
from collections.abc import Iterator, Mapping
from typing import Any

from tmesh.node.network.exchange import Datagram, Exchange
from tmesh.node.network.session import DATAGRAM_BYTES
from tmesh.node.network.transport import Receiver, run_detached
from tmesh.support.errors import LinkError, ToolError
from tmesh.support.extras import suggest_install

try:
    import zenoh
except ImportError as error:
    raise ToolError(f"Zenoh is missing: {suggest_install('zenoh')}") from error

log = logging.getLogger("tmesh.node")

#: Seconds that a starting node waits for its session. After that it connects in the background.
STARTUP = 2.0

#: Seconds between two tries to connect, and between two checks of the session's links.
RECHECK = 1.0

#: The most datagrams that wait for the event loop. Further ones are lost, as in a full socket.
BACKLOG = 2048

_SHARED_MEMORY = "transport/shared_memory/enabled"


class ZenohWire:
    """Carries a node's datagrams over a Zenoh session.

    swarm: the swarm id. settings: Zenoh's configuration by key, such as `{"connect/endpoints":
    ["tcp/192.168.1.11:7447"]}`.
    """

    def __init__(self, swarm: bytes, settings: Mapping[str, Any]) -> None:
        self._prefix = f"tmesh/{swarm.hex()[:16]}"
        self._config = zenoh.Config()
        # Shared memory would connect hosts in separate networks. Its key comes last, since a table
        # resets all keys below it.
        is_chosen = _SHARED_MEMORY in _list_paths(settings)
        for key, value in [*settings.items(), *([] if is_chosen else [(_SHARED_MEMORY, False)])]:
            try:
                self._config.insert_json5(key, json.dumps(value))
            except zenoh.ZError as error:
                raise LinkError(f"zenoh: {key}: {_describe_error(error)}") from None
        self._mode = json.loads(self._config.get_json("mode")) or "peer"
        self._session: zenoh.Session | None = None
        self._publishers: dict[int, zenoh.Publisher] = {}

    async def open(self, exchange: Exchange, receive: Receiver) -> None:
        """Start connecting to Zenoh. Raises `LinkError` if that fails at once, as for a busy port.

        In Zenoh's client mode, keep retrying instead, because the router may start later.
        """
        self._loop = asyncio.get_running_loop()
        self._exchange, self._receive = exchange, receive
        self._room = threading.Semaphore(BACKLOG)
        self._report_problem(self._describe_isolation())
        attempt = asyncio.create_task(self._try_connecting())
        self._supervisor = asyncio.create_task(self._supervise_session(attempt))
        try:
            await asyncio.wait([attempt], timeout=STARTUP)
            if attempt.done() and (refusal := attempt.result()) and self._mode != "client":
                raise LinkError(refusal)
        except BaseException:
            self.close()
            raise

    def put(self, datagram: Datagram) -> None:
        """Publish a datagram. Zenoh drops it if the link is busy."""
        if self._session is not None:
            self._publishers[datagram.agent].put(datagram.data)

    def close(self) -> None:
        """Close the Zenoh session, or cancel the attempts to open it."""
        self._supervisor.cancel()
        session, self._session = self._session, None
        if session is not None:
            self._subscriber.undeclare()  # type: ignore[no-untyped-call]
            session.close()  # type: ignore[no-untyped-call]

    async def _supervise_session(self, attempt: asyncio.Task[str | None]) -> None:
        """Keep trying to open the Zenoh session, then report connection problems periodically.

        `attempt` is the first try, which is already running. An open session needs no retries,
        because Zenoh reconnects by itself.
        """
        refusal = await attempt
        while self._session is None:
            self._report_problem(refusal)
            await asyncio.sleep(RECHECK)
            refusal = await self._try_connecting()
        while True:
            self._report_problem(self._diagnose_links(self._session))
            await asyncio.sleep(RECHECK)

    async def _try_connecting(self) -> str | None:
        """Try once to open the Zenoh session and its topics. Return the error text, or None."""
        try:
            session = await run_detached(lambda: zenoh.open(self._config))
        except zenoh.ZError as error:
            return f"zenoh: {_describe_error(error)}"
        me = self._exchange.me
        self._subscriber = session.declare_subscriber(f"{self._prefix}/{me}/*", self._take_sample)
        for number, peer in self._exchange.peers.items():
            peer.address = ("zenoh", number)
            self._publishers[number] = session.declare_publisher(
                f"{self._prefix}/{number}/{me}",
                congestion_control=zenoh.CongestionControl.DROP,
                express=True,
            )
        self._session = session
        log.info("zenoh: the session is open, in %s mode", self._mode)
        return None

    def _take_sample(self, sample: zenoh.Sample) -> None:
        """Pass a datagram from Zenoh's thread to the event loop."""
        sender = str(sample.key_expr).rpartition("/")[2]
        is_datagram = sender.isdecimal() and len(sample.payload) <= DATAGRAM_BYTES
        if is_datagram and self._room.acquire(blocking=False):
            self._loop.call_soon_threadsafe(self._deliver_data, bytes(sample.payload), int(sender))

    def _deliver_data(self, data: bytes, sender: int) -> None:
        self._room.release()
        if self._session is not None:
            self._receive([(data, ("zenoh", sender))])

    def _diagnose_links(self, session: zenoh.Session) -> str | None:
        """Explain why other nodes may be unreachable over Zenoh; return None if all is well."""
        routers = session.info.routers_zid()
        if not routers and not session.info.peers_zid():
            return self._describe_isolation()
        if routers and self._mode == "peer":
            return (
                "no answer: it is off, or behind a Zenoh router, which forwards nothing between "
                'peers: set mode = "client" under [zenoh] in node.toml'
            )
        return None

    def _describe_isolation(self) -> str:
        endpoints = self._config.get_json("connect/endpoints")
        return f"zenoh: connected to no router or peer; connect/endpoints is {endpoints}"

    def _report_problem(self, problem: str | None) -> None:
        for peer in self._exchange.peers.values():
            peer.problem = problem


def _list_paths(table: Mapping[str, Any]) -> Iterator[str]:
    """Yield the full key of each value in nested tables."""
    for key, value in table.items():
        below = _list_paths(value) if isinstance(value, Mapping) else [""]
        yield from (f"{key}/{path}".strip("/") for path in below)


def _describe_error(error: Exception) -> str:
    """Return Zenoh's message without the positions in its Rust sources."""
    return re.sub(r" at \S+\.rs:\d+\.?", "", str(error))
