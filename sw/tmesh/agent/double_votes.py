"""Finds authors that vote for two outcomes at once."""

from collections.abc import Iterator

from tmesh.finality import Act, Decision, Signed, Vote
from tmesh.finality.rules import HORIZON
from tmesh.wire import KeySet


class DoubleVotes:
    """The first attestation and commit of each author in each epoch near an agent's own."""

    def __init__(self, decision: Decision, keys: KeySet) -> None:
        self._decision, self._keys = decision, keys
        self._first: dict[tuple[Act, int], dict[int, tuple[Vote, bytes]]] = {}

    def found(self, votes: Signed, epoch: int) -> Iterator[Signed]:
        """Keep votes. Yields each that contradicts an earlier one of its author, with that one.
        epoch: the agent's own."""
        for vote, signed in votes.items():
            act, at, _ = vote
            if act == Act.ENTER or abs(at - epoch) > HORIZON:
                continue
            first = self._first.setdefault((act, at), {})
            new = {a: one for a, one in signed.items() if a not in first or first[a][0] != vote}
            for author, signature in self._decision.holding(self._keys, vote, new).items():
                known, earlier = first.setdefault(author, (vote, signature))
                if known != vote:
                    yield {known: {author: earlier}, vote: {author: signature}}

    def trim(self, epoch: int) -> None:
        """Forget what is far from an epoch."""
        far = [key for key in self._first if abs(key[1] - epoch) > HORIZON]
        for key in far:
            del self._first[key]
