"""`TickMessage`, the only message of streams."""

import functools
from typing import NamedTuple

import cbor2

from tmesh.consensus.sections.items import DIGEST_BYTES, Form
from tmesh.consensus.streams.items import (
    LIMIT,
    MAX_DECIDERS,
    OPENING_HEAD,
    REFERENCE,
    REPORT_BYTES,
    StreamName,
    TickItem,
)
from tmesh.consensus.wire.bitmasks import packed, unpacked
from tmesh.consensus.wire.encoding import array, decoded_once, loaded, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.support.errors import InvalidInput

VERSION = 1

#: The most bytes and the most items of a message.
MAX_BYTES, MAX_ITEMS = 1 << 18, 16

_REFERENCES_BYTES = range(0, MAX_DECIDERS * REFERENCE.size + 1, REFERENCE.size)

#: The forms in the order of `TickMessage.held`, each with the legal lengths of its body.
_BODY_BYTES = {
    Form.OPENING: range(OPENING_HEAD.size, OPENING_HEAD.size + REPORT_BYTES + 1),
    Form.PROPOSAL: _REFERENCES_BYTES[1:],
    Form.ATTEST: (8 + DIGEST_BYTES,),
}
_FORMS = {int(form): form for form in _BODY_BYTES}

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
    @decoded_once(64, 1200)  # several neighbours may send the same repair
    def decode(data: bytes) -> "TickMessage":
        """Decode a message, without verifying its items. Raises `InvalidInput` if malformed."""
        fields = array("message", loaded(data, MAX_BYTES), 8)
        version, resource, period, tick, distant, items, held, wanted = fields
        number("version", version, VERSION, VERSION + 1)
        if len(array("items", items)) > MAX_ITEMS or len(array("held", held)) not in (0, 3):
            raise InvalidInput("message: too many items, or not three bitmasks")
        if len(octets("wanted", wanted)) not in _REFERENCES_BYTES:
            raise InvalidInput("wanted: no list of references")
        return TickMessage(
            _intern_name(octets("resource", resource), number("period", period)),
            number("tick", tick, 1, LIMIT),
            unpacked("distant", distant),
            tuple(map(_read_item, items)),
            tuple(unpacked("held", authors) for authors in held),
            wanted,
        )


def _read_item(fields: object) -> TickItem:
    code, author, body, signature = array("item", fields, 4)
    form = _FORMS.get(number("form", code))
    if form is None or len(octets("body", body)) not in _BODY_BYTES[form]:
        raise InvalidInput("item: no such form, or a body of a wrong length")
    return TickItem(
        form, number("author", author), body, octets("signature", signature, SIGNATURE_BYTES)
    )
