"""How long an agent waits for silent neighbours."""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from tmesh_legacy.rounds.rules import SwarmRules


class Wait(NamedTuple):
    """Records that `listener` is waiting for the statement of `author` in `round`.

    The author already has all inputs for that statement, so the delay is its own fault.
    """

    listener: int
    author: int
    round: int


class Patience:
    """Decides when an agent stops waiting for a silent neighbour.

    Time is counted in beats, the periods of the agent's timer. Each statement may be `rules.grace`
    beats late without penalty. Any further delay is charged to its author, which has a budget of
    `rules.patience` beats in each epoch.

    An author that exceeds its budget is added to the set `silent`, which all of this agent's
    decisions share. Its budget is then zero in every decision, until it sends a statement again.

    A neighbour may be late only because it waits for a third agent. The neighbour is not charged
    while that third agent has budget left, so this class also estimates the budgets that other
    agents grant. The estimate allows `SLACK` extra beats, because news travels with a delay.
    """

    SLACK = 2

    def __init__(self, me: int, rules: SwarmRules, silent: set[int]) -> None:
        self._me, self._grace, self._patience = me, rules.grace, rules.patience
        self._silent = silent
        self._waited, self._charged = Counter[Wait](), Counter[tuple[int, int]]()

    def begin(self) -> None:
        """Restart the waiting time of every statement at zero, because the rounds start over.

        Each author's accumulated lateness is kept.
        """
        self._waited.clear()

    def beat(self, waits: Iterable[Wait]) -> None:
        """Count one timer period of waiting for each of `waits`, the statements that are awaited.

        After a statement's grace period, each period is charged to its author. An author that
        exceeds the delay that this agent allows is added to the set of silent agents.
        """
        for wait in waits:
            self._waited[wait] += 1
            if self._waited[wait] > self._grace + self._slack(wait.listener):
                self._charged[wait.listener, wait.author] += 1
                if wait.listener == self._me and self.exhausted(*wait[:2]):
                    self._silent.add(wait.author)

    def exhausted(self, listener: int, author: int) -> bool:
        """Tell whether `listener` has stopped waiting for `author`, and no longer cites it."""
        known = listener == self._me and author in self._silent
        patience = 0 if known else self._patience + self._slack(listener)
        return self._charged[listener, author] > patience

    def _slack(self, listener: int) -> int:
        return 0 if listener == self._me else self.SLACK
