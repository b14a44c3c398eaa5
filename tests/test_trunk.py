"""The trunk names no extra, and runs in a copy without them."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.sources import MODULES, ROOT, TOPS
from tests.sw.node.links import find_free_port

TRUNK = "hw", "sw", "sim"

#: The only modules of the trunk that name an extra, each with the reason.
POINTERS = {
    "tmesh.cli.main": "tmesh ros",
    "tmesh.cli.lab": "tmesh measure",
    "tmesh.cli.check": "tmesh check oracles",
    "tmesh.cli.protocols": "tmesh protocols",
    "tmesh.cli.run": "tmesh run --linear",
    "tmesh.fusion": "documented names, such as Trail",
    "tmesh.formats": "documented names, such as read_trails",
}


def test_only_commands_and_documented_names_point_to_an_extra():
    """The search in the text also finds imports for type checkers, and names in strings."""
    extra = re.compile("|".join(package for package, top in TOPS.items() if top not in TRUNK))
    pointers = {
        name
        for name, path in MODULES.items()
        if TOPS[name.partition(".")[0]] in TRUNK and extra.search(path.read_text(encoding="utf-8"))
    }
    assert pointers == POINTERS.keys()


@pytest.fixture(scope="module")
def trunk(tmp_path_factory):
    copy = tmp_path_factory.mktemp("trunk")
    for top in *TRUNK, "tests", "docs", "examples":
        shutil.copytree(ROOT / top, copy / top, ignore=shutil.ignore_patterns("__pycache__"))
    for name in "Makefile", ".python-version", "conftest.py", "pyproject.toml":
        shutil.copy(ROOT / name, copy)
    # An editable install would still find the extras in the checkout. Their entry points stay.
    extras = str(ROOT / "extras")
    program = f"import sys; sys.path[:] = [p for p in sys.path if not p.startswith({extras!r})]"
    (copy / "sw/sitecustomize.py").write_text(program, encoding="utf-8")
    return copy


def build_environment(trunk):
    """Return the variables with which the tools of this environment use the copy's sources."""
    inherited = {name: text for name, text in os.environ.items() if not name.startswith("MAKE")}
    sources = os.pathsep.join(str(trunk / top) for top in TRUNK)
    return inherited | {"PYTHONPATH": sources}


def run_python(trunk, *words):
    command, environment = [sys.executable, *words], build_environment(trunk)
    return subprocess.run(command, cwd=trunk, env=environment, capture_output=True, text=True)


def run_make(trunk, *words):
    installed = "--old-file=.venv/.run", "--old-file=.venv/.dev"
    command = ["make", "-s", *installed, f"TMESH={sys.executable} -m tmesh", *words]
    environment = build_environment(trunk)
    return subprocess.run(command, cwd=trunk, env=environment, capture_output=True, text=True)


@pytest.mark.long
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
@pytest.mark.long_cases(name=["tensor_weigh", "tensor_"])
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
    done = run_python(trunk, "-c", program)
    assert done.stdout.split()[-1:] == ["east"], done.stderr


@pytest.mark.slow
def test_the_design_of_the_bitstream_elaborates(trunk):
    pytest.importorskip("amaranth_boards")
    program = """
from tmesh_hw.boards import BOARDS, build
print(*BOARDS, "cell" in build.write_circuit(BOARDS["ulx3s-25f-tensor"]))
"""
    done = run_python(trunk, "-c", program)
    assert done.stdout.split() == ["ulx3s-25f-tensor", "ecpix5-tensor", "True"], done.stderr


@pytest.mark.slow
def test_a_table_is_fused(trunk):
    (trunk / "points.dat").write_text("x,y\n1,2\n3,4\n5,9\n", encoding="utf-8")
    done = run_python(trunk, "-m", "tmesh", "fuse", "points.dat", "--output", "fused.csv")
    assert done.returncode == 0, done.stderr
    assert "\n3.0,4.0," in (trunk / "fused.csv").read_text(encoding="utf-8")


@pytest.mark.long
def test_the_tests_of_make_test_are_collected(trunk):
    done = run_python(trunk, "-m", "pytest", "-m", "essential", "--collect-only", "-q")
    assert done.returncode == 0, done.stdout[-2000:]


@pytest.mark.long
def test_make_test_passes(trunk):
    done = run_make(trunk, "test", f"PYTEST={sys.executable} -m pytest")
    assert done.returncode == 0, done.stdout[-2000:]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "cause"),
    [
        ("run mission", "not 'trail'"),
        ("fuse Makefile --kind trail", "not 'trail'"),
        ("measure area", "lacks that extra"),
        ("verilog --config ulx3s-25f-trail", "no installed package has the units"),
    ],
)
def test_a_command_of_an_extra_fails_in_one_line(trunk, command, cause):
    done = run_python(trunk, "-m", "tmesh", *command.split())
    (line,) = done.stderr.splitlines()
    assert done.returncode != 0
    assert cause in line
