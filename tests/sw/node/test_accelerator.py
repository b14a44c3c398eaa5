"""A node decides rightly, and without waiting, whatever happens to its board."""

import asyncio
import contextlib
import dataclasses
import itertools
import logging
from unittest import mock

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.modelled_board import ModelledBoard, flip_bit, pose_as_retired
from tests.waiting import PATIENCE, run_patiently
from tmesh.core.config import CONFIGS
from tmesh.core.isa.commands import Command
from tmesh.node import accelerator
from tmesh.node.home import SETTINGS

from .links import find_free_port
from .swarms import Air, decide_all, make_swarm, running
from .test_maps import World

WIND = tmesh.Direction([0, 3, 4])
NUMBERS = itertools.count()


@pytest.fixture(autouse=True)
def _hurry(monkeypatch, caplog):
    monkeypatch.setattr(accelerator, "PERIOD", 0.05)
    monkeypatch.setattr(accelerator, "QUIET", 0.5)
    monkeypatch.setattr(Air, "links", None)
    caplog.set_level(logging.INFO)


def run_swarm(folders, device, work, config="default"):
    """Run `work(*nodes)` on a swarm whose first node has `device`."""
    settings, lines = folders[0] / SETTINGS, f'device = "{device}"\nconfig = "{config}"'
    lines = lines.removesuffix('\nconfig = "default"')
    settings.write_text(settings.read_text().replace('device = "model"', lines))

    async def run():
        async with running(folders) as nodes, asyncio.timeout(PATIENCE):
            await work(*nodes)

    # The modelled board is slow, and its jobs must not count as overdue.
    with mock.patch("tmesh.node.host.voter.DEVICE_PATIENCE", PATIENCE):
        run_patiently(run())


def run_node(place, device, work, config="default"):
    run_swarm(make_swarm(place, 1), device, work, config)


async def decide_map(nodes):
    """Decide a map, check its bits, and return the first node's status."""
    world = World(len(nodes), ["pad", "mast", "gate"])
    seen = [world.sight(agent) for agent in range(len(nodes))]
    certificates = await decide_all(nodes, "map", seen, next(NUMBERS))
    assert {each.verdict for each in certificates} == {tmesh.fuse(seen).verdict}
    return nodes[0].status()


async def decide(node):
    """Decide a direction, check its bits, and return the jobs on the board and in its outages."""
    certificate = await node.decide("wind", WIND, next(NUMBERS))
    assert certificate.verdict == tmesh.fuse([WIND]).verdict
    return node.status()["device_jobs"], node.status()["fallbacks"]["outage"]


async def wait_for_jobs(node, count):
    """Return the node's status once it has done `count` jobs. Others may certify before that."""
    while (status := node.status())["device_jobs"] + sum(status["fallbacks"].values()) < count:
        await asyncio.sleep(0.01)
    return status


async def wait_for_problem(node, text):
    """Wait until the board's problem contains `text`, or for None until the board works."""
    while True:
        problem = node.status()["device_problem"]
        if problem is text or (problem and text and text in problem):
            return
        await asyncio.sleep(0.01)


def list_warnings(caplog):
    return [record.message for record in caplog.records if record.levelno >= logging.WARNING]


def test_a_node_starts_without_its_board_and_never_waits_for_it(tmp_path, caplog):
    async def work(node):
        assert node.status()["device"] == "model"
        # A job that waited for the board would now outlast the test's limit.
        with node._host.runtime.accelerator._lock:
            assert [await decide(node) for _ in range(3)] == [(0, 1), (0, 2), (0, 3)]
        board.is_silent = False
        await wait_for_problem(node, None)
        assert await decide(node) == (1, 3)
        assert node.status()["device"] == "udp"

    with ModelledBoard() as board:
        board.is_silent = True
        run_node(tmp_path, board.device, work)
    assert list_warnings(caplog) == [
        f"{board.device}: no answer within 1 s; `model` fuses until the device works"
    ]
    assert f"{board.device} is back" in caplog.text
    assert "fallbacks to `model`: 3" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("failure", "reason"),
    [
        ("dies", "no progress for 1 s"),
        ("restarts", "the board has restarted"),
        ("refuses", "ALIGN"),
        ("mislabels", "the replies are not those of the packets"),
    ],
)
def test_a_board_that_fails_in_mid_collapse_changes_no_map(
    tmp_path, caplog, monkeypatch, failure, reason
):
    monkeypatch.setattr(accelerator, "PERIOD", 600)  # no check may notice the failure first
    statuses = []

    def fail(command, reply):
        if command == Command.ALIGN:
            board.is_silent = failure == "dies"
            reply[0] ^= {"refuses": 5, "mislabels": 1 << 16}.get(failure, 0)
            if failure == "restarts":
                board.restart()

    async def work(*nodes):
        for fault in (None, fail, fail):
            board.fault = fault
            statuses.append(await decide_map(nodes))

    with ModelledBoard() as board:
        run_swarm(make_swarm(tmp_path, 2), board.device, work)
    counts = [(status["device_jobs"], status["fallbacks"]["outage"]) for status in statuses]
    assert counts == [(1, 0), (1, 1), (1, 2)]
    (warning,) = list_warnings(caplog)
    assert reason in warning
    assert reason in statuses[-1]["device_problem"]


