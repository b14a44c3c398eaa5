"""The rules that make a decision final, as a pure state machine: one agent, one decision.

`Rules.step` takes a state and a message and returns a new state and messages. It has no clock, no
input or output and no randomness, so that a model checker can try every order of events. The
signers of a vote are a bitmask, in which bit a stands for agent a.

The rules are safe: once a quorum commits to outcome v in epoch e, no other outcome is locked from e
on. This holds while at most f of the n > 3f agents are Byzantine. Any two quorums of
⌊(n + f)/2⌋ + 1 agents then share an honest one.

The proof uses four rules that every honest agent follows:

1. It attests at most once in an epoch. So an epoch has at most one lock.
2. It votes only in its current epoch, and commits only to the outcome that is locked there.
3. It never returns to an earlier epoch. If it sees a lock of a later epoch, it moves there.
4. Once it has committed, it attests another outcome only if it has seen a later lock of that one.
   This is Tendermint's locking rule.

Suppose that epoch e′ is the first from e on with a lock of another outcome, w. The one lock of e is
for v, so e′ > e. The first quorum to attest w in e′ shares an honest agent with the quorum that
committed in e.

That agent attested w after its commit, and before the lock of e′ existed. So each later lock that
it knew was from one of the epochs e to e′ − 1. All locks of those epochs are for v, so rule 4
forbade it to attest w, a contradiction.

An agent attests only the outcome in a `Collapsed` message. In epoch 1, that is the result of its
own fusion, and in each later epoch the value of that epoch's proposer. An honest proposer thus
brings all honest agents to one value. If they attested their latest lock unasked, a liar could keep
them apart for ever, by completing each lock in private and revealing it late.
"""

import dataclasses
import enum
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, assert_never

from tmesh.consensus.wire.encoding import NUMBERS, number
from tmesh.support.errors import InvalidInput

#: An agent keeps the votes within this many epochs of its own. A later vote counts only as its
#: author's enter vote. Of earlier votes, only the proof of the highest lock stays. Memory grows in
#: proportion (see `State`). A shorter horizon loses useful votes, as clocks and losses leave agents
#: some epochs apart.
HORIZON = 16

#: No vote can name a later epoch, so this one never ends.
LAST_EPOCH = NUMBERS - 1


class Act(enum.IntEnum):
    """The type of a vote: enter an epoch, attest an outcome, or commit to it."""

    ENTER = 0  # I am in this epoch; the outcome is 0
    ATTEST = 1  # I accept this outcome
    COMMIT = 2  # I have seen it locked


_ACTS = {int(act): act for act in Act}


class Vote(NamedTuple):
    """The content of a vote: its act (enter, attest or commit), its epoch and its outcome."""

    act: Act
    epoch: int
    outcome: int

    @classmethod
    def checked(cls, act: Any, epoch: Any, outcome: Any) -> "Vote":
        """Build a vote from untrusted fields. Raises `InvalidInput` for a field out of range.

        An agent's own votes pass the same check as received ones.
        """
        kind = _ACTS.get(number("act", act))
        if kind is None:
            raise InvalidInput(f"act: {act} is not a valid one")
        outcome = number("outcome", outcome, below=1 if kind is Act.ENTER else NUMBERS)
        return cls(kind, number("epoch", epoch, least=1), outcome)


class Lock(NamedTuple):
    """An outcome that a quorum attested in an epoch."""

    epoch: int
    outcome: int


@dataclasses.dataclass(frozen=True)
class Heard:
    """Input to the voting rules: the agents in the bitmask `signers` signed `vote`."""

    vote: Vote
    signers: int


@dataclasses.dataclass(frozen=True)
class Collapsed:
    """Input to the voting rules: the agent's fusion or the proposer gave `outcome` in `epoch`."""

    epoch: int
    outcome: int


@dataclasses.dataclass(frozen=True)
class Expired:
    """Input to the voting rules: the timer of `epoch` has run out."""

    epoch: int


@dataclasses.dataclass(frozen=True)
class Sign:
    """Request to the caller: sign `vote`, store it durably, and only then send it."""

    vote: Vote


@dataclasses.dataclass(frozen=True)
class Start:
    """Request to the caller: start an epoch's timer, and report its end with `Expired`.

    The caller must give each epoch a longer timeout than the one before.
    """

    epoch: int


@dataclasses.dataclass(frozen=True)
class Begin:
    """Notice from the voting rules to their caller that a new `epoch` begins."""

    epoch: int


@dataclasses.dataclass(frozen=True)
class Final:
    """Notice that a quorum signed the commit `vote`, so its outcome can never change."""

    vote: Vote


