"""`tmesh measure asic` counts a block's cells, and proves them equal to their source."""

import json

import pytest

from tmesh.cli import main


@pytest.mark.slow
@pytest.mark.usefixtures("pdk")
def test_a_block_is_counted_and_proven(tmp_path, capsys):
    assert main(["measure", "asic", "square-root width=4", f"--json={tmp_path}/asic.json"]) == 0
    (row,) = json.loads((tmp_path / "asic.json").read_text())
    # In IHP's data book, a register has 49 µm², and no cell is smaller than 5 or larger than 100.
    assert 49 * row["registers"] + 5 * (row["cells"] - row["registers"]) < 1e6 * row["mm2"]
    assert 1e6 * row["mm2"] < 100 * row["cells"]
    assert row["proven"] > row["registers"] > 0
    assert "is proven equal to its source" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("block", "reason"),
    [
        ("ulx3s-25f-tensor", "block must be"),
        ("square-root width=4", "set PDK_ROOT to a checkout of IHP-Open-PDK"),
    ],
)
def test_one_line_names_an_unknown_design_or_the_missing_process(
    block, reason, tmp_path, monkeypatch, capsys
):
    monkeypatch.delenv("PDK_ROOT", raising=False)
    assert main(["measure", "asic", block, f"--json={tmp_path}/asic.json"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line
