"""Running a `StreamAgent` on a node: its clock, its stored bounds, its device and its listeners."""

import asyncio
import contextlib
import logging
import math
import weakref
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from tmesh.consensus.seam import Send
from tmesh.consensus.sections import Collapse
from tmesh.consensus.sections.items import DIGEST_BYTES
from tmesh.consensus.streams import (
    Acquired,
    Estimate,
    OtherRate,
    Settled,
    StoreBound,
    StreamEffect,
    StreamName,
)
from tmesh.fusion import Value
from tmesh.fusion.kinds import Evidence, is_repeatable
from tmesh.fusion.reports import name_kind
from tmesh.node.collapser import CollapseQueue, Collapser
from tmesh.node.faults import build_stream_agent
from tmesh.node.home import Home
from tmesh.node.storage.journal import Journal
from tmesh.node.storage.tick_bounds import TICKS, TickBounds
from tmesh.node.warm_up import LazyKernels
from tmesh.support.errors import InvalidInput

log = logging.getLogger("tmesh.node")

#: The seconds that a tick waits for the device.
DEVICE_PATIENCE = 1.0

Listener = Callable[[Estimate | Settled], None]


class StreamHost:
    """Runs a node's streams beside its slots. A stream runs while it has a listener.

    Parameters
    ----------
    collapser
        Computes the ticks' values. A stream signs nothing while its kernels compile.
    run
        Calls a function unless the node has stopped, and stops the node if the function raises.
    send
        Sends a message to an agent.
    check
        Raises `InvalidInput` for evidence that this node must not state.
    count_tick
        Counts a tick that has ended. Its argument tells whether the tick has a certificate.
    """

    def __init__(
        self,
        home: Home,
        stack: contextlib.AsyncExitStack,
        collapser: Collapser,
        run: Callable[[Callable[[], None]], None],
        send: Callable[[int, bytes], None],
        check: Callable[[Evidence | None], None],
        count_tick: Callable[[bool], None],
    ) -> None:
        genesis, self.generation = home.swarm.genesis, home.swarm.generation
        self._run, self._send, self._check = run, send, check
        self._count_tick = count_tick
        self._collapser = collapser
        self._lane = CollapseQueue(
            self._take_value, lambda job: [_find_stream_id(job)], DEVICE_PATIENCE
        )
        self._bounds = TickBounds(stack.enter_context(Journal(home.folder / TICKS)), genesis.id)
        identity = genesis, home.signer, self.generation, self._bounds.read()
        self.agent = build_stream_agent(home.settings.byzantine, *identity)
        self._listeners: dict[StreamName, dict[weakref.WeakMethod[Listener], object]] = {}
        self._loop = asyncio.get_running_loop()
        self._alarm: asyncio.TimerHandle | None = None

    def subscribe(self, stream: StreamName, listener: Listener, waiters: object) -> None:
        """Start a stream unless it runs, and pass its events to the method `listener`.

        The subscription ends once the method's object is garbage. Until then the host keeps
        `waiters`, since asyncio itself keeps no task alive that waits for an event.
        """
        self._end_unheard()
        self.agent.start(stream, self._loop.time())
        self._listeners.setdefault(stream, {})[weakref.WeakMethod(listener)] = waiters
        self._set_alarm()

    def unsubscribe(self, stream: StreamName, listener: Listener) -> None:
        """Remove a listener. The last one ends the stream, which the node then only relays."""
        self._listeners.get(stream, {}).pop(weakref.WeakMethod(listener), None)
        self._end_unheard()

    def update(
        self, stream: StreamName, evidence: Evidence | None, time: float, max_age: float
    ) -> None:
        """Replace a stream's evidence; see `StreamAgent.update`."""
        if not is_repeatable(evidence):
            raise InvalidInput("evidence: a stream would commit a transaction in each tick")
        self._check(evidence)
        self.agent.update(stream, evidence, time, max_age, self._loop.time())
        if kernels := self._collapser.find_missing(name_kind(evidence)):
            self._await_kernels(kernels, stream.id)

    def receive(self, message: bytes, source: int) -> None:
        """Handle a message from the agent `source`."""
        self._act(self.agent.receive(message, source, self._loop.time()))

    def describe(self) -> list[dict[str, Any]]:
        """Describe each running stream for the node's status."""
        self._end_unheard()
        return [
            {"resource": name.text, "hertz": 1 / name.period, "number": tracker.tick}
            for name in self._listeners
            for tracker in [self.agent.trackers[name.id]]
        ]

    def _end_unheard(self) -> None:
        """Forget the listeners that are garbage, and end the streams without any."""
        for stream, listeners in list(self._listeners.items()):
            for reference in [reference for reference in listeners if reference() is None]:
                del listeners[reference]
            if not listeners:
                del self._listeners[stream]
                self.agent.stop(stream)

    def _act(self, effects: Iterable[StreamEffect]) -> None:
        jobs: list[Collapse] = []
        for effect in effects:
            match effect:
                case Send(to, message):
                    self._send(to, message)
                case StoreBound(stream, bound):
                    self._bounds.store(stream.id, bound)
                case Collapse():
                    jobs.append(effect)
                case Estimate(stream) | Settled(Estimate(stream)):
                    if isinstance(effect, Settled):
                        self._count_tick(effect.certificate is not None)
                    for reference in list(self._listeners.get(stream, ())):
                        if listener := reference():
                            listener(effect)
                case Acquired(stream, number):
                    text = "stream %r: tick %d acquired a new map, from which the swarm tracks"
                    log.info(text, stream.text, number)
                case OtherRate(stream, member, theirs):
                    text = "stream %r: agent %d runs it at %g Hz, but this node at %g Hz"
                    log.warning(text, stream.text, member, 1 / theirs.period, 1 / stream.period)
        for job in jobs:  # last, since a light one causes further effects at once
            if kernels := self._collapser.find_awaited(job):
                self._await_kernels(kernels, _find_stream_id(job))
            self._collapser.submit(self._lane, _find_stream_id(job), job)
        self._set_alarm()

    def _take_value(self, token: bytes, value: Value) -> None:
        self._act(self.agent.computed(token, value, self._loop.time()))

    def _await_kernels(self, kernels: LazyKernels, stream_id: bytes) -> None:
        """Pause a stream until the node has loaded these kernels."""
        if stream_id not in self.agent.paused:
            self.agent.paused.add(stream_id)
            kernels.call_when_ready(
                lambda: self._act(self.agent.resume(stream_id, self._loop.time()))
            )

    def _set_alarm(self) -> None:
        deadline = self.agent.deadline
        if self._alarm is None or self._alarm.when() != deadline:
            if self._alarm is not None:
                self._alarm.cancel()
            wake = partial(self._wake, deadline)
            is_idle = deadline == math.inf
            self._alarm = None if is_idle else self._loop.call_at(deadline, self._run, wake)

    def _wake(self, deadline: float) -> None:
        self._alarm = None  # the loop may call a little early
        self._end_unheard()
        self._act(self.agent.expire(max(deadline, self._loop.time())))


def _find_stream_id(job: Collapse) -> bytes:
    return job.token[:DIGEST_BYTES]
