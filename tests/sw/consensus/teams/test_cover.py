"""A cover has connected teams that fit the chip, and its weak spots are reported."""

import os
import platform
import subprocess
import sys

import networkx as nx
import pytest

from tmesh.consensus.teams.cover import build_cover, list_weaknesses, renew_cover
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


HUBS = {
    "star": nx.star_graph(100),
    "two stars": nx.Graph([(0, 1), *((leaf % 2, leaf) for leaf in range(2, 200))]),
    "gateway of a chain": nx.compose(nx.star_graph(90), nx.power(nx.path_graph(range(89, 150)), 2)),
}


@pytest.mark.parametrize("cell_size", [4, 18, 32])
@pytest.mark.parametrize("name", HUBS)
def test_teams_share_a_hub_whose_reports_hold_all_its_links(name, cell_size):
    mesh = HUBS[name]
    cover = build_cover(mesh, cell_size)
    teams = [mesh.subgraph(team.agents) for team in cover]
    assert set().union(*teams) == set(mesh)
    assert all(map(nx.is_connected, teams))
    assert max(degree for team in teams for _, degree in team.degree) <= 32
    assert not any("parts" in note and "glue" in note for note in list_weaknesses(mesh, cover))


@pytest.mark.slow
@pytest.mark.skipif(platform.machine() != "x86_64", reason="it chooses kernels for x86-64")
def test_the_cover_of_a_symmetric_mesh_does_not_depend_on_the_processor():
    program = """
import networkx as nx
from tmesh.consensus.teams.cover import build_cover
for mesh in nx.complete_graph(150), nx.complete_bipartite_graph(50, 50), nx.wheel_graph(120):
    print(build_cover(mesh))
"""
    others = {name: text for name, text in os.environ.items() if name != "OPENBLAS_CORETYPE"}
    outputs = {
        subprocess.check_output([sys.executable, "-c", program], env=others | kernels)
        for kernels in ({}, {"OPENBLAS_CORETYPE": "Nehalem"}, {"OPENBLAS_CORETYPE": "Prescott"})
    }
    assert len(outputs) == 1


@pytest.mark.parametrize("count", [2, 3, 5, 7, 12, 40])
@pytest.mark.parametrize("cell_size", [None, 10])
def test_a_renewed_cover_has_one_connected_team_for_each_prefix(count, cell_size):
    mesh, prefixes = SPARSE["ring"], [f"crew{number}/" for number in range(count)]
    teams = renew_cover(mesh, prefixes, cell_size)
    assert [team.prefix for team in teams] == prefixes
    assert {agent for team in teams for agent in team.agents} == set(mesh)
    assert all(nx.is_connected(mesh.subgraph(team.agents)) for team in teams)
    assert max(len(team.agents) for team in teams) <= 64


@pytest.mark.parametrize("cell_size", [8, 18])
def test_the_same_links_and_options_renew_the_same_cover(cell_size):
    teams = build_cover(SPARSE["radios"], cell_size)
    assert renew_cover(SPARSE["radios"], [team.prefix for team in teams], cell_size) == teams


def test_a_renewal_around_a_hub_gives_no_tiny_team():
    teams = renew_cover(nx.star_graph(40), list("abcd"))
    assert len(teams) == 4
    assert min(len(team.agents) for team in teams) >= 10


def test_a_renewal_with_too_few_teams_is_refused_with_both_counts():
    with pytest.raises(InvalidInput, match="keeps its 1 for good, but these links give 2"):
        renew_cover(SPARSE["ring"], ["only/"])


@pytest.mark.parametrize(
    ("mesh", "members", "words"),
    [
        (nx.complete_graph(12), [range(8), range(5, 12)], "0/ and 1/ share only 3 members"),
        (nx.complete_graph(12), [range(6), range(5, 12)], "glue into 2 parts"),
        (nx.disjoint_union(*[nx.complete_graph(4)] * 2), [range(4), range(4, 8)], "no links join"),
        (nx.complete_graph(20), [range(9), range(4, 15), range(10, 20)], "1/ alone joins two"),
        (nx.complete_graph(40), [range(40)], "agent 0 and 39 more must leave some out"),
        (nx.barbell_graph(5, 0), [range(10)], "0/ falls apart without agent 4 or 5"),
        (nx.lollipop_graph(9, 1), [range(10)], "in 1 of 1 teams, a few members depend on"),
    ],
)
def test_each_weak_spot_gets_one_note(mesh, members, words):
    (note,) = list_weaknesses(mesh, name_teams(members))
    assert words in note


def test_a_thin_overlap_that_thick_ones_bypass_gets_no_note():
    teams = name_teams([range(8), range(3, 11), range(6, 14)])
    assert list_weaknesses(nx.complete_graph(14), teams) == []
