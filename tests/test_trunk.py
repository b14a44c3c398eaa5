"""The tensor core and its protocol run in a copy without the application."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.sources import TOPS
from tests.sw.node.links import find_free_port
from tmesh.simulation import pose_names
from tmesh.support.owners import OWNERS
from tmesh_robots.simulation.false_ranges import TRAIL_LIES
from tmesh_robots.simulation.false_worlds import MAP_LIES
from tmesh_robots.simulation.missions import MISSIONS
from tmesh_robots.simulation.motions import MOTIONS

ROOT = Path(__file__).parents[1]


def locate_package(package):
    return Path(TOPS[package.partition(".")[0]], *package.split("."))


@pytest.fixture(scope="module")
def trunk(tmp_path_factory):
    copy = tmp_path_factory.mktemp("trunk")
    for top in set(TOPS.values()):
        shutil.copytree(ROOT / top, copy / top, ignore=shutil.ignore_patterns("__pycache__"))
    for name in "Makefile", ".python-version":
        shutil.copy(ROOT / name, copy)
    for package in OWNERS:
        shutil.rmtree(copy / locate_package(package))
    # An editable install would still find the deleted packages in the checkout.
    extras = str(ROOT / "extras")
    program = f"import sys; sys.path[:] = [p for p in sys.path if not p.startswith({extras!r})]"
    (copy / "sw/sitecustomize.py").write_text(program, encoding="utf-8")
    return copy


def build_environment(trunk):
    """Return the variables with which the tools of this environment use the copy's sources."""
    inherited = {name: text for name, text in os.environ.items() if not name.startswith("MAKE")}
    sources = os.pathsep.join(str(trunk / top) for top in set(TOPS.values()))
    return inherited | {"PYTHONPATH": sources}


def run_make(trunk, *words):
    installed = "--old-file=.venv/.run", "--old-file=.venv/.dev"
    command = ["make", "-s", *installed, f"TMESH={sys.executable} -m tmesh", *words]
    environment = build_environment(trunk)
    return subprocess.run(command, cwd=trunk, env=environment, capture_output=True, text=True)


@pytest.mark.slow
def test_make_run_glues_the_teams(trunk):
    done = run_make(trunk, "run")
    assert done.returncode == 0, done.stderr
    assert "the verdict commit" in done.stdout
    assert "look for a common frame" not in done.stdout
    assert (trunk / "build/gossip.json").exists()
    assert "1 part of 100 agents" in " ".join(
        (trunk / "build/teams.txt").read_text("utf-8").split()
    )
    assert "merged its blocks to the same digest" in " ".join(done.stdout.split())


@pytest.mark.slow
def test_the_step_is_exported(trunk):
    done = run_make(trunk, "verilog", "BLOCK=tensor-step", "ARGS=--name=step")
    assert done.returncode == 0, done.stderr
    assert "module step" in (trunk / "build/verilog/step.v").read_text(encoding="utf-8")


@pytest.mark.slow
@pytest.mark.long_cases(name=["tensor_"])
@pytest.mark.parametrize("name", ["tensor_partial_trace", "tensor_weigh", "tensor_"])
def test_the_tensor_benches_pass(trunk, name):
    done = run_make(trunk, "sim", f"ONLY={name}")
    assert done.returncode == 0, done.stdout + done.stderr
    assert name.replace("_", "-") in done.stdout


@pytest.mark.slow
def test_real_nodes_decide(trunk):
    program = f"""
import asyncio, logging, tmesh
from tmesh.cli import main
logging.basicConfig()
main("node init robot --address 127.0.0.1:{find_free_port()}".split())
main("genesis robot/member.json --output robot/swarm.json".split())
async def decide():
    async with tmesh.Node("robot") as node:
        print((await node.decide("pad", {{"east": 1.0}})).value)
asyncio.run(decide())
"""
    command = [sys.executable, "-c", program]
    done = subprocess.run(command, cwd=trunk, env=build_environment(trunk), capture_output=True)
    assert done.stdout.split()[-1:] == [b"east"], done.stderr.decode()


@pytest.mark.slow
def test_a_mission_fails_in_one_line(trunk):
    done = run_make(trunk, "mission")
    (line,) = (line for line in done.stderr.splitlines() if not line.startswith("make"))
    assert done.returncode != 0
    assert "lacks the application folders" in line


def test_the_names_in_scenarios_are_those_of_the_applications_tables():
    assert tuple(MOTIONS) == pose_names.MOTION_NAMES
    assert tuple(MISSIONS) == pose_names.MISSION_NAMES
    assert tuple(MAP_LIES) == pose_names.MAP_LIE_NAMES
    assert tuple(TRAIL_LIES) == pose_names.TRAIL_LIE_NAMES


def test_the_architecture_names_the_owner_of_each_folder_outside_the_trunk():
    page = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8")
    lists = re.findall(r"(?m)^- \*\*(application)\*\*: (.+)", page)
    stated = {path: owner for owner, paths in lists for path in re.findall(r"`([^`]+)`", paths)}
    assert stated == {locate_package(name).as_posix(): owner for name, owner in OWNERS.items()}
