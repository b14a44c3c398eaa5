"""The forwarders, against NetworkX's test for connected dominating sets."""

import random

import networkx as nx
import pytest

from tmesh.consensus.sections.forwarders import choose_role, is_forwarder

from .bench import mask


def list_forwarders(graph, false_lists=()):
    lists = {agent: mask(*graph[agent]) for agent in graph} | dict(false_lists)
    return {me for me in graph if is_forwarder(me, {agent: lists[agent] for agent in graph[me]})}


def draw_meshes(count):
    """Yield connected meshes that are not complete, both geometric and random ones."""
    for seed in range(count):
        size = random.Random(seed).randint(4, 40)
        draw = nx.random_geometric_graph if seed % 2 else nx.gnp_random_graph
        graph = draw(size, 0.35, seed=seed)
        if nx.is_connected(graph) and nx.density(graph) < 1:
            yield graph


def test_the_forwarders_are_connected_and_in_range_of_all():
    sizes = []
    for graph in draw_meshes(200):
        forwarders = list_forwarders(graph)
        assert nx.is_dominating_set(graph, forwarders)
        assert nx.is_connected(graph.subgraph(forwarders))
        sizes.append(len(forwarders) / len(graph))
    assert len(sizes) > 100
    assert min(sizes) < 0.3


@pytest.mark.parametrize(
    ("graph", "forwarders"),
    [
        (nx.complete_graph(5), set()),
        (nx.empty_graph(1), set()),
        (nx.path_graph(5), {1, 2, 3}),
        (nx.wheel_graph(7), {0}),
        (nx.cycle_graph(5), {0, 1, 2, 3, 4}),
    ],
    ids=["complete", "alone", "line", "wheel", "ring"],
)
def test_known_meshes_have_their_forwarders(graph, forwarders):
    assert list_forwarders(graph) == forwarders


def test_a_list_cannot_invent_a_link_to_an_honest_agent():
    """If agent 0 reached agent 2, then agent 1 would be needless."""
    assert 1 in list_forwarders(nx.path_graph(4), {0: mask(1, 2, 3)})


def choose_forwarders(graph, heard_well):
    lists = {agent: mask(*heard_well[agent]) for agent in graph}
    roles = {me: choose_role(me, lists[me], {a: lists[a] for a in graph[me]}) for me in graph}
    return {agent for agent, role in roles.items() if role.forwards}


def test_bypassed_weak_links_change_no_forwarder():
    assert choose_forwarders(nx.complete_graph(6), nx.path_graph(6)) == {1, 2, 3, 4}


def test_both_ends_of_a_weak_bridge_forward():
    rooms = nx.disjoint_union(nx.complete_graph(4), nx.complete_graph(4))
    assert choose_forwarders(nx.barbell_graph(4, 0), rooms) == {3, 4}


def test_links_that_are_good_in_one_direction_leave_no_agent_without_a_forwarder():
    rng = random.Random(0)
    for good in draw_meshes(60):
        heard_well = nx.DiGraph(good)
        heard_well.add_edges_from(rng.sample(pair, 2) for pair in nx.non_edges(good))
        forwarders = choose_forwarders(nx.Graph(heard_well), heard_well)
        assert nx.is_dominating_set(good, forwarders)
        assert nx.is_connected(good.subgraph(forwarders))
