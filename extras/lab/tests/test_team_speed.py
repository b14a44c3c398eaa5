"""The table `team` of `tmesh measure fusion`, on one mesh."""

import json

import pytest

from tmesh.cli import main


@pytest.mark.slow
def test_the_table_team_counts_three_round_trips(tmp_path):
    pytest.importorskip("pytheia")
    path = tmp_path / "rows.json"
    assert main(["measure", "fusion", "team", "--runs=1", f"--json={path}"]) == 0
    rows = {row["figure"]: row for row in json.loads(path.read_bytes())}
    assert rows["plain C, ms"]["median"] > 0
    assert rows["round trips"]["median"] == 3
    assert 0 < rows["cycles on the chip"]["median"] < 150_000
