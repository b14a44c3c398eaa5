"""Each member's share of an agent's memory and traffic."""

import math
from collections import defaultdict
from collections.abc import Hashable
from typing import NamedTuple

from tmesh.consensus.streams.items import StreamName

#: The most streams that a user starts, and so the most that an agent relays for each member.
MAX_STREAMS = 8

#: Seconds without an opening after which a member's stream gives way to any other.
STALE_SECONDS = 60.0


class _Claim(NamedTuple):
    #: The time that the author signed in its last opening, and the agent's own time at its arrival.
    signed: int
    heard: float


class Claims:
    """The streams that an agent relays, at most `MAX_STREAMS` on behalf of each author.

    An author's streams with the latest signed times stay. A third party therefore cannot displace
    them by replaying that author's openings of earlier streams. A new stream draws messages between
    all members, so an author replaces at most `MAX_STREAMS` in a second.
    """

    def __init__(self) -> None:
        self._claims = defaultdict[int, dict[StreamName, _Claim]](dict)
        self._replacing = RateLimit()

    def __contains__(self, stream: StreamName) -> bool:
        return any(stream in claims for claims in self._claims.values())

    def renew(self, author: int, stream: StreamName, signed: int, now: float) -> StreamName | None:
        """Note an opening with the time `signed`. Return the stream that loses its place."""
        claims = self._claims[author]
        claims[stream] = _Claim(signed, now)
        if len(claims) <= MAX_STREAMS:
            return None
        ranks = {name: (now - c.heard < STALE_SECONDS, c.signed) for name, c in claims.items()}
        loser = min(ranks, key=ranks.__getitem__)
        if not self._replacing.allows(author, now):
            loser = stream
        if loser != stream:
            self._replacing.charge(author, 1 / MAX_STREAMS, now)
        del claims[loser]
        return loser


class RateLimit:
    """Token buckets by key. Each refills by 1 a second, and holds 1 at most."""

    def __init__(self) -> None:
        self._empty_at: dict[Hashable, float] = {}

    def allows(self, key: Hashable, now: float) -> bool:
        """Tell whether a bucket has anything left."""
        return self._empty_at.get(key, -math.inf) <= now

    def charge(self, key: Hashable, cost: float, now: float) -> None:
        """Take `cost` from a bucket, which may go into debt."""
        self._empty_at[key] = max(self._empty_at.get(key, -math.inf), now - 1) + cost
