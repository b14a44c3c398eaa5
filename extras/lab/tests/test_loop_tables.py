"""The tables `loop` and `team` of `tmesh measure fusion`, on few meshes."""

import json

import numpy as np
import pytest
from scipy.spatial.transform import Rotation

from tmesh.cli import main
from tmesh_lab.experiments import loop_tables
from tmesh_lab.experiments.frame_rules import LOOP_RULES


def measure(table, folder, *options):
    path = folder / "rows.json"
    assert main(["measure", "fusion", table, "--runs=1", f"--json={path}", *options]) == 0
    return {next(iter(row.values())): row for row in json.loads(path.read_bytes())}


def test_the_table_loop_judges_a_room_and_switches_off_each_rule(tmp_path, monkeypatch):
    monkeypatch.setattr(loop_tables, "SHAPES", ())
    monkeypatch.setattr(loop_tables, "MESHES", {})
    truth = Rotation.random(6, rng=0)
    i, j = np.triu_indices(6, 1)
    noise = Rotation.from_rotvec(np.random.default_rng(0).normal(0, 0.01, (len(i), 3)))
    links = {"pairs": np.column_stack([i, j]), "reference": truth.as_quat()}
    links["quaternions"] = (truth[i] * noise * truth[j].inv()).as_quat()
    np.savez(tmp_path / "room-a.npz", **links)

    rows = measure("loop", tmp_path, f"--graph={tmp_path}")
    room = rows["room scans at 8°"]
    assert (room["runs"], room["runs off"], room["right frames, %"]) == (1, 0, "100.00")
    assert rows["all"]["runs"] == 4
    assert rows.keys() >= LOOP_RULES.keys()
    assert rows["the loop's interference"]["mean steps"] != rows["nothing"]["mean steps"]


def test_a_folder_without_scans_gets_one_line(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(loop_tables, "SHAPES", ())
    monkeypatch.setattr(loop_tables, "MESHES", {})
    assert main(["measure", "fusion", "loop", "--runs=1", f"--graph={tmp_path}"]) == 2
    assert capsys.readouterr().err.endswith("no file room-*.npz\n")


@pytest.mark.slow
def test_the_table_team_counts_three_round_trips(tmp_path):
    pytest.importorskip("pytheia")
    rows = measure("team", tmp_path)
    assert rows["plain C, ms"]["median"] > 0
    assert rows["round trips"]["median"] == 3
    assert 0 < rows["cycles on the chip"]["median"] < 150_000
