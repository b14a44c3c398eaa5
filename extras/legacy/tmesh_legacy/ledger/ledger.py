"""The ledger: an agent's store of signed records, called events, that cite earlier events.

The citations form a directed acyclic hypergraph. Agents merge each other's ledgers, and the order
of the merges does not affect the result.
"""

import contextlib
import dataclasses
import enum
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Self

import cbor2

from tmesh.consensus.wire.encoding import array, loaded, number, octets
from tmesh.consensus.wire.keys import KeySet, Signer
from tmesh.node.storage.journal import Journal
from tmesh.support.errors import CorruptJournal, InvalidEvent, InvalidInput
from tmesh_legacy.ledger.event import LARGEST as LARGEST_EVENT
from tmesh_legacy.ledger.event import Event, Kind, Reference
from tmesh_legacy.ledger.waiting import Waiting

#: The most bytes of a record in a ledger's journal.
LARGEST_RECORD = 1 << 17

#: The most events with one author and number that are admitted uncited. Two prove equivocation.
FORKS = 2


Get = Callable[[bytes], Event | None]


class Admission(enum.Enum):
    """The result of appending an event to a ledger.

    The event is `ADMITTED`, is already `KNOWN`, or is `WAITING` for other events to arrive.
    """

    ADMITTED = enum.auto()
    KNOWN = enum.auto()
    WAITING = enum.auto()


@dataclasses.dataclass(frozen=True)
class Equivocation:
    """Proof that an author is Byzantine: two different signed events with one sequence number."""

    first: Event
    second: Event

    def verify(self, keys: KeySet) -> bool:
        """Return whether the two events differ, share author and number, and are validly signed."""
        a, b = self.first, self.second
        if (a.author, a.seq) != (b.author, b.seq) or a.id == b.id:
            return False
        return all(keys.verify(event.author, event.body, event.signature) for event in (a, b))

    @property
    def encoded(self) -> bytes:
        """The proof's wire form: a CBOR array of the two encoded events."""
        return cbor2.dumps([self.first.encoded, self.second.encoded], canonical=True)

    @classmethod
    def decode(cls, data: bytes) -> "Equivocation":
        """Decode a proof of equivocation from bytes, without checking its signatures.

        Raises `InvalidEvent` unless `data` is the canonical encoding of two well-formed events.
        """
        try:
            first, second = array("proof", loaded(data, 2 * LARGEST_EVENT + 16), 2)
        except InvalidInput as error:
            raise InvalidEvent(str(error)) from None
        proof = cls(Event.decode(first), Event.decode(second))
        if proof.encoded != data:
            raise InvalidEvent("the encoding is not canonical")
        return proof


