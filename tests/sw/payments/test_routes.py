"""The rule "Two routes": no single member strands a coin, if the mesh has another way."""

import contextlib
import itertools
import random

import networkx as nx
import pytest

from tmesh.consensus.wire.bitmasks import bitmap, bits
from tmesh.payments import Output, Transfer
from tmesh.payments.routes import RouteMap

from .harness import PERIOD, LedgerSwarm

SHARING_RING = {"a": [0, 1, 2, 3], "b": [3, 4, 5, 6], "c": [6, 7, 8, 9], "d": [0, 9, 10, 11]}
DISJOINT_RING = {name: list(range(4 * n, 4 * n + 4)) for n, name in enumerate("abcd")}
BRIDGES = [(3, 4), (7, 8), (11, 12), (0, 15)]


def link_within(teams):
    return {pair for team in teams.values() for pair in itertools.combinations(sorted(team), 2)}


def draw_mesh(rng):
    """Return teams that share some members, and the mesh. A few agents are in no team."""
    teams = {
        str(n): {*range(5 * n, 5 * n + 4), *rng.sample(range(35), rng.choice([0, 0, 1]))}
        for n in range(7)
    }
    mesh = nx.empty_graph(35)
    mesh.add_edges_from(link_within(teams))
    mesh.add_edges_from(rng.sample(range(35), 2) for _ in range(rng.randint(0, 14)))
    return teams, mesh


def is_joined(mesh, agents, source, target):
    return any(
        part & source and part & target for part in nx.connected_components(mesh.subgraph(agents))
    )


@pytest.mark.parametrize("seed", range(20))
def test_the_carriers_survive_each_death_that_the_whole_mesh_survives(seed):
    teams, mesh = draw_mesh(random.Random(seed))
    masks = {name: bitmap(team) for name, team in teams.items()}
    routes = RouteMap(masks, [bitmap(mesh[agent]) for agent in range(35)])
    for source, target in itertools.combinations(teams, 2):
        ends = teams[source], teams[target]
        carriers = set(bits(routes.find_carriers(source, target)))
        assert is_joined(mesh, carriers, *ends) == is_joined(mesh, mesh, *ends)
        if all(is_joined(mesh, set(mesh) - {dead}, *ends) for dead in carriers):
            assert all(is_joined(mesh, carriers - {dead}, *ends) for dead in carriers)


def test_teams_with_two_links_between_them_need_no_other_carrier():
    mesh = nx.Graph([*link_within(DISJOINT_RING), *BRIDGES, (2, 5)])
    masks = {name: bitmap(team) for name, team in DISJOINT_RING.items()}
    routes = RouteMap(masks, [bitmap(mesh[agent]) for agent in range(16)])
    assert list(bits(routes.find_carriers("a", "b"))) == list(range(8))


@pytest.mark.parametrize("ledger", [True, 2])
@pytest.mark.parametrize(
    ("teams", "bridges"),
    [(SHARING_RING, []), (DISJOINT_RING, BRIDGES)],
    ids=["sharing", "disjoint"],
)
def test_a_coin_passes_a_dead_member_the_other_way_round_a_ring(teams, bridges, ledger):
    dead, payer, payee = 3, 1, 5
    size = 1 + max(map(max, teams.values()))
    rules = [{"prefix": prefix, "agents": agents} for prefix, agents in teams.items()]
    links = sorted({*link_within(teams), *bridges})
    with contextlib.closing(LedgerSwarm(size, links=links, teams=rules, ledger=ledger)) as swarm:
        for number in set(range(size)) - {dead}:
            swarm.add_host(number, follows_all=False)
        keys, secret = swarm.genesis.keys, swarm.signers[payer].secret
        transfer = Transfer([], [Output(keys[payer], "credit", 30, keys[payee], "b")], team="a")
        swarm.submit(payer, transfer.sign(swarm.roster.swarm_id, [secret]), "a")
        swarm.run_until(15 * PERIOD)
        assert swarm.hosts[payee].keeper.store.list_coins(keys[payee]) == transfer.list_coins()


@pytest.mark.parametrize("seed", range(10))
def test_the_unreachable_teams_are_those_without_a_chain_of_linked_teams(seed):
    teams, mesh = draw_mesh(random.Random(seed))
    masks = {name: bitmap(team) for name, team in teams.items()}
    routes = RouteMap(masks, [bitmap(mesh[agent]) for agent in range(35)])
    members = set().union(*teams.values())
    apart = [name for name in teams if not is_joined(mesh, members, teams["0"], teams[name])]
    assert routes.list_unreachable() == apart
