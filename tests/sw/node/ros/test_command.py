"""`tmesh ros` refuses bad arguments with one line, before DDS starts."""

import sys
from pathlib import Path

import pytest

from tmesh.cli import main


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("meet", "not RESOURCE=KIND"),
        ("meet=pose", "the kind of meet"),
        ("pad-3=choice", "not a ROS 2 name"),
        ("a=point a=choice", "named twice"),
        ("a=frames b=frames", "at most one"),
        ("a=point --namespace robot", "not a ROS 2 name"),
        ("a=point --world-frame /map", "leading /"),
        ("a=point --agent-frame odom", "needs one {}"),
        ("a=point --tolerance 0", "from 0.01 to 180"),
        ("a=point --max-age 0", "above 0"),
        ("a=point --domain 233", "--domain"),
        ("a=point", "needs cyclonedds: "),
    ],
)
def test_bad_arguments_get_one_line(
    words: str,
    reason: str,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(sys.modules, "cyclonedds", None)
    assert main(["ros", str(tmp_path), *words.split()]) == 2
    [line] = capsys.readouterr().err.splitlines()
    assert reason in line
