"""The network of agents that share one radio channel."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from tmesh.simulation.network.channel import RadioChannel
from tmesh.simulation.network.network import Network, Partition
from tmesh.simulation.network.radio import RadioMedium
from tmesh.simulation.network.topology import Mesh

#: The most transmissions of a frame for one receiver: the short retry limit of IEEE 802.11.
UNICAST_ATTEMPTS = 7


class _Unicast(NamedTuple):
    target: int
    message: Any
    size: int
    attempt: int


class RadioNetwork(Network):
    """A simulated network in which all agents broadcast on one shared radio channel.

    The argument `channel` holds the channel's parameters, and the attribute `radio` simulates it.
    Each agent has a send queue, which a broadcast enters after a fixed delay of `channel.minimum`
    seconds. Agents on different sides of a partition neither hear nor disturb each other.

    `delivery` optionally maps (sender, receiver) to the measured share of broadcasts that arrive.
    If the mesh has no link for such a pair, a one-way link is added.
    """

    def __init__(
        self,
        channel: RadioChannel,
        mesh: Mesh,
        rng: np.random.Generator,
        partitions: Sequence[Partition] = (),
        delivery: Mapping[tuple[int, int], float] | None = None,
    ) -> None:
        super().__init__(channel, mesh, rng, partitions)
        self._loss, self._header_bytes = channel.loss, channel.profile.header_bytes
        self._delivery = delivery or {}
        self._one_way = [list[int]() for _ in mesh.ever]
        for (source, target), share in self._delivery.items():
            if share and target not in mesh.ever[source]:
                self._one_way[source].append(target)
        self._linked = self._describe_links()
        self.radio = RadioMedium(channel.profile, self._list_links(), rng)

    def broadcast(self, source: int, message: Any, size: int) -> None:
        """Queue `message` for broadcast from the agent `source` to all agents in radio range.

        `size` is the message's length in bytes. Raises `InvalidInput` if it exceeds the radio's
        largest payload.
        """
        self.frames += 1
        self.bytes += self._header_bytes + size
        self.radio.queue_frame(self.now + self.lookahead, source, message, size)

    def unicast(self, source: int, target: int, message: Any, size: int) -> None:
        """Queue `message` like a broadcast, but deliver it only to `target`.

        If the target misses it, the frame returns to the end of the queue, up to `UNICAST_ATTEMPTS`
        in all. Acknowledgements take no airtime.
        """
        self.broadcast(source, _Unicast(target, message, size, attempt=1), size)

    def find_delivery(self, source: int, target: int) -> float:
        """Return the chance that a frame reaches an agent in range, unless it collides."""
        return (1 - self._loss) * self._delivery.get((source, target), 1)

    def count_received(self) -> int:
        return super().count_received() + self.radio.received

    def window(self, until: float) -> list[tuple[float, int, Any]]:
        """Simulate the radio, and return the next batch of arrivals as (time, receiver, message).

        A broadcast arrives once for each agent that hears it. A batch is sorted by time, and spans
        at most the channel's minimum delay. It is empty if nothing arrives before the time `until`.
        The clock `now` advances to the batch's end.
        """
        arrived = list[tuple[float, int, Any]]()
        while not arrived:
            start = min(self._queue[0][0] if self._queue else math.inf, self.radio.next_time)
            if start >= until:
                break
            self.now = start
            if self._linked != (linked := self._describe_links()):
                self._linked, self.radio.links = linked, self._list_links()
            end = self._find_window_end(start)
            for time, source, frame, receivers in self.radio.advance(end):
                if type(frame) is not _Unicast:
                    arrived += [(time, receiver, frame) for receiver in receivers]
                elif frame.target in receivers:
                    arrived.append((time, frame.target, frame.message))
                elif frame.attempt < UNICAST_ATTEMPTS:
                    self.broadcast(source, frame._replace(attempt=frame.attempt + 1), frame.size)
            arrived += self._pop_until(end)
        arrived.sort(key=lambda arrival: arrival[0])
        return arrived

    def _describe_links(self) -> tuple[float, list[dict[int, int]]]:
        """Return a value to compare with an earlier one, to detect changes of the radio links.

        It holds the time of the mesh's last change, and which side each agent is on in each active
        partition.
        """
        now = self.now
        return self.moved, [
            sides for part, sides in self._partitions if part.start <= now < part.end
        ]

    def _list_links(self) -> list[dict[int, float]]:
        partitions = self._describe_links()[1]
        return [
            {
                other: self.find_delivery(agent, other)
                for other in near.tolist() + self._one_way[agent]
                if all(sides.get(agent) == sides.get(other) for sides in partitions)
            }
            for agent, near in enumerate(self.mesh.neighbours)
        ]
