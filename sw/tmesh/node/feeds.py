"""Publish and subscribe: delivering a node's events to the callers that wait for them."""

import asyncio
import contextlib
import weakref
from collections.abc import AsyncGenerator, Hashable, Iterable, Iterator

from tmesh.support.errors import LinkError

#: Events that a reader may fall behind before it gets an error instead of more.
BACKLOG = 1 << 16


class Subscription[EventT]:
    """A queue of the node's events that one subscriber has not read yet."""

    def __init__(self) -> None:
        self._queue = asyncio.Queue[EventT | LinkError]()
        self._has_failed = False

    def put(self, event: EventT | LinkError) -> None:
        """Queue an event, or the error that ends the subscription."""
        if self._queue.qsize() >= BACKLOG:
            event = LinkError(f"the reader fell {BACKLOG:,} events behind")
        if not self._has_failed:
            self._queue.put_nowait(event)
            self._has_failed = isinstance(event, LinkError)

    async def get(self) -> EventT:
        """Wait for the next event, and return it.

        Raises `LinkError` if the node has stopped, or if this subscriber fell too far behind.
        """
        event = await self._queue.get()
        if isinstance(event, LinkError):
            raise event
        return event


class Feed[EventT]:
    """Delivers a node's events to subscribers, until the future `stopped` is done.

    An event may be published under a `key`, a label such as the slot that it concerns. It then
    reaches only the subscribers that asked for that label.
    """

    def __init__(self, stopped: asyncio.Future[None]) -> None:
        self._subscriptions: dict[Hashable, set[Subscription[EventT]]] = {}
        self._stopped = stopped
        stopped.add_done_callback(lambda _: self._end_all())

    def publish(self, event: EventT, key: Hashable = None) -> None:
        """Hand an event to the subscribers that asked for the label `key`, such as a slot.

        With None, the event reaches only the subscribers that gave no label.
        """
        # The garbage collector may end a subscription meanwhile.
        for subscription in [*self._subscriptions.get(key, ())]:
            subscription.put(event)

    def count_subscribers(self, key: Hashable) -> int:
        """Count the subscribers that asked for the label `key`."""
        return len(self._subscriptions.get(key, ()))

    def publish_to_all(self, event: EventT | LinkError) -> None:
        """Hand an event to all subscribers, whichever events they subscribed to."""
        for subscriptions in [*self._subscriptions.values()]:
            for subscription in [*subscriptions]:
                subscription.put(event)

    @contextlib.contextmanager
    def subscribe(self, key: Hashable = None) -> Iterator[Subscription[EventT]]:
        """Subscribe to the events published under `key`, for the duration of a `with` block."""
        subscription = Subscription[EventT]()
        self._subscriptions.setdefault(key, set()).add(subscription)
        if self._stopped.done():
            self._end_all()
        try:
            yield subscription
        finally:
            self._subscriptions[key].remove(subscription)
            if not self._subscriptions[key]:
                del self._subscriptions[key]

    def stream(self, first: Iterable[EventT] = ()) -> AsyncGenerator[EventT]:
        """Yield the initial events `first`, and then each event from this call on.

        The stream omits events that `publish` addresses to a label, such as one slot. Raises
        `LinkError` when the node stops, or if the reader falls too far behind.
        """
        stack = contextlib.ExitStack()
        subscription = stack.enter_context(self.subscribe())
        initial = list(first)

        async def read_events() -> AsyncGenerator[EventT]:
            with stack:
                for event in initial:
                    yield event
                while True:
                    yield await subscription.get()

        events = read_events()
        weakref.finalize(events, stack.close)  # a generator that never starts runs no clean-up
        return events

    def _end_all(self) -> None:
        self.publish_to_all(LinkError("the node has stopped"))
