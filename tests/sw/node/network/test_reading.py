"""Each neighbour pays for the time that a node takes to read its messages."""

import asyncio
from collections import Counter
from unittest import mock

import pytest

from tests.sw.node.links import FIRST, make_exchange, run_simulated
from tmesh.node.network.transport import Messenger

LIAR = 3


class Reader:
    """A node with some neighbours. Reading a message takes as many seconds as it spells."""

    def __init__(self, neighbours=3):
        self.loop, self.seconds, self.ends = asyncio.get_running_loop(), Counter(), {}
        self.messenger = Messenger(make_exchange(FIRST), mock.Mock(), self.read)
        self.messenger._loop = self.loop
        self.messenger.answering = frozenset(range(1, neighbours + 1))

    def read(self, sender, message):
        self.loop.now += float(message or 0)
        self.seconds[sender] += float(message or 0)
        self.ends[sender] = self.loop.now

    def send(self, *senders, seconds, count=1):
        self.messenger.deliver([(sender, b"%g" % seconds) for sender in senders] * count)


def with_reader(story, neighbours=3):
    async def run():
        with mock.patch("time.perf_counter", asyncio.get_running_loop().time):
            await story(Reader(neighbours))

    run_simulated(run())


@pytest.mark.parametrize(("neighbours", "share"), [(1, 1), (2, 1 / 2), (30, 1 / 2)])
@pytest.mark.parametrize("seconds", [0.002, 0.5])
def test_a_neighbour_gets_no_more_than_its_share_even_of_an_idle_node(neighbours, share, seconds):
    async def story(node):
        await asyncio.sleep(1000)  # which it cannot save up
        node.send(1, seconds=seconds, count=8000)
        await asyncio.sleep(15)
        assert 15 * share <= node.seconds[1] <= 15 * share + 0.25 + 3 * seconds

    with_reader(story, neighbours)


def test_a_neighbour_beyond_its_share_delays_no_other_and_is_read_once_it_has_paid():
    async def story(node):
        node.send(LIAR, seconds=1, count=2)
        await asyncio.sleep(0.3)
        node.send(1, seconds=0.001)
        assert (node.ends[LIAR], node.ends[1]) == pytest.approx((1, 1.301))
        await asyncio.sleep(5)
        assert node.ends[LIAR] == pytest.approx(2 - 0.5 + 1, abs=0.01)

    with_reader(story)


def test_a_node_that_was_suspended_while_reading_soon_reads_that_neighbour_again():
    async def story(node):
        node.send(1, seconds=600)
        node.send(1, seconds=0.001)
        assert node.ends[1] == pytest.approx(600.001)

    with_reader(story)


def test_a_long_silence_gives_a_flood_no_lead():
    async def story(node):
        for _ in range(1000):
            node.send(1, 2, seconds=0.004)
            await asyncio.sleep(0.1)
        node.send(LIAR, seconds=0.001, count=5000)
        sent = node.loop.now
        node.send(1, seconds=0.001)
        await asyncio.sleep(1)
        assert node.ends[1] - sent <= 0.005

    with_reader(story)


def test_many_liars_with_slow_messages_leave_an_honest_neighbour_equal_time():
    async def story(node):
        node.send(*range(2, 7), seconds=0.02, count=1000)
        node.send(1, seconds=0.0005, count=8000)
        await asyncio.sleep(6)
        assert list(node.seconds.values()) == pytest.approx([1] * 6, abs=0.05)

    with_reader(story, neighbours=15)


def test_a_queue_holds_two_bulk_messages():
    async def story(node):
        node.send(LIAR, seconds=1)
        node.messenger.deliver([(LIAR, b"1".ljust(1 << 22))] * 5)
        await asyncio.sleep(20)
        assert node.seconds[LIAR] == 1 + 2

    with_reader(story)


def test_empty_messages_fill_a_queue_too():
    async def story(node):
        node.send(LIAR, seconds=1)
        node.messenger.deliver([(LIAR, b"")] * 20_000)
        with mock.patch.object(
            node.messenger._unread, "_pop", wraps=node.messenger._unread._pop
        ) as pop:
            await asyncio.sleep(10)
        assert pop.call_count == 8192

    with_reader(story)
