"""Streams on real nodes: through `Node`, `Client`, the control socket and the commands."""

import asyncio
import contextlib
import errno
import itertools
import json
import os
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import numpy as np
import pytest

import tmesh
from tests.waiting import PATIENCE, wait_until
from tmesh.cli import main
from tmesh.consensus.genesis import SectionRules
from tmesh.node.home import SWARM, Home
from tmesh.node.storage.journal import Journal
from tmesh.node.storage.tick_bounds import TickBounds
from tmesh.support.errors import CorruptJournal, FileError, InvalidInput, LinkError, NotSupported

from .swarms import Air, decide_all, make_folders, make_swarm, now, read_cards, running, simulated
from .test_control import serving

CORNERS = {"a": [1, 0, 0], "b": [0, 2, 0], "c": [0, 0, 3], "d": [4, 4, 1]}


def start_all(nodes, evidence=lambda agent: tmesh.Point([agent]), **options):
    streams = [node.stream("where", hertz=10, max_age=600, **options) for node in nodes]
    for node, stream in zip(nodes, streams, strict=True):
        stream.update(evidence(node.agent))
    return streams


async def await_certificate(stream):
    async for tick in stream:
        if certificate := await tick.certificate():
            return certificate
    raise AssertionError("the stream has ended")


@pytest.mark.slow
@simulated
async def test_maps_follow_a_moving_robot_across_relays_in_time(tmp_path):
    folders = make_swarm(tmp_path)
    Air.links = lambda source, target: abs(source - target) == 1

    def see_from(x):
        return tmesh.Sightings({name: np.subtract(at, [x, 0, 0]) for name, at in CORNERS.items()})

    async with running(folders) as nodes:
        streams = start_all(nodes, see_from)
        for step in range(8):
            streams[3].update(see_from(3 + step), time=5)
            tick = await anext(streams[0])
            certificate = await tick.certificate()
            assert now() - tick.estimate.opened < 4 * 3 * 0.005 + 1e-6
            assert certificate.number == tick.number == step + 1
            assert certificate.value.poses[3].translation == pytest.approx(
                [3 + step, 0, 0], abs=0.01
            )
            certificate.verify(Home(folders[0]).swarm.geneses)
        assert nodes[0].status()["streams"] == [{"resource": "where", "hertz": 10, "number": 8}]
        assert (await decide_all(nodes, "where", "east"))[0].value == "east"  # slots are apart
    with pytest.raises(LinkError, match="stopped"):
        await anext(streams[0])


