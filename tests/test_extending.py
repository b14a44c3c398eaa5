"""The kind of docs/extending.md works as an installed package, with a trial of its own."""

import os
import re
import subprocess
import sys

import pytest

from tests.sources import ROOT
from tests.sw.node.links import find_free_port
from tmesh import InvalidInput, fuse
from tmesh.cli.node_text import format_value
from tmesh.fusion import KINDS

TRIAL = """
import numpy as np
from tmesh.simulation.swarm.trials import Trial

class DepthTrial(Trial):
    unit, lies = "m", ["deep"]

    def draw_evidence(self):
        self.truth = 4.0
        return [Depth(4.25)] * self.scene.scenario.agents

    def falsify_evidence(self, evidence, agent):
        return Depth(90)

    def measure_errors(self, value, frames):
        return np.full(len(self.scene.honest), abs(value.result[0] - self.truth))
"""

NODE = """
import asyncio, tmesh
from tmesh.cli import main
main("node init robot --address 127.0.0.1:{}".split())
main("genesis robot/member.json --output robot/swarm.json".split())
async def decide():
    async with tmesh.Node("robot") as node:
        await asyncio.to_thread(main, "node decide robot lake --kind depth 4.2".split())
asyncio.run(decide())
"""


@pytest.fixture
def run_python(tmp_path):
    """Install the page's module as pip would, and return a function that runs Python beside it."""
    page = (ROOT / "docs/extending.md").read_text(encoding="utf-8")
    module = re.search(r"```python\n(.*?)KINDS\[", page, re.DOTALL)[1] + "DEPTH = DepthKind()\n"
    (tmp_path / "depth.py").write_text(module + TRIAL, encoding="utf-8")
    (info := tmp_path / "depth-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: depth\nVersion: 1\n", encoding="utf-8")
    entries = "[tmesh.kinds]\ndepth = depth:DEPTH\n[tmesh.trials]\ndepth = depth:DepthTrial\n"
    (info / "entry_points.txt").write_text(entries, encoding="utf-8")
    options = {"cwd": tmp_path, "env": os.environ | {"PYTHONPATH": str(tmp_path)}, "text": True}
    return lambda *words: subprocess.check_output([sys.executable, *words], **options)


@pytest.mark.slow
def test_a_node_decides_the_kind(run_python):
    assert run_python("-c", NODE.format(find_free_port())).split()[-1] == "4.2"


@pytest.mark.slow
def test_a_scenario_simulates_and_draws_the_kind_with_its_liar(run_python, tmp_path):
    scenario = 'agents = 4\ndevice = "model"\nbyzantine.deep = 1\nquestion.kind = "depth"\n'
    (tmp_path / "lake.toml").write_text(scenario, encoding="utf-8")
    printed = run_python("-m", "tmesh", "run", "lake.toml", "--picture", "lake.svg")
    assert "All 3 honest agents certified the depth [4.25]." in printed
    assert re.search(r"depth: error +0.25  m", printed)
    assert (tmp_path / "lake.svg").exists()


@pytest.mark.parametrize(
    ("plain", "line"), [(4.5, "4.5"), ([1, 2.5], "1 2.5"), ({"verdict": 3}, '{"verdict": 3}')]
)
def test_a_result_of_any_shape_is_printed(plain, line):
    assert format_value("depth", plain) == line


@pytest.mark.parametrize("code", [2, 300])
def test_a_kind_needs_a_free_code(monkeypatch, code):
    page = (ROOT / "docs/extending.md").read_text(encoding="utf-8")
    names = {"__name__": "__main__"}
    exec(re.search(r"```python\n(.*?)KINDS\[", page, re.DOTALL)[1], names)
    monkeypatch.setattr(names["DepthKind"], "code", code)
    monkeypatch.setitem(KINDS.own, "depth", names["DepthKind"]())
    with pytest.raises(InvalidInput, match="that no other has"):
        fuse([names["Depth"](4.2)])


@pytest.mark.parametrize(
    "entry", ["abyss = depth:GONE", "lake = depth:DEPTH", "trail = depth:DEPTH"]
)
def test_a_broken_entry_point_disturbs_no_other_kind(run_python, tmp_path, entry):
    entries = f"[tmesh.kinds]\n{entry}\ndepth = depth:DEPTH\n"
    (tmp_path / "depth-1.dist-info/entry_points.txt").write_text(entries, encoding="utf-8")
    program = (
        "from tmesh.fusion.kinds import find_kind as f; print(f(bytes([200])), f(b'\\6').name)"
    )
    assert run_python("-c", program).split() == ["None", "depth"]
