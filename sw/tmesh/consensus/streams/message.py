"""The two messages of streams: `TickMessage` and `CheckpointMessage`."""

import functools
import struct
from typing import Any, NamedTuple

import cbor2

from tmesh.consensus.finality.slot import RESOURCE_BYTES
from tmesh.consensus.sections.items import DIGEST_BYTES, Form
from tmesh.consensus.streams.items import (
    LIMIT,
    MAX_DECIDERS,
    NUMBER_BYTES,
    OPENING_HEAD,
    REFERENCE,
    REPORT_BYTES,
    STATEMENT,
    StreamName,
    TickItem,
)
from tmesh.consensus.wire.bitmasks import packed, unpacked
from tmesh.consensus.wire.encoding import NUMBERS, loaded
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.support.errors import InvalidInput

VERSION = 1

#: The most bytes of a `TickMessage` in any swarm, and the most items.
MAX_BYTES, MAX_ITEMS = 1 << 18, 16

#: The most bytes of a message's numbers and CBOR heads, with those of one item and its signature.
_HEAD_BYTES = 256

_REFERENCES_BYTES = range(0, MAX_DECIDERS * REFERENCE.size + 1, REFERENCE.size)

_MAX_OPENING_BYTES = OPENING_HEAD.size + STATEMENT.size + REPORT_BYTES

#: The most bytes of a `CheckpointMessage`. It fits a bulk message between nodes.
MAX_CHECKPOINT_BYTES = 4_000_000

#: A `CheckpointMessage` starts with this byte, the stream's id and the checkpoint's number.
_CHECKPOINT_TAG, _CHECKPOINT_HEAD = b"\2", struct.Struct(f">c{DIGEST_BYTES}sQ")

#: The forms in the order of `TickMessage.held`, each with the legal lengths of its body.
_BODY_BYTES = {
    Form.OPENING: range(OPENING_HEAD.size, _MAX_OPENING_BYTES + 1),
    Form.PROPOSAL: {size + end for size in _REFERENCES_BYTES[1:] for end in (0, NUMBER_BYTES)},
    Form.ATTEST: (8 + DIGEST_BYTES,),
}
_FORMS = {int(form): form for form in _BODY_BYTES}

_MESSAGE_TYPES: list[type] = [int, bytes, int, int, bytes, list, list, bytes]
_ITEM_TYPES: list[type] = [int, int, bytes, bytes]

#: The CBOR values of the fullest message: its array, its fields, three bitmasks and the items.
_MAX_VALUES = 1 + len(_MESSAGE_TYPES) + 3 + MAX_ITEMS * (1 + len(_ITEM_TYPES))

#: Any shallow CBOR of this length decodes in less time than a signature's check takes. Its values
#: are not counted first, which is slower than decoding them.
_SHORT_BYTES = 1200

_read_held = functools.partial(unpacked, "held")

# The messages of a stream share one object, which hashes its id once.
_intern_name = functools.lru_cache(maxsize=256)(StreamName)


class TickMessage(NamedTuple):
    """The items of one tick for a neighbour, and requests to it. Only the items are signed."""

    stream: StreamName
    tick: int
    #: The bitmask of the authors out of the sender's range. Neighbours forward their items.
    distant: int = 0
    items: tuple[TickItem, ...] = ()
    #: Empty, or a request for all openings, proposals and attestations beyond these three bitmasks.
    held: tuple[int, ...] = ()
    #: A request for the openings with these references.
    wanted: bytes = b""

    def encode(self) -> bytes:
        """Encode the message as a CBOR array."""
        head = [VERSION, self.stream.resource, self.stream.microseconds, self.tick]
        items = [[int(form), *rest] for form, *rest in self.items]
        requests = [packed(authors) for authors in self.held], self.wanted
        return cbor2.dumps([*head, packed(self.distant), items, *requests])

    @staticmethod
    def decode(data: bytes, max_bytes: int = MAX_BYTES) -> "TickMessage":
        """Decode a message, without verifying its items. Raises `InvalidInput` if malformed."""
        values = _MAX_VALUES if len(data) > _SHORT_BYTES else None
        decoded = loaded(data, max_bytes, values, max_depth=3, allow_indefinite=False)
        fields = _check_types("message", decoded, _MESSAGE_TYPES)
        version, resource, period, tick, distant, items, held, wanted = fields
        if version != VERSION or not 1 <= tick < LIMIT:
            raise InvalidInput("message: another version, or no such tick")
        if len(items) > MAX_ITEMS or len(held) not in (0, 3):
            raise InvalidInput("message: too many items, or not three bitmasks")
        if len(wanted) not in _REFERENCES_BYTES:
            raise InvalidInput("wanted: no list of references")
        return TickMessage(
            _intern_name(resource, period),
            tick,
            unpacked("distant", distant),
            tuple(map(_read_item, items)),
            tuple(map(_read_held, held)),
            wanted,
        )


class CheckpointMessage(NamedTuple):
    """A request for a checkpoint, or with the encoded `certificate` of its tick, the reply."""

    stream_id: bytes
    number: int
    certificate: bytes = b""

    def encode(self) -> bytes:
        """Encode the message with a fixed head, so that its receiver can drop it unread."""
        head = _CHECKPOINT_HEAD.pack(_CHECKPOINT_TAG, self.stream_id, self.number)
        return head + self.certificate


def decode_message(data: bytes, max_bytes: int = MAX_BYTES) -> TickMessage | CheckpointMessage:
    """Decode either message; `max_bytes` bounds a tick's. Raises `InvalidInput` if malformed."""
    if not data.startswith(_CHECKPOINT_TAG):
        return TickMessage.decode(data, max_bytes)
    if not _CHECKPOINT_HEAD.size <= len(data) <= MAX_CHECKPOINT_BYTES:
        raise InvalidInput("checkpoint: a message of a wrong length")
    _, stream_id, number = _CHECKPOINT_HEAD.unpack_from(data)
    if not number:
        raise InvalidInput("checkpoint: no such tick")
    return CheckpointMessage(stream_id, number, data[_CHECKPOINT_HEAD.size :])


def find_max_bytes(agents: int) -> int:
    """Return the length that no honest `TickMessage` exceeds in a swarm of `agents` members.

    The longest has one item, or asks for the openings of one proposal, and has four bitmasks.
    """
    body = max(_MAX_OPENING_BYTES, min(agents, MAX_DECIDERS) * REFERENCE.size + NUMBER_BYTES)
    return _HEAD_BYTES + RESOURCE_BYTES + body + agents // 2


def _read_item(fields: object) -> TickItem:
    code, author, body, signature = _check_types("item", fields, _ITEM_TYPES)
    if len(body) not in _BODY_BYTES.get(code, ()):
        raise InvalidInput("item: no such form, or a body of a wrong length")
    if not 0 <= author < NUMBERS or len(signature) != SIGNATURE_BYTES:
        raise InvalidInput("item: no such author, or a signature of a wrong length")
    return TickItem(_FORMS[code], author, body, signature)


def _check_types(name: str, fields: object, types: list[type]) -> list[Any]:
    """Return a decoded array if its fields have exactly these types. One check is the fastest."""
    if type(fields) is not list or len(fields) != len(types) or [*map(type, fields)] != types:
        raise InvalidInput(f"{name}: no array of {', '.join(kind.__name__ for kind in types)}")
    return fields
