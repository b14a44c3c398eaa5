"""`tmesh verilog` exports the tensor engine by default, and names an older one."""

from pathlib import Path

import pytest

from tmesh.cli import main
from tmesh_hw.ip import package


@pytest.mark.parametrize(
    ("options", "config", "hints"),
    [
        ([], "ecpix5-tensor", 0),
        (["--config", "default"], "default", 1),
        (["--config", "narrow"], "narrow", 1),
        (["--config", "ulx3s-25f-tensor"], "ulx3s-25f-tensor", 0),
    ],
)
def test_only_the_export_of_an_older_engine_points_to_the_tensor_engine(
    options: list[str],
    config: str,
    hints: int,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    """The hint goes to standard error, since scripts read the paths from standard output."""
    # A real export is slow, and tests/hw/ip checks the exports.
    monkeypatch.setattr(package, "write", lambda chosen, folder, _, part: [folder / f"{chosen}.v"])
    assert main(["verilog", "--folder", str(tmp_path), *options]) == 0
    printed = capsys.readouterr()
    assert printed.out == f"{tmp_path / config}.v\n"
    assert ["--config ecpix5-tensor" in line for line in printed.err.splitlines()] == [True] * hints


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["tensor-mac", "--part=k26"], "part: only an engine has one"),
        (["tensor-mac interval=3"], "interval must be one of"),
        (["tensor-partial-trace keep=0"], "is no parameter; it has none"),
    ],
)
def test_a_bad_export_of_a_tensor_block_gets_one_line(arguments, error, tmp_path, capsys):
    assert main(["verilog", f"--folder={tmp_path}", *arguments])
    (line,) = capsys.readouterr().err.splitlines()
    assert error in line
