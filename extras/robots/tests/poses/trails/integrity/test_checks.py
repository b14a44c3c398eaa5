"""The tests that withhold a pose are those of the manual, and the first that applies explains."""

import inspect
import re
from pathlib import Path
from types import SimpleNamespace

import numpy as np

from tmesh.fusion import Reason
from tmesh_robots.poses.trails.integrity import checks
from tmesh_robots.poses.trails.integrity.spread import Sharpness

METHOD = Path(__file__).parents[6] / "extras/robots/docs/method.md"


def test_the_code_has_the_tests_of_the_manual_in_its_order():
    section = METHOD.read_text(encoding="utf-8").split("## When a pose is withheld")[1]
    rows = re.findall(r"^\| ([\w-]+) \|.* (\w+) \|$", section.split("\n## ")[0], re.MULTILINE)[1:]
    table = {name.replace("-", "_"): applies for name, applies in rows}
    defined = re.findall(r"^def check_(\w+)", inspect.getsource(checks), re.MULTILINE)
    assert defined == ["acquisition", "tick", *table]
    for function, stage in (
        (checks.check_acquisition, "acquisition"),
        (checks.check_tick, "tracking"),
    ):
        called = re.findall(r" check_(\w+)\(", inspect.getsource(function))[1:]
        assert called == [name for name in table if name in called]
        assert {table[name] for name in called} == {stage, "always"}


def test_a_robot_needs_all_grants_and_gets_the_first_reason():
    def mark(*nodes):
        return np.isin(range(5), nodes)

    graph = SimpleNamespace(window=SimpleNamespace(is_robot=mark(0, 1, 2, 3)))
    spread = checks.check_spread(Sharpness(~mark(1, 2), ~mark(3), 0.0))
    grants = checks.combine_grants(graph, checks.check_outliers(mark(1)), spread)
    assert grants.has_position.tolist() == mark(0, 3, 4).tolist()
    assert grants.has_pose.tolist() == mark(0).tolist()
    vague = Reason.TOO_LITTLE_MOTION
    assert grants.reasons == {1: Reason.CONTRADICTED, 2: vague, 3: vague}