Message = Heard | Collapsed | Expired
Reply = Sign | Start | Begin | Final


@dataclasses.dataclass(frozen=True)
class State:
    """One agent's voting state in one decision.

    - bound: the epoch and outcome of the agent's last commit.
    - locks: for each outcome, the latest lock that the agent knows, in the order of arrival.
    - tallies: pairs of a known vote and the bitmask of its signers.
    - timed: whether the current epoch's timer has started.

    The size of `tallies` is bounded, whatever Byzantine agents send:

    - It covers the epochs that are at most `HORIZON` before or after the current one.
    - For each author and epoch, it keeps at most two commits and two attestations. It keeps a third
      attestation only if a quorum signed that same vote.
    - It also keeps two votes of each author, whatever their epoch: its last enter vote, and its
      attestation of the latest lock.
    """

    epoch: int = 1
    bound: Lock | None = None
    locks: tuple[Lock, ...] = ()
    tallies: tuple[tuple[Vote, int], ...] = ()
    timed: bool = False
    final: Vote | None = None

    def signers(self, vote: Vote) -> int:
        """Return the bitmask of the agents that are known to have signed a vote."""
        return next((signers for known, signers in self.tallies if known == vote), 0)


def tolerated(agents: int) -> int:
    """Return ⌊(n − 1)/3⌋, the most Byzantine agents that a swarm of n `agents` tolerates."""
    return (agents - 1) // 3


def quorum(agents: int, faults: int) -> int:
    """Return the quorum size ⌊(n + f)/2⌋ + 1, at which any two quorums share an honest agent.

    Here n is `agents` and f is `faults`, the most that may be Byzantine. Raises `InvalidInput`
    unless 0 ≤ 3f < n.
    """
    if not 0 <= 3 * faults < agents:
        raise InvalidInput(f"faults: {faults} of {agents} agents are a third or more")
    return (agents + faults) // 2 + 1


