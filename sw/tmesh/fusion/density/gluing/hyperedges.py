"""Hyperedges: an agent and its trusted neighbours, which act as one agent of the next level.

They are the aggregates of algebraic multigrid (Vaněk, Mandel and Brezina, 1996). All links between
two hyperedges form one *coarse link*. Each hyperedge with a link has two agents or more, so n
agents have at most log₂ n levels.
"""

from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import find_best_weights
from tmesh.fusion.graphs.walks import Adjacency, sort_keys
from tmesh.support.compiled import compiled_when_hot


class Hyperedges(NamedTuple):
    """A partition of n agents with m links into hyperedges with b coarse links."""

    total: int  #: the number of hyperedges
    groups: IntArray  #: (n,): each agent's hyperedge
    order: IntArray  #: (n,): the agents, each after the one that it joined
    parent_links: IntArray  #: (n,): the link by which each agent joined; −1 for a root
    coarse_links: IntArray  #: (m,): each link's coarse link; b within a hyperedge
    ends: IntArray  #: (2, b): the hyperedges of each coarse link, the lower first

    def mark_across(self) -> BoolArray:
        """Mark the links (m,) that join two hyperedges."""
        return np.asarray(self.coarse_links < self.ends.shape[1])

    def coarsen_weights(self, weights: FloatArray) -> FloatArray:
        """Sum the links' `weights` (m,) within each coarse link."""
        sums = np.bincount(self.coarse_links, weights, self.ends.shape[1] + 1)
        return sums[:-1].astype(np.float64)


def form_hyperedges(ends: IntArray, adjacency: Adjacency, weights: FloatArray) -> Hyperedges:
    """Group the agents along their strong links. The `weights` (m,) must be positive."""
    agents = len(adjacency.starts) - 1
    count = len(weights)
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours
    best = find_best_weights(ends, weights, agents)
    groups, order, parent_links, marks = np.full((4, agents), -1)
    total = _aggregate_agents(
        *arrays, weights, best, THRESHOLDS.strength_threshold, groups, order, parent_links
    )
    coarse_links = np.full(count, -1)
    coarse = np.empty((2, count), np.int64)
    size = _coarsen_links(*arrays, groups, sort_keys(groups, total), marks, coarse_links, coarse)
    return Hyperedges(total, groups, order, parent_links, coarse_links, coarse[:, :size].copy())


@compiled_when_hot
def _aggregate_agents(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    weights: FloatArray,
    best: FloatArray,
    strong: float,
    groups: IntArray,
    order: IntArray,
    parent_links: IntArray,
) -> int:
    total = placed = 0
    # An agent is the root of a hyperedge of its strong neighbours, if two thirds are free.
    for agent in range(len(groups)):
        if groups[agent] >= 0:
            continue
        threshold = strong * strong * best[agent]
        free = 0
        taken = 0
        for slot in range(starts[agent], starts[agent + 1]):
            other = neighbours[slot]
            weight = weights[links[slot]]
            if weight * weight >= threshold * best[other]:
                free += groups[other] < 0
                taken += groups[other] >= 0
        if best[agent] > 0 and (free == 0 or free < 2 * taken):
            continue
        groups[agent] = total
        order[placed] = agent
        placed += 1
        for slot in range(starts[agent], starts[agent + 1]):
            other = neighbours[slot]
            weight = weights[links[slot]]
            if groups[other] < 0 and weight * weight >= threshold * best[other]:
                groups[other] = total
                parent_links[other] = links[slot]
                order[placed] = other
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
                    weight = weights[links[slot]]
                    parent_links[agent] = slot
            if parent_links[agent] >= 0:
                order[placed] = agent
                placed += 1
        for index in range(first, placed):
            slot = parent_links[order[index]]
            groups[order[index]] = groups[neighbours[slot]]
            parent_links[order[index]] = links[slot]
    return total


@compiled_when_hot
def _coarsen_links(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    groups: IntArray,
    members: IntArray,
    newest: IntArray,
    coarse_links: IntArray,
    ends: IntArray,
) -> int:
    """Number the coarse links, and count them. `members` lists the agents by hyperedge."""
    size = 0
    for agent in members:
        own = groups[agent]
        for slot in range(starts[agent], starts[agent + 1]):
            other = groups[neighbours[slot]]
            if other > own:
                if newest[other] < 0 or ends[0, newest[other]] != own:
                    newest[other] = size
                    ends[0, size] = own
                    ends[1, size] = other
                    size += 1
                coarse_links[links[slot]] = newest[other]
    for link in range(len(coarse_links)):
        if coarse_links[link] < 0:
            coarse_links[link] = size
    return size
