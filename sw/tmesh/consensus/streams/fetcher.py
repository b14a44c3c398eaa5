"""Fetching the certificates of missing checkpoints from the neighbours.

An item that names a missing checkpoint is deferred: it neither counts, nor is it forwarded. An
honest neighbour therefore holds the checkpoint of each item that it sends, and can be asked for it.
An item that names an invented checkpoint never counts, as if its author were silent.
"""

from collections import defaultdict, deque
from collections.abc import Mapping
from typing import NamedTuple

from tmesh.consensus.shares import Shares
from tmesh.consensus.streams.certificate import TickCertificate
from tmesh.consensus.streams.checkpoints import Checkpoints
from tmesh.consensus.streams.items import StreamName
from tmesh.consensus.streams.message import CheckpointMessage, TickMessage
from tmesh.consensus.streams.relay import PRESENCE, StreamRelay
from tmesh.consensus.streams.scope import HANDLING_BYTES, StreamScope
from tmesh.support.errors import InvalidInput

#: The bytes a second of the certificates that the agent checks for one neighbour.
CHECK_RATE = 4e5

#: The deferred items of one neighbour in all streams, for each member of the swarm.
DEFERRED = 4

#: The periods after which a request counts as lost.
TIMEOUT = 1 / 3


class _Deferred(NamedTuple):
    message: TickMessage  # with one item
    heard: float


class Fetcher:
    """Requests, serves and verifies checkpoints for all streams. `relays` holds them by id."""

    def __init__(self, scope: StreamScope, relays: Mapping[bytes, StreamRelay]) -> None:
        self._scope, self._relays = scope, relays
        room = DEFERRED * len(scope.genesis.keys)
        #: By neighbour, since the items' signatures are not yet checked.
        self._deferred = defaultdict[int, deque[_Deferred]](lambda: deque(maxlen=room))
        #: By neighbour: the last request to it, and when that times out.
        self._requests: dict[int, tuple[CheckpointMessage, float]] = {}
        self._checks = Shares(CHECK_RATE, CHECK_RATE)

    def screen(self, message: TickMessage, source: int) -> TickMessage:
        """Return a message without the items that must wait, and request their checkpoints."""
        held, ready = self._get_checkpoints(message.stream.id), []
        for item in message.items:
            if number := held.find_missing(item):
                single = TickMessage(message.stream, message.tick, message.distant, (item,))
                self._deferred[source].append(_Deferred(single, self._scope.now))
                self._request(message.stream, number, source)
            else:
                ready.append(item)
        return message if len(ready) == len(message.items) else message._replace(items=(*ready,))

    def release(self, stream: StreamName) -> list[tuple[TickMessage, int]]:
        """Return a stream's recent items that need wait no longer, each with its source."""
        held, released = self._get_checkpoints(stream.id), []
        for source, queue in self._deferred.items():
            for _ in range(len(queue)):
                message, heard = entry = queue.popleft()
                if message.stream != stream or held.find_missing(*message.items):
                    queue.append(entry)
                elif self._scope.now <= heard + PRESENCE * stream.period:
                    released.append((message, source))
        return released

    def serve(self, request: CheckpointMessage, source: int) -> None:
        """Send a decider the checkpoint that it asks for, or else a newer one."""
        relay, scope = self._relays.get(request.stream_id), self._scope
        if relay is None or not relay.deciders.members >> source & 1:
            return
        held = relay.checkpoints
        number = request.number if request.number in held else held.newest
        if number >= request.number and scope.replies.allows(source, scope.now):
            reply = CheckpointMessage(request.stream_id, number, held.certificates[number].encoded)
            scope.reply(source, [reply.encode()])

    def verify(self, reply: CheckpointMessage, source: int) -> TickCertificate | None:
        """Return a reply's certificate, unless it is needless or beyond its sender's share.

        Raises `InvalidInput` if it proves no checkpoint of this stream and these members.
        """
        scope, cost = self._scope, HANDLING_BYTES + len(reply.certificate)
        if (
            reply.number in self._get_checkpoints(reply.stream_id)
            or not self._checks.take(source, cost, scope.now)
            or all(message.stream.id != reply.stream_id for message, _ in self._deferred[source])
        ):
            return None
        certificate = TickCertificate.decode(reply.certificate, scope.genesis)
        tick = certificate.stream.id, certificate.generation, certificate.number
        if tick != (reply.stream_id, scope.generation, reply.number):
            raise InvalidInput("checkpoint: its certificate is of another tick")
        if not certificate.verdict.checkpoint:
            raise InvalidInput("checkpoint: the certified value carries none")
        return certificate

    def _request(self, stream: StreamName, number: int, source: int) -> None:
        """Ask for a checkpoint, unless f + 1 neighbours were just asked: one of them is honest."""
        scope, request = self._scope, CheckpointMessage(stream.id, number)
        asked = [
            neighbour
            for neighbour, (last, timeout) in self._requests.items()
            if last == request and scope.now < timeout
        ]
        faults = scope.genesis.find_deciders(stream.resource).faults
        if source not in asked and len(asked) <= faults:
            self._requests[source] = request, scope.now + TIMEOUT * stream.period
            scope.reply(source, [request.encode()])

    def _get_checkpoints(self, stream_id: bytes) -> Checkpoints:
        relay = self._relays.get(stream_id)
        return Checkpoints() if relay is None else relay.checkpoints
