"""Certificates of the protocol *rounds*, which certify one outcome of a `Decision`."""

import dataclasses
import functools
from collections.abc import Mapping
from typing import Any, Self

from tmesh.consensus.finality.certificate import CERTIFICATE, FIRST_CERTIFICATE, Certificate
from tmesh.consensus.finality.rules import Act, Vote
from tmesh.consensus.finality.slot import Deciders, Slot
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.bitmasks import AGENTS, bitmap, bits, packed, unpacked
from tmesh.consensus.wire.encoding import array, number, octets
from tmesh.consensus.wire.keys import NO_SWARM, SIGNATURE_BYTES
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import InvalidCertificate, InvalidInput
from tmesh_legacy.rounds.decision import Decision, FirstDecision, check_decision


@dataclasses.dataclass(frozen=True)
class RoundsCertificate(Certificate):
    """A quorum's signatures of one vote in a decision of *rounds*.

    A verifier must also check that `decision` has the expected resource, agents and fault bound.
    """

    decision: Decision
    vote: Vote
    signers: int
    signatures: bytes
    #: The swarm id of the simulated run that made the certificate; see `mark_run`.
    run: bytes = dataclasses.field(default=NO_SWARM, compare=False, repr=False, kw_only=True)

    def __post_init__(self) -> None:
        vars(self).update(
            vote=check_decision(self.decision).checked(self.vote),
            signers=number("signers", self.signers, below=1 << AGENTS),
            signatures=octets("signatures", self.signatures),
        )

    @classmethod
    def assemble(cls, decision: Decision, vote: Vote, signed: Mapping[int, bytes]) -> Self:
        """Build a certificate from `signed`, the signatures of `vote` by author.

        It keeps only a quorum of them, from the lowest-numbered authors, and does not verify them.
        Raises `InvalidInput` for too few signatures, a signer outside the decision, or an enter
        vote.
        """
        authors = sorted(number("author", author, below=AGENTS) for author in signed)
        authors = authors[: decision.quorum]
        if len(authors) < decision.quorum:
            raise InvalidInput(f"signed: {len(authors)} signatures, not {decision.quorum}")
        signers = bitmap(authors)
        for author in bits(signers & ~decision.agents):
            raise InvalidCertificate(f"agent {author} is not one of the decision's agents")
        signatures = [octets("signature", signed[author], SIGNATURE_BYTES) for author in authors]
        certificate = cls(decision, vote, signers, b"".join(signatures))
        if certificate.act == Act.ENTER:
            raise InvalidInput("vote: signatures of enter prove nothing")
        return certificate

    @classmethod
    def read(cls, parts: list[Any]) -> Self:
        """Build a certificate from the items of its encoding, in either released format."""
        if parts[0] == FIRST_CERTIFICATE:
            _, resource, agents, faults, *vote, signers, signatures = array("certificate", parts, 9)
            decision: Decision = FirstDecision(resource, unpacked("agents", agents), faults)
        else:
            _, fields, *vote, signers, signatures = array("certificate", parts, 7)
            decision = Decision.read(fields)
        return cls(decision, Vote(*vote), unpacked("signers", signers), signatures)

    def verify(self, keys: KeySet) -> None:
        if self.run != NO_SWARM and keys.swarm == NO_SWARM:
            warn_deprecated("verifying a run with keys of no swarm", "use result.genesis.keys")
            keys = keys.within(self.run)
        super().verify(keys)

    @property
    def label(self) -> str:
        """The label of the outcome, or its number as text if the decision has no labels."""
        labels = self.decision.labels
        return labels[self.outcome] if labels else str(self.outcome)

    @property
    def value(self) -> str:
        return self.label

    @property
    def resource(self) -> bytes:
        return self.decision.resource

    @property
    def slot(self) -> Slot:  # type: ignore[override]
        """The slot that the certificate decides."""
        return self.decision.slot

    @property
    def deciders(self) -> Deciders:  # type: ignore[override]
        """The decision's agents and fault bound."""
        return Deciders(self.decision.agents, self.decision.faults)

    @property
    def act(self) -> Act:  # type: ignore[override]
        """The type of the vote."""
        return self.vote.act

    @property
    def epoch(self) -> int:  # type: ignore[override]
        """The epoch of the vote."""
        return self.vote.epoch

    def _list_fields(self) -> list[object]:
        vote, signers = map(int, self.vote), packed(self.signers)
        if isinstance(first := self.decision, FirstDecision):
            subject = first.resource, packed(first.agents), first.faults
            return [FIRST_CERTIFICATE, *subject, *vote, signers, self.signatures]
        return [CERTIFICATE, self.decision.fields, *vote, signers, self.signatures]

    def _select_valid(self, keys: KeySet) -> dict[int, bytes]:
        return self.decision.holding(keys, self.vote, self.signed)


@functools.cache
def complete_class(base: type) -> type[RoundsCertificate]:
    """Return the class that a call of `Certificate`, or of a user's subclass of it, builds."""
    if base is Certificate:
        return RoundsCertificate
    if issubclass(base, RoundsCertificate):
        return base
    return type(base.__name__, (base, RoundsCertificate), {"__module__": base.__module__})


def mark_run(certificate: Certificate, swarm_id: bytes) -> RoundsCertificate:
    """Return an equal copy of a simulated run's certificate, which knows the run's swarm id.

    Programs of the first release verify it with keys that lack this id.
    """
    proof = certificate.signers, certificate.signatures
    return RoundsCertificate(certificate.decision, certificate.vote, *proof, run=swarm_id)
