"""Spot checks of earlier updates, by random walks along citations, at level `sampled`.

Byzantine agents could show false statements to each other only, and cite them in statements whose
last step holds. So an agent follows random walks back from each statement that it hears, and checks
each step on them. The walks follow from the statement's digest, which its author cannot foresee.
Its author took the same walks before it made the statement, so it can show everything on them. An
author that does not is silent to the agents that ask.
"""

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from tmesh.agent.history import History
from tmesh.agent.statement import Statement, digest


class Walk(NamedTuple):
    """A random walk along citations, paused at `statement`.

    `number` picks the next citation, unless `last` ends the walk here.
    """

    statement: Statement
    number: int
    last: bool


class Spots:
    """Runs `spot` random walks back from each unchecked statement, to find updates to audit."""

    def __init__(self, history: History, spot: int) -> None:
        self._history, self._spot = history, spot
        self._steps: list[tuple[Statement, list[Statement]]] = []
        self._walks: dict[bytes, tuple[Statement, list[Walk]]] = {}
        self._cited: dict[bytes, list[Statement]] = {}
        self._seen = set[bytes]()

    def begun(self, statement: Statement) -> bool:
        """Tell whether a statement has unfinished walks. If so, its own update was found right."""
        return statement.id in self._walks

    def passed(self, statement: Statement) -> bool:
        """Start or continue the walks from a statement whose update is right. Tell if all ended."""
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
        """Return and clear the statements that the walks newly visited, each with its citations."""
        steps, self._steps = self._steps, []
        return steps

    def waiting(self) -> list[Statement]:
        """Return the statements whose walks have not ended."""
        return [statement for statement, _ in self._walks.values()]

    def missing(self) -> Iterator[tuple[int, Statement]]:
        """Yield, for each paused walk, the agent to ask and the statement that lacks citations."""
        for statement, walks in self._walks.values():
            yield from ((statement.author, walk.statement) for walk in walks)

    def _follow(self, walk: Walk) -> Walk | None:
        """Follow a walk. Return None at its end, or the paused walk if citations are missing."""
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
        """Step to the citation that SHA-256(digest of the citations ‖ number) picks."""
        cited = self._citations(statement)
        assert cited is not None
        data = hashlib.sha256(statement.cites + bytes([number])).digest()
        place = int.from_bytes(data[:4]) % len(cited)
        return Walk(cited[place], data[4] % self._spot, data[5] % 2 == 1)

    def _citations(self, statement: Statement) -> list[Statement] | None:
        """Return the citations of a statement after round 0; None if any is missing or wrong."""
        known = self._cited.get(statement.id)
        if known is None:
            known = self._history.cited(statement)
            if known is None or digest(citation.id for citation in known) != statement.cites:
                return None
            self._cited[statement.id] = known
        return known
