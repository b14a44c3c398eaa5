"""Runs one decision for one agent: its rounds of statements, its votes, and their messages."""

import itertools
from collections.abc import Iterable

from tmesh.consensus.finality import Certificate
from tmesh.consensus.finality.rules import Begin, Final, Lock, Start
from tmesh.consensus.wire.bitmasks import bits
from tmesh_legacy.rounds.agent.context import Context, VoterJournal
from tmesh_legacy.rounds.agent.double_votes import DoubleVotes
from tmesh_legacy.rounds.agent.early import Early
from tmesh_legacy.rounds.agent.effects import Decided, SetTimer
from tmesh_legacy.rounds.agent.message import DOUBTS, Bundle, Request
from tmesh_legacy.rounds.agent.opinion import Opinions, tree
from tmesh_legacy.rounds.agent.outbox import Outbox
from tmesh_legacy.rounds.agent.patience import Patience
from tmesh_legacy.rounds.agent.proof import Kind, Proof
from tmesh_legacy.rounds.agent.proof_requests import ProofRequests
from tmesh_legacy.rounds.agent.records import Record, RecordKind
from tmesh_legacy.rounds.agent.stage import Stage, StageParts
from tmesh_legacy.rounds.agent.statement import Place, Statement
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import Summary, Voter

#: The most statements and votes of one reply.
STATEMENTS, VOTES = 48, 128

#: An agent asks for missing statements and votes every `UNPROMPTED` beats. While it is stalled, it
#: asks in each beat, for at most `HASTE` beats. After the grace period it asks every awaited agent.
UNPROMPTED, HASTE = 4, 32

#: A decision's timers: the periodic beat, sending queued votes, and resuming rounds whose outcome
#: was foreseen. Positive timers are the timeouts of epochs.
BEAT, FLUSH, RESUME = 0, -1, -2


