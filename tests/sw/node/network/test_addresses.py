"""Addresses of members: UDP connects on loopback, or says why not. Name look-ups are mocked."""

import asyncio
import socket
from collections.abc import Callable
from typing import Any

import pytest

from tests.sw.node.links import FIRST, OTHER, SECOND, find_free_port, make_exchange, run_simulated
from tmesh.node.network import udp
from tmesh.node.network.addresses import check_distinct, check_reachable, parse_ip
from tmesh.node.network.transport import Messenger
from tmesh.support.errors import InvalidInput


@pytest.fixture(autouse=True)
def names(monkeypatch: pytest.MonkeyPatch) -> dict[str, list[str]]:
    """The table of a mock name server. It needs no thread, so simulated time waits for it."""
    table, parse_literal = dict[str, list[str]](), socket.getaddrinfo

    def look_up(host: str, port: int, **options: Any) -> list[Any]:
        literals = [host] if parse_ip(host) else table.get(host)
        if not literals:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [entry for ip in literals for entry in parse_literal(ip, port, **options)]

    async def run_inline(call: Callable[[], Any]) -> Any:
        return call()

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(udp, "run_detached", run_inline)
    return table


@pytest.fixture
def ipv6() -> None:
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind(("::1", 0))
    except OSError:
        pytest.skip("this machine has no IPv6 loopback")


def make_messenger(me: int, listen: str, peer: str, inbox: list[bytes] | None = None) -> Messenger:
    messages = [] if inbox is None else inbox
    wire = udp.UdpWire(listen, {OTHER[me]: peer})
    return Messenger(make_exchange(me), wire, lambda _, message: messages.append(message))


@pytest.mark.parametrize(
    ("hosts", "reason"),
    [
        (["0.0.0.0", "0", "[::]", "[::ffff:0.0.0.0]"], "wildcard"),
        (["224.0.0.1", "[ff02::1]"], "multicast"),
        (["255.255.255.255"], "broadcast"),
        (["[fe80::1]"], "link-local"),
        (["*", "[]", "a b", "a..b", "udp://robot", "192.168.1.300", "a\0"], "neither"),
    ],
)
def test_an_address_that_names_no_single_machine_is_refused(hosts: list[str], reason: str) -> None:
    for host in hosts:
        with pytest.raises(InvalidInput, match=reason):
            check_reachable(f"{host}:7400")


def test_ordinary_addresses_are_accepted() -> None:
    hosts = ["127.0.0.1", "192.0.2.1", "[::1]", "[fe80::1%wlan0]", "drone_1", "cafe", "a-1.test."]
    addresses = [f"{host}:{port}" for host in hosts for port in (7400, 7401)]
    for address in addresses:
        check_reachable(address)
    check_distinct(addresses)


@pytest.mark.parametrize(
    "addresses",
    [
        ("a:1", "a:1"),
        ("Robot.test.:1", "robot.test:01"),
        ("[::1]:1", "[0:0::1]:1"),
        ("localhost:1", "[::ffff:127.0.0.1]:1"),
    ],
)
def test_a_duplicate_is_refused_in_any_spelling(addresses: tuple[str, str]) -> None:
    with pytest.raises(InvalidInput, match="two members"):
        check_distinct(addresses)


def test_a_name_is_followed_to_each_new_address(names: dict[str, list[str]]) -> None:
    """The second agent cannot resolve the first, so only the first can restore the link."""

    async def story() -> None:
        port = find_free_port()
        async with make_messenger(FIRST, f"127.0.0.1:{port}", f"robot.test:{port}") as first:
            for host in ("127.0.0.2", "127.0.0.3"):
                await asyncio.sleep(6)
                assert not first.answering
                names["robot.test"] = ["127.0.0.9", host]  # nothing listens at the first
                async with make_messenger(SECOND, f"{host}:{port}", "unknown.test:1"):
                    await asyncio.sleep(7)
                    assert first.answering == {SECOND}
                    assert first.exchange.peers[SECOND].problem is None

    run_simulated(story())


@pytest.mark.usefixtures("ipv6")
def test_members_with_ipv4_and_ipv6_exchange_messages() -> None:
    old, new = f"127.0.0.1:{find_free_port()}", f"[::1]:{find_free_port()}"
    inbox: list[bytes] = []

    async def story() -> None:
        async with (
            make_messenger(FIRST, old, new, inbox) as first,
            make_messenger(SECOND, new, old, inbox) as second,
        ):
            for _ in range(10):
                first.send(SECOND, b"there")
                second.send(FIRST, b"back")
                await asyncio.sleep(2)

    run_simulated(story())
    assert inbox.count(b"there") == inbox.count(b"back") == 10


@pytest.mark.parametrize(
    ("host", "reason"),
    [("unknown.test", "cannot resolve unknown.test"), ("[::1]", "the IP versions differ")],
)
def test_status_and_log_say_why_a_peer_is_out_of_reach(
    host: str, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def story() -> None:
        port = find_free_port()
        async with make_messenger(FIRST, f"127.0.0.2:{port}", f"{host}:{port}") as first:
            await asyncio.sleep(30)
            assert reason in str(first.exchange.peers[SECOND].status(30)["problem"])

    run_simulated(story())
    (line,) = caplog.messages
    assert reason in line


@pytest.mark.parametrize(
    ("card", "listen", "scopes"),
    [("wlan0", "::", [2, 3]), ("wlp2s0", "::", [3, 2]), ("eth0", "fe80::2%3", [3])],
    ids=["unknown name", "same name", "own link-local address"],
)
def test_a_link_local_peer_is_sought_on_this_machines_interfaces(
    monkeypatch: pytest.MonkeyPatch, card: str, listen: str, scopes: list[int]
) -> None:
    monkeypatch.setattr(socket, "if_nameindex", lambda: [(1, "lo"), (2, "eth0"), (3, "wlp2s0")])
    monkeypatch.setattr(udp, "_has_route", lambda address: not address[0].endswith("%1"))
    wire = udp.UdpWire(f"[{listen}]:7400", {SECOND: f"[FE80:0::1%{card}]:7400"})
    wire._local, wire._peers = (listen, 7400), make_exchange(FIRST).peers
    run_simulated(wire._update_candidates(wire._peers[SECOND], wire._addresses[SECOND]))
    assert wire._peers[SECOND].candidates == tuple((f"fe80::1%{n}", 7400) for n in scopes)
