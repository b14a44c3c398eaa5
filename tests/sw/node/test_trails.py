"""Real nodes certify where the drones of a simulated flight truly are."""

import asyncio
import contextlib
import json
import re
import socket
import subprocess
import sys

import numpy as np
import pytest

import tmesh
from tests.sw.modelled_board import ModelledBoard
from tests.sw.node.handover.test_handover import change_members
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import main
from tmesh.consensus.sections.returns import PRESENCE
from tmesh.consensus.sections.scope import SlotScope
from tmesh.core.config import CONFIGS
from tmesh.fusion import Value, collapse, encode_evidence
from tmesh.node.connection import open_socket_address
from tmesh.node.home import SWARM
from tmesh.node.members import Swarm
from tmesh.node.testnet import folders as make_testnet
from tmesh.support.errors import InvalidInput
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.geometry import turn_about_z

from .links import find_free_port
from .swarms import InlineClock, decide_all, make_folders, make_swarm, now, running, simulated
from .test_accelerator import run_swarm
from .test_control import serving
from .test_streams import await_certificate

pytestmark = pytest.mark.slow

#: The simulated seconds of a machine's first compilation, far beyond all timeouts of a slot.
COMPILE_SECONDS = 20


def check_map(value, flight, agents):
    """Check that the first of `agents` sees the others where they are at the flight's end."""
    truth, seen = flight.truth[:, -1], value.seen_from(agents[0])
    assert value.poses.keys() >= set(agents)
    for agent in agents:
        offset = turn_about_z(truth[agent, :3] - truth[agents[0], :3], -truth[agents[0], 3])
        assert seen.poses[agent].translation == pytest.approx(offset, abs=0.8), agent


def fuse_tick(trails, checkpoint):
    reports = {agent: encode_evidence(trail, agent) for agent, trail in enumerate(trails) if trail}
    section = reports, len(trails), (len(trails) - 1) // 3
    return collapse(*section, tmesh.open_core("model"), checkpoint=checkpoint)


@pytest.fixture
def compilations(monkeypatch):
    """Let the kernels take simulated time, and list when each node asked for them."""
    starts, run_inline = [], InlineClock.run_in_executor

    def run(loop, executor, function, *arguments):
        if getattr(function, "args", None) != ("trail",):
            return run_inline(loop, executor, function, *arguments)
        starts.append(loop.time())
        future = loop.create_future()
        loop.call_later(COMPILE_SECONDS + 0.1 * len(starts), future.set_result, None)
        return future

    monkeypatch.setattr(InlineClock, "run_in_executor", run)
    return starts


@simulated
async def test_trails_withstand_a_restart_a_dead_neighbour_and_a_late_caller(tmp_path):
    flight, folders = draw_flight(7, 1), make_swarm(tmp_path, 7)
    trails = flight.to_trails()
    async with running(folders[2:4]) as early:  # too few for a quorum
        early[0].believe("where", trails[2])
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(early[1].decide("where", trails[3]), 5)
    async with running([*folders[:2], *folders[4:6]]) as others, running(folders[2:4]) as early:
        stated = [*trails[:2], *trails[4:6], None, None]
        first, *rest = await decide_all([*others, *early], "where", stated)
        async with running(folders[6:]) as (last,):
            await last.final("where")
            late = await last.decide("where", trails[6])
    assert {each.verdict for each in (first, *rest, late)} == {
        tmesh.fuse([*trails[:6], None]).verdict
    }
    assert (first.label, first.late, late.late) == ("trail", False, True)
    check_map(first.value, flight, range(6))
    Swarm.load(folders[6] / SWARM).verify(first)


@simulated
async def test_a_node_takes_a_snapshot_and_a_belief_expires(tmp_path):
    flight, folders = draw_flight(4, 2), make_swarm(tmp_path)
    trails, expected = flight.to_trails(), tmesh.fuse(flight.to_trails()).verdict
    unstarted = tmesh.Node(folders[3])
    unstarted.believe("where", trails[3], max_age=100)
    trails[3].add_odometry(30, (500, 0, 0, 0))
    async with running(folders[:3]) as nodes, unstarted:
        for agent in (1, 2):
            nodes[agent].believe("where", trails[agent], max_age=100)
            trails[agent].add_odometry(30, (500, 0, 0, 0))
        await asyncio.sleep(1)
        assert (await nodes[0].decide("where", trails[0], "next")).verdict == expected
        await asyncio.sleep(100)
        alone, _ = await decide_all(nodes[:2], "where", [trails[0], flight.to_trail(1)], 1)
    assert alone.verdict == tmesh.fuse([trails[0], flight.to_trail(1), None, None]).verdict


