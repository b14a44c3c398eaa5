"""Which peers count as answering, in simulated time."""

import asyncio
import itertools
import logging
import random
import socket
from collections.abc import Awaitable, Callable
from unittest import mock
from urllib.request import ProxyHandler, build_opener

import pytest

from tmesh.node.network.exchange import Datagram, Exchange
from tmesh.node.network.transport import Messenger, Receiver

from .links import FIRST, SECOND, find_free_port, make_exchange, run_simulated


class Radio:
    """A wire to the other radio in `air`. `loss` applies to the datagrams that it sends."""

    def __init__(self, air: dict[int, Receiver], me: int) -> None:
        self.air, self.me, self.rng = air, me, random.Random(me)
        self.loss, self.delay, self.datagrams = 0.0, 0.005, 0

    async def open(self, exchange: Exchange, receive: Receiver) -> None:
        self.air[self.me] = receive
        for number, peer in exchange.peers.items():
            peer.address = ("radio", number)

    def put(self, datagram: Datagram) -> None:
        self.datagrams += 1
        if datagram.agent in self.air and self.rng.random() >= self.loss:
            arrival = [(datagram.data, ("radio", self.me))]
            asyncio.get_running_loop().call_later(self.delay, self.air[datagram.agent], arrival)

    def close(self) -> None:
        pass


class Link:
    """Two messengers. `events` has the first one's messages and changes of `answering`."""

    def __init__(self) -> None:
        air: dict[int, Receiver] = {}
        self.radios = [Radio(air, FIRST), Radio(air, SECOND)]
        self.events: list[object] = []
        self.first = Messenger(
            make_exchange(FIRST), self.radios[0], lambda _, message: self.events.append(message)
        )
        self.first.on_change = lambda: self.events.append(self.first.answering)
        self.second = self.make_second()
        self.peer = self.first.exchange.peers[SECOND]

    def make_second(self) -> Messenger:
        return Messenger(make_exchange(SECOND), self.radios[1], lambda *_: None)

    async def pass_time(self, seconds: float, loss: float = 0.0) -> None:
        for radio in self.radios:
            radio.loss = loss
        await asyncio.sleep(seconds)

    def run_story(self, story: Callable[[], Awaitable[None]]) -> None:
        async def run_both() -> None:
            async with self.first, self.second:
                await story()

        run_simulated(run_both())


@pytest.fixture
def link() -> Link:
    return Link()


def test_a_silent_peer_is_lost_greeted_rarely_and_found_again(
    link: Link, caplog: pytest.LogCaptureFixture
) -> None:
    async def story() -> None:
        await link.pass_time(10)
        await link.pass_time(5.1, loss=1)
        assert not link.peer.status(asyncio.get_running_loop().time())["answers"]
        await link.pass_time(30, loss=1)
        link.radios[0].datagrams, link.peer.returned = 0, False
        await link.pass_time(60, loss=1)
        assert link.radios[0].datagrams <= 40
        await link.pass_time(2)

    with caplog.at_level(logging.INFO, "tmesh.node"):
        link.run_story(story)
    assert link.events == [{SECOND}, set(), {SECOND}]
    assert link.peer.returned
    lines = [line.partition(":")[0] for line in caplog.messages if f"peer {SECOND}" in line]
    assert lines == [f"peer {SECOND} {news}" for news in ("answers", "is lost", "is back")]


def test_an_idle_link_that_loses_half_of_its_datagrams_keeps_answering(link: Link) -> None:
    link.run_story(lambda: link.pass_time(300, loss=0.5))
    assert link.events == [{SECOND}]


def test_an_idle_link_that_works_one_way_is_lost_at_both_ends(link: Link) -> None:
    async def story() -> None:
        await link.pass_time(1)
        link.radios[0].loss = 1
        await asyncio.sleep(6)

    link.run_story(story)
    assert link.first.answering == link.second.answering == frozenset()


def test_a_new_peer_is_announced_before_its_first_message(link: Link) -> None:
    link.second.exchange.send(FIRST, b"early", 0.0)
    link.run_story(lambda: link.pass_time(1))
    assert link.events == [{SECOND}, b"early"]


def test_a_quick_restart_counts_as_a_return_and_a_keep_alive_does_not(link: Link) -> None:
    async def story() -> None:
        async with link.first:
            for _ in range(2):
                async with link.make_second():
                    await link.pass_time(1)
                    assert link.peer.returned
                    link.peer.returned = False
                    await link.pass_time(10)
                    assert not link.peer.returned

    run_simulated(story())


