"""A host for whole `SectionAgent`s in simulated time, with a journal and a log for each."""

import dataclasses
import functools
import heapq
import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import tmesh
from tmesh.consensus.genesis import Genesis, SectionRules
from tmesh.consensus.seam import Broadcast, Persist, Send, SetTimer
from tmesh.consensus.sections import Collapse, SectionAgent, Slot, SlotCertificate
from tmesh.consensus.sections.frame import FRAME_TAG, decode_frame, encode_frames
from tmesh.consensus.sections.items import OPENINGS, Item, Topic, sign_item
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.wire import KeySet
from tmesh.consensus.wire.bitmasks import bits
from tmesh.consensus.wire.bls import Scheme
from tmesh.consensus.wire.vote_keys import VoteKeys
from tmesh.fusion import KINDS, Value, collapse, encode_evidence
from tmesh.fusion.frame_mesh import Alignment
from tmesh.simulation.swarm.stand_in import StandIn

PAD = Slot("pad")

#: Seconds of a timely message over one link.
HOP = 0.01

STAND_IN = StandIn()

make_keys = functools.cache(KeySet.simulated)
open_core = functools.cache(tmesh.open_core)


@functools.cache
def make_vote_keys(size: int, scheme: Scheme) -> VoteKeys:
    return VoteKeys.derive([signer.secret for signer in make_keys(size, 0)[1]], scheme)


@functools.lru_cache(maxsize=256)
def compute_value(reports: tuple[tuple[int, bytes], ...], agents: int, faults: int) -> Value:
    return collapse(dict(reports), agents, faults, open_core("model")).verdict


def make_long_value(agents: int = 100) -> Value:
    """Return frames in which all links of `agents` are pruned, with two bytes for each."""
    links = tuple(itertools.combinations(range(agents), 2))
    return Value.from_answer(KINDS["frames"], Alignment({}, links, False), backed=False)


@dataclasses.dataclass
class Host:
    """A process with one agent. Twins are two hosts with one key."""

    agent: SectionAgent
    records: list[bytes] = dataclasses.field(default_factory=list)
    #: The effects for the user, each with its time.
    log: list[tuple[float, Any]] = dataclasses.field(default_factory=list)


