"""Plug-ins run as their files are now, and their failures are not called T-MESH's bugs."""

import os
import sys
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.simulation.network import GilbertElliott
from tmesh.simulation.studies.cells import decode_cell, encode_cell, list_inputs, open_cell
from tmesh.simulation.swarm import Scenario
from tmesh.support import plugins
from tmesh.support.errors import SimulationError

PLUGIN = """\
import sys
from tmesh.simulation.network import GilbertElliott

class Slow(GilbertElliott):
    "It inherits the name of its base."

    def delays(self, rng, count):
        {statement}
"""


@pytest.fixture(autouse=True)
def users_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(plugins, "_user_modules", set())
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    Path("ring.csv").write_text("0,1\n1,2\n2,3\n3,0\n")
    Path("swarm.toml").write_text(
        "agents = 4\ndevice = 'model'\nedges = 'ring.csv'\nchannel.model = 'slow:Slow'\n"
        "question.kind = 'choice'\n"
    )


def load_with(statement):
    Path("slow.py").write_text(PLUGIN.format(statement=statement))
    os.utime("slow.py", (0, 0))  # neither time nor size shows an edit
    return Scenario.load("swarm.toml")


def test_an_edited_file_gives_another_class_and_another_cell():
    first, second = load_with("return [1]"), load_with("return [2]")
    assert [scenario.channel.delays(None, 1) for scenario in (first, second)] == [[1], [2]]
    assert encode_cell(first) != encode_cell(second)
    assert decode_cell(encode_cell(second)).channel.delays(None, 1) == [2]
    with pytest.raises(SimulationError, match=r"slow\.py: a worker has another version"):
        decode_cell(encode_cell(first))


def test_a_plugin_does_not_replace_the_class_that_it_derives_from():
    load_with("return [1]")
    Path("shy.py").write_text(
        "from tmesh.simulation.swarm import Scenario\n"
        "class Shy(Scenario().find_adversary('mute')): pass"
    )
    find_adversary = Scenario().find_adversary
    mute = find_adversary("mute")
    assert find_adversary("shy.py:Shy").__bases__ == (mute,)
    assert find_adversary("mute") is mute
    assert type(Scenario(channel={"loss": 0.1}).channel) is GilbertElliott


def test_a_table_that_changes_during_a_run_voids_it():
    cell = encode_cell(load_with("return [1]"))
    with pytest.raises(SimulationError, match=r"ring\.csv: a worker has another"), open_cell(cell):
        Path("ring.csv").write_text("0,1\n1,2\n2,3\n")


def test_a_module_that_a_plugin_imports_is_an_input_and_part_of_the_cell(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    cells = []
    for seconds in (1, 2):
        Path("delay_table.py").write_text(f"SECONDS = {seconds}\n")
        for name in [name for name in sys.modules if name.startswith("tmesh_plugin_")]:
            monkeypatch.delitem(sys.modules, name)  # as in a new process
        scenario = load_with("from delay_table import SECONDS")
        cells.append(encode_cell(scenario))
    assert cells[0] != cells[1]
    assert tmp_path / "delay_table.py" in list_inputs(scenario)


@pytest.mark.parametrize(
    ("statement", "status", "reason"),
    [
        ("return 1 / 0", 2, "slow.py: line 8: the plug-in raised ZeroDivisionError"),
        ("import no_such_module", 2, "the plug-in raised ModuleNotFoundError"),
        ("sys.exit(0)", 2, "slow.py: line 8: the plug-in raised SystemExit"),
        ("return (", 2, "SyntaxError"),
        ("return None", 1, "a bug of T-MESH or of the plug-in slow.py"),
    ],
)
def test_a_failing_plugin_is_named_in_one_line(statement, status, reason, capsys):
    Path("slow.py").write_text(PLUGIN.format(statement=statement))
    assert main(["run", "swarm.toml"]) == status
    [line] = capsys.readouterr().err.splitlines()
    assert reason in line


def test_a_function_may_have_annotations_that_only_a_type_checker_knows():
    Path("judges.py").write_text("def judge(transfer: Transfer) -> Belief:\n    return 0.25\n")
    assert plugins.load_function("judge", "judges.py:judge", ["transfer"])(None) == 0.25