@simulated
async def test_handles_share_a_stream_and_a_slow_reader_gets_the_newest_tick(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        [feeder], reader = start_all([node]), node.stream("where", 10)
        with pytest.raises(InvalidInput, match="evidence must be"):
            feeder.update(object())
        await asyncio.sleep(1.05)
        tick = await anext(reader)
        assert (tick.number, list(tick.estimate.value)) == (10, [0])
        feeder.close()
        assert [tick async for tick in feeder] == []
        assert (await anext(reader)).number == 11
        reader.close()
        assert node.status()["streams"] == []
        with pytest.raises(InvalidInput, match="closed"):
            reader.update(None)


@simulated
async def test_a_restarted_node_skips_its_stored_bound_and_one_without_a_disk_stops(tmp_path):
    [folder] = make_swarm(tmp_path, 1)
    for first in (1, 11, 21):
        async with tmesh.Node(folder) as node:
            assert (await anext(node.stream("where", 10))).number == first
    async with tmesh.Node(folder) as node:
        stream, full = node.stream("where", 10), OSError(errno.ENOSPC, "no space")
        with mock.patch.object(os, "pwrite", side_effect=full), pytest.raises(LinkError):
            await anext(stream)
        with pytest.raises(FileError):
            await node.wait()


def test_the_file_of_bounds_stays_small_and_keeps_each_genesis(tmp_path):
    path, old, new, stream = tmp_path / "ticks.log", b"o" * 32, b"n" * 32, b"s" * 32
    with mock.patch.object(os, "fsync"):
        for genesis, last in [(old, 7), (new, 10_000)]:
            with Journal(path) as journal:
                bounds = TickBounds(journal, genesis)
                for bound in range(last + 1):
                    bounds.store(stream, bound)
                    assert path.stat().st_size < 25_000
    for genesis, last in [(old, 7), (new, 10_000)]:
        with Journal(path) as journal:
            assert TickBounds(journal, genesis).read() == {stream: last}
    with Journal(path) as journal:
        journal.append(b"other")
    with Journal(path) as journal, pytest.raises(CorruptJournal):
        TickBounds(journal, new)


@simulated
async def test_a_stream_goes_on_when_a_newcomer_replaces_a_member(tmp_path):
    folders, [newcomer] = make_swarm(tmp_path), make_folders(tmp_path, 1)
    proposal = Home(folders[0]).swarm.successor(read_cards([*folders[:3], newcomer]))
    nodes = [tmesh.Node(folder) for folder in folders]

    async def keep_running(node):
        while True:
            async with node:
                await node.wait()
            if not node.succeeded:
                return

    tasks = [asyncio.create_task(keep_running(node)) for node in nodes]
    await asyncio.sleep(0.7)
    streams = start_all(nodes)
    before = await await_certificate(streams[0])
    await asyncio.gather(*(node.amend(proposal) for node in nodes))
    await asyncio.sleep(1)
    Home(folders[0]).swarm.save(newcomer / SWARM)
    async with tmesh.Node(newcomer) as node:
        for stream in [*streams[:3], node.stream("where", 10, max_age=600)]:
            stream.update(tmesh.Point([7]))
        await asyncio.sleep(2)
        tick = await anext(streams[0])
        after = await tick.certificate()
    assert (before.generation, list(before.value)) == (0, [1])
    assert (tick.generation, tick.estimate.witnesses, list(after.value)) == (1, 4, [7])
    for certificate in (before, after):
        certificate.verify(Home(newcomer).swarm.geneses)
    with pytest.raises(NotSupported, match="has left its swarm"):
        await anext(streams[3])
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


@simulated
async def test_a_stream_needs_a_running_node(tmp_path):
    [folder] = make_swarm(tmp_path, 1)
    with pytest.raises(LinkError, match="not running"):
        tmesh.Node(folder).stream("where", 10)


@simulated
async def test_a_recording_keeps_the_newest_certificates_within_its_bound(tmp_path, capsys):
    [folder], path = make_swarm(tmp_path, 1), tmp_path / "where.ticks"
    parts = [tmp_path / "where.ticks.1", path]
    async with tmesh.Node(folder) as node:
        for _ in range(2):
            with start_all([node], record=path, record_bytes=10_000)[0]:
                await asyncio.sleep(5.05)
            assert 5000 < sum(part.stat().st_size for part in parts) <= 10_000
            path.write_bytes(path.read_bytes() + b"8978")  # as after a kill
        with pytest.raises(InvalidInput, match="is no recording"):
            node.stream("where", 10, record=folder / SWARM)
        [stream] = start_all([node], record=path)
        assert main(["verify", str(parts[0]), "--swarm", str(folder / SWARM), "--json"]) == 0
        assert main(["verify", str(path), "--swarm", str(folder / SWARM), "--json"]) == 0
        numbers = [json.loads(line)["number"] for line in capsys.readouterr().out.splitlines()]
        assert numbers == list(range(numbers[0], 101))
        path.unlink()
        path.mkdir()  # no more can be written
        await asyncio.sleep(0.2)
        with pytest.raises(FileError):
            await anext(stream)
        assert (await node.decide("pad", "east")).value == "east"


def test_a_client_s_stream_outlasts_a_change_of_members_but_not_its_node(tmp_path):
    folders = make_swarm(tmp_path, 2)
    swarm = Home(folders[0]).swarm
    proposal = swarm.successor(swarm.members, rules=SectionRules(window=0.1)).model_dump_json()

    def await_value(generation, number):
        for tick in itertools.islice(streams[0], 500):
            for stream in streams:
                stream.update(tmesh.Point([number]), time=12.5)
            certificate = tick.certificate()
            if certificate and tick.generation == generation and certificate.value == [number]:
                return certificate
        raise AssertionError("no certificate")

    with ThreadPoolExecutor(2) as callers, serving(folders) as clients:
        streams = [client.stream("where", hertz=10) for client in clients]
        assert await_value(0, 3).time == 12.5
        list(callers.map(lambda client: client.amend(proposal), clients))
        await_value(1, 4).verify(Home(folders[0]).swarm.geneses)
        streams[1].close()
        assert list(streams[1]) == []
        wait_until(lambda: not clients[1].status()["streams"])
        with clients[1].stream("where", 10) as stream:
            stream.update(tmesh.Sightings({5: [1, 0, 0]}))
            with pytest.raises(InvalidInput, match="5"):
                list(stream)
        with pytest.raises(InvalidInput, match="are for `amend`"):
            clients[1].stream("tmesh members ", 10)
    with pytest.raises(LinkError, match="stopped"):
        list(streams[0])


def test_a_client_s_timeout_ends_no_stream_with_a_longer_period(tmp_path):
    [folder] = make_swarm(tmp_path, 1)

    def await_tick():
        """On a busy machine, the node may truly be silent for too long."""
        client = tmesh.Client(folder, timeout=1.5)
        with contextlib.suppress(TimeoutError), client.stream("pad", hertz=0.5) as stream:
            stream.update("east")
            return next(stream).certificate()

    with serving([folder]):
        assert wait_until(await_tick).value == "east"


def test_a_client_s_timeout_ends_the_stream_of_a_silent_node(tmp_path):
    with contextlib.chdir(tmp_path), socket.socket(socket.AF_UNIX) as server:
        server.bind("control.sock")
        server.listen()
        with ThreadPoolExecutor(1) as caller:
            ticks = caller.submit(lambda: list(tmesh.Client(tmp_path, 0.3).stream("pad", 100)))
            with server.accept()[0] as connection:
                with contextlib.suppress(BrokenPipeError):  # the timeout may be over already
                    connection.sendall(b"{}\n")
                assert isinstance(ticks.exception(PATIENCE), TimeoutError)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("{", "not JSON"),
        ("[]", "`evidence` is missing"),
        ('{"evidence": "east", "tiem": 3}', "did you mean `time`"),
        ('{"evidence": "east", "time": "now"}', "time"),
        ('{"evidence": [1], "kind": "dot"}', "kind"),
    ],
)
def test_the_socket_sends_two_lines_a_tick_and_refuses_a_bad_line(tmp_path, line, reason):
    [folder] = make_swarm(tmp_path, 1)
    with serving([folder]), contextlib.chdir(folder), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(PATIENCE)
        connection.connect("control.sock")
        connection.sendall(b'{"track": {"resource": "pad", "hertz": 20, "max_age": 600}}\n')
        connection.sendall(b'{"evidence": "east", "time": 3}\n')
        with connection.makefile() as lines:
            replies = map(json.loads, lines)
            assert next(replies) == {}
            estimate = next(reply for reply in replies if reply["value"])
            end = next(reply for reply in replies if reply["final"])
            connection.sendall(line.encode() + b"\n")
            assert reason in list(replies)[-1]["error"]
    assert (estimate["final"], estimate["witnesses"], end["signers"]) == (False, 1, 1)
    assert (end["number"], end["value"], end["time"]) == (estimate["number"], "east", 3)


