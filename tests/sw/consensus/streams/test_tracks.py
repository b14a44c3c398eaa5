"""Streams of real trails name their frames, and keep their poses through partitions.

`python -m tests.sw.consensus.streams.test_tracks RUNS` plays further adversarial schedules.
"""

import dataclasses
import itertools
import random
import sys
from collections import defaultdict
from types import SimpleNamespace

import numpy as np
import pytest

from extras.robots.tests.poses.trails.worlds import World, mark_wrong
from tmesh.consensus.sections.items import Form
from tmesh.consensus.streams import StreamName
from tmesh.consensus.streams.lineage import Lineage
from tmesh.core.devices import open_core
from tmesh.simulation.adversaries.stream_liars import STREAM_LIARS, StreamLiar
from tmesh_robots.poses.trails.frontend.backlog import TrailBacklog

from .harness import Swarm
from .oracle import split_proposal

START, SPLIT, HEALING = 30, 45, 165


class Cruise(World):
    """A ring that leaves at 4 m/s, so that its odometry drifts by far more than its size.

    No side of a partition flies in single file, in which no filter could keep the poses.
    """

    def _fly(self, rng, side):
        way = 4 * np.cumsum(((self.clock - self.free) / 10).clip(0, 1))
        truth, slots = super()._fly(rng, side), np.arange(self.robots) + 1.5
        ring = side / 2 * np.exp(2j * np.pi * slots / self.robots)
        truth[..., :2] += np.column_stack([ring.real, ring.imag]) - truth[self.free, :, :2]
        return truth + way[:, None, None] * [1, 0, 0, 0]


class TrailSwarm(Swarm):
    """Streams the trails of a world, from its second `START` on."""

    def __init__(self, world, hertz, **options):
        super().__init__(world.robots, **options)
        self.world, self.stream, self.now = world, StreamName.of("poses", hertz), START
        self._device = open_core("model", "ecpix5-trail")
        self._replay, self._second = world.replay(range(START, world.steps)), 0
        self.launch(stream=self.stream)

    def measure(self, agent):
        while self._second < int(self.now):
            self._second, self._trails, _ = next(self._replay)
        return self._trails[agent]

    def count_poses(self, value, honest=None):
        """Check a map against the truth, and count its poses. Among liars, only the levels hold."""
        if value is None:
            return 0
        robots = range(honest or self.world.robots)
        truth = np.array([self.world.truth[round(value.times.get(i, 0)), i] for i in robots])
        fused = SimpleNamespace(value=value)
        assert honest or not mark_wrong(*self.world.measure_errors(fused, truth)).any()
        assert (self.world.measure_margins(fused, truth) <= 1).all()
        return len(value.poses.keys() & robots)

    def split(self, apart, until=HEALING):
        """Run a partition, and return the last certified map before it."""
        self.run_until(SPLIT)
        before, self.links.apart = self.list_certificates(0, self.stream)[-1].value, set(apart)
        self.run(until - SPLIT).links.apart = set()
        return before


def fly(motion, robots=7, hertz=0.25, seed=0, **options):
    world = (Cruise if motion == "formation" else World)(seed, robots, motion=motion, steps=200)
    return TrailSwarm(world, hertz, **options)


@pytest.mark.slow
@pytest.mark.parametrize("larger", [4, 5])
@pytest.mark.parametrize("motion", ["formation", "wander"])
def test_both_sides_keep_their_poses_and_all_are_certified_soon_after_the_healing(motion, larger):
    swarm, tracks = fly(motion), []
    before = swarm.split(range(larger))
    for side in range(larger), range(larger, 7):
        late = [e for agent in side for now, e in swarm.estimates[agent] if now > SPLIT + 25]
        for estimate in late:
            assert swarm.count_poses(estimate.value) == len(side)
            assert estimate.backed == (len(side) == 5)
            assert estimate.value.protected == min(2, len(side) - 1)
        [track] = {estimate.value.track for estimate in late}
        assert (track == before.track) == any(swarm.list_certificates(side[0], swarm.stream)[2:])
        tracks.append(track)
    assert tracks[0] != tracks[1]
    swarm.run(15)
    for agent in range(7):
        maps = [each.value for each in swarm.list_certificates(agent, swarm.stream)]
        assert [*map(swarm.count_poses, maps)][-1] == 7
        joins = (motion, larger) == ("formation", 5)  # a newcomer with a rival has no levels
        assert len(maps[-1].protection) >= 7 - 2 * joins
        assert {value.track for value in maps} == {before.track}


@pytest.mark.slow
def test_without_the_backlogs_that_formation_loses_its_poses(monkeypatch):
    monkeypatch.setattr(TrailBacklog, "add", lambda *_: None)
    (swarm := fly("formation")).split(range(4))
    assert swarm.count_poses(swarm.run(15).list_certificates(0, swarm.stream)[-1].value) < 7


@pytest.mark.slow
def test_the_ticks_after_a_partition_wait_for_links_that_return_late():
    swarm = fly("formation", robots=4, hertz=1, seed=2)
    swarm.split([0, 1], until=110)
    swarm.links.apart = {0}
    swarm.run(3).links.apart = set()
    first = swarm.run(4).list_certificates(1, swarm.stream)[0]
    assert swarm.count_poses(first.value) == 4


@pytest.mark.slow
def test_a_member_that_never_returns_delays_the_healing_by_seconds():
    swarm = fly("formation", hertz=0.5)
    swarm.split(range(4), until=90)
    swarm.bury(6)
    assert swarm.count_poses(swarm.run(12).list_certificates(0, swarm.stream)[-1].value) == 6


