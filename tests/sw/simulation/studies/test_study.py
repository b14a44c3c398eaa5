"""Campaign files: combinations, results as tidy data, and the same bits wherever they run."""

import contextlib
import csv
import json
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from tests import ether
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import app, main
from tmesh.formats.tidy import load_runs
from tmesh.simulation.campaigns import Store, spawn_seeds
from tmesh.simulation.network import GilbertElliott
from tmesh.simulation.studies.study import Runs, Study
from tmesh.simulation.swarm import run

STUDY = """
scenario = "base.toml"
seeds = 3
[vary]
"byzantine.stubborn" = [0, 2]
"rules.window" = [4, 8]
majority = [0.8]
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "base.toml").write_text("agents = 12\n[topology]\nkind = 'complete'\n")
    path = tmp_path / "liars.toml"
    path.write_text(STUDY)
    return path


def test_each_combination_has_a_scenario(file: Path) -> None:
    made = {
        tuple(chosen.values()): (one.byzantine, one.rules["window"], one.majority, one.agents)
        for chosen, one in Study.load(file).combinations()
    }
    assert made == {
        (0, 4, 0.8): ({}, 4, 0.8, 12),
        (0, 8, 0.8): ({}, 8, 0.8, 12),
        (2, 4, 0.8): ({"stubborn": 2}, 4, 0.8, 12),
        (2, 8, 0.8): ({"stubborn": 2}, 8, 0.8, 12),
    }


@pytest.mark.slow
def test_the_command_writes_a_line_for_each_run(file: Path) -> None:
    picture = file.with_suffix(".svg")
    done = CliRunner().invoke(app, ["campaign", str(file), "--picture", str(picture)])
    assert done.exit_code == 0, done.output
    assert "| byzantine.stubborn 2, rules.window 8, majority 0.8 | 3 | 100 | 100 |" in done.output
    with file.with_suffix(".csv").open() as text:
        rows = list(csv.DictReader(text))
    assert len(rows) == 12
    assert {row["rules.window"] for row in rows} == {"4", "8"}
    assert all(row["decided"] == "True" for row in rows)
    assert "<svg" in picture.read_text()


@pytest.mark.slow
def test_the_seed_of_a_line_repeats_its_run(file: Path) -> None:
    (file.parent / "base.toml").write_text("agents = 12\ntopology.radius = 0.6\n")
    costs = file.with_suffix(".json")
    assert main(["campaign", str(file), "--seed", "7", "--json", str(costs)]) == 0
    assert json.loads(costs.read_text())["runs"] == 12
    runs = load_runs(file.with_suffix(".csv"))
    assert runs["seed"].tolist() == 4 * spawn_seeds(7, 3)
    scenarios = [one for _, one in Study.load(file).combinations() for _ in range(3)]
    again = [
        run(one.varied(device="model"), seed=seed).bytes
        for one, seed in zip(scenarios, runs["seed"], strict=True)
    ]
    assert len(set(again[-3:])) > 1  # the seed matters
    assert again == runs["bytes"].tolist()


@pytest.mark.slow
def test_tmesh_run_repeats_a_line(file: Path) -> None:
    base, again = file.with_name("base.toml"), file.with_name("again.json")
    swarm = "agents = 5\nmajority = 1\ntopology.kind = 'complete'\n"
    base.write_text(swarm + "device = 'model'\nchannel = 'wifi'\n")
    file.write_text("scenario = 'base.toml'\nseeds = 2\n[vary]\nagents = [5]\n")
    assert main(["campaign", str(file), "--workers", "1"]) == 0
    runs = load_runs(file.with_suffix(".csv"))
    assert runs["seconds"].nunique() == 2
    assert main(["run", str(base), "--seed", str(runs["seed"][1]), "--json", str(again)]) == 0
    assert json.loads(again.read_text())["seconds"] == pytest.approx(runs["seconds"][1])


def test_equal_steps_stand_for_a_list(file: Path) -> None:
    vary = """[vary]
