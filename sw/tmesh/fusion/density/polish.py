"""The polish: short gossips on all levels spread the misses evenly, as in a multigrid cycle.

The misses of its links *pull* each agent. It yields a little, and its hyperedge takes the sum of
the remaining pulls. On the way down, each agent adds its hyperedge's turn to its own. That leaves
steps between neighbours, which a short gossip evens out. In a solver's terms, the host takes a
damped Jacobi step on each level, and scales each cycle's turns as conjugate gradients do.
Turns are those of `short_gossip`.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.density.hyperedges import Hyperedges, form_hyperedges
from tmesh.fusion.density.short_gossip import ShortGossip, apply_turns, find_step
from tmesh.fusion.density.weights import share_weights, sum_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import add, dot, get_vector, put_vector, scale, subtract
from tmesh.fusion.sheaf.walks import Adjacency
from tmesh.support.compiled import compiled, inlined

#: An agent yields by this share of its links' mean miss. Its neighbours yield at the same time.
YIELD = 0.7

#: Frames have *settled* if a cycle turns them by less than this share of a link's miss, both as
#: root mean squares. A wide twist hardly shows in the misses themselves.
AT_REST, MAX_CYCLES = 1 / 16, 32

#: A level of over so many links is visited twice, if it is small beside the one below. Among that
#: many hyperedges, a few always overshoot, and would cost the whole mesh further cycles.
REVISITED = 8192

#: Links count as missing by at least this much, about 0.1°.
_LEAST_MISS = 1 / 1024

#: Weights count up to this factor from their median. Rounding would drown lighter ones.
_MAX_CONTRAST = 1e6


class Level(NamedTuple):
    """The n agents and m links of one level."""

    ends: IntArray
    adjacency: Adjacency
    weights: FloatArray  #: (m,): inverse variances
    variances: FloatArray  #: (n,): of each agent against its neighbours; 0 without any
    gossip: ShortGossip
    above: Hyperedges


class Hierarchy:
    """The levels of hyperedges above links with `ends` (2, m) and positive `weights` (m,)."""

    def __init__(
        self, agents: int, ends: IntArray, weights: FloatArray, core: CountingCore
    ) -> None:
        self.levels: list[Level] = []
        while len(weights):
            adjacency = Adjacency.from_ends(agents, ends)
            above = form_hyperedges(ends, adjacency, weights)
            totals = sum_weights(ends, weights, agents)
            gossip = ShortGossip(ends, share_weights(ends, weights, totals), agents, core)
            variances = 1 / np.where(totals > 0, totals, np.inf)
            self.levels.append(Level(ends, adjacency, weights, variances, gossip, above))
            outer = sum_weights(ends, weights * above.mark_across(), agents)
            crowding = outer / np.maximum(totals - outer, 1e-300)
            paths, legs = np.empty(len(weights)), np.zeros(agents)
            _weigh_paths(ends, weights, above.order, above.joins, crowding, legs, paths)
            ends, weights, agents = above.ends, above.sum_bundles(paths), above.total

    def polish_frames(
        self, links: Links, frames: FloatArray, weigh: Callable[[FloatArray], FloatArray]
    ) -> tuple[FloatArray, bool]:
        """Return the frames that fit `links` best, and whether they have settled.

        `weigh` maps the links' squared misses to their weights, which must be near those of the
        hierarchy for most links.
        """
        if not self.levels:
            return frames, True
        last, buffer = np.zeros((3, links.agents)), np.empty((4, len(links)))
        for _ in range(MAX_CYCLES):
            misses = links.find_misses(frames, buffer)[1:]
            weights, pulls = weigh(4 * motions.dot(misses, misses)), np.zeros_like(last)
            spread = _sum_pulls(links.ends, misses, weights, pulls)
            turns = self._follow_pulls(0, pulls)
            moved = _scale_turns(links.ends, weights, pulls, last, turns)
            frames, last = apply_turns(turns, frames), turns
            if moved <= AT_REST * AT_REST * (spread + _LEAST_MISS * _LEAST_MISS):
                return frames, True
        return frames, False

    def estimate_variances(self, ends: IntArray) -> FloatArray:
        """Estimate how well the links fix each pair of agents (2, k) against each other.

        That is the variance of a path that climbs the levels, until it meets a link between the
        two. It is infinite for agents that no path joins.
        """
        ends, sums = ends.copy(), np.zeros(ends.shape[1])
        for level in self.levels:
            arrays = level.adjacency.starts, level.adjacency.neighbours
            _climb_level(*arrays, level.variances, level.above.groups, ends, sums)
        return np.where(ends[0] == ends[1], sums, np.inf)

    def _follow_pulls(self, height: int, pulls: FloatArray) -> FloatArray:
        """Return turns (3, n) that nearly cancel the `pulls` on the agents of one level."""
        level = self.levels[height]
        own = YIELD * level.variances * pulls
        turns = own.copy()
        if height + 1 < len(self.levels):
            groups, remaining = level.above.groups, np.zeros((3, level.above.total))
            _pass_pulls(level.ends, level.weights, groups, pulls, own, remaining)
            is_cheap = REVISITED < level.above.ends.shape[1] < len(level.weights) // 4
            follow = self._follow_twice if is_cheap else self._follow_pulls
            turns += follow(height + 1, remaining).take(groups, axis=1)
        level.gossip.spread_misses(turns)
        return turns + own  # the gossip has also undone the agent's own turn

    def _follow_twice(self, height: int, pulls: FloatArray) -> FloatArray:
        """Follow the pulls, and then those that remain."""
        (ends, _, weights, *_), remaining = self.levels[height], np.zeros_like(pulls)
        first = self._follow_pulls(height, pulls)
        _scale_turns(ends, weights, pulls, np.zeros_like(pulls), first)
        _pass_pulls(ends, weights, np.arange(pulls.shape[1]), pulls, first, remaining)
        second = self._follow_pulls(height, remaining)
        _scale_turns(ends, weights, remaining, first, second)
        return first + second


def weight_frames(
    links: Links, weights: FloatArray, frames: FloatArray, core: CountingCore
) -> tuple[FloatArray, bool]:
    """Polish `frames` along all `links` by their positive `weights`; tell if they have settled."""
    if len(weights):
        median = np.median(weights)
        weights = np.maximum(
            np.minimum(weights, _MAX_CONTRAST * median) / median, 1 / _MAX_CONTRAST
        )
    hierarchy = Hierarchy(links.agents, links.ends, weights, core)
    return hierarchy.polish_frames(links, frames, lambda _: weights)


@compiled
def _weigh_paths(
    ends: IntArray,
    weights: FloatArray,
    order: IntArray,
    joins: IntArray,
    crowding: FloatArray,
    legs: FloatArray,
    out: FloatArray,
) -> None:
    """Write the inverse variance of the path from founder to founder through each link.

    An end with many inner links for each outer one, a low `crowding`, has parallel paths.
    """
    for agent in order:
        link = joins[agent]
        if link >= 0:
            legs[agent] = legs[ends[0, link] + ends[1, link] - agent] + 1 / weights[link]
    for link in range(len(out)):
        i, j, weight = ends[0, link], ends[1, link], weights[link]
        out[link] = weight / (
            1 + min(weight * legs[i], crowding[i]) + min(weight * legs[j], crowding[j])
        )


@inlined
def _pull_ends(pulls: FloatArray, i: int, j: int, pull: motions.Parts) -> None:
    put_vector(pulls, i, subtract(get_vector(pulls, i), pull))
    put_vector(pulls, j, add(get_vector(pulls, j), pull))


@compiled
def _sum_pulls(ends: IntArray, misses: FloatArray, weights: FloatArray, pulls: FloatArray) -> float:
    """Add the weighted misses to the `pulls` of their ends; return their weighted mean square."""
    squares = total = 0.0
    for link in range(len(weights)):
        miss = get_vector(misses, link)
        _pull_ends(pulls, ends[0, link], ends[1, link], scale(miss, weights[link]))
        squares, total = squares + weights[link] * dot(miss, miss), total + weights[link]
    return squares / total if total else 0.0


@compiled
def _pass_pulls(
    ends: IntArray,
    weights: FloatArray,
    groups: IntArray,
    pulls: FloatArray,
    turns: FloatArray,
    out: FloatArray,
) -> None:
    """Sum within each hyperedge the pulls that remain after the `turns`."""
    for agent in range(len(groups)):
        put_vector(
            out, groups[agent], add(get_vector(out, groups[agent]), get_vector(pulls, agent))
        )
    for link in range(len(weights)):
        i, j = groups[ends[0, link]], groups[ends[1, link]]
        if i != j:
            _pull_ends(out, i, j, scale(find_step(ends, turns, link), weights[link]))


@compiled
def _scale_turns(
    ends: IntArray, weights: FloatArray, pulls: FloatArray, last: FloatArray, turns: FloatArray
) -> float:
    """Scale `turns` to leave the least squared misses, without undoing the `last` turns.

    Their mean is removed, since it only turns the common frame. Returns their mean square, or that
    of an eighth of the greatest turn.
    """
    new = mixed = old = work = squares = most = 0.0
    for link in range(len(weights)):
        step, old_step = find_step(ends, turns, link), find_step(ends, last, link)
        new += weights[link] * dot(step, step)
        mixed += weights[link] * dot(step, old_step)
        old += weights[link] * dot(old_step, old_step)
    share = mixed / old if mixed * mixed < 0.999 * new * old else 0.0
    agents, total = pulls.shape[1], (0.0, 0.0, 0.0)
    for agent in range(agents):
        turn = subtract(get_vector(turns, agent), scale(get_vector(last, agent), share))
        put_vector(turns, agent, turn)
        work, total = work + dot(get_vector(pulls, agent), turn), add(total, turn)
    gain = work / (new - share * mixed) if new else 0.0
    for agent in range(agents):
        turn = scale(subtract(get_vector(turns, agent), scale(total, 1 / agents)), gain)
        put_vector(turns, agent, turn)
        squares, most = squares + dot(turn, turn), max(most, dot(turn, turn))
    return max(squares / agents, most / 64)


@compiled
def _climb_level(
    starts: IntArray,
    neighbours: IntArray,
    variances: FloatArray,
    groups: IntArray,
    ends: IntArray,
    sums: FloatArray,
) -> None:
    """Add the variances of each pair of `ends`, and replace it by its hyperedges."""
    for pair in range(len(sums)):
        i, j = ends[0, pair], ends[1, pair]
        if i != j:
            sums[pair] += variances[i] + variances[j]
            if starts[i + 1] - starts[i] > starts[j + 1] - starts[j]:
                i, j = j, i
            for slot in range(starts[i], starts[i + 1]):
                j = i if neighbours[slot] == j else j
            ends[0, pair], ends[1, pair] = groups[i], groups[j]
