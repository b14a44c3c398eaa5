"""Covers a mesh with overlapping teams, and finds the weak spots of a cover.

Recursive spectral bisection (Simon, 1991) cuts the mesh into connected *cells*. A team is a cell
with its *border*: the agents that have a link into it. Each link therefore lies within a team, and
the teams of adjacent cells overlap.
"""

import itertools
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence

import networkx as nx

from tmesh.consensus.genesis import Team
from tmesh.fusion.density.thresholds import MAX_HYPEREDGE
from tmesh.fusion.overlaps import MIN_OVERLAP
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


def build_cover(mesh: "nx.Graph[int]", cell_size: int = CELL_SIZE) -> tuple[Team, ...]:
    """Return teams of at most `MAX_TEAM` agents, with the prefixes ``team0/``, ``team1/`` and on.

    In a dense mesh, a team keeps those agents of its border that have most links into its cell.
    Raises `InvalidInput` if a cell alone is too large, as around a hub.
    """
    checks.integer("the size of a cell", cell_size, MIN_CELL_SIZE, MAX_CELL_SIZE)
    memberships = Counter[int]()
    teams = list[set[int]]()
    components = nx.connected_components(mesh)
    cells = [cell for agents in components for cell in _cut_cells(mesh, agents, cell_size)]
    for cell in sorted(cells, key=min):
        if len(cell) > MAX_TEAM:
            hub = max(sorted(cell), key=lambda agent: len(mesh[agent]))
            raise InvalidInput(
                f"teams: {len(cell):,} agents around agent {hub} cannot be cut into connected "
                f"teams of at most {MAX_TEAM}; add links among them, or use no teams"
            )
        ties = Counter(other for _, other in nx.edge_boundary(mesh, cell))
        border = sorted((-count, memberships[agent], agent) for agent, count in ties.items())
        team = cell | {agent for *_, agent in border[: MAX_TEAM - len(cell)]}
        memberships.update(team)
        if not any(team <= other for other in teams):
            teams = [other for other in teams if not other < team] + [team]
    return tuple(
        Team(prefix=f"team{number}/", agents=tuple(sorted(team)))
        for number, team in enumerate(teams)
    )


def _cut_cells(mesh: "nx.Graph[int]", agents: set[int], size: int) -> Iterator[set[int]]:
    """Cut connected `agents` into connected cells of about `size` agents."""
    count = round(len(agents) / size)
    if count < 2:
        yield agents
        return
    # Sorted links make the result independent of the order of a table's rows.
    part = nx.Graph(sorted((min(link), max(link)) for link in mesh.subgraph(agents).edges))
    order = nx.spectral_ordering(part, tol=1e-4, method="tracemin_lu", seed=0)
    half = order[: len(order) * (count // 2) // count]
    core = max(_list_components(part, half), key=len)
    # Each other piece touches the core, so those of under half a cell can join it.
    others = [piece for piece in _list_components(part, agents - core) if 2 * len(piece) >= size]
    if not others or 2 * len(first := agents.difference(*others)) < size:
        yield agents
        return
    for piece in (first, *others):
        yield from _cut_cells(part, piece, size)


def _list_components(mesh: "nx.Graph[int]", agents: Collection[int]) -> list[set[int]]:
    return sorted(nx.connected_components(mesh.subgraph(agents)), key=min)


def describe_cover(teams: Sequence[Team]) -> str:
    """State the number and the sizes of some teams."""
    sizes = sorted({len(team.agents) for team in teams})
    span = f"{sizes[0]} to {sizes[-1]}" if len(sizes) > 1 else sizes[0]
    return f"{len(teams):,} team{'s' * (len(teams) > 1)} of {span} members"


def list_weaknesses(mesh: "nx.Graph[int]", teams: Sequence[Team]) -> list[str]:
    """Describe the thin overlaps, and the connected teams that one member's loss disconnects."""
    notes = list(_describe_overlaps(teams))
    frayed = 0
    for team in teams:
        links = nx.Graph(mesh.subgraph(team.agents))
        remaining = {
            agent: max(map(len, _list_components(links, set(team.agents) - {agent})))
            for agent in sorted(nx.articulation_points(links))
        }
        if vital := [agent for agent, size in remaining.items() if size < team.deciders.needed]:
            agents = " or ".join(map(str, vital))
            notes.append(f"{team.prefix} falls apart without agent {agents}, and cannot certify")
        else:
            frayed += bool(remaining)
    if frayed:
        notes.append(
            f"in {frayed:,} of {len(teams):,} teams, one member's loss cuts off a few others, "
            "but leaves a quorum"
        )
    return notes


def _describe_overlaps(teams: Sequence[Team]) -> Iterator[str]:
    """Describe each thin overlap that no chain of thicker ones bypasses."""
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
        yield f"the teams share too few members, so their frames glue into {parts:,} parts"
    for first, second, count in nx.maximum_spanning_tree(nerve).edges(data="weight"):
        if count < _SAFE_OVERLAP:
            yield (
                f"thin overlap: {first} and {second} share only {count} members, "
                "too few to outvote two liars"
            )
