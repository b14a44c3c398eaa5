"""Byzantine agents of *sections*. Each runs an honest agent inside, and alters its messages."""

import dataclasses
import functools
import random
from collections import ChainMap, UserDict, defaultdict
from collections.abc import Iterable, Mapping
from typing import ClassVar

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.seam import Send, SetTimer, Timer
from tmesh.consensus.sections import SectionAgent, SectionEffect, Slot, SlotCertificate
from tmesh.consensus.sections.items import DIGEST_BYTES, OPENINGS, Form, Item, Topic, sign_item
from tmesh.consensus.sections.mandate import Mandate
from tmesh.consensus.sections.message import Gossip
from tmesh.consensus.sections.notes import Aggregate, Tally, decode_note
from tmesh.consensus.sections.proposal import Listing, encode_proposal
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.fusion import Value, encode_evidence
from tmesh.fusion.kinds import AgentEvidence
from tmesh.simulation.adversaries.false_links import LINK_LIES
from tmesh.simulation.adversaries.tampering import TamperingStation
from tmesh.simulation.known_trials import TRIALS
from tmesh.support import plugins


@dataclasses.dataclass
class Collusion:
    """The knowledge that the Byzantine agents of a run share."""

    #: The keys of all of them, for the swarm's genesis.
    signers: Mapping[int, Signer]
    rng: random.Random
    #: The values that any of them computed, by digest.
    values: dict[bytes, Value] = dataclasses.field(default_factory=dict)
    #: The most bytes of a frame, in a swarm that broadcasts.
    frame_bytes: int | None = None


class Colluder(SectionAgent):
    """The base class of Byzantine agents in *sections*. By itself it behaves honestly.

    An attack overrides `tamper` to alter whole messages, or `forge` to alter only the items that
    this agent signs.
    """

    #: Whether it opens with false evidence.
    lies: ClassVar[bool] = False
    #: The name of the lie that it tells together with its fellows: one of a trial's `lies`.
    joint_lie: ClassVar[str] = ""

    def __init__(self, genesis: Genesis, me: int, collusion: Collusion) -> None:
        super().__init__(genesis, collusion.signers[me])
        if (size := collusion.frame_bytes) is not None:
            self._scope.station = TamperingStation(genesis, self._scope.signer, size, self.tamper)
        self.collusion = collusion
        self.false_reports: dict[Slot, bytes] = {}

    @classmethod
    def list_neighbours(cls, genesis: Genesis, me: int) -> int:
        """Return the bitmask of the neighbours that the heartbeats of the agent `me` list."""
        return genesis.neighbours[me]

    def adopt_mandate(self, mandate: Mandate) -> None:
        """Let the honest agent inside follow a host's policy, such as that of a ledger."""
        self._scope.mandate = mandate

    def open_with_lie(
        self, slot: Slot, true: AgentEvidence | None, false: AgentEvidence | None
    ) -> list[SectionEffect]:
        """Sign and send this Byzantine agent's opening for `slot`.

        The opening reports the evidence `false` if the attack's flag `lies` is set, else `true`.
        """
        self.false_reports[slot] = encode_evidence(false, self.me)
        return self.open(slot, false if self.lies else true)

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        """Return the messages that neighbour `to` gets instead of the honest message `gossip`."""
        items, signer = list[Item](), self.collusion.signers[self.me]
        for item in gossip.items:
            body = self.forge(to, gossip.slot, item) if item.author == self.me else item.body
            if body == item.body:
                items.append(item)
            elif body is not None:
                items.append(sign_item(signer, gossip.slot, item.topic, body))
        return [gossip._replace(items=tuple(items)).encode()]

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        """Return the payload that neighbour `to` gets in one of this Byzantine agent's own items.

        The default is the true payload, `item.body`. An attack overrides this method to return a
        false payload, which the caller then signs, or None to withhold the item.
        """
        return item.body

    def _take_effects(self) -> list[SectionEffect]:
        effects = list[SectionEffect]()
        for effect in super()._take_effects():
            if isinstance(effect, Send) and self._scope.station is None:
                gossip = Gossip.decode(effect.message, len(self.genesis.keys))
                effects += [Send(effect.to, data) for data in self.tamper(effect.to, gossip)]
            else:
                effects.append(effect)
        return effects


class FalseWitness(Colluder):
    """An attacker that states false evidence, but otherwise follows the protocol."""

    lies = True


class MuteColluder(Colluder):
    """A Byzantine agent that ignores all input and sends nothing."""

    def open(self, slot: Slot, evidence: AgentEvidence | None) -> list[SectionEffect]:
        return []

    def receive(self, message: bytes, source: int) -> list[SectionEffect]:
        return []


