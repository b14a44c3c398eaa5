"""The model checker on `ProposalRules`: `python -m tests.sw.consensus.finality.proposal_checker`.

The checker offers any outcome in any epoch, which covers every proposal of a Byzantine proposer.
"""

import dataclasses
import sys
from collections.abc import Iterable, Iterator

from tmesh.consensus.finality.proposal_rules import ProposalRules
from tmesh.consensus.finality.rules import Act, Expired, Heard, Message, Reply, State, Vote

from . import model_checker
from .model_checker import Checker, Joint, Kill


class Divided(Expired):
    """Every other agent attests a different outcome in epoch 1."""


class ProposalChecker(Checker):
    """Adds the early end of epoch 1, which the checker's whole quorums would never cause."""

    def __init__(self, rules: type[ProposalRules], *sizes: int, kills: bool = True) -> None:
        super().__init__(rules, *sizes, kills=kills)
        self._exact = rules is ProposalRules

    def _messages(self, number: int, others: Joint) -> Iterator[Message | Kill]:
        yield from super()._messages(number, others)
        if self._locals[number].state.epoch == 1:
            yield Divided(1)

    def _step(self, number: int, message: Message | Kill) -> int:
        if isinstance(message, Divided) and (number, message) not in self._steps:
            local = self._locals[number]
            state, replies = local.state, tuple[Reply, ...]()
            for agent in range(1, self.honest + 1):
                vote = Vote(Act.ATTEST, 1, self.outcomes + agent)
                state, more = self.rules.step(state, Heard(vote, 1 << agent))
                replies += more
            self._steps[number, message] = self._intern(self._normal(state, local.signed, replies))
        return super()._step(number, message)


class ObeysProposer(ProposalRules):
    """Attests any proposal, even after a commit."""

    def _is_free_for(self, state: State, outcome: int) -> bool:
        return True


class AcceptsOlderLock(ProposalRules):
    """Leaves its commit for a lock of any epoch."""

    def _is_free_for(self, state: State, outcome: int) -> bool:
        return state.bound is None or any(lock.outcome == outcome for lock in state.locks)


class DivisionReleases(ProposalRules):
    """Drops its commit when epoch 1 ends early."""

    def _advance(self, state: State, replies: list[Reply]) -> State:
        if state.epoch == 1 and self._is_divided(state):
            state = dataclasses.replace(state, bound=None)
        return super()._advance(state, replies)


class DivisionRepeats(ProposalRules):
    """Starts afresh after a divided epoch 1, instead of entering epoch 2."""

    def _advance(self, state: State, replies: list[Reply]) -> State:
        if state.epoch == 1 and self._is_divided(state):
            return State()
        return super()._advance(state, replies)


class RestartReleases(ProposalRules):
    """Restarts without its commits."""

    def resume(self, own: Iterable[Vote]) -> tuple[State, tuple[Reply, ...]]:
        return super().resume(vote for vote in own if vote.act != Act.COMMIT)


class CommitsLate(model_checker.CommitsLate, ProposalRules):
    """Commits to a lock of an epoch that it has left."""


class SmallQuorum(model_checker.SmallQuorum, ProposalRules):
    """Accepts one signature less than a quorum."""


#: Each bug, with the epochs that a conflict needs.
BUGS = {
    ObeysProposer: 2,
    AcceptsOlderLock: 3,
    DivisionReleases: 2,
    DivisionRepeats: 2,
    RestartReleases: 2,
    CommitsLate: 2,
    SmallQuorum: 2,
}


def find_conflict(bug: type[ProposalRules]) -> tuple[str, ...] | None:
    return ProposalChecker(bug, 3, BUGS[bug], 2, kills=bug is RestartReleases).check().conflict


def main() -> int:
    """Return 1 if the rules have a conflict, or a planted bug has none."""
    has_failed = False
    for honest, epochs, outcomes in ((3, 3, 2), (3, 2, 3), (4, 2, 2)):
        verdict = ProposalChecker(ProposalRules, honest, epochs, outcomes).check()
        has_failed |= verdict.conflict is not None
        print(
            f"n = {honest + 1}, f = 1, {epochs} epochs, {outcomes} outcomes: "
            f"{verdict.states:,} states, {verdict.conflict or 'no conflict'}"
        )
    for bug in BUGS:
        steps = find_conflict(bug)
        has_failed |= steps is None
        print(f"{bug.__name__}: {bug.__doc__}", *steps or ["NOT CAUGHT"], sep="\n    ")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
