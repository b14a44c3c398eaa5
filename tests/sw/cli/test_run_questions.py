"""`tmesh run`, `campaign`, `protocols` and `arena` on scenarios with a `[question]`."""

import dataclasses
import html
import itertools
import re
import sys
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from matplotlib.figure import Figure

import tmesh
from tmesh.cli import main
from tmesh.cli.report.run_arrows import aim_arrows
from tmesh.cli.report.run_picture import PANEL_INCHES, apply_style, draw_progress
from tmesh.cli.report.run_summary import state_outcome
from tmesh.simulation.studies.cells import encode_cell
from tmesh.simulation.studies.study import Study
from tmesh.simulation.swarm import Scenario
from tmesh_lab.experiments.protocols import Comparison, play
from tmesh_lab.experiments.questions import compare_errors

CHAIN = 'question = {kind = "frames", then = {kind = "direction"}}'

Command = Callable[..., str]


@pytest.fixture(autouse=True)
def enter_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def run_command(capsys: pytest.CaptureFixture[str]) -> Command:
    def run(command: str, status: int = 0) -> str:
        returned, output = main(command.split()), "".join(capsys.readouterr())
        assert returned == status, output
        return output

    return run


def write_swarm(*lines: str, mesh: str = "complete") -> Scenario:
    start = ["agents = 7", "seconds = 5", 'device = "model"', f'topology.kind = "{mesh}"']
    Path("swarm.toml").write_text("\n".join([*start, *lines]))
    return Scenario.load("swarm.toml")


def test_the_headline_calls_ambiguous_frames_ambiguous() -> None:
    result = tmesh.run(write_swarm('question.kind = "frames"'))
    [answer] = result.answers
    assert "certified a common frame for 7 of 7" in state_outcome(result)
    doubted = dataclasses.replace(answer, fused=dataclasses.replace(answer.fused, unconfirmed=True))
    headline = state_outcome(dataclasses.replace(result, answers=(doubted,)))
    assert "certified an ambiguous common frame for 7 of 7" in headline


@pytest.mark.long
def test_the_output_is_a_sentence_and_a_short_table(capsys) -> None:
    write_swarm(CHAIN, "byzantine.mute = 1")
    assert main(["run", "swarm.toml", "--device", "verilator", "--config", "ulx3s-25f-tensor"]) == 0
    output, notices = capsys.readouterr()
    assert not notices
    sentence, table = output.split("\n\n")
    assert sentence.startswith("All 6 honest agents certified a common frame for 6 of 7 agents")
    assert len(table.splitlines()) <= 16
    assert max(map(len, output.splitlines())) <= 80
    assert len(re.findall(r"[1-9][\d,]*  operations on verilator", table)) == 5
    assert "the rest had the same reports" in table


SPLIT = "partitions = [{start = 0, end = 9, groups = [[0, 1, 2]]}]"
OUTCOMES = {
    "partition": (
        ['question = {kind = "point", provisional = [1]}', SPLIT],
        "No honest agent has a certificate for the point.*during a partition.*1.00 s, for 3 of",
    ),
    "stand-in": (
        ['question.kind = "point"', "rules.aggregate = true", "stand_in = true"],
        "these certificates prove nothing",
    ),
    "minority": ([CHAIN, SPLIT.replace(", 1, 2", "")], "Only 6 of 7 honest agents certified"),
    "scatter": (['question = {kind = "attitude", noise = 90}'], "is inconclusive.*No majority"),
    "no frames": (
        [CHAIN.replace("then", "noise = 90, then")],
        "frames are inconclusive.*No agent had evidence for the direction",
    ),
    "contested": ([CHAIN, "byzantine.deceive = 2"], "for contradicting the others"),
    "no map": (
        ['question.kind = "map"', SPLIT],
        "No honest agent has a certificate for the map.*during a partition",
    ),
    "wrong map": (
        ['question = {kind = "map", wrong_identities = 1, then = {kind = "point"}}'],
        "certified .* map.*, then the point",
    ),
    "unbacked": (
        ['question.kind = "choice"', "outcomes = 7", "majority = 0.15"],
        "not backed: too few witnesses favour it to withstand 2 liars",
    ),
}


@pytest.mark.slow_cases(lines=[lines for lines, _ in OUTCOMES.values()][2:])
@pytest.mark.parametrize(("lines", "pattern"), OUTCOMES.values(), ids=OUTCOMES)
def test_a_poor_outcome_is_explained(lines: list[str], pattern: str, run_command: Command) -> None:
    write_swarm(*lines)
    output = run_command("run swarm.toml --json run.json --picture run.svg")
    assert re.search(pattern, " ".join(output.split())), output
    summary = [line for line in output.splitlines() if "For the present one" not in line]
    assert max(map(len, summary)) <= 80


