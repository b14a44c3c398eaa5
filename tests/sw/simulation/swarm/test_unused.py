"""A key that is said to have no effect changes no run, and `tmesh run` warns of it."""

from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.simulation.studies.variation import vary_scenario
from tmesh.simulation.swarm import Scenario, run
from tmesh.simulation.swarm.scenario import SHIPPED
from tmesh.simulation.swarm.unused import find_unused_keys, find_unused_settings

SMALL = Scenario(agents=4, device="model", topology={"kind": "complete"}, seconds=0.03)

#: A value of each key that would change a run in which the key counts.
OTHER_VALUES = {
    "outcomes": 3,
    "majority": 0.1,
    "confidence": 0.1,
    "noise": 3.0,
    "topology.kind": "ring",
    "topology.radius": 0.9,
    "topology.refresh": 0.001,
    "channel.sigma": 2.0,
    "channel.burst_loss": 0.9,
    "channel.recover": 0.01,
    "question.noise": 30.0,
    "question.tolerance_degrees": 0.01,
    "question.one_sided": True,
    "question.stages": True,
    "question.lie": 1.0,
    "question.motion": "parked",
    "question.mission": "ring",
    "question.lie_start": 1.0,
    "question.bias": 1.0,
    "question.blocked": 0.5,
    "question.sensor": "radio",
    "question.measures": ["position"],
    "question.wrong_identities": 0.5,
}

SCENARIOS = {
    "files": ({"evidence": "beliefs.csv", "edges": "links.csv"}, "majority topology.kind"),
    "no preference": ({"confidence": 0.0, "channel": "lan"}, "majority channel.sigma"),
    "choice": ({"question": {"kind": "choice"}, "byzantine": {"stubborn": 1}}, "question.lie"),
    "point": ({"question": {"kind": "point"}}, "noise question.tolerance_degrees"),
    "map": (
        {"question": {"kind": "map"}, "byzantine": {"evidence": 1}},
        "question.noise question.lie",
    ),
}


@pytest.fixture(autouse=True)
def tables(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("beliefs.csv").write_text("0.9,0.1\n" * 4)
    Path("links.csv").write_text("0,1\n1,2\n2,3\n")


def summarise_run(scenario):
    result = run(scenario, seed=1)
    return result.seconds, result.bytes, [answer.certificate.verdict for answer in result.answers]


@pytest.mark.parametrize(("values", "expected"), SCENARIOS.values(), ids=SCENARIOS)
def test_other_values_of_all_unused_keys_give_the_same_run(values, expected):
    scenario = SMALL.varied(**values)
    assert not find_unused_settings(scenario).keys() - {"topology.kind"}
    unused = find_unused_keys(scenario).keys() - {"topology.hops"}  # refused on other meshes
    assert unused >= set(expected.split())
    other = vary_scenario(scenario, {key: OTHER_VALUES[key] for key in unused}, [])
    assert find_unused_settings(other).keys() == unused
    assert summarise_run(other) == summarise_run(scenario)


@pytest.mark.robots
def test_a_key_of_another_kind_is_accepted_and_named_as_unused():
    scenario = SMALL.varied(question={"kind": "point", "sensor": "camera"})
    assert find_unused_settings(scenario).keys() == {"question.sensor"}
    assert summarise_run(scenario) == summarise_run(SMALL.varied(question={"kind": "point"}))
    with pytest.raises(ValueError, match=r"^question: nois: Extra inputs"):
        SMALL.varied(question={"kind": "point", "sensor": "camera", "nois": 1})


@pytest.mark.parametrize("name", SHIPPED)
def test_a_shipped_scenario_has_no_unused_key(name):
    assert find_unused_settings(Scenario.shipped(name).varied(device="model")) == {}


def test_tmesh_run_warns_of_each_unused_key_and_runs(capsys):
    Path("swarm.toml").write_text(
        "agents = 4\ndevice = 'model'\nseconds = 5\nevidence = 'beliefs.csv'\nmajority = 0.6\n"
        "topology.kind = 'ring'\npartitions = [{ start = 7, end = 9, groups = [[0]] }]\n"
    )
    assert main(["run", "swarm.toml"]) == 0
    assert [line for line in capsys.readouterr().err.splitlines() if "warning" in line] == [
        "tmesh: warning: majority has no effect: the file `evidence` replaces it",
        "tmesh: warning: partitions.0 has no effect: the run ends after 5 s, before it",
    ]
