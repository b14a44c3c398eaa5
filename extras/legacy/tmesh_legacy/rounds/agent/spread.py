"""Queues of an agent's outgoing statements and votes, one for each neighbour that it sends to."""

from collections.abc import Iterable

from tmesh.consensus.finality import Vote
from tmesh_legacy.rounds.agent.draw import Draw
from tmesh_legacy.rounds.agent.statement import Statement
from tmesh_legacy.rounds.voter import SignedVotes


class Spread:
    """Queues an agent's outgoing statements and votes, with one queue for each neighbour.

    `draw` lists the mesh links that are currently in use. Each author's messages follow a broadcast
    tree over these links, so without losses every agent gets each message once. Unlike the epidemic
    broadcast trees of Leitão, Pereira and Rodrigues (2007), a broken tree is not repaired. Agents
    instead request the statements that they miss.
    """

    def __init__(self, me: int, draw: Draw) -> None:
        self._me, self._draw, self._members = me, draw, draw.members
        self.neighbours = draw.lists[me]
        self._authors = dict(zip(self.neighbours, draw.children[me], strict=True))
        self._statements: dict[int, list[Statement]] = {}
        self._votes: dict[int, dict[Vote, dict[int, bytes]]] = {}
        self._trees: dict[int, list[int]] = {}

    def add(self, statement: Statement) -> None:
        """Queue a statement for this agent's children in the broadcast tree of its author."""
        for other in self._below(statement.author):
            self._statements.setdefault(other, []).append(statement)

    def add_own(self, statement: Statement, cited: Iterable[Statement]) -> None:
        """Queue this agent's new statement for all neighbours in the current draw of links.

        This serves the audit level `sampled`, at which the neighbours audit the statement. For that
        they need its inputs, `cited`. Each neighbour therefore also gets the inputs whose authors
        it does not hear directly.
        """
        citations = list(cited)
        for other in self.neighbours:
            hears = self._draw.neighbours[other] | 1 << other
            queue = self._statements.setdefault(other, [])
            queue += [citation for citation in citations if not hears >> citation.author & 1]
            queue.append(statement)

    def add_votes(self, votes: SignedVotes) -> None:
        """Queue each vote for this agent's children in the broadcast tree rooted at its voter."""
        for vote, signed in votes.items():
            for author, signature in signed.items():
                for other in self._below(author):
                    queue = self._votes.setdefault(other, {})
                    queue.setdefault(vote, {})[author] = signature

    def take(self) -> list[tuple[int, list[Statement], SignedVotes]]:
        """Return (neighbour, statements, votes) for each queue, and empty the queues."""
        statements, self._statements = self._statements, {}
        votes, self._votes = self._votes, {}
        return [
            (other, statements.get(other, []), votes.get(other, {}))
            for other in sorted(statements.keys() | votes.keys())
        ]

    def _below(self, author: int) -> list[int]:
        """Return the neighbours to which this agent forwards the messages of `author`.

        These are this agent's children in the broadcast tree rooted at `author`. An excluded author
        has no tree, but its votes still count. For such an author, the result is every neighbour in
        the current draw of links, except the author itself.
        """
        if author not in self._trees:
            tree = self._members >> author & 1
            self._trees[author] = [
                other
                for other, authors in self._authors.items()
                if other != author and (not tree or authors >> author & 1)
            ]
        return self._trees[author]
