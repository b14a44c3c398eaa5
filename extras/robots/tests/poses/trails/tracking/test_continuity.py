"""A user who records each update in a new `Trail` gets right poses, or none."""

import dataclasses
import functools
import math

import numpy as np
import pytest

import tmesh
from extras.robots.tests.poses.trails.worlds import World, mark_wrong, read_pose, relate

TICKS = range(30, 55, 3)


class Log(list):
    """Takes a trail's calls."""

    def __getattr__(self, method):
        return lambda *arguments: self.append((method, *arguments))


class LoggedWorld(World):
    def _open_trail(self):
        return Log()


class Circles(LoggedWorld):
    """Each robot drives a circle without drift, so all windows of its odometry are congruent."""

    def _fly(self, rng, side):
        angles = self.clock[:, None] * rng.uniform(0.2, 0.5, self.robots)
        points = rng.uniform(0, side, (self.robots, 2)) @ [1, 1j] + 3 * np.exp(1j * angles)
        return np.dstack([points.real, points.imag, 0 * angles, angles + math.pi / 2])

    def _integrate(self, rng):
        return self.truth


def rebuild(world, log, now, seconds=25, origin=None, clock=False):
    """Record the last `seconds` anew. `origin` is the index of the pose that becomes zero."""
    calls = [call for call in log if call[1] >= now - seconds]
    poses = [call[2] for call in calls if call[0] == "add_odometry"]
    trail = World._open_trail(world)
    for method, time, *rest in calls:
        if method == "add_odometry" and origin is not None:
            rest = [relate(poses[origin], *rest)]
        getattr(trail, method)(time - clock * (now - seconds), *rest)
    return trail


def track(world, rebuilders, robots=5):
    """Yield each result, after checking it. The first `robots` use `rebuilders` in turn."""
    fused = None
    for number, (now, logs, truth) in enumerate(world.replay(TICKS)):
        build = functools.partial(rebuild, **rebuilders[number % len(rebuilders)])
        trails = [
            build(world, log, now) if robot < robots else rebuild(world, log, now, now)
            for robot, log in enumerate(logs)
        ]
        fused = tmesh.fuse(trails, 1, previous=fused)
        assert not mark_wrong(*world.measure_errors(fused, truth)).any()
        assert (world.measure_margins(fused, truth) <= 1).all()
        yield fused


VARIANTS = {
    "oldest pose as origin": [{"origin": 0}],
    "newest pose as origin": [{"origin": -1}],
    "own clock": [{"clock": True}],
    "own clock and origin": [{"clock": True, "origin": 0}],
    "all from the start": [{"seconds": 99, "origin": -1}],
    "only the news": [{}, *8 * [{"seconds": 3, "origin": 0}]],
}


@pytest.mark.slow_cases(motion=["wander", "circles"])
@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("motion", ["wander", "formation", "circles"])
def test_trails_in_ever_new_frames_give_right_poses_or_none(variant, motion):
    options = {"seed": 1, "flat": True, "sensors": ("ranges",), "free": 35, "steps": 55}
    world = Circles(**options) if motion == "circles" else LoggedWorld(motion=motion, **options)
    *_, last = track(world, VARIANTS[variant])
    if motion != "formation" and variant != "only the news":
        assert len(last.value.poses) == world.robots


def test_one_robot_with_ever_new_frames_leaves_the_track_of_the_others_alone():
    results = list(track(LoggedWorld(1, motion="wander", steps=55), [{"origin": 0}], robots=1))
    assert len({fused.value.track for fused in results}) == 1
    assert all(fused.value.poses.keys() >= {1, 2, 3, 4} for fused in results)


@pytest.mark.parametrize("seconds", [7, 25])
def test_new_trails_in_one_frame_track_a_formation_as_one_trail_does(seconds):
    world = LoggedWorld(1, steps=55, drift=tmesh.Drift(degrees=3))
    *_, kept = track(world, [{"seconds": 99}])
    results = list(track(world, [{"seconds": 99}, *8 * [{"seconds": seconds}]]))
    assert {fused.value.track for fused in results} == {kept.value.track}
    for robot, pose in kept.value.poses.items():
        last = results[-1].value
        assert read_pose(last.poses[robot]) == pytest.approx(read_pose(pose), abs=0.05)
        assert last.covariances[robot][3, 3] == pytest.approx(
            kept.value.covariances[robot][3, 3], 0.2
        )


def test_a_late_sample_that_moves_a_keyframe_a_little_ends_no_track():
    world, fused = World(1, steps=55), None
    for now, trails, _ in world.replay([30, 35]):
        reports = [trail.to_report() for trail in trails]
        if now == 35:
            moved = 50 * (reports[0].times[:, None] < 30_000)
            reports = [dataclasses.replace(own, points=own.points + moved) for own in reports]
        fused = tmesh.fuse(reports, previous=fused)
    assert fused.value.tracked