class Deliberation:
    """Runs one decision of the protocol *rounds* for one agent.

    Its methods do no input or output. They append effects, such as messages to send, to
    `context.effects`. The argument `opening` has the agent's initial opinions in fixed point, and
    `records` its journal from before a restart.

    The attribute `stage` runs the rounds of the current epoch and generation. It is None once the
    decision is final and the last votes have been sent. The attribute `starts` counts how often the
    agent has started at round 0, which it does in each new epoch or generation.
    """

    def __init__(
        self,
        context: Context,
        decision: Decision,
        opening: tuple[int, ...],
        records: Iterable[Record] = (),
    ) -> None:
        self.decision, self._context, self._opening = decision, context, opening
        self._rules, self._tree = context.genesis.rules, tree(len(decision.labels))
        stored = list(records)
        head = Record(RecordKind.VOTES, decision.id, b"").encoded
        votes = [record.body for record in stored if record.kind == RecordKind.VOTES]
        journal = VoterJournal(context, head, votes)
        self.voter = Voter(decision, context.genesis.keys, context.signer, journal)
        statements = [record.body for record in stored if record.kind == RecordKind.STATEMENT]
        self._own = [Statement.decode(body) for body in statements]
        self.stage: Stage | None = None
        #: The drawn neighbours of the last stage. They outlast the stage, for reports.
        self.neighbours: tuple[int, ...] = ()
        self._opinions = Opinions.opening(opening)
        self.starts = 0
        self._openings: dict[int, Statement] = {}
        self._early = Early()
        self._epoch, self._begins = 1, tuple[int, ...]()
        self._patience = Patience(context.me, self._rules, context.silent)
        self._locks, self._told = tuple[Lock, ...](), Summary(())
        self._outbox = Outbox(context, decision)
        self._double_votes = DoubleVotes(decision, context.genesis.keys)
        self._beats = self._quiet = 0
        self._turn = itertools.count(context.me)
        self._advanced = self._flushing = False
        self._answered, self._proofs = set[int](), ProofRequests(context, decision)
        near = context.genesis.neighbours[context.me] & decision.agents
        self._near = list(bits(near & ~(1 << context.me)))
        self._wake(self._rules.beat, BEAT)
        self._follow()

    @property
    def certificate(self) -> Certificate | None:
        """The final certificate, None as long as there is none."""
        return self.voter.certificate

    @property
    def round(self) -> int:
        """The round of the agent's next statement."""
        return self.stage.round if self.stage is not None else 0

    @property
    def opinions(self) -> Opinions:
        """The opinions in the agent's latest statement, or else its initial opinions."""
        last = self.stage.history.last(self._context.me) if self.stage else None
        return last.statement.opinions if last else self._opinions

    @property
    def epoch(self) -> int:
        """The epoch that the agent is in."""
        return self.voter.epoch

    @property
    def outcome(self) -> int | None:
        """The provisional outcome of the agent's opinions, or None until they have settled."""
        return self._tree.outcome(self.opinions, self._rules)

    @property
    def settled(self) -> bool:
        """Whether the agent's opinions have settled on an outcome."""
        return self.outcome is not None

    # Inputs

    def hear(self, bundle: Bundle) -> None:
        """Pass a received message's statements to the rounds, and its votes to the voter.

        The message, `bundle`, is ignored once the decision has a certificate. Invalid statements
        and votes are dropped and counted. Two conflicting votes of one author become a fraud proof.
        """
        self._outbox.acquainted |= 1 << bundle.sender
        if self.certificate is None:
            signed = [
                statement
                for statement in bundle.statements
                if statement.verify(self._context.genesis.keys)
            ]
            self._context.refused += len(bundle.statements) - len(signed)
            self._context.silent.difference_update(statement.author for statement in signed)
            if self.stage is not None:
                self.stage.hear(self._early.sort(signed, self.stage.place))
                if self._proofs.wanted(signed, bundle.sender):
                    self._ask(self.stage, bundle.sender, ())
            if bundle.votes:
                self._context.refused += self.voter.hear(bundle.votes)
                for votes in self._double_votes.found(bundle.votes, self.voter.epoch):
                    self._context.accuse(Proof(Kind.VOTES, self.decision, votes=votes))
        self._follow()

    def answer(self, request: Request) -> None:
        """Send the statements and votes that the author of a request lacks."""
        self._outbox.acquainted |= 1 << request.sender
        votes, statements = self.voter.lacking(request.summary, VOTES), list[Statement]()
        stage = self.stage if self.certificate is None else None
        if stage is not None and (request.epoch, request.generation) == stage.place[1:]:
            heights, doubts = request.heights, request.doubts
            statements = stage.lacking(request.sender, heights, doubts, STATEMENTS)
            if stage.sampled and not statements and request.sender not in self._answered:
                # Only this agent can tell the asker that it waits, and for which agents.
                self._answered.add(request.sender)
                self._ask(stage, request.sender, stage.history.heights())
        if statements or votes:
            self._outbox.send(request.sender, statements, votes)

    def expire(self, timer: int) -> None:
        """Handle an expired timer of this decision. The number `timer` says which one.

        `BEAT` starts the periodic check for missing messages, and `FLUSH` sends queued votes.
        `RESUME` sends a statement that was postponed in the hope of an early certificate. A
        positive number is the timeout of the epoch with that number.
        """
        if timer == BEAT:
            self._beat()
        elif timer == FLUSH:
            self._flushing = False
            self._flush()
        elif timer == RESUME:
            self._resume()
        else:
            self.voter.expired(timer)
        self._follow()

    def computed(self, name: bytes, results: tuple[int, ...]) -> None:
        """Handle the device's results for an audit, or for this agent's next statement.

        `name` identifies the request. For an audit it is the id of the audited statement.
        """
        if self.stage is not None and self.certificate is None:
            statement = self.stage.computed(name, results)
            if statement is not None:
                self._foresee(self.stage, statement)
        self._follow()

    def exclude(self) -> None:
        """Restart the rounds if a new fraud proof excludes one of this decision's agents."""
        self._follow()

    # State

    def _follow(self) -> None:
        """Take all steps that an input, such as a message or a timeout, has made possible.

        First, act on the results of voting: a new epoch, a timer to start, or a certificate. Then
        start the next round if possible, and schedule new votes for sending.
        """
        while self.voter.replies:
            match self.voter.replies.pop(0):
                case Begin(epoch, outcomes):
                    self._epoch, self._begins = epoch, outcomes
                    me, silent = self._context.me, self._context.silent
                    self._patience = Patience(me, self._rules, silent)
                    self._double_votes.trim(epoch)
                case Start(epoch):
                    self._wake(self._rules.beat * self._rules.epoch_beats * epoch, epoch)
                case Final():
                    assert self.certificate is not None
                    self._context.do(Decided(self.certificate))
        if self.certificate is None:
            stage = self._ensure_stage()
            if self.voter.state.locks != self._locks:
                self._locks = self.voter.state.locks
                stage.retry()
            stage.advance()
            for other in sorted(stage.questions()):
                self._ask(stage, other, ())  # everything else is on its way
        self._share_votes()

    def _ensure_stage(self) -> Stage:
        """Return the `Stage` that runs the rounds of the current epoch and generation.

        If the epoch or generation has changed, a new `Stage` starts at round 0.
        """
        generation = self._context.generation & self.decision.agents
        place = Place(self.decision.id, self._epoch, generation)
        if self.stage is not None and self.stage.place == place:
            return self.stage
        stage = self.stage = self._stage(place)
        self.starts += 1
        self.neighbours = self._context.drawn[self.decision.id] = stage.spread.neighbours
        stage.hear(self._early.sort(self._early.take(), place))
        if not stage.started and stage.takes_part:
            self._state(stage, self._first(place))
        return stage

    def _stage(self, place: Place) -> Stage:
        return Stage(*self._parts(place))

    def _parts(self, place: Place) -> StageParts:
        """Collect the constructor arguments for a `Stage`, which runs this agent's rounds.

        `place` names the decision, epoch and generation of those rounds.
        """
        context, decision, patience = self._context, self.decision, self._patience
        return context, decision, place, patience, self._openings, self._locked, self._own

    def _first(self, place: Place) -> Statement:
        """Build this agent's statement of round 0 for the epoch and generation in `place`.

        The statement normally holds the opinions from the agent's evidence. On entering an epoch,
        however, the voting rules may single out one outcome that was locked in an earlier epoch.
        The statement then expresses full certainty in that outcome.
        """
        z, lock = self._opening, 0
        if len(self._begins) == 1:
            (outcome,) = self._begins
            last = max(held.epoch for held in self.voter.state.locks if held.outcome == outcome)
            if last < place.epoch:
                z, lock = self._tree.certain(outcome, self._rules), last
        return Statement(place, self._context.me, 0, 0, b"", Opinions.opening(z), lock)

    def _state(self, stage: Stage, statement: Statement) -> None:
        """Sign and send this agent's statement, and vote if its opinions determine an outcome."""
        stage.state(statement)
        self._advanced = True
        outcome = self._tree.outcome(statement.opinions, self._rules)
        if outcome is None:
            outcome = stage.break_tie(statement)
        if outcome is not None and self.voter.epoch == statement.place.epoch:
            self.voter.collapsed(outcome)
        self._flush()

    def _foresee(self, stage: Stage, statement: Statement) -> None:
        """Send this agent's new statement, or postpone it and vote if the outcome is already known.

        The outcome can be known after round 1, if this agent averaged the initial opinions of all
        members. The postponed statement is sent one beat later, unless a certificate has arrived.
        That usually happens, and saves all further rounds.
        """
        outcome = stage.foreseen(statement)
        if outcome is None:
            self._state(stage, statement)
            return
        stage.held = statement
        self._wake(self._rules.beat, RESUME)
        self.voter.collapsed(outcome)
        self._flush()

    def _resume(self) -> None:
        """Send this agent's postponed statement, if the decision still has no certificate.

        An agent that knows the outcome early postpones its statement, because a quick certificate
        would make further rounds unnecessary.
        """
        stage = self.stage
        if stage is not None and stage.held is not None and self.certificate is None:
            statement, stage.held = stage.held, None
            self._state(stage, statement)

    def _locked(self, outcome: int, epoch: int) -> bool:
        locks = self.voter.state.locks
        return any(lock.outcome == outcome and lock.epoch >= epoch for lock in locks)

    # Messages

    def _beat(self) -> None:
        stage = self.stage
        if self.certificate is not None or stage is None:
            return
        self._wake(self._rules.beat, BEAT)
        entered = self.voter.summary.reached([self.epoch])[self.epoch]
        waits = stage.beat(entered.bit_count() >= self.decision.quorum)
        self._beats += 1
        self._quiet = 0 if self._advanced else self._quiet + 1
        due = 0 < self._quiet <= HASTE or self._beats % UNPROMPTED == 0
        if self._near and due:
            turn = next(self._turn)
            asked = {self._near[turn % len(self._near)]}
            if waits:
                urgent = stage.sampled or self._quiet > self._rules.grace
                asked |= set(waits) if urgent else {waits[turn % len(waits)]}
            for other in sorted(asked):
                self._ask(stage, other, stage.history.heights())
        over = stage.exhausted or self.voter.divided
        if over and self._quiet > self._rules.grace and self.voter.state.timed:
            self.voter.expired(self.epoch)  # the rest of the epoch would bring nothing
        self._advanced = False
        self._answered.clear()
        self._proofs.asked.clear()
        self._flush()

    def _ask(self, stage: Stage, other: int, heights: tuple[int, ...]) -> None:
        """Ask agent `other` for the statements and votes that this agent lacks.

        `heights` says how many statements of each author this agent has checked.

        If `other` has never answered, it may not know that the decision exists. It is then also
        sent the decision's description and this agent's latest statement, provided that the two
        agents are neighbours in this epoch.
        """
        last = stage.history.last(self._context.me)
        if last and other in stage.spread.neighbours and not self._outbox.acquainted >> other & 1:
            self._outbox.send(other, [last.statement], {})
        request = Request(
            self._context.me,
            self.decision.id,
            stage.place.epoch,
            self._context.generation & self.decision.agents,
            heights,
            tuple(stage.doubts(other)[:DOUBTS]),
            self.voter.summary,
        )
        self._context.send(other, request)

    def _share_votes(self) -> None:
        """Schedule the sending of new votes, after a short delay that batches them."""
        if self.stage is not None and not self._flushing and self._has_unsent_votes():
            self._flushing = True
            self._wake(self._rules.beat / 8, FLUSH)

    def _has_unsent_votes(self) -> bool:
        """Tell whether the agent has votes that it has not sent to its neighbours."""
        summary = self.voter.summary
        return summary is not self._told and summary.known != self._told.known

    def _flush(self) -> None:
        if self.stage is not None:
            if self._has_unsent_votes():
                self.stage.spread.add_votes(self.voter.lacking(self._told))
                self._told = self.voter.summary
            for other, statements, votes in self.stage.spread.take():
                self._outbox.send(other, statements, votes)
            if self.certificate is not None and not self._flushing:
                self._forget()

    def _forget(self) -> None:
        """Release the memory of a decision's statements, once the decision has its certificate."""
        self._opinions, self.stage = self.opinions, None
        self._openings.clear()
        self._early = Early()
        self._context.drawn.pop(self.decision.id, None)

    def _wake(self, seconds: float, timer: int) -> None:
        self._context.do(SetTimer(seconds, (self.decision.id, timer)))