class Ledger:
    """An agent's store of signed records, called events, that cite earlier events.

    Each event has an author and a sequence number. An event is *admitted* only after all events
    that it cites, and waits in a buffer until then. Merging two ledgers takes the union of their
    events, so neither order nor repetition matters.

    Two different events with one author and number prove that the author lies, so both are
    admitted. A third adds no proof, and is admitted only if another author's event depends on it.

    The buffer holds at most 256 events and 256 KiB per author, so a liar cannot displace other
    authors' events. Admitted events accumulate until `prune` drops old ones. Agents should agree on
    the events to drop.

    With a journal, events are written to disk before they are admitted, in batches of up to 128
    KiB. If a write raises ``OSError``, only the earlier batches are admitted. Repeating the call
    admits the rest, once the disk works again.

    Parameters
    ----------
    keys
        The public keys of all agents.
    check
        Returns why an event's payload is invalid, or None. It must depend on nothing but
        the event, or agents will not agree on the valid events.
    journal
        Stores the admitted events. The constructor loads and checks any that it already has.

    Raises
    ------
    InvalidEvent
        If an event in the journal is invalid, or cites an event that is missing from the journal.
    CorruptJournal
        If the journal holds records that are not a ledger's.
    """

    def __init__(
        self,
        keys: KeySet,
        check: Callable[[Event], str | None] | None = None,
        journal: Journal | None = None,
    ) -> None:
        self.keys = keys
        self._check = check
        self._events: dict[bytes, Event] = {}
        self._places: dict[tuple[int, int], list[bytes]] = {}
        self._forks: set[tuple[int, int]] = set()
        self._last: dict[int, int] = {}
        self._waiting = Waiting()
        self._unblocked: list[Event] = []  # waiting events that lack only a working disk
        self._floors: dict[int, int] = {}
        self._journal: Journal | None = None
        if journal is not None:
            if journal.records:
                self._restore(journal)
            else:
                journal.append(_encode_floors(self._floors))
            self._journal = journal

    def append(self, event: Event) -> Admission:
        """Add one event, along with any buffered events that were waiting for it.

        The result says whether the event was admitted, was already known, or has to wait for other
        events. If the ledger has a journal, an admitted event is on disk when this returns.

        Raises `InvalidEvent` if a signature is invalid, a citation is wrong, or the ledger's
        `check` callback rejects the payload. The ledger is then unchanged. Raises ``OSError`` if
        the journal cannot be written.
        """
        known = self._is_known(event.reference)
        self.merge([event])
        if known:
            return Admission.KNOWN
        return Admission.ADMITTED if event.id in self._events else Admission.WAITING

    def next(
        self,
        signer: Signer,
        kind: Kind,
        decision: bytes,
        used: Iterable[Event] = (),
        payload: bytes = b"",
    ) -> Event:
        """Create, sign, append and return the signer's next event.

        `kind` is the event's type, and `decision` the 32-byte id of the decision that it concerns.
        The event cites the signer's previous event, and the other authors' events in `used`, given
        in any order. If the ledger has a journal file, the event is on disk on return, so the
        caller may send it at once.

        Raises `InvalidInput` if the ledger lacks another author's event in `used`. Raises
        `InvalidEvent` if a field or the signature is invalid, or the ledger's `check` callback
        rejects the payload. Raises ``OSError`` if the journal cannot be written.
        """
        parents = {event.reference for event in used if event.author != signer.author}
        for parent in parents:
            if parent.id not in self._events:
                raise InvalidInput(f"used: {parent.id.hex()} is not in the ledger")
        last = self.head(signer.author)
        seq, previous = (last.seq + 1, last.id) if last else (0, b"")
        event = Event(signer.author, seq, kind, decision, previous, tuple(sorted(parents)), payload)
        signed = event.signed(signer)
        self.append(signed)
        return signed

    def merge(self, other: Iterable[Event]) -> int:
        """Add the events of another ledger or iterable. Return how many were admitted.

        Raises `InvalidEvent` at the first invalid event; the events before it stay in the ledger.
        """
        before, draft = len(self), _Draft(self._events)
        try:
            for event in self._unblocked:
                if event.id in self._waiting:
                    self._consider(event, draft)
            for event in other:
                if not self._is_known(event.reference) and event.id not in draft.events:
                    self._validate_event(event)
                    self._consider(event, draft)
        finally:
            self._admit(list(draft.events.values()))
        return len(self) - before

    def missing(self) -> set[bytes]:
        """Return the ids of the events that the ledger needs to fetch.

        A received event waits in a buffer until all events that it cites have arrived. The result
        lists the cited events that have not arrived yet.
        """
        cited = {reference.id: reference for event in self._waiting for reference in event.cited}
        return {
            name
            for name, reference in cited.items()
            if name not in self._waiting and not self._is_known(reference)
        }

    def equivocators(self) -> dict[int, Equivocation]:
        """Return, by author, a proof against each author that signed two events with one number."""
        proofs: dict[int, Equivocation] = {}
        for author, seq in sorted(self._forks):
            if author not in proofs:
                first, second = sorted(self._places[author, seq])[:2]
                proofs[author] = Equivocation(self._events[first], self._events[second])
        return proofs

    def order(self) -> list[Event]:
        """Return all events in a canonical topological order, the same for equal ledgers.

        Events sort by the length of the longest chain before them, then by author, number and id.
        """
        generations: dict[bytes, int] = {}
        for event in self:
            above = (generations.get(cited.id, 0) for cited in event.cited)
            generations[event.id] = 1 + max(above, default=0)
        return sorted(
            self, key=lambda event: (generations[event.id], event.author, event.seq, event.id)
        )

    def verify(self) -> None:
        """Recheck every event in the ledger, and raise `InvalidEvent` at the first bad one.

        An event is bad if its encoding, a signature, its payload or a citation is invalid.
        """
        seen: dict[bytes, Event] = {}
        for event in self:
            if Event.decode(event.encoded) != event:
                raise InvalidEvent(f"event {event.id.hex()} is not what its bytes say")
            self._validate_event(event)
            for cited in event.cited:
                # The events that it cites came before it, so the graph has no cycle.
                if cited.id not in seen and not self._is_pruned(cited):
                    raise InvalidEvent(f"event {event.id.hex()} lacks {cited.id.hex()}")
            _check_citations(event, seen.get)
            seen[event.id] = event

    def head(self, author: int) -> Event | None:
        """Return an author's event with the highest sequence number, or None.

        If the author signed several with that number, the one with the smallest id is returned.
        """
        if author not in self._last:
            return None
        return self._events[min(self._places[author, self._last[author]])]

    def chain(self, author: int) -> list[Event]:
        """Return all events of an author, sorted by number and id, including equivocations."""
        own = (event for event in self if event.author == author)
        return sorted(own, key=lambda event: (event.seq, event.id))

    def prune(self, floors: Mapping[int, int], keep: Iterable[bytes] = ()) -> int:
        """Drop old events to save space, and return how many were dropped.

        `floors` gives each author's *floor*: the lowest sequence number to keep. A floor can only
        rise, and the ledger must hold the event with that number. The journal is rewritten with the
        remaining events.

        An event below its floor is dropped unless its id is in `keep`, which applies to this call
        only. Events that share an author and a number also stay, because they prove a lie.

        New events may still cite a dropped event. From now on, the ledger ignores any event that
        arrives with a number below its floor. New equivocations there thus go
        undetected.

        Raises `InvalidInput` if the event at a new floor is missing, and `FileError` if the journal
        cannot be rewritten. In both cases, nothing is dropped.
        """
        floors = {number("floors", agent): number("floors", floors[agent]) for agent in floors}
        for author, floor in floors.items():
            if floor > self._floors.get(author, 0) and (author, floor) not in self._places:
                raise InvalidInput(f"floors: event {floor} of agent {author} is not here")
        after = type(self)(self.keys, self._check)
        after._floors = _merge_floors(self._floors, floors)
        kept = set(keep).union(*(self._places[fork] for fork in self._forks))
        left = [e for e in self if e.id in kept or not after._is_pruned(e.reference)]
        for event in left:
            after._enter(event)
        for event in self._waiting:  # some waited for an event that is now below a floor
            with contextlib.suppress(InvalidEvent):
                after.append(event)
        if self._journal is not None:
            records = [_encode_batch(batch) for batch in _split_batches(list(after))]
            self._journal.rewrite([_encode_floors(after._floors), *records])
        gone = len(self) - len(left)
        self._events, self._places, self._forks = after._events, after._places, after._forks
        self._last, self._floors = after._last, after._floors
        self._waiting, self._unblocked = after._waiting, []
        return gone

    def get(self, name: bytes) -> Event | None:
        """Return the ledger's event with the id `name`, or None.

        An event that is still buffered, waiting for other events to arrive, also gives None.
        """
        return self._events.get(name)

    @property
    def ids(self) -> set[bytes]:
        """The ids of the ledger's events, except those still buffered until others arrive."""
        return set(self._events)

    @property
    def surplus(self) -> list[Event]:
        """The events that are held back only because their sequence number is already used twice.

        Two events with one author and number prove that the author lies. The ledger accepts a
        further one only if another author cites it. Until then that event stays in a buffer, so
        that it is not fetched again.
        """
        return [event for event in self._waiting if self._waiting.complete(event.id)]

    @property
    def floors(self) -> dict[int, int]:
        """For each pruned author, the sequence number below which its events were dropped."""
        return dict(self._floors)

    def __contains__(self, name: bytes) -> bool:
        return name in self._events

    def __len__(self) -> int:
        return len(self._events)

    def __iter__(self) -> Iterator[Event]:
        """Iterate over the events in the order of admission, so parents before children."""
        return iter(list(self._events.values()))

    def copy(self) -> Self:
        """Return an in-memory copy of the ledger, which writes nothing to disk.

        The copy remembers which old events were dropped. It omits buffered events, which still wait
        for others to arrive.
        """
        other = type(self)(self.keys, self._check)
        other._floors = self.floors
        for event in self:
            other._enter(event)
        return other

    def _restore(self, journal: Journal) -> None:
        floors, *records = journal.records
        self._floors = _decode_floors(journal, floors)
        for event in [event for record in records for event in decode_batch(journal.path, record)]:
            self._validate_event(event)
            if any(not self._is_known(cited) for cited in event.cited):
                raise InvalidEvent(f"{journal.path}: event {event.id.hex()} lacks its parents")
            _check_citations(event, self._events.get)
            self._enter(event)

    def _is_known(self, cited: Reference) -> bool:
        return cited.id in self._events or self._is_pruned(cited)

    def _is_pruned(self, cited: Reference) -> bool:
        return cited.seq < self._floors.get(cited.author, 0)

    def _validate_event(self, event: Event) -> None:
        event.verify(self.keys)
        reason = self._check(event) if self._check else None
        if reason:
            raise InvalidEvent(reason)

    def _consider(self, event: Event, draft: "_Draft") -> None:
        """Add an event to `draft`, the events that are about to enter the ledger.

        Buffered events that were waiting for it are added too. If the event cannot enter yet, it is
        buffered instead. Raises `InvalidEvent` if it cites an event under the wrong author or
        sequence number.
        """
        todo = self._draft_event(event, draft)
        while todo:
            with contextlib.suppress(InvalidEvent):  # it cites an event by a wrong author or number
                todo += self._draft_event(todo.pop(), draft)

    def _draft_event(self, event: Event, draft: "_Draft") -> list[Event]:
        """Add one event to `draft`, the events about to enter the ledger, or buffer it for later.

        Returns the buffered events that depend on it, which the caller should now try again.
        """
        if event.id in draft.events:
            return []
        ready = self._collect_ready(event, draft)
        for admitted in ready:
            draft.add(admitted)
        if ready:
            return [later for cause in ready for later in self._waiting.wanting(cause.id)]
        # Events of other authors may lack only this one, if it is a third event of one number. If
        # not, they wait from now on for the same event as this one.
        wanting = self._waiting.wanting(event.id)
        return [citing for citing in wanting if citing.author != event.author]

    def _collect_ready(self, event: Event, draft: "_Draft") -> list[Event]:
        """Return `event`, preceded by the buffered ancestors that must enter the ledger with it.

        If it cannot enter yet, buffer it and return []. That happens if an ancestor is missing, or
        if the ledger already has two events with its author and sequence number.
        """
        ready: dict[bytes, Event] = {}
        stack = [(event, iter(event.cited))]
        while stack:
            current, cited = stack[-1]
            for cause in cited:
                if cause.id in ready or cause.id in draft.events or self._is_known(cause):
                    continue
                waiting = self._waiting.get(cause.id)
                if waiting is None or waiting.author == event.author:
                    self._waiting.put(event, cause)
                    return []
                stack.append((waiting, iter(waiting.cited)))
                break
            else:
                stack.pop()
                if not self._has_valid_citations(
                    current, event, lambda name: ready.get(name) or draft.get(name)
                ):
                    return []
                ready[current.id] = current
        place = event.author, event.seq
        # A third event with one number enters only as an ancestor of another author's event.
        # Otherwise a Byzantine author could grow a chain from each such event.
        if len(self._places.get(place, ())) + draft.places[place] >= FORKS:
            self._waiting.put(event, None)
            return []
        return list(ready.values())

    def _has_valid_citations(self, current: Event, event: Event, get: Get) -> bool:
        """Return whether the event `current` cites other events by their true author and number.

        `event` is about to enter the ledger, and `current` is either that event or one of its
        buffered ancestors. `get` looks up a cited event by id; unknown ids are not checked.

        A wrong citation removes `current` from the buffer of waiting events. If an ancestor is at
        fault, `event` is buffered and the result is False. If `event` itself is at fault, the
        method raises `InvalidEvent`.
        """
        try:
            _check_citations(current, get)
        except InvalidEvent:
            self._waiting.drop(current.id)
            if current is event:
                raise
            self._waiting.put(event, current.reference)
            return False
        return True

    def _admit(self, events: list[Event]) -> None:
        """Admit events in batches: write each batch to the journal, then add it to the ledger."""
        self._unblocked = [event for event in events if event.id in self._waiting]
        for batch in _split_batches(events):
            if self._journal is not None:
                self._journal.append(_encode_batch(batch))
            for event in batch:
                self._enter(event)
                self._waiting.drop(event.id)
        self._unblocked = []

    def _enter(self, event: Event) -> None:
        self._events[event.id] = event
        place = self._places.setdefault((event.author, event.seq), [])
        place.append(event.id)
        if len(place) > 1:
            self._forks.add((event.author, event.seq))
        self._last[event.author] = max(event.seq, self._last.get(event.author, 0))


