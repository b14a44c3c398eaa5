"""Running an agent of the protocol *sections* on a real node.

`participation` remembers what became of the node's own evidence, and `number_search` finds a
resource's next unspent number.
"""

import contextlib
import dataclasses
import logging
from collections.abc import (
    AsyncGenerator,
    Callable,
    Collection,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from functools import partial
from typing import Any

from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.seam import Broadcast, Persist, Send, SetTimer, Timer
from tmesh.consensus.sections import (
    Asked,
    Collapse,
    Excluded,
    Finalised,
    Late,
    Provisional,
    SectionAgent,
    SectionEffect,
    SlotCertificate,
)
from tmesh.consensus.sections.items import DIGEST_BYTES
from tmesh.consensus.sections.records import Content
from tmesh.consensus.wire.bitmasks import bitmap
from tmesh.consensus.wire.encoding import octets
from tmesh.fusion import Value, check_report, encode_evidence
from tmesh.fusion.kinds import Evidence, freeze_evidence, is_repeatable
from tmesh.fusion.reports import count_kinds, name_kind
from tmesh.fusion.transactions.causes import Undecided
from tmesh.fusion.value import respell_name
from tmesh.node.absences import Absences
from tmesh.node.collapser import CollapseQueue, Collapser
from tmesh.node.faults import build_sections_adversary
from tmesh.node.feeds import Feed
from tmesh.node.health import PATIENCE, describe_witnesses
from tmesh.node.home import Home
from tmesh.node.host import Host
from tmesh.node.inquiry import Inquiry
from tmesh.node.labels import FOREIGN_LABELS, list_labels, warn_of_case
from tmesh.node.members import Swarm
from tmesh.node.network.broadcaster import AGENT_FRAME_BYTES, Broadcaster
from tmesh.node.network.envelope import Subject
from tmesh.node.network.multicast import Multicast
from tmesh.node.number_search import NumberSearch
from tmesh.node.own_frame import OwnFrame, find_mismatch
from tmesh.node.participation import Participation
from tmesh.node.storage.archive import Archive
from tmesh.node.storage.ledger_records import is_of_agent
from tmesh.node.streams.host import StreamHost
from tmesh.node.warm_up import LazyKernels
from tmesh.support.errors import InvalidInput

log = logging.getLogger("tmesh.node")

#: The recipient that marks a broadcast frame in the outbox.
_EVERYONE = -1

#: The sponsor of a slot that no member's quota holds.
_NOBODY = -1

#: The seconds that a slot waits for the device. A board's link gives up sooner by itself.
DEVICE_PATIENCE = 30.0

_Statement = Callable[[Slot, Evidence | None], list[SectionEffect]]


class SectionsHost(Host):
    """Runs an agent of the protocol *sections* on a node that has not left its swarm."""

    agent: SectionAgent

    def __init__(self, home: Home, stack: contextlib.AsyncExitStack) -> None:
        super().__init__(home, stack)
        self._collapser = Collapser(home.rules, self.accelerator, self._run, stack)
        self._lane = CollapseQueue(self._take_value, self._list_payers, DEVICE_PATIENCE)
        #: Publishes each slot that starts to wait for this node's evidence.
        self._inquiries = Feed[Inquiry](self.stopped)
        self._opened_duties: set[Slot] = set()
        self._excluded: set[int] = set()
        self._absences = Absences()
        self._group: Multicast | None = None
        self._broadcaster: Broadcaster | None = None
        #: The members whose setting `multicast` differs from this node's.
        self._misfits: set[int] = set()
        self._logged_misfits: set[int] = set()
        if interface := home.settings.multicast:
            group = Multicast(interface, self.directory.network_id, self.directory.me)
            self._group = stack.enter_context(contextlib.closing(group))
        #: The slots whose evidence waits for kernels.
        self._delayed: dict[Slot, LazyKernels] = {}
        self.agent = self._make_agent()
        if self.ledger is not None:
            self.ledger.attach(self.agent, self._membership)
        self._own_frame = OwnFrame(self.swarm, self.archive, self.agent.me)
        self._participation = Participation(
            self.swarm, self.agent.me, self.beliefs, self._membership, self._collapser
        )
        self._numbers = NumberSearch(
            self.agent, self.archive, self._membership, self._participation
        )
        services = self._run, self._send_tick, self._own_frame.check_evidence, self._count_tick
        self.streams = StreamHost(home, stack, self._collapser, *services)

    # Calls

    def believe(self, resource: str, evidence: Evidence | None, limits: Mapping[str, Any]) -> None:
        """Store evidence for all decisions about a resource; see `tmesh.Node.believe`."""
        self._encode_evidence(evidence)
        if kernels := self._collapser.find_missing(name_kind(evidence)):
            kernels.start()
        self.beliefs.store(resource, evidence, limits)
        for asked in self.agent.list_unanswered():
            if asked.slot in self.beliefs:
                self.act([asked])

    def answer(self, slot: Slot, evidence: Evidence | None) -> bool:
        """Submit evidence for a slot. Return False if it is too late to count."""
        self._encode_evidence(evidence)
        self._participation.note_spelling(slot, evidence)
        if self.archive.is_final(slot):
            return False
        instance = self.agent.instances.get(slot.id)
        is_passed_over = instance and instance.ballot.best and not instance.section.has_opened
        effects = self._state(self.agent.believe, slot, evidence)
        self.act(effects)
        return Late(slot) not in effects and not is_passed_over

    async def decide(self, slot: Slot, evidence: Evidence | None) -> Certificate:
        """Submit evidence for a slot, and wait for its certificate; see `tmesh.Node.decide`."""
        labels, report = list_labels(evidence), self._encode_evidence(evidence)
        self._participation.note_spelling(slot, evidence)
        has_opened = False
        with self._news.subscribe(slot) as news, self._announce_delay(slot):
            while (certificate := self._find_final(slot, labels)) is None:
                if not has_opened and self._membership.admits_slot(slot):
                    has_opened = True
                    self.act(self._state(self.agent.open, slot, evidence))
                await news.get()
        if not isinstance(certificate, ValueCertificate):
            return certificate
        if evidence is not None:
            await self._participation.check_counted(certificate)
        is_late = evidence is not None and self._participation.get_part(slot).counted != report
        warnings = certificate.warnings + find_mismatch(certificate.verdict, evidence)
        if certificate.own_value is None:  # the frames of the evidence may not be in the archive
            certificate = self._own_frame.localise(certificate, evidence)
        verdict = respell_name(certificate.verdict, evidence)
        return dataclasses.replace(certificate, verdict=verdict, late=is_late, warnings=warnings)

    @contextlib.contextmanager
    def _announce_delay(self, slot: Slot) -> Iterator[None]:
        """Log what a slot waits for, if the block takes long and witnesses are missing."""

        def announce() -> None:
            instance = self.agent.instances.get(slot.id)
            if instance is not None and not instance.section.window_started:
                section = instance.section
                counts = section.witnesses.bit_count(), section.count_needed_witnesses()
                log.warning("%r waits: %s", slot.name, describe_witnesses(*counts))

        timer = self._loop.call_later(PATIENCE, announce)
        try:
            yield
        finally:
            timer.cancel()

    async def decide_next(self, resource: bytes, evidence: Evidence | None) -> Certificate:
        """Decide the next unspent number of a resource; see `tmesh.Node.decide`."""
        if not is_repeatable(evidence):
            raise InvalidInput(
                'number: a transaction needs a fixed one, since "next" could commit two rivals'
            )
        report = self._encode_evidence(evidence)
        decide = partial(self.decide, evidence=evidence)
        return await self._numbers.decide_next(resource, report, decide)

    async def find_provisional(self, slot: Slot) -> Provisional | Certificate:
        """Return a slot's certificate, or else the fusion of its evidence so far."""
        with self._news.subscribe(slot) as news:
            while slot in self._delayed:
                await news.get()
            self.act(self.agent.request_provisional(slot))
            while (certificate := self._find_final(slot)) is None:
                if slot.id not in self.agent.instances:
                    raise InvalidInput(
                        f"{slot.name!r}: it is not open at this node; call decide first"
                    )
                if isinstance(event := await news.get(), Provisional):
                    verdict = self._participation.respell(slot, event.verdict)
                    return dataclasses.replace(event, verdict=verdict)
        return certificate

    async def amend(self, proposal: Swarm) -> Certificate:
        """Approve new members and wait for the change; see `tmesh.Node.amend`."""
        self._membership.successors.approve(proposal)
        self._run(self._advance_membership)
        certificate = await self.wait_final(self._membership.reserved_slot)
        if certificate.value != proposal.genesis.id.hex():
            raise InvalidInput("swarm: the members chose another proposal")
        return certificate

    def stream_inquiries(self) -> AsyncGenerator[Inquiry]:
        """Yield the slots that wait for this node's evidence, now or later."""
        return self._inquiries.stream(self._list_inquiries())

    def _list_inquiries(self) -> Iterator[Inquiry]:
        for asked in self.agent.list_unanswered():
            if not asked.slot.is_of_ledger:
                yield Inquiry.of_reports(asked.slot, asked.reports)

    def describe_agent(self) -> dict[str, Any]:
        audience = () if self._broadcaster is None else self._broadcaster.audience
        return super().describe_agent() | {
            "open": [
                {
                    "decision": instance.scope.slot.name,
                    "resource": Slot(instance.scope.slot.resource).name,
                    "number": instance.scope.slot.number,
                    "epoch": instance.ballot.state.epoch,
                    "openings": instance.section.covered.bit_count(),
                    "witnesses": instance.section.witnesses.bit_count(),
                    "needed_witnesses": instance.section.count_needed_witnesses(),
                }
                for instance in self.agent.instances.values()
            ],
            "excluded": sorted(self._excluded),
            "refused": self.refused + self.agent.refused + self.streams.agent.refused,
            "streams": self.streams.describe(),
            "device": self._collapser.name_device(),
            "multicast": sorted(self.directory.agents[station] for station in audience),
            "multicast_differs": sorted(self._misfits & self.find_reachable()),
        }

    def get_cause(self, slot: Slot) -> Undecided | None:
        return self._participation.get_part(slot).cause

    def _encode_evidence(self, evidence: Evidence | None) -> bytes:
        """Encode evidence as a report. Raises `InvalidInput` if other members would refuse it."""
        self._own_frame.check_evidence(evidence)
        report = encode_evidence(evidence, self.agent.me)
        check_report(report, self.agent.me, len(self.swarm.members))
        return report

    def _collect_labels(self, slot: Slot, reports: Mapping[int, bytes]) -> set[str]:
        """Return the labels of a slot's reports, without those that would pad its certificate."""
        labels = set[str]()
        for report, author in {report: author for author, report in reports.items()}.items():
            named = Inquiry.of_reports(slot, {author: report}).labels
            if len(named) <= FOREIGN_LABELS or report == reports.get(self.agent.me):
                labels.update(named)
        return labels

    # The kernels that load at their first use

    def _state(
        self, state: _Statement, slot: Slot, evidence: Evidence | None
    ) -> list[SectionEffect]:
        """Hand checked evidence to the agent, but only once the node can fuse the slot.

        A node that signed first would miss the slot's deadlines while it compiles.
        """
        is_decider = self.swarm.genesis.find_deciders(slot.resource).members >> self.agent.me & 1
        kernels = self._collapser.find_missing(name_kind(evidence)) or self._find_awaited(slot)
        has_stated = slot not in self._delayed and self.agent.find_report(slot) is not None
        if kernels is None or not is_decider or has_stated:
            return state(slot, evidence)
        snapshot = freeze_evidence(evidence)

        def resume() -> None:
            self._delayed.pop(slot, None)
            self._news.publish(slot, slot)
            if self._membership.admits_slot(slot):  # the others' kind may need further kernels
                self.act(self._state(state, slot, snapshot))

        self._delayed[slot] = kernels
        kernels.call_when_ready(resume)
        return []

    def _find_awaited(self, slot: Slot) -> LazyKernels | None:
        """Return missing kernels that this node's evidence needs, or that of f + 1 others."""
        if slot in self._delayed and not self._delayed[slot].is_ready:
            return self._delayed[slot]
        instance = self.agent.instances.get(slot.id)
        if instance is None or slot.is_of_ledger:
            return None
        reports, faults = instance.section.reports, instance.scope.deciders.faults
        own = count_kinds([reports.get(self.agent.me, b"")])
        common = [kind for kind, count in count_kinds(reports.values()).items() if count > faults]
        return next(filter(None, map(self._collapser.find_missing, [*own, *common])), None)

    def _expire(self, seconds: float, timer: Timer) -> list[SectionEffect]:
        """Pass a timer to the agent. A slot that awaits the kernels starts it again after them."""
        instance = self.agent.instances.get(timer[0])
        kernels = None if instance is None else self._find_awaited(instance.scope.slot)
        if kernels is None:
            return self.agent.expire(timer)
        kernels.call_when_ready(partial(self.act, [SetTimer(seconds, timer)]))
        return []

    # The agent

    def _make_agent(self) -> SectionAgent:
        genesis, signer, kind = self.swarm.genesis, self.home.signer, self.home.settings.byzantine
        size = None if self._group is None else AGENT_FRAME_BYTES
        if not kind:
            finals = _SlotView(self.archive, {})
            if self.ledger is not None:
                finals = _SlotView(self.archive, self.ledger.keeper.recent)
            return SectionAgent(
                genesis,
                signer,
                records=filter(is_of_agent, self._records),
                archive=finals,
                mandate=self._membership,
                frame_bytes=size,
            )
        return build_sections_adversary(kind, genesis, signer, size)

    def _resume(self) -> None:
        if self._group is not None:
            swarm = self.directory, self.swarm.generation
            self._broadcaster = Broadcaster(self._group, self.messenger, *swarm)
        super()._resume()
        for kind, kernels in self._collapser.kernels.items():
            if self.beliefs.has_kind(kind):
                kernels.start()
        self.act(self.agent.start())

    def _find_neighbours(self) -> int:
        """Return the bitmask of the agents that answer."""
        return bitmap(self._list_neighbours().values())

    def _meet_neighbours(self) -> None:
        neighbours = self._find_neighbours()
        self.streams.agent.connect(neighbours)
        self.act(self.agent.connect(neighbours))
        self._note_returned()
        super()._meet_neighbours()

    def _hear_pulse(self, station: int, body: bytes) -> None:
        super()._hear_pulse(station, body)
        if (agent := self.directory.agents.get(station)) is not None:
            self.agent.note_neighbours(agent, self._reach.list_neighbours(agent, self._loop.time()))
            self._note_returned()

    def _note_returned(self) -> None:
        """Tell the agent of the members that heartbeats show to be back."""
        self._absences.note_absent(self.agent.count_misses(), self._loop.time())
        reachable = self.find_reachable()
        self.agent.note_returned(self._absences.find_returned(reachable, self._reach.last_heard))

    def _keep_up(self) -> None:
        super()._keep_up()
        if self._broadcaster is not None:
            self._broadcaster.send_probe()

    def _send_pulses(self, stations: Iterable[int]) -> None:
        stations = set(stations)
        if self._broadcaster is not None:
            self._weak_neighbours = self._broadcaster.find_weak_neighbours(self._loop.time())
            good = self._find_neighbours() & ~self._weak_neighbours
            self.agent.note_neighbours(self.agent.me, good)
        super()._send_pulses(stations)
        if self._broadcaster is not None and stations:
            self._broadcaster.introduce_keys(stations, self._loop.time())

    def _send_gossip(self, agent: int, message: bytes) -> None:
        if self._broadcaster is None:
            super()._send_gossip(agent, message)
        elif agent == _EVERYONE:
            self._broadcaster.send_frame(message)
        else:  # a Byzantine agent's frame for one neighbour
            self._send(self.directory.stations[agent], Subject.FRAME, message)

    def _send_tick(self, agent: int, message: bytes) -> None:
        self._send(self.directory.stations[agent], Subject.STREAM, message)

    def _count_tick(self, is_certified: bool) -> None:
        self.decisions.count_tick(is_certified)

    def _hear_member(self, station: int, subject: int, body: bytes) -> None:
        agent = self.directory.agents[station]
        if subject == Subject.STREAM:
            self.streams.receive(body, agent)
            return
        if (subject == Subject.GOSSIP) != (self._broadcaster is None):
            self._misfits.add(agent)
            if agent not in self._logged_misfits:
                self._logged_misfits.add(agent)
                log.warning("multicast: only one of agent %d and this node has set it", agent)
            raise InvalidInput("message: it is of the other way of relaying")
        self._misfits.discard(agent)
        if self._broadcaster is not None and subject == Subject.SENDER_KEY:
            self._broadcaster.accept_keys(station, body)
        else:
            if subject == Subject.FRAME:
                octets("frame", body, most=AGENT_FRAME_BYTES)
            self._effects.extend(self.agent.receive(body, agent))

    def _advance_membership(self) -> None:
        super()._advance_membership()
        for slot, evidence in self._membership.list_duties():
            if slot not in self._opened_duties and self._membership.admits_slot(slot):
                self._opened_duties.add(slot)
                if self.swarm.genesis.find_deciders(slot.resource).members >> self.agent.me & 1:
                    self.act(self.agent.open(slot, evidence))

    def _carry_out(self, effect: object) -> None:
        match effect:
            case Send():  # most effects, so it comes first
                super()._carry_out(effect)
            case SetTimer(seconds, timer):
                expire = partial(self._run, partial(self._expire, seconds, timer))
                faults = self.swarm.faults
                self._loop.call_later(seconds, self.messenger.call_in_turn, faults, expire)
            case Broadcast(frame):
                super()._carry_out(Send(_EVERYONE, frame))
            case Persist(record) if record[0] == Content.CERTIFICATE:
                pass  # the archive takes it; after a kill, the journalled commits give it again
            case Collapse(token):
                self._collapser.submit(self._lane, token, effect)
            case Finalised(SlotCertificate(slot), _, reports) if slot.is_of_ledger:
                if self.ledger is not None:
                    self.ledger.note_final(slot, reports)
            case Asked(slot) if slot.is_of_ledger:
                if self.ledger is not None:
                    self.ledger.plan_step()
            case Finalised(certificate, _, reports, counted, unchecked):
                labels = self._collect_labels(certificate.slot, reports)
                labelled = certificate.to_labelled(self.swarm.genesis).with_labels(labels)
                warn_of_case(certificate.slot, labels)
                self._participation.note_final(labelled, reports, counted, unchecked)
                self._settle(labelled)
            case Asked(slot) if slot in self.beliefs:
                self._effects.extend(self._state(self.agent.believe, slot, self.beliefs.find(slot)))
            case Asked(slot, reports) if not slot.is_reserved:
                self._inquiries.publish(Inquiry.of_reports(slot, reports))
            case Provisional(slot):
                self._participation.note_provisional(effect)
                self._news.publish(effect, slot)
            case Excluded(slot, proof):
                log.warning("%r: agent %d signed two openings", slot.name, proof.author)
                self._excluded.add(proof.author)
            case _:
                super()._carry_out(effect)

    def _list_payers(self, job: Collapse) -> Collection[int]:
        """Return the members that a collapse is charged to, or none if its slot has ended."""
        instance = self.agent.instances.get(job.token[:DIGEST_BYTES])
        return (self.agent.list_sponsors(instance.scope.slot) or [_NOBODY]) if instance else ()

    def _take_value(self, token: bytes, value: Value) -> None:
        self._effects.extend(self.agent.computed(token, value))

    def _settle(self, certificate: Certificate) -> None:
        if instance := self.agent.instances.get(certificate.slot.id):
            verdict = certificate.verdict if isinstance(certificate, ValueCertificate) else None
            counted = verdict is not None and instance.has_counted(verdict)
            unchecked = None if verdict is None else instance.find_unchecked(verdict)
            self._participation.note_final(
                certificate, instance.section.reports, counted, unchecked
            )
        self._absences.note_absent(self.agent.count_misses(), self._loop.time())
        effects = self.agent.abandon(certificate.slot)
        if isinstance(certificate, ValueCertificate):
            certificate = self._add_own_fields(certificate)
        super()._settle(certificate)
        self.agent.forget(certificate.slot)
        self.act(effects)

    def _find_final(self, slot: Slot, labels: Sequence[str] = ()) -> Certificate | None:
        certificate = super()._find_final(slot, labels)
        if not isinstance(certificate, ValueCertificate):
            return certificate
        return self._add_own_fields(self._participation.mark_stood(certificate))

    def _add_own_fields(self, certificate: ValueCertificate) -> ValueCertificate:
        return self._own_frame.localise(self._participation.annotate(certificate))


class _SlotView(Mapping[bytes, SlotCertificate]):
    """A read-only view of the archive for the agent: a `SlotCertificate` for each final slot id.

    It also has the ledgers' last certificates, `blocks`.
    """

    def __init__(self, archive: Archive, blocks: Mapping[bytes, SlotCertificate]) -> None:
        self._archive = archive
        self._blocks = blocks

    def __getitem__(self, slot_id: bytes) -> SlotCertificate:
        if slot_id in self._blocks:
            return self._blocks[slot_id]
        certificate = self._archive.read_intact(slot_id)
        if not isinstance(certificate, ValueCertificate):
            raise KeyError(slot_id)
        return SlotCertificate.from_labelled(certificate)

    def __contains__(self, slot_id: object) -> bool:
        return slot_id in self._blocks or slot_id in self._archive

    def __iter__(self) -> Iterator[bytes]:
        return (key for key in self._archive if self.get(key))

    def __len__(self) -> int:
        return sum(1 for _ in self)
