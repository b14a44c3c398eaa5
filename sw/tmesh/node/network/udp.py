"""Datagrams over UDP, with one socket for IPv4 and one for IPv6."""

import asyncio
import contextlib
import errno
import socket
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import partial
from ipaddress import IPv6Address
from typing import Any

from tmesh.node.network.addresses import Address, format_address, parse_ip, split_address
from tmesh.node.network.exchange import Datagram, Exchange, Peer
from tmesh.node.network.session import DATAGRAM_BYTES
from tmesh.node.network.transport import Receiver, run_detached
from tmesh.support.errors import LinkError

#: Seconds between two look-ups of a silent peer's name.
RESOLVE = 5.0

#: The most addresses of one name at which a silent peer is greeted.
MAX_CANDIDATES = 8

#: Datagrams that are taken from the socket before a message is read, so that the kernel drops none.
BATCH = 256

#: Bytes that the kernel keeps for a busy node, if it is allowed to.
BUFFER = 1 << 22

#: Hosts that mean the same interfaces in the other IP version.
_COUNTERPARTS = {"0.0.0.0": "::", "::": "0.0.0.0", "127.0.0.1": "::1", "::1": "127.0.0.1"}


class UdpWire:
    """Carries a node's datagrams over UDP.

    `listen` is the local `HOST:PORT`, and `addresses` has each peer's. If a peer needs the other IP
    version (4 or 6), a second socket opens. If a peer's name does not resolve, or the kernel
    refuses to send to it, the reason is stored in `Peer.problem`.
    """

    def __init__(self, listen: str, addresses: Mapping[int, str]) -> None:
        self._listen, self._addresses = listen, addresses
        self._sockets: dict[socket.AddressFamily, socket.socket] = {}
        #: For each peer, the reasons why its name or some of its addresses fail.
        self._problems = defaultdict[int, dict[str | Address, str]](dict)

    async def open(self, exchange: Exchange, receive: Receiver) -> None:
        """Bind the socket, and start resolving the peers' names.

        Raises `LinkError` if the local address cannot be used.
        """
        self._loop = asyncio.get_running_loop()
        self._peers, self._receive = exchange.peers, receive
        self._located = exchange.located
        try:
            self._local, *_ = await resolve_address(self._listen)
            self._bind_socket(self._local)
        except (OSError, UnicodeError) as error:
            raise LinkError(f"listen: {self._listen}: {_describe_error(error)}") from None
        if self._local[0] == "::":  # by convention, this wildcard includes IPv4
            with contextlib.suppress(OSError):  # `put` reports it if a peer needs the socket
                self._bind_counterpart()
        # One task for each peer, so that a slow name delays no other.
        self._trackers = [
            self._loop.create_task(self._track_name(self._peers[number], name))
            for number, name in self._addresses.items()
        ]

    def put(self, datagram: Datagram) -> None:
        """Send a datagram. If the kernel refuses it, the datagram is lost."""
        if not self._sockets:  # a channel model may delay a datagram beyond `close`
            return
        number, to, data = datagram
        try:
            sender = self._sockets.get(_find_family(to)) or self._bind_counterpart()
            sender.sendto(data, _to_socket_address(to))
        except OSError as error:
            if error.errno not in (errno.EAGAIN, errno.ENOBUFS):  # a full queue is ordinary loss
                problem = f"cannot send from {self._listen} to {format_address(to)}"
                self._note_problem(number, to, f"{problem}: {_describe_error(error)}")
        else:
            if self._problems[number]:
                self._note_problem(number, to, None)

    def close(self) -> None:
        """Close the sockets."""
        for tracker in self._trackers:
            tracker.cancel()
        for listener in self._sockets.values():
            self._loop.remove_reader(listener)
            listener.close()
        self._sockets.clear()

    def _bind_socket(self, address: Address) -> socket.socket:
        family = _find_family(address)
        with contextlib.ExitStack() as stack:
            listener = stack.enter_context(socket.socket(family, socket.SOCK_DGRAM))
            if family == socket.AF_INET6:  # leave the port's IPv4 side to the other socket
                listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                with contextlib.suppress(OSError):  # BSD refuses a size that Linux would cut
                    listener.setsockopt(socket.SOL_SOCKET, option, BUFFER)
            listener.setblocking(False)
            listener.bind(_to_socket_address(address))
            stack.pop_all()
        self._sockets[family] = listener
        self._loop.add_reader(listener, lambda: self._receive(_read_datagrams(listener)))
        return listener

    def _bind_counterpart(self) -> socket.socket:
        """Open a second socket on the same port, for IPv6 if the first is IPv4 or vice versa.

        Raises `LinkError` unless the node listens on a wildcard or loopback address.
        """
        host, port = self._local
        if host not in _COUNTERPARTS:
            advice = f'the IP versions differ: set listen = "[::]:{port}" in node.toml'
            raise LinkError(errno.EAFNOSUPPORT, advice)
        return self._bind_socket((_COUNTERPARTS[host], port))

    async def _track_name(self, peer: Peer, name: str) -> None:
        """Resolve a peer's name whenever the peer is silent, since it may have a new address."""
        while True:
            if not peer.is_answering(self._loop.time()):
                await self._update_candidates(peer, name)
            if peer.greeted is None:  # after a restart, the others wait for only a beat
                self._located.append(peer)
                self._receive(())
            await asyncio.sleep(RESOLVE)

    async def _update_candidates(self, peer: Peer, name: str) -> None:
        try:
            addresses = _scope_link_local(name, self._local) or await resolve_address(name)
            peer.candidates = addresses[:MAX_CANDIDATES]
        except (OSError, UnicodeError) as error:
            problem = f"cannot resolve {name}: {_describe_error(error)}"
            self._note_problem(peer.number, name, problem)
        else:
            if peer.heard is None:  # a proven address stays until another one is proven
                peer.address = peer.candidates[0]
            self._note_problem(peer.number, name, None)

    def _note_problem(self, number: int, target: str | Address, problem: str | None) -> None:
        """Record why sending to peer `number` at `target`, a host name or an address, fails.

        A `problem` of None clears the record for `target`. The peer's `problem` attribute then
        lists the recorded reasons for all its names and addresses that are still in use.
        """
        peer = self._peers[number]
        known = {**self._problems[number], target: problem}
        in_use = (self._addresses.get(number), peer.address, *peer.candidates)
        self._problems[number] = {key: why for key, why in known.items() if why and key in in_use}
        peer.problem = "; ".join(self._problems[number].values()) or None


