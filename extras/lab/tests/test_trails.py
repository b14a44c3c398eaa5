"""Each table of `tmesh measure trail` runs, and its figures count what happens."""

import dataclasses
import json
from types import SimpleNamespace

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform
from typer.testing import CliRunner

from tmesh.cli.main import app
from tmesh.support.errors import InvalidInput
from tmesh_lab.experiments.trails import accuracy, tracking
from tmesh_lab.experiments.trails.cases import CaseRun, CaseRuns, Plan, SwarmSetup


def measure(table, only):
    return list(table(Plan(range(2), only)))


def test_the_command_prints_the_chosen_rows_and_stores_them(tmp_path):
    options = ["--seeds", "3", "--first-seed", "5", "--only", "^2 of 7, shift$", "--json"]
    result = CliRunner().invoke(app, ["measure", "trail", "lies", *options, f"{tmp_path}/a.json"])
    assert result.exit_code == 0, result.output
    assert "\n| 2 of 7, shift | 3 | 0 |" in result.output
    (row,) = json.loads((tmp_path / "a.json").read_text())
    assert 0.03 < float(row["error, m"]) < 0.2


def test_a_table_refuses_rows_that_it_lacks():
    with pytest.raises(InvalidInput, match="in none of 2 of 7"):
        measure(accuracy.measure_lies, "8 drones")
    with pytest.raises(InvalidInput, match="needs the folder --data"):
        measure(tracking.measure_recorded, "")


def test_the_figures_count_only_honest_robots_and_tell_poses_from_positions():
    (case,) = SwarmSetup(7, 2).draw_cases(range(1))
    places = dict(enumerate(case.truth[:, :3] + np.outer(np.arange(7) == 3, [0, 0, 2])))

    def judge(placed, colluders=()):
        poses = {robot: RigidTransform.from_translation(places[robot]) for robot in placed}
        value = SimpleNamespace(poses=poses, positions=places)
        return CaseRun.judge(dataclasses.replace(case, colluders=colluders), value, {})

    runs = CaseRuns(
        [judge(range(7)), judge(range(7), (3,)), judge(range(3)), CaseRun.judge(case, None, {})]
    )
    assert (runs.off, runs.robots_off, runs.located_off) == (1, 1, 2)
    assert (runs.placed, runs.located) == (16 / 27, 20 / 27)
    assert runs.error == pytest.approx(0, abs=1e-9)


def test_the_total_of_the_lies_sums_their_runs():
    *lies, total = measure(accuracy.measure_lies, "2 of 7")
    assert [row["runs"] for row in lies] == [2] * 8
    assert (total["colluders, lie"], total["runs"]) == ("2 of 7, all lies", 16)


def test_the_hard_cases_include_spoofed_positions():
    blocked, spoofed = measure(accuracy.measure_hard, "(blocked links|spoofed), 7")
    assert blocked["runs"] == spoofed["runs"] == 2
    assert spoofed["both found"] > 0
