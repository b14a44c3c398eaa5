"""Rivals in a wide mesh. Any search errs somewhere in such a mesh, so each contest is local."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.hyperedges import form_hyperedges
from tmesh.fusion.density.polls import hold_polls
from tmesh.fusion.density.standing import Credit
from tmesh.fusion.density.weights import sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.doubt import label_cycles
from tmesh.fusion.sheaf.joining import join_groups
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.search import hash_numbers
from tmesh.fusion.sheaf.walks import Adjacency

#: The search ends after so many attempts in a row that close no cycle, or after so many in all.
PATIENCE, MAX_ATTEMPTS = 3, 32

#: All attempts together search half as many links as the mesh has, and so many more.
_FREE_LINKS = 1 << 17

#: Outvoted hyperedges move in at most so many rounds.
MAX_ROUNDS = 8

#: A rival raises doubt from this share of the votes that hold a hyperedge in place.
DOUBT = 0.5

#: Links that agree by chance must seldom win. If the noise is far below the tolerance, they must
#: therefore agree within this multiple of its square.
NOISES = 128


class _Challenge(NamedTuple):
    """The best rival of each of the g hyperedges of one level."""

    groups: IntArray  #: (n,): each agent's hyperedge
    turns: FloatArray  #: (4, g): how the rival would turn it
    leads: FloatArray  #: (g,): the rival's votes, divided by those of the kept links
    counts: IntArray  #: (g,): the rival's links
    backers: IntArray  #: (2, k): the agents at the ends of all rivals' links


class Mender:
    """Repairs frames where the gluing has followed a false link, and finds those in doubt."""

    def __init__(self, links: Links, credit: Credit, noise: float, core: CountingCore) -> None:
        self._links, self._credit, self._core = links, credit, core
        self._limit = min(links.limit, NOISES * noise)

    def rejoin_blocks(self, frames: FloatArray) -> FloatArray:
        """Search for cycles through the pruned links, at the cost of links that lie on none.

        Cycles of kept links make *blocks* of agents rigid. The search runs only between the blocks,
        so its work grows with the doubt, and not with the mesh.
        """
        links, trust = self._links, np.sqrt(np.sqrt(self._credit.trust))
        kept, blocks = links.measure_misses(frames) <= links.limit, np.arange(links.agents)
        if kept.all():
            return frames
        # From the first attempt on, the agents of `links` are blocks, and `turns` moves those.
        turns, last_gain, budget = frames, 0, len(links) // 2 + _FREE_LINKS
        for attempt in range(MAX_ATTEMPTS):
            roots = links.adjacency.span_forest(label_cycles(links, kept) > 0).roots
            is_root = roots == np.arange(links.agents)
            if attempt < 2 or not is_root.all():  # the first search also joins loose parts
                if attempt:
                    frames = np.array(motions.multiply(turns.take(blocks, axis=1), frames))
                is_across = roots[links.ends[0]] != roots[links.ends[1]]
                if kept[is_across].all():
                    break
                merged, across = (np.cumsum(is_root) - 1)[roots], links.select(is_across)
                blocks, trust, last_gain = merged[blocks], trust[is_across], attempt
                links = links.relink(
                    int(is_root.sum()), merged[across.ends], across.find_misses(turns)
                )
            elif attempt - last_gain == PATIENCE:
                break
            if (budget := budget - len(links)) < 0:
                break
            chances = 1 + hash_numbers(np.arange(len(links)) + (attempt << 32)) / 2.0**64
            turns = join_groups(links, chances * trust).rotations
            kept = links.measure_misses(turns) <= self._limit / 2
        return frames

    def move_outvoted(self, frames: FloatArray) -> FloatArray:
        """Turn each hyperedge whose pruned links agree, and have more votes than its kept ones."""
        frames = frames.copy()
        for _ in range(MAX_ROUNDS):
            moved = np.zeros(self._links.agents, np.bool_)
            for groups, turns, leads, counts, backers in self._challenge_levels(frames, 1, 1):
                # A move changes the votes of its neighbours, so the weaker of two rivals waits.
                gains, (first, second) = leads * (counts > 1), groups[backers]
                gains[groups[backers[:, moved[backers].any(axis=0)]]] = 0
                gains[np.where(gains[first] < gains[second], first, second)] = 0
                if len(agents := np.flatnonzero((gains > 1)[groups] & ~moved)):
                    frames[:, agents] = motions.multiply(
                        turns[:, groups[agents]], frames[:, agents]
                    )
                    moved[agents] = True
            if not moved.any():
                break
        return frames

    def mark_doubtful(self, frames: FloatArray) -> BoolArray:
        """Mark the agents (n,) that a nearly equal rival would turn by over two tolerances."""
        doubtful = np.zeros(self._links.agents, np.bool_)
        for groups, _, leads, counts, _ in self._challenge_levels(frames, 2, DOUBT):
            doubtful |= ((leads >= DOUBT) & (counts > 1))[groups]
        return doubtful

    def _challenge_levels(
        self, frames: FloatArray, tolerances: int, lead: float
    ) -> Iterator[_Challenge]:
        """Form hyperedges along the links that miss by at most so many `tolerances`.

        Each is polled if its other links have enough votes for such a `lead`.
        """
        links, credit = self._links, self._credit
        kept = links.measure_misses(frames) <= tolerances * tolerances * links.limit
        if kept.all():
            return
        pruned, against = links.select(~kept), credit.votes[~kept]
        ends, trust, votes = links.ends.compress(kept, 1), credit.trust[kept], credit.votes[kept]
        misses, total, groups = pruned.find_misses(frames), links.agents, np.arange(links.agents)
        while len(across := np.flatnonzero(np.not_equal(*groups[pruned.ends]))):
            sides = groups[pruned.ends.take(across, axis=1)]
            held = sum_weights(ends, votes, total) + 1e-300
            is_polled = sum_weights(sides, against[across], total) >= lead * held
            is_polled &= 2 * np.bincount(groups) <= links.agents
            if is_polled.any():
                side, column = np.nonzero(is_polled[sides])
                voters, polled = across[column], sides[side, column]
                ballots = misses.take(voters, axis=1)
                ballots[0] *= 2 * side - 1  # a first end would turn by the inverse
                numbers = (np.cumsum(is_polled) - 1)[polled]
                polls = hold_polls(numbers, ballots, against[voters], self._limit, self._core)
                turns, support = np.zeros((4, total)), np.zeros(total)
                turns[:, is_polled], support[is_polled] = polls.rotations, polls.support
                counts = np.bincount(polled[polls.agrees], minlength=total)
                backers = pruned.ends.take(voters[polls.agrees], axis=1)
                yield _Challenge(groups, turns, support / held, counts, backers)
            if not len(trust):
                return
            above = form_hyperedges(ends, Adjacency.from_ends(total, ends), trust)
            ends, total, groups = above.ends, above.total, above.groups[groups]
            trust, votes = above.sum_bundles(trust), above.sum_bundles(votes)
