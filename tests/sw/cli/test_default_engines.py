"""Each default is a present engine. A command or program that names an older one is told so."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.tiers import find_tier

ROOT = Path(__file__).parents[3]


@pytest.fixture(autouse=True)
def isolate_command(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("signal.signal", Mock())


def list_notices(capsys, command):
    assert main(shlex.split(command)) == 0
    return [line for line in capsys.readouterr().err.splitlines() if "older" in line]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "simulator", "config"),
    [
        ("", "board.SimulatedBoard", "ulx3s-25f-tensor"),
        ("--ethernet", "ethernet_board.SimulatedEthernetBoard", "ecpix5-tensor"),
    ],
)
def test_a_board_has_its_links_tensor_engine_by_default(
    option, simulator, config, monkeypatch, capsys
):
    monkeypatch.setattr(f"tmesh_sim.{simulator}", board := Mock())
    assert list_notices(capsys, f"board {option} --trace it.vcd") == []
    assert (board.call_args.args[0], board.call_args.args[-1]) == (config, Path("it.vcd"))
    (notice,) = list_notices(capsys, f"board {option} --config board")
    assert board.call_args.args[0] == "board"
    assert notice.endswith(f"give --config {config}")


@pytest.mark.parametrize(
    ("variable", "arguments"),
    [
        ("", "verilog"),
        ("CONFIG=ulx3s-25f-tensor", "verilog --config ulx3s-25f-tensor"),
        ("BLOCK=tensor-mac", "verilog tensor-mac"),
    ],
)
def test_make_verilog_leaves_the_default_to_the_command(variable, arguments):
    words = ["make", "verilog", *variable.split(), "-s", "--old-file=.venv/.run", "TMESH=echo"]
    environment = {"PATH": os.environ["PATH"]}  # an outer make would pass its variables on
    done = subprocess.run(words, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert (done.stdout, done.stderr) == (f"{arguments}\n", "")


@pytest.mark.parametrize("kind", ["choice", "direction", "frames"])
def test_a_users_own_scenario_gets_no_notice(kind, capsys):
    Path("own.toml").write_text(f'agents = 4\ndevice = "model"\n[question]\nkind = "{kind}"\n')
    assert list_notices(capsys, "run own.toml") == []


def test_a_bare_fusion_of_a_table_gets_no_notice(capsys):
    assert list_notices(capsys, f"fuse {ROOT}/examples/protocol/headings.csv") == []


def test_a_named_older_board_is_announced_before_its_build(monkeypatch, capsys):
    monkeypatch.setattr("tmesh_hw.boards.build.build", Mock())
    monkeypatch.setattr("tmesh_hw.boards.build.summary", Mock())
    (notice,) = list_notices(capsys, "bitstream ulx3s-tensor")
    assert list_notices(capsys, notice.partition("run: tmesh ")[2]) == []
    assert list_notices(capsys, "bitstream ulx3s-25f-trail") == []


def list_program_notices(program):
    words = [sys.executable, "-c", f"import logging, tmesh\n{program}"]
    return subprocess.run(words, capture_output=True, text=True, check=True).stderr.splitlines()


def test_a_program_hears_of_an_older_engine_once_unless_it_silences_the_logger():
    (line,) = list_program_notices("""
for config in None, None, "ulx3s-25f-tensor", "ecpix5-map":
    tmesh.open_device("model", config)
tmesh.open_core()
logging.getLogger("tmesh.tiers").setLevel("ERROR")
tmesh.open_device("model", "narrow")
""")
    assert "older engine 'default'" in line
    assert "tmesh.open_core()" in line
    assert "arithmetic" not in line


def test_a_command_tells_of_an_older_engine_in_one_line():
    lines = list_program_notices("""
from unittest import mock
from tmesh.cli import main
def write(config, *_):
    tmesh.open_device("model", config)
    return []
with mock.patch("tmesh_hw.ip.package.write", write):
    main(["verilog", "--config", "default"])
""")
    assert len([line for line in lines if "older" in line]) == 1


@pytest.mark.slow
def test_a_program_hears_once_that_the_host_computes_a_call():
    (line,) = list_program_notices("""
import numpy
device = tmesh.open_device("verilator", "ulx3s-25f-tensor")
for size in 4, 3, 5:
    device.eigvalsh(numpy.eye(size))
""")
    assert "the host computes some calls in place of verilator" in line


def test_the_manual_gives_each_configuration_its_tier():
    page = (ROOT / "docs/hardware/configurations.md").read_text(encoding="utf-8")
    rows = re.findall(r"(?m)^\| (present|application|older) \| (.*?) \|", page)
    stated = {name: tier for tier, names in rows for name in re.findall("`(.*?)`", names)}
    assert stated == {name: find_tier(config) for name, config in CONFIGS.items()}
