"""One agent's voting on one slot: applies the voting rules, signs votes and journals them."""

import functools
import operator
from collections.abc import Iterable, Sequence

from tmesh.consensus.finality.rules import (
    Act,
    Begin,
    Collapsed,
    Expired,
    Final,
    Heard,
    Message,
    Reply,
    Rules,
    Sign,
    State,
    Vote,
)
from tmesh.consensus.sections.certificate import SlotCertificate
from tmesh.consensus.sections.items import DIGEST_BYTES, Form, Item, Topic
from tmesh.consensus.sections.notes import Aggregate
from tmesh.consensus.sections.pool import NEAR_EPOCHS
from tmesh.consensus.sections.records import Content, JournalEntry
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.scope import SlotScope
from tmesh.fusion import Value

VOTES = (Form.ENTER, Form.ATTEST, Form.COMMIT)
_ACTS = tuple(Act)


class Ballot:
    """One agent's voting state in one slot: it counts verified votes and signs this agent's votes.

    The attribute `best` is the slot's certificate if there is one. Otherwise it is the lock of the
    latest epoch, or None without any lock.
    """

    def __init__(self, scope: SlotScope) -> None:
        self._scope = scope
        self._rules = Rules(scope.me, *scope.deciders)
        #: The bitmask of each vote's signers, their single signatures, and any summed quorum.
        self._signers: dict[Vote, int] = {}
        self._signatures: dict[Vote, dict[int, bytes]] = {}
        self._quorums: dict[Vote, Aggregate] = {}
        self._values: dict[int, Value] = {}
        self._uncounted: dict[Vote, None] = {}
        self.state = State()
        self.best: SlotCertificate | None = None

    @property
    def has_attested(self) -> bool:
        """Whether the agent has attested in its present epoch."""
        topic = Topic(Form.ATTEST, self.state.epoch)
        return self._scope.pool.get(topic, self._scope.me) is not None

    def find_first_attesters(self, value: Value) -> int:
        """Return the bitmask of the agents that are known to have attested `value` in epoch 1."""
        return self._signers.get(Vote(Act.ATTEST, 1, int.from_bytes(value.digest)), 0)

    def resume(self, entries: Sequence[JournalEntry]) -> None:
        """After a restart, restore the agent's voting state in this slot from journal `entries`.

        The entries hold the votes that it signed, the values that it voted for, and its last lock.
        """
        own = list[Vote]()
        for entry in entries:
            if entry.content == Content.VALUE:
                self._store_value(Value.decode(entry.body))
            elif entry.content == Content.LOCK:
                self.best = SlotCertificate.decode(entry.body)
                self._store_value(self.best.verdict)
                self._store_lock(self.best)
            for item in entry.read_items():
                if item.topic.form in VOTES:
                    self._scope.pool.add(item)
                    own += self._store_votes([item])
        self._apply(*self._rules.resume(own))
        if self.best is not None:  # the agent may have stopped between the lock and its commit
            self.adopt(self.best)

    def count_votes(self, items: Iterable[Item]) -> None:
        """Count votes whose signatures the caller has verified, and apply the voting rules."""
        self._tally(self._store_votes(items))

    def count_quorum(self, topic: Topic, aggregate: Aggregate) -> None:
        """Count a quorum's votes that arrived as one verified aggregate signature."""
        self._tally([self._store_quorum(topic, aggregate)])

    def adopt(self, lock: SlotCertificate) -> None:
        """Count the votes of a verified lock or certificate, and store its value."""
        self._store_lock(lock)
        self._recount_outcome(self._store_value(lock.verdict))

    def attest(self, epoch: int, value: Value) -> None:
        """Sign an attestation of `value` in `epoch`, unless a voting rule forbids it.

        The agent attests only in its current epoch, and only once in it. If its last commit was to
        another value, it must also have seen a lock of `value` from an epoch after that commit.
        """
        outcome = self._store_value(value)
        self._step(Collapsed(epoch, outcome))
        self._recount_outcome(outcome)

    def end_epoch(self, epoch: int) -> None:
        """Handle the timeout of voting epoch `epoch`: if the agent is in it, enter the next."""
        self._step(Expired(epoch))

    def _store_value(self, value: Value) -> int:
        outcome = int.from_bytes(value.digest)
        self._values[outcome] = value
        return outcome

    def _store_votes(self, items: Iterable[Item]) -> list[Vote]:
        votes = dict[Vote, None]()
        for (form, epoch), author, digest, signature in items:
            if (form, epoch) == PRESENCE:  # it must not start the clock while collapses run
                continue
            vote = Vote(_ACTS[form], epoch, int.from_bytes(digest))
            votes[vote] = None
            if form != Form.ENTER:  # entries make no certificate
                self._signatures.setdefault(vote, {})[author] = signature
                self._signers[vote] = self._signers.get(vote, 0) | 1 << author
        return list(votes)

    def _store_quorum(self, topic: Topic, aggregate: Aggregate) -> Vote:
        vote = Vote(_ACTS[topic.form], topic.epoch, int.from_bytes(aggregate.digest))
        self._signers[vote] = self._signers.get(vote, 0) | aggregate.signers
        self._quorums.setdefault(vote, aggregate)
        return vote

    def _store_lock(self, lock: SlotCertificate) -> None:
        if lock.is_aggregate:
            aggregate = Aggregate(lock.verdict.digest, lock.signers, lock.signatures)
            self._store_quorum(lock.topic, aggregate)
        else:
            self._store_votes(lock.votes)

    def _recount_outcome(self, outcome: int) -> None:
        """Count the stored votes for a value again, now that the value itself has arrived.

        Votes carry only the value's digest, `outcome`. A quorum of them therefore has no effect
        until the value is known.
        """
        votes = [vote for vote in self._signers if vote.outcome == outcome]
        # Commits are counted before attestations.
        self._tally(sorted(votes, reverse=True))

    def _tally(self, votes: Iterable[Vote]) -> None:
        self._uncounted |= dict.fromkeys(votes)
        if all(map(self._can_wait, self._uncounted)):
            return
        votes, self._uncounted = self._uncounted, {}
        for vote in votes:
            if vote.act == Act.ENTER:
                signers = self._scope.pool.authors.get(Topic(Form.ENTER, vote.epoch), 0)
            else:
                signers = self._signers.get(vote, 0)
                if signers.bit_count() >= self._rules.quorum and vote.outcome not in self._values:
                    continue  # a quorum counts only with its value, which a neighbour will send
            self._step(Heard(vote, signers))

    def _can_wait(self, vote: Vote) -> bool:
        """Return whether counting `vote` has no effect yet, and can be postponed to save work.

        That is so only in epoch 1, while all known votes are for the same value. The voters must
        also be too few to form a quorum, and too few to start the epoch's timer.
        """
        if vote.epoch > 1 or self.state.epoch > 1:
            return False
        if not self.state.timed:  # any n − f voters start the clock, whichever vote each sent
            voters = functools.reduce(operator.or_, self._signers.values(), 0)
            deciders = self._scope.deciders
            if voters.bit_count() >= deciders.size - deciders.faults:
                return False
        is_alone = all(
            other[1:] == vote[1:] for other in (*self._signers, *dict(self.state.tallies))
        )
        signers = self._signers.get(vote, 0) | 1 << self._scope.me
        return is_alone and signers.bit_count() < self._rules.quorum

    def _step(self, message: Message) -> None:
        self._apply(*self._rules.step(self.state, message))

    def _apply(self, state: State, replies: Sequence[Reply]) -> None:
        self.state = state
        for reply in replies:
            if isinstance(reply, Sign):
                self._sign_vote(reply.vote)
            elif isinstance(reply, Final):
                self.best = self._assemble(reply.vote)
        if state.locks and state.final is None:
            highest = max(state.locks)
            if self.best is None or highest.epoch > self.best.epoch:
                self.best = self._assemble(Vote(Act.ATTEST, *highest))
        if any(isinstance(reply, Begin) for reply in replies):
            self._forget_old_epochs()

    def _sign_vote(self, vote: Vote) -> None:
        scope, digest = self._scope, vote.outcome.to_bytes(DIGEST_BYTES)
        if vote.act == Act.ATTEST:
            value = self._values[vote.outcome]
            scope.agent.persist(JournalEntry(Content.VALUE, scope.slot, value.encoded))
        elif vote.act == Act.COMMIT:
            lock = self._assemble(vote._replace(act=Act.ATTEST))
            scope.agent.persist(JournalEntry(Content.LOCK, scope.slot, lock.encoded))
        body = b"" if vote.act == Act.ENTER else digest
        self._store_votes([scope.sign_item(Topic(Form(vote.act), vote.epoch), body)])

    def _assemble(self, vote: Vote) -> SlotCertificate:
        subject = self._scope.slot, Topic(Form(vote.act), vote.epoch), self._values[vote.outcome]
        if quorum := self._quorums.get(vote):
            return SlotCertificate(*subject, quorum.signers, quorum.signature)
        signed = dict(sorted(self._signatures[vote].items())[: self._rules.quorum])
        return SlotCertificate.assemble(*subject, signed, self._scope.agent.genesis.keys.votes)

    def _forget_old_epochs(self) -> None:
        self._scope.pool.enter_epoch(self.state.epoch)
        for vote in list(self._signers):
            if vote.epoch < self.state.epoch - NEAR_EPOCHS:
                del self._signers[vote]
                self._signatures.pop(vote, None)
                self._quorums.pop(vote, None)
        for outcome in self._values.keys() - {vote.outcome for vote in self._signers}:
            del self._values[outcome]
