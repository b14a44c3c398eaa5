"""The service that archives a node's certificates, and fetches those that it has missed."""

import dataclasses
import reprlib
from collections.abc import Callable, Sequence

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.fusion.plain import describe_value
from tmesh.fusion.value import get_ruling
from tmesh.node.catch_up import CatchUp
from tmesh.node.feeds import Feed
from tmesh.node.host.runtime import Runtime, log
from tmesh.node.labels import FOREIGN_LABELS, find_case_clash
from tmesh.node.network.envelope import Subject
from tmesh.node.own_frame import warn_of_renumbering
from tmesh.node.result_text import EARLIER_COMMIT, format_label, format_ruling, format_slot
from tmesh.support.errors import InvalidInput

#: While decisions keep finishing, two archives always differ. The node then asks only once in this
#: many periods.
BUSY_PERIODS = 5


class Certificates:
    """Keeps the archive. The host's `settle` takes each verified certificate to all services."""

    def __init__(self, runtime: Runtime, settle: Callable[[Certificate], None]) -> None:
        self._runtime, self._archive, self.settle = runtime, runtime.archive, settle
        #: Each new certificate, for watchers.
        self.feed = Feed[Certificate](runtime.stopped)
        #: Events by slot. Each wakes the callers that wait for the slot, to check it again.
        self.news = Feed[object](runtime.stopped)
        self.catch_up = CatchUp(self._archive, self._adopt, runtime.swarm.verify)
        #: Adds to a caller's certificate what only this node knows. A member's voter sets it.
        self.annotate: Callable[[Certificate], Certificate] = lambda same: same
        self._turn = 0

    def announce(self, certificate: Certificate) -> None:
        """Archive a certificate, and wake the callers that wait for it."""
        self._runtime.flush_outbox()  # the certificate may hold a vote that is not on disk yet
        if self._archive.add(certificate):
            log.info("%s: %s", format_slot(certificate.slot), _summarise(certificate))
            self.feed.publish(certificate)
            self.news.publish(certificate, certificate.slot)

    def save(self) -> bool:
        """Write the new certificates, and free their slots' records. Tell if there were any."""
        archived = self._archive.write()
        for key in archived:
            self._runtime.records.forget(key)
        return bool(archived)

    def start_period(self) -> None:
        """Save the new certificates, and ask a peer for missed ones if that is due."""
        is_busy, messenger = self.save(), self._runtime.messenger
        peers = [messenger.exchange.peers[peer] for peer in sorted(messenger.answering)]
        # A peer can return again and again, so it gets no turn of the others.
        asked = {peer.number: peer for peer in [peer for peer in peers if peer.returned][:1]}
        if peers and (not is_busy or self._runtime.periods % BUSY_PERIODS == 0):
            self._turn += 1
            peer = peers[self._turn % len(peers)]
            asked[peer.number] = peer
        for peer in asked.values():
            peer.returned = False
            self.send(peer.number, self.catch_up.open())

    def send(self, station: int, message: bytes) -> None:
        """Send a message of the catch-up. A leaver gets none once its seal is not needed."""
        if station in self._runtime.directory.agents or self._runtime.membership.heritage.wanted:
            self._runtime.send(Subject.CATCH_UP, station, message)

    async def wait_final(self, slot: Slot) -> Certificate:
        """Wait for a slot's certificate. Raises `LinkError` if the node stops."""
        with self.news.subscribe(slot) as news:
            while (certificate := self.find_final(slot)) is None:
                await news.get()
        return certificate

    def find_final(self, slot: Slot, labels: Sequence[str] = ()) -> Certificate | None:
        """Return a slot's certificate, or None if it is not final yet. A choice lists `labels`.

        Raises `InvalidInput` if *rounds* left the slot in a state that can never be decided.
        """
        certificate = next(iter(self._archive.find(slot)), None)
        if not isinstance(certificate, ValueCertificate):
            if conflict := self._runtime.membership.heritage.find_conflict(slot):
                raise InvalidInput(f"{slot.name!r}: {conflict}; decide it under another number")
            return certificate
        warnings = find_case_clash([*certificate.labels, *labels])
        labelled = certificate.with_labels(labels or certificate.labels)
        return self.annotate(self.add_warnings(dataclasses.replace(labelled, warnings=warnings)))

    def add_warnings(self, certificate: Certificate) -> Certificate:
        """Warn of an earlier commit of the resource, and of agents with new numbers."""
        lower = self._archive.find_lower_commit(certificate.slot)
        if lower is not None and isinstance(certificate, ValueCertificate):
            warnings = *certificate.warnings, f"number {lower} {EARLIER_COMMIT}"
            certificate = dataclasses.replace(certificate, warnings=warnings)
        origin = self._runtime.membership.heritage.find_origin(certificate)
        return warn_of_renumbering(certificate, self._runtime.swarm, origin)

    def _adopt(self, certificate: Certificate) -> None:
        swarm, geneses = self._runtime.swarm, self._runtime.swarm.geneses
        if certificate.slot.is_of_ledger:
            if certificate.final and not geneses[swarm.find_generation(certificate)].has_ledger:
                self._archive.add(certificate.drop_unsigned())  # a seal may list it; see `Archive`
            return
        try:
            swarm.verify(certificate)
        except InvalidInput:  # the other certificates of its message may be valid
            self._runtime.refused += 1
        else:
            self.settle(certificate.drop_unsigned(FOREIGN_LABELS))


def _summarise(certificate: Certificate) -> str:
    """Describe a certified value for the log: a label, a verdict, or else its first numbers."""
    if isinstance(certificate, ValueCertificate) and not certificate.labels:
        if (ruling := get_ruling(certificate.verdict)) is not None:
            return format_ruling(ruling.name, ruling.verdict)
        value = describe_value(certificate.verdict)["value"]
        return "inconclusive" if value is None else reprlib.repr(value)
    return format_label(certificate.label)