def test_a_map_leads_with_its_error_beside_least_squares(run_command: Command) -> None:
    write_swarm('question.kind = "map"', "byzantine.landmarks = 2")
    sentence, table, *_ = run_command("run swarm.toml --report run.html").split("\n\n")
    rows = dict(re.findall(r"^(\w.*?)  +([\d.]+)  ", table, re.M)[:5])
    assert sentence == "All 5 honest agents certified a map of 7 agents and 2 landmarks."
    assert list(rows) == ["placed", "error", "landing pad", "plain least squares", "suspects"]
    assert float(rows["error"]) < float(rows["plain least squares"])
    assert float(rows["landing pad"]) < 0.5
    page = Path("run.html").read_text(encoding="utf-8")
    assert page.count("<img") == 5  # four views of the map, and the progress
    assert "→ pad" in page


def test_a_map_of_two_agents_is_aligned_by_its_landmarks_too(run_command: Command) -> None:
    swarm = 'agents = 2\ndevice = "model"\ntopology.kind = "complete"\n'
    Path("pair.toml").write_text(swarm + 'question = {kind = "map", measures = ["orientations"]}')
    outputs = "".join(run_command(f"run pair.toml --seed {seed}") for seed in range(5))
    errors = [float(error) for error in re.findall(r"landing pad +([\d.]+)", outputs)]
    assert max(errors) < 1


def test_a_map_from_a_file_has_no_truth_but_a_picture(run_command: Command) -> None:
    places = {name: np.array([3 * n, n * n, n % 2]) for n, name in enumerate("abcdefg$")}
    rows = [
        f"{author},{target},{','.join(map(str, places[target] - places[author]))}"
        for author, target in itertools.permutations(places, 2)
        if author != "$"
    ]
    Path("seen.csv").write_text("\n".join(["observer,target,x,y,z", *rows]))
    write_swarm('question = {kind = "map", file = "seen.csv"}', "byzantine.turn = [6]")
    output = run_command("run swarm.toml --picture run.svg --report run.html")
    assert re.search(r"placed +6  of 6 honest agents\nsuspects +1 .* 1 Byzantine", output)
    assert "so the error is unknown" in output


def test_disconnected_honest_agents_are_pointed_out(run_command: Command) -> None:
    write_swarm('question.kind = "point"', "byzantine.evidence = [0, 3]", mesh="ring")
    assert "only through Byzantine ones" in run_command("run swarm.toml")


def test_a_label_stays_text_and_the_page_repeats_its_run(run_command: Command) -> None:
    label = "[/b]<script>$\\x$東\x1b"
    Path("pads.csv").write_text("label\n" + f"{label}\n" * 7, encoding="utf-8")
    scenario = write_swarm('question = {kind = "choice", file = "pads.csv"}', "byzantine.late = 1")
    output = run_command("run swarm.toml --picture run.svg --report run.html")
    assert "'[/b]<script>$\\x$東\\x1b'" in output
    assert "The evidence comes from pads.csv" in output
    page = Path("run.html").read_text(encoding="utf-8")
    assert "<script" not in page + Path("run.svg").read_text(encoding="utf-8")
    Path("again.toml").write_text(html.unescape(re.findall("<pre>(.*)</pre>", page, re.S)[0]))
    assert Scenario.load("again.toml") == scenario


def test_a_count_of_1_has_a_singular_noun(run_command: Command) -> None:
    Path("site.csv").write_text("x,y\n1,2\n" + "NA,NA\n" * 6)
    write_swarm('question = {kind = "point", file = "site.csv"}')
    assert not re.search(r" 1 +[a-z]+s\b", run_command("run swarm.toml"))
    write_swarm('question.kind = "point"')
    assert " 1  of them;" in run_command("run swarm.toml")


def test_a_scenario_unwraps_longitudes(run_command: Command) -> None:
    Path("site.csv").write_text("lat,lon\n" + "-17,179.9\n-17,-179.9\n" * 3 + "-17,3\n")
    write_swarm('question = {kind = "point", file = "site.csv"}')
    assert "lon 179.9." in run_command("run swarm.toml")


def test_the_page_explains_exactly_the_marks_that_it_shows(run_command: Command) -> None:
    write_swarm('question.kind = "point"')
    run_command("run swarm.toml --report run.html")
    page = Path("run.html").read_text(encoding="utf-8")
    assert all(mark in page for mark in ("Hollow stars", "black star", "dotted line"))
    assert not any(mark in page for mark in ("Orange squares", "A cross", " red "))
    assert float(re.findall(r"final after</td><td>([\d.]+)", page)[0]) > 0


def test_the_labels_and_legend_of_a_short_run_cover_nothing() -> None:
    with apply_style():
        figure = Figure((PANEL_INCHES, PANEL_INCHES), layout="constrained")
        draw_progress(tmesh.run(write_swarm('question.kind = "point"')), axes := figure.subplots())
        figure.draw_without_rendering()
    boxes = [part.get_window_extent() for part in (axes, axes.legend_, *axes.get_xticklabels())]
    assert all(box.count_overlaps(boxes) == 1 for box in boxes)


def test_arrows_scatter_before_and_point_at_the_truth_after() -> None:
    result = tmesh.run(write_swarm(CHAIN))
    frames, direction = result.answers
    before, after = (list(arrows.vectors.values()) for arrows in aim_arrows(result, frames))
    assert np.ptp(after, axis=0).max() < 0.1 < np.ptp(before, axis=0).max()
    for arrows in aim_arrows(result, direction):
        assert np.abs(list(arrows.vectors.values()) - direction.truth[:2]).max() < 0.15


