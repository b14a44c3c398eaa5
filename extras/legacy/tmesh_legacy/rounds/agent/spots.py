"""Spot checks of earlier updates, by random walks along citations, at audit level `sampled`.

Byzantine agents could show false statements only to each other, and cite them in correctly computed
updates. So an agent follows random walks back from each received statement, and checks each update
on the way.

A hash of the received statement's citations seeds the walks, so all agents take the same ones. An
honest author can therefore supply every statement on the walks that start at its statement. An
author that fails to supply one is treated as silent.
"""

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from tmesh_legacy.rounds.agent.history import History
from tmesh_legacy.rounds.agent.statement import Statement, digest


class Walk(NamedTuple):
    """The position of a spot check's random walk back along the citations of statements.

    The walk is at `statement`, and ends there if `last` is true. Otherwise `number` seeds the
    choice of the next cited statement.
    """

    statement: Statement
    number: int
    last: bool


class Spots:
    """Picks earlier statements to audit, by random walks back along the citations of new ones.

    `spot` is the number of walks that start from each new statement.
    """

    def __init__(self, history: History, spot: int) -> None:
        self._history, self._spot = history, spot
        self._steps: list[tuple[Statement, list[Statement]]] = []
        self._walks: dict[bytes, tuple[Statement, list[Walk]]] = {}
        self._cited: dict[bytes, list[Statement]] = {}
        self._seen = set[bytes]()

    def begun(self, statement: Statement) -> bool:
        """Tell whether spot checks of the ancestors of `statement` are in progress.

        A spot check audits earlier statements on a random walk back along the citations. The checks
        start only after `statement` itself has passed its audit.
        """
        return statement.id in self._walks

    def passed(self, statement: Statement) -> bool:
        """Pick earlier statements for audit, by random walks back along `statement`'s citations.

        Returns False if a walk waits for missing statements; a later call resumes it. Returns True
        once all walks have ended. The caller must still audit the picks, which `take` returns.
        """
        if statement.id in self._walks:
            _, walks = self._walks.pop(statement.id)
        else:
            numbers = range(self._spot if statement.round else 0)
            walks = [self._next(statement, number) for number in numbers]
        left = [paused for walk in walks if (paused := self._follow(walk)) is not None]
        if left:
            self._walks[statement.id] = statement, left
        return not left

    def take(self) -> list[tuple[Statement, list[Statement]]]:
        """Return the statements that the random walks picked for audit since the last call.

        Each is paired with the statements that it cites.
        """
        steps, self._steps = self._steps, []
        return steps

    def waiting(self) -> list[Statement]:
        """Return the statements whose random spot checks wait for missing earlier statements."""
        return [statement for statement, _ in self._walks.values()]

    def missing(self) -> Iterator[tuple[int, Statement]]:
        """Yield (agent, statement) for each spot check that waits for missing statements.

        The missing statements are among those that `statement` cites, and `agent` is the one to ask
        for them.
        """
        for statement, walks in self._walks.values():
            yield from ((statement.author, walk.statement) for walk in walks)

    def _follow(self, walk: Walk) -> Walk | None:
        """Continue a random walk along citations, and queue each new statement on it for audit.

        Returns None when the walk ends, or its position if cited statements are missing.
        """
        while walk.statement.round:
            cited = self._citations(walk.statement)
            if cited is None:
                return walk
            if walk.statement.id not in self._seen:
                self._seen.add(walk.statement.id)
                self._steps.append((walk.statement, cited))
            if walk.last:
                return None
            walk = self._next(walk.statement, walk.number)
        return None

    def _next(self, statement: Statement, number: int) -> Walk:
        """Take one step of a random walk: pick one of the statements that `statement` cites.

        The pick depends only on a hash of those citations and the seed `number`, so all agents make
        the same one. Returns the walk's new position.
        """
        cited = self._citations(statement)
        assert cited is not None
        data = hashlib.sha256(statement.cites + bytes([number])).digest()
        place = int.from_bytes(data[:4]) % len(cited)
        return Walk(cited[place], data[4] % self._spot, data[5] % 2 == 1)

    def _citations(self, statement: Statement) -> list[Statement] | None:
        """Return the statements that `statement` cites.

        Returns None if one is missing, or if they do not match the digest in `statement`.
        """
        known = self._cited.get(statement.id)
        if known is None:
            known = self._history.cited(statement)
            if known is None or digest(citation.id for citation in known) != statement.cites:
                return None
            self._cited[statement.id] = known
        return known
