"""Users' text stays text: on a terminal, in a log, in JSON, in a CSV cell, on a page."""

import csv
import json
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pandas as pd
import pytest

from tmesh.cli import main
from tmesh.cli.report.bands import plot
from tmesh.cli.report.fused_records import format_rows
from tmesh.cli.report.watch import watched
from tmesh.formats.tidy import write_runs
from tmesh.support.text import escape_controls, format_json, protect_cell

#: Commands of Rich, HTML, Matplotlib, terminals and bidirectional text, and how each must show.
TYPED = "a[b]:a:<i>$x^$\x1b[2J\n\x9b\u202e\uffffé"
SHOWN = r"a[b]:a:<i>$x^$\x1b[2J\n\x9b\u202e\uffffé"


@pytest.fixture(autouse=True)
def enter_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_controls_are_spelled_out_and_all_else_stays():
    assert escape_controls(TYPED) == SHOWN
    for text in ("東 pad", "👩\u200d🔧", "می\u200cخواهم", "C:\\runs"):
        assert escape_controls(text) == text


def test_json_has_no_controls_and_keeps_its_value():
    text = format_json({TYPED: "\x7f"})
    assert text.isprintable()
    assert "é" in text
    assert json.loads(text) == {TYPED: "\x7f"}


@pytest.mark.parametrize("cell", ["=1+1", "+A1", "-2+3", "@SUM(A1)", " =1"])
def test_a_formula_gets_an_apostrophe(cell):
    assert protect_cell(cell) == f"'{cell}"


@pytest.mark.parametrize("cell", ["-1.5e-3", "+2", "a=b", "a;b", -1, None])
def test_other_cells_stay(cell):
    assert protect_cell(cell) == cell


@pytest.mark.parametrize("separator", ",;\t")
@pytest.mark.parametrize(
    "cell", ["a;=1+1;", 'a;"=1+1";', "a; @SUM(A1)", "a;-1+2", "a\t=1", "a,+A1", "a\n=1", ["a;=1"]]
)
def test_no_separator_cuts_a_formula_out_of_a_cell(cell, separator):
    write_runs(Path("runs.csv"), [{"first": cell, str(cell): cell}])
    for text in Path("runs.csv").read_text("utf-8"), format_rows([[cell, 1, cell]]):
        cells = [c for row in csv.reader(text.splitlines(), delimiter=separator) for c in row]
        assert [c for c in cells if c.lstrip().startswith(("=", "@", "+", "-"))] == []


def test_a_file_of_runs_holds_no_formula():
    write_runs(Path("runs.csv"), [{"=key": "=1+1", "edges": TYPED, "lie": -2}])
    with Path("runs.csv").open(encoding="utf-8") as file:
        assert list(csv.reader(file)) == [["'=key", "edges", "lie"], ["'=1+1", SHOWN, "-2"]]


def test_a_campaign_picture_shows_varied_values_as_text():
    rows = [(f"{TYPED}{x}", f"{TYPED}{line}", 0, True) for x in "12" for line in "34"]
    runs = pd.DataFrame(rows, columns=["edges", "evidence", "seed", "decided"])
    plot(runs, "decided").savefig("runs.svg")
    ElementTree.parse("runs.svg")
    # Matplotlib draws letters as paths, and puts each text into a comment.
    picture = Path("runs.svg").read_text(encoding="utf-8").replace(r"\$", "$")
    shown = SHOWN.replace("<i>", "&lt;i&gt;")
    assert all(f"{shown}{number} -->" in picture for number in "1234")


def test_a_log_has_one_unindented_line_for_each_message():
    program = (
        "import logging, sys; from tmesh.support.text import start_logging; start_logging();"
        "text = sys.argv[1];"
        "logging.error('%s', text, exc_info=ValueError(text))"
    )
    command = [sys.executable, "-X", "utf8", "-c", program, TYPED]
    message, *traceback = subprocess.run(command, capture_output=True).stderr.decode().splitlines()
    assert message.endswith(f" ERROR {SHOWN}")
    assert [line[:2] for line in traceback if line.isprintable()] == ["  ", "  "]


def test_a_progress_bar_takes_no_markup(monkeypatch, capsys):
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    with watched("[/b]", 1) as show:
        show(1, "[/i] :a:")
    assert "[/i] :a:" in capsys.readouterr().err


def test_commands_print_paths_as_typed(capsys):
    assert main(["node", "init", TYPED, "--address", "10.0.0.1:7400"]) == 0
    assert main(["genesis", f"{TYPED}/member.json", "--output", f"{TYPED}.json"]) == 0
    settings, card, swarm = capsys.readouterr().out.splitlines()
    assert (settings, card[-len(SHOWN) - 12 :]) == (
        f"settings: {SHOWN}/node.toml",
        f"{SHOWN}/member.json",
    )
    assert swarm.startswith(f"{SHOWN}.json: 1 members")


def test_a_run_names_its_page_as_typed(capsys):
    Path("base.toml").write_text('agents = 5\ndevice = "model"\ntopology.kind = "complete"')
    assert main(["run", "base.toml", "--report", "a[/b][seed1].html"]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == "page: a[/b][seed1].html"
    assert Path("a[/b][seed1].html").is_file()


def test_labels_and_ids_stay_text_in_summary_page_and_picture(capsys):
    rows = [("agent", "label"), *((f"{TYPED}{agent}", TYPED) for agent in range(4))]
    with Path(f"{TYPED}.csv").open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows(rows)
    question = f'question = {{kind = "choice", file = {json.dumps(f"{TYPED}.csv")}}}'
    Path("base.toml").write_text(
        f'agents = 4\ndevice = "model"\ntopology.kind = "ring"\n{question}'
    )
    assert main(["run", "base.toml", "--report", "run.html", "--picture", "run.svg"]) == 0
    output, page = "".join(capsys.readouterr()), Path("run.html").read_text(encoding="utf-8")
    assert SHOWN in output
    assert SHOWN.replace("<i>", "&lt;i&gt;") in page
    assert "<i>" not in page
    assert (output + page).replace("\n", "").isprintable()
    assert ElementTree.parse("run.svg").getroot().tag.endswith("svg")
