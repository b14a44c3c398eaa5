"""`tmesh campaign` on users' files: nothing is overwritten, dropped or ignored in silence."""

import contextlib
import csv
import itertools
import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.formats.tidy import load_runs
from tmesh.simulation.studies.study import Study

BASE = "agents = 5\ndevice = 'model'\nchannel = 'wifi'\nseconds = 5.0\n"
COMPLETE = BASE + "topology.kind = 'complete'\n"
RING = "0,1\n1,2\n2,3\n3,4\n4,0\n"
PLUGIN = """
from tmesh.simulation.adversaries.colluders import MuteColluder

class Shy(MuteColluder):
    pass
"""


@pytest.fixture(autouse=True)
def threads_in_a_new_folder(tmp_path, monkeypatch):
    """Spare each test the seconds that worker processes take to start."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "tmesh.simulation.campaigns.campaign.open_processes", lambda _: ThreadPoolExecutor(1)
    )


def write_study(vary, scenario=COMPLETE, path="study.toml"):
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).with_name("base.toml").write_text(scenario)
    Path(path).write_text(f"scenario = 'base.toml'\nseeds = 1\n[vary]\n{vary}\n")
    return path


def read_column(title, path="study.csv"):
    return [row[title] for row in csv.DictReader(Path(path).read_text().splitlines())]


def read_folder():
    return {path: path.read_bytes() for path in Path().rglob("*") if path.is_file()}


def list_scenarios(path):
    return [scenario for _, scenario in Study.load(Path(path)).combinations()]


def test_results_do_not_replace_the_table_with_the_campaigns_name(capsys):
    Path("field.csv").write_text(RING)
    write_study("majority = [0.8]", BASE + "edges = 'field.csv'", path="field.toml")
    before = read_folder()
    assert main(["campaign", "field.toml"]) == 2
    assert "--output 'field.csv' would replace the input field.csv" in capsys.readouterr().err
    assert read_folder() == before
    assert main(["campaign", "field.toml", "--output", "runs.csv"]) == 0
    assert read_column("decided", "runs.csv") == ["True"]
    assert Path("field.csv").read_text() == RING


@pytest.mark.parametrize("option", ["--output", "--json", "--picture"])
@pytest.mark.parametrize(
    "victim",
    ["study.toml", "base.toml", "ring.csv", "old.csv", "shy.py", "study.jsonl", "link.svg"],
)
def test_no_output_replaces_a_file_that_the_campaign_needs(option, victim, capsys):
    for name in ("ring.csv", "old.csv"):
        Path(name).write_text(RING)
    Path("shy.py").write_text(PLUGIN)
    Path("link.svg").symlink_to("ring.csv")
    write_study("edges = ['ring.csv']\n'byzantine.shy:Shy' = [0, 1]", BASE + "edges = 'old.csv'")
    before = read_folder()
    assert main(["campaign", "study.toml", option, victim]) == 2
    assert f"{option} '{victim}' would replace" in capsys.readouterr().err
    assert read_folder() == before


def test_the_output_replaces_only_earlier_results(capsys):
    write_study("majority = [0.8]")
    Path("study.csv").write_text("my,notes\n")
    assert main(["campaign", "study.toml"]) == 2
    assert "--output" in capsys.readouterr().err
    assert main(["campaign", "study.toml", "--output", "study.csv"]) == 2
    assert Path("study.csv").read_text() == "my,notes\n"
    Path("study.csv").unlink()
    assert main(["campaign", "study.toml", "--output", "study.csv"]) == 0
    assert main(["campaign", write_study("majority = [0.9]")]) == 0
    assert read_column("majority") == ["0.9"]
    assert "keeps 1 earlier runs, which do not count" in capsys.readouterr().err


def test_a_varied_key_and_a_result_of_one_name_have_two_columns():
    assert main(["campaign", write_study("seconds = [2, 4]")]) == 0
    assert read_column("vary.seconds") == ["2", "4"]
    assert all(0 < float(seconds) < 1 for seconds in read_column("seconds"))


@pytest.mark.parametrize(
    ("scenario", "vary", "warning"),
    [
        ("evidence = 'beliefs.csv'", "majority = [0.1, 0.9]", "majority: `evidence` replaces"),
        ("evidence = 'beliefs.csv'\nnoise = 1", "kills = [0]", "noise: `evidence` replaces"),
        ("", "device = ['netlist']", "device: the device model"),
        ("", "topology.radius = [0.5]", "topology.radius: has no radius"),
    ],
)
def test_a_key_without_effect_gets_one_warning(scenario, vary, warning, capsys):
    Path("beliefs.csv").write_text("0.9,0.1\n" * 5)
    assert main(["campaign", write_study(vary, COMPLETE + scenario)]) == 0
    [line] = [line for line in capsys.readouterr().err.splitlines() if "warning" in line]
    key, reason = warning.split(": ")
    assert line.startswith(f"tmesh: warning: {key} has no effect: ")
    assert reason in line


def test_a_bad_table_of_the_last_combination_is_refused_before_the_first_run(capsys):
    Path("ring.csv").write_text(RING)
    Path("bad.csv").write_text(RING + "2,#N/A\n")
    assert main(["campaign", write_study("edges = ['ring.csv', 'bad.csv']")]) == 2
    assert "bad.csv" in capsys.readouterr().err
    assert not Path("study.jsonl").exists()


def test_a_key_that_changes_some_combinations_gets_no_warning():
    write_study("topology.kind = ['ring', 'geometric']\ntopology.radius = [0.8, 0.9]")
    assert Study.load(Path("study.toml")).list_warnings() == []


@pytest.mark.parametrize(
    "vary",
    [
        "byzantine.stubborn = [0, 1]",
        "'byzantine.stubborn' = [0, 1, 1]",
        "[vary.byzantine]\nstubborn = [0, 1]",
        "byzantine.stubborn = { first = 0, last = 1, step = 1 }",
    ],
)
def test_each_spelling_of_a_dotted_key_gives_the_same_two_combinations(vary):
    combinations = Study.load(Path(write_study(vary))).combinations()
    assert [(chosen, scenario.byzantine) for chosen, scenario in combinations] == [
        ({"byzantine.stubborn": 0}, {}),
        ({"byzantine.stubborn": 1}, {"stubborn": 1}),
    ]


def test_the_order_of_the_varied_keys_does_not_matter():
    keys = ["'channel.loss' = [0.5]", "channel = ['lan']", "byzantine.mute = [6]", "agents = [20]"]
    for order in itertools.permutations(keys):
        [scenario] = list_scenarios(write_study("\n".join(order)))
        assert (scenario.agents, scenario.byzantine) == (20, {"mute": 6})
        assert (scenario.channel.loss, scenario.channel.minimum) == (0.5, 0.0002)


def test_tiny_steps_stay_apart():
    scenarios = list_scenarios(write_study("noise = { first = 0, last = 2e-13, step = 1e-13 }"))
    assert [scenario.noise for scenario in scenarios] == [0, 1e-13, 2e-13]


def test_varied_files_lie_beside_the_campaign_and_its_runs_survive_a_move():
    vary = "edges = ['ring.csv']\n'byzantine.shy:Shy' = [0, 1]"
    path = write_study(vary, COMPLETE + "byzantine.'shy:Shy' = 2", path="paths/study.toml")
    Path("paths/ring.csv").write_text(RING)
    Path("paths/shy.py").write_text(PLUGIN)
    Path("ring.csv").write_text("another table")
    assert [scenario.faulty for scenario in list_scenarios(path)] == [0, 1]
    assert main(["campaign", path]) == 0
    assert read_column("edges", "paths/study.csv") == ["ring.csv", "ring.csv"]
    assert read_column("decided", "paths/study.csv") == ["True", "True"]
    with contextlib.chdir(shutil.move("paths", "moved")):
        assert main(["campaign", "study.toml", "--json", "costs.json"]) == 0
        assert json.loads(Path("costs.json").read_text())["runs"] == 0


def test_parquet_takes_values_of_mixed_types():
    write_study("byzantine.mute = [1, [2]]")
    assert main(["campaign", "study.toml", "--output", "runs.parquet"]) == 0
    assert load_runs("runs.parquet")["byzantine.mute"].tolist() == ["1", "[2]"]


def test_the_error_of_a_run_names_its_values(capsys):
    assert main(["campaign", write_study("topology.radius = [0.001]", BASE)]) == 2
    assert "(in the run of topology.radius 0.001, seed " in capsys.readouterr().err


THOUSAND = "{ first = 0, last = 1, step = 0.001 }"
MISTAKES = {
    "a billion runs": (
        f"majority = {THOUSAND}\nnoise = {THOUSAND}\nconfidence = {THOUSAND}",
        "1,003,003,001 runs, over the limit of 2,000,000",
    ),
    "a million combinations": (
        f"majority = {THOUSAND}\nnoise = {THOUSAND}",
        "1,002,001 combinations, over the limit of 100,000",
    ),
    "endless steps": ("noise = { first = -1e308, last = 1e308, step = 1 }", "inf values, over"),
    "falling steps": ("noise = { first = 1, last = 0, step = 1 }", "last: 0 is below first"),
    "incomplete steps": ("noise = { first = 1, last = 2 }", "step: Field required"),
    "no list": ("noise = 0.5", "noise: it needs a list of values, not 0.5"),
    "twice": ("rules.beat = [4]\n'rules.beat' = [5]", "rules.beat"),
    "a deep key": ("question" + ".then" * 200 + ".noise = [1]", "limit"),
    "a key in a number": ("agents.size = [1]", "agents"),
    "the last combination": ("kills = [0, 2000000000]", "kills 2000000000: kills: 2,000,000,000"),
    "a large complete mesh": ("agents = [5, 5000]", "12,497,500, over the limit of 8,388,608"),
}


@pytest.mark.parametrize(("vary", "reason"), MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_refused_before_any_file_is_made(vary, reason, capsys):
    write_study(vary)
    before = read_folder()
    assert main(["campaign", "study.toml"]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert reason in line
    assert read_folder() == before


@pytest.mark.parametrize("workers", ["-1", "0", "two", "2.5"])
def test_a_wrong_number_of_workers_is_not_taken_for_an_address(workers, capsys):
    assert main(["campaign", write_study("kills = [0]"), "--workers", workers]) == 2
    assert capsys.readouterr().err.startswith("tmesh: workers")
