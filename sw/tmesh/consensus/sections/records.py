"""Entries of the journal of a `SectionAgent`."""

import enum
from typing import NamedTuple

import cbor2

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.items import DIGEST_BYTES, Form, Item, pack_items, unpack_items
from tmesh.consensus.wire.bitmasks import BYTES
from tmesh.consensus.wire.encoding import array, loaded, octets
from tmesh.support.errors import InvalidInput


class Content(enum.IntEnum):
    """The type code of an entry in an agent's journal.

    The codes start at 16, because stored journals of *rounds* use the lower ones.
    """

    BELIEF = 16  # a report, to sign once another agent opens the slot
    CALL = 17  # a report, to sign once the agent has room to offer the slot
    ITEM = 18  # an item that the agent signed
    VALUE = 19  # a value that it attests
    LOCK = 20  # a lock that it commits to
    CERTIFICATE = 21


class JournalEntry(NamedTuple):
    """One record in an agent's crash-recovery journal: a type code, a slot and a body.

    Its encoding begins with the type code and the slot's id.
    """

    content: Content
    slot: Slot
    body: bytes

    @classmethod
    def of_item(cls, slot: Slot, item: Item) -> "JournalEntry":
        """Make the journal entry that records an item which this agent signed."""
        return cls(Content.ITEM, slot, cbor2.dumps(pack_items([item])))

    @property
    def is_replaceable(self) -> bool:
        """Whether a later entry of the same type and slot makes this entry obsolete.

        That holds for offers, and for evidence that the agent has stored but not yet signed.
        """
        is_offer = any(item.topic.form == Form.OFFER for item in self.read_items())
        return is_offer or self.content in (Content.BELIEF, Content.CALL)

    def read_items(self) -> tuple[Item, ...]:
        """Return a tuple with the signed item that this entry records, or () if it records none."""
        return unpack_items(loaded(self.body, BYTES)) if self.content == Content.ITEM else ()

    def encode(self) -> bytes:
        """Encode the entry as a journal record: content type, slot id, and CBOR fields."""
        fields = cbor2.dumps([self.slot.resource, self.slot.number, self.body])
        return bytes([self.content]) + self.slot.id + fields

    @classmethod
    def decode(cls, data: bytes) -> "JournalEntry":
        """Invert `encode`. Raises `InvalidInput` for other bytes."""
        if not octets("record", data) or data[0] not in tuple(Content):
            raise InvalidInput("record: it is not of a journal of sections")
        resource, number, body = array("record", loaded(data[1 + DIGEST_BYTES :], BYTES), 3)
        entry = cls(Content(data[0]), Slot(resource, number), octets("record", body))
        if entry.encode() != data:
            raise InvalidInput("record: its id or encoding is damaged")
        return entry
