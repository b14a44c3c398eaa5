"""`tmesh run` on users' tables, from the file to the decision."""

import itertools
import json
from pathlib import Path

import numpy as np
import pytest

from tmesh.cli import main
from tmesh.simulation.network import Mesh
from tmesh.simulation.swarm import Scenario

ALL_PAIRS = list(itertools.combinations(range(5), 2))


@pytest.fixture(autouse=True)
def enter_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_scenario(**tables):
    lines = ["agents = 5", 'device = "model"', 'channel = "wifi"', "seconds = 5.0"]
    for key, text in tables.items():
        Path(f"{key}.csv").write_text(text)
        lines.append(f'{key} = "{key}.csv"')
    Path("base.toml").write_text("\n".join(lines))


def test_tables_of_pandas_decide_and_their_assumptions_are_shown(capsys):
    links = "".join(f"{row},{a},{b}\n" for row, (a, b) in enumerate(ALL_PAIRS))
    write_scenario(edges=f",source,target\n{links}", evidence="0,1\n" + "0.1,0.9\n" * 5)
    assert main(["run", "base.toml", "--json", "run.json"]) == 0
    result = json.loads(Path("run.json").read_text())
    assert (result["decided"], result["answers"][0]["value"]) == (1, "1")
    assert "tmesh: note: edges.csv: index columns" in capsys.readouterr().err
    assert Scenario.load("base.toml").edges_given().tolist() == list(map(list, ALL_PAIRS))


def test_the_second_moment_of_unix_times_comes_after_a_second():
    links = "".join(f"1700000001,{a},{b}\n" for a, b in ALL_PAIRS)
    write_scenario(edges=f"time,i,j\n1700000000,0,1\n{links}")
    scenario = Scenario.load("base.toml")
    mesh = Mesh(scenario.topology, 5, np.random.default_rng(0), scenario.edges_given())
    assert (mesh.advance(0.99), mesh.near.sum()) == (False, 2 * 1)
    assert (mesh.advance(1.0), mesh.near.sum()) == (True, 2 * 10)
