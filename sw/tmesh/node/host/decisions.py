"""The service behind a user's calls on slots. `tmesh.Node` documents each of them."""

import asyncio
import dataclasses
from collections.abc import AsyncGenerator, Callable, Mapping
from functools import partial
from typing import Any

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.sections import Late, Provisional
from tmesh.consensus.teams.rounds import TeamRound, check_report_size, list_teams, restrict_frames
from tmesh.fusion import Frames, check_report, encode_evidence
from tmesh.fusion.kinds import Evidence, is_repeatable
from tmesh.fusion.reports import name_kind
from tmesh.fusion.value import respell_name
from tmesh.node.health import PATIENCE, describe_witnesses, explain_wait
from tmesh.node.host.runtime import Runtime, log
from tmesh.node.host.voter import NodeVoter
from tmesh.node.inquiry import Inquiry
from tmesh.node.labels import list_labels
from tmesh.node.number_search import NumberSearch
from tmesh.node.own_frame import find_mismatch
from tmesh.node.team_frames import TeamFrames
from tmesh.support import checks
from tmesh.support.errors import InvalidInput


class Decisions:
    """Checks a user's evidence, hands it to the `voter`, and waits for the result.

    `describe` returns the node's status, which explains a long wait.
    """

    def __init__(self, runtime: Runtime, voter: NodeVoter, describe: Callable[[], Any]) -> None:
        self._runtime, self._voter, self._certificates = runtime, voter, voter.certificates
        self._describe = describe
        self._agent, self._participation = voter.agent, voter.participation
        self._numbers = NumberSearch(
            voter.agent, runtime.archive, runtime.membership, voter.participation
        )

    def believe(self, resource: str, evidence: Evidence | None, limits: Mapping[str, Any]) -> None:
        """Store evidence for all decisions about a resource."""
        self._encode(evidence)
        if kernels := self._voter.collapser.find_missing(name_kind(evidence)):
            kernels.start()
        self._runtime.beliefs.store(resource, evidence, limits)
        for asked in self._agent.list_unanswered():
            if asked.slot in self._runtime.beliefs:
                self._voter.act([asked])

    def answer(self, slot: Slot, evidence: Evidence | None) -> bool:
        """Submit evidence for a slot. Return False if it is too late to count."""
        self._encode(evidence)
        self._participation.note_spelling(slot, evidence)
        if self._runtime.archive.is_final(slot):
            return False
        instance = self._agent.instances.get(slot.id)
        is_passed_over = (
            instance and instance.ballot.best is not None and not instance.section.has_opened
        )
        effects = self._voter.submit(self._agent.believe, slot, evidence)
        self._voter.act(effects)
        return Late(slot) not in effects and not is_passed_over

    async def decide(self, slot: Slot, evidence: Evidence | None) -> Certificate:
        """Submit evidence for a slot, and wait for its certificate."""
        labels, report = list_labels(evidence), self._encode(evidence)
        self._participation.note_spelling(slot, evidence)
        has_opened = False
        delay = self._runtime.loop.call_later(PATIENCE, self._log_missing_witnesses, slot)
        try:
            with self._certificates.news.subscribe(slot) as news:
                while (certificate := self._certificates.find_final(slot, labels)) is None:
                    if not has_opened and self._runtime.membership.admits_slot(slot):
                        has_opened = True
                        self._voter.act(self._voter.submit(self._agent.open, slot, evidence))
                    await news.get()
        finally:
            delay.cancel()
        if not isinstance(certificate, ValueCertificate):
            return certificate
        if evidence is not None:
            await self._participation.check_counted(certificate)
        is_late = evidence is not None and self._participation.get_part(slot).counted != report
        warnings = certificate.warnings + find_mismatch(certificate.verdict, evidence)
        if certificate.own_value is None:  # the frames of the evidence may not be in the archive
            certificate = self._voter.own_frame.localise(certificate, evidence)
        verdict = respell_name(certificate.verdict, evidence)
        return dataclasses.replace(certificate, verdict=verdict, late=is_late, warnings=warnings)

    async def decide_next(self, resource: bytes, evidence: Evidence | None) -> Certificate:
        """Decide the next unspent number of a resource."""
        if not is_repeatable(evidence):
            raise InvalidInput(
                'number: a transaction needs a fixed one, since "next" could commit two rivals'
            )
        decide = partial(self.decide, evidence=evidence)
        return await self._numbers.decide_next(resource, self._encode(evidence), decide)

    async def certify_frames(
        self, team_round: TeamRound, evidence: Frames | None, timeout: float | None
    ) -> TeamFrames:
        """Decide the round's slot in each team of this node. A swarm without any is one team."""

        async def decide(slot: Slot, links: Frames | None) -> Certificate:
            with runtime.counters.count_wait():
                return await self.decide(slot, links)

        runtime, teams = self._runtime, list_teams(self._runtime.swarm.genesis)
        slots = {team: team_round.name_slot(team) for team in teams if runtime.me in team.agents}
        if not slots:
            raise InvalidInput(f"teams: agent {runtime.me} is in none")
        for neighbour in evidence.links if evidence else ():
            checks.integer("a neighbour", neighbour, 0, len(runtime.swarm.members) - 1)
        reports = {team: restrict_frames(evidence, team) for team in slots}
        for team, links in reports.items():  # a report that one team would refuse must reach none
            check_report_size(links, team)
            self._encode(links)
        decided = tuple(team.prefix for team in slots if runtime.archive.is_final(slots[team]))
        calls = {team: asyncio.create_task(decide(slots[team], reports[team])) for team in slots}
        try:
            done, _ = await asyncio.wait(calls.values(), timeout=timeout)
        finally:
            for call in calls.values():
                call.cancel()
        certificates = {team.prefix: call.result() for team, call in calls.items() if call in done}
        runtime.run(self._certificates.save)  # `tmesh glue` reads the certificates from the disk
        pending = {t.prefix: self._explain_wait(slots[t]) for t in slots if calls[t] not in done}
        return TeamFrames(certificates, pending, decided)

    async def find_provisional(self, slot: Slot) -> Provisional | Certificate:
        """Return a slot's certificate, or else the fusion of its evidence so far."""
        with self._certificates.news.subscribe(slot) as news:
            while slot in self._voter.delayed:
                await news.get()
            self._voter.act(self._agent.request_provisional(slot))
            while (certificate := self._certificates.find_final(slot)) is None:
                if slot.id not in self._agent.instances:
                    raise InvalidInput(
                        f"{slot.name!r}: it is not open at this node; call decide first"
                    )
                if isinstance(event := await news.get(), Provisional):
                    verdict = self._participation.respell(slot, event.verdict)
                    return dataclasses.replace(event, verdict=verdict)
        return certificate

    def stream_inquiries(self) -> AsyncGenerator[Inquiry]:
        """Yield the slots that wait for this node's evidence, now or later."""
        waiting = [each for each in self._agent.list_unanswered() if not each.slot.is_of_ledger]
        return self._voter.inquiries.stream(Inquiry.of_reports(a.slot, a.reports) for a in waiting)

    def _encode(self, evidence: Evidence | None) -> bytes:
        """Encode evidence as a report. Raises `InvalidInput` if other members would refuse it."""
        self._voter.own_frame.check_evidence(evidence)
        report = encode_evidence(evidence, self._agent.me)
        check_report(report, self._agent.me, len(self._runtime.swarm.members))
        return report

    def _explain_wait(self, slot: Slot) -> str:
        cause = explain_wait(self._describe(), slot.resource.decode())
        is_reported = self._agent.find_report(slot) is not None
        return f"{cause}; {'the decision continues' if is_reported else 'repeat the call'}"

    def _log_missing_witnesses(self, slot: Slot) -> None:
        instance = self._agent.instances.get(slot.id)
        if instance is not None and not instance.section.window_started:
            section = instance.section
            counts = section.witnesses.bit_count(), section.count_needed_witnesses()
            log.warning("%r waits: %s", slot.name, describe_witnesses(*counts))
