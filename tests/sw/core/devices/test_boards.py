"""A board tells its configuration, says why it is silent, and owns up to the host's work."""

import dataclasses
import json
import re

import pytest

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tests.sw.node.test_maps import World
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.isa.commands import Command
from tmesh.fusion import collapse, encode_evidence
from tmesh.support.errors import EngineError, TakenOver

WORLD = World(3, ["pad", "mast", "gate"])
SEEN = [WORLD.sight(agent) for agent in range(3)]

#: The sweeps of three agents exceed this board.
TINY = dataclasses.replace(CONFIGS["ecpix5-map"], agents=2)


@pytest.mark.parametrize("config", ["ecpix5-tensor", "ecpix5-map", "ecpix5-trail"])
def test_a_board_opens_without_its_configuration(config):
    with ModelledBoard(config) as board, tmesh.open_core(board.device) as device:
        assert device.config == board.config


def test_a_board_without_a_named_configuration_needs_its_own():
    with ModelledBoard(dataclasses.replace(TINY, f=15)) as board:
        with pytest.raises(EngineError, match="none of the named configurations; config must be"):
            tmesh.open_core(board.device)
        tmesh.open_core(board.device, board.config).close()


def test_a_takeover_and_a_restart_are_called_that():
    with (
        ModelledBoard() as board,
        tmesh.open_core(board.device, timeout=0.5) as first,
        tmesh.open_core(board.device) as second,
    ):
        with pytest.raises(TakenOver, match="another host has taken the board over"):
            first.connection.counters()
        second.connection.counters()
        board.restart()
        with pytest.raises(tmesh.LinkError, match="the board has restarted"):
            second.connection.counters()


@pytest.mark.parametrize(
    ("config", "causes"),
    [
        ("ecpix5-map", set()),
        (TINY, {"capacity"}),
        ("ecpix5-tensor", {"unsupported"}),
        ("ecpix5-trail", {"unsupported"}),
    ],
    ids=["fitting", "too small", "tensor engine", "no geometry unit"],
)
def test_a_collapse_credits_a_board_only_with_the_commands_that_it_got(config, causes):
    reports = {agent: encode_evidence(seen, agent) for agent, seen in enumerate(SEEN)}
    with ModelledBoard(config) as board, tmesh.open_core(board.device) as device:
        fused = collapse(reports, 3, 0, device)
    expected = tmesh.fuse(SEEN, 0)
    assert (fused.verdict, fused.operations) == (expected.verdict, expected.operations)
    assert {fused.fallback} - {""} == causes
    assert any(fused.host_operations.values()) == bool(causes)
    on_board = {block: n - fused.host_operations[block] for block, n in fused.operations.items()}
    assert (on_board["kronecker"] > 0) == (Command.ALIGN in board.commands)
    assert (on_board["mac"] > 0) == bool({Command.COMPOSE, Command.PAULI_SWEEP} & {*board.commands})


def test_run_and_fuse_say_what_the_model_computed(tmp_path, capsys):
    scenario, table, output = tmp_path / "map.toml", tmp_path / "seen.csv", tmp_path / "run.json"
    scenario.write_text('agents = 4\ntopology = {kind = "complete"}\nquestion = {kind = "map"}\n')
    points = {"a": "1,0,0", "b": "0,2,0", "c": "0,0,3", "d": "4,4,1"}
    rows = [f"{robot},{name},{point}" for robot in "xyz" for name, point in points.items()]
    table.write_text("\n".join(["observer,target,x,y,z", *rows]))
    with ModelledBoard(TINY) as board:
        assert main(["run", str(scenario), "--device", board.device, "--json", str(output)]) == 0
        assert main(["fuse", str(table), "--device", board.device]) == 0
    assert Command.PAULI_SWEEP not in board.commands
    said, result = capsys.readouterr(), json.loads(output.read_text())
    total, on_host = result["operations"]["mac"], result["host_operations"]["mac"]
    assert on_host > 0
    row = rf"MAC +{total - on_host:,}  operations? on udp, and {on_host:,} on model"
    assert re.search(row, said.out)
    assert re.search(
        rf"model computed [\d,]+ of [\d,]+ operations in place of {board.device}", said.err
    )


def test_fuse_takes_the_configuration_that_a_board_tells():
    wind = [tmesh.Direction([0, 3, 4])]
    with ModelledBoard("ecpix5-map") as board:
        fused = tmesh.fuse(wind, device=board.device)
    assert fused.verdict == tmesh.fuse(wind, config="ecpix5-map").verdict
