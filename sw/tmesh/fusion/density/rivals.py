"""Rivals: in doubt, the frames of a search compete with those of the gossip.

Invented links close their own triangles, so colluders can outvote true links or twist the whole
mesh slightly. The search of `tmesh.fusion.sheaf` joins agents one by one, and fails in other ways.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.interference import Candidate
from tmesh.fusion.density.triangles import ONE_SIDED
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.holonomy import weigh_cycles
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import attempt_poses, share_trust

#: Kept links are *strained* if their squared misses exceed the noise by this factor, and by three
#: deviations of chance. Invented links have no noise, so the triangles can understate it.
MAX_STRAIN = 1.3

#: A rival raises doubt if it blames up to so many times the agents that the winner blames.
MAX_BLAME = 1.5

#: In a wide mesh, a rival may prune so many times the votes that the gossip prunes.
MAX_VOTES = 4

#: Polishes rough frames (4, n) along the links (m,) that are near them.
Polish = Callable[[FloatArray, BoolArray], Candidate]


class JuryScore(NamedTuple):
    """How badly frames explain the links. The fields are compared in order, and lower is better."""

    is_strained: bool
    blamed: int
    pruned: int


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
    authors: BoolArray  #: (2, m): the ends that a pruned link blames
    noise: float  #: the mean squared error of a true link, in rad²
    faults: int

    def hold_contest(
        self, own: Candidate, polish: Polish, core: CountingCore, votes: FloatArray | None = None
    ) -> Contest:
        """Let rivals challenge the gossip's `own` frames, if those prune or strain links.

        A cut through a wide mesh can blame fewer agents than the liars are. Its links' `votes` (m,)
        therefore bar each rival that prunes far more of them than unstrained frames do.
        """
        links, is_strained = self.links, self.is_strained(own)
        if own.kept.all() and not is_strained:
            return Contest(own, [], is_gossip=True)
        trust = weigh_cycles(links, share_trust(links, np.ones(len(links))), core.compose)
        trust[~self.authors.all(axis=0)] *= ONE_SIDED
        attempts = list(attempt_poses(links, [trust]))
        fits = [links.mark_explained(poses, along_cycles=True) for poses in attempts]
        if votes is not None and not is_strained:
            most = MAX_VOTES * motions.sum_all(votes[~own.kept])
            admitted = [n for n, fit in enumerate(fits) if motions.sum_all(votes[~fit]) <= most]
            if not admitted:
                return Contest(own, [own.kept], is_gossip=True)
            attempts, fits = [attempts[n] for n in admitted], [fits[n] for n in admitted]
        best, winner = min(range(len(fits)), key=lambda n: self.rank_links(fits[n])), own
        if is_strained or self.rank_links(fits[best]) < self.rank_links(own.kept):
            winner = min(own, polish(attempts[best].rotations, fits[best]), key=self.score_frames)
        # Against the winner's pruned links, a rival has no allowance for the noise of long cycles.
        exact = (
            winner.kept | (links.measure_misses(poses.rotations) <= links.limit)
            for poses in attempts
        )
        entrants = [own.kept, *(fit & mask for fit, mask in zip(fits, exact, strict=True))]
        return Contest(winner, entrants, winner is own)

    def score_frames(self, candidate: Candidate) -> JuryScore:
        """Return the score by which the jury ranks a candidate."""
        return JuryScore(self.is_strained(candidate), *self.rank_links(candidate.kept))

    def is_strained(self, candidate: Candidate) -> bool:
        """Tell whether the kept links miss by more than their noise explains."""
        misses = candidate.misses[candidate.kept]
        # Any rotations fit a tree, so only the links beyond one have room to miss.
        tree = self.links.adjacency.span_forest(candidate.kept).parents >= 0
        cycles = max(len(misses) - int(tree.sum()), 1)
        allowed = self.noise * (MAX_STRAIN * cycles + np.sqrt(6 * cycles))
        return bool(motions.sum_all(misses) > allowed)

    def rank_links(self, kept: BoolArray) -> tuple[int, int]:
        """Count the authors of pruned links up to f + 1, and those links; lower is better.

        Agents count first, because colluders can invent links but not agents.
        """
        blamed = np.count_nonzero(np.bincount(self.links.ends[self.authors & ~kept]))
        return min(int(blamed), self.faults + 1), int(np.count_nonzero(~kept))

    def weigh_rivals(self, contest: Contest) -> tuple[BoolArray, bool]:
        """Mark the agents (n,) that an equal rival would move, and tell if the whole is ambiguous.

        A rival moves some groups of agents against the largest. It is equal for a group if it keeps
        as many of the group's links to others. It makes the whole ambiguous if it moves over f
        agents and blames at most f, however many links the liars have invented against it.
        """
        links, kept, f = self.links, contest.winner.kept, self.faults
        doubtful, is_ambiguous = np.zeros(links.agents, np.bool_), False
        least, _ = self.rank_links(kept)
        for other in contest.entrants:
            blamed, _ = self.rank_links(other)
            if blamed > max(least, min(MAX_BLAME * least, f)):
                continue
            forest = links.adjacency.span_forest(kept & other)
            groups, is_moved = forest.roots[links.ends], ~forest.mark_largest_part()
            gained, lost = (
                np.bincount(groups[:, only & (groups[0] != groups[1])].ravel(), None, links.agents)
                for only in (other & ~kept, kept & ~other)
            )
            is_moved &= gained[forest.roots] > 0
            doubtful |= is_moved & (gained >= lost)[forest.roots]
            is_ambiguous |= blamed <= f < int(is_moved.sum())
        return doubtful, is_ambiguous
