"""Model selection: in doubt, the hypotheses of a search compete with the gossip's frames.

Invented links close their own triangles, so colluders can outvote true links or twist the whole
mesh slightly. The search of `tmesh.fusion.sheaf` joins agents one by one, and fails in other ways.
Like RANSAC on spanning trees (Govindu, 2006), it restarts at random. But a hypothesis is scored by
the agents that it blames, before its outliers count.
"""

import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.estimate import FrameEstimate
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.holonomy import Compose, weigh_cycles
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import attempt_poses, share_trust
from tmesh.support.compiled import compiled_when_hot

#: Refines rough frames (4, n) along their inliers (m,).
Refinement = Callable[[FloatArray, BoolArray], FrameEstimate]


class HypothesisScore(NamedTuple):
    """How badly frames explain the links. The fields are compared in order, and lower is better."""

    is_misfit: bool
    blamed: int
    pruned: int


class ModelSelection(NamedTuple):
    """The frames that won, and the other hypotheses."""

    winner: FrameEstimate
    #: For the gossip and each attempt of the search, the links (m,) that it keeps. It is empty if
    #: the gossip raised no doubt.
    hypotheses: list[BoolArray]
    is_gossip: bool  #: whether the gossip's frames won


class HypothesisScorer(NamedTuple):
    """Compares frames by the links that they keep."""

    links: Links
    authors: BoolArray  #: (2, m): the ends that a pruned link blames
    noise: float  #: the mean squared error of a true link, in rad²
    faults: int

    def select_hypothesis(
        self,
        own: FrameEstimate,
        refine: Refinement,
        compose: Compose | None,
        votes: FloatArray | None = None,
    ) -> ModelSelection:
        """Search for better frames than the gossip's `own`, if those prune links or fit badly.

        A cut through a wide mesh can blame fewer agents than the liars are. Its links' `votes` (m,)
        therefore bar each hypothesis that prunes far more of them than well-fitting frames do.
        """
        links = self.links
        is_misfit = self.is_misfit(own)
        if own.kept.all() and not is_misfit:
            return ModelSelection(own, [], is_gossip=True)
        trust = weigh_cycles(links, share_trust(links, np.ones(len(links))), compose)
        trust[~self.authors.all(axis=0)] *= THRESHOLDS.one_sided_weight
        attempts = list(attempt_poses(links, [trust]))
        fits = [links.mark_explained(poses, along_cycles=True) for poses in attempts]
        if votes is not None and not is_misfit:
            max_votes = THRESHOLDS.max_pruned_vote_ratio * motions.sum_all(votes[~own.kept])
            admitted = [
                n for n, fit in enumerate(fits) if motions.sum_all(votes[~fit]) <= max_votes
            ]
            if not admitted:
                return ModelSelection(own, [own.kept], is_gossip=True)
            attempts = [attempts[n] for n in admitted]
            fits = [fits[n] for n in admitted]
        best = min(range(len(fits)), key=lambda n: self.rank_links(fits[n]))
        winner = own
        if is_misfit or self.rank_links(fits[best]) < self.rank_links(own.kept):
            winner = min(own, refine(attempts[best].rotations, fits[best]), key=self.score_frames)
        # On the winner's pruned links, a hypothesis gets no allowance for long cycles' noise.
        exact = (
            winner.kept | (links.measure_residuals(poses.rotations) <= links.limit)
            for poses in attempts
        )
        hypotheses = [own.kept, *(fit & mask for fit, mask in zip(fits, exact, strict=True))]
        return ModelSelection(winner, hypotheses, winner is own)

    def score_frames(self, estimate: FrameEstimate) -> HypothesisScore:
        """Return the score by which an estimate is ranked."""
        return HypothesisScore(self.is_misfit(estimate), *self.rank_links(estimate.kept))

    def is_misfit(self, estimate: FrameEstimate) -> bool:
        """Tell whether the kept links fail a χ² test, by three standard deviations."""
        residuals = estimate.residuals[estimate.kept]
        # Any rotations fit a tree, so only the links beyond one are degrees of freedom.
        tree = self.links.adjacency.span_forest(estimate.kept).parents >= 0
        cycles = max(len(residuals) - int(np.count_nonzero(tree)), 1)
        allowed = self.noise * (THRESHOLDS.max_chi_square_ratio * cycles + math.sqrt(6 * cycles))
        return bool(motions.sum_all(residuals) > allowed)

    def rank_links(self, kept: BoolArray) -> tuple[int, int]:
        """Count the authors of pruned links up to f + 1, and those links; lower is better.

        Agents count first, because colluders can invent links but not agents.
        """
        is_blamed = np.zeros(self.links.agents, np.bool_)
        pruned = _blame_authors(to_plain(self.links.ends), to_plain(self.authors), kept, is_blamed)
        return min(int(np.count_nonzero(is_blamed)), self.faults + 1), pruned

    def find_doubts(self, selection: ModelSelection) -> tuple[BoolArray, bool]:
        """Mark the agents (n,) that an equal hypothesis moves; tell if the whole is ambiguous.

        A hypothesis moves some groups of agents against the largest. It is equal for a group if it
        keeps as many of the group's links to others. It makes the whole ambiguous if it moves over
        f agents and blames at most f, however many links the liars have invented against it.
        """
        links = self.links
        kept = selection.winner.kept
        f = self.faults
        doubtful = np.zeros(links.agents, np.bool_)
        is_ambiguous = False
        if not selection.hypotheses:
            return doubtful, is_ambiguous
        fewest, _ = self.rank_links(kept)
        distinct = {other.tobytes(): other for other in selection.hypotheses}
        for other in distinct.values():
            if not np.count_nonzero(other & ~kept):
                continue  # no group gains a link
            blamed, _ = self.rank_links(other)
            if blamed > max(fewest, min(THRESHOLDS.max_blame_ratio * fewest, f)):
                continue
            forest = links.adjacency.span_forest(kept & other)
            groups = forest.roots[links.ends]
            is_moved = ~forest.mark_largest_part()
            is_between = groups[0] != groups[1]
            gained = sum_weights(groups, is_between & other & ~kept, links.agents)
            lost = sum_weights(groups, is_between & kept & ~other, links.agents)
            is_moved &= gained[forest.roots] > 0
            doubtful |= is_moved & (gained >= lost)[forest.roots]
            is_ambiguous |= blamed <= f < int(np.count_nonzero(is_moved))
        return doubtful, is_ambiguous


@compiled_when_hot
def _blame_authors(ends: IntArray, authors: BoolArray, kept: BoolArray, blamed: BoolArray) -> int:
    """Mark the authors of pruned links as `blamed` (n,), and count those links."""
    pruned = 0
    for link in range(len(kept)):
        if not kept[link]:
            pruned += 1
            for side in range(2):
                blamed[ends[side, link]] |= authors[side, link]
    return pruned
