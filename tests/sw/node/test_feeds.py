"""Events on their way from a node to its callers."""

import asyncio
import weakref

import pytest

from tmesh.node import feeds
from tmesh.node.feeds import Feed, Subscription
from tmesh.support.errors import LinkError

from .swarms import simulated


@simulated
async def test_a_subscriber_gets_the_events_of_its_key_in_order():
    feed = Feed(asyncio.Future())
    feed.publish("too early", "pad")
    with feed.subscribe("pad") as pad, feed.subscribe("dock") as dock:
        with feed.subscribe("pad") as leaver:
            feed.publish(1, "pad")
        feed.publish(2, "pad")
        feed.publish_to_all(3)
        assert [await reader.get() for reader in (pad, pad, pad, dock, leaver)] == [1, 2, 3, 3, 1]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(leaver.get(), 1)


@simulated
async def test_a_feed_frees_a_key_with_its_last_subscriber():
    feed, key = Feed(asyncio.Future()), frozenset("pad")
    with feed.subscribe(key):
        reference = weakref.ref(key)
    del key
    assert reference() is None


@simulated
async def test_a_stop_ends_present_and_later_streams_after_their_events():
    stopped, history = asyncio.Future(), [1, 2]
    feed = Feed(stopped)
    stream = feed.stream(history)
    assert await anext(stream) == 1
    history.append(3)
    feed.publish(3)
    stopped.set_result(None)
    assert [await anext(stream), await anext(stream)] == [2, 3]
    for reader in (stream, feed.stream()):
        with pytest.raises(LinkError, match="has stopped"):
            await anext(reader)


@simulated
async def test_a_slow_reader_gets_its_backlog_and_then_only_an_error(monkeypatch):
    monkeypatch.setattr(feeds, "BACKLOG", 3)
    reader = Subscription()
    for event in range(6):
        reader.put(event)
    assert [await reader.get() for _ in range(3)] == [0, 1, 2]
    reader.put("after the gap")
    with pytest.raises(LinkError, match="3 events behind"):
        await reader.get()
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(reader.get(), 1)
