"""Sending one datagram to all neighbours, by IPv6 multicast on one network interface."""

import asyncio
import contextlib
import socket
import struct
from collections.abc import Callable, Iterable

from tmesh.node.network.link_meter import LinkMeter
from tmesh.node.network.sender_keys import SenderKeys
from tmesh.node.network.session import DATAGRAM_BYTES
from tmesh.node.network.udp import BATCH, BUFFER
from tmesh.support.errors import LinkError

#: The UDP port of all swarms. Each has its own group.
PORT = 7399

#: The start of a group's address: transient, and link-local, so no router forwards it.
_GROUP_PREFIX = bytes.fromhex("ff12") + bytes(10)


class Multicast:
    """A node's socket in its swarm's IPv6 multicast group, on one network interface.

    `me` is the node's station number. Raises `LinkError` if the interface does not exist, or cannot
    join the group.
    """

    def __init__(self, interface: str, network_id: bytes, me: int) -> None:
        self.keys = SenderKeys(me)
        #: Counts the probes of each station.
        self.meter = LinkMeter()
        # Ethernet filters by the last four bytes, and RFC 3307 keeps the upper half for such use.
        group = _GROUP_PREFIX + bytes([network_id[0] | 0x80]) + network_id[1:4]
        try:
            index = socket.if_nametoindex(interface)
            self._address = socket.inet_ntop(socket.AF_INET6, group), PORT, 0, index
            self._socket = _join_group(group, self._address)
        except OSError as error:
            raise LinkError(f"multicast: {interface!r}: {error.strerror or error}") from None
        self._loop = asyncio.get_running_loop()

    def listen(self, deliver: Callable[[Iterable[tuple[int, bytes]]], None]) -> None:
        """Start receiving multicast messages, and pass the authentic ones to a callback.

        `deliver` is called with an iterable of (sender's station number, message).
        """
        self._loop.add_reader(self._socket, lambda: deliver(self._read_messages()))

    def send(self, message: bytes) -> int:
        """Multicast a message, and return the datagram's size in bytes, or 0 if sending fails.

        An empty message is a probe, by which the neighbours measure their reception.
        """
        try:
            return self._socket.sendto(self.keys.seal_frame(message), self._address)
        except OSError:  # the neighbours notice the silence, and then get their own copies
            return 0

    def close(self) -> None:
        """Close the socket, which leaves the multicast group."""
        self._loop.remove_reader(self._socket)
        self._socket.close()

    def _read_messages(self) -> list[tuple[int, bytes]]:
        messages = []
        with contextlib.suppress(OSError):  # the queue is empty
            for _ in range(BATCH):
                data = self._socket.recv(DATAGRAM_BYTES + 1)
                opened = self.keys.open_datagram(data, self._loop.time())
                if opened is None:
                    continue
                station, message = opened
                if message:
                    messages.append(opened)
                else:
                    self.meter.note_probe(station, self._loop.time())
        return messages


def _join_group(group: bytes, address: tuple[str, int, int, int]) -> socket.socket:
    with contextlib.ExitStack() as stack:
        member = stack.enter_context(socket.socket(socket.AF_INET6, socket.SOCK_DGRAM))
        member.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # several nodes on one machine
        member.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER)
        request = group + struct.pack("I", address[3])
        member.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, request)
        member.setblocking(False)
        member.bind(address)
        stack.pop_all()
    return member
