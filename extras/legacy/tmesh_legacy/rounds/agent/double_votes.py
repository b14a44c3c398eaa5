"""Finds authors that vote for two outcomes at once."""

from collections.abc import Iterator

from tmesh.consensus.finality import Act, Vote
from tmesh.consensus.finality.rules import HORIZON
from tmesh.consensus.wire import KeySet
from tmesh_legacy.rounds.decision import Decision
from tmesh_legacy.rounds.voter import SignedVotes


class DoubleVotes:
    """Detects double votes, by keeping each author's first attestation and commit per epoch."""

    def __init__(self, decision: Decision, keys: KeySet) -> None:
        self._decision, self._keys = decision, keys
        self._first: dict[tuple[Act, int], dict[int, tuple[Vote, bytes]]] = {}

    def found(self, votes: SignedVotes, epoch: int) -> Iterator[SignedVotes]:
        """Record votes, and yield each pair of contradicting votes by one author.

        Votes more than `HORIZON` epochs from `epoch`, the agent's current one, are ignored.
        """
        for vote, signed in votes.items():
            act, at, _ = vote
            if act == Act.ENTER or abs(at - epoch) > HORIZON:
                continue
            first = self._first.setdefault((act, at), {})
            new = {a: raw for a, raw in signed.items() if a not in first or first[a][0] != vote}
            for author, signature in self._decision.holding(self._keys, vote, new).items():
                known, earlier = first.setdefault(author, (vote, signature))
                if known != vote:
                    yield {known: {author: earlier}, vote: {author: signature}}

    def trim(self, epoch: int) -> None:
        """Forget the votes that are more than `HORIZON` epochs from `epoch`."""
        far = [key for key in self._first if abs(key[1] - epoch) > HORIZON]
        for key in far:
            del self._first[key]
