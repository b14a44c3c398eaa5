"""The compiled searches agree with NetworkX."""

import itertools

import networkx as nx
import numpy as np
import pytest

from tmesh.fusion.sheaf.walks import Adjacency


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
