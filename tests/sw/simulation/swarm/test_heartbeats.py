"""Simulated agents learn their links from heartbeats, so the quick relay suits their mesh."""

import itertools
from unittest import mock

import numpy as np
import pytest

import tmesh
from tmesh.simulation.network import Channel, Mesh, RadioNetwork, Topology
from tmesh.simulation.swarm.heartbeats import Heartbeats

AGENTS = 16


def time_decision(**keys):
    scenario = tmesh.Scenario(
        agents=AGENTS, device="model", channel="802.11", question={"kind": "point"}, **keys
    )
    times = [tmesh.run(scenario, seed=seed).answers[0].decided_at for seed in range(2)]
    assert all(len(decided_at) == AGENTS for decided_at in times)
    return np.mean([max(decided_at.values()) for decided_at in times])


@pytest.mark.parametrize("far", ["0.1,0.1", "0.9,0.1"], ids=["weak", "asymmetric"])
def test_further_weak_links_at_most_quadruple_the_time_of_a_line(far, tmp_path):
    def time_line(name, shares):
        pairs = itertools.combinations(range(AGENTS), 2)
        rows = [f"{a},{b},{'1,1' if b - a <= 2 else shares}" for a, b in pairs]
        path = tmp_path / name
        path.write_text("\n".join(["source,target,delivery,reverse_delivery", *rows]))
        return time_decision(edges=str(path), rules={"beat": 0.05, "delta": 1.0})

    assert time_line("weak.csv", far) < 4 * time_line("plain.csv", "0,0")


def test_slow_motion_keeps_the_quick_turns():
    moving = time_decision(topology={"radius": 0.4, "speed": 0.01, "refresh": 0.05})
    assert moving < 1.3 * time_decision(topology={"radius": 0.4})


def test_an_agent_learns_of_a_new_link_by_a_heartbeat_and_of_a_lost_one_by_silence():
    rng = np.random.default_rng(0)
    timed_links = np.array([[0, 0, 1], [0, 1, 2], [10, 0, 2], [10, 1, 2]], dtype=float)
    mesh = Mesh(Topology(kind="edges"), 3, rng, timed_links)
    network = RadioNetwork(Channel.of("802.11"), mesh, rng)
    heartbeats = Heartbeats(network, false_lists={2: 0}, seed=0)
    agents = [mock.Mock(me=agent) for agent in range(3)]
    heartbeats.introduce(agents[0])
    for time, neighbours in {10: 0b010, 12: 0b110, 14: 0b110, 17: 0b100}.items():
        network.now = time
        list(heartbeats.advance(agents))
        mesh.advance(time)
        agents[0].connect.assert_called_with(neighbours)
    agents[0].note_neighbours.assert_any_call(2, 0)
