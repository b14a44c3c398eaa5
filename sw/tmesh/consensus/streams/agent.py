"""The state machine of one agent in all streams: it takes inputs and returns effects."""

import math
from collections.abc import Mapping
from functools import partial

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.items import DIGEST_BYTES
from tmesh.consensus.streams.effects import StoreBound, StreamEffect
from tmesh.consensus.streams.items import MAX_DECIDERS, REPORT_BYTES, StreamName, encode_time
from tmesh.consensus.streams.message import TickMessage
from tmesh.consensus.streams.relay import Relay
from tmesh.consensus.streams.scope import StreamScope
from tmesh.consensus.streams.shares import MAX_STREAMS, Claims
from tmesh.consensus.streams.tracker import Tracker
from tmesh.consensus.wire import Signer
from tmesh.fusion import Evidence, Value, check_report, encode_evidence
from tmesh.support.errors import InvalidInput

#: The seconds of ticks that one stored bound covers.
BOUND_SECONDS = 1.0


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
        self.relays: dict[bytes, Relay] = {}
        self.trackers: dict[bytes, Tracker] = {}
        self.paused: set[bytes] = set()
        self._scope = StreamScope(genesis, generation, signer, genesis.neighbours[self.me])
        self._bounds = dict(bounds or {})
        #: The highest tick that the agent may have signed in each stream that is not running.
        self._last_ticks = dict(self._bounds)
        self._claims = Claims()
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
        self.trackers[stream.id] = Tracker(self._scope, relay, last, partial(self._reserve, stream))
        self._deadlines[stream.id] = now  # the caller can `update` before the first opening

    def stop(self, stream: StreamName) -> None:
        """Stop signing in a stream. Its unsettled estimates get no further notice."""
        if tracker := self.trackers.pop(stream.id, None):
            self._last_ticks[stream.id] = tracker.tick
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
        report = encode_evidence(evidence, self.me)
        check_report(report, self.me, len(self.genesis.keys))
        if len(report) > REPORT_BYTES:
            raise InvalidInput(f"evidence: a stream takes {REPORT_BYTES} bytes, not {len(report)}")
        self._scope.now = now
        self.trackers[stream.id].update(report, encode_time(time), max_age)

    def connect(self, neighbours: int) -> None:
        """Set the bitmask of the agents in range. Until then, the genesis's links count."""
        self._scope.neighbours = neighbours

    def receive(self, message: bytes, source: int, now: float) -> list[StreamEffect]:
        """Handle a message that the member `source` sent. An invalid one counts in `refused`."""
        self._scope.now = now
        try:
            decoded = TickMessage.decode(message)
            members = self.genesis.find_deciders(decoded.stream.resource).members
            if source == self.me or not members >> source & members >> self.me & 1:
                raise InvalidInput("message: it is not between two deciders of its stream")
        except InvalidInput:
            self.refused += 1
            return []
        relay = self._find_relay(decoded.stream)
        try:
            relay.hear(decoded, source)
        except InvalidInput:  # the items before a bad one count
            self.refused += 1
        self._drop_if_unclaimed(decoded.stream)
        if relay.has_news:
            self._advance(decoded.stream.id)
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

    def _find_relay(self, stream: StreamName) -> Relay:
        if stream.id not in self.relays:
            self.relays[stream.id] = Relay(self._scope, stream, partial(self._claim, stream))
        return self.relays[stream.id]

    def _claim(self, stream: StreamName, author: int, time: int) -> bool:
        loser = self._claims.renew(author, stream, time, self._scope.now)
        if loser is not None and loser != stream:
            self._drop_if_unclaimed(loser)
        return loser != stream or stream.id in self.trackers

    def _drop_if_unclaimed(self, stream: StreamName) -> None:
        if stream.id not in self.trackers and stream not in self._claims:
            self.relays.pop(stream.id, None)
            self._deadlines.pop(stream.id, None)

    def _reserve(self, stream: StreamName, tick: int) -> None:
        if tick > self._bounds.get(stream.id, 0):
            bound = self._bounds[stream.id] = tick + math.ceil(BOUND_SECONDS / stream.period) - 1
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

    def _take_effects(self) -> list[StreamEffect]:
        effects, self._scope.effects = self._scope.effects, []
        return effects
