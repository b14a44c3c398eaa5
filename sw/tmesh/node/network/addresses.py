"""Addresses of the form `HOST:PORT`: parsing, and checks that need no network."""

import contextlib
import re
import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_address

from tmesh.support.errors import InvalidInput

#: Host and port.
Address = tuple[str, int]

_BROADCAST = IPv4Address("255.255.255.255")

#: Labels with dots between them. A last label of digits belongs to a mistyped IPv4 address.
_HOST_NAME = re.compile(r"([\w-]{1,63}\.)*(?!\d+\.?$)[\w-]{1,63}\.?")


def split_address(text: str) -> Address:
    """Return host and port of `HOST:PORT`.

    Raises `InvalidInput` if the host is missing, or the port is not a number from 1 to 65535.
    """
    host, _, port = text.rpartition(":")
    if not host or not port.isdecimal() or not 0 < int(port) < 1 << 16:
        raise InvalidInput(f"address: {text[:80]!r} is not HOST:PORT")
    return host.removeprefix("[").removesuffix("]"), int(port)


def format_address(address: Address) -> str:
    """Return `HOST:PORT`, with brackets around an IPv6 host."""
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def checked_address(text: str) -> str:
    """Return `text` if it has the form `HOST:PORT`. Raises `InvalidInput`."""
    split_address(text)
    return text


def check_reachable(address: str) -> None:
    """Raise `InvalidInput` if other members cannot use `HOST:PORT` to address a single machine.

    Malformed, wildcard and multicast addresses are refused, as is 255.255.255.255. So is a
    link-local IPv6 address without an interface. Host names are not resolved, since they may exist
    only in the robots' network.
    """
    host, _ = split_address(address)
    if flaw := _find_flaw(host):
        raise InvalidInput(
            f"address: {address[:80]!r} {flaw}: "
            "give the address at which the other members reach this machine"
        )


def check_distinct(addresses: Iterable[str]) -> None:
    """Raise `InvalidInput` if two addresses are the same, however they are spelled."""
    spellings: dict[Address, str] = {}
    for address in addresses:
        host, port = split_address(address)
        key = _normalise_host(host), port
        if key in spellings:
            alias = "" if spellings[key] == address else f", one as {spellings[key][:80]!r}"
            raise InvalidInput(f"address: two members have {address[:80]!r}{alias}")
        spellings[key] = address


def parse_ip(host: str) -> IPv4Address | IPv6Address | None:
    """Return the IP address that `host` spells, or None for a name."""
    with contextlib.suppress(ValueError):
        ip = ip_address(host)
        return ip.ipv4_mapped or ip if isinstance(ip, IPv6Address) else ip
    # The resolver also accepts short forms, such as 0 for 0.0.0.0.
    if re.fullmatch(r"[0-9a-fA-FxX.]+", host):
        with contextlib.suppress(OSError):
            return IPv4Address(socket.inet_aton(host))
    return None


def _find_flaw(host: str) -> str | None:
    ip = parse_ip(host)
    if ip is None:
        return None if _HOST_NAME.fullmatch(host) else "has neither a host name nor an IP address"
    if ip.is_unspecified:
        return "is a wildcard for listening"
    if ip.is_multicast:
        return "is a multicast group"
    if ip == _BROADCAST:
        return "is the broadcast address"
    if isinstance(ip, IPv6Address) and ip.is_link_local and not ip.scope_id:
        return "is link-local, and lacks an interface such as %wlan0"
    return None


def _normalise_host(host: str) -> str:
    name = str(parse_ip(host) or host).lower().removesuffix(".")
    return "127.0.0.1" if name == "localhost" else name
