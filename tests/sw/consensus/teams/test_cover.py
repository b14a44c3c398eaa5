"""A cover has connected teams that fit the chip, and its weak spots are reported."""

import networkx as nx
import pytest

from tmesh.consensus.teams.cover import build_cover, list_weaknesses
from tmesh.support.errors import InvalidInput

from .sections import name_teams

SPARSE = {
    "radios": nx.random_geometric_graph(300, 0.11, seed=1),
    "grid": nx.convert_node_labels_to_integers(nx.grid_2d_graph(12, 12)),
    "ring": nx.circulant_graph(90, [1, 2, 3]),
    "tree": nx.balanced_tree(3, 4),
    "islands": nx.disjoint_union(nx.path_graph(50), nx.complete_graph(3)),
    "pair": nx.path_graph(2),
}
DENSE = {
    "complete": nx.complete_graph(100),
    "crowd": nx.random_geometric_graph(200, 0.3, seed=1),
    "strangers": nx.random_regular_graph(8, 200, seed=1),
}


@pytest.mark.parametrize("name", SPARSE | DENSE)
def test_connected_teams_of_at_most_64_cover_all_agents_and_in_a_sparse_mesh_all_links(name):
    mesh = (SPARSE | DENSE)[name]
    teams = [set(team.agents) for team in build_cover(mesh)]
    assert set().union(*teams) == set(mesh)
    assert all(len(team) <= 64 and nx.is_connected(mesh.subgraph(team)) for team in teams)
    if name in SPARSE:
        assert all(any(team.issuperset(link) for team in teams) for link in mesh.edges)
    else:
        assert not any("share" in note for note in list_weaknesses(mesh, name_teams(teams)))


def test_the_order_and_direction_of_links_change_no_team():
    links = list(SPARSE["radios"].edges)
    assert build_cover(nx.Graph(links)) == build_cover(nx.Graph(link[::-1] for link in links[::-1]))


def test_a_small_complete_mesh_is_one_team():
    assert [len(team.agents) for team in build_cover(nx.complete_graph(60))] == [60]


def test_a_hub_with_too_many_leaves_is_refused():
    with pytest.raises(InvalidInput, match="101 agents around agent 0"):
        build_cover(nx.star_graph(100))


@pytest.mark.parametrize(
    ("mesh", "members", "words"),
    [
        (nx.complete_graph(12), [range(8), range(5, 12)], "0/ and 1/ share only 3 members"),
        (nx.complete_graph(12), [range(6), range(5, 12)], "glue into 2 parts"),
        (nx.barbell_graph(5, 0), [range(10)], "0/ falls apart without agent 4 or 5"),
        (nx.lollipop_graph(9, 1), [range(10)], "in 1 of 1 teams, one member's loss cuts off"),
    ],
)
def test_each_weak_spot_gets_one_note(mesh, members, words):
    (note,) = list_weaknesses(mesh, name_teams(members))
    assert words in note


def test_a_thin_overlap_that_thick_ones_bypass_gets_no_note():
    teams = name_teams([range(8), range(3, 11), range(6, 14)])
    assert list_weaknesses(nx.complete_graph(14), teams) == []
