"""Which streams an agent relays on behalf of each member."""

from collections import defaultdict
from typing import NamedTuple

from tmesh.consensus.streams.items import LIFE, StreamName

#: The most streams that a user starts.
MAX_STREAMS = 8


class _Claim(NamedTuple):
    #: The time that the author signed in its last opening, and the agent's own time at its arrival.
    signed: int
    heard: float


class Claims:
    """The streams that an agent relays, at most twice `MAX_STREAMS` on behalf of each author.

    Anybody can replay an author's openings of earlier streams, and evidence can be old. So neither
    arrival nor signed time alone shows which streams an author runs. An author therefore keeps the
    `MAX_STREAMS` that have run the longest, and as many with the latest signed times.
    """

    def __init__(self) -> None:
        #: By author, in the order in which the streams started to run.
        self._claims = defaultdict[int, dict[StreamName, _Claim]](dict)

    def __contains__(self, stream: StreamName) -> bool:
        return any(stream in claims for claims in self._claims.values())

    def renew(self, author: int, stream: StreamName, signed: int, now: float) -> StreamName | None:
        """Note an opening with the time `signed`. Return the stream that loses its place."""
        claims = self._claims[author]

        def is_running(name: StreamName) -> bool:
            return now < claims[name].heard + LIFE * name.period

        if stream in claims and not is_running(stream):
            del claims[stream]
        claims[stream] = _Claim(signed, now)
        if len(claims) <= 2 * MAX_STREAMS:
            return None
        longest = [name for name in claims if is_running(name)][:MAX_STREAMS]
        latest = sorted(claims, key=lambda name: claims[name].signed)[-MAX_STREAMS:]
        others = (name for name in claims if name not in longest + latest)
        loser = min(others, key=lambda name: claims[name].heard)
        del claims[loser]
        return loser
