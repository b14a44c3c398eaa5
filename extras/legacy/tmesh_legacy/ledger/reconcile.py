"""Making two ledgers equal, by set reconciliation of their events' ids."""

import dataclasses
import itertools

import cbor2

from tmesh.consensus.wire.reconciliation import Reconciler
from tmesh.support.errors import InvalidEvent
from tmesh_legacy.ledger.event import ID_BYTES, Event
from tmesh_legacy.ledger.ledger import Ledger


@dataclasses.dataclass(frozen=True)
class Exchange:
    """The traffic that `reconcile` needed to make two ledgers equal.

    - rounds: how often the ledgers were compared. This repeats until no event is added.
    - messages, message_bytes: the number and total size of the messages that compared them.
    - events, event_bytes: the number and total size of the events that were sent.
    - refused: the reason for each event that a ledger refused, by event id.
    """

    rounds: int
    messages: int
    message_bytes: int
    events: int
    event_bytes: int
    refused: dict[bytes, str]


def reconcile(a: Ledger, b: Ledger) -> Exchange:
    """Copy the missing events between two ledgers, and return the traffic that a network would see.

    An event that a ledger refuses raises no error, but is listed in the result. Events that are old
    enough for either ledger to have pruned them are not copied.
    """
    rounds = messages = events = event_bytes = 0
    size = len(cbor2.dumps(a.floors)) + len(cbor2.dumps(b.floors))
    refused: dict[bytes, str] = {}
    before = -1
    while len(a) + len(b) > before:
        before, rounds = len(a) + len(b), rounds + 1
        ends = [Reconciler(_select_ids(ledger, other)) for ledger, other in ((a, b), (b, a))]
        lacking: tuple[set[bytes], set[bytes]] = set(), set()
        message: bytes | None = ends[0].open()
        for turn in itertools.cycle((1, 0)):
            if message is None:
                break
            messages, size = messages + 1, size + len(message)
            message, peer_lacks, _ = ends[turn].answer(message)
            lacking[turn].update(peer_lacks)
        for source, target, names in ((a, b, lacking[0]), (b, a, lacking[1])):
            names -= refused.keys()
            sent = set[bytes]()
            while names:
                for event in [event for event in source if event.id in names]:  # causes first
                    events, event_bytes = events + 1, event_bytes + len(event.encoded)
                    try:
                        target.append(Event.decode(event.encoded))
                    except InvalidEvent as error:
                        refused[event.id] = str(error)
                # If the messages had no room for events that these cite, ask for them by id.
                sent |= names
                names = (target.missing() & source.ids) - sent - refused.keys()
                size += ID_BYTES * len(names)
    return Exchange(rounds, messages, size, events, event_bytes, refused)


def _select_ids(one: Ledger, other: Ledger) -> set[bytes]:
    """Return the ids of the events in ledger `one` that should be compared with ledger `other`.

    Events that are old enough for either ledger to have pruned them are left out.
    """
    floors = other.floors, one.floors
    return {
        event.id
        for event in one
        if all(event.seq >= table.get(event.author, 0) for table in floors)
    }
