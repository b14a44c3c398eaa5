"""Covers a mesh with overlapping teams, and finds the weak spots of a cover.

A team is one of the mesh's `cells` with its *border*: the agents that have a link into it. Each
link of a sparse mesh therefore lies within a team, and the teams of adjacent cells overlap.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

import networkx as nx

from tmesh.consensus.genesis import Team
from tmesh.consensus.teams.cells import cut_cells, cut_walk, fit_cells, list_components
from tmesh.consensus.teams.glued_frames import describe_cut_teams
from tmesh.fusion.contested import MIN_OVERLAP
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE
from tmesh.fusion.frames import MAX_NEIGHBOURS
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: A team of this size gossips as one hyperedge, and fits the small tensor engine.
MAX_TEAM = MAX_HYPEREDGE

#: With twelve neighbours for each agent, cells of the default size give teams of about 43.
CELL_SIZE = 18
MIN_CELL_SIZE = 2
MAX_CELL_SIZE = MAX_TEAM // 2

#: In a smaller overlap, two false frames leave no true majority.
_SAFE_OVERLAP = 5

#: A cell that shares a hub grows only to this size, at which the hub's report holds all its links.
_MAX_HUB_TEAM = MAX_NEIGHBOURS + 1


def build_cover(mesh: "nx.Graph[int]", cell_size: int = CELL_SIZE) -> tuple[Team, ...]:
    """Return teams of at most `MAX_TEAM` agents, with the prefixes ``team0/``, ``team1/`` and on.

    In a dense mesh, a team keeps those agents of its border that have most links into its cell.
    """
    teams = list[set[int]]()
    for team in _add_borders(mesh, _list_cells(mesh, cell_size)):
        if not any(team <= other for other in teams):
            teams = [other for other in teams if not other < team] + [team]
    return name_teams(teams, [f"team{number}/" for number in range(len(teams))])


def renew_cover(
    mesh: "nx.Graph[int]", prefixes: Sequence[str], cell_size: int | None = None
) -> tuple[Team, ...]:
    """Return a cover with one team for each of a swarm's `prefixes`, which stay for good.

    It is that of `build_cover` if that has as many teams. Otherwise cells are halved or merged.
    Raises `InvalidInput` if so few or so many teams cannot cover the mesh.
    """
    count = len(prefixes)
    fitting_size = min(max(round(len(mesh) / count), MIN_CELL_SIZE), MAX_CELL_SIZE)
    sizes = [CELL_SIZE, fitting_size] if cell_size is None else [cell_size]
    for size in sizes:
        if len(cover := build_cover(mesh, size)) == count:
            return name_teams([set(team.agents) for team in cover], prefixes)
    for size in sizes[-1], *range(MAX_CELL_SIZE, CELL_SIZE, -1):
        cells = fit_cells(mesh, _list_cells(mesh, size), count, MAX_TEAM)
        if len(cells) == count:
            return name_teams(list(_add_borders(mesh, cells)), prefixes)
    raise InvalidInput(
        f"teams: the swarm keeps its {count:,} for good, but these links give "
        f"{len(cells):,} connected teams of up to {MAX_TEAM}; make a new swarm file"
    )


def _list_cells(mesh: "nx.Graph[int]", size: int) -> list[set[int]]:
    """Cut the mesh into cells. They overlap only where no cut gives one that fits a team."""
    checks.integer("the size of a cell", size, MIN_CELL_SIZE, MAX_CELL_SIZE)
    cells = list[set[int]]()
    for component in nx.connected_components(mesh):
        for cell in cut_cells(mesh, component, size):
            if len(cell) <= MAX_TEAM:
                cells.append(cell)
            else:
                walk_size = min(size + _SAFE_OVERLAP, _MAX_HUB_TEAM)
                with_border = cell | nx.node_boundary(mesh, cell)
                cells += cut_walk(mesh, with_border, walk_size, _SAFE_OVERLAP)
    return cells


def _add_borders(mesh: "nx.Graph[int]", cells: Sequence[set[int]]) -> Iterator[set[int]]:
    """Yield the team of each cell, by their lowest agents."""
    cell_counts = Counter(agent for cell in cells for agent in cell)
    memberships = Counter[int]()
    for cell in sorted(cells, key=sorted):
        has_hub = any(cell_counts[a] > 1 and len(mesh[a]) > MAX_NEIGHBOURS for a in cell)
        room = max((_MAX_HUB_TEAM if has_hub else MAX_TEAM) - len(cell), 0)
        ties = Counter(other for _, other in nx.edge_boundary(mesh, cell))
        border = sorted((-count, memberships[agent], agent) for agent, count in ties.items())
        team = cell | {agent for *_, agent in border[:room]}
        memberships.update(team)
        yield team


def name_teams(teams: Sequence[set[int]], prefixes: Sequence[str]) -> tuple[Team, ...]:
    """Give each set of agents its prefix."""
    return tuple(
        Team(prefix=prefix, agents=tuple(sorted(team)))
        for prefix, team in zip(prefixes, teams, strict=True)
    )


def describe_cover(teams: Sequence[Team]) -> str:
    """State the number and the sizes of some teams."""
    sizes = sorted({len(team.agents) for team in teams})
    span = f"{sizes[0]} to {sizes[-1]}" if len(sizes) > 1 else sizes[0]
    return f"{len(teams):,} team{'s' * (len(teams) > 1)} of {span} members"


def list_weaknesses(
    mesh: "nx.Graph[int]", teams: Sequence[Team], names: Sequence[str] = ()
) -> list[str]:
    """Describe the weak overlaps, and the teams that one member's loss disconnects.

    The notes call the agents by their `names`, or else by their numbers.
    """
    notes = [*_describe_overlaps(mesh, teams), *list_weak_relays(mesh, teams, names)]
    crowded = {
        agent
        for team in teams
        for agent, degree in mesh.subgraph(team.agents).degree
        if degree > MAX_NEIGHBOURS
    }
    if crowded:
        others = f" and {len(crowded) - 1:,} more" * (len(crowded) > 1)
        notes.append(
            f"over {MAX_NEIGHBOURS} links in one team are too many for a report: "
            f"{_name_agents([min(crowded)], names)}{others} must leave some out"
        )
    return notes


def list_weak_relays(
    mesh: "nx.Graph[int]", teams: Sequence[Team], names: Sequence[str] = ()
) -> list[str]:
    """Describe the teams that one member's loss disconnects."""
    notes = []
    frayed = 0
    for team in teams:
        links = nx.Graph(mesh.subgraph(team.agents))
        remaining = {
            agent: max(map(len, list_components(links, set(team.agents) - {agent})))
            for agent in sorted(nx.articulation_points(links))
        }
        if vital := [agent for agent, size in remaining.items() if size < team.deciders.needed]:
            members = _name_agents(vital, names)
            notes.append(f"{team.prefix} falls apart without {members}, and then cannot certify")
        else:
            frayed += bool(remaining)
    if frayed:
        notes.append(
            f"in {frayed:,} of {len(teams):,} teams, a few members depend on a single relay; "
            "without it, the others can still certify"
        )
    return notes


