"""Making two ledgers equal, by set reconciliation of their events' ids."""

import dataclasses
import itertools

import cbor2

from tmesh.errors import InvalidEvent
from tmesh.ledger.event import ID_BYTES, Event
from tmesh.ledger.ledger import Ledger
from tmesh.wire.reconciliation import Reconciler


@dataclasses.dataclass(frozen=True)
class Exchange:
    """The cost of making two ledgers equal.

    rounds: whole exchanges; the last one finds nothing more to move. messages, message_bytes: of
    reconcilers. events, event_bytes: moved events. refused: for each refused event, by its id, the
    reason.
    """

    rounds: int
    messages: int
    message_bytes: int
    events: int
    event_bytes: int
    refused: dict[bytes, str]


def reconcile(a: Ledger, b: Ledger) -> Exchange:
    """Give each ledger the events of the other, in bytes, as far as it lets them in.

    Events below the floors of either, which one has forgotten, are left alone.
    """
    rounds = messages = events = event_bytes = 0
    size = len(cbor2.dumps(a.floors)) + len(cbor2.dumps(b.floors))
    refused: dict[bytes, str] = {}
    before = -1
    while len(a) + len(b) > before:
        before, rounds = len(a) + len(b), rounds + 1
        ends = [Reconciler(_above(one, other)) for one, other in ((a, b), (b, a))]
        lacking: tuple[set[bytes], set[bytes]] = set(), set()
        message: bytes | None = ends[0].open()
        for turn in itertools.cycle((1, 0)):
            if message is None:
                break
            messages, size = messages + 1, size + len(message)
            message, found, _ = ends[turn].answer(message)
            lacking[turn].update(found)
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


def _above(one: Ledger, other: Ledger) -> set[bytes]:
    floors = other.floors, one.floors
    return {
        event.id for event in one if all(event.seq >= some.get(event.author, 0) for some in floors)
    }
