"""The state machine of one agent in all streams: it takes inputs and returns effects."""

import math
from collections.abc import Mapping
from functools import partial

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.items import DIGEST_BYTES, Form
from tmesh.consensus.shares import Shares
from tmesh.consensus.streams.claims import MAX_STREAMS, Claims
from tmesh.consensus.streams.effects import StoreBound, StreamEffect
from tmesh.consensus.streams.fetcher import Fetcher
from tmesh.consensus.streams.items import MAX_DECIDERS, REPORT_BYTES, StreamName, encode_time
from tmesh.consensus.streams.message import (
    CheckpointMessage,
    TickMessage,
    decode_message,
    find_max_bytes,
)
from tmesh.consensus.streams.relay import StreamRelay
from tmesh.consensus.streams.scope import StreamScope
from tmesh.consensus.streams.tracker import Tracker
from tmesh.consensus.wire import Signer
from tmesh.fusion import Value, check_report, encode_evidence
from tmesh.fusion.kinds import Evidence, freeze_evidence
from tmesh.support.errors import InvalidInput

#: The seconds of ticks that one stored bound covers.
BOUND_SECONDS = 1.0

#: The invalid messages that a neighbour may send in a second. Beyond them, it is not read.
REFUSALS = 100

#: The bound of this name counts the agent's starts. It is no text, so no user's stream has it.
_STARTS = StreamName(b"\xff starts", 1_000_000)


