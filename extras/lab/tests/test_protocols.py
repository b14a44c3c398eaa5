"""`tmesh protocols`: one row for all runs of a protocol with one kind of Byzantine agents."""

import csv
import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from tmesh.cli import app
from tmesh_lab.experiments.protocols import Comparison, play


@pytest.mark.long
def test_tables_runs_and_intervals_agree(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    command = "protocols --agents 20 --seeds 2 --adversary none|stubborn --picture all.svg --only"
    done = CliRunner().invoke(app, [*command.split(), "T-MESH|PBFT|linear"])
    assert done.exit_code == 0, done.output
    assert done.output.count("| none | T-MESH, sections | ") == 2
    assert done.output.count("| none | PBFT | ") == 2
    assert done.output.count("| 4 stubborn | linear gossip | ") == 2
    with Path("build/protocols.csv").open() as text:
        runs = list(csv.DictReader(text))
    rows = json.loads(Path("build/protocols.json").read_text())
    assert (len(runs), len(rows)) == (12, 6)
    for row in rows:
        matching = [run for run in runs if run["protocol"] == row["protocol"]]
        matching = [run for run in matching if run["adversary"] == row["adversary"]]
        share, low, high = row["shares"]["right"]
        assert share == sum(run["right"] == "True" for run in matching) / 2
        assert 0 <= low <= share <= high <= 1
        costs = row["medians"]
        assert costs["signed"] < costs["checked"]
    ours, _, pbft = rows[:3]
    assert ours["protocol"] == "T-MESH, sections"
    # PBFT sends 2n(n − 1) messages, each a signature and some more, at 54 Mbit/s.
    assert 64 < pbft["medians"]["airtime_seconds"] * 54e6 / 8 / (2 * 20 * 19) < 200
    bytes_, more = (pbft["medians"]["bytes"] / ours["medians"]["bytes"], pbft["shares"]["wrong"][0])
    line = next(line for line in done.output.splitlines() if "| none | PBFT / T-MESH, s" in line)
    assert line.split(" | ")[3] == f"{bytes_:.2f}"
    assert line.endswith(f" | 0 | {100 * more:.0f} |")  # T-MESH is right in all runs
    assert "<svg" in Path("all.svg").read_text()


def test_a_partial_mesh_leaves_out_protocols_that_need_all_links() -> None:
    names = {cell["protocol"] for cell in Comparison(20, 1, "wifi", "geometric").cells}
    assert "flooded sum" in names
    assert not names & {"PBFT", "HotStuff-2", "Ben-Or"}


@pytest.mark.parametrize(
    ("only", "names"),
    [
        ("T-MESH", ["T-MESH, sections"]),
        ("sections|PBFT", ["T-MESH, sections", "sections with flooding", "PBFT"]),
    ],
)
def test_a_pattern_chooses_the_protocols(only: str, names: list[str]) -> None:
    cells = Comparison(20, 1, "wifi", "complete", only, "none").cells
    assert [cell["protocol"] for cell in cells] == names


def test_synchronous_rounds_run_only_baselines_and_keep_the_columns() -> None:
    [cell] = Comparison(20, 1, "", "complete", "T-MESH|PBFT", "none").cells
    [own_cell] = Comparison(20, 1, "wifi", "complete", "T-MESH", "none").cells
    assert cell["protocol"] == "PBFT"
    assert list(play(cell, 0)) == list(play(own_cell, 0))