@simulated
async def test_nodes_compile_before_they_sign_and_decide_other_slots_meanwhile(
    tmp_path, monkeypatch, compilations
):
    flight, signed, sign = draw_flight(5, 3), [], SlotScope.sign_item
    trails = flight.to_trails()

    def note_signature(scope, topic, *arguments, **options):
        if topic != PRESENCE:  # a sign of life needs no kernels
            signed.append((scope.slot.resource, scope.me, now()))
        return sign(scope, topic, *arguments, **options)

    monkeypatch.setattr(SlotScope, "sign_item", note_signature)
    async with running(make_swarm(tmp_path, 5)) as nodes:
        await decide_all(nodes, "before", tmesh.Direction([1, 0, 0]))
        assert not compilations
        start = now()
        nodes[2].believe("where", trails[2])
        assert nodes[3].answer("where", trails[3])
        calls = asyncio.create_task(decide_all(nodes[:2], "where", trails[:2]))
        await asyncio.sleep(1)
        await decide_all(nodes, "meanwhile", tmesh.Direction([1, 0, 0]))
        assert now() < start + 5
        await nodes[0].provisional("where")
        first, _ = await calls
        assert (await nodes[4].final("where")).verdict == first.verdict  # it has no evidence
    assert first.verdict == tmesh.fuse([*trails[:4], None]).verdict
    assert len(compilations) == 5
    for resource, agent, moment in signed:
        needed = compilations[-1] if agent == 4 else start
        assert resource != b"where" or moment >= needed + COMPILE_SECONDS


@simulated
async def test_one_member_s_trail_delays_no_slot_of_another_kind(tmp_path, compilations):
    async with running(make_swarm(tmp_path)) as nodes:
        nodes[3].believe("wind", draw_flight(4, 0).to_trail(3))
        await asyncio.sleep(COMPILE_SECONDS + 1)
        start = now()
        first, *_ = await decide_all(nodes[:3], "wind", tmesh.Direction([1, 0, 0]))
        assert (first.label, len(compilations), now() < start + 1) == ("direction", 1, True)


@simulated
async def test_a_stream_waits_for_its_kernels_and_follows_a_flight(tmp_path, compilations, capsys):
    flight, path = draw_flight(7, 4, seconds=33), tmp_path / "ticks"
    async with running(make_swarm(tmp_path, 9)[:8]) as nodes:  # agent 8 is dead
        options = [{"record": path}, *[{}] * 7]
        streams = [
            n.stream("where", 0.25, max_age=600, **o) for n, o in zip(nodes, options, strict=True)
        ]
        start, fused = now(), None
        for seconds in (30, 33):
            part = flight.cut(0, seconds)
            trails = [*part.to_trails(), None, None]  # agent 7 only computes
            fused = fuse_tick(trails, b"" if fused is None else fused.checkpoint)
            expected = fused.verdict
            for stream, trail in zip(streams, trails[:7], strict=False):
                stream.update(trail)
                trail.add_odometry(seconds, (500, 0, 0, 0))
            while (certificate := await await_certificate(streams[0])).verdict != expected:
                assert seconds == 33  # the first tick is already right
                assert now() < start + COMPILE_SECONDS + 15
            assert now() > start + COMPILE_SECONDS
            check_map(certificate.value, part, range(7))
        assert (await await_certificate(streams[7])).verdict == expected
        assert now() > start + 2 * COMPILE_SECONDS
    assert main(["verify", str(path), "--swarm", str(nodes[0]._home.folder / SWARM)]) == 0
    assert re.search(r"levels up to [\d.]+ m against \d liars?: 0=", capsys.readouterr().out)


@pytest.mark.long
@simulated
async def test_sixteen_nodes_certify_ticks_of_full_trails(tmp_path):
    flight = draw_flight(16, 5, neighbours=15, heights=True)
    async with running(make_swarm(tmp_path, 16)) as nodes:
        streams = [node.stream("where", 2) for node in nodes]
        for stream, trail in zip(streams, flight.to_trails(), strict=True):
            stream.update(trail)
        certificate = await await_certificate(streams[0])
    assert certificate.verdict == fuse_tick(flight.to_trails(), b"").verdict
    assert len(certificate.value.poses) == 16


