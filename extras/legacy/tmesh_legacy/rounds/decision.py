"""The subject of a vote in *rounds*: a slot with its deciders and a fixed list of outcomes."""

import dataclasses
import hashlib
from collections.abc import Iterable, Mapping
from functools import cached_property, lru_cache

import cbor2

from tmesh.consensus.finality.labels import check_labels
from tmesh.consensus.finality.rules import Vote, quorum, tolerated
from tmesh.consensus.finality.slot import RESOURCE_BYTES, SUCCESSION, Deciders, Slot
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import KeySet, Signer
from tmesh.consensus.wire.bitmasks import AGENTS, packed, unpacked
from tmesh.consensus.wire.encoding import NUMBERS, array, octets, shown
from tmesh.consensus.wire.encoding import number as integer
from tmesh.consensus.wire.keys import NO_SWARM
from tmesh.support.deprecation import warn_deprecated
from tmesh.support.errors import InvalidInput

#: Domain tags: the first item of signed or hashed bytes.
VOTE, DECISION, FIRST_DECISION = "tmesh vote 1", "tmesh decision 2", "tmesh decision 1"


@dataclasses.dataclass(frozen=True)
class Decision:
    """The subject of a vote: decision `number` about a `resource`, with its labels and deciders.

    `resource` is bytes that name the contested thing, such as a token. `agents` is the bitmask of
    the deciders, and `faults` of them may be Byzantine.

    Outcome i means `labels[i]`. Labels ascend by their UTF-8 bytes, so one set of labels gives one
    decision. Without labels, the outcome is itself a number. Raises `InvalidInput` for a field of
    the wrong type, size or range.
    """

    resource: bytes
    agents: int
    faults: int
    labels: tuple[str, ...] = ("no", "yes")
    number: int = 0

    def __post_init__(self) -> None:
        resource = octets("resource", self.resource, most=RESOURCE_BYTES)
        agents, faults = Deciders.checked(self.agents, self.faults)
        labels, number = check_labels(self.labels), integer("number", self.number)
        vars(self).update(
            resource=resource, agents=agents, faults=faults, labels=labels, number=number
        )

    @classmethod
    def of_all(
        cls,
        resource: bytes,
        agents: int,
        faults: int | None = None,
        labels: tuple[str, ...] = ("no", "yes"),
        number: int = 0,
    ) -> "Decision":
        """Create a `Decision` in which the agents 0 to `agents` − 1 all vote.

        `faults` defaults to the most Byzantine agents that they can tolerate, ⌊(`agents` − 1)/3⌋.
        """
        agents = integer("agents", agents, least=1, below=AGENTS + 1)
        faults = tolerated(agents) if faults is None else faults
        return cls(resource, (1 << agents) - 1, faults, labels, number)

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of all fields, by which signatures name the decision."""
        return hashlib.sha256(cbor2.dumps([DECISION, *self.fields], canonical=True)).digest()

    @property
    def name(self) -> str:
        """The resource and number as readable text."""
        return Slot(self.resource, self.number).name

    @cached_property
    def slot(self) -> Slot:
        """The decision's `Slot`: its resource, NFC-normalised if it is text, and its number."""
        return Slot(self.resource, self.number).normalise()

    @property
    def fields(self) -> list[object]:
        """The decision as a list of plain values, to send in a message; `read` converts it back."""
        agents = packed(self.agents)
        return [self.resource, self.number, list(self.labels), agents, self.faults]

    @classmethod
    def read(cls, fields: object) -> "Decision":
        """Rebuild a decision from the list of plain values, `fields`, that a message carried.

        Raises `InvalidInput` if the list is malformed.
        """
        resource, number, labels, agents, faults = array("decision", fields, 5)
        labels = tuple(array("labels", labels))
        return cls(resource, unpacked("agents", agents), faults, labels, number)

    @property
    def quorum(self) -> int:
        """The number of signatures that a certificate needs."""
        return quorum(self.agents.bit_count(), self.faults)

    def is_of_all(self, agents: int, faults: int) -> bool:
        """Return whether this decision has the fault bound `faults`, and all `agents` as voters.

        `agents` is a count: the voters must be exactly the agents 0 to `agents` − 1.
        """
        return (self.agents, self.faults) == ((1 << agents) - 1, faults)

    def body(self, vote: Vote) -> bytes:
        """Return the bytes that an agent signs for a vote: deterministic CBOR (RFC 8949, 4.2.1).

        Raises `InvalidInput` for a vote that is not valid in this decision.
        """
        return _encode_vote(self.id, self.checked(vote))

    def checked(self, vote: object) -> Vote:
        """Return `vote` as a `Vote` if it is valid in this decision, or raise `InvalidInput`."""
        valid_vote = Vote.checked(*array("vote", vote, 3))
        integer("outcome", valid_vote.outcome, below=len(self.labels) or NUMBERS)
        return valid_vote

    def sign(self, signer: Signer, vote: Vote) -> bytes:
        """Sign a vote in this decision, and return the signature."""
        return signer.sign(self.body(vote))

    def holding(self, keys: KeySet, vote: Vote, signed: Mapping[int, bytes]) -> dict[int, bytes]:
        """Verify the signatures of `vote` in `signed`, and return the valid ones by author.

        A signature is valid only if its author is one of this decision's agents.
        """
        try:
            body = self.body(vote)
        except InvalidInput:
            return {}
        valid = keys.holding(body, signed)
        if len(valid) < len(signed) and keys.swarm == NO_SWARM and self._fits_first_release():
            first = FirstDecision(self.resource, self.agents, self.faults)
            valid = keys.holding(first.body(vote), signed) | valid
        return {
            author: signature for author, signature in valid.items() if self.agents >> author & 1
        }

    def verify(self, keys: KeySet, author: int, vote: Vote, signature: bytes) -> bool:
        """Tell whether `author` may vote in this decision, and signed `vote` with `signature`."""
        warn_deprecated("Decision.verify", "use Decision.holding")
        return author in self.holding(keys, vote, {author: signature})

    def _fits_first_release(self) -> bool:
        """Return whether this decision accepts votes in the format of T-MESH's first release.

        That release could only express decisions with the number 0 and the labels "no" and "yes".
        """
        return self.number == 0 and self.labels == Decision.labels


