"""Hyperedges: an agent and its trusted neighbours, which act as one agent of the next level.

All links between two hyperedges form a *bundle*, which is one link of the next level. Each
hyperedge with a link has two agents or more, so n agents have at most log₂ n levels.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.weights import find_best_weights
from tmesh.fusion.sheaf.walks import Adjacency, sort_keys
from tmesh.support.compiled import compiled

#: A link is *strong* from this share of the greatest weights at its ends, by their geometric mean.
STRONG = 0.5


class Hyperedges(NamedTuple):
    """A partition of n agents with m links into hyperedges with b bundles."""

    total: int  #: the number of hyperedges
    groups: IntArray  #: (n,): each agent's hyperedge
    order: IntArray  #: (n,): the agents, each after the one that it joined
    joins: IntArray  #: (n,): the link by which each agent joined; −1 for a founder
    bundles: IntArray  #: (m,): each link's bundle; b within a hyperedge
    ends: IntArray  #: (2, b): the hyperedges of each bundle, the lower first

    def mark_across(self) -> BoolArray:
        """Mark the links (m,) that join two hyperedges."""
        return np.asarray(self.bundles < self.ends.shape[1])

    def sum_bundles(self, values: FloatArray) -> FloatArray:
        """Sum the links' `values` (m,) within each bundle."""
        return np.bincount(self.bundles, values, self.ends.shape[1] + 1)[:-1].astype(np.float64)


def form_hyperedges(ends: IntArray, adjacency: Adjacency, weights: FloatArray) -> Hyperedges:
    """Group the agents along their strong links. The `weights` (m,) must be positive."""
    agents, count = len(adjacency.starts) - 1, len(weights)
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours
    best = find_best_weights(ends, weights, agents)
    groups, order, joins, marks = np.full((4, agents), -1)
    total = _gather_agents(*arrays, weights, best, STRONG, groups, order, joins)
    bundles, coarse = np.full(count, -1), np.empty((2, count), np.int64)
    size = _bundle_links(*arrays, groups, sort_keys(groups, total), marks, bundles, coarse)
    return Hyperedges(total, groups, order, joins, bundles, coarse[:, :size].copy())


@compiled
def _gather_agents(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    weights: FloatArray,
    best: FloatArray,
    strong: float,
    groups: IntArray,
    order: IntArray,
    joins: IntArray,
) -> int:
    total = placed = 0
    # An agent founds a hyperedge with its strong neighbours, if two thirds of them are free.
    for agent in range(len(groups)):
        if groups[agent] >= 0:
            continue
        least, free, taken = strong * strong * best[agent], 0, 0
        for slot in range(starts[agent], starts[agent + 1]):
            other, weight = neighbours[slot], weights[links[slot]]
            if weight * weight >= least * best[other]:
                free, taken = free + (groups[other] < 0), taken + (groups[other] >= 0)
        if best[agent] > 0 and (free == 0 or free < 2 * taken):
            continue
        groups[agent], order[placed] = total, agent
        placed += 1
        for slot in range(starts[agent], starts[agent + 1]):
            other, weight = neighbours[slot], weights[links[slot]]
            if groups[other] < 0 and weight * weight >= least * best[other]:
                groups[other], joins[other], order[placed] = total, links[slot], other
                placed += 1
        total += 1
    # The others join by their best link. An agent without a strong one waits for its best
    # neighbour, whose own best link is at least four times as heavy.
    while placed < len(groups):
        first = placed
        for agent in range(len(groups)):
            if groups[agent] >= 0:
                continue
            weight = 0.99 * strong * strong * best[agent]
            for slot in range(starts[agent], starts[agent + 1]):
                if groups[neighbours[slot]] >= 0 and weights[links[slot]] > weight:
                    weight, joins[agent] = weights[links[slot]], slot
            if joins[agent] >= 0:
                order[placed] = agent
                placed += 1
        for index in range(first, placed):
            slot = joins[order[index]]
            groups[order[index]], joins[order[index]] = groups[neighbours[slot]], links[slot]
    return total


@compiled
def _bundle_links(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    groups: IntArray,
    members: IntArray,
    newest: IntArray,
    bundles: IntArray,
    ends: IntArray,
) -> int:
    """Number the bundles, and return their count. `members` lists the agents by hyperedge."""
    size = 0
    for agent in members:
        own = groups[agent]
        for slot in range(starts[agent], starts[agent + 1]):
            other = groups[neighbours[slot]]
            if other > own:
                if newest[other] < 0 or ends[0, newest[other]] != own:
                    newest[other], ends[0, size], ends[1, size] = size, own, other
                    size += 1
                bundles[links[slot]] = newest[other]
    for link in range(len(bundles)):
        if bundles[link] < 0:
            bundles[link] = size
    return size
