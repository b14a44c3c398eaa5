"""Buffers statements of later epochs and generations until the agent reaches them."""

import itertools
from collections.abc import Iterable

from tmesh_legacy.rounds.agent.statement import Place, Statement

#: Statements that are kept for each author.
MOST = 4


class Early:
    """A buffer for statements of an epoch or generation that this agent has not reached yet."""

    def __init__(self) -> None:
        self._kept: dict[int, list[Statement]] = {}

    def sort(self, statements: Iterable[Statement], place: Place) -> list[Statement]:
        """Return the statements that belong to `place`, the current epoch and generation.

        Statements of a later epoch or generation are buffered, and the others are dropped.
        """
        present = list[Statement]()
        for statement in statements:
            theirs = statement.place
            if theirs == place:
                present.append(statement)
            elif theirs.epoch >= place.epoch and not place.generation & ~theirs.generation:
                kept = self._kept.setdefault(statement.author, [])
                kept.append(statement)
                del kept[:-MOST]
        return present

    def take(self) -> Iterable[Statement]:
        """Return all buffered statements, and empty the buffer."""
        kept, self._kept = self._kept, {}
        return itertools.chain(*kept.values())