@pytest.mark.slow
def test_a_board_with_a_wrong_bit_gets_no_job_until_it_is_mended(tmp_path, caplog):
    async def work(node):
        assert await decide(node) == (1, 0)
        board.fault = flip_bit(Command.COMPOSE)
        await wait_for_problem(node, "COMPOSE differs from `model`")
        sessions = board.sessions
        while board.sessions < sessions + 2:
            await asyncio.sleep(0.01)
        assert await decide(node) == (1, 1)
        board.fault = None
        await wait_for_problem(node, None)
        assert await decide(node) == (2, 1)

    with ModelledBoard() as board:
        run_node(tmp_path, board.device, work)
    assert len(list_warnings(caplog)) == 1


@pytest.mark.slow
def test_a_node_leaves_its_board_to_another_host_until_that_is_done(tmp_path, caplog):
    async def work(node):
        with tmesh.open_core(board.device) as other:

            async def use_board():
                for _ in range(100):
                    other.connection.counters()  # raises if the node takes the board back
                    await asyncio.sleep(0.03)

            await asyncio.gather(use_board(), wait_for_problem(node, "another host has taken"))
            assert await decide(node) == (0, 1)
        await wait_for_problem(node, None)
        assert await decide(node) == (1, 1)

    with ModelledBoard() as board:
        run_node(tmp_path, board.device, work)
    assert len(list_warnings(caplog)) == 1


@pytest.mark.slow
def test_a_node_counts_each_map_that_exceeds_its_board(tmp_path, caplog):
    async def work(*nodes):
        for count in 1, 2:
            await decide_map(nodes)
            status = await wait_for_jobs(nodes[0], count)
        assert status["fallbacks"] == {"outage": 0, "unsupported": 0, "capacity": 2}
        assert (status["device_jobs"], status["device_problem"]) == (0, None)
        assert status["device"] == "udp"

    with ModelledBoard(dataclasses.replace(CONFIGS["ecpix5-map"], agents=2)) as board:
        run_swarm(make_swarm(tmp_path, 3), board.device, work)
    assert list_warnings(caplog) == [
        f"{board.device} lacks the room, or a number overflows, so `model` fuses in its place"
    ]


@pytest.mark.parametrize(
    ("config", "reason"),
    [("ecpix5-trail", "config must be that of"), ("ulx3s-25f-map", "64 or 128, not 32")],
)
def test_a_wrong_configuration_stops_the_start(tmp_path, config, reason):
    with ModelledBoard() as board, pytest.raises(tmesh.TMeshError, match=reason):
        run_node(tmp_path, board.device, decide, config)


def test_a_refused_fusion_neither_rests_the_board_nor_counts_as_an_outage(tmp_path):
    ring = [{(n + k) % 3: Rotation.identity() for k in (1, 2)} for n in range(3)]
    frames = list(map(tmesh.Frames, ring))

    async def work(*nodes):
        certificates = await decide_all(nodes, "frames", frames)
        assert {each.verdict for each in certificates} == {tmesh.fuse(frames).verdict}
        await wait_for_jobs(nodes[0], 1)
        await decide_all(nodes, "wind", WIND)
        status = await wait_for_jobs(nodes[0], 2)
        assert status["fallbacks"] == {"outage": 0, "unsupported": 0, "capacity": 1}
        assert (status["device_jobs"], status["device_problem"], board.sessions) == (1, None, 1)

    with ModelledBoard(dataclasses.replace(CONFIGS["ecpix5-tensor"], tensor_states=8)) as board:
        run_swarm(make_swarm(tmp_path, 3), board.device, work)


def test_a_node_beside_a_retired_bitstream_runs_on_model_until_it_is_replaced(tmp_path, caplog):
    async def work(node):
        assert await decide(node) == (0, 1)
        assert node.status()["device"] == "model"
        assert "bitstream is retired" in node.status()["device_problem"]
        board.fault = None
        await wait_for_problem(node, None)
        assert await decide(node) == (1, 1)

    with ModelledBoard(fault=pose_as_retired("ecpix5")) as board:
        run_node(tmp_path, board.device, work)
    (warning,) = list_warnings(caplog)
    assert "retired; load one from `make bitstream`; `model` fuses" in warning


@pytest.mark.parametrize(
    ("device", "config", "name"),
    [
        ("serial:/no/port", "ecpix5", "config 'ecpix5'"),
        ("verilator", "narrow", "config 'narrow'"),
        ("reference", "default", "device 'reference'"),
        ("netlist:ice40", "default", "device 'netlist:ice40'"),
    ],
)
def test_a_node_with_a_retired_name_runs_on_model(tmp_path, caplog, device, config, name):
    problem = f"node.toml: the {name} is retired, so `model` fuses"

    async def work(node):
        assert await decide(node) == (0, 0)
        assert (node.status()["device"], node.status()["device_problem"]) == ("model", problem)

    run_node(tmp_path, device, work, config)
    assert list_warnings(caplog) == [problem]


@pytest.mark.long
def test_a_node_returns_to_a_verilated_board_after_its_restart(tmp_path):
    from tmesh_sim.ethernet_board import SimulatedEthernetBoard

    port, power = find_free_port(), contextlib.ExitStack()

    async def work(node):
        assert await decide(node) == (1, 0)
        power.close()
        assert await decide(node) == (1, 1)
        power.enter_context(
            await asyncio.to_thread(SimulatedEthernetBoard, "ecpix5-map", port=port)
        )
        await wait_for_problem(node, None)
        assert await decide(node) == (2, 1)

    with power:
        board = power.enter_context(SimulatedEthernetBoard("ecpix5-map", port=port))
        run_node(tmp_path, board.device, work)
