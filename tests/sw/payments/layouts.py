"""Draws the teams, links and liars of a schedule, within the bounds of the ledger's promises."""

import itertools
from typing import NamedTuple

from tests.sw.consensus.sections.schedules import draw_sparse_links


class Layout(NamedTuple):
    """A swarm's teams. The members of each hear one another, and `bridges` are further links."""

    teams: dict
    bridges: tuple = ()
    #: The members that could each cut a route. The promise on routes covers only one such liar.
    gateways: frozenset = frozenset()


LAYOUTS = {
    "two overlapping teams": Layout({"a": [0, 1, 2, 3], "b": [2, 3, 4, 5]}),
    "a chain of teams": Layout({"a": [0, 1, 2, 3], "b": [2, 3, 4, 5], "c": [4, 5, 6, 7]}),
    "a ring of teams": Layout(
        {"a": [0, 1, 2, 3], "b": [3, 4, 5, 6], "c": [0, 6, 7, 8]}, gateways=frozenset({0, 3, 6})
    ),
    "two disjoint teams": Layout(
        {"a": [0, 1, 2, 3], "b": [4, 5, 6, 7]}, ((2, 4), (3, 5)), frozenset({2, 3, 4, 5})
    ),
    "a ring of disjoint teams": Layout(
        {"a": [0, 1, 2, 3], "b": [4, 5, 6, 7], "c": [8, 9, 10, 11]},
        ((3, 4), (7, 8), (0, 11)),
        frozenset({0, 3, 4, 7, 8, 11}),
    ),
}

#: Large swarms are rare, since they take longest.
WEIGHTS = {"one team": 22} | dict(zip(LAYOUTS, [5, 2, 3, 3, 1], strict=True))


def draw_swarm(rng):
    """Return the name of a layout, its size, its liars, and the options of a `LedgerSwarm`."""
    (name,) = rng.choices(list(WEIGHTS), list(WEIGHTS.values()))
    if name in LAYOUTS:
        return name, *draw_teams(LAYOUTS[name], rng)
    (size,) = rng.choices([4, 5, 6, 7], [14, 2, 1, 3])
    members = rng.sample(range(size), size)
    liars = members[: (size - 1) // 3 - (rng.random() < 0.1)]
    links = draw_sparse_links(members[len(liars) :], liars, rng)
    return name, size, liars, {"links": rng.choice([links, None])}


def draw_teams(layout, rng):
    teams = layout.teams.values()
    size = 1 + max(map(max, teams))
    liars = []
    for agent in rng.sample(range(size), size):
        if all(len({agent, *liars} & set(group)) < 2 for group in [*teams, layout.gateways]):
            liars.append(agent)
    links = {pair for agents in teams for pair in itertools.combinations(agents, 2)}
    rules = [{"prefix": prefix, "agents": agents} for prefix, agents in layout.teams.items()]
    return size, liars, {"links": sorted(links.union(layout.bridges)), "teams": rules}
