"""Proposals: the order in which agents propose, and the encoding of a proposal.

If epoch 1 ends without a certificate, each later epoch has one proposer. It sends a lock or its
section, so that all agents can attest the same value.
"""

import functools
import hashlib
from collections.abc import Sequence

import cbor2

from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.items import OPENINGS, PROOFS, Item, pack_items, unpack_items
from tmesh.consensus.sections.message import MAX_MESSAGE_BYTES
from tmesh.consensus.wire.bitmasks import bits
from tmesh.consensus.wire.encoding import loaded
from tmesh.support.errors import InvalidInput

#: A lock, or the items of a section.
Proposal = SlotCertificate | Sequence[Item]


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
    """Encode a proposal, which is a lock or a section's items, as the body of a signed item."""
    if isinstance(proposal, SlotCertificate):
        return cbor2.dumps(proposal.encoded)
    return cbor2.dumps(pack_items(proposal))


def decode_proposal(body: bytes) -> Proposal:
    """Decode an epoch's proposal, which is a lock or a section's items; signatures are not checked.

    Raises `InvalidInput` if `body` is malformed or not in the canonical encoding.
    """
    fields = loaded(body, MAX_MESSAGE_BYTES)
    proposal: Proposal
    if isinstance(fields, bytes):
        proposal = SlotCertificate.decode(fields)
    else:
        proposal = unpack_items(fields)
        authors = {item.author for item in proposal if item.topic in (OPENINGS, PROOFS)}
        if len(authors) < len(proposal):
            raise InvalidInput("proposal: a section has one opening or proof for each author")
    if encode_proposal(proposal) != body:  # honest agents would relay any padding
        raise InvalidInput("proposal: the encoding is not canonical")
    return proposal
