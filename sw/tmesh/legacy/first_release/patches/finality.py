"""Restores two old forms: votes as a list of `Signed`, and the `outcomes` argument of `Voter`."""

import operator
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from tmesh.consensus.finality import Decision, Vote
from tmesh.consensus.finality.certificate import FirstDecision
from tmesh.consensus.wire import KeySet, Signer
from tmesh.legacy.first_release.patches.tools import Function, add_method, wrap
from tmesh.legacy.rounds import voter
from tmesh.legacy.rounds.voter import Voter
from tmesh.support.deprecation import warn_deprecated


class Signed(NamedTuple):
    """A vote with its author and signature."""

    author: int
    vote: Vote
    signature: bytes


# Today's `Signed` only annotates a mapping, so the old class can have its name at run time.
vars(voter)["Signed"] = Signed


def _group_by_vote(votes: Mapping[Vote, Any] | Iterable[Signed]) -> Mapping[Vote, Any]:
    if isinstance(votes, Mapping):
        return votes
    warn_deprecated("a list of Signed", "pass {vote: {author: signature}}")
    grouped: dict[Vote, dict[int, bytes]] = {}
    for author, vote, signature in votes:
        grouped.setdefault(vote, {})[author] = signature
    return grouped


@wrap("pack", voter)
def _pack(pack: Function, votes: Any) -> Any:
    return pack(_group_by_vote(votes))


@wrap("hear", Voter)
def _hear(hear: Function, self: Voter, votes: Any = None, *, heard: Any = None) -> Any:
    return hear(self, _group_by_vote(heard if votes is None else votes))


@wrap("__init__", Voter)
def _make_voter(
    make: Function,
    self: Voter,
    decision: Decision,
    keys: KeySet,
    signer: Signer,
    *rest: Any,
    **options: Any,
) -> None:
    """Wrap the constructor of `Voter`, to accept its removed argument `outcomes` with a warning.

    Old callers pass it by keyword, or by position right after `signer`.
    """
    if rest and hasattr(rest[0], "__index__"):
        options["outcomes"], rest = rest[0], rest[1:]
    if "outcomes" in options:
        warn_deprecated("the argument `outcomes` of Voter", "give the Decision its labels")
        if operator.index(options.pop("outcomes")) > len(decision.labels) == 2:
            first = FirstDecision(decision.resource, decision.agents, decision.faults)
            decision = first if first == decision else decision
    make(self, decision, keys, signer, *rest, **options)


@add_method(Decision, "use Decision.holding")
def verify(self: Decision, keys: KeySet, author: int, vote: Vote, signature: bytes) -> bool:
    """Tell whether `author` may vote in this decision, and signed `vote` with `signature`."""
    return author in self.holding(keys, vote, {author: signature})
