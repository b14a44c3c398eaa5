"""The commands `tmesh run` and `tmesh arena`, on scenarios of *rounds*."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from tmesh.cli import app, main
from tmesh.simulation.swarm import Scenario
from tmesh.support.errors import InvalidInput

SMALL = Scenario(agents=4, majority=1.0, device="model", topology={"kind": "complete"})


def test_only_the_bare_command_points_to_gossip_and_its_output_stays(monkeypatch, capsys) -> None:
    monkeypatch.setattr(Scenario, "shipped", lambda name: {"default": SMALL}[name])
    assert main(["run", "default"]) == 0
    named = capsys.readouterr()
    assert main(["run"]) == 0
    bare = capsys.readouterr()
    assert bare.out == named.out
    assert named.err == (
        "tmesh: a scenario without [question] runs the older protocol rounds. "
        'For the present one, add a table [question] with kind = "choice"\n'
    )
    [line] = bare.err.splitlines()
    assert line.endswith("tmesh run transaction")


def test_a_colluder_of_sections_is_refused_with_the_missing_table() -> None:
    with pytest.raises(InvalidInput, match=r"'turn' is none of .* without \[question\]"):
        SMALL.varied(byzantine={"turn": 1})


def test_the_old_flag_of_the_baseline_warns_and_runs_it(capsys) -> None:
    assert main(["run", "--genesis"]) == 0
    printed = capsys.readouterr()
    assert "nothing is decided" in printed.out
    assert printed.err.splitlines() == [
        "tmesh: warning: --genesis is deprecated: use --linear",
        "tmesh: this baseline uses no core. For the protocol, run: tmesh run transaction",
    ]


@pytest.mark.parametrize(("settled", "phase"), [(0.1, "averaging"), (0.5, "voting")])
def test_a_run_shows_its_phase(settled: float, phase: str) -> None:
    row = {"settled": settled, "generation": 3}
    assert SMALL.protocol.report.describe_stage(row) == f"{phase}, 3 excluded"


@pytest.mark.parametrize(
    ("given", "written"),
    [("run.html", "run.html"), ("new", "new/index.html"), ("old.1", "old.1/index.html")],
)
def test_a_report_goes_to_a_file_or_a_folder(tmp_path: Path, given: str, written: str) -> None:
    (tmp_path / "old.1").mkdir()
    scenario = tmp_path / "swarm.toml"
    scenario.write_text("agents = 4\nmajority = 1\ndevice = 'model'\ntopology.kind = 'complete'\n")
    assert main(["run", str(scenario), "--report", str(tmp_path / given)]) == 0
    assert 'id="play"' in (tmp_path / written).read_text(encoding="utf-8")


def test_run_writes_table_json_and_picture(tmp_path: Path) -> None:
    result, picture = tmp_path / "out" / "run.json", tmp_path / "out" / "run.svg"
    scenario = tmp_path / "swarm.toml"
    text = "agents = 16\ndevice = 'model'\nchannel = 'wifi'\ntopology = {kind = 'complete'}\n"
    scenario.write_text(
        text + "[byzantine]\nstubborn = 1\nequivocate = 1\narithmetic = 1\nmute = 1\n"
    )
    arguments = ["run", str(scenario), "--json", str(result), "--picture", str(picture)]
    shown = CliRunner().invoke(app, arguments)
    assert shown.exit_code == 0, shown.output
    assert "decided" in shown.output
    values = json.loads(result.read_text())
    assert " ".join(values) == (
        "device seed agents faulty decided outcome disagreements preferred stated rounds delays "
        "events cycles stalls entropy agreement purity coherence certificates byzantine "
        "wrongly_excluded proofs failed generations epochs tombstones updates audits "
        "cycles_of_updates cycles_of_audits frames deliveries bytes signed checked seconds "
        "refused glued history opinions genesis accused heals"
    )
    assert values["decided"] == 1
    assert f"{values['bytes']['statements'] / 16:,.0f}" in shown.output  # an agent's share
    assert max(map(len, shown.stdout.splitlines()[:-1])) <= 80  # the last line has a path
    kinds = {one["kind"]: one["proven_by"] for one in values["byzantine"]}
    honest = values["agents"] - values["faulty"]
    assert {name for name, holders in kinds.items() if holders == honest} == {
        "arithmetic",
        "equivocate",
        "stubborn",
    }
    assert (values["wrongly_excluded"], values["disagreements"]) == ([], 0)
    assert picture.read_text().lstrip().startswith("<?xml")


@pytest.mark.long
def test_arena_prints_shares_and_writes_rows(tmp_path: Path) -> None:
    """The keys are those that others build on."""
    path = tmp_path / "arena.json"
    arguments = "arena --agents 20 --topology complete --seeds 2 --adversary mute"
    options = ["--adversary", "stubborn", "--events", "ideal", "--json", str(path)]
    shown = CliRunner().invoke(app, [*arguments.split(), *options])
    assert shown.exit_code == 0, shown.output
    rows = json.loads(path.read_text())
    assert " ".join(rows[0]) == (
        "protocol level topology channel agents majority adversary faulty seeds decided stalled "
        "split wrong followed stated rounds_p50 rounds_p95 generations excluded delays_p50 frames "
        "bytes seconds k kappa epochs coin"  # the last four are keys of the first release
    )
    names = [(row["adversary"], row["faulty"], row["channel"]) for row in rows]
    assert names == [
        (adversary, faulty, channel)
        for adversary, faulty in (("none", 0), ("mute", 2), ("stubborn", 2))
        for channel in (None, "ideal")
    ]
    assert all(row["decided"] == row["followed"] == 1 for row in rows)
    assert all(row["split"] == row["excluded"] == 0 for row in rows)
    generations = [row["generations"] for row in rows]
    assert generations[:5] == [1, 1, 1, 1, 2]
    assert 2 <= generations[5] <= 3  # one for each proof, unless two come together
    assert (rows[0]["frames"], rows[0]["bytes"]) == (None, None)
    assert rows[1]["bytes"] > 100 * rows[1]["frames"]


def test_a_share_that_is_named_twice_makes_one_row(tmp_path: Path) -> None:
    path = tmp_path / "arena.json"
    arguments = "arena --agents 4 --topology complete --seeds 2 --majority 0.8 --majority 0.8"
    shown = CliRunner().invoke(app, [*arguments.split(), "--json", str(path)])
    assert shown.exit_code == 0, shown.output
    assert [(row["faulty"], row["seeds"]) for row in json.loads(path.read_text())] == [(0, 2)]
