"""Telling fresh datagrams from repeated ones by their counters, as IPsec does (RFC 4303)."""

#: Datagrams may overtake each other by this many places.
WINDOW = 1024

_FULL = (1 << WINDOW) - 1


class ReplayWindow:
    """Detects replayed datagrams, by a sliding window over one sender's message counters.

    The constructor's argument `highest` marks all counters up to that value as already used.
    """

    def __init__(self, highest: int = 0) -> None:
        # Bit b of `_seen` stands for the counter b places before the highest.
        self._highest, self._seen = highest, _FULL

    def is_fresh(self, counter: int) -> bool:
        """Return whether a datagram's counter is unused. One too old to track counts as used."""
        behind = self._highest - counter
        return behind < 0 or (behind < WINDOW and not self._seen >> behind & 1)

    def mark_used(self, counter: int) -> None:
        """Mark a counter as used. Call it only for a fresh, authentic datagram."""
        ahead = counter - self._highest
        if ahead > 0:
            self._highest, self._seen = counter, (self._seen << min(ahead, WINDOW) | 1) & _FULL
        else:
            self._seen |= 1 << -ahead