class _Draft:
    """The events that one call is about to add to a ledger, each after the events it cites.

    Look-ups also see the events that the ledger already holds.
    """

    def __init__(self, present: Mapping[bytes, Event]) -> None:
        self.events: dict[bytes, Event] = {}
        self.places: Counter[tuple[int, int]] = Counter()
        self._present = present

    def add(self, event: Event) -> None:
        """Stage an event, to be added to the ledger at the end of the current call."""
        self.events[event.id] = event
        self.places[event.author, event.seq] += 1

    def get(self, name: bytes) -> Event | None:
        """Look up an event by id, in the ledger or among those about to enter it; else None."""
        return self._present.get(name) or self.events.get(name)


def _check_citations(event: Event, get: Get) -> None:
    """Raise `InvalidEvent` if the event cites a known event under the wrong author or number."""
    for cited in event.cited:
        target = get(cited.id)
        if target is not None and target.reference != cited:
            raise InvalidEvent(
                f"event {event.seq} of agent {event.author} cites event {target.seq} of agent "
                f"{target.author} as event {cited.seq} of agent {cited.author}"
            )


def _merge_floors(floors: Mapping[int, int], others: Mapping[int, int]) -> dict[int, int]:
    authors = sorted({*floors, *others})
    return {author: max(floors.get(author, 0), others.get(author, 0)) for author in authors}


