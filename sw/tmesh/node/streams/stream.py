"""The handle that `Node.stream` returns."""

import asyncio
import time as clock
import weakref
from collections.abc import Callable
from typing import Self

from tmesh.consensus.streams import Estimate, Settled, StreamName, TickCertificate
from tmesh.consensus.streams.claims import MAX_STREAMS
from tmesh.fusion.kinds import Evidence
from tmesh.node.connection import RESTART_SECONDS
from tmesh.node.streams.host import StreamHost
from tmesh.node.streams.recording import Recorder
from tmesh.node.streams.ticks import BaseTick, Unsettled
from tmesh.support.errors import InvalidInput, LinkError, TMeshError

#: For each host and stream, the timer that refers to the handle with the newest evidence.
_LEASES = weakref.WeakKeyDictionary[StreamHost, dict[StreamName, asyncio.TimerHandle]]()


class Tick(BaseTick[asyncio.Event]):
    """A tick of a `Stream`, with its `number`, `generation` and `estimate`."""

    _callbacks: tuple[Callable[[TickCertificate | None], None], ...] = ()

    async def certificate(self) -> TickCertificate | None:
        """Wait for the tick's certificate. Return None if the tick was dropped."""
        await self._ended.wait()
        return self._certificate

    # For the node

    def call_at_end(self, callback: Callable[[TickCertificate | None], None]) -> None:
        """Pass the result of `certificate` to `callback`, without the cost of a task."""
        if self._ended.is_set():
            callback(self._certificate)
        else:
            self._callbacks += (callback,)

    def settle(self, certificate: TickCertificate | None) -> None:
        super().settle(certificate)
        for callback in self._callbacks:
            callback(certificate)


class Stream:
    """A running stream of a `tmesh.Node`: `update` feeds it, and ``async for`` yields its ticks.

    A slow reader skips to the newest tick. `close`, or the end of a ``with`` block, ends the
    iteration. If nothing refers to this handle any more, the stream runs until its evidence
    expires, or until the node needs room for another. Once the node has stopped for good, `update`
    and the iteration raise `LinkError`.

    A handle yields each tick once, so each reader needs its own. The handles of one node share the
    stream, and the newest evidence counts, with its handle's `max_age`.
    """

    def __init__(self, name: StreamName, max_age: float, recorder: Recorder | None) -> None:
        self.name, self._max_age, self._unsettled = name, max_age, Unsettled(recorder)
        self.is_closed = False
        #: The seconds that the stream waits for its node to start again after a change of members.
        self.patience = RESTART_SECONDS
        self._host: StreamHost | None = None
        self._newest: Tick | None = None
        self._news = asyncio.Event()
        self._error: TMeshError | None = None
        self._timeout: asyncio.TimerHandle | None = None
        self._lease: asyncio.TimerHandle | None = None

    def update(self, evidence: Evidence | None, time: float | None = None) -> None:
        """Replace this robot's evidence for the next ticks, without blocking. None abstains.

        `time` is when the evidence was measured, in seconds; by default ``time.time()``. Raises
        `InvalidInput` for bad evidence, and the earlier evidence then stays.
        """
        if self.is_closed:
            raise self._error or InvalidInput("stream: it is closed")
        if self._host is not None:  # else the members are changing, and their numbers with them
            measured = clock.time() if time is None else time
            self._host.update(self.name, evidence, measured, self._max_age)
            _end_lease(self._host, self.name)
            if evidence is not None:
                timer = asyncio.get_running_loop().call_later(self._max_age, self._release)
                self._lease = _LEASES.setdefault(self._host, {})[self.name] = timer

    def close(self) -> None:
        """End this handle. Without another one, the node then only relays the stream."""
        self._detach()
        self.is_closed = True
        self._news.set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Tick:
        while not self.is_closed:
            if self._newest is not None:
                tick, self._newest = self._newest, None
                tick.keep_alive(self)
                return tick
            self._news.clear()
            await self._news.wait()
        raise self._error or StopAsyncIteration

    # For the node

    def attach(self, host: StreamHost) -> None:
        """Run the stream on a node that has started."""
        self._detach()
        for name in list(_LEASES.get(host, ())):  # the oldest evidence comes first
            if self.name.id not in host.agent.trackers and len(host.describe()) >= MAX_STREAMS:
                _end_lease(host, name)
        host.subscribe(self.name, self._hear, waiters=(self._news, self._unsettled))
        self._host = host

    def suspend(self, *, may_restart: bool) -> None:
        """Note that the node has stopped. The stream fails unless the node restarts in time."""
        self._detach()
        error = LinkError("the node has stopped")
        if may_restart and self.patience:
            self._timeout = asyncio.get_running_loop().call_later(self.patience, self.fail, error)
        else:
            self.fail(error)

    def fail(self, error: TMeshError) -> None:
        """Close the stream, so that its calls raise `error`."""
        if not self.is_closed:
            self._error = error
            self.close()

    def _release(self) -> None:
        if self._host and self._lease and not self._lease.cancelled():
            _end_lease(self._host, self.name)

    def _detach(self) -> None:
        self._release()
        if self._timeout is not None:
            self._timeout.cancel()
        if self._host is not None:
            self._host.unsubscribe(self.name, self._hear)
        self._host = self._newest = None
        self._unsettled.drop_all()

    def _hear(self, event: Estimate | Settled) -> None:
        if isinstance(event, Settled):
            try:
                self._unsettled.settle(
                    event.estimate.number, event.estimate.count, event.certificate
                )
            except TMeshError as error:  # a full disk ends the recording's stream, not the node
                self.fail(error)
        elif self._host is not None:
            self._newest = Tick(self._host.generation, event, asyncio.Event())
            self._unsettled.add(self._newest)
            self._news.set()


def _end_lease(host: StreamHost, name: StreamName) -> None:
    if timer := _LEASES.get(host, {}).pop(name, None):
        timer.cancel()
