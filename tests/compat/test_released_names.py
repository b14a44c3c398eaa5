"""Each module and name of each release loads without a warning. Documented ones have types."""

import importlib
import inspect
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from tests.compat.released_names import find_missing, list_names
from tests.sources import ROOT

#: Inner modules and names whose code is gone. No release exported or documented them.
REMOVED = set(Path(__file__).with_name("removed_names.txt").read_text(encoding="utf-8").split())


@pytest.fixture(scope="module")
def names():
    pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
    pytest.importorskip("amaranth_boards", reason="`make fpga` installs the boards")
    pytest.importorskip("klayout", reason="`make .venv/.layout` installs KLayout")
    try:
        return list_names()
    except (OSError, subprocess.CalledProcessError):
        pytest.skip("this checkout lacks the releases' commits")


def test_only_the_listed_inner_names_are_gone(names):
    assert set(find_missing(names)) == REMOVED


def test_a_pickle_finds_each_class_under_its_old_path_as_todays_object(names):
    classes = 0
    for path in names.keys() - REMOVED:
        for name in names[path]:
            if f"{path}:{name}" not in REMOVED:
                loaded = pickle.loads(f"c{path}\n{name}\n.".encode())
                if inspect.isclass(loaded) and loaded.__module__.startswith("tmesh"):
                    assert (
                        vars(importlib.import_module(loaded.__module__))[loaded.__name__] is loaded
                    )
                    classes += 1
    assert classes > 1000


TYPED = """
import tmesh
from tmesh.core.devices.registration import Registration
from tmesh.core.golden import bounds
from tmesh.core.relax.golden.relax import relax
from tmesh.formats import read_trails
from tmesh.fusion import Reason
from tmesh.legacy.ledger import Ledger
from tmesh.node.ros.dds import Participant
from tmesh.poses.trails.recipe import RECIPE
from tmesh.simulation.poses import flights
from tmesh_hw.geometry import Align
from tmesh_hw.matrix import OperatorMac
from tmesh_sim.engine_cycles import CountingDevice

reveal_type(Registration)
reveal_type(bounds.WEIGHT)
reveal_type(read_trails)
reveal_type(Reason)
reveal_type(Participant)
reveal_type(OperatorMac)
reveal_type(relax)
reveal_type(Ledger)
reveal_type(RECIPE)
reveal_type(flights)
reveal_type(Align)
reveal_type(CountingDevice)
reveal_type(tmesh.fuse([]).reasons[0])
"""


def test_a_type_checker_sees_the_documented_names_that_have_moved(tmp_path):
    command = [sys.executable, "-m", "mypy", "--strict", "-c", TYPED]
    command += ["--cache-dir", ROOT / ".mypy_cache" / "user"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout
    assert 'is "Any"' not in done.stdout
