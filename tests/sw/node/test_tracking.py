"""Real nodes acquire the poses of a simulated flight once, and then keep the track."""

import asyncio
import contextlib
import itertools
import json
import logging

import numpy as np
import pytest

import tmesh
from tests.sw.node.handover.test_handover import change_members
from tmesh.cli import main
from tmesh.node.home import SWARM
from tmesh.node.streams.recording import read_certificates
from tmesh_robots.simulation.flights import draw_flight

from .swarms import make_folders, make_swarm, running, simulated, split
from .test_streams import await_certificate

pytestmark = pytest.mark.slow


class Mission:
    """Feeds the nodes' streams with a flight from its 30th second on, at five times its speed."""

    def __init__(self, flight):
        self.flight, self.streams = flight, {}
        self._replay = itertools.islice(enumerate(flight.replay()), 29, None, 5)

    def join(self, agent, node, **options):
        self.streams[agent] = node.stream("where", 1, **options)

    async def fly(self, ticks):
        for _ in range(ticks):
            _, self.trails = next(self._replay)
            for agent, stream in self.streams.items():
                if not stream.is_closed:
                    stream.update(self.trails[agent])
            await asyncio.sleep(1)

    def check(self, value, agents):
        """Check that a map is tracked, and has the true distances between these agents."""
        assert value.tracked
        assert value.poses.keys() >= set(agents)
        second = round(min(value.times[agent] for agent in agents))  # reports may differ in age
        truth, odometry = self.flight.truth[:, second, :3], self.flight.odometry[:, second, :3]
        places = {agent: value.corrections[agent].apply(odometry[agent]) for agent in agents}
        for a, b in itertools.combinations(agents, 2):
            distance = np.linalg.norm(places[a] - places[b])
            assert distance == pytest.approx(np.linalg.norm(truth[a] - truth[b]), abs=0.6)


@simulated
async def test_a_formation_keeps_its_track_through_a_kill_and_a_partition(tmp_path, capsys):
    mission = Mission(draw_flight(7, 1, mission="formation", seconds=180, heights=True))
    folders, path = make_swarm(tmp_path, 7), tmp_path / "ticks"
    async with running(folders[:6]) as nodes, contextlib.AsyncExitStack() as life:
        nodes += await life.enter_async_context(running(folders[6:]))
        for agent, node in enumerate(nodes):
            mission.join(agent, node, record=None if agent else path)
        await mission.fly(11)
        in_formation = (await await_certificate(mission.streams[0])).number

        await life.aclose()  # a node stores no checkpoint, so a stop loses as much as a kill
        await mission.fly(2)
        mission.join(6, *await life.enter_async_context(running(folders[6:])))
        await mission.fly(4)
        mission.check((await await_certificate(mission.streams[6])).value, range(7))

        split(0, 1, 2)
        await mission.fly(7)  # longer than a trail
        tick = await anext(mission.streams[6])
        assert await tick.certificate() is None
        mission.check(tick.estimate.value, range(3, 7))
        split()
        await mission.fly(5)
        for stream in mission.streams.values():
            mission.check((await await_certificate(stream)).value, range(7))
    assert len(tmesh.fuse(mission.trails).reasons) > 3  # an acquisition fails here
    assert main(["verify", str(path), "--swarm", str(folders[0] / SWARM), "--json"]) == 0
    lines = map(json.loads, capsys.readouterr().out.splitlines())
    assert max(line["number"] for line in lines if line["acquired"]) < in_formation


@simulated
async def test_new_members_acquire_again_and_say_so(tmp_path, caplog, capsys):
    caplog.set_level(logging.INFO, "tmesh.node")
    old, path = make_swarm(tmp_path / "old", 5), tmp_path / "ticks"
    new = [*old[:4], *make_folders(tmp_path / "new", 1)]
    trails = draw_flight(5, 3, heights=True).to_trails()
    for folders in (old, new):
        async with running(folders) as nodes:
            caplog.clear()
            streams = [n.stream("where", 1, record=path if n is nodes[0] else None) for n in nodes]
            for stream, trail in zip(streams, trails, strict=True):
                stream.update(trail)
            maps = [(await await_certificate(streams[0])).value for _ in range(2)]
            assert [each.tracked for each in maps] == [False, True]
            assert caplog.text.count("'where': tick 1 acquired a new map") == 5
            for stream in streams:
                stream.close()
            if folders is old:
                await change_members(nodes, new)
    assert main(["verify", str(path), "--swarm", str(new[0] / SWARM)]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert [", acquired" in line for line in lines[:4]] == [True, False, True, False]
    assert [", now on track" in line for line in lines[:2]] == [True, False]
    assert [line.partition(": ")[2] for line in lines[4:]] == [
        "2 ticks from 1 to 2",
        "2 ticks from 1 to 2 of generation 1",
    ]


@simulated
async def test_one_robot_tracks_among_anchors(tmp_path):
    anchors = {"a": [-9, -9, 0], "b": [9, -9, 6], "c": [9, 9, 0], "d": [-9, 9, 6], "e": [0, 12, 9]}
    flight, path = draw_flight(1, 0, seconds=70), tmp_path / "ticks"
    truth, rng = flight.truth[0, :, :3], np.random.default_rng(0)
    async with running(make_swarm(tmp_path, 1)) as (node,):
        stream = node.stream("where", 1, record=path)
        for second, (trail,) in enumerate(flight.replay()):
            for name, point in anchors.items():
                trail.add_anchor(name, point)
                trail.add_range(
                    second, name, rng.normal(np.linalg.norm(truth[second] - point), 0.1)
                )
            if second >= 30:
                stream.update(trail)
                value = (await await_certificate(stream)).value
                assert value.positions[0] == pytest.approx(truth[second], abs=0.5)
    with path.open("rb") as file:
        certificates = list(read_certificates(file))
    assert [each.number for each in certificates] == list(range(1, 41))
    assert [each.value.tracked for each in certificates] == [False] + 39 * [True]
