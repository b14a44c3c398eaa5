"""What a node remembers of its own part in recent slots, beyond their certificates.

A certificate is the same for all members. A caller also learns whether its evidence counted,
whether its provisional value stood, and why a transaction is undecided.
"""

import dataclasses
from collections.abc import Mapping
from typing import NamedTuple

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import Collapse, Provisional
from tmesh.consensus.sections.effects import has_stood
from tmesh.fusion import Value
from tmesh.fusion.kinds import Evidence
from tmesh.fusion.section import find_cause, measure_spread
from tmesh.fusion.transactions.causes import Undecided
from tmesh.fusion.transactions.kind import Transaction
from tmesh.fusion.value import get_ruling, respell_name
from tmesh.node.collapser import Collapser
from tmesh.node.handover.membership import Membership
from tmesh.node.members import Swarm
from tmesh.node.storage.beliefs import Beliefs

#: The slots for which the node remembers its report and provisional value, for `late` and `stood`.
REMEMBERED_SLOTS = 1024


class OwnPart(NamedTuple):
    """The node's part in a final slot."""

    #: The report that it signed, if that counted.
    counted: bytes | None = None
    #: Whether it saw other members' evidence before the certificate.
    was_contested: bool = False
    #: The spread of the reports that it held.
    spread: tuple[float, ...] = ()
    #: Its section, if only a fusion can tell whether its timely report counted.
    unchecked: Collapse | None = None
    #: Why the reports that it held leave a transaction undecided.
    cause: Undecided | None = None


class Participation:
    """Remembers the part of the agent numbered `me` in the last `REMEMBERED_SLOTS` slots."""

    def __init__(
        self, swarm: Swarm, me: int, beliefs: Beliefs, membership: Membership, collapser: Collapser
    ) -> None:
        self._swarm = swarm
        self._me = me
        self._beliefs = beliefs
        self._membership = membership
        self._collapser = collapser
        self._provisionals: dict[Slot, Provisional] = {}
        self._parts: dict[Slot, OwnPart] = {}
        #: The transactions that callers have stated, for the spelling of their names.
        self._stated: dict[Slot, Transaction] = {}

    def get_part(self, slot: Slot) -> OwnPart:
        """Return the node's part in a slot. That of an open or forgotten slot is empty."""
        return self._parts.get(slot, OwnPart())

    def note_spelling(self, slot: Slot, evidence: Evidence | None) -> None:
        """Remember how a caller has spelt a transaction's name."""
        if isinstance(evidence, Transaction):
            remember(self._stated, slot, evidence)

    def note_provisional(self, provisional: Provisional) -> None:
        """Remember a slot's latest provisional value."""
        remember(self._provisionals, provisional.slot, provisional)

    def note_final(
        self,
        certificate: Certificate,
        reports: Mapping[int, bytes],
        counted: bool,
        unchecked: Collapse | None,
    ) -> None:
        """Remember the node's part in a slot that ended while it held these `reports`."""
        slot, spread = certificate.slot, tuple[float, ...]()
        cause = None
        if self._membership.find_inherited(slot) is None:  # no evidence changes an inherited value
            own = reports.get(self._me, b"") if counted else None
            if isinstance(certificate, ValueCertificate):
                agents, faults = len(self._swarm.members), certificate.deciders.faults
                spread = measure_spread(certificate.verdict, reports, agents, faults)
                cause = find_cause(certificate.verdict, reports, agents, faults)
            others = reports.keys() - {self._me}
            remember(self._parts, slot, OwnPart(own, bool(others), spread, unchecked, cause))

    async def check_counted(self, certificate: ValueCertificate) -> None:
        """Fuse the node's section, if the slot ended before it could tell whether it counted."""
        part = self.get_part(certificate.slot)
        if part.unchecked is None or self._collapser.find_awaited(part.unchecked):
            return
        if await self._collapser.fuse_aside(part.unchecked) == certificate.verdict:
            own = part.unchecked.reports.get(self._me, b"")
            remember(self._parts, certificate.slot, part._replace(counted=own, unchecked=None))

    def mark_stood(self, certificate: ValueCertificate) -> ValueCertificate:
        """Set a certificate's field `stood`, if its slot had a provisional value."""
        if (provisional := self._provisionals.get(certificate.slot)) is not None:
            stood = has_stood(provisional, certificate.verdict)
            return dataclasses.replace(certificate, stood=stood)
        return certificate

    def annotate(self, certificate: ValueCertificate) -> ValueCertificate:
        """Give a certificate its fields `spread` and `cause`, and the caller's spelling."""
        part = self.get_part(certificate.slot)
        if part.spread or part.cause:
            certificate = dataclasses.replace(certificate, spread=part.spread, cause=part.cause)
        verdict = self.respell(certificate.slot, certificate.verdict)
        if verdict is not certificate.verdict:
            certificate = dataclasses.replace(certificate, verdict=verdict)
        return certificate

    def respell(self, slot: Slot, value: Value) -> Value:
        """Give a transaction's name the Unicode form in which this node's caller has stated it."""
        if get_ruling(value) is None:
            return value
        return respell_name(value, self._stated.get(slot), self._beliefs.find(slot))


def remember[Fact](recent: dict[Slot, Fact], slot: Slot, fact: Fact) -> None:
    """Store a fact about a slot, and drop the oldest one beyond `REMEMBERED_SLOTS`."""
    recent[slot] = fact
    if len(recent) > REMEMBERED_SLOTS:
        del recent[next(iter(recent))]