def _encode_floors(floors: Mapping[int, int]) -> bytes:
    """Encode the first record of a ledger's journal, which says how far the ledger is pruned.

    `floors` gives, by author, the sequence number below which events were dropped.
    """
    return cbor2.dumps(floors, canonical=True)


def _decode_floors(journal: Journal, record: bytes) -> dict[int, int]:
    with contextlib.suppress(InvalidInput):
        floors = loaded(record, LARGEST_RECORD)
        if isinstance(floors, dict):
            return {number("author", author): number("floor", floors[author]) for author in floors}
    raise CorruptJournal(f"{journal.path}: no journal of a ledger")


def _split_batches(events: Sequence[Event]) -> Iterator[list[Event]]:
    """Split events, in order, into batches that each fit into one journal record."""
    batch, size = list[Event](), 0
    for event in events:
        more = len(event.encoded) + 5  # the head of a byte string, as that of the array
        if batch and size + more + 5 > LARGEST_RECORD:
            yield batch
            batch, size = [], 0
        batch.append(event)
        size += more
    if batch:
        yield batch


def _encode_batch(events: Iterable[Event]) -> bytes:
    """Encode events that are admitted together as one journal record."""
    return cbor2.dumps([event.encoded for event in events], canonical=True)


def decode_batch(path: Path, record: bytes) -> list[Event]:
    """Decode the events in one record of a ledger's journal file.

    A record holds a batch of events. In journals from the first version of T-MESH, it holds a
    single event.
    """
    try:
        items = array("record", loaded(record, LARGEST_RECORD))
        is_single = len(items) == 3 and isinstance(items[2], list)  # an event ends in its witnesses
        parts = [record] if is_single else [octets("event", item) for item in items]
    except InvalidInput as error:
        raise CorruptJournal(f"{path}: no journal of a ledger: {error}") from None
    return [Event.decode(part) for part in parts]