@pytest.mark.parametrize("kind", ["choice", "point", "direction", "attitude", "frames"])
def test_an_undecided_question_has_arrows_only_before(kind: str) -> None:
    result = tmesh.run(write_swarm(f'question.kind = "{kind}"', SPLIT))
    before, after = aim_arrows(result, result.answers[0])
    assert (len(before.vectors), after.vectors, after.caption) == (7, {}, "no certificate")


def test_only_shipped_scenarios_fall_back_to_the_model(
    run_command: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    small = write_swarm(CHAIN).varied(device="verilator")
    monkeypatch.setattr(Scenario, "shipped", lambda name: small)
    for module in ("verilator", "tmesh_sim.harness"):
        monkeypatch.setitem(sys.modules, module, None)
    output = run_command("run frames")
    assert "using the device model" in output
    assert "operations on model" in output
    assert "[hw]" in run_command("run frames --device verilator", 2)


@pytest.mark.parametrize("option", ["--picture run.svg", "--report run.html"])
def test_a_missing_extra_is_reported_before_the_run(
    option: str, run_command: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    monkeypatch.delattr(tmesh.simulation.swarm, "run")
    output = run_command(f"run frames {option}", 2)
    assert re.search(r"needs matplotlib: .*pip install -e '/.*\[plot\]'", output)


@pytest.mark.slow
def test_a_campaign_varies_a_nested_key_and_reports_errors(run_command: Command) -> None:
    write_swarm('question = {kind = "point", then = {kind = "point"}}')
    study = 'scenario = "swarm.toml"\nseeds = 1\nvary."question.then.noise" = [0, 50]'
    Path("study.toml").write_text(study)
    output = run_command("campaign study.toml --workers 1 --picture errors.svg")
    assert "| error | then.error |" in output
    runs = pd.read_csv("study.csv")
    assert runs["error"].nunique() == 1
    assert runs["then.error"][0] < 0.001 < 1 < runs["then.error"][1]


@pytest.mark.slow
def test_a_campaign_varies_the_sensor_of_a_map(run_command: Command) -> None:
    write_swarm('question.kind = "map"')
    study = 'scenario = "swarm.toml"\nseeds = 1\nvary."question.sensor" = ["camera", "radio"]'
    Path("study.toml").write_text(study)
    run_command("campaign study.toml --workers 1")
    runs = pd.read_csv("study.csv")
    assert 0 < runs["error"][0] != runs["error"][1] < 1
    assert runs["ambiguous"].tolist() == [False, False]


def test_a_campaign_in_another_folder_finds_a_shipped_scenario(tmp_path: Path) -> None:
    (tmp_path / "study.toml").write_text('scenario = "frames"\nvary."question.noise" = [3]')
    [(_, scenario)] = Study.load(tmp_path / "study.toml").combinations()
    assert [question.noise for question in scenario.question.chain] == [3, 2]


def test_a_cell_changes_with_the_file_of_a_later_question() -> None:
    scenario = write_swarm('question = {kind = "point", then = {kind = "point", file = "x.csv"}}')
    Path("x.csv").write_text("x\n1\n")
    before = encode_cell(scenario)
    Path("x.csv").write_text("x\n2\n")
    assert encode_cell(scenario) != before


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("protocols frames --agents 30", "--agents has no effect"),
        ("protocols ledger", "keep no ledger"),
    ],
)
def test_an_unsuitable_scenario_gets_a_line(
    command: str, reason: str, run_command: Command
) -> None:
    [line] = run_command(command, 2).splitlines()
    assert reason in line


@pytest.mark.parametrize("kind", ["point", "direction", "attitude"])
def test_a_liar_among_seven_moves_the_unchecked_mean_by_a_seventh(kind: str) -> None:
    question = f'question = {{kind = "{kind}", noise = 0, lie = 14}}'
    swarm, mean = compare_errors(encode_cell(write_swarm(question, "byzantine.evidence = 1")), 0)
    assert (swarm["error"], mean["error"]) == pytest.approx((0, 2), abs=0.03)


def test_a_false_pad_bends_the_unchecked_map_more_than_the_certified_one() -> None:
    scenario = write_swarm('question.kind = "map"', "byzantine.landmarks = 2")
    swarm, unchecked = compare_errors(encode_cell(scenario), 0)
    assert swarm["error"] < 0.3 < unchecked["error"]


def test_sections_and_the_flooded_sum_get_the_same_evidence_from_a_seed() -> None:
    # Without confidence, noise alone decides whether the sum follows the majority.
    scenario = write_swarm('question.kind = "choice"', "confidence = 0", "faults = 0")
    cells = Comparison.from_scenario(scenario, 1, "sections|sum").cells
    ours, flooding, theirs = ([play(cell, seed)["right"] for seed in range(16)] for cell in cells)
    assert ours == flooding == theirs
    assert set(ours) == {True, False}
