"""Rivals: in doubt, the frames of a search compete with those of the gossip.

Invented links close their own triangles, so colluders can outvote true links or twist the whole
mesh slightly. The search of `tmesh.fusion.sheaf` joins agents one by one, and fails in other ways.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray
from tmesh.fusion.core import CountingCore
from tmesh.fusion.density.gossip import QubitGossip
from tmesh.fusion.density.interference import Candidate, prune_links
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.holonomy import weigh_cycles
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import attempt_poses, share_trust

#: Kept links are *strained* if their mean squared miss exceeds the noise by this factor.
MAX_STRAIN = 1.4


class Contest(NamedTuple):
    """The frames that won, and the other opinions."""

    winner: Candidate
    #: For the gossip and each attempt of the search, the links (m,) that it keeps. It is empty if
    #: the gossip raised no doubt.
    entrants: list[BoolArray]
    is_gossip: bool  #: whether the gossip's frames won


class Jury(NamedTuple):
    """Compares frames by the links that they keep."""

    links: Links
    noise: float  #: the mean squared error of a true link, in rad²
    faults: int

    def hold_contest(self, own: Candidate, gossip: QubitGossip, core: CountingCore) -> Contest:
        """Let rivals challenge the gossip's `own` frames, if those prune or strain links."""
        links, is_strained = self.links, gossip.is_cut_short or self.is_strained(own)
        if own.kept.all() and not is_strained:
            return Contest(own, [], is_gossip=True)
        trust = weigh_cycles(links, share_trust(links, np.ones(len(links))), core.compose)
        attempts = list(attempt_poses(links, [trust]))
        fits = [links.mark_explained(poses, along_cycles=True) for poses in attempts]
        best, winner = min(range(len(fits)), key=lambda n: self.rank_links(fits[n])), own
        if is_strained or self.rank_links(fits[best]) < self.rank_links(own.kept):
            rival = prune_links(gossip, links, attempts[best].rotations, fits[best])
            standing = is_strained, self.rank_links(own.kept), gossip.is_cut_short
            if (self.is_strained(rival), self.rank_links(rival.kept), False) < standing:
                winner = rival
        # Against the winner's pruned links, a rival has no allowance for the noise of long cycles.
        exact = (
            winner.kept | (links.measure_misses(poses.rotations) <= links.limit)
            for poses in attempts
        )
        entrants = [own.kept, *(fit & mask for fit, mask in zip(fits, exact, strict=True))]
        return Contest(winner, entrants, winner is own)

    def is_strained(self, candidate: Candidate) -> bool:
        """Tell whether the kept links miss by more than their noise explains."""
        misses = candidate.misses[candidate.kept]
        # Any rotations fit a tree, so only the links beyond one have room to miss.
        cycles = len(misses) - np.count_nonzero(
            self.links.adjacency.span_forest(candidate.kept).parents >= 0
        )
        return bool(motions.sum_all(misses) > MAX_STRAIN * self.noise * max(cycles, 1))

    def rank_links(self, kept: BoolArray) -> tuple[int, int]:
        """Count the agents on pruned links up to f + 1, and the pruned links; lower is better.

        Agents count first, because colluders can invent links but not agents.
        """
        blamed = np.count_nonzero(np.bincount(self.links.ends[:, ~kept].ravel()))
        return min(int(blamed), self.faults + 1), int(np.count_nonzero(~kept))

    def mark_doubtful(self, contest: Contest) -> BoolArray:
        """Mark the agents (n,) that an equal rival would move.

        A rival moves some groups of agents against the largest. For a group, it is equal if it
        blames no more agents, and keeps at least as many of the group's links to others.
        """
        links, kept = self.links, contest.winner.kept
        doubtful, (blamed, _) = np.zeros(links.agents, np.bool_), self.rank_links(kept)
        for other in contest.entrants:
            if self.rank_links(other)[0] <= blamed:
                forest = links.adjacency.span_forest(kept & other)
                groups = forest.roots[links.ends]
                gained, lost = (
                    np.bincount(
                        groups[:, only & (groups[0] != groups[1])].ravel(), minlength=links.agents
                    )
                    for only in (other & ~kept, kept & ~other)
                )
                doubtful |= (gained >= np.maximum(lost, 1))[
                    forest.roots
                ] & ~forest.mark_largest_part()
        return doubtful