class StreamAgent:
    """The member `signer` of the swarm `genesis`, in all its streams.

    It has no clock, socket, disk or device. Calls take `now`, the host's monotonic time in seconds.
    They return effects, which the host carries out in order (`tmesh.consensus.streams.effects`).
    The host calls `expire` at `deadline`, which any call can change.

    Parameters
    ----------
    generation
        The number of geneses before this one.
    bounds
        By stream id, the last `StoreBound` that the agent requested under this genesis.

    Attributes
    ----------
    relays, trackers
        By stream id, the streams that the agent holds, and those that its user started.
    paused
        The ids of the streams that the agent only relays until `resume`. The host adds them.
    refused
        The number of received messages that were invalid.
    """

    def __init__(
        self,
        genesis: Genesis,
        signer: Signer,
        generation: int = 0,
        bounds: Mapping[bytes, int] | None = None,
    ) -> None:
        self.genesis, self.me, self.refused = genesis, signer.author, 0
        self.relays: dict[bytes, StreamRelay] = {}
        self.trackers: dict[bytes, Tracker] = {}
        self.paused: set[bytes] = set()
        self._scope = StreamScope(genesis, generation, signer, genesis.neighbours[self.me])
        self._fetcher = Fetcher(self._scope, self.relays)
        self._bounds = dict(bounds or {})
        #: The highest tick that the agent may have signed in each stream that is not running.
        self._last_ticks = dict(self._bounds)
        self._claims, self._max_bytes = Claims(), find_max_bytes(len(genesis.keys))
        self._refusals = Shares(REFUSALS, REFUSALS)
        #: By neighbour and author: the new streams. Each draws messages between all members.
        self._new_streams = Shares(MAX_STREAMS, MAX_STREAMS)
        self._deadlines: dict[bytes, float] = {}

    @property
    def deadline(self) -> float:
        """The time at which the host must call `expire`, or infinity."""
        return min(self._deadlines.values(), default=math.inf)

    def start(self, stream: StreamName, now: float) -> None:
        """Begin to sign in a stream, unless the agent does already. It abstains until `update`.

        Raises `InvalidInput` for a stream of another team, or for too many streams or members.
        """
        deciders = self.genesis.find_deciders(stream.resource)
        if not deciders.members >> self.me & 1:
            raise InvalidInput(f"resource: {stream.text!r} is of a team without agent {self.me}")
        if deciders.size > MAX_DECIDERS:
            raise InvalidInput(f"stream: {deciders.size} deciders are more than {MAX_DECIDERS}")
        if stream.id in self.trackers:
            return
        if len(self.trackers) >= MAX_STREAMS:
            raise InvalidInput(f"stream: a node runs at most {MAX_STREAMS}")
        self._scope.now, relay = now, self._find_relay(stream)
        last, relay.is_started = self._last_ticks.get(stream.id, 0), True
        reserve = partial(self._reserve, stream)
        self.trackers[stream.id] = Tracker(self._scope, relay, last, reserve, self._count_start)
        self._deadlines[stream.id] = now  # the caller can `update` before the first opening

    def stop(self, stream: StreamName) -> None:
        """Stop signing in a stream. Its unsettled estimates get no further notice."""
        if tracker := self.trackers.pop(stream.id, None):
            self._last_ticks[stream.id] = tracker.reached
            self.relays[stream.id].is_started = False
            self._drop_if_unclaimed(stream)

    def resume(self, stream_id: bytes, now: float) -> list[StreamEffect]:
        """Sign again in a stream among `paused`."""
        self._scope.now = now
        self.paused.discard(stream_id)
        self._advance(stream_id)
        return self._take_effects()

    def update(
        self, stream: StreamName, evidence: Evidence | None, time: float, max_age: float, now: float
    ) -> None:
        """Replace the evidence for a started stream's next ticks; None abstains.

        `time` is when the evidence was measured, in seconds. After `max_age` seconds from `now`,
        the agent abstains. Raises `InvalidInput` for evidence that other members would refuse.
        """
        evidence = freeze_evidence(evidence)
        report = encode_evidence(evidence, self.me)
        check_report(report, self.me, len(self.genesis.keys))
        if len(report) > REPORT_BYTES:
            raise InvalidInput(f"evidence: a stream takes {REPORT_BYTES} bytes, not {len(report)}")
        self._scope.now = now
        self.trackers[stream.id].update(report, encode_time(time), max_age, evidence)

    def connect(self, neighbours: int) -> None:
        """Set the bitmask of the agents in range. Until then, the genesis's links count."""
        self._scope.neighbours = neighbours

    def receive(self, message: bytes, source: int, now: float) -> list[StreamEffect]:
        """Handle a message that the member `source` sent. An invalid one counts in `refused`."""
        self._scope.now = now
        if not self._refusals.allows(source, now):
            return []
        try:
            decoded = decode_message(message, self._max_bytes)
            if isinstance(decoded, TickMessage):
                self._hear(decoded, source)
            else:
                self._hear_checkpoint(decoded, source)
        except InvalidInput:
            self._refuse(source)
        return self._take_effects()

    def expire(self, now: float) -> list[StreamEffect]:
        """Do the work that is due by `now`."""
        self._scope.now = now
        for stream_id in [key for key, deadline in self._deadlines.items() if deadline <= now]:
            self._advance(stream_id)
        return self._take_effects()

    def computed(self, token: bytes, verdict: Value, now: float) -> list[StreamEffect]:
        """Handle the result of the `Collapse` effect with this `token`."""
        self._scope.now, stream_id = now, token[:DIGEST_BYTES]
        if tracker := self.trackers.get(stream_id):
            tracker.take_value(token, verdict)
            self._advance(stream_id)
        return self._take_effects()

    def _hear(self, message: TickMessage, source: int) -> None:
        stream = message.stream
        members = self.genesis.find_deciders(stream.resource).members
        if source == self.me or not members >> source & members >> self.me & 1:
            raise InvalidInput("message: it is not between two deciders of its stream")
        message = self._fetcher.screen(message, source)
        if stream.id not in self.relays and not self._charge_stream(message, source, members):
            return
        relay = self._find_relay(stream)
        try:
            relay.hear(message, source)
        finally:  # the items before a bad one count
            self._drop_if_unclaimed(stream)
            if relay.has_news:
                self._advance(stream.id)

    def _hear_checkpoint(self, message: CheckpointMessage, source: int) -> None:
        if not message.certificate:
            self._fetcher.serve(message, source)
        elif certificate := self._fetcher.verify(message, source):
            self._find_relay(certificate.stream).checkpoints.add(certificate)
            self._advance(message.stream_id)
            self._drop_if_unclaimed(certificate.stream)

    def _hear_deferred(self, relay: StreamRelay) -> None:
        relay.checkpoints.has_news = False
        for message, source in self._fetcher.release(relay.stream):
            try:
                relay.hear(message, source)
            except InvalidInput:
                self._refuse(source)

    def _refuse(self, source: int) -> None:
        self.refused += 1
        self._refusals.charge(source, 1, self._scope.now)

    def _charge_stream(self, message: TickMessage, source: int, members: int) -> bool:
        """Charge a new stream to the authors of its openings. Tell whether each share allows it."""
        authors = {item.author for item in message.items if item.form == Form.OPENING}
        return bool(authors) and all(
            members >> author & 1 and self._new_streams.take((source, author), 1, self._scope.now)
            for author in authors
        )

    def _find_relay(self, stream: StreamName) -> StreamRelay:
        if stream.id not in self.relays:
            self.relays[stream.id] = StreamRelay(self._scope, stream, partial(self._claim, stream))
        return self.relays[stream.id]

    def _claim(self, stream: StreamName, author: int, time: int) -> None:
        if loser := self._claims.renew(author, stream, time, self._scope.now):
            self._drop_if_unclaimed(loser)
        if stream.id not in self.trackers:
            for stream_id, tracker in self.trackers.items():
                if self.relays[stream_id].stream.resource == stream.resource:
                    tracker.note_other_rate(author, stream)

    def _drop_if_unclaimed(self, stream: StreamName) -> None:
        if stream.id not in self.trackers and stream not in self._claims:
            self.relays.pop(stream.id, None)
            self._deadlines.pop(stream.id, None)

    def _reserve(self, stream: StreamName, tick: int) -> None:
        if tick > self._bounds.get(stream.id, 0):
            # Only the progress of n − f moves the bound ahead, so a few cannot run away.
            passed = min(tick - 1, self.relays[stream.id].rear)
            self._store(stream, max(tick, passed + math.ceil(BOUND_SECONDS / stream.period)))

    def _count_start(self) -> int:
        self._store(_STARTS, self._bounds.get(_STARTS.id, 0) + 1)
        return self._bounds[_STARTS.id]

    def _store(self, stream: StreamName, bound: int) -> None:
        self._bounds[stream.id] = bound
        self._scope.effects.append(StoreBound(stream, bound))

    def _advance(self, stream_id: bytes) -> None:
        relay = self.relays.get(stream_id)
        tracker = None if stream_id in self.paused else self.trackers.get(stream_id)
        if relay is not None:
            if tracker is not None:
                tracker.advance()
            relay.advance()
            own = math.inf if tracker is None else tracker.deadline
            self._deadlines[stream_id] = min(relay.deadline, own)
            if relay.checkpoints.has_news:
                self._hear_deferred(relay)
                self._advance(stream_id)

    def _take_effects(self) -> list[StreamEffect]:
        effects, self._scope.effects = self._scope.effects, []
        return effects
