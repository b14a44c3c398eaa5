"""How long an agent waits for silent neighbours."""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from tmesh.genesis import SwarmRules


class Wait(NamedTuple):
    """Records that `listener` is waiting for the statement of `author` in `round`.

    The author already has all inputs for that statement, so the delay is its own fault.
    """

    listener: int
    author: int
    round: int


class Patience:
    """Decides when an agent stops waiting for a silent neighbour, within one epoch.

    Time is counted in *beats*, the ticks of a periodic timer. Each statement may be `grace` beats
    late. Further beats are charged to a budget of `patience` beats for its author.

    An author that exceeds its budget joins the set `silent`, which all decisions share. Until its
    next statement it gets only the `grace` beats.

    A neighbour may be late because it waits for a silent agent itself. So this agent also tracks
    the waits of other agents. It adds `SLACK` beats to their grace and budget, because their news
    reaches it late.
    """

    SLACK = 2

    def __init__(self, me: int, rules: SwarmRules, silent: set[int]) -> None:
        self._me, self._grace, self._patience = me, rules.grace, rules.patience
        self._silent = silent
        self._waited, self._charged = Counter[Wait](), Counter[tuple[int, int]]()

    def begin(self) -> None:
        """Reset how long each statement has been awaited, when the rounds restart."""
        self._waited.clear()

    def beat(self, waits: Iterable[Wait]) -> None:
        """Add one timer tick to each wait for a late statement, and mark overdue authors silent."""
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
