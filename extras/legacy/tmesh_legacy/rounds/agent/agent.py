"""The agent of the protocol *rounds*: messages, timers and results go in, effects come out."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence

import cbor2

from tmesh.consensus.finality import Certificate, tolerated
from tmesh.consensus.genesis import Genesis
from tmesh.consensus.wire import Signer
from tmesh.consensus.wire.bitmasks import bits
from tmesh.consensus.wire.encoding import array, loaded, number
from tmesh.support.errors import InvalidInput, InvalidProof
from tmesh_legacy.rounds.agent.context import Context, Memo
from tmesh_legacy.rounds.agent.deliberation import Deliberation
from tmesh_legacy.rounds.agent.effects import Decided, Effect, Persist
from tmesh_legacy.rounds.agent.message import Bundle, Exposure, Message, Request
from tmesh_legacy.rounds.agent.opinion import tree
from tmesh_legacy.rounds.agent.proof import Proof
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.rules import SwarmRules

#: The most undecided decisions that an agent joins at one other agent's invitation.
OPEN = 64

#: The largest journal record of an opening, in bytes.
LARGEST = 1 << 20

_EMPTY: Mapping[bytes, Certificate] = {}

#: A callback that returns the probabilities of a decision's outcomes, in the order of its labels.
Evidence = Callable[[Decision], Sequence[float]]


def undecided(decision: Decision) -> list[float]:
    """Return neutral evidence for a decision: the same probability for every outcome."""
    return [1 / len(decision.labels)] * len(decision.labels)


class Agent:
    """A swarm member that runs the protocol *rounds*, as a state machine without I/O.

    The agent has no clock, socket, disk or tensor core. Each call returns a list of effects, such
    as "send this message". The host program carries them out in order
    (`tmesh_legacy.rounds.agent.effects`). Messages that break a rule change nothing and are counted
    in `refused`.

    - evidence: a callback that gives this agent's probability for each outcome, when another agent
      opens a decision. By default all outcomes are equally likely.
    - self_check: whether to recompute the device's results in software before signing them.
    - memo: a cache of checked statements, which the honest agents of a process share.
    - records: the agent's journal from before a restart.
    - archive: the host's certificates of finished decisions, by decision id. The agent relies on
      them once the host has told it to forget a decision, by the method `close`.
    - subsets: whether a decision may name other agents or another fault bound than the genesis. If
      so, a member can make up a decision with itself as the only voter, and certify it. A host must
      therefore pass False, or check that each certificate's `decision` names the agents and the
      fault bound that the host expects.
    """

    def __init__(
        self,
        genesis: Genesis,
        signer: Signer,
        evidence: Evidence = undecided,
        *,
        self_check: bool = True,
        memo: Memo | None = None,
        records: Iterable[bytes] = (),
        archive: Mapping[bytes, Certificate] = _EMPTY,
        subsets: bool = True,
    ) -> None:
        if genesis.signer(signer.author, signer.secret).swarm != signer.swarm:
            signer = signer.within(genesis.id)
        self._context = Context(genesis, signer, memo or Memo(), self_check)
        self._evidence, self._archive, self._subsets = evidence, archive, subsets
        self._open: dict[bytes, Deliberation] = {}
        self._opener: dict[bytes, int] = {}
        #: Decisions that the host closed although the archive lacks them.
        self._unarchived = set[bytes]()
        self._records = defaultdict[bytes, list[Record]](list)
        self._generation = 0
        for record in map(Record.decode, records):
            self._records[record.decision].append(record)
            if record.kind == RecordKind.PROOF:
                proof = Proof.decode(record.body)
                proof.verify(genesis)
                self._context.exclude(proof)

    @property
    def me(self) -> int:
        """The agent's number."""
        return self._context.me

    @property
    def rules(self) -> SwarmRules:
        """The protocol parameters of the agent's swarm, from the genesis."""
        return self._context.genesis.rules

    @property
    def excluded(self) -> int:
        """A bitmask of the agents that a fraud proof has excluded."""
        return self._context.generation

    @property
    def proofs(self) -> dict[int, Proof]:
        """The fraud proof against each excluded agent, by the agent's number."""
        return dict(self._context.proofs)

    @property
    def refused(self) -> int:
        """The number of messages, statements and votes that were dropped for breaking a rule."""
        return self._context.refused

    @property
    def deliberations(self) -> dict[bytes, Deliberation]:
        """This agent's protocol state for each decision that it has not closed, by decision id."""
        return dict(self._open)

    @property
    def certificates(self) -> dict[bytes, Certificate]:
        """The final certificates, by the ids of their decisions."""
        return {
            decision: state.certificate
            for decision, state in self._open.items()
            if state.certificate is not None
        }

    def start(self) -> list[Effect]:
        """Resume the decisions in the agent's journal after a restart, and return the effects.

        An agent built with `subsets=False` skips decisions among a subset of the members.
        """
        for decision in list(self._records):
            opening = self._find_stored_opening(decision)
            if opening and decision not in self._open and self._admits_deciders(opening[0]):
                self._begin(*opening, self.me)
        return self._done()

    def open(self, decision: Decision, evidence: Sequence[float] | None = None) -> list[Effect]:
        """Start this agent's part in a decision, and return the effects for the host to carry out.

        `evidence` has a probability for each outcome. The call does nothing if the decision is
        already open or was closed, because an agent may not change its evidence. Raises
        `InvalidInput` if the decision has fewer than two outcome labels, or does not include this
        agent.
        """
        if decision.id not in self._open and not self._is_closed(decision.id):
            self._join(decision, evidence, self.me)
        return self._done()

    def receive(self, message: bytes, source: int | None = None) -> list[Effect]:
        """Handle a received message and return the effects.

        `source` is the agent that the message came from, if the host knows. A message that names
        another sender is refused.
        """
        try:
            decoded = self._context.memo.decode(message)
            if source not in (None, decoded.sender):
                raise InvalidInput(f"sender: {decoded.sender}, but it came from {source}")
            self._receive(decoded)
        except InvalidInput:
            self.refuse()
        return self._done()

    def refuse(self) -> None:
        """Count one rejected message in `refused`, the total of inputs that broke a rule."""
        self._context.refused += 1

    def expire(self, timer: tuple[bytes, int]) -> list[Effect]:
        """Handle an expired timer, as named in a `SetTimer` effect, and return the effects."""
        decision, number = timer
        if decision in self._open:
            self._open[decision].expire(number)
        return self._done()

    def computed(self, token: bytes, results: Sequence[int]) -> list[Effect]:
        """Accept the results of a computation that this agent requested; return the new effects.

        The agent requests work from the host's device by a `Compute` effect. `token` is that
        effect's identifier.
        """
        decision, name = token[:32], token[32:]
        if decision in self._open:
            self._open[decision].computed(name, tuple(results))
        return self._done()

    def settle(self, certificate: Certificate) -> list[Effect]:
        """Adopt a certificate that other agents reached, and return the effects.

        Raises `InvalidInput` unless the certificate is valid and final for a decision of this
        swarm.
        """
        decision, vote = certificate.decision, certificate.vote
        self._check_deciders(decision)
        self._check_faults(decision)
        if not certificate.final:
            raise InvalidInput("certificate: it makes nothing final")
        certificate.verify(self._context.genesis.keys)
        if decision.id in self._open:
            votes = {vote: certificate.signed}
            self._open[decision.id].hear(Bundle(self.me, decision.id, None, (), votes))
        elif decision.id not in self._archive:
            self._context.do(Decided(certificate))
        return self._done()

    def close(self, decision: bytes) -> bool:
        """Forget a decision, given by its id, once the host has archived its certificate.

        Returns True on success. If the decision is not final yet, or the neighbours have not been
        sent its final votes, the agent keeps it and returns False.
        """
        known = self._open.get(decision)
        if known is not None and known.stage is not None:
            return False
        for table in (self._open, self._opener, self._records):
            table.pop(decision, None)
        if known is not None and decision not in self._archive:
            self._unarchived.add(decision)
        return True

    def _is_closed(self, decision: bytes) -> bool:
        """Tell whether a decision is finished and forgotten, so the agent must not reopen it.

        Reopening could make the agent contradict its earlier statements, which is provable fraud.
        """
        return decision in self._archive or decision in self._unarchived

    def _receive(self, message: Message) -> None:
        if message.sender >= len(self._context.genesis.keys):
            raise InvalidInput(f"sender: there is no agent {message.sender}")
        match message:
            case Bundle(_, decision, description):
                if decision not in self._open:
                    if description is None or self._is_closed(decision):
                        return
                    self._accept_invitation(message, description)
                self._open[decision].hear(message)
            case Request(sender, decision, _, generation) if decision in self._open:
                known = self._open[decision]
                for author in bits(self.excluded & known.decision.agents & ~generation):
                    self._context.send(sender, Exposure(self.me, self._context.proofs[author]))
                known.answer(message)
            case Request(sender, decision) if decision in self._archive:
                last = self._archive[decision]
                votes = {last.vote: last.signed}
                self._context.send(sender, Bundle(self.me, decision, None, (), votes))
            case Exposure(sender, proof):
                try:
                    self._context.expose(proof, sender)
                except InvalidProof:
                    self._context.refused += 1

    def _accept_invitation(self, bundle: Bundle, decision: Decision) -> None:
        """Join a decision that this agent first hears of in another agent's message, `bundle`.

        To bound memory, each member may make this agent join at most `OPEN` unfinished decisions.
        The member held responsible is one that signed a statement or vote in the message, because
        the message's `sender` field could be forged.

        Raises `InvalidInput` if nothing is validly signed, if that member is at its limit, or if
        the decision tolerates fewer Byzantine agents than the swarm.
        """
        self._check_faults(decision)
        opener = self._find_signer(bundle, decision)
        invited = [self._open[name] for name, agent in self._opener.items() if agent == opener]
        if sum(state.certificate is None for state in invited) >= OPEN:
            raise InvalidInput(f"decision: agent {opener} opened {OPEN}")
        self._join(decision, None, opener)

    def _admits_deciders(self, decision: Decision) -> bool:
        genesis = self._context.genesis
        return self._subsets or decision.is_of_all(len(genesis.keys), genesis.faults)

    def _check_deciders(self, decision: Decision) -> None:
        if not self._admits_deciders(decision):
            raise InvalidInput("decision: it is not of all members with their fault bound")

    def _check_faults(self, decision: Decision) -> None:
        declared = self._context.genesis.faults
        if decision.faults < min(declared, tolerated(decision.agents.bit_count())):
            raise InvalidInput(f"decision: it tolerates {decision.faults} faults, not {declared}")

    def _find_signer(self, bundle: Bundle, decision: Decision) -> int:
        """Return the author of the first validly signed statement or vote in a message.

        Raises `InvalidInput` if the message `bundle` has none for `decision`.
        """
        for statement in bundle.statements:
            if statement.place.decision == decision.id and statement.verify(
                self._context.genesis.keys
            ):
                return statement.author
        for vote, signed in bundle.votes.items():
            for author in decision.holding(self._context.genesis.keys, vote, signed):
                return author
        raise InvalidInput("decision: no agent signed anything in it")

    def _join(self, decision: Decision, evidence: Sequence[float] | None, opener: int) -> None:
        self._check_deciders(decision)
        if len(decision.labels) < 2:
            raise InvalidInput("decision: it has no labels")
        if not decision.agents >> self.me & 1:
            raise InvalidInput(f"decision: agent {self.me} has no part in it")
        if decision.agents >> len(self._context.genesis.keys):
            raise InvalidInput("decision: it is of agents without keys")
        kept = self._find_stored_opening(decision.id)
        if kept is not None:  # two different openings would be a fraud proof
            self._begin(*kept, opener)
            return
        probabilities = self._evidence(decision) if evidence is None else evidence
        z = tree(len(decision.labels)).opening(
            probabilities, self.rules, decision.agents.bit_count()
        )
        body = cbor2.dumps([decision.fields, list(z)], canonical=True)
        effects = self._context.effects
        before = len(effects)
        self._context.do(Persist(Record(RecordKind.OPENING, decision.id, body).encoded))
        try:
            self._begin(decision, z, opener)
        except InvalidInput:
            del effects[before:]
            raise

    def _find_stored_opening(self, decision: bytes) -> tuple[Decision, tuple[int, ...]] | None:
        """Look up a decision's id in the journal from before a restart.

        Returns the decision and this agent's initial opinions on it, or None if it is not recorded.
        """
        for record in self._records.get(decision, []):
            if record.kind == RecordKind.OPENING:
                return opening(record)
        return None

    def _begin(self, decision: Decision, z: tuple[int, ...], opener: int) -> None:
        if len(z) != len(tree(len(decision.labels)).branchings):
            raise InvalidInput(f"opening: {len(z)} opinions of {len(decision.labels)} outcomes")
        records = self._records.get(decision.id, [])
        self._open[decision.id] = self._deliberation(decision, z, records)
        self._opener[decision.id] = opener

    def _deliberation(
        self, decision: Decision, z: tuple[int, ...], records: list[Record]
    ) -> Deliberation:
        return Deliberation(self._context, decision, z, records)

    def _done(self) -> list[Effect]:
        """Finish a call from the host: return the queued effects, and clear the queue.

        First, each open decision is notified of any newly excluded agents.
        """
        while self._generation != self.excluded:
            self._generation = self.excluded
            for deliberation in self._open.values():
                deliberation.exclude()
        self._context.memo.trim()
        effects = self._context.effects.copy()
        self._context.effects.clear()
        return effects


def opening(record: Record) -> tuple[Decision, tuple[int, ...]]:
    """Decode the journal record that an agent wrote when it joined a decision.

    Returns the decision and the agent's initial opinions, in fixed point.
    """
    fields, z = array("opening", loaded(record.body, LARGEST), 2)
    limit = 1 << 16
    opinions = (number("z", value, least=-limit, below=limit + 1) for value in array("opening", z))
    return Decision.read(fields), tuple(opinions)