def _name_agents(agents: Sequence[int], names: Sequence[str]) -> str:
    if names:
        return " or ".join(names[agent] for agent in agents)
    return f"agent {' or '.join(map(str, agents))}"


def _describe_overlaps(mesh: "nx.Graph[int]", teams: Sequence[Team]) -> Iterator[str]:
    """Describe the parts, the cut teams, and each thin overlap that no thicker ones bypass."""
    prefixes = defaultdict[int, list[str]](list)
    for team in teams:
        for agent in team.agents:
            prefixes[agent].append(team.prefix)
    shared = Counter(pair for own in prefixes.values() for pair in itertools.combinations(own, 2))
    nerve = nx.empty_graph(team.prefix for team in teams)
    nerve.add_weighted_edges_from(
        (*pair, count) for pair, count in shared.items() if count >= MIN_OVERLAP
    )
    if (parts := nx.number_connected_components(nerve)) > 1:
        cause = "the teams share too few members"
        if (pieces := nx.number_connected_components(mesh)) >= parts:
            cause = f"no links join the {pieces:,} pieces of the mesh"
        yield f"{cause}, so the frames glue into {parts:,} parts"
    if cut_teams := set(nx.articulation_points(nerve)):
        yield describe_cut_teams([team.prefix for team in teams if team.prefix in cut_teams])
    for first, second, count in nx.maximum_spanning_tree(nerve).edges(data="weight"):
        if count < _SAFE_OVERLAP:
            yield (
                f"thin overlap: {first} and {second} share only {count} members, "
                "too few to outvote two liars"
            )
