"""A command that picks an older design says so first, and gives a command that works."""

import contextlib
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from tmesh.cli import app, main
from tmesh.core.config import CONFIGS
from tmesh.core.tiers import find_tier
from tmesh.node import testnet
from tmesh.node.members import Swarm

ROOT = Path(__file__).parents[3]


@pytest.fixture(autouse=True)
def isolate_command(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("signal.signal", Mock())


def run_tmesh(command, status=0):
    """Run a command, and return the one that its notice gives, or None without a notice."""
    result = CliRunner().invoke(app, shlex.split(command)[1:], catch_exceptions=False)
    assert result.exit_code == status, result.output
    first, _, rest = result.output.partition("\n")
    assert "older" not in result.stdout + rest
    return first.partition(", run: ")[2] or None


def test_a_bare_run_points_to_the_transaction_before_it_starts(monkeypatch):
    simulate = Mock(side_effect=SystemExit(9))
    monkeypatch.setattr("tmesh.cli.run._simulate", simulate)
    monkeypatch.setattr("tmesh.cli.run.diagnose_verilator", lambda: "g++")
    assert run_tmesh(run_tmesh("tmesh run", 9), 9) is None
    assert [call.args[0].has_only_transactions for call in simulate.call_args_list] == [False, True]


def test_a_bare_genesis_gives_the_command_for_the_same_swarm_in_arithmetic_5():
    run_tmesh("tmesh node init 'my robot' --address 127.0.0.1:7400")
    bare = "tmesh genesis 'my robot/member.json' --rules rules.toml --output it.json --faults 0"
    Path("rules.toml").write_text("window = 5")
    advice = run_tmesh(bare)
    before = Swarm.load("it.json").sections.model_dump()
    assert before["arithmetic"] == 1
    assert run_tmesh(advice) is None
    assert Swarm.load("it.json").sections.model_dump() == before | {"arithmetic": 5}
    assert run_tmesh(f"{bare} --arithmetic 1") == advice
    Path("rules.toml").write_text("arithmetic = 2")
    assert run_tmesh(bare) == advice
    assert run_tmesh(advice) is None


def test_a_testnet_gets_the_given_arithmetic_and_its_folder_keeps_it(monkeypatch, capsys):
    versions = []

    def start_no_node(folders, in_range):
        versions.append(Swarm.load(folders[0] / "swarm.json").sections.arithmetic)
        return contextlib.nullcontext({})

    monkeypatch.setattr(testnet, "running", start_no_node)
    assert run_tmesh(run_tmesh("tmesh testnet 2 --folder one")) is None
    assert run_tmesh("tmesh testnet 2 --folder four --arithmetic 4") is None
    assert run_tmesh("tmesh testnet 2 --folder four") is None
    assert versions == [1, 5, 4, 4]
    assert main(["testnet", "2", "--folder=one", "--arithmetic=4"]) == 2
    assert "use a new folder" in capsys.readouterr().err
    assert main(["testnet", "2", "--folder=none", "--arithmetic=0"]) == 2
    assert not Path("none").exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "simulator"),
    [("", "board.SimulatedBoard"), ("--ethernet", "ethernet_board.SimulatedEthernetBoard")],
)
def test_a_bare_board_points_to_a_tensor_engine_on_the_same_link(option, simulator, monkeypatch):
    monkeypatch.setattr(f"tmesh_sim.{simulator}", board := Mock())
    assert run_tmesh(run_tmesh(f"tmesh board {option} --trace it.vcd")) is None
    bare, advised = (call.args[0] for call in board.call_args_list)
    assert bare == "board"
    assert CONFIGS[advised].tensor_interval
    assert board.call_args.args[-1] == Path("it.vcd")


@pytest.mark.slow
def test_the_advice_for_an_older_block_keeps_its_name_folder_and_bus():
    options = "--folder out --name mine --beat 32"
    advice = run_tmesh(f"tmesh verilog 'partial-trace width=18 keep=0' {options}")
    assert advice == f"tmesh verilog tensor-partial-trace {options}"
    assert run_tmesh(advice) is None


def test_a_bare_make_verilog_gives_a_command_of_make():
    def run_make(command):
        words = [*command.split(), "-s", "--old-file=.venv/.run", "TMESH=echo"]
        environment = {"PATH": os.environ["PATH"]}  # an outer make would pass its variables on
        return subprocess.run(words, cwd=ROOT, env=environment, capture_output=True, text=True)

    bare = run_make("make verilog")
    assert bare.stdout == "verilog --config default\n"
    advised = run_make(bare.stderr.partition(", run: ")[2])
    assert (advised.stdout, advised.stderr) == ("verilog --config ecpix5-tensor\n", "")


def list_notices(capsys, command):
    assert main(shlex.split(command)) == 0
    return [line for line in capsys.readouterr().err.splitlines() if "older" in line]


@pytest.mark.parametrize("kind", ["direction", "frames"])
def test_a_users_own_scenario_gets_the_options_of_the_present_engine(kind, capsys):
    Path("own.toml").write_text(f'agents = 4\ndevice = "model"\n[question]\nkind = "{kind}"\n')
    (notice,) = list_notices(capsys, "run own.toml")
    assert "the older engine 'default', in arithmetic 1" in notice
    assert list_notices(capsys, f"run own.toml {notice.partition(' give ')[2]}") == []


def test_a_scenario_that_uses_no_engine_gets_no_notice(capsys):
    Path("own.toml").write_text('agents = 4\ndevice = "model"\n[question]\nkind = "choice"\n')
    assert list_notices(capsys, "run own.toml") == []


def test_a_bare_fusion_of_a_table_gets_the_option_of_the_present_arithmetic(capsys):
    command = f"fuse {ROOT}/examples/protocol/headings.csv"
    (notice,) = list_notices(capsys, command)
    assert list_notices(capsys, f"{command} {notice.partition(' give ')[2]}") == []


def test_a_named_older_board_is_announced_before_its_build(monkeypatch, capsys):
    monkeypatch.setattr("tmesh_hw.boards.build.build", Mock())
    monkeypatch.setattr("tmesh_hw.boards.build.summary", Mock())
    (notice,) = list_notices(capsys, "bitstream ulx3s-tensor")
    assert list_notices(capsys, notice.partition("run: tmesh ")[2]) == []
    assert list_notices(capsys, "bitstream ulx3s-25f-trail") == []


def test_a_default_of_arithmetic_4_gets_the_options_of_arithmetic_5(capsys):
    command = "run gossip --device model"
    (notice,) = list_notices(capsys, command)
    assert "the older arithmetic 4" in notice
    assert list_notices(capsys, f"{command} {notice.partition(' give ')[2]}") == []
    assert list_notices(capsys, f"{command} --arithmetic 4") == []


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


def test_a_command_tells_of_an_older_engine_in_one_line():
    command = ["fuse", str(ROOT / "examples/protocol/headings.csv")]
    lines = list_program_notices(f"from tmesh.cli import main; main({command})")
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
