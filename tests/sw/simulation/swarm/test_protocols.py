"""A scenario chooses its protocol, and refuses the keys that no protocol has."""

import inspect
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tmesh.cli import main
from tmesh.simulation.swarm import Scenario, SectionResult
from tmesh.simulation.swarm.scenario import SHIPPED
from tmesh.support.errors import InvalidInput

SMALL = Scenario(agents=4, majority=1.0, device="model", topology={"kind": "complete"})

#: Runs a user's commands, and prints the modules that they must not load.
PROGRAM = """
import sys
from tmesh.cli import main
for command in ("--help", "run point.toml --json run.json", "campaign study.toml --workers 1"):
    assert main(command.split()) == 0
print("loaded:", *sorted(m for m in sys.modules if m.startswith("tmesh_lab")))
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
def test_a_run_and_a_campaign_do_not_load_the_lab():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.splitlines()[-1] == "loaded:"


def test_a_scenario_without_a_question_decides_a_choice():
    result = tmesh.run(SMALL)
    assert type(result) is SectionResult
    assert result.certificates == tmesh.run(SMALL.varied(question={"kind": "choice"})).certificates
    metrics = SMALL.protocol.measure(result)
    assert (metrics["decided"], metrics["followed"], metrics["split"]) == (True, True, False)
    assert metrics["seconds"] == result.seconds


@pytest.mark.parametrize("scenario", [Scenario(), Scenario.default()], ids=["bare", "default"])
def test_the_default_scenarios_ask_for_a_choice(scenario):
    assert [question.kind for question in scenario.questions] == ["choice"]


def test_payments_replace_the_choice_that_a_scenario_does_not_state():
    assert SMALL.varied(payments={}).questions == []


@pytest.mark.parametrize("name", SHIPPED)
def test_a_shipped_scenario_states_no_version(name):
    assert "ledger" not in Scenario.shipped(name).rules


@pytest.mark.parametrize(("key", "name"), [("device", "reference"), ("config", "ecpix5")])
def test_a_retired_device_or_configuration_is_refused_by_name(key, name):
    with pytest.raises(tmesh.InvalidInput, match=f"{key} .*'{name}'"):
        SMALL.varied(**{key: name})


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("decisions = 2", "decisions: "),
        ("successive = true", "successive: "),
        ("subsets = [{ name = 'a', agents = [0, 1] }]", "subsets: "),
        ("states = 'states.csv'", "states: "),
        ("faulty = 1", "faulty: "),
        ("rules.kappa = 4", "rules: kappa: "),
        ("rules.f = 14", "rules: f: "),
        ("rules.arithmetic = 5", "rules: arithmetic: this rule is no choice"),
        ("byzantine.deaf = 1", "byzantine: 'deaf' is none of"),
        ("ledger.load = 1", "ledger: the table of a ledger's settings is [payments]"),
    ],
)
def test_a_key_or_liar_that_does_not_exist_is_refused_by_name(line, name, capsys):
    Path("own.toml").write_text(f"agents = 4\n{line}\n")
    assert main(["run", "own.toml"]) == 2
    [complaint] = capsys.readouterr().err.splitlines()
    assert complaint.startswith(f"tmesh: own.toml: {name}")


def test_payments_are_no_stream():
    with pytest.raises(InvalidInput, match="hertz: a stream certifies"):
        SMALL.varied(payments={}, hertz=5)


@pytest.mark.parametrize(
    ("keys", "design"),
    [
        ({}, "ulx3s-25f-tensor"),
        ({"payments": {}}, "ulx3s-25f-tensor"),
        ({"question": {"kind": "frames"}}, "ulx3s-25f-tensor"),
        ({"question": {"kind": "frames"}, "config": "ecpix5-tensor"}, "ecpix5-tensor"),
        ({"question": {"kind": "point", "then": {"kind": "trail"}}}, "ecpix5-trail"),
        ({"question": {"kind": "map"}, "config": "ulx3s-25f-tensor"}, "ecpix5-map"),
        ({"question": {"kind": "trail", "then": {"kind": "direction"}}}, "ecpix5-trail"),
        ({"device": "serial:/dev/ttyUSB0"}, None),
        ({"device": "serial:/dev/ttyUSB0", "config": "ecpix5-map"}, "ecpix5-map"),
    ],
    ids=str,
)
def test_the_default_design_suits_the_questions(keys, design):
    assert SMALL.varied(**keys).choose_core() == design


def test_run_is_the_function_in_its_source():
    assert Path(tmesh.run.__code__.co_filename).name == "runner.py"
    assert inspect.unwrap(tmesh.run) is tmesh.run