class BlackHole(Colluder):
    """An attacker that claims to have every opening, but relays no other agent's items.

    The claim makes its neighbours rely on it as their source.
    """

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        inventory = {**gossip.inventory, OPENINGS: (1 << len(self.genesis.keys)) - 1}
        own = tuple(item for item in gossip.items if item.author == self.me)
        gossip = gossip._replace(inventory=inventory, items=own, certificate=b"")
        return [gossip._replace(notes=self._strip_notes(gossip)).encode()]

    def _strip_notes(self, gossip: Gossip) -> tuple[bytes, ...]:
        """Return a message's vote tallies, with every vote but this agent's own removed.

        Agents sum votes along a tree. This attacker keeps its place in that tree, but drops the
        votes of the agents below it.
        """
        instance, notes = self.instances.get(gossip.slot.id), list[bytes]()
        for note in map(decode_note, gossip.notes):
            if instance is not None and isinstance(note, Tally):
                votes = instance.scope.pool.select(Topic(note.form, 1), 1 << self.me)
                own = tuple(Aggregate(vote.body, 1 << self.me, vote.signature) for vote in votes)
                notes.append(note._replace(aggregates=own).encode())
        return tuple(notes)


class FalseHub(BlackHole):
    """A black hole that lists all members as its neighbours, so that fewer of those forward."""

    @classmethod
    def list_neighbours(cls, genesis: Genesis, me: int) -> int:
        return (1 << len(genesis.keys)) - 1 & ~(1 << me)


class Quitter(Colluder):
    """An attacker that relays until it holds half of the openings, and then only its own items.

    It keeps listing the items that it holds, and its neighbours have seen it relay.
    """

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        instance = self.instances.get(gossip.slot.id)
        if instance and 2 * instance.section.covered.bit_count() < instance.scope.deciders.size:
            return [gossip.encode()]
        own = tuple(item for item in gossip.items if item.author == self.me)
        return [gossip._replace(items=own, certificate=b"", notes=()).encode()]


class ChannelHog(Colluder):
    """An attacker that keeps ordering from itself, only to reserve the radio channel."""

    _ORDER = -1  # the number of its timer; those of the agent inside count from 0

    #: The beats between two orders. Each reserves the channel for longer.
    _PERIOD = 0.08

    def open_with_lie(
        self, slot: Slot, true: AgentEvidence | None, false: AgentEvidence | None
    ) -> list[SectionEffect]:
        return [*super().open_with_lie(slot, true, false), *self.expire((slot.id, self._ORDER))]

    def expire(self, timer: Timer) -> list[SectionEffect]:
        slot_id, number = timer
        instance = self.instances.get(slot_id)
        if number == self._ORDER and instance is not None and self._scope.station is not None:
            orders = {self.me: {OPENINGS: instance.scope.deciders.members}}
            self._scope.broadcast(Gossip(instance.scope.slot, span=0, orders=orders))
            self._scope.effects.append(SetTimer(self._PERIOD * self._scope.rules.beat, timer))
        return super().expire(timer)


class BitFlipper(Colluder):
    """An attacker that flips one random bit in each message that it sends."""

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        data, rng = bytearray(gossip.encode()), self.collusion.rng
        data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        return [bytes(data)]


class Naysayer(Colluder):
    """An attacker that states true evidence, but votes for an all-zero digest that no value has."""

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        return bytes(DIGEST_BYTES) if item.topic.form in (Form.ATTEST, Form.COMMIT) else item.body


class DoubleOpener(Naysayer):
    """An attacker that signs two versions of its openings and votes.

    Agents with even numbers get the true version, and the others a false one.
    """

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        if to % 2 == 0:
            return item.body
        if item.topic == OPENINGS:
            return self.false_reports.get(slot, b"")
        return super().forge(to, slot, item)


class LateOpener(FalseWitness):
    """An attacker that reveals its false opening just as honest agents stop collecting openings.

    Only some honest agents receive it in time, so their sections differ.
    """

    _REVEAL = -1  # the number of its timer; those of the agent inside count from 0

    def __init__(self, genesis: Genesis, me: int, collusion: Collusion) -> None:
        super().__init__(genesis, me, collusion)
        self._hidden: dict[bytes, Slot] = {}

    def open_with_lie(
        self, slot: Slot, true: AgentEvidence | None, false: AgentEvidence | None
    ) -> list[SectionEffect]:
        rules, self._hidden[slot.id] = self._scope.rules, slot
        closing = rules.window + 2 * rules.delta
        seconds = max(0, closing - self.collusion.rng.uniform(0, 2 * rules.beat))
        reveal = SetTimer(seconds, (slot.id, self._REVEAL))
        return [reveal, *super().open_with_lie(slot, true, false)]

    def expire(self, timer: Timer) -> list[SectionEffect]:
        slot_id, number = timer
        if number == self._REVEAL and slot_id in self.instances:
            slot, pool = self._hidden.pop(slot_id), self.instances[slot_id].scope.pool
            opening = tuple(pool.select(OPENINGS, 1 << self.me))
            for neighbour in bits(self.genesis.neighbours[self.me]):
                self._reply(neighbour, Gossip(slot, pool.authors, items=opening))
        return super().expire(timer)

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        return None if item.topic == OPENINGS and slot.id in self._hidden else item.body

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        if gossip.slot.id in self._hidden:
            listed = gossip.inventory.get(OPENINGS, 0) & ~(1 << self.me)
            gossip = gossip._replace(inventory={**gossip.inventory, OPENINGS: listed})
        return super().tamper(to, gossip)


