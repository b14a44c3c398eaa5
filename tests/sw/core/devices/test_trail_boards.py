"""A board for trails gives the bits of `model`, and each user is told what the host computed."""

import asyncio
import dataclasses
import re
from pathlib import Path

import pytest

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tests.sw.node.test_accelerator import list_warnings, run_swarm
from tests.sw.node.test_trails import decide_all, make_swarm
from tests.waiting import PATIENCE
from tmesh.cli import main
from tmesh.core.config import CONFIGS
from tmesh.core.isa.commands import Command
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.units import find_units

pytestmark = pytest.mark.slow

#: Like the ULX3S it has no eigensolver. Its model has fewer passes, and answers over UDP.
SMALL = dataclasses.replace(CONFIGS["ulx3s-25f-trail"], link=64, relax_lanes=16)

#: Any swarm of three exceeds this board.
TINY = dataclasses.replace(SMALL, relax_rows=64)

TRAILS = draw_flight(3, 6).to_trails()


@pytest.fixture(autouse=True)
def _name_the_board(monkeypatch):
    """A host recognises only the named configurations."""
    monkeypatch.setitem(CONFIGS, "ulx3s-25f-trail", SMALL)


@pytest.mark.parametrize(
    ("config", "causes"),
    [(SMALL, {"eigenvalues"}), (TINY, {"eigenvalues", "capacity"})],
    ids=["fitting", "too small"],
)
def test_a_fusion_credits_the_host_with_its_work(config, causes):
    with ModelledBoard(config) as board, tmesh.open_core(board.device) as device:
        fused = tmesh.fuse(TRAILS, device=device)
    assert (fused.verdict, set(find_units(device).fallbacks)) == (
        tmesh.fuse(TRAILS).verdict,
        causes,
    )
    on_host, has_relaxed = fused.host_operations, Command.RELAX in board.commands
    assert has_relaxed == (config is SMALL)
    assert on_host["mac"] == (0 if has_relaxed else fused.operations["mac"])
    assert on_host["entropy"] == fused.operations["entropy"] > 0


def test_run_and_fuse_say_that_the_model_relaxed_a_large_swarm(capsys):
    log = Path(__file__).parents[4] / "examples/robots/trails.csv"
    with ModelledBoard(TINY) as board:
        assert main(["run", "trail", "--device", board.device]) == 0
        assert main(["fuse", str(log), "--device", board.device]) == 0
    said = capsys.readouterr()
    assert re.search(r"RELAX +0  operations on udp, and [\d,]+ on model", said.out)
    assert not re.search("Kronecker|MAC|partial trace", said.out)
    assert re.search(
        rf"model computed [\d,]+ of .* of {board.device}, which is too small", said.err
    )


@pytest.mark.parametrize(("config", "jobs"), [(SMALL, 1), (TINY, 0)], ids=["fitting", "too small"])
def test_a_node_warns_of_a_large_swarm_but_not_of_the_eigenvalues(tmp_path, caplog, config, jobs):
    async def work(*nodes):
        await decide_all(nodes, "where", TRAILS)
        async with asyncio.timeout(PATIENCE):  # the others may certify before the board is done
            while not (
                (status := nodes[0].status())["device_jobs"] or any(status["fallbacks"].values())
            ):
                await asyncio.sleep(0.1)
        assert status["fallbacks"] == {"outage": 0, "unsupported": 0, "capacity": 1 - jobs}
        assert status["device_jobs"] == jobs

    with ModelledBoard(config) as board:
        run_swarm(make_swarm(tmp_path, 3), board.device, work)
    warning = f"{board.device} lacks the room, or a number overflows, so `model` fuses in its place"
    assert list_warnings(caplog) == [warning] * (1 - jobs)