def test_the_commands_track_record_and_verify(tmp_path, capsys, monkeypatch):
    folders, record = make_swarm(tmp_path, 2), tmp_path / "meet.ticks"
    options = ["meet", "--kind", "point", "--hertz", "10", "--max-age", "600"]
    verify = ["verify", str(record), "--swarm", str(folders[0] / SWARM)]

    def track(*words, text=""):
        (tmp_path / "input").write_text(text)
        with (tmp_path / "input").open() as lines:
            monkeypatch.setattr(sys, "stdin", lines)
            return main(["node", "track", str(folders[0]), *options, *words])

    def ends_with(end, *words, text=""):
        """The evidence travels beside the ticks, and may miss all of them on a busy machine."""
        assert track("--ticks", "3", *words, text=text) == 0
        return capsys.readouterr().out.splitlines()[-1].endswith(end)

    with serving(folders) as clients, clients[1].stream("meet", 10):
        wait_until(lambda: ends_with(": -1.0 2.0", "-1", "2"))
        wait_until(lambda: ends_with(" signers: 5.0 6.0", "--record", str(record), text="5 6\n"))
        assert track("--ticks", str(10 * PATIENCE), text="5 6\nfive\n") == 2
        assert "line 2: evidence: 'five'" in capsys.readouterr().err
    assert main(verify) == 0
    assert capsys.readouterr().out.splitlines()[-1].endswith(", 2 signers: 5.0 6.0")
    last = bytes.fromhex(record.read_text().splitlines()[-1])
    record.write_bytes(last)
    assert main(verify) == 0
    record.write_bytes(last[:-1] + bytes([last[-1] ^ 1]))
    assert main(verify) != 0
    assert "agent 1 did not sign it" in capsys.readouterr().err
