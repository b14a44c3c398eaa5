"""Votes that make a decision final: epochs, attestations, locks, commits and certificates."""

from tmesh.consensus.finality.certificate import Certificate, ValueCertificate
from tmesh.consensus.finality.rounds_certificate import RoundsCertificate
from tmesh.consensus.finality.rules import Act, Vote, quorum, tolerated
from tmesh.support.errors import InvalidCertificate

__all__ = [
    "Act",
    "Certificate",
    "InvalidCertificate",
    "RoundsCertificate",
    "ValueCertificate",
    "Vote",
    "quorum",
    "tolerated",
]