@dataclasses.dataclass(frozen=True, eq=False)
class FirstDecision(Decision):
    """A decision in the format of T-MESH's first release, to verify old votes and certificates.

    Its `id` is hashed as in that release, and any number is a valid outcome. It compares equal to
    the `Decision` with the same resource, agents and faults.
    """

    labels: tuple[str, ...] = ()

    @cached_property
    def id(self) -> bytes:
        """The SHA-256 of resource, agents and faults, as the first release computed it."""
        named = [FIRST_DECISION, self.resource, packed(self.agents), self.faults]
        return hashlib.sha256(cbor2.dumps(named, canonical=True)).digest()

    def __eq__(self, other: object) -> bool:
        return other == Decision(self.resource, self.agents, self.faults)

    def __hash__(self) -> int:
        return hash(Decision(self.resource, self.agents, self.faults))


@lru_cache(maxsize=1 << 10)
def _encode_vote(decision: bytes, vote: Vote) -> bytes:
    return cbor2.dumps([VOTE, decision, *map(int, vote)], canonical=True)


def check_decision(decision: object) -> Decision:
    """Return `decision` if it is a `Decision`, or raise `InvalidInput`."""
    if not isinstance(decision, Decision):
        raise InvalidInput(f"decision must be a Decision, not {shown(decision)}")
    return decision


def build_decision(genesis: Genesis, slot: Slot, outcomes: Iterable[str] = ()) -> Decision:
    """Return the decision among `outcomes` that the deciders of `slot` vote on."""
    deciders = genesis.find_deciders(slot.resource)
    return Decision(slot.resource, *deciders, tuple(sorted(outcomes)), slot.number)


def split_decision(decision: Decision) -> tuple[Slot, Deciders, tuple[str, ...]]:
    """Return a decision's slot as it is spelt there, its deciders and its labels."""
    slot = Slot(check_decision(decision).resource, decision.number)
    return slot, Deciders(decision.agents, decision.faults), decision.labels


def succession(genesis: Genesis, successor: Genesis) -> Decision:
    """Return the yes/no decision in which the members of `genesis` vote to adopt `successor`."""
    resource = SUCCESSION + successor.id.hex()
    return Decision.of_all(resource.encode(), len(genesis.keys), genesis.faults)
