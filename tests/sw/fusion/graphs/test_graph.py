"""The graph searches of the cycle check against NetworkX."""

import networkx as nx
import numpy as np
import pytest

from tmesh.fusion.graphs.graph import Graph


@pytest.fixture(params=[10, 25, 40, 150])
def oracle(request: pytest.FixtureRequest) -> nx.Graph:
    return nx.gnm_random_graph(25, request.param, seed=0)


@pytest.fixture
def graph(oracle: nx.Graph) -> Graph:
    return Graph(len(oracle), np.array(oracle.edges))


def test_parts_and_distances_are_those_of_networkx(graph: Graph, oracle: nx.Graph) -> None:
    part = graph.find_largest_part()
    assert set(part) == max(nx.connected_components(oracle), key=len)
    diameter = nx.diameter(oracle.subgraph(part))
    assert diameter / 2 <= graph.estimate_diameter(part[0]) <= diameter


def test_links_of_one_colour_share_no_agent(graph: Graph, oracle: nx.Graph) -> None:
    colours = graph.colour_links()
    for colour in set(colours):
        assert np.bincount(np.array(oracle.edges)[colours == colour].ravel()).max() == 1


def test_ties_go_to_the_part_of_the_lowest_agent_and_the_lowest_free_colour() -> None:
    graph = Graph(8, np.array([(0, 7), (1, 2), (1, 3), (2, 3), (4, 5), (5, 6)]))
    assert graph.find_largest_part() == [1, 2, 3]
    assert graph.colour_links().tolist() == [0, 0, 1, 2, 0, 1]
