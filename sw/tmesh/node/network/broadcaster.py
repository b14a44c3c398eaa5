"""Broadcasting a radio frame by multicast, with unicast copies for neighbours that miss it."""

from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.node.directory import Directory
from tmesh.node.network.envelope import HEAD_BYTES, Envelope, Subject
from tmesh.node.network.multicast import Multicast
from tmesh.node.network.sender_keys import FRAME_BYTES
from tmesh.node.network.transport import Messenger

#: The most bytes of an agent's frame.
AGENT_FRAME_BYTES = FRAME_BYTES - HEAD_BYTES


class Broadcaster:
    """Sends each radio frame to all neighbours: by multicast, or by unicast where that fails."""

    def __init__(
        self, group: Multicast, messenger: Messenger, directory: Directory, generation: int
    ) -> None:
        self._group, self._messenger = group, messenger
        self._directory, self._generation = directory, generation
        group.listen(messenger.deliver)

    @property
    def audience(self) -> set[int]:
        """The station numbers of the responsive neighbours that receive this node's multicast."""
        return self._group.keys.audience & self._messenger.answering

    @property
    def _members(self) -> set[int]:
        """The station numbers of the neighbours that were heard recently and are still members."""
        return self._directory.agents.keys() & self._messenger.answering

    def send_frame(self, frame: bytes) -> None:
        """Send a radio frame to all neighbours, by unicast where multicast does not reach."""
        message, audience = self._wrap(Subject.FRAME, frame), self.audience
        if audience:
            self._messenger.sent += self._group.send(message)
        for station in self._members - audience:
            self._messenger.send(station, message)

    def introduce_keys(self, stations: set[int], now: float) -> None:
        """Send the keys for reading this node's multicast to the neighbours in `stations`.

        The message also tells each neighbour whether this node receives that neighbour's multicast.
        """
        for station in self._members & stations:
            introduction = self._group.keys.build_introduction(station, now)
            self._messenger.send(station, self._wrap(Subject.SENDER_KEY, introduction))

    def send_probe(self) -> None:
        """Send an empty multicast. Call it just once a second, since the neighbours count them."""
        if self._messenger.answering:
            self._messenger.sent += self._group.send(b"")

    def find_weak_neighbours(self, now: float) -> int:
        """Return the bitmask of the agents that answer, but whose probes this node hears badly."""
        stations = bitmap(self._members)
        weak = stations & ~self._group.meter.select_good(stations, now)
        return bitmap(self._directory.agents[station] for station in bits(weak))

    def accept_keys(self, station: int, introduction: bytes) -> None:
        """Store the multicast keys that a neighbour sent. Raises `InvalidInput` if malformed."""
        self._group.keys.accept_introduction(station, introduction)

    def _wrap(self, subject: Subject, body: bytes) -> bytes:
        return Envelope(subject, self._generation, body).encode()
