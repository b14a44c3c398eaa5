"""A backbone is a part of a mesh that no f authors can cut."""

import itertools

import networkx as nx
import pytest

from tmesh.fusion.backbone import find_backbone, find_largest_backbone


def judge(graph, faults, members=None):
    neighbours = [sum(1 << other for other in graph[author]) for author in range(len(graph))]
    members = sum(1 << author for author in members or graph)
    return find_backbone(neighbours, members, faults, spare=faults) != 0


def join(*groups):
    return nx.Graph(pair for group in groups for pair in itertools.combinations(group, 2))


@pytest.mark.parametrize("faults", range(4))
def test_a_complete_mesh_needs_more_than_twice_as_many_members_as_faults(faults):
    graph = nx.complete_graph(9)
    assert judge(graph, faults, range(2 * faults + 1))
    assert not faults or not judge(graph, faults, range(2 * faults))


@pytest.mark.parametrize(("faults", "largest"), [(1, range(11)), (2, range(3, 11)), (8, ())])
def test_the_largest_backbone_ends_at_a_cut_of_f_authors(faults, largest):
    graph = join(range(5), range(3, 11))
    neighbours = [sum(1 << other for other in graph[author]) for author in range(11)]
    assert find_largest_backbone(neighbours, 2**11 - 1, faults) == sum(1 << i for i in largest)


@pytest.mark.parametrize("shared", range(1, 4))
def test_two_groups_need_more_than_f_common_authors(shared):
    graph = join(range(8), range(8 - shared, 16 - shared))
    assert [judge(graph, faults) for faults in range(5)] == [f < shared for f in range(5)]


def test_a_liar_that_claims_links_to_all_joins_nothing():
    graph = join(range(6), range(6, 12))
    graph.add_edges_from((12, author) for author in range(12))
    assert (judge(graph, 0), judge(graph, 1)) == (True, False)


def test_f_loose_authors_are_tolerated_and_one_more_is_not():
    graph = nx.complete_graph(9)
    graph.add_edges_from([(0, 9), (1, 10)])
    assert judge(graph, 2)
    graph.add_edge(2, 11)
    assert not judge(graph, 2)


def test_liars_with_most_links_do_not_keep_the_search_from_the_backbone():
    graph = nx.circulant_graph(30, [1, 2, 3])
    graph.add_edges_from((liar, author) for liar in (30, 31) for author in range(0, 30, 4))
    assert judge(graph, 2)


def test_no_f_authors_cut_more_than_f_others_from_a_backed_mesh():
    backed = 0
    for seed, faults in itertools.product(range(60), (1, 2)):
        graph = nx.random_geometric_graph(12, 0.5, seed=seed)
        if judge(graph, faults):
            backed += 1
            for liars in itertools.combinations(graph, faults):
                parts = nx.connected_components(graph.subgraph(graph.nodes - liars))
                assert max(map(len, parts)) >= 12 - 2 * faults
    assert 30 < backed < 110
