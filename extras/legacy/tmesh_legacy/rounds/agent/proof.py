"""Fraud proofs: signed messages that show to anybody that their author broke a rule.

An honest agent cannot be convicted, for these reasons:

- The agent writes each statement to its journal before sending it, so it never signs two for one
  round. This fails if an old journal is restored, or if two machines use one key.
- The agent starts every epoch and generation from its original evidence, or from a locked outcome.
  It therefore never appears to have changed its evidence.
- Each statement has a hash of its inputs, and a verifier recomputes the update from exactly those.
  Lost, late or reordered messages therefore cannot make an update look wrong.
- Nobody can forge the agent's statements, or reuse those that it signed for another swarm.

A faulty device could still make an honest agent sign a wrong update. The agent's option
`self_check` prevents that, by recomputing the device's results in software.
"""

import dataclasses
import enum
from collections.abc import Container
from functools import cached_property

import cbor2

from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire.encoding import array, check_version, loaded, number, octets
from tmesh.support.errors import InvalidInput, InvalidProof
from tmesh_legacy.rounds.agent.statement import Statement, digest
from tmesh_legacy.rounds.agent.step import PlaceRules
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import SignedVotes, pack, unpack

#: The domain separator that starts an encoded proof.
DOMAIN = "tmesh proof 1"

#: The most bytes of a proof.
LARGEST = 1 << 20


class Kind(enum.IntEnum):
    """The kinds of fraud proof, by the rule that the accused author broke."""

    #: The author made two statements for one round. A settled statement counts for later rounds.
    EQUIVOCATION = 1
    #: The author stated evidence above the cap, or a lock without an outcome.
    OPENING = 2
    #: The author changed its evidence.
    SECOND_OPENING = 3
    #: The statement does not follow from the statements that it cites.
    STEP = 4
    #: The author attested two outcomes in one epoch, or committed to two.
    VOTES = 5


_KINDS = frozenset(Kind)


@dataclasses.dataclass(frozen=True)
class Proof:
    """A fraud proof: signed statements or votes that show that their author broke a rule.

    For a wrong update, `statements` has the faulty statement, then all statements that it cites.
    For a double vote, `votes` has the two conflicting votes. Anybody with the genesis can `verify`
    a proof. The constructor raises `InvalidInput` for malformed fields.
    """

    kind: Kind
    decision: Decision
    statements: tuple[Statement, ...] = ()
    votes: SignedVotes = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        kind = number("kind", self.kind)
        if kind not in _KINDS:
            raise InvalidInput(f"kind: {kind} is not a valid one")
        object.__setattr__(self, "kind", Kind(kind))
        counts: dict[Kind, Container[int]] = {
            Kind.OPENING: (1,),
            Kind.STEP: range(2, 514),
            Kind.VOTES: (0,),
        }
        if len(self.statements) not in counts.get(Kind(kind), (2,)):
            raise InvalidInput(f"statements: {len(self.statements)} do not show it")
        authors = [author for signed in self.votes.values() for author in signed]
        if len(self.votes) != 2 * (kind == Kind.VOTES) or authors != authors[:1] * len(self.votes):
            raise InvalidInput(f"votes: {len(self.votes)} of {len(authors)} do not show it")

    @property
    def author(self) -> int:
        """The agent that broke the rule."""
        if self.votes:
            (author,) = next(iter(self.votes.values()))
            return author
        return self.statements[0].author

    @cached_property
    def encoded(self) -> bytes:
        """The proof as canonical CBOR."""
        statements = [statement.encoded for statement in self.statements]
        parts = [DOMAIN, int(self.kind), self.decision.fields, statements, pack(self.votes)]
        return octets("proof", cbor2.dumps(parts, canonical=True), most=LARGEST)

    @classmethod
    def decode(cls, data: bytes) -> "Proof":
        """Decode a proof. Raises `InvalidInput` unless the bytes are its canonical encoding."""
        check_version(parts := loaded(data, LARGEST), DOMAIN)
        domain, kind, fields, encoded, votes = array("proof", parts, 5)
        if domain != DOMAIN:
            raise InvalidInput("proof: it is of another kind")
        statements = tuple(Statement.decode(item) for item in array("statements", encoded))
        proof = cls(kind, Decision.read(fields), statements, unpack(votes))
        if proof.encoded != data:
            raise InvalidInput("proof: the encoding is not canonical")
        return proof

    def verify(self, genesis: Genesis) -> str:
        """Verify the proof and describe the fraud. Raises `InvalidProof` if it shows none."""
        if self.decision.agents >> len(genesis.keys):
            raise InvalidProof("it is of agents without keys")
        for statement in self.statements:
            if statement.place.decision != self.decision.id:
                raise InvalidProof("a statement is of another decision")
            if not statement.verify(genesis.keys):
                raise InvalidProof(f"agent {statement.author} did not sign a statement")
        for vote, signed in self.votes.items():
            if not self.decision.holding(genesis.keys, vote, signed):
                raise InvalidProof(f"agent {self.author} did not sign a vote")
        fault = self._vote_fault() if self.votes else self._fault(genesis)
        if fault is None:
            raise InvalidProof(f"agent {self.author} kept the rules")
        return f"agent {self.author}: {fault}"

    def _fault(self, genesis: Genesis) -> str | None:
        first, second = self.statements[0], self.statements[-1]
        rules = PlaceRules(genesis, self.decision, first.place)
        branchings = len(rules.tree.branchings)
        if any(len(statement.opinions.z) != branchings for statement in self.statements):
            raise InvalidProof("a statement has opinions that the decision has not")
        match self.kind:
            case Kind.EQUIVOCATION:
                same = first.place == second.place and first.author == second.author
                if not same or first.id >= second.id:
                    return None
                if first.round == second.round:
                    return f"two statements of round {first.round}"
                earlier = min(first, second, key=lambda statement: statement.round)
                if rules.stands(earlier):
                    return f"it had settled in round {earlier.round}"
            case Kind.OPENING:
                if not first.round:
                    return rules.opening_fault(first)
            case Kind.SECOND_OPENING:
                openings = not any(
                    statement.round or statement.lock for statement in (first, second)
                )
                if openings and first.author == second.author and first.id < second.id:
                    return "two openings" if first.opinions != second.opinions else None
            case Kind.STEP:
                return self._step_fault(rules)
        return None

    def _vote_fault(self) -> str | None:
        first, second = sorted(self.votes)
        if first[:2] == second[:2]:  # they differ, so they have different outcomes
            return f"it votes for outcomes {first.outcome} and {second.outcome}"
        return None

    def _step_fault(self, rules: PlaceRules) -> str | None:
        first, *cited = self.statements
        if not first.round or any(statement.place != first.place for statement in cited):
            return None
        if (
            digest(statement.id for statement in cited) != first.cites
        ):  # before the draw, which takes long
            return None
        if not all(rules.draw.members >> statement.author & 1 for statement in self.statements):
            return None
        if [statement.author for statement in cited] != [first.author, *first.heard(rules.draw)]:
            return None
        for statement in cited:
            late = first.round - 1 - statement.round
            if late and not (late > 0 and rules.stands(statement)):
                return "it cites a statement of another round"
        return rules.step_fault(first, cited) or rules.number_fault(first, cited)
