"""Scenarios on a shared radio."""

import math
from collections import Counter
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.public_data import find_data
from tmesh.cli.report.run_summary import format_run
from tmesh.consensus.seam import Broadcast
from tmesh.consensus.sections import SectionAgent, frame
from tmesh.simulation.network import Channel, Mesh, RadioNetwork, Topology
from tmesh.simulation.swarm.scenario import Scenario
from tmesh.simulation.swarm.signatures import CountingKeys
from tmesh.simulation.swarm.world import SectionWorld

AGGREGATE = {"rules": {"aggregate": True}, "stand_in": True}


def make_scenario(**changes):
    values = {
        "agents": 16,
        "device": "model",
        "question": {"kind": "choice"},
        "topology": {"kind": "grid"},
        "channel": {"model": "802.11", "loss": 0.08},
        "seconds": 60.0,
    }
    return Scenario(**values | changes)


@pytest.mark.parametrize("radio", ["802.11", "802.15.4"])
def test_a_grid_certifies_the_favourite_of_the_majority(radio):
    result = tmesh.run(make_scenario(channel=radio, majority=0.8))
    assert (result.decided, result.answers[0].value) == (1, "0")
    result.answers[0].certificate.verify(result.genesis)


def test_the_bytes_on_air_include_the_headers_of_the_radio():
    sizes = []

    class Listener(SectionAgent):
        def _take_effects(self):
            effects = super()._take_effects()
            sizes.extend(len(effect.frame) for effect in effects if isinstance(effect, Broadcast))
            return effects

    with mock.patch.object(SectionWorld, "agent_class", Listener):
        result = tmesh.run(make_scenario())
    assert result.bytes == sum(sizes) + 178 * len(sizes)
    assert 0.98 * result.bytes <= sum(result.air.bytes) <= result.bytes  # some are still queued
    assert sum(result.air.airtime) == pytest.approx(8 * result.bytes / 6e6, rel=0.1)


def test_shared_checks_and_the_stand_in_change_no_result():
    pytest.importorskip("py_arkworks_bls12381")
    scenario = make_scenario(rules={"aggregate": True}, byzantine={"black-hole": 3})
    fast = tmesh.run(scenario.varied(stand_in=True))
    with (
        mock.patch.object(CountingKeys, "recall_check", return_value=False),
        mock.patch.object(frame, "_SHARED_BYTES", 0),
    ):
        real = tmesh.run(scenario)
    real.answers[0].certificate.verify(real.genesis)
    for figure in ("air", "seconds", "checked", "pairings", "history"):
        assert getattr(fast, figure) == getattr(real, figure)
    assert fast.answers[0].decided_at == real.answers[0].decided_at


def test_agents_that_restart_during_a_partition_decide_after_it():
    split = {"start": 0.0, "end": 3.5, "groups": [list(range(8))]}
    result = tmesh.run(make_scenario(partitions=[split], kills=6, question={"kind": "point"}))
    assert result.answers[0].right
    assert min(result.answers[0].decided_at.values()) > 3.5


def test_agents_that_move_decide():
    result = tmesh.run(make_scenario(topology={"radius": 0.45, "speed": 0.3, "refresh": 0.1}))
    assert result.answers[0].right


def test_an_agent_that_signs_two_openings_is_excluded():
    result = tmesh.run(make_scenario(byzantine={"equivocate": [5]}, question={"kind": "point"}))
    assert result.excluded == [5]
    assert result.answers[0].right


def test_each_direction_of_a_link_delivers_its_measured_share():
    delivery = {(0, 1): 0.9, (1, 0): 0.3, (1, 2): 1.0, (2, 1): 1.0, (0, 2): 0.5}
    rng = np.random.default_rng(0)
    mesh = Mesh(Topology(kind="edges"), 3, rng, np.array([[0, 1], [1, 2]]))
    network = RadioNetwork(Channel.of({"model": "802.11", "loss": 0.2}), mesh, rng, (), delivery)
    heard = Counter()
    for source in [0, 1, 2] * 1000:
        network.broadcast(source, source, 10)
        heard.update((sender, receiver) for _, receiver, sender in network.window(math.inf))
    assert heard == pytest.approx({link: 800 * share for link, share in delivery.items()}, abs=45)


def test_a_mute_agent_in_the_middle_of_a_line_leaves_only_provisional_values(tmp_path):
    edges = tmp_path / "line.csv"
    edges.write_text("source,target\n" + "".join(f"{a},{a + 1}\n" for a in range(6)))
    changes = {"agents": 7, "topology": {}, "edges": str(edges), "byzantine": {"mute": [4]}}
    result = tmesh.run(make_scenario(**changes, majority=1.0, seconds=10.0))
    assert (result.decided, result.quorum_connected, result.parts) == (0, False, (4, 2))
    estimates = [(e.agents, e.verdict.result) for e in result.answers[0].provisional]
    assert estimates == [((0, 1, 2, 3), "0"), ((5, 6), "0")]
    assert "No quorum is connected" in format_run(result)


def test_too_many_mute_agents_are_named_as_the_cause():
    changes = {"agents": 4, "topology": {"kind": "complete"}, "byzantine": {"mute": 2}}
    result = tmesh.run(make_scenario(**changes, seconds=1.0))
    assert "mute agents leave 1 part of at most 2 agents" in format_run(result)


@pytest.mark.slow
def test_the_radios_of_grenoble_decide_on_their_measured_links():
    edges = str(find_data("grenoble-radio/grenoble.k7.gz"))
    changes = {"agents": 50, "topology": {}, "edges": edges, "edges_where": {"channel": 26}}
    result = tmesh.run(make_scenario(**changes, channel="802.15.4", **AGGREGATE, seconds=600.0))
    assert result.answers[0].right
    assert result.decided == 1


def test_the_shipped_thousand_has_fifteen_neighbours_and_decides_in_small():
    shipped = Scenario.shipped("thousand")
    mesh = Mesh(shipped.topology, shipped.agents, np.random.default_rng(0))
    assert np.mean([len(near) for near in mesh.neighbours]) == pytest.approx(15, abs=0.5)
    assert tmesh.run(shipped.varied(agents=20, topology={"radius": 0.5})).answers[0].right
