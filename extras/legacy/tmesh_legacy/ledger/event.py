"""Signed events: the entries of a ledger, each of which cites the events that it used."""

import dataclasses
import enum
import hashlib
import itertools
from functools import cached_property
from typing import Any, NamedTuple, Self

import cbor2

from tmesh.consensus.wire.encoding import (
    array,
    check_version,
    decoded_once,
    loaded,
    number,
    octets,
    shown,
)
from tmesh.consensus.wire.keys import SIGNATURE_BYTES, KeySet, Signer
from tmesh.consensus.wire.reconciliation import ID_BYTES as ID_BYTES
from tmesh.support.errors import InvalidEvent, InvalidInput, InvalidSignature

#: First in everything that is signed, so that no signature means something elsewhere.
DOMAIN = "tmesh event 1"

#: The most bytes of an event.
LARGEST = 1 << 16


class Kind(enum.IntEnum):
    """The type of a ledger's event.

    A ledger treats all types alike, except that only a `MEETING` may have signatures of agents
    besides its author.
    """

    STATEMENT = 1  # an agent's opinions, after it used its parents
    MEETING = 2  # statements that all their authors use together
    ATTESTATION = 3
    COMMIT = 4
    CERTIFICATE = 5
    PROPOSAL = 6  # an outcome that the agents did not know


class Reference(NamedTuple):
    """A citation of an event: its author, its sequence number and its id."""

    author: int
    seq: int
    id: bytes


