"""The service that runs a member's agent: it carries out the effects, and fuses the openings."""

import contextlib
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import partial
from typing import Any

from tmesh.consensus import sections
from tmesh.consensus.finality import Certificate, ValueCertificate
from tmesh.consensus.finality.slot import Slot
from tmesh.consensus.seam import Broadcast, Persist, Send, SetTimer, Timer
from tmesh.consensus.sections import Asked, Collapse, Finalised, SectionEffect, SlotCertificate
from tmesh.consensus.sections.items import DIGEST_BYTES
from tmesh.consensus.sections.records import Content
from tmesh.fusion import Value
from tmesh.fusion.kinds import Evidence, freeze_evidence
from tmesh.fusion.reports import count_kinds, name_kind
from tmesh.node.collapser import CollapseQueue, Collapser
from tmesh.node.faults import build_sections_adversary
from tmesh.node.feeds import Feed
from tmesh.node.host.certificates import Certificates
from tmesh.node.host.gossip import GossipTransport
from tmesh.node.host.runtime import Runtime, log
from tmesh.node.inquiry import Inquiry
from tmesh.node.labels import FOREIGN_LABELS, warn_of_case
from tmesh.node.network.envelope import Subject
from tmesh.node.own_frame import OwnFrame
from tmesh.node.participation import Participation
from tmesh.node.storage.archive import Archive
from tmesh.node.storage.ledger_records import is_of_agent
from tmesh.node.streams.host import StreamHost
from tmesh.node.warm_up import LazyKernels

#: The sponsor of a slot that no member's quota holds.
_NOBODY = -1

#: The seconds that a slot waits for the device. A board's link gives up sooner by itself.
DEVICE_PATIENCE = 30.0

_Effects = list[SectionEffect]
_Statement = Callable[[Slot, Evidence | None], _Effects]


