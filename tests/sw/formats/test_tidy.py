"""Runs as tables for other programs."""

from pathlib import Path

import pyarrow.parquet
import pytest

from tmesh.formats.tidy import load_runs, write_runs
from tmesh.support.errors import TMeshError

RUNS = [{"protocol": "T-MESH", "seed": seed, "seconds": 0.5 + seed} for seed in range(3)]


def test_parquet_and_csv_have_the_same_runs(tmp_path: Path) -> None:
    write_runs(tmp_path / "runs.parquet", RUNS)
    write_runs(tmp_path / "runs.csv", RUNS)
    assert pyarrow.parquet.read_table(tmp_path / "runs.parquet").to_pylist() == RUNS
    assert (tmp_path / "runs.csv").read_text() == (
        "protocol,seed,seconds\nT-MESH,0,0.5\nT-MESH,1,1.5\nT-MESH,2,2.5\n"
    )


@pytest.mark.parametrize("name", ["runs.csv", "runs.parquet"])
def test_runs_load_as_a_frame_and_other_files_are_named(name: str, tmp_path: Path) -> None:
    path = tmp_path / name
    for _ in ("missing", "empty"):
        with pytest.raises(TMeshError, match=name):
            load_runs(path)
        path.touch()
    write_runs(path, RUNS)
    assert load_runs(path).to_dict("records") == RUNS
    path.write_text("seed\n1\n", "utf-16")
    with pytest.raises(TMeshError, match="save the file in UTF-8" if "csv" in name else name):
        load_runs(path)
