"""Datagrams over UDP."""

import asyncio
import contextlib
import socket
from collections.abc import Iterator, Mapping

from tmesh.errors import LinkError
from tmesh.node.addresses import Address, split_address
from tmesh.node.exchange import Datagram, Exchange
from tmesh.node.session import DATAGRAM_BYTES
from tmesh.node.transport import Receiver

#: Seconds between two searches for the addresses of silent peers.
RESOLVE = 10.0

#: Datagrams that are taken from the socket before a message is read, so that the kernel drops none.
BATCH = 256

#: Bytes that the kernel keeps for a busy node, if it is allowed to.
BUFFER = 1 << 22


class UdpWire:
    """A socket. listen: its `HOST:PORT`. addresses: those of the other agents."""

    def __init__(self, listen: str, addresses: Mapping[int, str]) -> None:
        self._listen, self._addresses = listen, addresses

    async def open(self, exchange: Exchange, receive: Receiver) -> None:
        """Listen, and look for the others."""
        self._loop = asyncio.get_running_loop()
        host, port = split_address(self._listen)
        with contextlib.ExitStack() as stack:
            try:
                (family, kind, _, _, address), *_ = await self._loop.getaddrinfo(
                    host, port, type=socket.SOCK_DGRAM
                )
                self._socket = stack.enter_context(socket.socket(family, kind))
                self._socket.bind(address)
            except (OSError, UnicodeError) as error:
                reason = getattr(error, "strerror", None) or error
                raise LinkError(f"listen: {self._listen}: {reason}") from None
            stack.pop_all()
        self._socket.setblocking(False)
        for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            self._socket.setsockopt(socket.SOL_SOCKET, option, BUFFER)
        self._loop.add_reader(self._socket, lambda: receive(self._arrived()))
        self._resolving = self._loop.create_task(self._resolve(exchange))

    def put(self, datagram: Datagram) -> None:
        """Hand a datagram to the kernel. One that it does not take is lost."""
        with contextlib.suppress(OSError):
            self._socket.sendto(datagram.data, datagram.to)

    def close(self) -> None:
        """Close the socket."""
        self._loop.remove_reader(self._socket)
        self._resolving.cancel()
        self._socket.close()

    def _arrived(self) -> Iterator[tuple[bytes, Address]]:
        for _ in range(BATCH):
            try:
                data, source = self._socket.recvfrom(DATAGRAM_BYTES + 1)
            except BlockingIOError:
                return
            except OSError:  # nothing listens where an earlier datagram went
                continue
            yield data, source[:2]

    async def _resolve(self, exchange: Exchange) -> None:
        """Look up the addresses of all agents that do not answer, again and again."""
        while True:
            for agent, name in self._addresses.items():
                peer = exchange.peers[agent]
                if peer.session.ready:
                    continue
                host, port = split_address(name)
                with contextlib.suppress(OSError, UnicodeError):
                    found = await self._loop.getaddrinfo(
                        host, port, family=self._socket.family, type=socket.SOCK_DGRAM
                    )
                    address = found[0][4]
                    peer.address = str(address[0]), int(address[1])
            await asyncio.sleep(RESOLVE)