@dataclasses.dataclass(frozen=True)
class Rules:
    """The voting rules of agent `me`, as a pure state machine.

    `agents` is the bitmask of the agents that vote. At most `faults` of them may be Byzantine. An
    outcome is the digest of a value, read as an integer.
    """

    me: int
    agents: int
    faults: int

    def __post_init__(self) -> None:
        quorum(self.agents.bit_count(), self.faults)
        if not self.agents >> self.me & 1:
            raise InvalidInput(f"me: agent {self.me} has no part in the decision")

    @property
    def quorum(self) -> int:
        """The number of signers that a lock or a final certificate needs."""
        return quorum(self.agents.bit_count(), self.faults)

    def step(self, state: State, message: Message) -> tuple[State, tuple[Reply, ...]]:
        """Apply one input to the voting state, and return the new state and the replies.

        The input `message` reports received votes, a timeout, or the outcome that the agent wants
        to attest. A reply asks the caller to sign a vote or start a timer. It may also announce a
        new epoch or the final outcome.
        """
        replies: list[Reply] = []
        if state.final is not None:
            return state, ()
        match message:
            case Heard(vote, signers):
                counted = self._count(state, vote, signers & self.agents)
                if counted is state:
                    return state, ()
                state = counted
            case Collapsed(epoch, outcome):
                if not self._may_attest(state, epoch, outcome):
                    return state, ()
                state = self._sign(state, Vote(Act.ATTEST, epoch, outcome), replies)
            case Expired(epoch):
                if epoch != state.epoch or epoch == LAST_EPOCH:
                    return state, ()
                state = self._enter(state, epoch + 1, replies)
            case _:
                assert_never(message)
        return self._trimmed(self._follow(state, replies)), tuple(replies)

    def begin(self) -> tuple[State, tuple[Reply, ...]]:
        """Return a new agent's voting state in epoch 1, and the replies for the caller."""
        return self.resume(())

    def resume(self, own: Iterable[Vote]) -> tuple[State, tuple[Reply, ...]]:
        """Rebuild the voting state after a restart, from the votes `own` that the agent had signed.

        Returns that state and the replies. A reply asks the caller to sign a vote or start a timer.
        It may also announce the current epoch or the final outcome.
        """
        votes = list(own)
        commits = [Lock(epoch, outcome) for act, epoch, outcome in votes if act == Act.COMMIT]
        state = State(
            epoch=max((vote.epoch for vote in votes), default=1),
            bound=max(commits, default=None),
            locks=_keep_latest_locks(commits),
        )
        for vote in votes:
            state = self._count(state, vote, 1 << self.me)
        replies: list[Reply] = []
        state = self._enter(state, state.epoch, replies)
        return self._trimmed(self._follow(state, replies)), tuple(replies)

    # Rules that follow from a state

    def _follow(self, state: State, replies: list[Reply]) -> State:
        """Apply the voting rules in order of priority, until none of them changes the voting state.

        Returns the resulting state. Anything that the agent must do or learn as a result, such as
        signing a vote, is appended to `replies`.
        """
        while state.final is None:
            before = state
            for rule in (self._finish, self._divide, self._advance, self._commit, self._clock):
                state = rule(state, replies)
                if state is not before:
                    break
            else:
                break
        return state

    def _finish(self, state: State, replies: list[Reply]) -> State:
        """Make the decision final if a quorum has committed to one outcome in any one epoch."""
        for vote, signers in state.tallies:
            if vote.act == Act.COMMIT and signers.bit_count() >= self.quorum:
                replies.append(Final(vote))
                return dataclasses.replace(state, final=vote)
        return state

    def _divide(self, state: State, replies: list[Reply]) -> State:
        """Enter epoch 2 if the attestations of epoch 1 are too split to reach a quorum."""
        if state.epoch == 1 and self._is_divided(state):
            return self._enter(state, 2, replies)
        return state

    def _advance(self, state: State, replies: list[Reply]) -> State:
        """Record new locks, and catch up to a later epoch if there is proof that it has begun.

        Either of two things proves that: a lock of that epoch, or `faults` + 1 agents that have
        reached it. That many agents must include an honest one.
        """
        seen = {lock.outcome: lock.epoch for lock in state.locks}
        known = [Lock(vote.epoch, vote.outcome) for vote in self._locked(state)]
        new = [lock for lock in known if lock.epoch > seen.get(lock.outcome, 0)]
        if new:
            state = dataclasses.replace(state, locks=_keep_latest_locks([*state.locks, *new]))
        epoch = max([self._reached(state, self.faults + 1), *(lock.epoch for lock in new)])
        return self._enter(state, epoch, replies) if epoch > state.epoch else state

    def _commit(self, state: State, replies: list[Reply]) -> State:
        """Sign a commit vote for the outcome that is locked in the current epoch, if there is one.

        An agent commits at most once in an epoch.
        """
        if not self._signed(state, Act.COMMIT, state.epoch):
            for lock in state.locks:
                if lock.epoch == state.epoch:
                    state = self._sign(state, Vote(Act.COMMIT, *lock), replies)
                    return dataclasses.replace(state, bound=lock)
        return state

    def _clock(self, state: State, replies: list[Reply]) -> State:
        """Ask the caller to start the current epoch's timeout, once enough agents have reached it.

        Of n agents, n − `faults` must be in this epoch or a later one. The request, a `Start`, is
        appended to `replies`. Returns the new voting state.
        """
        here = state.epoch <= self._reached(state, self.agents.bit_count() - self.faults)
        if state.timed or not here:
            return state
        replies.append(Start(state.epoch))
        return dataclasses.replace(state, timed=True)

    # Parts

    def _may_attest(self, state: State, epoch: int, outcome: int) -> bool:
        if epoch != state.epoch or self._signed(state, Act.ATTEST, epoch):
            return False
        return self._is_free_for(state, outcome)

    def _is_free_for(self, state: State, outcome: int) -> bool:
        """Return whether Tendermint's locking rule lets the agent attest `outcome`.

        It does if the agent has never committed, or if its last commit was to `outcome`. It also
        does if the agent has seen a lock of `outcome` from an epoch after that commit.
        """
        bound = state.bound
        if bound is None or bound.outcome == outcome:
            return True
        return any(lock.outcome == outcome and lock.epoch > bound.epoch for lock in state.locks)

    def _is_divided(self, state: State) -> bool:
        silent, largest = self.agents, 0
        for vote, signers in state.tallies:
            if vote.act == Act.ATTEST and vote.epoch == 1:
                silent &= ~signers
                largest = max(largest, signers.bit_count())
        return largest + silent.bit_count() < self.quorum

    def _locked(self, state: State) -> Iterator[Vote]:
        for vote, signers in state.tallies:
            if vote.act == Act.ATTEST and signers.bit_count() >= self.quorum:
                yield vote

    def _reached(self, state: State, count: int) -> int:
        """Return the latest epoch that `count` agents are known to have reached, or 0."""
        arrived = 0
        for vote, signers in sorted(state.tallies, key=lambda tally: -tally[0].epoch):
            arrived |= signers
            if arrived.bit_count() >= count:
                return vote.epoch
        return 0

    def _signed(self, state: State, act: Act, epoch: int) -> bool:
        """Return whether this agent has signed a vote of `act` in `epoch`."""
        # All agents begin in epoch 1, so its entry needs no signature. Its clock then starts with
        # n − f attestations, however long the collapse took.
        return (act, epoch) == (Act.ENTER, 1) or any(
            vote.act == act and vote.epoch == epoch and signers >> self.me & 1
            for vote, signers in state.tallies
        )

    def _enter(self, state: State, epoch: int, replies: list[Reply]) -> State:
        state = dataclasses.replace(state, epoch=epoch, timed=False)
        if not self._signed(state, Act.ENTER, epoch):
            state = self._sign(state, Vote(Act.ENTER, epoch, 0), replies)
        replies.append(Begin(epoch))
        return state

    def _sign(self, state: State, vote: Vote, replies: list[Reply]) -> State:
        replies.append(Sign(vote))
        return self._count(state, vote, 1 << self.me)

    def _count(self, state: State, vote: Vote, signers: int) -> State:
        """Return a voting state that also records the agents in `signers` as signers of `vote`.

        If nothing new is recorded, `state` itself is returned. Three limits bound the memory:

        - A vote more than `HORIZON` epochs ahead of this agent counts only as an enter vote.
        - An attestation or commit more than `HORIZON` epochs behind is ignored.
        - A signer is ignored if it has cast this type of vote for two other outcomes in that epoch.

        The limits do not apply if the old and new signers of `vote` together form a quorum. This
        exception holds for only one outcome in each epoch and type of vote.
        """
        rivals = [
            voters
            for other, voters in state.tallies
            if other[:2] == vote[:2] and other.outcome != vote.outcome
        ]
        # A second quorum in one epoch takes more than f Byzantine agents.
        together = (signers | state.signers(vote)).bit_count()
        is_first_quorum = together >= self.quorum > max(map(int.bit_count, rivals), default=0)
        if not is_first_quorum:
            if vote.epoch > state.epoch + HORIZON:
                vote, rivals = Vote(Act.ENTER, vote.epoch, 0), []
            elif vote.act != Act.ENTER and vote.epoch < state.epoch - HORIZON:
                return state
            # An agent that signed two other outcomes is Byzantine, so its further votes are
            # dropped.
            signers &= ~_find_repeated(rivals)
        tallies = dict(state.tallies)
        if vote.act == Act.ENTER:  # each agent's latest enter vote is enough
            for other, voters in state.tallies:
                if other.act == Act.ENTER and other.epoch > vote.epoch:
                    signers &= ~voters
            for other, voters in state.tallies:
                if other.act == Act.ENTER and other.epoch < vote.epoch and voters & signers:
                    tallies[other] = voters & ~signers
        if not signers & ~tallies.get(vote, 0):
            return state
        tallies[vote] = tallies.get(vote, 0) | signers
        known = ((vote, voters) for vote, voters in tallies.items() if voters)
        return dataclasses.replace(state, tallies=tuple(sorted(known)))

    def _trimmed(self, state: State) -> State:
        """Drop the votes that are more than `HORIZON` epochs from the current one, to bound memory.

        Three kinds of vote are always kept: enter votes, the commits that made the decision final,
        and the attestations of the latest lock. An agent that committed earlier needs to see the
        latest lock before it may attest another outcome.
        """
        last = max(state.locks, default=None)
        tallies = tuple(
            (vote, signers)
            for vote, signers in state.tallies
            if vote.act == Act.ENTER
            or abs(vote.epoch - state.epoch) <= HORIZON
            or vote == state.final
            or (last is not None and vote == Vote(Act.ATTEST, *last))
        )
        if len(tallies) == len(state.tallies):
            return state
        return dataclasses.replace(state, tallies=tallies)


def _keep_latest_locks(locks: Iterable[Lock]) -> tuple[Lock, ...]:
    """Keep the latest lock of each outcome, in the order of their arrival."""
    last: dict[int, Lock] = {}
    for lock in locks:
        known = last.get(lock.outcome)
        if known is None or known.epoch < lock.epoch:
            last.pop(lock.outcome, None)
            last[lock.outcome] = lock
    return tuple(last.values())


def _find_repeated(sets: Iterable[int]) -> int:
    """Return the bitmask of the agents that appear in at least two of the bitmasks `sets`."""
    once = twice = 0
    for agents in sets:
        twice |= once & agents
        once |= agents
    return twice