@dataclasses.dataclass(frozen=True)
class Event:
    """A signed entry of a ledger: event number `seq` in the hash chain of `author`.

    `previous` is the id of the author's preceding event, and empty for the first. `parents` cites
    other authors' events, sorted by author, number and id. `decision` is the 32-byte id of the
    decision that the event concerns. `payload` is free content.

    An event of the kind `MEETING` records that several agents update their opinions from the same
    statements. The authors of its parents may co-sign it. `witnesses` holds these co-signatures as
    (agent, signature) pairs, sorted by agent.

    An event's id is the SHA-256 of its fields without the signatures, so co-signing does not change
    it. Two events with the same author and number but different ids are an equivocation.

    Raises `InvalidEvent` if a field is malformed or breaks these rules, or if the encoded event
    would exceed 64 KiB. A malformed event thus never gets signed.
    """

    author: int
    seq: int
    kind: Kind
    decision: bytes
    previous: bytes
    parents: tuple[Reference, ...]
    payload: bytes
    signature: bytes = b""
    witnesses: tuple[tuple[int, bytes], ...] = ()

    def __post_init__(self) -> None:
        try:
            self._check()
        except InvalidInput as error:
            raise InvalidEvent(str(error)) from None

    @cached_property
    def body(self) -> bytes:
        """The bytes that the event's author signs: its fields in deterministic CBOR.

        RFC 8949, section 4.2.1, defines that encoding.
        """
        fields = [DOMAIN, self.author, self.seq, int(self.kind), self.decision, self.previous]
        fields += [[list(parent) for parent in self.parents], self.payload]
        return cbor2.dumps(fields, canonical=True)

    @cached_property
    def id(self) -> bytes:
        """The event's 32-byte identifier: the SHA-256 of its fields without the signatures."""
        return hashlib.sha256(self.body).digest()

    @property
    def reference(self) -> Reference:
        """The author, sequence number and id by which other events cite this event."""
        return Reference(self.author, self.seq, self.id)

    @cached_property
    def cited(self) -> tuple[Reference, ...]:
        """References to the events that this event cites.

        The author's previous event, if any, comes first. Other authors' events, `parents`, follow.
        """
        own = (Reference(self.author, self.seq - 1, self.previous),) if self.seq else ()
        return own + self.parents

    def signed(self, signer: Signer) -> Self:
        """Return a copy with the signature of `signer`, who should be the author."""
        return dataclasses.replace(self, signature=signer.sign(self.body))

    def witnessed(self, signer: Signer) -> Self:
        """Return a copy of this event, with `signer`'s co-signature added to `witnesses`.

        Raises `InvalidEvent` unless the event is of the kind `MEETING`, and `signer` wrote one of
        the events in `parents`.
        """
        others = [witness for witness in self.witnesses if witness[0] != signer.author]
        witnesses = sorted([*others, (signer.author, signer.sign(self.body))])
        return dataclasses.replace(self, witnesses=tuple(witnesses))

    @cached_property
    def encoded(self) -> bytes:
        """The event as bytes to send or store, with its author's and any co-signers' signatures.

        Raises `InvalidEvent` if the author has not signed it.
        """
        if not self.signature:
            raise InvalidEvent(f"event {self.seq} of agent {self.author} is not signed")
        return self._encode_with(self.signature)

    @classmethod
    def decode(cls, data: bytes) -> "Event":
        """Decode an event from bytes, without checking its signatures.

        Raises `InvalidEvent` unless `data` is the canonical encoding of a well-formed event.
        """
        if not isinstance(data, bytes):
            raise InvalidEvent(f"event: {shown(data)} is not bytes")
        return _decode_event(data)

    def verify(self, keys: KeySet) -> None:
        """Raise `InvalidEvent` unless all signatures are valid and all cited authors have keys."""
        for author in (self.author, *(parent.author for parent in self.parents)):
            if author >= len(keys):
                raise InvalidEvent(f"there is no agent {author}")
        for member, signature in ((self.author, self.signature), *self.witnesses):
            if not keys.verify(member, self.body, signature):
                raise InvalidSignature(
                    f"agent {member} did not sign event {self.seq} of agent {self.author}"
                )

    def _encode_with(self, signature: bytes) -> bytes:
        witnesses = [list(witness) for witness in self.witnesses]
        return cbor2.dumps([self.body, signature, witnesses], canonical=True)

    def _check(self) -> None:
        """Validate the fields, and convert them to their declared types.

        Raises `InvalidInput` if a field has the wrong type, range or length, or if the event
        exceeds 64 KiB. It also raises if parents or co-signers are unsorted, repeated or not
        allowed.
        """
        seq, kind = number("seq", self.seq), number("kind", self.kind)
        if kind not in _KINDS:
            raise InvalidInput(f"there is no kind {kind}")
        fields = {
            "author": number("author", self.author),
            "seq": seq,
            "kind": Kind(kind),
            "decision": octets("decision", self.decision, ID_BYTES),
            "previous": octets("previous", self.previous, ID_BYTES if seq else 0),
            "parents": tuple(_read_reference(item) for item in array("parents", self.parents)),
            "payload": octets("payload", self.payload),
            "signature": octets(
                "signature", self.signature, SIGNATURE_BYTES if self.signature else 0
            ),
            "witnesses": tuple(_read_witness(item) for item in array("witnesses", self.witnesses)),
        }
        for name, value in fields.items():
            object.__setattr__(self, name, value)
        authors = {parent.author for parent in self.parents}
        if self.author in authors:
            raise InvalidInput("parents: one is an event of the author")
        if any(a >= b for a, b in itertools.pairwise(self.parents)):
            raise InvalidInput("parents: they must ascend, each once")
        for member, _ in self.witnesses:
            if self.kind != Kind.MEETING or member not in authors:
                raise InvalidInput(f"witness {member} is not the author of a parent of a meeting")
        if any(a[0] >= b[0] for a, b in itertools.pairwise(self.witnesses)):
            raise InvalidInput("witnesses: they must ascend, each once")
        size = len(self._encode_with(bytes(SIGNATURE_BYTES)))
        if size > LARGEST:
            raise InvalidInput(f"{size} bytes are more than {LARGEST}")


@decoded_once(count=1 << 15, size=1 << 10)
def _decode_event(data: bytes) -> Event:
    try:
        body, signature, witnesses = array("event", loaded(data, LARGEST), 3)
        octets("signature", signature, SIGNATURE_BYTES)
        fields = loaded(octets("body", body), LARGEST)
        check_version(fields, DOMAIN)
        domain, author, seq, kind, decision, previous, parents, payload = array("body", fields, 8)
    except InvalidInput as error:
        raise InvalidEvent(str(error)) from None
    if domain != DOMAIN:
        raise InvalidEvent(f"the body is of {shown(domain)}, not of {DOMAIN!r}")
    event = Event(author, seq, kind, decision, previous, parents, payload, signature, witnesses)
    if event.encoded != data:
        raise InvalidEvent("the encoding is not canonical")
    return event


_KINDS = frozenset(Kind)


def _read_reference(value: Any) -> Reference:
    author, seq, name = array("parent", value, 3)
    return Reference(
        number("parent: author", author),
        number("parent: seq", seq),
        octets("parent: id", name, ID_BYTES),
    )


def _read_witness(value: Any) -> tuple[int, bytes]:
    member, signature = array("witness", value, 2)
    return number("witness", member), octets("witness: signature", signature, SIGNATURE_BYTES)
