"""Disjoint teams are connected, share no agent, and tolerate a liar wherever the mesh allows."""

from math import comb

import networkx as nx
import pytest

from tmesh.consensus.genesis import Team
from tmesh.consensus.teams.disjoint import (
    build_disjoint_teams,
    compute_capture_risk,
    list_disjoint_risks,
    renew_disjoint_teams,
)
from tmesh.support.errors import InvalidInput

from .test_cover import HUBS, SPARSE

MESHES = SPARSE | HUBS | {"complete": nx.complete_graph(40), "chain": nx.path_graph(23)}


def check_partition(mesh, teams):
    assert sorted(agent for team in teams for agent in team.agents) == sorted(mesh)
    for team in teams:
        assert nx.is_connected(mesh.subgraph(team.agents))
        assert len(team.agents) >= 4 or not nx.node_boundary(mesh, team.agents)


@pytest.mark.parametrize("cell_size", [2, 18])
@pytest.mark.parametrize("name", MESHES)
def test_each_agent_is_in_one_connected_team_of_at_least_four(name, cell_size):
    check_partition(MESHES[name], build_disjoint_teams(MESHES[name], cell_size))


def test_teams_have_about_the_size_of_a_cell():
    assert [len(team.agents) for team in build_disjoint_teams(SPARSE["ring"])] == [18] * 5


@pytest.mark.parametrize("count", [1, 3, 8, 20])
def test_new_teams_keep_the_prefixes(count):
    prefixes = [f"{number}/" for number in range(count)]
    teams = renew_disjoint_teams(SPARSE["grid"], prefixes)
    assert [team.prefix for team in teams] == prefixes
    check_partition(SPARSE["grid"], teams)


@pytest.mark.parametrize(("name", "count"), [("star", 2), ("islands", 1), ("chain", 6)])
def test_a_mesh_that_cannot_have_so_many_teams_is_refused(name, count):
    with pytest.raises(InvalidInput, match=f"keeps its {count} for good"):
        renew_disjoint_teams(MESHES[name], list("abcdef")[:count])


@pytest.mark.parametrize(("size", "tolerated"), [(1, 0), (4, 1), (16, 5), (34, 11)])
def test_the_risk_of_capture_is_that_of_more_liars_than_a_team_tolerates(size, tolerated):
    cases = sum(comb(size, liars) * 9 ** (size - liars) for liars in range(tolerated + 1, size + 1))
    team = Team(prefix="a", agents=list(range(size)))
    assert compute_capture_risk(team.deciders) == pytest.approx(cases / 10**size)


def test_the_notes_name_the_weakest_team_and_the_pieces_of_the_mesh():
    mesh = SPARSE["islands"]
    capture, _, pieces = list_disjoint_risks(mesh, build_disjoint_teams(mesh))
    assert "team3/, with a probability of 27 %" in capture  # 1 − 0.9³
    assert "the 2 pieces" in pieces