class NodeVoter:
    """Runs an agent of the protocol *sections*, and beside it the member's streams."""

    def __init__(
        self, runtime: Runtime, stack: contextlib.AsyncExitStack, certificates: Certificates
    ) -> None:
        home, swarm, membership = runtime.home, runtime.swarm, runtime.membership
        self._runtime, self.certificates, self._ledger = runtime, certificates, runtime.ledger
        self._effects = deque[object]()
        self.collapser = Collapser(home.rules, runtime.accelerator, self._run, stack)
        self._lane = CollapseQueue(self._take_value, self._list_payers, DEVICE_PATIENCE)
        self.gossip = GossipTransport(runtime, stack)
        #: Publishes each slot that starts to wait for this node's evidence.
        self.inquiries = Feed[Inquiry](runtime.stopped)
        #: The slots whose evidence waits for kernels.
        self.delayed: dict[Slot, LazyKernels] = {}
        self._opened_duties, self._excluded = set[Slot](), set[int]()
        self.agent = self._make_agent()
        if self._ledger is not None:
            self._ledger.attach(self.agent, membership)
        self.own_frame = OwnFrame(swarm, runtime.archive, self.agent.me)
        self.participation = Participation(
            swarm, self.agent.me, runtime.beliefs, membership, self.collapser
        )
        certificates.annotate = partial(self._add_own_fields, stood=True)
        ports = self._send_tick, self.own_frame.check_evidence, runtime.counters.count_tick
        self.streams = StreamHost(home, stack, self.collapser, runtime.run, *ports)

    def start(self) -> None:
        """Resume the journalled decisions, and load the kernels that stored beliefs need."""
        for kind, kernels in self.collapser.kernels.items():
            if self._runtime.beliefs.has_kind(kind):
                kernels.start()
        self.act(self.agent.start())

    def connect(self) -> None:
        """Tell the agents of slots and of streams which members answer."""
        neighbours = self._runtime.find_neighbours()
        self.streams.agent.connect(neighbours)
        self.act(self.agent.connect(neighbours))

    def receive(self, station: int, subject: int, body: bytes) -> None:
        """Handle a member's message about a slot or a stream."""
        agent = self._runtime.directory.agents[station]
        if subject == Subject.STREAM:
            self.streams.receive(body, agent)
        elif self.gossip.screen(station, subject, body):
            self.act(self.agent.receive(body, agent))

    def act(self, effects: Iterable[object]) -> None:
        """Carry out the effects that the agent returned, such as sending or setting a timer."""
        self._run(partial(self._effects.extend, effects))

    def open_duties(self) -> None:
        """Open the slots that a change of members requires."""
        for slot, evidence in self._runtime.membership.list_duties():
            if slot not in self._opened_duties and self._runtime.membership.admits_slot(slot):
                self._opened_duties.add(slot)
                if self._is_decider(slot):
                    self.act(self.agent.open(slot, evidence))

    def submit(self, state: _Statement, slot: Slot, evidence: Evidence | None) -> _Effects:
        """Hand checked evidence to the agent, but only once the node can fuse the slot.

        A node that signed first would miss the slot's deadlines while it compiles.
        """
        kernels = self.collapser.find_missing(name_kind(evidence)) or self._find_awaited(slot)
        has_stated = slot not in self.delayed and self.agent.find_report(slot) is not None
        if kernels is None or not self._is_decider(slot) or has_stated:
            return state(slot, evidence)
        snapshot = freeze_evidence(evidence)

        def resume() -> None:
            self.delayed.pop(slot, None)
            self.certificates.news.publish(slot, slot)
            if self._runtime.membership.admits_slot(slot):  # the others' kind may need more kernels
                self.act(self.submit(state, slot, snapshot))

        self.delayed[slot] = kernels
        kernels.call_when_ready(resume)
        return []

    @contextlib.contextmanager
    def end_slot(self, certificate: Certificate) -> Iterator[Certificate]:
        """End the work on a slot, around a block that archives the yielded certificate."""
        if instance := self.agent.instances.get(certificate.slot.id):
            verdict = certificate.verdict if isinstance(certificate, ValueCertificate) else None
            counted = verdict is not None and instance.has_counted(verdict)
            unchecked = None if verdict is None else instance.find_unchecked(verdict)
            self.participation.note_final(certificate, instance.section.reports, counted, unchecked)
        effects = self.agent.abandon(certificate.slot)
        yield self._add_own_fields(certificate)
        self.agent.forget(certificate.slot)
        self.act(effects)

    def describe(self, reachable: set[int]) -> dict[str, Any]:
        """Return the entries of the node's status, while it hears the agents `reachable`."""
        audience = self.gossip.broadcaster.audience if self.gossip.broadcaster else ()
        return {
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
            "refused": self._runtime.refused + self.agent.refused + self.streams.agent.refused,
            "streams": self.streams.describe(),
            "device": self.collapser.name_device(),
            "multicast": sorted(self._runtime.directory.agents[station] for station in audience),
            "multicast_differs": sorted(self.gossip.misfits & reachable),
        }

    def _add_own_fields(self, certificate: Certificate, *, stood: bool = False) -> Certificate:
        if not isinstance(certificate, ValueCertificate):
            return certificate
        marked = self.participation.mark_stood(certificate) if stood else certificate
        return self.own_frame.localise(self.participation.annotate(marked))

    def _make_agent(self) -> sections.SectionAgent:
        runtime, size = self._runtime, self.gossip.frame_bytes
        genesis, signer = runtime.swarm.genesis, runtime.home.signer
        if kind := runtime.home.settings.byzantine:
            return build_sections_adversary(kind, genesis, signer, size)
        return sections.SectionAgent(
            genesis,
            signer,
            records=filter(is_of_agent, runtime.records),
            archive=_SlotView(runtime.archive, self._ledger.keeper.recent if self._ledger else {}),
            mandate=runtime.membership,
            frame_bytes=size,
        )

    def _run(self, work: Callable[[], None]) -> None:
        """Call `work` under the runtime's guard, and carry out in order the queued effects."""

        def drain() -> None:
            work()
            while self._effects and not self._runtime.stopped.done():
                self._carry_out(self._effects.popleft())

        self._runtime.run(drain)

    def _carry_out(self, effect: object) -> None:
        runtime = self._runtime
        match effect:
            case Send(to, message):  # most effects, so it comes first
                runtime.defer(partial(self.gossip.send, to, message))
            case SetTimer(seconds, timer):
                expire = partial(self._run, partial(self._expire, seconds, timer))
                call_in_turn = runtime.messenger.call_in_turn
                runtime.loop.call_later(seconds, call_in_turn, runtime.swarm.faults, expire)
            case Broadcast(frame):
                runtime.defer(partial(self.gossip.send, None, frame))
            # The archive takes a certificate. After a kill, the journalled commits give it again.
            case Persist(record) if record[0] != Content.CERTIFICATE:
                runtime.records.add(record)
            case Collapse(token):
                self.collapser.submit(self._lane, token, effect)
            case Finalised(SlotCertificate(slot), _, reports) if slot.is_of_ledger:
                if self._ledger is not None:
                    self._ledger.note_final(slot, reports)
            case Asked(slot) if slot.is_of_ledger:
                if self._ledger is not None:
                    self._ledger.plan_step()
            case Finalised(certificate, _, reports, counted, unchecked):
                labels = self._collect_labels(certificate.slot, reports)
                labelled = certificate.to_labelled(runtime.swarm.genesis).with_labels(labels)
                warn_of_case(certificate.slot, labels)
                self.participation.note_final(labelled, reports, counted, unchecked)
                self.certificates.settle(labelled)
            case Asked(slot) if slot in runtime.beliefs:
                belief = runtime.beliefs.find(slot)
                self._effects.extend(self.submit(self.agent.believe, slot, belief))
            case Asked(slot, reports) if not slot.is_reserved:
                self.inquiries.publish(Inquiry.of_reports(slot, reports))
            case sections.Provisional(slot):
                self.participation.note_provisional(effect)
                self.certificates.news.publish(effect, slot)
            case sections.Excluded(slot, proof):
                log.warning("%r: agent %d signed two openings", slot.name, proof.author)
                self._excluded.add(proof.author)

    def _collect_labels(self, slot: Slot, reports: Mapping[int, bytes]) -> set[str]:
        """Return the labels of a slot's reports, without those that would pad its certificate."""
        labels = set[str]()
        for report, author in {report: author for author, report in reports.items()}.items():
            named = Inquiry.of_reports(slot, {author: report}).labels
            if len(named) <= FOREIGN_LABELS or report == reports.get(self.agent.me):
                labels.update(named)
        return labels

    def _find_awaited(self, slot: Slot) -> LazyKernels | None:
        """Return missing kernels that this node's evidence needs, or that of f + 1 others."""
        if slot in self.delayed and not self.delayed[slot].is_ready:
            return self.delayed[slot]
        instance = self.agent.instances.get(slot.id)
        if instance is None or slot.is_of_ledger:
            return None
        reports, faults = instance.section.reports, instance.scope.deciders.faults
        own = count_kinds([reports.get(self.agent.me, b"")])
        common = [kind for kind, count in count_kinds(reports.values()).items() if count > faults]
        return next(filter(None, map(self.collapser.find_missing, [*own, *common])), None)

    def _expire(self, seconds: float, timer: Timer) -> None:
        """Pass a timer to the agent. A slot that awaits the kernels starts it again after them."""
        instance = self.agent.instances.get(timer[0])
        if instance and (kernels := self._find_awaited(instance.scope.slot)):
            kernels.call_when_ready(partial(self.act, [SetTimer(seconds, timer)]))
        else:
            self._effects.extend(self.agent.expire(timer))

    def _is_decider(self, slot: Slot) -> bool:
        deciders = self._runtime.swarm.genesis.find_deciders(slot.resource)
        return bool(deciders.members >> self.agent.me & 1)

    def _list_payers(self, job: Collapse) -> Collection[int]:
        """Return the members that a collapse is charged to, or none if its slot has ended."""
        instance = self.agent.instances.get(job.token[:DIGEST_BYTES])
        return (self.agent.list_sponsors(instance.scope.slot) or [_NOBODY]) if instance else ()

    def _take_value(self, token: bytes, value: Value) -> None:
        self._effects.extend(self.agent.computed(token, value))

    def _send_tick(self, agent: int, message: bytes) -> None:
        self._runtime.send(Subject.STREAM, self._runtime.directory.stations[agent], message)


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
        return (key for key in self._archive if self.get(key) is not None)

    def __len__(self) -> int:
        return sum(1 for _ in self)
