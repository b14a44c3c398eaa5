"""The order in which the host sends a sweep's links."""

import itertools

import numpy as np
import pytest

from tmesh.core.tensor.chip.link_order import order_links, order_pairs
from tmesh.core.tensor.golden.sweeps import ColouredLinks
from tmesh.fusion.graphs.graph import Graph

#: Cycles until the engine has finished a link.
PIPELINE = 29


def draw_mesh(agents, reach):
    points = np.random.default_rng(agents).random((agents, 2))
    return np.argwhere(np.triu(np.linalg.norm(points - points[:, None], axis=2) < reach, 1))


MESHES = {
    "one link": np.array([[0, 1]]),
    "star": np.array([[0, n] for n in range(1, 200)]),
    "complete": np.array(list(itertools.combinations(range(40), 2))),
    "small": draw_mesh(64, 0.28),
    "large": draw_mesh(1000, 0.073),
}


def order_mesh(name):
    """Return a mesh's pairs in the order of their colours, and the host's permutation of them."""
    pairs, agents = MESHES[name], MESHES[name].max() + 1
    colours = Graph(agents, pairs).colour_links()
    pairs = pairs[np.argsort(colours, kind="stable")]
    links = ColouredLinks(pairs, np.zeros((len(pairs), 4), np.int64), np.sort(colours))
    return pairs, order_links(links, agents)


def count_cycles(pairs):
    free, cycle = {}, 0
    for i, j in pairs.tolist():
        cycle = max(cycle + 1, free.get(i, 0), free.get(j, 0))
        free[i] = free[j] = cycle + PIPELINE
    return cycle


@pytest.mark.parametrize("name", MESHES)
def test_each_agent_meets_all_its_links_in_the_order_of_their_colours(name):
    pairs, order = order_mesh(name)
    for agent in np.unique(pairs):
        own = (pairs == agent).any(axis=1)
        assert order[own[order]].tolist() == np.flatnonzero(own).tolist()


@pytest.mark.parametrize("name", ["small", "large"])
def test_the_order_saves_most_of_the_avoidable_waits(name):
    """No order beats one link a cycle, or the busiest agent's links one after another."""
    pairs, order = order_mesh(name)
    least = max(len(pairs), PIPELINE * (np.bincount(pairs.ravel()).max() - 1))
    assert count_cycles(pairs[order]) - least < (count_cycles(pairs) - least) / 2


@pytest.mark.parametrize("name", MESHES)
def test_pairs_in_any_order_keep_it_at_each_state_and_hardly_wait(name):
    """No order beats one pair a cycle, or the longest chain of pairs that wait for each other."""
    pairs = np.random.default_rng(1).permutation(MESHES[name])
    order, depths = order_pairs(pairs, pairs.max() + 1, PIPELINE), np.zeros(pairs.max() + 1, int)
    for state in np.unique(pairs):
        own = (pairs == state).any(axis=1)
        assert order[own[order]].tolist() == np.flatnonzero(own).tolist()
    for pair in pairs:
        depths[pair] = depths[pair].max() + 1
    assert count_cycles(pairs[order]) <= 1.1 * max(len(pairs), PIPELINE * depths.max())
