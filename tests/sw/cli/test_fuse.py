"""`tmesh fuse` as a user calls it."""

import csv
import itertools
import json
import math
import shlex
from pathlib import Path

import pytest

from tmesh.cli import main

EXAMPLES = Path(__file__).parents[3] / "examples" / "protocol"
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def enter_scratch_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def fuse_text(text: str, options: str = "") -> int:
    Path("in.csv").write_text(text, encoding="utf-8")
    return main(["fuse", "in.csv", *shlex.split(options)])


def read_output() -> list[dict[str, str]]:
    return list(csv.DictReader(Path("out.csv").read_text(encoding="utf-8").splitlines()))


def test_the_landing_site_is_the_median_with_all_its_digits(capsys: Capture) -> None:
    assert main(["fuse", str(EXAMPLES / "landing_site.csv")]) == 0
    shown, notes = capsys.readouterr()
    assert shown.startswith("The point is latitude 47.3977419, longitude 8.5455925.\n")
    assert "6 of 7 agents" in shown
    assert notes == ""


def test_the_headings_survive_a_false_link(capsys: Capture) -> None:
    assert main(["fuse", str(EXAMPLES / "headings.csv"), "--output", "out.csv"]) == 0
    assert "1 (delta–echo)" in capsys.readouterr().out
    # The rotation into an agent's frame undoes its heading.
    headings = {
        row["agent"]: -2 * math.degrees(math.atan2(float(row["qz"]), float(row["qw"])))
        for row in read_output()
    }
    truth = {"alpha": 0, "bravo": 30, "charlie": -45, "delta": 90, "echo": 120}
    assert headings == pytest.approx(truth, abs=1)


def test_each_group_gets_a_row_even_if_inconclusive(capsys: Capture) -> None:
    agreeing = "1,a,2,0,0\n1,b,0,1,0\n1,c,1,0,0\n"
    scattered = "2,a,1,0,0\n2,b,0,1,0\n2,c,0,0,1\n"
    options = "--by day --output out.csv --json out.json"
    assert fuse_text(f"day,agent,dx,dy,dz\n{agreeing}{scattered}", options) == 0
    assert capsys.readouterr().out.startswith("Groups with a result: 1 of 2")
    first, second = json.loads(Path("out.json").read_text())["results"]
    assert first["value"] == pytest.approx([1, 0, 0], abs=1e-3)
    assert (first["group"], first["pruned"], second["value"]) == ({"day": "1"}, ["b"], None)
    assert [(row["day"], bool(row["dx"])) for row in read_output()] == [("1", True), ("2", False)]


def test_scattered_points_show_their_spread_in_each_output(capsys: Capture) -> None:
    places = [(0, 0), (6, 0), (0, 16), (6, 16), (3, 1), (1, 3), (5, 14)]
    rows = [f"{t},r{i},{t * x},{y}\n" for t in (1, 2) for i, (x, y) in enumerate(places)]
    text = "time,agent,x,y\n" + "".join(rows)
    assert fuse_text(text, "--where time=1") == 0
    assert "x ±3, y ±11: at least 5 of the witnesses lie that close" in capsys.readouterr().out
    assert fuse_text(text, "--every 1 --output out.csv --json out.json") == 0
    first, *_, early, late = capsys.readouterr().out.splitlines()
    assert first.endswith("2 backed. Greatest spread: x ±6, y ±11.")
    assert (early.endswith("x ±3, y ±11"), late.endswith("x ±6, y ±11")) == (True, True)
    results = json.loads(Path("out.json").read_bytes())["results"]
    assert [result["spread"] for result in results] == [[3, 11], [6, 11]]
    assert [(row["spread_x"], row["spread_y"]) for row in read_output()][1] == ("6.0", "11.0")


@pytest.mark.parametrize(
    ("text", "line", "column", "spread"),
    [
        ("label\n" + "\n".join("aaabbcd"), "1: at least 3 of the witnesses disagree", "spread", 1),
        ("yaw_deg\n0\n0\n0\n0\n50\n90\n170", "50.00°: at least 5", "spread_degrees", 50),
    ],
)
def test_wide_dissent_shows_beside_backed(capsys: Capture, text, line, column, spread) -> None:
    assert fuse_text(text, "--output out.csv") == 0
    assert line in capsys.readouterr().out
    [row] = read_output()
    assert (row["backed"], float(row[column])) == ("True", pytest.approx(spread, abs=0.02))


