"""Byzantine agents that lie when they vote."""

import dataclasses

from tmesh.consensus.finality import Act, Vote
from tmesh_legacy.rounds.adversaries.byzantine import Rewriting
from tmesh_legacy.rounds.agent.message import Bundle


class DoubleSpend(Rewriting):
    """A Byzantine agent that sends votes for different outcomes to two halves of its neighbours."""

    name = "double-spend"

    def rewrite(self, bundle: Bundle, to: int) -> Bundle:
        if to % 2:
            return bundle
        decision = self.deliberations[bundle.decision].decision
        votes: dict[Vote, dict[int, bytes]] = {}
        for vote, signed in bundle.votes.items():
            for author, signature in signed.items():
                if author == self.me and vote.act != Act.ENTER:
                    other = vote._replace(outcome=(vote.outcome + 1) % len(decision.labels))
                    votes.setdefault(other, {})[author] = decision.sign(self._context.signer, other)
                else:
                    votes.setdefault(vote, {})[author] = signature
        return dataclasses.replace(bundle, votes=votes)


class Abstain(Rewriting):
    """A Byzantine agent that makes its statements, but neither sends nor forwards any vote."""

    name = "abstain"

    def rewrite(self, bundle: Bundle, to: int) -> Bundle:
        return dataclasses.replace(bundle, votes={})
