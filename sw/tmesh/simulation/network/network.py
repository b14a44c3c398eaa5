"""An asynchronous network in simulated time: messages arrive late, twice, or never."""

import heapq
import itertools
import math
from collections.abc import Sequence
from typing import Annotated, Any, Self

import numpy as np
from pydantic import Field, model_validator

from tmesh.simulation.network.channel import Channel, Seconds
from tmesh.simulation.network.topology import Mesh
from tmesh.support.errors import InvalidInput
from tmesh.support.settings import Settings

#: Agents by number.
Agents = Annotated[tuple[Annotated[int, Field(ge=0, strict=True)], ...], Field(strict=False)]


class Partition(Settings):
    """A period in which messages pass only between agents of the same group."""

    start: Seconds
    """Simulated time at which the partition begins, in seconds."""
    end: Seconds
    """Simulated time at which the partition ends, in seconds."""
    groups: Annotated[tuple[Agents, ...], Field(strict=False)]
    """The groups, each a list of agent numbers. All unlisted agents form one more group."""

    @model_validator(mode="after")
    def _check_times_and_groups(self) -> Self:
        if self.end < self.start:
            raise InvalidInput(f"end: {self.end:g} is before start, {self.start:g}")
        members = list(itertools.chain(*self.groups))
        if len(set(members)) != len(members):
            raise InvalidInput("groups: an agent is in two groups")
        return self


class Network:
    """A simulated network that delivers messages and timers in the order of simulated time.

    All randomness comes from `rng`, so a run is reproducible. `frames` and `bytes` count the
    messages and bytes sent, including lost ones. `lost` counts the messages that the channel
    dropped, and `parted` those that a partition blocked. `moved` is the time when the mesh last
    changed.
    """

    def __init__(
        self,
        channel: Channel,
        mesh: Mesh,
        rng: np.random.Generator,
        partitions: Sequence[Partition] = (),
    ) -> None:
        self.channel, self.mesh = channel, mesh
        self.now = self._end = 0.0
        self.frames = self.bytes = self.lost = self.parted = self._received = 0
        self._medium = channel.open(rng)
        self._queue: list[tuple[float, int, int, Any]] = []
        self._order = itertools.count()
        self.moved = 0.0
        self.partitions = tuple(partitions)
        self._partitions = [
            (part, {agent: side for side, group in enumerate(part.groups) for agent in group})
            for part in partitions
        ]

    @property
    def lookahead(self) -> float:
        """The minimum delay of any message, in seconds."""
        return self.channel.minimum

    def send(self, source: int, target: int, message: Any, size: int, held: float = 0.0) -> None:
        """Put a message of `size` bytes on air, after holding it back for `held` seconds."""
        self.frames += 1
        self.bytes += size
        start = self.now + held
        for delay in self.draw_delays(source, target, start):
            self._received += size
            self._push(start + delay, target, message)

    def count_received(self) -> int:
        """Return the bytes that all agents have received or are about to, with headers."""
        return self._received

    def draw_delays(self, source: int, target: int, start: float) -> list[float]:
        """Return the delay of each copy that arrives of a message sent at the time `start`."""
        for partition, sides in self._partitions:
            if partition.start <= start < partition.end and sides.get(source) != sides.get(target):
                self.parted += 1
                return []
        delays = self._medium.transmit(source, target)
        self.lost += not delays
        for delay in delays:
            if not delay >= self.channel.minimum:
                raise InvalidInput(f"channel: a delay of {delay} s is below its minimum")
        return delays

    def wake(self, agent: int, seconds: float, token: Any) -> None:
        """Set a timer that delivers `token` to `agent` after `seconds` of simulated time.

        The simulator processes events in batches. A timer that would fire within the current batch
        is delayed to that batch's end.
        """
        self._push(max(self.now + seconds, self._end), agent, token)

    def window(self, until: float) -> list[tuple[float, int, Any]]:
        """Remove and return the next batch of arrivals, each as (time, agent, message).

        The batch is empty if nothing arrives before the time `until`. A batch lasts at most the
        channel's minimum delay, so a reply to one of its messages always arrives in a later batch.

        This call advances the clock `now` to the batch's end. Before replying to a message, the
        caller must set `now` back to that message's time.
        """
        if not self._queue or self._queue[0][0] >= until:
            return []
        return self._pop_until(self._find_window_end(self._queue[0][0]))

    def _find_window_end(self, start: float) -> float:
        # A tiny lookahead vanishes in the sum, and an empty window would end the run.
        return max(start + self.lookahead, math.nextafter(start, math.inf))

    def _pop_until(self, end: float) -> list[tuple[float, int, Any]]:
        arrived = []
        while self._queue and self._queue[0][0] < end:
            time, _, agent, message = heapq.heappop(self._queue)
            arrived.append((time, agent, message))
        self.now = self._end = end
        if self.mesh.advance(self.now):
            self.moved = self.now
        return arrived

    def _push(self, time: float, agent: int, message: Any) -> None:
        heapq.heappush(self._queue, (time, next(self._order), agent, message))
