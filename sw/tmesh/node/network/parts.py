"""Splitting long messages into numbered parts, and reassembling them with retransmission.

The sender sends the first `WINDOW` parts. Once the receiver has these, it asks for the next ones,
and it asks again for parts that are late. So a long message never floods the network, and a lost
part costs one more round trip.

A short message is a single datagram, and is not retransmitted here. If it is lost, the agents'
protocol requests its content again.
"""

import dataclasses
import itertools
import secrets
import struct
from collections import OrderedDict, deque
from collections.abc import Iterator

from tmesh.node.network.session import CONTENT_BYTES

#: The first byte of a datagram's content: a whole message, a part, or a request for parts.
WHOLE, PART, WANT = b"\0", b"\1", b"\2"
_PART, _NUMBER, _INDEX = struct.Struct(">IHH"), struct.Struct(">I"), struct.Struct(">H")

#: Bytes of each part but the last.
PART_BYTES = CONTENT_BYTES - 1 - _PART.size

#: The most bytes of an ordinary message, and of a *bulk* message, which carries a checkpoint.
LARGEST, BULK_BYTES = 1 << 20, 1 << 22
PARTS, BULK_PARTS = (-(-size // PART_BYTES) for size in (LARGEST, BULK_BYTES))

#: The most parts of a message in flight.
WINDOW = 32

#: The most messages that a sender keeps for retransmission, and that a receiver reassembles.
#: The least recently used one goes first, so that later messages end no transfer.
KEPT, PARTIAL = 8, 4

#: Seconds until the receiver asks again: n times `PATIENCE` the n-th time, up to `LONGEST_WAIT`.
PATIENCE, LONGEST_WAIT = 0.05, 0.2

#: Unanswered requests until the receiver gives up. At 50 % loss, that loses one last part in 1,000.
TRIES = 24


class Sender:
    """Splits messages for one peer into parts, and keeps the parts for retransmission."""

    def __init__(self) -> None:
        self._kept: OrderedDict[int, list[bytes]] = OrderedDict()
        # The receiver may remember numbers of an earlier run.
        self._number = secrets.randbits(32)

    def contents(self, message: bytes) -> list[bytes]:
        """Return the datagram payloads to send now for a new message.

        A short message fits into one payload. A long one is split into parts, and only the first
        `WINDOW` parts are returned, to avoid flooding the network. All parts are kept, so that the
        peer can request the remaining ones and any lost ones.
        """
        if len(message) < CONTENT_BYTES:
            return [WHOLE + message]
        self._number = (self._number + 1) & 0xFFFFFFFF
        pieces = [message[at : at + PART_BYTES] for at in range(0, len(message), PART_BYTES)]
        self._kept[self._number] = [
            PART + _PART.pack(self._number, index, len(pieces)) + piece
            for index, piece in enumerate(pieces)
        ]
        while len(self._kept) > KEPT or sum(map(len, self._kept.values())) > KEPT * PARTS:
            self._kept.popitem(last=False)
        return self._kept[self._number][:WINDOW]

    def answer(self, content: bytes) -> list[bytes]:
        """Return the parts of a long message that a peer requests in `content`.

        The list is empty if the request is malformed, or the message is no longer kept.
        """
        if not len(content) >= 1 + _NUMBER.size:
            return []
        (number,) = _NUMBER.unpack_from(content, 1)
        if number not in self._kept:
            return []
        self._kept.move_to_end(number)
        kept, asked = self._kept[number], content[1 + _NUMBER.size :]
        indices = [_INDEX.unpack_from(asked, at)[0] for at in range(0, len(asked) - 1, _INDEX.size)]
        return [kept[index] for index in indices[:WINDOW] if index < len(kept)]


@dataclasses.dataclass
class _Partial:
    """A long message that is being reassembled from its numbered parts.

    - count: the number of its parts.
    - asked: the numbers of the parts that the peer is expected to send next.
    - since: the time when a part last arrived or was last requested.
    - tries: how many requests were sent since a part last arrived.
    - parts: the bytes of each part that has arrived.
    """

    count: int
    asked: set[int]
    since: float
    tries: int = 0
    parts: dict[int, bytes] = dataclasses.field(default_factory=dict)


class Receiver:
    """Reassembles one peer's messages from their parts, and requests the missing parts."""

    def __init__(self) -> None:
        self._partial: OrderedDict[int, _Partial] = OrderedDict()
        self._complete: deque[int] = deque(maxlen=4 * KEPT)

    @property
    def is_waiting(self) -> bool:
        """Whether a partly received message still lacks some of its parts."""
        return bool(self._partial)

    def take(self, content: bytes, now: float) -> bytes | None:
        """Accept a datagram's payload, which is a whole message or one part of a long one.

        Returns the message once it is complete, else None.
        """
        if content[:1] == WHOLE:
            return content[1:]
        if content[:1] != PART or len(content) <= 1 + _PART.size:
            return None
        number, index, count = _PART.unpack_from(content, 1)
        piece, full = content[1 + _PART.size :], index < count - 1
        if not index < count <= BULK_PARTS or (full and len(piece) != PART_BYTES):
            return None
        if number in self._complete:
            return None
        partial = self._partial.get(number)
        if partial is None:
            if count > PARTS and any(other.count > PARTS for other in self._partial.values()):
                return None  # one bulk message at a time bounds the memory
            asked = set(range(min(count, WINDOW)))
            partial = self._partial[number] = _Partial(count, asked, now)
            while len(self._partial) > PARTIAL:
                self._partial.popitem(last=False)
        if partial.count != count:
            return None
        self._partial.move_to_end(number)
        partial.parts[index], partial.since, partial.tries = piece, now, 0
        partial.asked.discard(index)
        if len(partial.parts) < count:
            return None
        del self._partial[number]
        self._complete.append(number)
        return b"".join(partial.parts[index] for index in range(count))

    def questions(self, now: float) -> Iterator[bytes]:
        """Yield requests that ask the peer for the missing parts of incomplete messages.

        A message gets a request once its expected parts have all arrived, or have timed out by the
        time `now`. The message is dropped after `TRIES` unanswered requests.
        """
        for number, partial in list(self._partial.items()):
            if partial.asked and now - partial.since < min(
                PATIENCE * (partial.tries + 1), LONGEST_WAIT
            ):
                continue
            if partial.tries >= TRIES:
                del self._partial[number]
                continue
            gaps = (index for index in range(partial.count) if index not in partial.parts)
            missing = list(itertools.islice(gaps, WINDOW))
            partial.asked, partial.since, partial.tries = set(missing), now, partial.tries + 1
            yield WANT + _NUMBER.pack(number) + b"".join(map(_INDEX.pack, missing))
