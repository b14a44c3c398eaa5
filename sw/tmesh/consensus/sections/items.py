"""Items: the signed units that agents relay, such as openings and votes."""

import enum
import hashlib
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, NamedTuple

from tmesh.consensus.finality import Act
from tmesh.consensus.finality.certificate import split
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import bitmap, packed, unpacked
from tmesh.consensus.wire.bls import BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.encoding import array, number, octets
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.support.errors import InvalidInput

DIGEST_BYTES = 32

#: The most bytes of CBOR around one item.
_BATCH_BYTES = 20


class Form(enum.IntEnum):
    """The type of a signed item, such as a vote or an opening. The comments name its body."""

    ENTER = Act.ENTER.value  # nothing
    ATTEST = Act.ATTEST.value  # the digest of a value
    COMMIT = Act.COMMIT.value  # the digest of a value
    OPENING = 3  # a report of `tmesh.fusion`; an empty one abstains
    PROOF = 4  # the digests of two reports, and the signature of the second opening
    PROPOSAL = 5  # a lock, or a section's items or their hashes
    OFFER = 6  # nothing
    EXHIBIT = 7  # the form and body of an item that a proposal names; it keeps its signature


#: The forms that a swarm with aggregate votes signs with BLS.
SUMMED = (Form.ATTEST, Form.COMMIT)

_FORMS = tuple(Form)
BODY_BYTES = {
    Form.ENTER: 0,
    Form.ATTEST: DIGEST_BYTES,
    Form.COMMIT: DIGEST_BYTES,
    Form.PROOF: 2 * DIGEST_BYTES + SIGNATURE_BYTES,
    Form.OFFER: 0,
}


class Topic(NamedTuple):
    """The key of a group of signed items, such as all commit votes of epoch 2.

    `form` is the items' type. Each author has at most one item in a topic, so a bitmask of authors
    describes the group. `epoch` is 0 for openings and fraud proofs. For an offer, it holds the
    author's sequence number instead of an epoch.
    """

    form: Form
    epoch: int = 0

    @classmethod
    def read(cls, form: object, epoch: object) -> "Topic":
        """Build a topic from two untrusted fields of a message.

        Raises `InvalidInput` if `form` is not the number of a `Form`, or if `epoch` is invalid. The
        epoch must be 0 for openings and fraud proofs, and otherwise a positive 32-bit integer.
        """
        if type(form) is type(epoch) is int and (topic := _COMMON_TOPICS.get((form, epoch))):
            return topic
        known = _FORMS[number("form", form, below=len(_FORMS))]
        if known in (Form.OPENING, Form.PROOF):
            return cls(known, number("epoch", epoch, below=1))
        return cls(known, number("epoch", epoch, least=1))


OPENINGS, PROOFS = Topic(Form.OPENING), Topic(Form.PROOF)
_COMMON_TOPICS: dict[object, Topic] = {
    topic: topic for topic in (OPENINGS, Topic(Form.ATTEST, 1), Topic(Form.COMMIT, 1))
}


class Item(NamedTuple):
    """A signed unit that agents relay, such as an opening or a vote."""

    topic: Topic
    author: int
    body: bytes
    signature: bytes


def hash_body(body: bytes) -> bytes:
    """Return the SHA-256 of an item's body.

    Authors sign this hash instead of the body, so a fraud proof need not carry whole reports.
    """
    return hashlib.sha256(body).digest()


def build_vote_bytes(slot: Slot, topic: Topic, digest: bytes) -> bytes:
    """Return the bytes that an agent signs to vote for the value with hash `digest` in `slot`.

    `topic` gives the vote's type and epoch. The bytes are the same for every voter.
    """
    return slot.build_signed_bytes(*topic, hash_body(digest))


def sign_item(signer: Signer, slot: Slot, topic: Topic, body: bytes = b"") -> Item:
    """Create an item with this `topic` and `body` in a slot, signed by `signer`."""
    key = signer.votes if signer.votes is not None and topic.form in SUMMED else signer
    signature = key.sign(slot.build_signed_bytes(*topic, hash_body(body)))
    return Item(topic, signer.author, body, signature)


def prove_fraud(first: Item, second: Item) -> Item:
    """Build the fraud proof that one author signed two different openings."""
    body = hash_body(first.body) + hash_body(second.body) + second.signature
    return Item(PROOFS, first.author, body, first.signature)


def verify_item(keys: KeySet, slot: Slot, item: Item) -> None:
    """Check an item's signature, and raise `InvalidInput` if it is not its author's.

    A fraud proof must hold the author's valid signatures of two different openings.
    """
    if item.topic == PROOFS:
        first, second = item.body[:DIGEST_BYTES], item.body[DIGEST_BYTES:-SIGNATURE_BYTES]
        if first == second:
            raise InvalidInput("proof: its two openings are the same")
        topic, signed = OPENINGS, {first: item.signature, second: item.body[-SIGNATURE_BYTES:]}
    else:
        topic, signed = item.topic, {hash_body(item.body): item.signature}
    for body_hash, signature in signed.items():
        message = slot.build_signed_bytes(*topic, body_hash)
        if keys.votes is not None and topic.form in SUMMED:
            is_signed = keys.votes.verify(1 << item.author, message, signature)
        else:
            is_signed = keys.verify(item.author, message, signature)
        if not is_signed:
            raise InvalidInput(f"{topic.form.name.lower()}: agent {item.author} did not sign it")


def measure_item(item: Item) -> int:
    """Return an upper bound on the bytes that an item adds to a message."""
    return len(item.body) + len(item.signature) + item.author // 8 + _BATCH_BYTES


def split_items(items: Iterable[Item], limit: int) -> list[list[Item]]:
    """Split `items` into at least one list of up to `limit` bytes. A longer item stays alone."""
    parts, room = [list[Item]()], limit
    for item in items:
        size = measure_item(item)
        if size > room and parts[-1]:
            parts.append([])
            room = limit
        parts[-1].append(item)
        room -= size
    return parts


def pack_items(items: Iterable[Item]) -> list[Any]:
    """Convert items to CBOR fields, grouping those with the same topic and body."""
    batches = defaultdict[tuple[Topic, bytes], dict[int, bytes]](dict)
    for item in items:
        batches[item.topic, item.body][item.author] = item.signature
    return [
        [
            int(form),
            epoch,
            body,
            packed(bitmap(signed)),
            b"".join(signed[a] for a in sorted(signed)),
        ]
        for ((form, epoch), body), signed in batches.items()
    ]


def unpack_items(fields: object) -> tuple[Item, ...]:
    """Rebuild items from a message's CBOR `fields`, as `pack_items` wrote them.

    Signatures are not verified. Raises `InvalidInput` if a field has the wrong type, length or
    range.
    """
    items = list[Item]()
    for batch in array("items", fields):
        form, epoch, body, authors, signatures = array("batch", batch, 5)
        topic, signers = Topic.read(form, epoch), unpacked("authors", authors)
        octets("body", body, BODY_BYTES.get(topic.form))
        count, size = signers.bit_count(), len(octets("signatures", signatures))
        is_bls = topic.form in SUMMED and size == BLS_SIGNATURE_BYTES * count
        each = BLS_SIGNATURE_BYTES if is_bls else SIGNATURE_BYTES
        signed = split(signers, octets("signatures", signatures, each * count), each)
        items += [Item(topic, author, body, signature) for author, signature in signed.items()]
    return tuple(items)
