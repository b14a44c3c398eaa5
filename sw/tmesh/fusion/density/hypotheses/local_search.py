"""Local search: moves groups of agents where the gluing has followed a false link.

Any hypothesis for a whole wide mesh errs somewhere, so each decision here is local. The moves are
iterated conditional modes (Besag, 1986), on the hyperedges of all levels.
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.cycles.consistency import LinkWeights
from tmesh.fusion.density.gluing.hyperedges import form_hyperedges
from tmesh.fusion.density.gluing.modes import find_modes
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.graphs.walks import Adjacency
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.joining import join_groups
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import hash_numbers


class _Moves(NamedTuple):
    """The best move of each of the g hyperedges of one level."""

    groups: IntArray  #: (n,): each agent's hyperedge
    corrections: FloatArray  #: (4, g)
    #: (g,): the votes of the move's inliers, divided by those of the kept links that it would cut.
    #: It is 0 unless two links agree on the move.
    gains: FloatArray
    inlier_ends: IntArray  #: (2, k): the agents at the ends of all moves' inliers


class LocalSearch:
    """Repairs the frames of a wide mesh, and finds those in doubt. It cuts no `trusted` link."""

    def __init__(
        self,
        links: Links,
        weights: LinkWeights,
        noise: float,
        trusted: BoolArray,
        core: FusionCore,
    ) -> None:
        self._links = links
        self._weights = weights
        self._core = core
        self._trusted = trusted
        self._radius = min(links.limit, THRESHOLDS.max_inlier_noise_ratio * noise)

    def rejoin_blocks(self, frames: FloatArray) -> FloatArray:
        """Search for cycles through the pruned links, at the cost of links that lie on none.

        The *blocks* are the 2-edge-connected components of the kept links, and stay rigid. The
        search runs only between them, so its work grows with the doubt, and not with the mesh.
        """
        links = self._links
        kept = links.measure_residuals(frames) <= links.limit
        if kept.all():
            return frames
        trust = np.sqrt(np.sqrt(self._weights.trust))
        budget = len(links) // 2 + THRESHOLDS.extra_search_links
        last_gain = 0
        # From the first restart on, the agents of `links` are blocks.
        blocks = np.arange(links.agents)
        block_frames = frames
        for restart in range(THRESHOLDS.max_restarts):
            is_rigid = label_cycles(links, kept) > 0
            if not restart:
                is_rigid |= self._trusted & kept
            roots = links.adjacency.span_forest(is_rigid).roots
            is_root = roots == np.arange(links.agents)
            if restart < 2 or not is_root.all():  # the first search also joins separate parts
                if restart:
                    frames = np.array(motions.multiply(block_frames.take(blocks, axis=1), frames))
                is_across = roots[links.ends[0]] != roots[links.ends[1]]
                if kept[is_across].all():
                    break
                merged = (np.cumsum(is_root) - 1)[roots]
                across = links.select(is_across)
                rotations = across.find_residuals(block_frames)
                links = links.relink(int(is_root.sum()), merged[across.ends], rotations)
                blocks = merged[blocks]
                trust = trust[is_across]
                last_gain = restart
            elif restart - last_gain == THRESHOLDS.max_idle_restarts:
                break
            budget -= len(links)
            if budget < 0:
                break
            chances = 1 + hash_numbers(np.arange(len(links)) + (restart << 32)) / 2.0**64
            block_frames = join_groups(links, chances * trust).rotations
            kept = links.measure_residuals(block_frames) <= self._radius / 2
        return frames

    def move_outvoted(self, frames: FloatArray) -> FloatArray:
        """Turn each hyperedge whose pruned links agree, and have more votes than its kept ones."""
        frames = frames.copy()
        for _ in range(THRESHOLDS.max_move_rounds):
            moved = np.zeros(self._links.agents, np.bool_)
            kept = self._links.measure_residuals(frames) <= self._links.limit
            levels = self._list_moves(frames, kept, 1, self._weights.votes)
            for groups, corrections, gains, ends in levels:
                # A move changes the votes of its neighbours, so the weaker of two moves waits.
                first, second = groups[ends]
                gains[groups[ends[:, moved[ends].any(axis=0)]]] = 0
                gains[np.where(gains[first] < gains[second], first, second)] = 0
                if len(agents := np.flatnonzero((gains > 1)[groups] & ~moved)):
                    frames[:, agents] = motions.multiply(
                        corrections[:, groups[agents]], frames[:, agents]
                    )
                    moved[agents] = True
            if not moved.any():
                break
        return frames

    def mark_disputed(self, frames: FloatArray, blamed: BoolArray) -> BoolArray:
        """Mark the links (m,) around each hyperedge that has nearly the votes for a gross move.

        The review has counted each `blamed` agent (n,) once, so its many links cannot outvote a
        large group here.
        """
        links = self._links
        kept = links.measure_residuals(frames) <= THRESHOLDS.gross_residual * links.limit
        votes = self._weights.votes
        if not blamed.any():
            return self._dispute_groups(frames, kept, votes, 1, links.agents)
        disputed = self._dispute_groups(frames, kept, votes, 1, THRESHOLDS.min_group - 1)
        charges = np.maximum(*(sum_weights(links.ends, ~kept, links.agents) * blamed)[links.ends])
        shares = THRESHOLDS.max_blamed_votes / charges.clip(THRESHOLDS.max_blamed_votes)
        votes = votes * np.where(kept, 1, shares)
        return disputed | self._dispute_groups(
            frames, kept, votes, THRESHOLDS.min_group, links.agents
        )

    def _dispute_groups(
        self, frames: FloatArray, kept: BoolArray, votes: FloatArray, min_size: int, max_size: int
    ) -> BoolArray:
        """Do the work of `mark_disputed` for the hyperedges of some sizes."""
        disputed = np.zeros_like(kept)
        for groups, _, gains, _ in self._list_moves(
            frames, kept, THRESHOLDS.doubt_vote_ratio, votes
        ):
            sizes = np.bincount(groups)
            is_doubtful = (
                (gains >= THRESHOLDS.doubt_vote_ratio) & (sizes >= min_size) & (sizes <= max_size)
            )
            if is_doubtful.any():
                disputed |= self._links.mark_cut(np.where(is_doubtful[groups], groups, -1))
        return disputed

    def _list_moves(
        self, frames: FloatArray, kept: BoolArray, min_gain: float, votes: FloatArray
    ) -> Iterator[_Moves]:
        """Yield the moves of single agents, and then of each level's hyperedges of `kept` links.

        A hyperedge gets a move only if its other links have enough `votes` (m,) for `min_gain`.
        """
        links = self._links
        if kept.all():
            return
        pruned = links.select(~kept)
        pruned_votes = votes[~kept]
        residuals = pruned.find_residuals(frames)

        # These describe the kept links of the present level.
        total = links.agents
        groups = np.arange(total)
        ends = links.ends.compress(kept, 1)
        trust = self._weights.trust[kept]
        votes = np.where(self._trusted, np.inf, votes)[kept]
        while len(across := np.flatnonzero(np.not_equal(*groups[pruned.ends]))):
            sides = groups[pruned.ends.take(across, axis=1)]
            held = sum_weights(ends, votes, total) + 1e-300
            may_move = sum_weights(sides, pruned_votes[across], total) >= min_gain * held
            may_move &= 2 * np.bincount(groups) <= links.agents
            if may_move.any():
                side, column = np.nonzero(may_move[sides])
                rows = across[column]
                candidates = residuals.take(rows, axis=1)
                candidates[0] *= 2 * side - 1  # a first end needs the inverse
                movers = (np.cumsum(may_move) - 1)[sides[side, column]]
                modes = find_modes(movers, candidates, pruned_votes[rows], self._radius, self._core)
                corrections = np.zeros((4, total))
                corrections[:, may_move] = modes.rotations
                support = np.zeros(total)
                support[may_move] = modes.support * (np.bincount(movers[modes.inliers]) > 1)
                inlier_ends = pruned.ends.take(rows[modes.inliers], axis=1)
                yield _Moves(groups, corrections, support / held, inlier_ends)
            if not len(trust):
                return
            above = form_hyperedges(ends, Adjacency.from_ends(total, ends), trust)
            total = above.total
            groups = above.groups[groups]
            ends = above.ends
            trust = above.coarsen_weights(trust)
            votes = above.coarsen_weights(votes)
