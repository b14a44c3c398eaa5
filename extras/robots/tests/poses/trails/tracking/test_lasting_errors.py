"""Errors that last give right poses or none: GPS, walls, offsets, outages and poor odometry."""

import dataclasses
import itertools
import pickle

import numpy as np
import pytest

import tmesh
from extras.robots.tests.poses.trails.worlds import World, mark_wrong, read_pose, relate, subtract
from tmesh_robots.simulation.flights import draw_flight

TICKS = range(30, 121, 5)


class Outage(World):
    """After step `since`, only the sensors `left` measure anything."""

    since, left = 50, ()

    def _measure(self, trails, robots, sample, *others):
        if self.clock[sample] > self.since:
            self.sensors = self.left
        super()._measure(trails, robots, sample, *others)


def follow(worlds, faults=1, ticks=TICKS):
    """Return the errors and σ of all published poses, and each tick's result."""
    rows = [
        (*world.measure_errors(fused, truth), fused)
        for world in worlds
        for _, fused, truth in world.track(ticks, faults)
    ]
    errors, sigmas, results = zip(*rows, strict=True)
    return np.vstack(errors), np.vstack(sigmas), results


def measure_scores(errors, sigmas):
    """Return the root mean square of the horizontal errors, in their σ."""
    return np.sqrt(np.mean(np.square(errors[:, :2] / sigmas[:, :2])))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("robots", "motion", "seconds"), [(7, "lines", 120), (4, "hover", 600), (2, "lines", 60)]
)
def test_the_covariances_cover_a_lasting_error_of_gps(robots, motion, seconds):
    options = {"sensors": ("ranges", "heights", "gps"), "gps_seconds": seconds, "steps": 120}
    worlds = [World(seed, robots, motion=motion, **options) for seed in range(4)]
    errors, sigmas, results = follow(worlds, (robots - 1) // 3)
    assert len(errors) > 0.7 * robots * len(results)
    assert sum(bool(fused.value and fused.value.anchored) for fused in results) > 0.7 * len(results)
    assert not mark_wrong(errors, sigmas).any()
    assert 0.5 < measure_scores(errors, sigmas) < 1.6


@pytest.mark.slow
def test_the_error_of_gps_stays_in_the_covariances_after_the_last_position():
    options = {"sensors": ("ranges", "heights", "gps"), "gps_seconds": 300, "steps": 120}
    worlds = [Outage(seed, motion="lines", speed=2, **options) for seed in range(4)]
    for world in worlds:
        world.left = ("ranges", "heights")
    errors, sigmas, results = follow(worlds)
    assert all(fused.value.anchored for fused in results)
    assert not mark_wrong(errors, sigmas).any()


def test_an_error_that_all_receivers_share_leaves_the_relative_covariances_narrow():
    world = World(motion="wander", sensors=("ranges", "heights", "gps"), gps_seconds=120)
    *_, (_, fused, _) = world.track(range(30, 61, 5))
    assert fused.value.covariances[0][0, 0] > 0.5**2
    assert fused.value.relative_covariance(0, 1)[2, 2] < 0.15**2


@pytest.mark.slow
@pytest.mark.parametrize(("robots", "behind", "metres"), [(8, 3, 1.5), (4, 2, 2), (7, 2, 3)])
def test_a_wall_between_two_groups_moves_neither_and_takes_no_pose(robots, behind, metres):
    wall = {"wall": metres, "behind": behind, "wall_span": (53, 102)}
    for seed in range(2):
        world = World(seed, robots, spacing=12, speed=0.7, motion="wander", steps=120, **wall)
        sides = world.truth[0, :, 0].argsort().argsort() < behind
        crossing = {
            (i, j) for i, j in itertools.combinations(range(robots), 2) if sides[i] != sides[j]
        }
        for now, fused, truth in world.track(TICKS, (robots - 1) // 3):
            errors, sigmas = world.measure_errors(fused, truth)
            assert len(errors) == robots
            assert not mark_wrong(errors, sigmas).any()
            assert set(fused.pruned) == (crossing if 53 < now < 102 else set())
            assert fused.value.tracked == (now > 30)


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["wall", "slip"])
def test_a_far_robot_whose_ranges_all_lengthen_soon_has_a_pose_within_its_covariance(cause):
    for seed in range(3):
        world = World(seed, 6, motion="wander", steps=120, behind=1, wall_span=(58, 999))
        world.truth[:, 0, 0] -= 40
        if cause == "wall":
            world.wall = 2.5
        else:  # the odometry is drawn already, and so misses this move
            world.truth[58:, 0, 0] -= 2.5
        errors, sigmas, results = follow([world])
        assert not mark_wrong(errors, sigmas).any()
        assert all(0 in fused.value.poses for fused in results[-7:])


@pytest.mark.slow_cases(offset=[0, 0.71])
@pytest.mark.parametrize("offset", [-0.58, 0, 0.71])
@pytest.mark.parametrize(("robots", "sensors"), [(1, ("anchors",)), (5, ("ranges",))])
def test_a_sensor_without_stated_noise_allows_for_an_offset(offset, robots, sensors):
    options = {"motion": "wander", "sensors": sensors, "noise": 0.06, "offset": offset or 1e-9}
    worlds = [World(seed, robots, 9, steps=120, **options) for seed in range(2)]
    errors, sigmas, results = follow(worlds, (robots - 1) // 3)
    assert len(errors) > 0.9 * robots * len(results)
    assert (abs(errors) > 4 * sigmas).any(axis=1).mean() < 0.02


def test_only_a_sensor_without_the_noise_of_a_range_has_a_default_offset():
    def report_bias(sensor):
        trail = tmesh.Trail(sensor)
        trail.add_odometry(0, (0, 0, 0, 0))
        return trail.to_report().sensor.bias_metres

    default = pickle.loads(pickle.dumps(tmesh.Sensor()))
    silent = None, default, tmesh.Sensor(0.05), dataclasses.replace(default, position_metres=1)
    stated = tmesh.Sensor(0.1), tmesh.Sensor(bias_metres=0), dataclasses.replace(default, metres=1)
    assert {*map(report_bias, silent)} == {0.5}
    assert {*map(report_bias, stated)} == {0}


@pytest.mark.parametrize("offset", [1, 2.5])
def test_an_offset_that_all_radios_share_is_no_outlier(offset):
    world = World(motion="wander", sensors=("ranges",), flat=True, noise=0.06, offset=offset)
    errors, _, _ = follow([world], 1, [40])
    assert len(errors) == 5
    assert abs(errors).max() < 0.3


@pytest.mark.slow
def test_odometry_that_is_worse_than_stated_widens_the_covariances():
    worlds = [
        World(seed, motion="wander", drift=tmesh.Drift(0.07, 3), steps=120) for seed in range(3)
    ]
    for world in worlds:
        world.drift = tmesh.Drift(0.025, 1)  # the odometry is drawn already
    errors, sigmas, _ = follow(worlds)
    assert len(errors) > 200
    assert np.sqrt(np.mean(np.square(errors[:, 3] / sigmas[:, 3]))) < 2


@pytest.mark.parametrize("sensors", [("ranges", "heights"), ("ranges", "anchors", "heights")])
def test_an_outage_narrows_no_covariance_and_replaces_no_track(sensors):
    world = Outage(motion="lines", sensors=sensors, speed=2, offset=0.3, steps=120)
    variances = []
    for now, fused, _ in world.track(range(30, 121, 3)):
        if now > world.since and fused.value:
            assert fused.value.tracked
            variances.append(
                [
                    np.trace(fused.value.covariances.get(i, np.full((4, 4), np.nan)))
                    for i in range(5)
                ]
            )
    assert len(variances) > 3
    assert not (np.diff(variances, axis=0) < -0.1 * np.array(variances[:-1])).any()


def test_an_acquisition_in_an_outage_has_at_least_the_drift_since_its_last_range():
    for seed in range(3):
        world = Outage(seed, 1, motion="wander", sensors=("anchors",), flat=True)
        _, trails, _ = next(world.replay([75]))
        metres = np.linalg.norm(np.diff(world.truth[50:76, 0, :2], axis=0), axis=1).sum()
        covariance = tmesh.fuse(trails).value.covariances[0]
        assert covariance.diagonal()[:2].min() > 0.55 * world.drift.metres**2 * metres


@pytest.mark.slow
def test_a_further_anchor_along_a_corridor_keeps_the_map_anchored():
    for seed in range(2):
        options = {"flat": True, "sensors": ("ranges", "anchors"), "steps": 260, "reach": 20}
        world = World(seed, 4, 4, motion="wander", **options)
        ahead = (world.clock - 40).clip(0)
        world.truth[..., 0] += ahead[:, None] - world.truth[..., 0].mean(axis=1, keepdims=True)
        world.truth[..., 1] -= world.truth[..., 1].mean(axis=1, keepdims=True)
        world.odometry = world._integrate(np.random.default_rng(seed))
        world.marks = np.array(
            [(-9, -7, 0), (-9, 7, 0), (9, 7, 0), (9, -7, 0), (130, 7, 0), (200, -7, 0)]
        )
        errors, sigmas, results = follow([world], 1, range(30, 261, 5))
        assert all(fused.value.anchored and len(fused.value.poses) == 4 for fused in results[-30:])
        assert not mark_wrong(errors, sigmas).any()


@pytest.mark.slow
def test_a_slow_pair_with_an_unknown_scale_gets_its_poses():
    published, wrong = [], []
    for seed in range(8):
        drift = tmesh.Drift(0.05, 1, scale=0.15)
        options = {"flat": True, "sensors": ("ranges",), "drift": drift, "steps": 180}
        world = World(seed, 2, 3, 0.25, "wander", noise=0.05, **options)
        for now, fused, truth in world.track(range(30, 181, 10), 0):
            published += [not fused.reasons] * (now >= 90)
            if not fused.reasons:
                seen = relate(*map(read_pose, fused.value.poses.values()))
                sigmas = np.sqrt(fused.value.relative_covariance(0, 1).diagonal())
                wrong += [*mark_wrong(subtract(seen, relate(*truth))[None], sigmas[None])]
    assert np.mean(published) > 0.8
    assert np.mean(wrong) < 0.02


@pytest.mark.slow
def test_ranges_between_the_keyframes_cost_few_poses_in_fast_flight():
    def count_poses(seed, phases):
        rng, radio = np.random.default_rng(seed), tmesh.Sensor(0.1, 0)
        homes = np.column_stack([20 * np.array(np.divmod(range(7), 3)).T, rng.uniform(3, 7, 7)])
        rates, angles = rng.uniform(0.2, 0.5, (7, 3)), rng.uniform(0, 7, (7, 3))
        trails = [tmesh.Trail(radio) for _ in homes]

        def locate(t):
            return homes + np.sin(rates * t + angles) * [20, 20, 4]

        for t, (i, trail) in itertools.product(range(33), enumerate(trails)):
            trail.add_odometry(t, (*locate(t)[i], 0))
        for i, j in itertools.combinations(range(7), 2):
            for t in np.arange(rng.choice(phases), 32.01, 2):
                metres = abs(rng.normal(np.linalg.norm(locate(t)[i] - locate(t)[j]), 0.1))
                trails[i].add_range(t, j, metres)
                trails[j].add_range(t, i, metres)
        return 7 - len(tmesh.fuse(trails).reasons)

    on, between = (
        sum(count_poses(seed, at) for seed in range(12)) for at in ([0, 1], [0.3, 0.6, 1.4, 1.7])
    )
    assert between >= 0.8 * on > 50


def test_a_wall_stays_known_while_a_robot_without_levels_joins_again():
    flight, fused = draw_flight(8, 7012, seconds=210, mission="wander", spacing=10), None
    sides = flight.truth[:, 0, 0].argsort().argsort() < 3
    flight.ranges[sides != sides[:, None], 64:] += 1.5
    for now, trails in enumerate(itertools.islice(flight.replay(), 90)):
        if now >= 29 and now % 5 == 4:
            fused = tmesh.fuse(trails, 2, previous=fused)
    assert len(fused.value.protection) < len(fused.value.poses) == 8
    assert set(fused.pruned) == {
        (i, j) for i, j in itertools.combinations(range(8), 2) if sides[i] != sides[j]
    }
