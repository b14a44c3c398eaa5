"""A stream runs for exactly as long as somebody can use it."""

import asyncio
import contextlib
import gc
import json
import socket

import pytest

import tmesh
from tests.sw.node.swarms import make_swarm, running, simulated
from tests.sw.node.test_control import serving
from tests.waiting import wait_until


def list_streams(node):
    return [stream["resource"] for stream in node.status()["streams"]]


@simulated
async def test_dropped_handles_end_their_streams_and_make_room_for_others(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        kept = node.stream("kept", 10)
        for number in range(20):
            node.stream(f"dropped {number}", 10, max_age=0.05).update("east")
        node.stream("kept", 10)
        assert {"kept", "dropped 19"} <= set(list_streams(node))
        await asyncio.sleep(0.15)
        assert list(node._host.voter.streams.agent.trackers) == [kept.name.id]
        assert (await anext(kept)).number == 1
        del kept
        await asyncio.sleep(0)
        assert list_streams(node) == []


@simulated
async def test_a_stream_without_a_handle_runs_until_its_evidence_expires(tmp_path):
    async with running(make_swarm(tmp_path, 2)) as [reader, feeder]:
        feeder.stream("pad", 10, max_age=3).update("east")
        feeder.stream("pad", 10).close()
        with feeder.stream("closed", 10, max_age=60) as closed:
            closed.update("west")
        with reader.stream("pad", 10) as stream:
            await asyncio.sleep(2)
            assert (await (await anext(stream)).certificate()).value == "east"
        assert list_streams(feeder) == ["pad"]
        await asyncio.sleep(1.1)
        assert list_streams(feeder) == []


@simulated
async def test_a_tick_gets_its_certificate_after_its_handle_was_dropped(tmp_path):
    async with running(make_swarm(tmp_path, 2)) as [node, other]:
        with other.stream("pad", 10, max_age=60) as stream:
            stream.update("east")
            async for tick in node.stream("pad", 10):
                if tick.number == 5:
                    break
            assert list_streams(node) == ["pad"]
            assert (await tick.certificate()).value == "east"
            assert list_streams(node) == []


@simulated
async def test_a_task_that_only_its_stream_refers_to_keeps_reading(tmp_path):
    numbers = []

    async def read(node):
        with contextlib.suppress(tmesh.TMeshError):
            async for tick in node.stream("pad", 10):
                if await tick.certificate():
                    numbers.append(tick.number)

    async with running(make_swarm(tmp_path, 2)) as nodes:
        for node in nodes:
            asyncio.create_task(read(node))  # noqa: RUF006
        await asyncio.sleep(0.5)
        for _ in range(25):
            gc.collect(1)
            await asyncio.sleep(0.004)
        gc.collect()
        numbers.clear()
        await asyncio.sleep(1)
        assert len(numbers) >= 18


def test_a_client_s_stream_without_a_handle_runs_until_its_evidence_expires(tmp_path):
    with serving(make_swarm(tmp_path, 1)) as [client]:
        client.stream("long", 20, max_age=600).update("east")
        client.stream("short", 20, max_age=0.2).update("west")
        wait_until(lambda: list_streams(client) == ["long"])
        with client.stream("long", 20) as stream:
            assert next(stream).certificate().value == "east"


def test_a_client_s_dropped_handle_ends_its_stream_once_its_tick_has_ended(tmp_path):
    [folder] = make_swarm(tmp_path, 1)
    with serving([folder]) as [client]:
        stream = client.stream("pad", 20)
        tick = next(stream)
        assert list_streams(client) == ["pad"]
        del stream
        assert tick.certificate().number == tick.number
        wait_until(lambda: not list_streams(client))


@pytest.mark.parametrize("reads", [False, True])
def test_a_caller_that_hangs_up_ends_its_stream(tmp_path, reads):
    [folder] = make_swarm(tmp_path, 1)
    with serving([folder]) as [client]:
        with contextlib.chdir(folder), socket.socket(socket.AF_UNIX) as connection:
            connection.connect("control.sock")
            connection.sendall(
                json.dumps({"track": {"resource": "pad", "hertz": 20}}).encode() + b"\n"
            )
            wait_until(lambda: list_streams(client))
            if reads:
                connection.recv(1 << 20)
        wait_until(lambda: not list_streams(client))


@simulated
async def test_members_with_different_rates_each_get_one_line_in_the_log(tmp_path, caplog):
    async with running(make_swarm(tmp_path, 2)) as nodes:
        caplog.clear()
        streams = [node.stream("where", hertz) for node, hertz in zip(nodes, (10, 5), strict=True)]
        await asyncio.sleep(10)
        assert not streams[0].is_closed
    assert sorted(caplog.messages) == [
        "stream 'where': agent 0 runs it at 10 Hz, but this node at 5 Hz",
        "stream 'where': agent 1 runs it at 5 Hz, but this node at 10 Hz",
    ]
