"""A tick's value with the attestations of a quorum."""

import dataclasses
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Self

import cbor2

from tmesh.consensus.finality.certificate import split
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams.items import LIMIT, MICROSECONDS, StreamName, build_attested
from tmesh.consensus.wire.bitmasks import BYTES, packed, unpacked
from tmesh.consensus.wire.encoding import array, check_version, loaded, number, octets, shown
from tmesh.consensus.wire.keys import SIGNATURE_BYTES
from tmesh.fusion import Value
from tmesh.support.errors import InvalidCertificate, InvalidInput

TICK_CERTIFICATE = "tmesh tick certificate 1"

#: The most CBOR values that are parsed. A later version may have more than these nine fields.
_MAX_VALUES = 64


@dataclasses.dataclass(frozen=True)
class TickCertificate:
    """A proof that a quorum attested `verdict` in one tick of a stream.

    A tick is a `generation` of the genesis and a `number`. It has at most one certified value, but
    a certificate does not show that its tick is recent. `signers` is a bitmask of agents, and
    `signatures` holds 64 bytes for each of them, in order.
    """

    stream: StreamName
    generation: int
    number: int
    #: `time` as it is signed.
    microseconds: int
    verdict: Value
    signers: int
    signatures: bytes = dataclasses.field(repr=False)

    @property
    def value(self) -> Any:
        """The certified result as a user's object, or None if the evidence was inconclusive."""
        return self.verdict.result

    @property
    def backed(self) -> bool:
        """Whether the evidence suffices for the kind's promise."""
        return self.verdict.backed

    @property
    def time(self) -> float:
        """The median time of the evidence, in seconds on the witnesses' clocks; 0 without any."""
        return self.microseconds / MICROSECONDS

    @cached_property
    def encoded(self) -> bytes:
        """The certificate as deterministic CBOR."""
        tick = [self.stream.resource, self.stream.microseconds, self.generation, self.number]
        proof = [self.verdict.encoded, packed(self.signers), self.signatures]
        return cbor2.dumps([TICK_CERTIFICATE, *tick, self.microseconds, *proof])

    @classmethod
    def decode(cls, data: bytes, genesis: Genesis | None = None) -> Self:
        """Parse a certificate's bytes. Raises `InvalidCertificate` unless they are canonical.

        Only with its `genesis` are the signatures checked, and then before the value is parsed,
        which can be slow. Otherwise `verify` checks them.
        """
        try:
            check_version(fields := loaded(data, BYTES, _MAX_VALUES), TICK_CERTIFICATE)
            tag, resource, period, generation, tick, time, *proof = array("fields", fields, 9)
            if tag != TICK_CERTIFICATE:
                raise InvalidInput(f"it is of {shown(tag)}, not of {TICK_CERTIFICATE!r}")
            signers = unpacked("signers", proof[1])
            certificate = cls(
                StreamName(resource, period),
                number("generation", generation),
                number("tick", tick, 1, LIMIT),
                number("time", time, below=LIMIT),
                Value(octets("value", proof[0]), "", backed=False, contested=False, answer=None),
                signers,
                octets("signatures", proof[2], SIGNATURE_BYTES * signers.bit_count()),
            )
            if genesis is not None:
                certificate._verify_under(genesis)
            certificate = dataclasses.replace(certificate, verdict=Value.decode(proof[0]))
            if certificate.encoded != data:
                raise InvalidInput("the encoding is not canonical")
        except InvalidInput as error:
            raise InvalidCertificate(f"no certificate of a tick: {error}") from None
        return certificate

    def verify(self, geneses: Sequence[Genesis]) -> None:
        """Raise `InvalidCertificate` unless a quorum of the stream's deciders signed it.

        `geneses` are those of the swarm, oldest first, as `tmesh.node.members.Swarm` lists them.
        """
        if self.generation >= len(geneses):
            raise InvalidCertificate(f"the swarm has no generation {self.generation}")
        self._verify_under(geneses[self.generation])

    def _verify_under(self, genesis: Genesis) -> None:
        deciders, count = genesis.find_deciders(self.stream.resource), self.signers.bit_count()
        if self.signers & ~deciders.members:
            raise InvalidCertificate("a signer is none of the stream's deciders")
        if count < deciders.quorum:
            raise InvalidCertificate(f"{count} signatures, not {deciders.quorum}")
        body = build_attested(self.microseconds, self.verdict)
        message = self.stream.build_signed_bytes(self.number, Form.ATTEST, body)
        for author, signature in split(self.signers, self.signatures).items():
            if not genesis.keys.verify_uncached(author, message, signature):
                raise InvalidCertificate(f"agent {author} did not sign it")
