"""Cuts a mesh into disjoint teams, and gives a team's risk of capture.

A ledger needs no overlaps, and they double each agent's votes. A disjoint team is therefore one of
the mesh's `cells` without its border. Frames are not glued between such teams.
"""

from collections.abc import Sequence

import networkx as nx
from scipy.special import bdtrc

from tmesh.consensus.finality.slot import Deciders
from tmesh.consensus.genesis import Team
from tmesh.consensus.teams.cells import cut_cells, fit_cells
from tmesh.consensus.teams.cover import CELL_SIZE, MAX_CELL_SIZE, MIN_CELL_SIZE, name_teams
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: A smaller team tolerates no liar.
MIN_TEAM = 4

#: The risk of capture assumes that each agent lies with this probability.
LIAR_SHARE = 0.1


def build_disjoint_teams(mesh: "nx.Graph[int]", cell_size: int = CELL_SIZE) -> tuple[Team, ...]:
    """Return connected teams of about `cell_size` agents, with the prefixes ``team0/`` and on.

    A team has under `MIN_TEAM` agents only if no link leaves it. A hub shares its team with all
    agents that depend on it, however many they are.
    """
    cells = _list_cells(mesh, cell_size)
    return name_teams(cells, [f"team{number}/" for number in range(len(cells))])


def renew_disjoint_teams(
    mesh: "nx.Graph[int]", prefixes: Sequence[str], cell_size: int | None = None
) -> tuple[Team, ...]:
    """Return one team for each of a swarm's `prefixes`, which stay for good.

    Cells shrink until there are enough, and then the smallest adjacent ones merge. Raises
    `InvalidInput` if that gives another number of teams.
    """
    count = len(prefixes)
    cells = _list_cells(mesh, CELL_SIZE if cell_size is None else cell_size)
    size = min(len(mesh) // count, MAX_CELL_SIZE)
    while len(cells) < count and size >= MIN_CELL_SIZE:
        cells = max(cells, _list_cells(mesh, size), key=len)
        size -= 1
    if len(cells) > count:
        cells = sorted(fit_cells(mesh, cells, count, len(mesh)), key=min)
    if len(cells) != count:
        raise InvalidInput(
            f"teams: the swarm keeps its {count:,} for good, but these links give {len(cells):,} "
            "connected, disjoint teams; make a new swarm file"
        )
    return name_teams(cells, prefixes)


def _list_cells(mesh: "nx.Graph[int]", size: int) -> list[set[int]]:
    """Cut the mesh into cells. One that tolerates no liar joins its smallest adjacent cell."""
    checks.integer("the size of a cell", size, MIN_CELL_SIZE, MAX_CELL_SIZE)
    parts = nx.connected_components(mesh)
    cells = [cell for part in parts for cell in cut_cells(mesh, part, max(size, MIN_TEAM))]
    cells.sort(key=min)
    while small := [c for c in cells if len(c) < MIN_TEAM and nx.node_boundary(mesh, c)]:
        cell = min(small, key=len)
        border = nx.node_boundary(mesh, cell)
        cells.remove(cell)
        min((other for other in cells if other & border), key=len).update(cell)
    return sorted(cells, key=min)


def are_disjoint(teams: Sequence[Team]) -> bool:
    """Tell whether there are several teams, and no agent is in two of them."""
    seats = [agent for team in teams for agent in team.agents]
    return len(teams) > 1 and len(set(seats)) == len(seats)


def compute_capture_risk(team: Deciders) -> float:
    """Return the probability that a team has more liars than it tolerates: a binomial tail."""
    return float(bdtrc(team.faults, team.members.bit_count(), LIAR_SHARE))


def list_disjoint_risks(mesh: "nx.Graph[int]", teams: Sequence[Team]) -> list[str]:
    """Describe what a swarm gives up with disjoint teams, and the teams that no links join."""
    weakest = max(teams, key=lambda team: compute_capture_risk(team.deciders))
    risk = compute_capture_risk(weakest.deciders)
    capture = (
        f"if a random tenth of the members lie, they capture the weakest team, {weakest.prefix}, "
        f"with a probability of {100 * risk:.2g} %; large teams of 3f + 1 members are the safest"
    )
    notes = [capture]
    if len(teams) > 1:
        notes.append("frames need overlaps, and are not glued between disjoint teams")
    if (pieces := nx.number_connected_components(mesh)) > 1:
        notes.append(f"no links join the {pieces:,} pieces of the mesh, so coins may not cross")
    return notes