def test_a_reader_that_raises_still_gets_later_messages(link: Link) -> None:
    read = mock.Mock(side_effect=[RuntimeError("a bug"), None])
    link.first = Messenger(make_exchange(FIRST), link.radios[0], read)
    for message in (b"bad", b"good"):
        link.second.exchange.send(FIRST, message, 0.0)
    link.run_story(lambda: link.pass_time(1))
    assert read.call_count == 2


def test_keep_alives_measure_the_delay(link: Link) -> None:
    for radio in link.radios:
        radio.delay = 0.2
    link.run_story(lambda: link.pass_time(10))
    assert link.peer.delay == pytest.approx(0.2)


def test_metrics_show_the_quorum_and_each_peer_s_silence() -> None:
    pytest.importorskip("prometheus_client")
    from tmesh.node.metrics import serve

    peers = {
        "1": {"answers": True, "silent_seconds": 0.25},
        "5": {"answers": False, "silent_seconds": None},
    }
    counters = ("certificates", "decided", "decided_seconds", "refused", "sent_bytes")
    status = {"peers": peers, "quorum": 3, "reachable": 2, "has_quorum": False}
    status |= {"open": [], "excluded": [], **dict.fromkeys(counters, 0)}
    status |= {"device_problem": "no answer", "device_jobs": 7, "fallbacks": {"outage": 2}}
    address = f"127.0.0.1:{find_free_port(socket.SOCK_STREAM)}"
    stop = serve(address, lambda: status)
    try:
        with build_opener(ProxyHandler({})).open(f"http://{address}/metrics") as page:
            lines = set(page.read().decode().splitlines())
    finally:
        stop()
    assert lines >= {
        "tmesh_quorum 3.0",
        "tmesh_reachable 2.0",
        "tmesh_has_quorum 0.0",
        "tmesh_device_down 1.0",
        "tmesh_device_jobs_total 7.0",
        'tmesh_fallbacks_total{cause="outage"} 2.0',
        'tmesh_peer_silent_seconds{peer="1"} 0.25',
        'tmesh_peer_silent_seconds{peer="5"} +Inf',
    }


@pytest.mark.parametrize(("faults", "read_before"), [(1, {2, 3}), (0, {1, 2, 3})])
def test_a_timer_waits_for_earlier_messages_but_not_for_those_of_f_neighbours(
    link: Link, faults: int, read_before: set[int]
) -> None:
    """Neighbour 1 floods the node, and the others have three messages each."""
    events = list[object]()
    messenger = Messenger(make_exchange(FIRST), link.radios[0], lambda *read: events.append(read))
    messenger.answering, messenger._reading = frozenset({1, 2, 3}), True
    messenger._loop = mock.Mock(time=lambda: 0.0)
    messages = [(1, b"flood")] * 5000 + [(2, b"vote"), (3, b"vote")] * 3
    messenger.deliver([*messages, *((sender, b"last") for sender in (1, 2, 3))])
    messenger.call_in_turn(faults, lambda: events.append("timer"))
    with mock.patch("time.perf_counter", side_effect=itertools.count(0, 1e-9)):
        messenger._hand_over()
    before = events[: events.index("timer")]
    assert {sender for sender in (1, 2, 3) if (sender, b"last") in before} == read_before


async def chatter(link: Link, seconds: int) -> None:
    for _ in range(5 * seconds):
        link.first.send(SECOND, b"news")
        link.second.send(FIRST, b"news")
        await asyncio.sleep(0.2)


def test_the_checks_pause_while_all_peers_talk_and_still_greet_one_that_stops(link: Link) -> None:
    async def story() -> None:
        await chatter(link, 3)
        with mock.patch.object(link.first.exchange, "tick", wraps=link.first.exchange.tick) as tick:
            await chatter(link, 10)
        assert tick.call_count <= 10
        heard = link.peer.heard
        await link.pass_time(1.6, loss=1)
        assert 1.5 <= link.peer.greeted - heard <= 1.61

    link.run_story(story)


@pytest.mark.parametrize("phase", [0.0, 0.3, 0.6, 0.9, 1.2])
def test_a_lost_part_ends_the_pause_of_the_checks(link: Link, phase: float) -> None:
    async def story() -> None:
        await chatter(link, 3)
        await asyncio.sleep(phase)
        now, message = asyncio.get_running_loop().time(), bytes(2000)
        first_part, _ = link.second.exchange.send(FIRST, message, now)
        link.radios[1].put(first_part)
        await asyncio.sleep(0.17)
        assert link.events[-1] == message

    link.run_story(story)
