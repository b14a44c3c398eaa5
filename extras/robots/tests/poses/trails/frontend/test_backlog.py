"""A backlog has the keyframes that a checkpoint lacks, in the room that a report leaves."""

import dataclasses

import numpy as np
import pytest

from extras.robots.tests.poses.trails.test_hostile import draw_report
from extras.robots.tests.poses.trails.worlds import World, collapse_tick
from tmesh.fusion.encoding import Reader
from tmesh_robots.poses.trails.frontend.backlog import TrailBacklog
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail, read_trail

SENSORS = ("ranges", "heights", "sightings", "tags", "gps")


@pytest.fixture(scope="module")
def flight():
    """Return a world, the checkpoint of its second 30, and its reports until 110."""
    world = World(robots=4, motion="wander", sensors=SENSORS, steps=110)
    reports = [[t.to_report() for t in trails] for _, trails, _ in world.replay(range(30, 111, 4))]
    return world, collapse_tick(reports[0], b"").checkpoint, reports


def attach(flight, robot, room, stop=None):
    backlog, (_, checkpoint, reports) = TrailBacklog(robot), flight
    for own in reports[:stop]:
        backlog.add(own[robot])
    return backlog.attach(own[robot], checkpoint, room)


def test_the_excerpts_have_the_odometry_since_the_checkpoint(flight):
    excerpts = [read_trail(Reader(each)) for each in attach(flight, 1, 8000).backlog]
    assert [(own.times[0], own.times[-1]) for own in excerpts] == [
        (start, start + 20_000) for start in range(20_000, 100_000, 20_000)
    ]
    odometry = flight[0].odometry[:, 1, :3]
    ways = np.append(0, np.linalg.norm(np.diff(odometry, axis=0), axis=1).cumsum())
    for own in excerpts:
        seconds = own.times // 1000
        assert own.points / 1000 == pytest.approx(odometry[seconds], abs=0.001)
        assert (own.odometer[0] + own.ways.cumsum()) / 1000 == pytest.approx(
            ways[seconds], abs=0.02
        )


def test_a_report_that_reaches_back_to_the_checkpoint_gets_no_backlog(flight):
    assert not attach(flight, 1, 8000, stop=7).backlog


@pytest.mark.parametrize("room", [0, 300, 1500, 3000])
def test_a_backlog_is_thinned_until_it_fits(flight, room):
    report = attach(flight, 1, room)
    size = len(encode_trail(report)) - len(encode_trail(flight[2][-1][1]))
    assert (room > 1000) <= size <= room


@pytest.mark.parametrize("seed", range(6))
def test_hostile_excerpts_raise_nothing(flight, seed):
    rng, reports = np.random.default_rng(seed), [attach(flight, i, 8000) for i in range(4)]
    for robot in range(1 + seed % 2 * 3):
        false = [draw_report(rng, robot, 4) for _ in range(4)]
        false = [
            dataclasses.replace(own, times=40_000 + 20_000 * k + 1000 * np.arange(len(own.times)))
            for k, own in enumerate(false)
        ]
        false = [dataclasses.replace(own, started=0, resumed=0) for own in false]
        reports[robot] = dataclasses.replace(reports[robot], backlog=(*map(encode_trail, false),))
    value = collapse_tick(reports, flight[1]).value
    assert seed % 2 or value.poses.keys() >= {1, 2, 3}
