"""What a node adds to a stream's agent: its clock, its checks, its kernels and its restarts."""

import asyncio
import time
from unittest import mock

import pytest
from scipy.spatial.transform import Rotation

import tmesh
from tests.sw.node.swarms import make_swarm, now, running, simulated
from tests.sw.node.test_streams import await_certificate
from tmesh.consensus.genesis import SectionRules
from tmesh.fusion import Fused
from tmesh.node import collapser
from tmesh.node.home import SETTINGS, Home
from tmesh.node.own_frame import OwnFrame
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS
from tmesh.support.errors import InvalidInput, LinkError

from .examples import EAST


def make_trail():
    trail = tmesh.Trail()
    for second in range(3):
        trail.add_odometry(second, (second, 0, 0, 0))
    return trail


@simulated
async def test_evidence_has_its_time_or_the_present_one_and_abstains_at_its_age(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        stream = node.stream("pad", 10, max_age=0.25)
        stream.update("east", time=12.5)
        assert (await await_certificate(stream)).time == 12.5
        with mock.patch.object(time, "time", return_value=99.0):
            stream.update("west")
        ticks = [await await_certificate(stream) for _ in range(3)]
    assert [(tick.value, tick.time) for tick in ticks] == [("west", 99), ("west", 99), (None, 0)]


@simulated
async def test_evidence_in_the_frames_of_earlier_members_is_refused(tmp_path):
    frames = tmesh.fuse([tmesh.Frames({other: Rotation.identity()}) for other in (1, 0)]).verdict
    async with running(make_swarm(tmp_path, 2)[:1]) as [node]:
        stream = node.stream("wind", 10)
        with (
            mock.patch.object(OwnFrame, "_is_of_another_robot", return_value=True),
            pytest.raises(InvalidInput, match="members before"),
        ):
            stream.update(tmesh.Direction([1, 0, 0], frames=frames))


@pytest.mark.parametrize("kind", STREAM_LIARS)
@simulated
async def test_a_byzantine_node_attacks_streams_too(tmp_path, kind):
    [folder] = make_swarm(tmp_path, 1)
    with (folder / SETTINGS).open("a") as settings:
        settings.write(f'byzantine = "{kind}"\n')
    async with tmesh.Node(folder) as node:
        assert type(node._host.voter.streams.agent) is STREAM_LIARS[kind]


@pytest.mark.parametrize("stating", [[0, 1], [1]], ids=["own trail", "a neighbour's trail"])
@simulated
async def test_only_a_stream_of_trails_pauses_while_the_node_compiles(
    tmp_path, monkeypatch, stating
):
    monkeypatch.setattr(collapser, "_fuse", lambda *_: Fused(EAST, 0, {}))
    async with running(make_swarm(tmp_path, 2)) as nodes:
        loop, compiled = asyncio.get_running_loop(), asyncio.Future()
        kernels = [node._host.voter.collapser.kernels["trail"] for node in nodes]
        kernels[1].is_ready = True
        kernels[0].start = lambda: None
        trails = [node.stream("where", 10, max_age=60) for node in nodes]
        points = [node.stream("meet", 10, max_age=60) for node in nodes]
        for agent in stating:
            trails[agent].update(make_trail())
        points[0].update(tmesh.Point([1]))
        await asyncio.sleep(3)
        opened = {stream["resource"]: stream["number"] for stream in nodes[0].status()["streams"]}
        assert (opened["where"], opened["meet"] > 25) == (2 - len(stating), True)
        compiled.set_result(None)
        kernels[0]._finish(compiled)
        start = loop.time()
        await await_certificate(trails[0])
        assert loop.time() < start + 0.5


@pytest.mark.parametrize("pause", [14, 16])
@simulated
async def test_a_stream_waits_15_seconds_for_its_node_after_a_change_of_members(tmp_path, pause):
    [folder] = make_swarm(tmp_path, 1)
    swarm, node = Home(folder).swarm, tmesh.Node(folder)
    async with node:
        stream = node.stream("pad", 10)
        await asyncio.sleep(0.35)
        await node.amend(swarm.successor(swarm.members, rules=SectionRules(window=1)))
        await node.wait()
    stream.update("east")  # it is lost, as it may name the old members
    reading = asyncio.ensure_future(anext(stream))
    await asyncio.sleep(pause)
    async with node:
        if pause > 15:
            with pytest.raises(LinkError, match="stopped"):
                await reading
            with pytest.raises(LinkError, match="stopped"):
                stream.update("east")
        else:
            tick = await reading
            assert (tick.generation, tick.estimate.value) == (1, None)
            await asyncio.sleep(5)
            assert (await await_certificate(stream)).generation == 1


@simulated
async def test_a_stream_ends_with_its_node_at_once_and_drops_its_open_tick(tmp_path):
    async with running(make_swarm(tmp_path)[:1]) as [node]:
        stream = node.stream("pad", 0.1)
        tick = await anext(stream)
        stopped = now()
    with pytest.raises(LinkError, match="stopped"):
        await anext(stream)
    assert (await tick.certificate(), now() < stopped + 1) == (None, True)


@simulated
async def test_a_closed_stream_keeps_its_end_and_wakes_its_node_no_more(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        with node.stream("pad", 10) as stream:
            await asyncio.sleep(0.35)
        await asyncio.sleep(2)
        assert node._host.voter.streams._alarm is None
    assert [tick async for tick in stream] == []


@simulated
async def test_a_quicker_stream_replaces_the_alarm_of_a_slower_one(tmp_path):
    async with running(make_swarm(tmp_path, 1)) as [node]:
        slow, host = node.stream("slow", 0.1), node._host.voter.streams
        await asyncio.sleep(1)
        alarm, start, quick = host._alarm, now(), node.stream("quick", 10)
        assert alarm.cancelled()
        assert (await anext(quick)).estimate.opened == pytest.approx(start + 0.1)
        assert (await anext(slow)).estimate.opened == pytest.approx(start + 9)