majority = { first = 0.6, last = 0.9, step = 0.1 }
"byzantine.mute" = { first = 0, last = 3, step = 2 }
"""
    file.write_text(vary)
    assert Study.load(file).vary == {"majority": (0.6, 0.7, 0.8, 0.9), "byzantine.mute": (0, 2)}


@pytest.mark.long
def test_another_file_of_evidence_is_another_campaign(file: Path, tmp_path: Path) -> None:
    (tmp_path / "base.toml").write_text("evidence = 'own.csv'\nagents = 12\n")
    left = list[int]()
    for row in ("0.9,0.1", "0.9,0.1", "0.2,0.8"):
        (tmp_path / "own.csv").write_text(f"{row}\n" * 12)
        with Store(tmp_path / "runs.jsonl") as store:
            runs = Runs(Study.load(file), store)
            left.append(runs.missing)
            runs.measure(lambda _: None, "1")
    assert left == [12, 0, 12]


@pytest.mark.slow_cases(metric=["decided"])
@pytest.mark.parametrize(
    ("metric", "reason"), [("decided", ""), ("rounds", "is none of"), ("speed", "is none of")]
)
def test_a_picture_is_refused_before_the_campaign(
    file: Path, capsys: pytest.CaptureFixture[str], metric: str, reason: str
) -> None:
    picture = file.with_suffix(".svg")
    found = main(["campaign", str(file), "--picture", str(picture), "--metric", metric])
    assert found == (2 if reason else 0)
    assert reason in capsys.readouterr().err
    assert picture.exists() == file.with_suffix(".jsonl").exists() == (not reason)


@pytest.mark.long
def test_a_cluster_gives_the_bits_of_one_process(file: Path, tmp_path: Path) -> None:
    distributed = pytest.importorskip("distributed", exc_type=ImportError)
    study, found = Study.load(file), []
    with distributed.LocalCluster(
        n_workers=2, threads_per_worker=1, dashboard_address=None
    ) as cluster:
        for workers in ("1", cluster.scheduler_address):
            with Store(tmp_path / f"{len(found)}.jsonl") as store:
                runs = Runs(study, store)
                runs.measure(lambda _: None, workers)
                found.append(repr(list(runs.rows())))
    assert found[0] == found[1]


@pytest.mark.long
@pytest.mark.skipif(bool(ether.missing()), reason=ether.missing())
def test_machines_that_lose_a_worker_lose_no_result(file: Path) -> None:
    """A scheduler and two workers on three machines."""
    pytest.importorskip("distributed", exc_type=ImportError)
    dask, tmesh = (str(Path(sys.executable).with_name(name)) for name in ("dask", "tmesh"))
    alone, together = file.with_name("alone.csv"), file.with_name("together.csv")
    subprocess.run([tmesh, "campaign", file, "--output", alone, "--workers", "1"], check=True)
    runs = file.with_suffix(".jsonl")
    runs.unlink()
    near = GilbertElliott(delay="fixed", minimum=0.001, spread=0.0)
    with ether.Ether(3, near) as network, contextlib.ExitStack() as stack:
        address = f"tcp://{network.address(0)}:8786"

        def start(host: int, *command: str | Path) -> subprocess.Popen[bytes]:
            process = subprocess.Popen(network.command(host, list(map(str, command))))
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        start(0, dask, "scheduler", "--host", network.address(0), "--no-dashboard")
        options = ["--nthreads", "1", "--no-dashboard", "--no-nanny"]
        workers = [start(host, dask, "worker", address, *options) for host in (1, 2)]
        campaign = start(0, tmesh, "campaign", file, "--output", together, "--workers", address)

        def has_results() -> bool:
            assert campaign.poll() is None
            return runs.exists() and runs.read_bytes().count(b"\n") > 2

        wait_until(has_results, pause=0.01)
        workers[0].kill()
        assert campaign.wait(PATIENCE) == 0
    assert alone.read_bytes() == together.read_bytes()


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [
        ('"colour" = [1]', "a scenario has no key 'colour'"),
        ("majority = [2.0]", "majority"),
        ("majority = []", "majority"),
    ],
)
def test_a_mistake_is_one_line(
    file: Path, capsys: pytest.CaptureFixture[str], wrong: str, reason: str
) -> None:
    file.write_text(f"[vary]\n{wrong}\n")
    assert main(["campaign", str(file)]) == 2
    shown = capsys.readouterr().err
    assert shown.count("\n") == 1
    assert reason in shown


@pytest.mark.parametrize("model", ["rounds", "messages"])
def test_the_retired_key_model_is_refused_by_name(
    file: Path, capsys: pytest.CaptureFixture[str], model: str
) -> None:
    file.write_text(f"model = '{model}'\nvary.agents = [4]\n")
    assert main(["campaign", str(file)]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert "liars.toml: model: " in line


@pytest.mark.slow
def test_a_campaign_without_a_scenario_decides_a_choice_and_draws_it(file: Path) -> None:
    file.write_text("seeds = 1\nvary.majority = [0.9]\n")
    picture = file.with_suffix(".svg")
    assert main(["campaign", str(file), "--workers", "1", "--picture", str(picture)]) == 0
    with file.with_suffix(".csv").open() as text:
        [row] = csv.DictReader(text)
    assert (row["decided"], row["followed"]) == ("True", "True")
    assert "<svg" in picture.read_text()