class Swarm:
    """Agents on timely links. The test itself plays the `scripted` members, or leaves them mute.

    With a `scheme`, they aggregate their votes.
    """

    #: The size of a frame, if the agents broadcast.
    frame_bytes: int | None = None

    def __init__(
        self,
        size: int = 4,
        *,
        scripted: Sequence[int] = (),
        links: Sequence[tuple[int, int]] | None = None,
        scheme: Scheme | None = None,
        **rules: Any,
    ) -> None:
        keys, signers = make_keys(size, 0)
        sections = SectionRules(**rules, aggregate=scheme is not None)
        votes = scheme and make_vote_keys(size, scheme)
        self.genesis = Genesis(keys, (size - 1) // 3, links, sections=sections, vote_keys=votes)
        self.signers = [self.genesis.signer(signer.author, signer.secret) for signer in signers]
        self.hosts = {
            signer.author: Host(self.make_agent(signer.author))
            for signer in signers
            if signer.author not in scripted
        }
        #: One side of a partition.
        self.island = set[int]()
        self.now = 0.0
        self.sent = list[bytes]()
        self.events = list[tuple[float, int, Callable[..., object], tuple[Any, ...]]]()
        self._order = itertools.count()

    def make_agent(self, author: int, records: Sequence[bytes] = ()) -> SectionAgent:
        signer = self.signers[author]
        return SectionAgent(self.genesis, signer, records=records, frame_bytes=self.frame_bytes)

    # Steps of a test

    def call(self, number: int, method: str, *arguments: Any) -> None:
        """Call a method of an agent, and carry out its effects."""
        self.carry_out(number, getattr(self.hosts[number].agent, method)(*arguments))

    def open_slot(self, evidence: Iterable[Any], slot: Slot = PAD) -> None:
        """Have agents 0, 1 and so on open a slot, each with its entry."""
        for number, entry in enumerate(evidence):
            self.call(number, "open", slot, entry)

    def restart_agent(self, number: int) -> None:
        host = self.hosts[number]
        host.agent = self.make_agent(host.agent.me, host.records)
        self.call(number, "start")

    def run_until(self, end: float, is_done: Callable[[], bool] = bool) -> None:
        while self.events and self.events[0][0] <= end and not is_done():
            self.now, _, action, arguments = heapq.heappop(self.events)
            action(*arguments)
        self.now = end

    def sign_item(self, author: int, topic: Topic, body: bytes = b"", slot: Slot = PAD) -> Item:
        return sign_item(self.signers[author], slot, topic, body)

    def sign_opening(self, author: int, evidence: Any, slot: Slot = PAD) -> Item:
        return self.sign_item(author, OPENINGS, encode_evidence(evidence, author), slot)

    def sign_certificate(
        self, authors: Iterable[int], topic: Topic, value: Value, slot: Slot = PAD
    ) -> SlotCertificate:
        signed = {a: self.sign_item(a, topic, value.digest, slot).signature for a in authors}
        return SlotCertificate.assemble(slot, topic, value, signed, self.genesis.keys.votes)

    def inject_gossip(
        self, source: int, to: int, *items: Item, slot: Slot = PAD, **fields: Any
    ) -> None:
        self.call(to, "receive", Gossip(slot, items=items, **fields).encode(), source)

    # Observations

    def list_effects(self, number: int, kind: type) -> list[Any]:
        return [effect for _, effect in self.hosts[number].log if isinstance(effect, kind)]

    def list_results(self, slot: Slot = PAD) -> list[Any]:
        """Return each agent's final label or first coordinate, or None."""
        finals = [host.agent.find_certificate(slot) for host in self.hosts.values()]
        return [c and (c.value[0] if c.verdict.kind == "point" else c.value) for c in finals]

    def collect_sent(self, topic: Topic) -> set[Item]:
        messages = (Gossip.decode(message, len(self.signers)) for message in self.sent)
        return {item for gossip in messages for item in gossip.items if item.topic == topic}

    # The duties of a host

    def call_later(self, seconds: float, action: Callable[..., object], *arguments: Any) -> None:
        heapq.heappush(self.events, (self.now + seconds, next(self._order), action, arguments))

    def carry_out(self, number: int, effects: Sequence[Any]) -> None:
        host = self.hosts[number]
        for effect in effects:
            if isinstance(effect, Send):
                self.send_message(number, effect.to, effect.message)
            elif isinstance(effect, Broadcast):
                assert len(effect.frame) <= self.frame_bytes
                for to in bits(self.genesis.neighbours[host.agent.me]):
                    self.send_message(number, to, effect.frame)
            elif isinstance(effect, Persist):
                host.records.append(effect.record)
            elif isinstance(effect, SetTimer):
                self._answer_later(number, effect, "expire", effect.timer)
            else:
                host.log.append((self.now, effect))
                if isinstance(effect, Collapse):
                    reports = tuple(effect.reports.items())
                    value = compute_value(reports, effect.agents, effect.faults)
                    self._answer_later(number, effect, "computed", effect.token, value)

    def send_message(self, source: int, to: int, message: bytes) -> None:
        self.sent.append(message)
        if to in self.hosts and (source in self.island) == (to in self.island):
            self.call_later(HOP, self.call, to, "receive", message, source)

    def choose_duration(self, number: int, effect: SetTimer | Collapse) -> float:
        return effect.seconds if isinstance(effect, SetTimer) else 0.0

    def _answer_later(self, number: int, effect: SetTimer | Collapse, *call: Any) -> None:
        agent = self.hosts[number].agent

        def answer_agent() -> None:
            if self.hosts[number].agent is agent:  # a restart drops timers and collapses
                self.call(number, *call)

        self.call_later(self.choose_duration(number, effect), answer_agent)


class RadioSwarm(Swarm):
    """Agents that broadcast. `frames` has the time, sender and content of each whole frame."""

    frame_bytes = 1452

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.frames = list[tuple[float, int, Gossip]]()

    def carry_out(self, number: int, effects: Sequence[Any]) -> None:
        for effect in effects:
            if isinstance(effect, Broadcast) and effect.frame.startswith(FRAME_TAG):
                self.frames.append(
                    (self.now, number, decode_frame(effect.frame, len(self.signers)))
                )
        super().carry_out(number, effects)

    def inject_gossip(
        self, source: int, to: int, *items: Item, slot: Slot = PAD, **fields: Any
    ) -> None:
        for frame in encode_frames(Gossip(slot, items=items, **fields), len(self.signers), 1 << 20):
            self.call(to, "receive", frame, source)
