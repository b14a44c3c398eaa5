"""All that the release e2e02b9 exported, or named on its pages, exists and takes its arguments."""

import importlib
import inspect
import os
import pkgutil
import re
import subprocess
import sys
from pathlib import Path

import pytest

import tmesh
from tests.test_released import ROOT, check_commands, check_make_targets, keeps_name
from tmesh.simulation.network import Channel, Topology
from tmesh.support.importer import find_moved_module, find_moved_name
from tmesh.support.old_paths import MOVED, SCRIPTS

#: The first release's keys warn. Any other warning fails a test.
OLD_KEYS = pytest.mark.filterwarnings("ignore::tmesh.support.deprecation.Deprecated")

#: Fails a program for its own deprecations, but not for those inside old libraries (`make lowest`).
STRICT = "-Werror::DeprecationWarning:__main__"

#: These show today's signature but take the old arguments too. test_calls.py calls each.
TRANSLATED = {
    *("tmesh:Result", "tmesh.swarm:Result", "tmesh:Scenario", "tmesh.swarm:Scenario"),
    *("tmesh.finality:Voter", "tmesh.finality:Voter.hear"),
    "tmesh.network:Channel",
    *("tmesh_hw.blocks:PauliLane", "tmesh_hw.blocks:PauliLane.latency_of"),
    "tmesh_hw.export:verilog",
}

#: Internal modules without a successor. They exported nothing, and no page named them.
REMOVED = {
    *("tmesh.closing", "tmesh_hw.engine.rest", "tmesh_hw.link.global_net"),
    *(f"tmesh.swarm.{name}" for name in ("ballots", "gluing", "gossip", "histories", "opinions")),
    *(
        f"tmesh.swarm.{name}"
        for name in ("proposals", "sampling", "statement", "tallies", "tosses")
    ),
}


def run_python(*arguments):
    """Run Python with its default warnings, which `make test` turns into errors."""
    environment = {**os.environ, "PYTHONWARNINGS": ""}
    return subprocess.run(
        [sys.executable, *arguments], env=environment, capture_output=True, text=True
    )


def test_old_names_take_their_old_arguments(surface):
    lost = {name for name, old in surface["names"].items() if not keeps_name(name, old)}
    of_channels = {name for name in lost if name.startswith("tmesh.network:Channel.")}
    assert all(hasattr(Channel(), name.rpartition(".")[2]) for name in of_channels)
    assert lost - of_channels == TRANSLATED


def test_old_module_paths_exist(surface):
    assert {path for path in surface["modules"] if not importlib.util.find_spec(path)} == REMOVED


def test_old_commands_take_their_flags(surface):
    check_commands(surface["commands"])


def test_make_knows_the_old_targets(surface):
    check_make_targets(surface["make"])


@pytest.mark.parametrize(
    ("call", "ending"),
    [
        ("timing DESIGN=unit SEEDS=2 MISSING=1", '--only "unit" --seeds 2 --missing'),
        ("figures BOARD=icebreaker SEEDS=2", "boards icebreaker --seeds 2"),
        ("bitstream BOARD=icebreaker SEED=3", 'bitstream "icebreaker" --seed 3'),
        ("verilog CONFIG=narrow", "verilog --config narrow"),
        ("test WORKERS=7", "-n 7"),
        ("setup PYTHON=python9", "python9 -m venv"),
    ],
)
def test_old_make_variables_reach_their_commands(call, ending):
    command = ["make", "--dry-run", "--always-make", *call.split()]
    printed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert ending in " ".join(printed.replace("\\\n", " ").split())


def test_the_makefile_reads_every_old_variable(surface):
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    assert set(surface["make_variables"]) <= set(re.findall(r"\$\((\w+)\)", makefile))


@OLD_KEYS
def test_settings_take_each_old_key_with_its_old_default(surface):
    defaults = surface["defaults"]
    assert list(defaults) == surface["keys"]["scenario"]
    for key, value in defaults.items():
        tmesh.Scenario(**{key: value})
    assert set(surface["keys"]["channel"]) <= set(type(Channel()).model_fields)
    assert set(surface["keys"]["topology"]) <= set(Topology.model_fields)


@OLD_KEYS
def test_scenarios_take_each_old_adversary(surface):
    for name in surface["adversaries"]:
        assert tmesh.Scenario(faulty=3, adversary=name).faulty == 3


# The table


@pytest.mark.parametrize(("old", "new"), MOVED.items())
def test_a_row_leads_to_a_present_place_without_a_warning(old, new):
    if ".ros." in old:  # it needed the extra in its release, too
        pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
    new = ":".join(find_moved_name(*new.split(":"))) if ":" in new else find_moved_module(old)
    target = pkgutil.resolve_name(new)
    if ":" not in old:
        names = [name for name, value in vars(target).items() if not inspect.ismodule(value)]
        name = next(
            (name for name in names if name[0] != "_" and f"{old}:{name}" not in MOVED), None
        )
        if name is None:  # a package that exports nothing itself
            assert list(importlib.import_module(old).__path__) == list(target.__path__)
            return
        old, target = f"{old}:{name}", getattr(target, name)
    assert pkgutil.resolve_name(old) is target


def test_a_moved_package_takes_its_modules_and_unknown_names_stay_errors():
    from tmesh.transport.framing import Frame

    assert Frame is importlib.import_module("tmesh.link.framing").Frame
    with pytest.raises(ModuleNotFoundError, match=r"tmesh\.transport\.nothing"):
        importlib.import_module("tmesh.transport.nothing")
    for module in ("tmesh", "tmesh.transport", "tmesh.swarm"):
        with pytest.raises(AttributeError, match=f"'{module}' has no attribute 'nothing'"):
            pkgutil.resolve_name(f"{module}:nothing")


def test_a_new_process_gets_old_names_in_any_order_without_a_warning():
    Path("old.py").write_text(
        "from tmesh_hw.engine.microcode.instruction import Flow\n"
        "from tmesh.swarm.run import run\n"
        "from tmesh.swarm.genesis import Genesis\n"
        "from tmesh.transport import *\n"
        "from tmesh.swarm import *\n"
        "import tmesh\n"
        "assert tmesh.swarm.run is tmesh.run is run\n"
        "assert isinstance(tmesh.swarm.genesis(seeds=3), Genesis)\n"
        "print(Link.__name__, sweep.__name__, tmesh.opcodes.Opcode.__name__)\n",
        encoding="utf-8",
    )
    process = run_python(STRICT, "old.py")
    assert (process.stdout, process.stderr) == ("Link sweep Opcode\n", "")


@pytest.mark.parametrize("module", SCRIPTS)
def test_an_old_script_names_a_command(module, monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", [module, "--help"])
    with pytest.raises(SystemExit, match=r"^0$"):
        exec(importlib.util.find_spec(module).loader.get_code(module), {})
    assert "Usage:" in capsys.readouterr().out


def test_an_old_script_runs_its_command():
    process = run_python("-m", "tmesh_hw.ip.package", "--tables", "--out=unused")
    assert "s_axis_tdata" in process.stdout, process.stderr
    assert "deprecated: use tmesh verilog" in process.stderr


def test_the_page_names_each_removed_module():
    page = (ROOT / "extras/legacy/tmesh_legacy/first_release/README.md").read_text(encoding="utf-8")
    assert [path for path in REMOVED if not re.search(rf"\b{path.split('.')[-1]}\b", page)] == []
