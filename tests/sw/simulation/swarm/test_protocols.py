"""A scenario chooses its protocol, and one of *sections* needs nothing of earlier releases."""

import inspect
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tmesh.simulation.studies.study import Study
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh.support.deprecation import Deprecated
from tmesh.support.errors import InvalidInput, NotSupported

SMALL = Scenario(agents=4, majority=1.0, device="model", topology={"kind": "complete"})
CHOICE = SMALL.varied(question={"kind": "choice"})

#: Runs the commands of a user of *sections*, and prints the modules that they must not load.
PROGRAM = """
import sys
from tmesh.cli import main
for command in ("--help", "run point.toml --json run.json", "campaign study.toml --workers 1"):
    assert main(command.split()) == 0
print("loaded:", *sorted(m for m in sys.modules if m.startswith(("tmesh_legacy.", "tmesh_lab"))))
"""


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("point.toml").write_text(
        "agents = 4\ndevice = 'model'\ntopology.kind = 'complete'\nquestion.kind = 'point'\n"
        "byzantine.stubborn = 1\n"
    )
    Path("study.toml").write_text("scenario = 'point.toml'\nseeds = 1\nvary.agents = [4]\n")


@pytest.mark.slow
def test_a_run_and_a_campaign_of_sections_load_nothing_of_legacy():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines()[-1] == "loaded:"


@pytest.mark.parametrize(("scenario", "kind"), [(CHOICE, SectionResult), (SMALL, tmesh.Result)])
def test_either_protocol_runs_and_measures_a_unanimous_swarm(scenario, kind):
    result = tmesh.run(scenario)
    assert type(result) is kind
    metrics = scenario.protocol.measure(result)
    assert (metrics["decided"], metrics["followed"], metrics["split"]) == (True, True, False)
    assert metrics["seconds"] == result.seconds


def test_only_rounds_replaces_a_floating_point_device():
    with pytest.raises(NotSupported, match="reference: agents sign the bits of exact devices"):
        tmesh.run(CHOICE.varied(device="reference"))
    with pytest.warns(Deprecated, match="`model` runs instead"):
        assert tmesh.run(SMALL.varied(device="reference")).device == "model"


def test_sections_has_no_round_model():
    study = Study(scenario="point.toml", model="rounds", vary={"agents": [4]})
    with pytest.raises(InvalidInput, match=r'agents 4: model: .* question needs "messages"'):
        study.combinations()


def test_the_keys_of_rounds_come_last_and_sections_refuses_each():
    values = {"decisions": 2, "successive": True, "subsets": [{"name": "a", "agents": [0, 1]}]}
    assert list(Scenario.model_fields)[-3:] == list(values)
    for key, value in values.items():
        assert "*rounds*" in Scenario.model_fields[key].description
        SMALL.varied(**{key: value})
        with pytest.raises(InvalidInput, match="belong to scenarios without it"):
            CHOICE.varied(**{key: value})


def test_run_is_the_function_in_its_source():
    assert Path(tmesh.run.__code__.co_filename).name == "runner.py"
    assert inspect.unwrap(tmesh.run) is tmesh.run
