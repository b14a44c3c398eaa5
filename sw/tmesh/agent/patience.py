"""How long an agent waits for silent neighbours."""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from tmesh.genesis import SwarmRules


class Wait(NamedTuple):
    """A listener's wait for an author's statement, which the author has all inputs to make."""

    listener: int
    author: int
    round: int


class Patience:
    """Decides when an agent stops waiting for a silent neighbour, within one epoch.

    Each wait is free for `grace` beats. Further beats use up the listener's `patience` with that
    author.

    When the agent runs out of patience with an author, it adds the author to `silent`. That set
    outlives the decision. Until the author makes a statement, the agent waits only for `grace`.

    A neighbour may be late because it waits for a silent agent itself. So an agent counts the waits
    of others, too, as they would. It gives them `SLACK` more beats of both kinds, because it
    learns of everything later.
    """

    SLACK = 2

    def __init__(self, me: int, rules: SwarmRules, silent: set[int]) -> None:
        self._me, self._grace, self._patience = me, rules.grace, rules.patience
        self._silent = silent
        self._waited, self._charged = Counter[Wait](), Counter[tuple[int, int]]()

    def begin(self) -> None:
        """Reset the current waits, as a new generation restarts the rounds."""
        self._waited.clear()

    def beat(self, waits: Iterable[Wait]) -> None:
        """Count one more beat for each of these waits."""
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