@simulated
async def test_a_change_of_members_ends_a_believed_trail_and_marks_the_old_map(tmp_path):
    trails, old = draw_flight(4, 2).to_trails(), make_swarm(tmp_path / "old")
    new = [*old[:3], *make_folders(tmp_path / "new", 1)]
    async with running(old) as nodes:
        for node, trail in zip(nodes, trails, strict=True):
            node.believe("where", trail)
        before = await nodes[0].decide("where", trails[0])
        await change_members(nodes, new)
    async with running(new) as nodes:
        kept = await nodes[3].decide("where", None)
        with pytest.raises(TimeoutError):  # the other robots no longer believe anything
            await asyncio.wait_for(nodes[3].decide("where", trails[3], 1), 60)
    assert kept.verdict == before.verdict
    assert kept.warnings == ("the map is of earlier members; other robots now have the numbers 3",)


def test_a_board_for_maps_lacks_relax_and_says_so(tmp_path, caplog):
    trails = draw_flight(2, 6).to_trails()

    async def work(*nodes):
        first, _ = await decide_all(nodes, "where", trails)
        assert first.verdict == tmesh.fuse(trails).verdict
        assert nodes[0].status()["fallbacks"]["unsupported"] == 1

    with ModelledBoard(CONFIGS["ecpix5-map"]) as board:
        assert tmesh.fuse(trails, device=board.device).fallback == "unsupported"
        run_swarm(make_swarm(tmp_path, 2), board.device, work)
    assert f"{board.device} lacks a unit, so `model` fuses" in caplog.text


@simulated
async def test_a_node_refuses_bad_trails_and_runs_on(tmp_path):
    trail = draw_flight(3, 0).to_trail(1)
    async with running(make_swarm(tmp_path / "sections", 1)) as (node,):
        with pytest.raises(InvalidInput, match="no odometry yet"):
            await node.decide("where", tmesh.Trail())
        with pytest.raises(InvalidInput, match="its own target"):
            node.stream("where", 2).update(trail)
        assert (await node.decide("where", "east")).value == "east"


def list_rows(flight, agent, instants=slice(None)):
    times, ranges = flight.times[instants], flight.ranges[agent, :, instants]
    return {
        "odometry": np.column_stack([times, flight.odometry[agent, instants]]).tolist(),
        "ranges": [
            [times[i], int(peer), ranges[peer, i]] for peer, i in np.argwhere(np.isfinite(ranges))
        ],
    }