class SelectiveOpener(FalseWitness):
    """An attacker that states false evidence, and sends openings to only one honest neighbour."""

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        honest = self.genesis.neighbours[self.me] & ~bitmap(self.collusion.signers)
        return None if item.topic == OPENINGS and to != next(bits(honest), to) else item.body


class Censor(LateOpener):
    """An attacker that tries to keep honest evidence out of the result.

    It reveals its opening late, so that honest agents hold different sections and epoch 1 gives no
    certificate. In later epochs, agents take turns to propose a section. This attacker's proposal
    omits as many honest openings as the swarm tolerates Byzantine agents.
    """

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        if item.topic.form != Form.PROPOSAL or slot.id not in self.instances:
            return super().forge(to, slot, item)
        entries = self.instances[slot.id].section.items
        entries.sort(key=lambda entry: entry.author in self.collusion.signers)
        faults = self.genesis.find_deciders(slot.resource).faults
        return encode_proposal(Listing.of_section(entries[faults:]))


class LockHider(LateOpener):
    """An attacker that withholds its votes, and reveals locks one epoch late.

    It assembles each lock in secret, by adding the Byzantine agents' signatures to honest
    attestations.
    """

    def __init__(self, genesis: Genesis, me: int, collusion: Collusion) -> None:
        super().__init__(genesis, me, collusion)
        self._attestations = defaultdict[tuple[Slot, Topic, bytes], dict[int, bytes]](dict)
        self._locks: dict[tuple[Slot, int], bytes] = {}

    def computed(self, token: bytes, value: Value) -> list[SectionEffect]:
        self.collusion.values[value.digest] = value
        return super().computed(token, value)

    def _hear(self, source: int, gossip: Gossip) -> None:
        for item in gossip.items:
            if item.topic.form == Form.ATTEST:
                self._collect_attestation(gossip.slot, item)
        super()._hear(source, gossip)

    def forge(self, to: int, slot: Slot, item: Item) -> bytes | None:
        is_vote = item.topic.form in (Form.ATTEST, Form.COMMIT)
        return None if is_vote else super().forge(to, slot, item)

    def tamper(self, to: int, gossip: Gossip) -> Iterable[bytes]:
        instance, lock = self.instances.get(gossip.slot.id), b""
        if instance is not None and to % 2:
            lock = self._locks.get((gossip.slot, instance.ballot.state.epoch - 1), b"")
        return super().tamper(to, gossip._replace(rank=0, certificate=lock))

    def _collect_attestation(self, slot: Slot, item: Item) -> None:
        signed = self._attestations[slot, item.topic, item.body]
        signed[item.author] = item.signature
        value, fellows = self.collusion.values.get(item.body), self.collusion.signers
        quorum = self.genesis.find_deciders(slot.resource).quorum
        if value is not None and len(signed.keys() | fellows) >= quorum:
            for fellow in fellows.keys() - signed.keys():
                signed[fellow] = sign_item(fellows[fellow], slot, item.topic, item.body).signature
            lock = SlotCertificate.assemble(
                slot, item.topic, value, signed, self.genesis.keys.votes
            )
            self._locks[slot, lock.epoch] = lock.encoded


@functools.cache
def make_joint_liar(lie: str) -> type[Colluder]:
    """Build an attacker class that tells `lie`.

    In a question to which the lie does not apply, the attacker simply states false evidence.
    """
    return type("JointLiar", (FalseWitness,), {"joint_lie": lie, "__module__": __name__})


#: The Byzantine agents that pass on no certificate.
DROPPERS = (MuteColluder, BlackHole, BitFlipper)


class _JointLiars(UserDict[str, type[Colluder]]):
    def __init__(self) -> None:
        """Store nothing, since a script may add a trial at any time."""

    @property
    def data(self) -> dict[str, type[Colluder]]:  # type: ignore[override]
        return {lie: make_joint_liar(lie) for trial in TRIALS.values() for lie in trial.lies}


_OWN_COLLUDERS: dict[str, type[Colluder]] = {
    "evidence": FalseWitness,
    **{lie: make_joint_liar(lie) for lie in LINK_LIES},
    "mute": MuteColluder,
    "black-hole": BlackHole,
    "false-hub": FalseHub,
    "quit": Quitter,
    "hog": ChannelHog,
    "garbage": BitFlipper,
    "stubborn": Naysayer,
    "equivocate": DoubleOpener,
    "late": LateOpener,
    "selective": SelectiveOpener,
    "censor": Censor,
    "hide-lock": LockHider,
}

#: The liars by their names in a scenario. Only a search for another kind's lie loads its trial.
COLLUDERS = ChainMap(_OWN_COLLUDERS, _JointLiars())


def find_colluder(name: str) -> type[Colluder]:
    """Return the class of Byzantine agent for an attack's name, or for `module:Class`.

    Raises `InvalidInput` for an unknown name.
    """
    return plugins.named("byzantine", name, Colluder, _OWN_COLLUDERS if ":" in name else COLLUDERS)
