"""The compiled searches agree with NetworkX."""

import itertools

import networkx as nx
import numpy as np
import pytest

from tmesh.fusion.graphs.walks import Adjacency


@pytest.mark.parametrize("seed", range(5))
def test_parts_and_shortest_cycles_are_those_of_networkx(seed):
    graph = nx.gnm_random_graph(30, 36, seed=seed)
    ends = np.array(graph.edges).T.copy()
    adjacency, every = Adjacency.from_ends(30, ends), np.arange(36)
    roots = adjacency.span_forest(every >= 0).roots
    assert roots.tolist() == [min(nx.node_connected_component(graph, i)) for i in range(30)]

    lengths, paths = adjacency.trace_cycles(ends, every, every >= 0, budget=100, longest=6)
    for (i, j), (start, stop) in zip(
        ends.T, itertools.pairwise([0, *np.cumsum(lengths)]), strict=True
    ):
        others = nx.restricted_view(graph, [], [(i, j)])
        assert stop - start == nx.single_source_shortest_path_length(others, i, 6).get(j, 0)
        for link in paths[start:stop]:
            (j,) = set(ends[:, link]) - {j}
        assert j == i or start == stop


def test_a_forest_grows_breadth_first_from_the_lowest_agent_of_each_part():
    ends = np.array([(0, 6), (1, 3), (1, 2), (2, 4), (3, 4), (4, 5), (5, 6)]).T.copy()
    forest = Adjacency.from_ends(7, ends).span_forest(np.arange(7) < 6)
    assert forest.order.tolist() == [0, 6, 1, 3, 2, 4, 5]
    assert forest.parents.tolist() == [-1, -1, 1, 1, 3, 4, 0]
    assert forest.links.tolist() == [-1, -1, 2, 1, 4, 5, 0]
    assert np.flatnonzero(forest.mark_largest_part()).tolist() == [1, 2, 3, 4, 5]
    sums = forest.sum_subtrees(10 ** np.arange(7))
    assert sums.tolist() == [1_000_001, 111_110, 100, 111_000, 110_000, 100_000, 1_000_000]


def test_the_slots_of_an_agent_list_its_links_in_order():
    ends = np.array(nx.complete_graph(20).edges).T.copy()
    adjacency = Adjacency.from_ends(20, ends)
    for agent, row in enumerate(adjacency.links.reshape(20, -1)):
        assert row.tolist() == np.nonzero(ends == agent)[1].tolist()


@pytest.mark.parametrize(("budget", "length"), [(8, 4), (6, 0)])
def test_a_search_gives_up_after_its_budget_of_two_steps_for_each_agent_of_a_ring(budget, length):
    ends = np.array([(0, 1), (1, 2), (2, 3), (3, 4), (0, 4)]).T.copy()
    every = np.arange(5)
    lengths, _ = Adjacency.from_ends(5, ends).trace_cycles(ends, every, every >= 0, budget, 9)
    assert lengths.tolist() == [length] * 5


def test_the_cycles_of_a_complete_mesh_spread_over_all_links():
    ends = np.array(nx.complete_graph(9).edges).T.copy()
    every = np.arange(36)
    _, paths = Adjacency.from_ends(9, ends).trace_cycles(ends, every, every >= 0, 99, 9)
    assert np.bincount(paths).max() < 7  # through the lowest agent, each of its links has seven


def test_the_paths_of_a_forest_have_the_lengths_of_networkx():
    graph = nx.disjoint_union(nx.random_labeled_tree(40, seed=0), nx.path_graph(17))
    lengths = np.random.default_rng(0).random(graph.size())
    nx.set_edge_attributes(graph, dict(zip(graph.edges, lengths, strict=True)), "weight")
    forest = Adjacency.from_ends(57, np.transpose(graph.edges)).span_forest(lengths > 0)
    sums = forest.sum_paths(lengths, np.indices((57, 57)).reshape(2, -1))
    assert np.allclose(sums, nx.floyd_warshall_numpy(graph, range(57)).ravel())
