"""`tmesh verilog` and `tmesh board` choose a tensor engine by default."""

import os
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.sources import ROOT
from tmesh.cli import main
from tmesh_hw.ip import package


@pytest.mark.parametrize(
    ("options", "config"),
    [([], "ulx3s-25f-tensor"), (["--config", "ecpix5-tensor"], "ecpix5-tensor")],
)
def test_an_export_prints_only_its_paths(options, config, tmp_path, monkeypatch, capsys):
    # A real export is slow, and tests/hw/ip checks the exports.
    monkeypatch.setattr(package, "write", lambda chosen, folder, *_: [folder / f"{chosen}.v"])
    assert main(["verilog", "--folder", str(tmp_path), *options]) == 0
    assert capsys.readouterr() == (f"{tmp_path / config}.v\n", "")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "simulator", "config"),
    [
        ([], "board.SimulatedBoard", "ulx3s-25f-tensor"),
        (["--ethernet"], "ethernet_board.SimulatedEthernetBoard", "ecpix5-tensor"),
    ],
)
def test_a_board_has_its_links_tensor_engine(options, simulator, config, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("signal.signal", Mock())
    monkeypatch.setattr(f"tmesh_sim.{simulator}", board := Mock())
    assert main(["board", *options, "--trace", "it.vcd"]) == 0
    assert (board.call_args.args[0], board.call_args.args[-1]) == (config, Path("it.vcd"))


@pytest.mark.parametrize(
    ("variable", "arguments"),
    [
        ("", "verilog"),
        ("CONFIG=ecpix5-tensor", "verilog --config ecpix5-tensor"),
        ("BLOCK=tensor-mac", "verilog tensor-mac"),
    ],
)
def test_make_verilog_leaves_the_default_to_the_command(variable, arguments):
    words = ["make", "verilog", *variable.split(), "-s", "--old-file=.venv/.run", "TMESH=echo"]
    environment = {"PATH": os.environ["PATH"]}  # an outer make would pass its variables on
    done = subprocess.run(words, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert (done.stdout, done.stderr) == (f"{arguments}\n", "")


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["tensor-mac", "--part=k26"], "part: only an engine has one"),
        (["tensor-mac interval=3"], "interval must be one of"),
        (["tensor-partial-trace keep=0"], "is no parameter; it has f"),
        (["tensor-partial-trace f=12 f=14"], "'f' is given twice"),
        (["tensor-step", "f=12"], "(f=12); quote a block with its parameters"),
    ],
)
def test_a_bad_export_of_a_tensor_block_gets_one_line(arguments, error, tmp_path, capsys):
    assert main(["verilog", f"--folder={tmp_path}", *arguments])
    (line,) = capsys.readouterr().err.splitlines()
    assert error in line
