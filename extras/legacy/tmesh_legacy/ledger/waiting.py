"""A bounded buffer for events that cannot enter the ledger yet.

The ledger is a log of signed entries, called events, which cite earlier events. An event that
arrives out of order must wait for the events that it cites.
"""

from collections.abc import Iterator

from tmesh_legacy.ledger.event import Event, Reference

#: The most events of one author that wait, and the most bytes of them together. So an author's
#: events never displace those of another author.
EVENTS, BYTES = 256, 1 << 18


class Waiting:
    """A bounded buffer for events that cannot enter the ledger yet.

    The ledger is a log of signed entries, called events. An event usually waits because it cites
    another event that is still missing.

    Each author has a limit on its waiting events. Above that limit, the author's events with the
    highest sequence numbers are evicted first, since they have the longest wait ahead. A peer can
    send them again.

    An event is protected if a waiting event of another author depends on it. Protected events are
    evicted last, oldest first. A Byzantine author thus cannot block other authors' events by
    flooding the buffer.
    """

    def __init__(self) -> None:
        self._events: dict[bytes, Event] = {}
        self._lacks: dict[bytes, bytes] = {}
        self._wanted: dict[bytes, set[bytes]] = {}
        self._citing: dict[bytes, set[bytes]] = {}
        self._authors: dict[int, dict[bytes, None]] = {}  # the oldest first
        self._bytes: dict[int, int] = {}

    def __len__(self) -> int:
        return len(self._events)

    def __contains__(self, name: bytes) -> bool:
        return name in self._events

    def __iter__(self) -> Iterator[Event]:
        return iter(list(self._events.values()))

    def get(self, name: bytes) -> Event | None:
        """Return the waiting event with the id `name`, or None."""
        return self._events.get(name)

    def complete(self, name: bytes) -> bool:
        """Tell whether the event with the id `name` waits only because it reuses a sequence number.

        The ledger, a log of signed events, accepts two events with the same author and number as
        proof of fraud. A third stays in this buffer until another author's event cites it, and so
        needs it in the ledger.
        """
        return name in self._events and name not in self._lacks

    def wanting(self, name: bytes) -> list[Event]:
        """Return the events that are waiting for the event with the id `name`."""
        return [self._events[waiter] for waiter in sorted(self._wanted.get(name, ()))]

    def put(self, event: Event, lacks: Reference | None) -> None:
        """Buffer `event`, a signed entry that cannot be added to the ledger's log yet.

        `lacks` identifies the missing event that must be added first. Pass None if `event` is held
        back only because its author has already used the same sequence number twice.

        If the author of `event` now exceeds its share of the buffer, some of that author's events
        are evicted.
        """
        self.drop(event.id)
        self._events[event.id] = event
        if lacks is not None:
            self._lacks[event.id] = lacks.id
            self._wanted.setdefault(lacks.id, set()).add(event.id)
        for cited in event.cited:
            self._citing.setdefault(cited.id, set()).add(event.id)
        own = self._authors.setdefault(event.author, {})
        own[event.id] = None
        size = self._bytes.get(event.author, 0) + len(event.encoded)
        self._bytes[event.author] = size
        if len(own) > EVENTS or size > BYTES:
            for name in self._list_evictable(event.author):
                if len(own) <= EVENTS and self._bytes[event.author] <= BYTES:
                    break
                self.drop(name)

    def _list_evictable(self, author: int) -> list[bytes]:
        """List the ids of all of an author's buffered events, starting with the first to evict.

        The order is by falling sequence number. As an exception, events on which another author's
        buffered event depends go to the end, oldest first.
        """
        own = self._authors[author]
        needed = set[bytes]()
        falling = sorted(own, key=lambda key: (self._events[key].seq, key), reverse=True)
        for name in falling:  # an own event that cites another one has a higher number
            citing = self._citing.get(name, ())
            if any(key in needed or self._events[key].author != author for key in citing):
                needed.add(name)
        return [name for name in falling if name not in needed] + [
            name for name in own if name in needed
        ]

    def drop(self, name: bytes) -> None:
        """Remove the event with the id `name`, if it is waiting."""
        event = self._events.pop(name, None)
        if event is None:
            return
        lacked = self._lacks.pop(name, None)
        if lacked is not None:
            _remove(self._wanted, lacked, name)
        for cited in event.cited:
            _remove(self._citing, cited.id, name)
        del self._authors[event.author][name]
        self._bytes[event.author] -= len(event.encoded)
        if not self._authors[event.author]:
            del self._authors[event.author], self._bytes[event.author]


def _remove(index: dict[bytes, set[bytes]], key: bytes, name: bytes) -> None:
    """Remove `name` from the set `index[key]`, and delete the key if its set becomes empty."""
    index[key].discard(name)
    if not index[key]:
        del index[key]
