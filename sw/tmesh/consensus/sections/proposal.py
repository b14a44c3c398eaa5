"""Proposals: the order in which agents propose, and the encoding of a proposal.

If epoch 1 ends without a certificate, each later epoch has one proposer. It sends a lock or its
section, so that all agents can attest the same value.

A section can be longer than a message, so a proposal lists only the hashes of its items. Each
agent *exhibits* the listed items that it holds: it copies them into a topic of that epoch. The
relays then bring an agent exactly the missing ones, even if it has another opening of their author.
"""

import functools
import hashlib
from collections.abc import Sequence
from typing import NamedTuple, Self

import cbor2

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.items import (
    BODY_BYTES,
    DIGEST_BYTES,
    OPENINGS,
    PROOFS,
    Form,
    Item,
    Topic,
    hash_body,
)
from tmesh.consensus.sections.message import MAX_MESSAGE_BYTES
from tmesh.consensus.wire.bitmasks import bitmap, bits, packed, unpacked
from tmesh.consensus.wire.encoding import array, loaded, octets
from tmesh.support.errors import InvalidInput


class Listing(NamedTuple):
    """A section by its hashes: the bitmask of its authors, and the hash of each one's exhibit."""

    authors: int
    hashes: bytes

    @classmethod
    def of_section(cls, items: Sequence[Item]) -> Self:
        """List a section's openings and proofs."""
        hashes = {item.author: hash_body(wrap_exhibit(item, 1).body) for item in items}
        return cls(bitmap(hashes), b"".join(hashes[author] for author in sorted(hashes)))

    def covers(self, authors: int) -> bool:
        """Return whether this list has an item of each agent in the bitmask `authors`."""
        return not authors & ~self.authors

    def names(self, exhibit: Item) -> bool:
        """Return whether this list names an exhibit."""
        if not self.authors >> exhibit.author & 1:
            return False
        start = DIGEST_BYTES * (self.authors % (1 << exhibit.author)).bit_count()
        return self.hashes.startswith(hash_body(exhibit.body), start)


#: A lock, or a section by its hashes.
Proposal = SlotCertificate | Listing


def wrap_exhibit(item: Item, epoch: int) -> Item:
    """Copy an opening or proof into the topic of the exhibits of `epoch`."""
    return item._replace(
        topic=Topic(Form.EXHIBIT, epoch), body=bytes([item.topic.form]) + item.body
    )


def unwrap_exhibit(exhibit: Item) -> Item:
    """Return the opening or proof in an exhibit. Raises `InvalidInput` if it holds neither."""
    for topic in (OPENINGS, PROOFS):
        if exhibit.body[:1] == bytes([topic.form]):
            body = octets("exhibit", exhibit.body[1:], BODY_BYTES.get(topic.form))
            return exhibit._replace(topic=topic, body=body)
    raise InvalidInput("exhibit: it is neither an opening nor a proof")


def find_proposer(slot: Slot, members: int, epoch: int) -> int | None:
    """Return the agent whose turn it is to propose a value for `slot` in `epoch`.

    The agents in the bitmask `members` take turns from epoch 2 on. Returns None for epoch 1.
    """
    order = draw_order(slot.id, members)
    return order[(epoch - 2) % len(order)] if epoch > 1 else None


@functools.lru_cache(maxsize=256)
def draw_order(slot_id: bytes, members: int) -> list[int]:
    """Shuffle the agents of the bitmask `members`, in an order that the slot id determines."""
    return sorted(bits(members), key=lambda a: hashlib.sha256(slot_id + a.to_bytes(4)).digest())


def encode_proposal(proposal: Proposal) -> bytes:
    """Encode a proposal as the body of a signed item."""
    if isinstance(proposal, SlotCertificate):
        return cbor2.dumps(proposal.encoded)
    return cbor2.dumps([packed(proposal.authors), proposal.hashes])


def decode_proposal(body: bytes, genesis: Genesis | None = None) -> Proposal:
    """Decode an epoch's proposal, without checking signatures.

    Raises `InvalidInput` if `body` is malformed or not in the canonical encoding. Pass the
    `genesis` for an untrusted body, to bound the work.
    """
    fields = loaded(body, MAX_MESSAGE_BYTES, fields=3)
    proposal: Proposal
    if isinstance(fields, bytes):
        proposal = SlotCertificate.decode(fields, genesis)
    else:
        mask, hashes = array("proposal", fields, 2)
        listed = unpacked("authors", mask)
        proposal = Listing(listed, octets("hashes", hashes, DIGEST_BYTES * listed.bit_count()))
    if encode_proposal(proposal) != body:  # honest agents would relay any padding
        raise InvalidInput("proposal: the encoding is not canonical")
    return proposal
