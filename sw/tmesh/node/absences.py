"""Decides from heartbeats when an agent awaits an absent member again."""

from collections.abc import Mapping

from tmesh.consensus.wire.bitmasks import bitmap

#: The backoff stops doubling after this many misses, at about an hour.
_MAX_MISSES = 13


class Absences:
    """Ends a member's absence at its first later sign of life. Times are in seconds.

    A member may send heartbeats but no openings, as a node does that lacks a plug-in's kind.
    Awaiting it would cost each decision a window. After further misses in a row, a sign of life
    therefore counts only 1, 3, 7 … seconds later, unless the member was unreachable in between.
    """

    def __init__(self) -> None:
        #: By member and number of misses: the time from which a sign of life counts.
        self._backoff_ends: dict[tuple[int, int], float] = {}
        self._reachable: set[int] = set()

    def note_absent(self, absent: Mapping[int, int], now: float) -> None:
        """Record the members that are `absent` now, each with its misses in a row."""
        self._backoff_ends = {
            (member, misses): self._backoff_ends.get((member, misses), now + _back_off(misses))
            for member, misses in absent.items()
        }

    def find_returned(self, reachable: set[int], heard: Mapping[int, float]) -> int:
        """Return the bitmask of the members to await again, given when each was last `heard`."""
        returned = reachable - self._reachable
        self._reachable = reachable
        for (member, _), end in self._backoff_ends.items():
            if member in heard and heard[member] > end:
                returned.add(member)
        return bitmap(returned)


def _back_off(misses: int) -> float:
    return 2.0 ** (min(misses, _MAX_MISSES) - 1) - 1