@pytest.mark.parametrize(("groups", "is_noted"), [(["012", "234"], True), (["01234"], False)])
def test_backed_frames_that_one_liar_could_turn_get_a_note(capsys, groups, is_noted) -> None:
    rows = [f"{i},{j},0\n" for group in groups for i, j in itertools.permutations(group, 2)]
    assert fuse_text("source,target,yaw_deg\n" + "".join(rows), "--output out.csv") == 0
    assert read_output()[0]["backed"] == "True"
    assert ("1 liar might turn some unnoticed" in capsys.readouterr().err) == is_noted


def test_an_attitude_may_point_straight_up(capsys: Capture) -> None:
    assert fuse_text("roll,pitch,yaw\n0,90,0\n", "--angles degrees") == 0
    assert "pitch 90.00°" in capsys.readouterr().out


@pytest.mark.parametrize(("faults", "backed"), [(1, "True"), (2, "False")])
def test_three_witnesses_back_a_point_against_a_single_liar(faults: int, backed: str) -> None:
    assert fuse_text("x,y\n1,1\n2,2\n3,3\n", f"--faults {faults} --output out.csv") == 0
    assert read_output()[0]["backed"] == backed


@pytest.mark.parametrize(
    ("label", "on_terminal", "in_csv"),
    [
        ("bay:a:1 [/b]", "bay:a:1 [/b]", "bay:a:1 [/b]"),
        ("a\x1b[2J\nb\u202e", r"a\x1b[2J\nb\u202e", r"a\x1b[2J\nb\u202e"),
        ("=1+1", "=1+1", "'=1+1"),
        ("-1", "-1", "-1"),
    ],
)
def test_text_stays_text(capsys: Capture, label: str, on_terminal: str, in_csv: str) -> None:
    text = f'agent,label,"{label}"\na,"{label}",1\n'
    assert fuse_text(text, "--output out.csv --json out.json") == 0
    shown, notes = capsys.readouterr()
    assert shown.startswith(f"The choice is '{on_terminal}'.\n")
    assert notes == f"tmesh: note: columns not used: '{on_terminal}'\n"
    assert read_output()[0]["label"] == in_csv
    assert json.loads(Path("out.json").read_bytes())["results"][0]["value"] == label


def test_no_result_column_hides_a_column_of_the_user() -> None:
    assert fuse_text("witnesses,label\nmany,east\n", "--by witnesses --output out.csv") == 0
    [row] = read_output()
    assert (row["witnesses"], row["witnesses_"]) == ("many", "1")


def test_an_option_without_effect_gets_a_note(capsys: Capture) -> None:
    assert fuse_text("x,y\n1,2\n", "--tolerance 3 --one-sided --angles degrees") == 0
    assert capsys.readouterr().err.count("has no effect") == 3


MISTAKES = {
    "--output in.csv": "--output 'in.csv' would replace the input",
    "--output new/../in.csv": "would replace the input",
    "--json symbolic.csv": "would replace the input",
    "--json hard.csv": "would replace the input",
    "--json out --output out": "would replace --json",
    "--where x": "--where takes COLUMN=TEXT",
    "--where x=1 --where x=2": "names the column 'x' twice",
    "--kind pose": "kind must be 'choice', ",
    "--tolerance nan": "tolerance",
    "--faults 1": "line 2: in the question that starts here, faults must be",
    "--device abacus": "device must be",
}


@pytest.mark.parametrize("options", MISTAKES)
def test_a_mistake_gets_a_line_and_leaves_the_input_alone(capsys: Capture, options: str) -> None:
    text = "agent,x,y\na,1,2\n"
    Path("in.csv").touch()
    Path("symbolic.csv").symlink_to("in.csv")
    Path("hard.csv").hardlink_to("in.csv")
    assert fuse_text(text, options) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert MISTAKES[options] in line
    assert Path("in.csv").read_text() == text


def test_the_configuration_reaches_the_device() -> None:
    assert fuse_text("dx,dy,dz\n1,0,0\n", "--config ecpix5-tensor") == 0
    assert fuse_text("dx,dy,dz\n1,0,0\n", "--config icebreaker") == 2  # it is retired
