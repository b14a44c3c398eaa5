"""The cover, the splits and the captured teams that a scenario's table `[teams]` asks for."""

import random
from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

import networkx as nx

from tmesh.consensus.finality.slot import Deciders
from tmesh.consensus.genesis import SectionRules, Team
from tmesh.consensus.teams.cover import build_cover
from tmesh.consensus.teams.disjoint import build_disjoint_teams
from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.core.numeric import FloatArray
from tmesh.simulation.network import Partition
from tmesh.simulation.teams.capture import select_right_half
from tmesh.simulation.teams.settings import TeamSettings
from tmesh.support.errors import InvalidInput

if TYPE_CHECKING:
    from tmesh.simulation.swarm.scenario import Scenario


def choose_team_rules(scenario: "Scenario", mesh: "nx.Graph[int]", degree: float) -> SectionRules:
    """Return the rules with the cover. Messages need to cross only the widest team."""
    listed = scenario.section_rules(diameter=1).teams
    settings = scenario.teams or TeamSettings()
    build_teams = build_disjoint_teams if settings.disjoint else build_cover
    teams = listed or build_teams(mesh, settings.cell_size)
    diameter = 1
    for team in teams:
        links = nx.Graph(mesh.subgraph(team.agents))
        if not nx.is_connected(links):
            raise InvalidInput(f"rules: teams: the mesh does not connect {team.prefix!r}")
        diameter = max(diameter, nx.diameter(links))
    return scenario.section_rules(diameter, degree).model_copy(update={"teams": teams})


def list_partitions(scenario: "Scenario", positions: FloatArray) -> tuple[Partition, ...]:
    """Return the scenario's partitions, after any split into a left and a right half."""
    if scenario.teams is None or not scenario.teams.split_seconds:
        return scenario.partitions
    right = tuple(select_right_half(range(scenario.agents), positions))
    halves = Partition(start=0.0, end=scenario.teams.split_seconds, groups=(right,))
    return (halves, *scenario.partitions)


def draw_captured(scenario: "Scenario", teams: Sequence[Team], rng: random.Random) -> list[Team]:
    """Choose the teams whose keys an attacker has."""
    count = 0 if scenario.teams is None else scenario.teams.captured
    if count > len(teams):
        raise InvalidInput(f"teams: captured: there are only {len(teams):,} teams")
    return rng.sample(teams, count)


def draw_team_liars(
    mesh: "nx.Graph[int]", teams: Sequence[Deciders], present: Collection[int], rng: random.Random
) -> list[int]:
    """Choose liars beside the `present` ones, until no team tolerates a further one.

    An agent stays honest if the other honest members of a team need it to reach each other.
    """

    def tolerates(team: Deciders, liars: int) -> bool:
        if (team.members & liars).bit_count() > team.faults:
            return False
        return nx.is_connected(mesh.subgraph(bits(team.members & ~liars)))

    drawn = list[int]()
    for agent in rng.sample(sorted(set(mesh) - set(present)), len(mesh) - len(present)):
        liars = bitmap([*present, *drawn, agent])
        own_teams = [team for team in teams if team.members >> agent & 1]
        if own_teams and all(tolerates(team, liars) for team in own_teams):
            drawn.append(agent)
    return drawn
