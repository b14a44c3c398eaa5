"""Running a `StreamAgent` on a node: its clock, its stored bounds, its device and its listeners."""

import asyncio
import contextlib
import math
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from tmesh.consensus.seam import Send
from tmesh.consensus.sections import Collapse
from tmesh.consensus.sections.items import DIGEST_BYTES
from tmesh.consensus.streams import (
    Estimate,
    Settled,
    StoreBound,
    StreamEffect,
    StreamName,
)
from tmesh.core.devices import Device
from tmesh.fusion import KINDS, Evidence, Value, collapse
from tmesh.fusion.reports import find_leading_kind
from tmesh.node.faults import build_stream_agent
from tmesh.node.home import Home
from tmesh.node.storage.journal import Journal
from tmesh.node.storage.tick_bounds import TICKS, TickBounds
from tmesh.node.warm_up import TrailKernels, open_model

#: The first bytes of reports whose collapse takes less time than a switch of threads.
LIGHT_CODES = frozenset(kind.code for kind in KINDS.values() if not kind.opcodes)

Listener = Callable[[Estimate | Settled], None]


def has_trails(reports: Mapping[int, bytes]) -> bool:
    """Tell whether the collapse of `reports` fuses trails."""
    return find_leading_kind(reports.values()) == "trail"


class StreamHost:
    """Runs a node's streams beside its slots. A stream runs while it has a listener.

    Parameters
    ----------
    kernels
        A stream of trails signs nothing while they compile.
    run
        Calls a function unless the node has stopped, and stops the node if the function raises.
    send
        Sends a message to an agent.
    fuse
        Collapses on the node's device, or else on the given model. It runs in a worker thread.
    check
        Raises `InvalidInput` for evidence that this node must not state.
    """

    def __init__(
        self,
        home: Home,
        stack: contextlib.AsyncExitStack,
        kernels: TrailKernels,
        run: Callable[[Callable[[], None]], None],
        send: Callable[[int, bytes], None],
        fuse: Callable[[Collapse, Device], Value],
        check: Callable[[Evidence | None], None],
    ) -> None:
        genesis, self.generation = home.swarm.genesis, home.swarm.generation
        assert genesis.sections is not None
        self._run, self._send, self._fuse, self._check = run, send, fuse, check
        self._kernels = kernels
        self._bounds = TickBounds(stack.enter_context(Journal(home.folder / TICKS)), genesis.id)
        identity = genesis, home.signer, self.generation, self._bounds.read()
        self.agent = build_stream_agent(home.settings.byzantine, *identity)
        # Streams have their own thread, so that no queue of slots delays a tick.
        self._thread, self._model = ThreadPoolExecutor(1, "streams"), open_model(genesis.sections)
        self._listeners: dict[StreamName, list[Listener]] = {}
        self._loop = asyncio.get_running_loop()
        self._alarm: asyncio.TimerHandle | None = None
        self._jobs = set[asyncio.Future[Value]]()
        stack.push_async_callback(self._close)

    def subscribe(self, stream: StreamName, listener: Listener) -> None:
        """Start a stream unless it runs, and pass its events to `listener`."""
        self.agent.start(stream, self._loop.time())
        self._listeners.setdefault(stream, []).append(listener)
        self._act(())

    def unsubscribe(self, stream: StreamName, listener: Listener) -> None:
        """Remove a listener. The last one ends the stream, which the node then only relays."""
        self._listeners[stream].remove(listener)
        if not self._listeners[stream]:
            del self._listeners[stream]
            self.agent.stop(stream)

    def update(
        self, stream: StreamName, evidence: Evidence | None, time: float, max_age: float
    ) -> None:
        """Replace a stream's evidence; see `StreamAgent.update`."""
        self._check(evidence)
        self.agent.update(stream, evidence, time, max_age, self._loop.time())
        if not self._kernels.is_ready and KINDS["trail"].accepts(evidence):
            self._await_kernels(stream.id)

    def receive(self, message: bytes, source: int) -> None:
        """Handle a message from the agent `source`."""
        self._act(self.agent.receive(message, source, self._loop.time()))

    def describe(self) -> list[dict[str, Any]]:
        """Describe each running stream for the node's status."""
        return [
            {"resource": name.text, "hertz": 1 / name.period, "number": tracker.tick}
            for name in self._listeners
            for tracker in [self.agent.trackers[name.id]]
        ]

    def _act(self, effects: Iterable[StreamEffect]) -> None:
        light = list[Collapse]()
        for effect in effects:
            if isinstance(effect, Send):
                self._send(effect.to, effect.message)
            elif isinstance(effect, StoreBound):
                self._bounds.store(effect.stream.id, effect.bound)
            elif not isinstance(effect, Collapse):
                stream = (effect if isinstance(effect, Estimate) else effect.estimate).stream
                for listener in list(self._listeners.get(stream, ())):
                    listener(effect)
            elif all(report[0] in LIGHT_CODES for report in effect.reports.values()):
                light.append(effect)
            elif not self._kernels.is_ready and has_trails(effect.reports):
                self._kernels.call_when_ready(partial(self._start_job, effect))
                self._await_kernels(effect.token[:DIGEST_BYTES])
            else:
                self._start_job(effect)
        for small in light:  # a point or a choice needs no device
            fused = collapse(small.reports, small.agents, small.faults, self._model)
            self._act(self.agent.computed(small.token, fused.verdict, self._loop.time()))
        self._set_alarm()

    def _await_kernels(self, stream_id: bytes) -> None:
        """Pause a stream until the node can fuse trails."""
        if stream_id not in self.agent.paused:
            self.agent.paused.add(stream_id)
            self._kernels.call_when_ready(
                lambda: self._act(self.agent.resume(stream_id, self._loop.time()))
            )

    def _start_job(self, effect: Collapse) -> None:
        job = self._loop.run_in_executor(self._thread, self._fuse, effect, self._model)
        self._jobs.add(job)
        job.add_done_callback(partial(self._finish_job, effect.token))

    def _finish_job(self, token: bytes, job: asyncio.Future[Value]) -> None:
        self._jobs.discard(job)
        self._run(lambda: self._act(self.agent.computed(token, job.result(), self._loop.time())))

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
        self._act(self.agent.expire(max(deadline, self._loop.time())))

    async def _close(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
        self._thread.shutdown(wait=False)
        if self._jobs:  # the device closes next
            await asyncio.wait(self._jobs)
