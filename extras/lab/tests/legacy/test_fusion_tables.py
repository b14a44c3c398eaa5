"""The older tables of fusion run, and their figures are plausible."""

import json
from pathlib import Path

from tmesh.cli import main
from tmesh_lab.legacy.experiments import fusion_tables


def test_each_table_yields_a_row() -> None:
    seeds = range(1)
    assert next(fusion_tables.measure_honest(seeds))["runs contested"] == 0
    assert next(fusion_tables.measure_warnings(seeds))["honest agents without a frame"] == 0
    assert next(fusion_tables.measure_cost(seeds))["gossip steps"] < 40_000


def test_the_command_prints_and_stores_its_rows(tmp_path: Path, capsys) -> None:
    assert main(["fusion", "attitude", "--runs", "1", "--json", str(tmp_path / "rows.json")]) == 0
    assert "| 60° | 0." in capsys.readouterr().out
    rows = json.loads((tmp_path / "rows.json").read_text(encoding="utf-8"))
    assert max(row["largest distance from SciPy, °"] for row in rows) < 0.02


def test_the_table_of_frames_yields_a_row() -> None:
    assert next(fusion_tables.measure_frames(range(1)))["T-MESH: runs off"] == 0
