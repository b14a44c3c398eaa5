"""Scenarios beyond a limit are refused at once, and those of real studies are not."""

import numpy as np
import pytest

from tmesh.simulation.network import Mesh, Topology
from tmesh.simulation.swarm import Scenario, run
from tmesh.simulation.swarm.limits import estimate_links
from tmesh.support.errors import InvalidInput

COMPLETE, RING = {"kind": "complete"}, {"kind": "ring"}


def chain_questions(count):
    question = {"kind": "point"}
    for _ in range(count - 1):
        question = {"kind": "point", "then": question}
    return question


TOO_LARGE = {
    "kills: 2,000,000,000, over the limit of 100,000": {"kills": 2_000_000_000},
    "agents: 65,536, over the limit of 16,384": {"agents": 65_536, "topology": COMPLETE},
    "links of this geometric mesh": {"agents": 16_000},
    "links of this ring mesh: 16,000,000": {"agents": 16_000, "topology": RING | {"hops": 1000}},
    "links of this torus mesh": {"agents": 16_000, "topology": {"kind": "torus", "hops": 40}},
    "not connected with radius 0.001": {"agents": 16_000, "topology": {"radius": 0.001}},
    "partitions: 5,000": {"partitions": [{"start": 0, "end": 1, "groups": [[0]]}] * 5000},
    "questions: 2,000": {"question": chain_questions(2000)},
    "below the limit of 1e-06 s": {"channel": {"minimum": 1e-12, "spread": 0}},
}


@pytest.mark.parametrize(("reason", "values"), TOO_LARGE.items(), ids=TOO_LARGE)
def test_a_scenario_beyond_a_limit_is_refused_with_its_size(reason, values):
    with pytest.raises(InvalidInput, match=reason):
        Scenario(**values)


@pytest.mark.parametrize(
    "values",
    [
        {"agents": 4000, "topology": {"radius": 0.035}, "question": {"kind": "choice"}},
        {"agents": 4096, "topology": {"radius": 2}},
        {"agents": 16_384, "topology": COMPLETE},
        {"agents": 16_384, "topology": RING, "kills": 100_000},
        {"question": chain_questions(64)},
    ],
)
def test_a_scenario_at_the_limits_is_accepted(values):
    scenario = Scenario(**values)
    assert Scenario.model_validate_json(scenario.model_dump_json()) == scenario


def test_messages_refuse_a_complete_mesh_that_only_the_round_model_holds():
    with pytest.raises(InvalidInput, match="complete mesh: 8,390,656, over the limit of 8,388,608"):
        run(Scenario(agents=4097, topology=COMPLETE))


@pytest.mark.parametrize(
    ("table", "tolerance"),
    [({"radius": 0.3}, 0.1), (RING | {"hops": 7}, 0), ({"kind": "torus", "hops": 3}, 0)],
)
def test_the_estimate_of_links_fits_a_drawn_mesh(table, tolerance):
    topology = Topology(**table)
    links = sum(map(len, Mesh(topology, 400, np.random.default_rng(0)).neighbours)) / 2
    assert estimate_links(topology, 400) == pytest.approx(links, rel=tolerance)


def test_a_least_delay_below_the_clocks_resolution_does_not_end_the_run():
    channel = {"minimum": 1e-300, "spread": 0.001}
    scenario = Scenario(agents=4, majority=1.0, topology=COMPLETE, channel=channel, device="model")
    assert run(scenario).decided == 1