async def resolve_address(text: str) -> tuple[Address, ...]:
    """Resolve `HOST:PORT` to (IP address, port) pairs, in the operating system's preferred order.

    Raises `InvalidInput` if `text` has another form, and `OSError` if the lookup fails. Raises
    `UnicodeError` if the host name cannot be encoded for DNS.
    """
    host, port = split_address(text)
    ip = parse_ip(host)
    look_up = partial(socket.getaddrinfo, str(ip or host), port, type=socket.SOCK_DGRAM)
    entries = look_up() if ip else await run_detached(look_up)  # only names can block
    return tuple(dict.fromkeys(_from_socket_address(address) for *_, address in entries))


def _scope_link_local(text: str, local: Address) -> tuple[Address, ...]:
    """Return a link-local `HOST:PORT` on each interface that may lead there; none for other hosts.

    The interface on a card is its owner's, and may have another name here. A node that listens at a
    link-local address, `local`, has only that interface. Any other tries the card's name first.
    """
    host, port = split_address(text)
    ip = parse_ip(host)
    if not (isinstance(ip, IPv6Address) and ip.is_link_local):
        return ()
    host, own = host.partition("%")[0], local[0].partition("%")[2]
    listed = sorted(socket.if_nameindex(), key=lambda it: ip.scope_id not in (str(it[0]), it[1]))
    scopes = [own] if own else [str(index) for index, _ in listed]
    return tuple(filter(_has_route, ((f"{IPv6Address(host)}%{scope}", port) for scope in scopes)))


def _has_route(address: Address) -> bool:
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.connect(_to_socket_address(address))  # this sends nothing
    except OSError:
        return False
    return True


def _read_datagrams(listener: socket.socket) -> Iterator[tuple[bytes, Address]]:
    for _ in range(BATCH):
        try:
            data, source = listener.recvfrom(DATAGRAM_BYTES + 1)
        except BlockingIOError:
            return
        except OSError:  # nothing listens where an earlier datagram went
            continue
        yield data, _from_socket_address(source)


def _find_family(address: Address) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address[0] else socket.AF_INET


def _from_socket_address(address: tuple[Any, ...]) -> Address:
    """Convert a socket address to host and port. A link-local host keeps its scope: `fe80::1%3`."""
    interface = address[3] if len(address) > 3 else 0
    return f"{address[0]}%{interface}" if interface else address[0], address[1]


def _to_socket_address(address: Address) -> tuple[Any, ...]:
    host, _, interface = address[0].partition("%")
    return (host, address[1], 0, int(interface)) if interface else address


def _describe_error(error: Exception) -> str:
    return str(getattr(error, "strerror", None) or error)