def test_clients_commands_and_raw_json_on_the_socket_give_the_same_map(
    tmp_path, monkeypatch, capsys
):
    flight, folders = draw_flight(4, 2), make_swarm(tmp_path)
    trails = flight.to_trails()
    expected, file, proof = tmesh.fuse(trails), tmp_path / "trail.json", tmp_path / "proof"
    reasons = {str(agent): reason for agent, reason in expected.reasons.items()}
    noise = {"sensor": vars(flight.sensor), "drift": vars(flight.drift)}
    file.write_text(json.dumps(noise | list_rows(flight, 0)))

    def list_lines(agent):
        rows = [list_rows(flight, agent, slice(start, start + 10)) for start in (0, 10, 20)]
        return [noise, *({"append": True, **part} for part in rows)]

    def run(*words, status=0):
        assert main(list(map(str, words))) == status
        return capsys.readouterr()

    with serving(folders) as clients, contextlib.ExitStack() as stack:
        for agent in (1, 2, 3):
            clients[agent].believe("where", trails[agent])
        decide = "node", "decide", folders[0], "where", "--kind", "trail"
        decided = run(*decide, file, "--certificate", proof)
        assert decided.out.startswith("0=")
        assert re.search(r"note: .* levels up to [\d.]+ m against 1 liar\n", decided.err)
        assert clients[1].final("where").verdict == expected.verdict
        assert "a trail is one JSON file" in run(*decide, 1, 2, status=2).err
        assert "is not UTF-8" in run(*decide, proof, status=2).err

        for agent in (2, 3):
            stack.enter_context(clients[agent].stream("where", 2, max_age=600)).update(
                trails[agent]
            )
        raw = stack.enter_context(socket.socket(socket.AF_UNIX))
        raw.settimeout(PATIENCE)
        with open_socket_address(folders[1]) as address:
            raw.connect(address)
        lines = [{"track": {"resource": "where", "hertz": 2, "max_age": 600}}]
        lines += [{"kind": "trail", "evidence": line} for line in list_lines(1)]
        raw.sendall("".join(json.dumps(line) + "\n" for line in lines).encode())
        file.write_text("\n".join(map(json.dumps, list_lines(0))))
        options = "--kind=trail", "--hertz=2", "--max-age=600", "--ticks=3", "--json"

        def fetch_whole_tick():
            """On a busy machine, some evidence may miss all ticks of a run."""
            monkeypatch.setattr(sys, "stdin", stack.enter_context(file.open()))
            *_, line = run("node", "track", folders[0], "where", *options).out.splitlines()
            tick = json.loads(line)
            times = tick["value"]["times"] if tick["value"] else {}
            return all(times.get(str(agent)) == 29 for agent in expected.value.poses) and tick

        tick = wait_until(fetch_whole_tick)
        replies = map(json.loads, stack.enter_context(raw.makefile()))
        reply = next(each for each in replies if each.get("number", 0) >= tick["number"])
    verified = json.loads(run("verify", proof, "--swarm", folders[0] / SWARM, "--json").out)
    assert Value.decode(bytes.fromhex(verified["verdict"])) == expected.verdict
    assert (verified["kind"], verified["reasons"]) == ("trail", reasons)
    for fields in (tick, reply, verified):  # a tick's bits depend on the checkpoint
        value = Value.decode(bytes.fromhex(fields["verdict"])).result
        assert fields["value"]["agents"]["2"][:3] == pytest.approx(value.positions[2])
        check_map(value, flight, list(expected.value.poses))
        levels = {str(agent): level._asdict() for agent, level in value.protection.items()}
        assert (fields["value"]["protection"], fields["value"]["protected"]) == (levels, 1)
        assert levels
    assert len(reasons) <= 1  # three links each leave little to spare for a liar


def test_the_commands_say_why_a_robot_has_no_pose(tmp_path, capsys):
    (folder,), file = make_swarm(tmp_path, 1), tmp_path / "trail.json"
    file.write_text('{"odometry": [[0, 0, 0, 0, 0]]}')
    words = str(folder), "where", str(file), "--kind=trail"
    with serving([folder]):
        main(["node", "decide", *words])
        assert "note: no pose for 0: no link" in capsys.readouterr().err

        def is_reason_shown():
            assert main(["node", "track", *words, "--ticks=3", "--max-age=600"]) == 0
            return capsys.readouterr().out.endswith("inconclusive; no pose for 0: no link\n")

        wait_until(is_reason_shown)


#: Prints the number of loaded functions before and after a node's first trail, and after fusions.
PROGRAM = """
import asyncio, gc, itertools, sys, tmesh
from numba.core.dispatcher import Dispatcher
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import draw_flight

def count_compiled():
    print(sum(len(f.overloads) for f in gc.get_objects() if issubclass(type(f), Dispatcher)))

async def main(folder):
    async with tmesh.Node(folder) as node:
        count_compiled()
        trail = tmesh.Trail()
        trail.add_odometry(0, (0, 0, 0, 0))
        await node.decide("where", trail)
        count_compiled()
        flights = [draw_flight(7, 0, **more) for more in ({"gps": 1}, {"motion": "level"})]
        for flight in (*flights, falsify(flights[0], [1, 2], "fold", 0)):
            reports = [tmesh.fusion.encode_evidence(t, i) for i, t in enumerate(flight.to_trails())]
            tmesh.fusion.collapse(dict(enumerate(reports)), 7, 2, tmesh.open_core("model"))
        fused = None
        for trails in itertools.islice(draw_flight(7, 0, seconds=45).replay(), 29, None, 3):
            fused = tmesh.fuse([*trails[:6], fused and trails[6]], previous=fused)
        count_compiled()

asyncio.run(main(sys.argv[1]))
"""


def test_a_node_loads_all_kernels_for_trails_at_its_first_trail_and_none_before(tmp_path):
    (folder,) = make_testnet(tmp_path, 1, find_free_port())
    output = subprocess.check_output([sys.executable, "-c", PROGRAM, folder], text=True)
    at_start, after_one, at_end = map(int, output.split())
    assert at_start < after_one == at_end
