"""The state of long commands."""

import signal
from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh.cli.report import watch


def test_a_command_without_a_terminal_prints_a_line_now_and_then(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watch, "SILENCE", 0.0)
    with watch.counted(4) as step:
        step(None)
        step(None)
    lines = capsys.readouterr().err.splitlines()
    assert [line.split(",")[:2] for line in lines] == [
        ["runs: 25 %", " 1 of 4"],
        ["runs: 50 %", " 2 of 4"],
    ]


def test_ctrl_c_ends_a_run_and_shows_what_is_there(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def press(name: str, total: float) -> watch.Show:
        return lambda done, note="": signal.raise_signal(signal.SIGINT)

    monkeypatch.setattr(watch, "_lines", press)
    path = tmp_path / "run.json"
    assert main(["run", "--device", "model", "--json", str(path)]) == 130
    shown = capsys.readouterr()
    assert "No honest agent has a certificate" in shown.out
    assert "interrupted: these are the results after 0.0 simulated seconds" in shown.err
    assert path.exists()


@pytest.mark.parametrize(
    ("seconds", "note"),
    [(0, "starting"), (2, "voting, 2.000 s simulated (at most 10), 0.2 × real time")],
)
def test_a_run_shows_its_stage_and_its_pace(seconds: float, note: str) -> None:
    assert watch.run_note("voting", seconds, limit=10, elapsed=10) == note