@pytest.mark.slow
def test_a_lone_robot_follows_its_anchors_on_a_track_of_its_own():
    world = World(1, 4, motion="wander", sensors=("ranges", "anchors", "heights"), steps=130)
    swarm = TrailSwarm(world, 0.25)
    before, (_, last) = swarm.split([3], until=125), swarm.estimates[3][-1]
    assert swarm.count_poses(last.value) == 1
    assert (last.value.anchored, last.backed, last.value.protected) == (True, False, 0)
    assert last.value.track != before.track


@pytest.mark.slow
@pytest.mark.parametrize("lie", ["drag", "garbage", "none"])
def test_false_backlogs_break_no_level_and_end_no_track(lie, monkeypatch):
    add, attach = TrailBacklog.add, TrailBacklog.attach

    def drag(backlog, report):
        """Bend the odometry in the backlog by 10 cm a second."""
        bent = report.points + np.outer(report.times - 1000 * SPLIT, [0, 1, 1]).clip(0) // 10
        add(backlog, dataclasses.replace(report, points=bent) if backlog._agent > 4 else report)

    def replace(backlog, report, *rest):
        if backlog._agent > 4:
            return dataclasses.replace(report, backlog=(b"\xff" * 99,) * (lie == "garbage"))
        return attach(backlog, report, *rest)

    monkeypatch.setattr(TrailBacklog, *(("add", drag) if lie == "drag" else ("attach", replace)))
    swarm = fly("formation")
    before = swarm.split([0, 1, 2, 5])
    maps = [each.value for each in swarm.run(20).list_certificates(0, swarm.stream)]
    assert [swarm.count_poses(value, honest=5) for value in maps][-1] == 5
    assert {value.track for value in maps} == {before.track}


def measure_jump(a, b):
    """Return the median distance between two maps' answers for one point of each odometry."""
    moves = {i: b.corrections[i] * a.corrections[i].inv() for i in a.poses.keys() & b.poses.keys()}
    jumps = [
        np.linalg.norm(move.apply(a.positions[i]) - a.positions[i]) for i, move in moves.items()
    ]
    return np.median(jumps or [0])


@pytest.mark.parametrize("seed", range(2))
def test_a_certified_map_continues_the_last_one_although_ticks_overlap(seed):
    swarm = TrailSwarm(World(seed, 4, motion="wander", flat=True, steps=40), 2)
    swarm.links.delay = 0.02
    for computer in swarm.computers:
        computer.collapse_seconds = 0.49
    maps = [each.value for each in swarm.run(6).list_certificates(0, swarm.stream)]
    assert len(maps) > 5
    for earlier, later in itertools.pairwise(maps):
        assert (later.tracked, later.track) == (True, earlier.track)
        assert measure_jump(earlier, later) < 0.5


class Backslider(StreamLiar):
    """Proposes to start from any checkpoint that it holds, or from none."""

    def forge(self, to, item):
        if item.form != Form.PROPOSAL:
            return item.body
        held = [n for relay in self.relays.values() for n in relay.checkpoints.certificates]
        number = random.Random(item.body).choice([0, *held])
        return b"".join(split_proposal(item.body)[0]) + number.to_bytes(8) * bool(number)


def play(seed):
    """Play a schedule of troubles. Return the greatest jumps within a track and between two."""
    rng, seconds = random.Random(seed), 14
    liar = rng.choice([None, Backslider, Backslider, *STREAM_LIARS.values()])
    liars = {rng.randrange(4): liar} if liar else {}
    world = World(seed, 4, motion="wander", flat=True, sensors=("ranges",), steps=START + 20)
    swarm = TrailSwarm(world, 1, liars=liars, seed=seed)

    def perturb():
        event = rng.choice(["restart", "restarts", "partition", "loss", "delay", "slow", "heal"])
        if event.startswith("restart"):
            for agent in rng.sample(range(4), 4 if event == "restarts" else 1):
                swarm.boot(agent)
                swarm.launch([agent], swarm.stream)
        elif event == "partition":
            swarm.links.apart = set(rng.sample(range(4), rng.randint(1, 2)))
        elif event == "loss":
            swarm.links.loss = rng.choice([0.1, 0.3])
        elif event == "delay":
            swarm.links.jitter = rng.choice([0.3, 1, 2])
        elif event == "slow":
            for computer in swarm.computers:
                computer.collapse_seconds = rng.uniform(0.8, 1.1)
        else:
            swarm.links.apart, swarm.links.loss, swarm.links.jitter = set(), 0, 0.002

    for time in [0, *(rng.uniform(0, seconds) for _ in range(4))]:
        swarm.call_at(START + time, perturb)
    swarm.run(seconds)
    verdicts, lineage = set(), Lineage()
    for agent in swarm.honest:
        verdicts |= {estimate.verdict for _, estimate in swarm.estimates[agent]}
        for certificate in swarm.list_certificates(agent, swarm.stream):
            verdicts.add(certificate.verdict)
            lineage.add(certificate)
    lineage.list_tracks()
    jumps = defaultdict(float)
    for a, b in itertools.combinations([each.result for each in verdicts if each.result], 2):
        jumps[a.track == b.track] = max(jumps[a.track == b.track], measure_jump(a, b))
    return jumps[True], jumps[False]


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(4), range(4, 30)])
def test_two_maps_with_one_track_share_their_frame_in_adversarial_schedules(seeds):
    within, between = np.transpose([*map(play, seeds)])
    assert within.max() < 1 < 3 < between.max()


if __name__ == "__main__":
    for number in range(int(sys.argv[1])):
        print(number, *np.round(play(number), 2))
