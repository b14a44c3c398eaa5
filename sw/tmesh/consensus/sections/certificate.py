"""A value with the signatures of a quorum: a lock, or a final certificate."""

import dataclasses
from collections.abc import Mapping
from functools import cached_property, partial
from typing import Any, Self

import cbor2

from tmesh.consensus.finality import Act, ValueCertificate
from tmesh.consensus.finality.certificate import read_value, split
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.items import Form, Item, Topic, build_vote_bytes
from tmesh.consensus.wire.bitmasks import BYTES, bitmap, packed, unpacked
from tmesh.consensus.wire.bls import BLS_SIGNATURE_BYTES
from tmesh.consensus.wire.encoding import array, check_version, loaded, octets, shown
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.fusion import Value
from tmesh.fusion.value import get_ruling, is_commit_of
from tmesh.support.errors import InvalidCertificate, InvalidInput

DOMAIN = "tmesh slot certificate 1"


@dataclasses.dataclass(frozen=True)
class SlotCertificate:
    """A proof that a quorum voted for `verdict`, the value of a slot.

    If the votes are commits, the value is final. If they are attestations, this is only a lock.

    `signers` is a bitmask of agents. `signatures` holds 64 bytes for each signer, in order, or one
    BLS aggregate of 96 bytes. The certificate does not say which agents may vote: `verify` looks
    that up in the genesis.
    """

    slot: Slot
    topic: Topic
    verdict: Value
    signers: int
    signatures: bytes = dataclasses.field(repr=False)

    @classmethod
    def assemble(
        cls,
        slot: Slot,
        topic: Topic,
        verdict: Value,
        signed: Mapping[int, bytes],
        keys: VoteKeys | None = None,
    ) -> Self:
        """Build a certificate from `signed`, which maps each voter to its signature.

        If the swarm's BLS `keys` are given, the signatures are added into one aggregate.
        """
        ordered = [signed[author] for author in sorted(signed)]
        signatures = b"".join(ordered) if keys is None else keys.scheme.add_signatures(ordered)
        return cls(slot, topic, verdict, bitmap(signed), signatures)

    @classmethod
    def from_labelled(cls, labelled: ValueCertificate) -> Self:
        """Convert a certificate from the form that nodes give users to the form that agents use."""
        topic = Topic(Form(labelled.act), labelled.epoch)
        return cls(labelled.slot, topic, labelled.verdict, labelled.signers, labelled.signatures)

    def to_labelled(self, genesis: Genesis) -> ValueCertificate:
        """Convert to the `ValueCertificate` that nodes hand out and `tmesh verify` reads."""
        return ValueCertificate(
            slot=self.slot,
            deciders=genesis.find_deciders(self.slot.resource),
            act=Act(self.topic.form),
            epoch=self.epoch,
            verdict=self.verdict,
            signers=self.signers,
            signatures=self.signatures,
        )

    def __bool__(self) -> bool:
        """That of a transaction is true only as a final commit. Test for None by ``is``."""
        return bool(self.verdict) and (self.final or get_ruling(self.verdict) is None)

    def commits(self, name: str) -> bool:
        """Tell whether this is the final, backed commit of the transaction `name`."""
        return is_commit_of(self.verdict, name) and self.final

    @property
    def value(self) -> Any:
        """The label, array, rotation or frames that the swarm agreed on.

        It is None if the swarm agreed that its evidence gives no result.
        """
        return self.verdict.result

    @property
    def final(self) -> bool:
        """Whether this is a final certificate (of commits) rather than a lock (of attestations)."""
        return self.topic.form == Form.COMMIT

    @property
    def epoch(self) -> int:
        """The epoch in which the certificate's votes were cast."""
        return self.topic.epoch

    @property
    def is_aggregate(self) -> bool:
        """Whether one BLS signature stands for all votes."""
        return len(self.signatures) == BLS_SIGNATURE_BYTES

    @property
    def votes(self) -> list[Item]:
        """The certificate's votes as separate signed items; empty if it holds a BLS aggregate."""
        if self.is_aggregate:
            return []
        signed, digest = split(self.signers, self.signatures), self.verdict.digest
        return [Item(self.topic, author, digest, signature) for author, signature in signed.items()]

    @cached_property
    def encoded(self) -> bytes:
        """The certificate as deterministic CBOR."""
        subject = [self.slot.resource, self.slot.number, *map(int, self.topic)]
        proof = [self.verdict.encoded, packed(self.signers), self.signatures]
        return cbor2.dumps([DOMAIN, *subject, *proof])

    @classmethod
    def decode(cls, data: bytes, genesis: Genesis | None = None) -> Self:
        """Parse a certificate's bytes, without checking its signatures; `verify` does that.

        Raises `InvalidCertificate` if `data` is not the canonical encoding of a certificate or
        lock. With `genesis`, a long value is parsed only if a quorum signed it.
        """
        try:
            check_version(fields := loaded(data, BYTES, fields=64), DOMAIN)
            fields = array("certificate", fields, 8)
            domain, resource, number, form, epoch, value, authors, signatures = fields
            if domain != DOMAIN:
                raise InvalidInput(f"it is of {shown(domain)}, not of {DOMAIN!r}")
            topic, signers = Topic.read(form, epoch), unpacked("signers", authors)
            if topic.form not in (Form.ATTEST, Form.COMMIT):
                raise InvalidInput("it holds neither attestations nor commits")
            if len(octets("signatures", signatures)) != BLS_SIGNATURE_BYTES:
                octets("signatures", signatures, SIGNATURE_BYTES * signers.bit_count())
            build = partial(
                cls, Slot(resource, number), topic, signers=signers, signatures=signatures
            )
            verdict = read_value(value, lambda v: genesis and build(v).verify_quorum(genesis))
            certificate = build(verdict)
            if certificate.encoded != data:
                raise InvalidInput("the encoding is not canonical")
        except InvalidInput as error:
            raise InvalidCertificate(f"no certificate: {error}") from None
        return certificate

    def verify(self, genesis: Genesis) -> None:
        """Check that the certificate is final, and signed by a quorum of the slot's deciders.

        Raises `InvalidCertificate` otherwise, so a mere lock fails.
        """
        if not self.final:
            raise InvalidCertificate("certificate: it is a lock, which makes nothing final")
        self.verify_quorum(genesis)

    def verify_quorum(self, genesis: Genesis) -> None:
        """Check that a quorum of the agents that decide the slot signed this lock or certificate.

        Raises `InvalidCertificate` otherwise.
        """
        deciders, count = genesis.find_deciders(self.slot.resource), self.signers.bit_count()
        if self.signers & ~deciders.members:
            raise InvalidCertificate("certificate: a signer is none of the slot's deciders")
        if count < deciders.quorum:
            raise InvalidCertificate(f"certificate: {count} signatures, not {deciders.quorum}")
        message = build_vote_bytes(self.slot, self.topic, self.verdict.digest)
        if self.is_aggregate or genesis.keys.votes is not None:
            keys = genesis.keys.votes
            if keys is None or not keys.verify(self.signers, message, self.signatures):
                raise InvalidCertificate("certificate: its aggregate is not that of its signers")
            return
        for author, signature in split(self.signers, self.signatures).items():
            if not genesis.keys.verify(author, message, signature):
                vote = self.topic.form.name.lower()
                raise InvalidCertificate(f"{vote}: agent {author} did not sign it")
