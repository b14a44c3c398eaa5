"""An acquisition gives right poses or none: wide swarms, short windows and bad odometry."""

import numpy as np
import pytest

from extras.robots.tests.poses.trails.worlds import World, mark_wrong
from tmesh import Drift, Sensor, Trail, fuse
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.scores import score_map


def curve(robots, seed, spacing, columns=3, climb=1.2):
    """Return the positions (31 keyframes, robots, 3) of robots that curve round a grid's points."""
    rng = np.random.default_rng(seed)
    grid = np.transpose(np.divmod(range(robots), columns)) + rng.uniform(-0.3, 0.3, (robots, 2))
    homes = np.c_[grid * spacing, rng.uniform(3, 7, robots) * bool(climb)]
    rates, phases = rng.uniform(0.2, 0.5, (robots, 3)), rng.uniform(0, 7, (robots, 3))
    return homes + np.sin(rates * np.arange(31)[:, None, None] + phases) * [3, 3, climb]


def record(truth, odometry=None, reach=np.inf, echo=None, **options):
    """Record ranges with 0.1 m of noise. Those of the keyframe `echo` are 2 m too long."""
    rng, radio = np.random.default_rng(0), Sensor(0.1, range_share=0)
    trails = [Trail(radio, flat=not truth[..., 2].any(), **options) for _ in truth[0]]
    for t, points in enumerate(truth if odometry is None else odometry):
        for trail, point in zip(trails, points, strict=True):
            trail.add_odometry(t, (*point, 0))
        distances = np.linalg.norm(truth[t, :, None] - truth[t], axis=2)
        for i, j in np.argwhere(np.triu(distances < reach, 1)).tolist():
            metres = abs(rng.normal(distances[i, j], 0.1)) + 2 * (t == echo)
            trails[i].add_range(t, j, metres)
            trails[j].add_range(t, i, metres)
    return trails


def count_right_poses(fused, truth):
    """Count the published poses, and fail if any is wrong."""
    score = score_map(fused.value, np.pad(truth[-1], [(0, 0), (0, 1)]), range(truth.shape[1]))
    for robot, error in score.residuals.items() if score.placed[1:] else ():
        assert not mark_wrong(error[None], np.sqrt(fused.value.covariances[robot].diagonal()))
    return len(score.placed)


@pytest.mark.slow
def test_drones_thirty_metres_apart_are_acquired_without_heights():
    flights = [curve(7, seed, 30) for seed in range(12)]
    assert sum(count_right_poses(fuse(record(truth)), truth) for truth in flights) >= 0.85 * 84


@pytest.mark.slow_cases(spacing=[100])
@pytest.mark.parametrize("spacing", [50, 100])
def test_three_distant_drones_get_right_heights_or_none(spacing):
    """Climbs of 1.2 m leave the heights vaguer than a pose may be, and those of 4 m do not."""
    flights = [curve(3, seed, spacing, 2, climb) for seed in range(12) for climb in (1.2, 4)]
    assert sum(count_right_poses(fuse(record(truth)), truth) for truth in flights) >= 18


@pytest.mark.slow
def test_distant_drones_in_level_flight_get_no_height_from_the_noise():
    for seed in range(12):
        world = World(seed, 6, 40, 0.6, "level", ("ranges",), free=0, steps=30)
        for _, fused, _ in world.track([20, 25, 30]):
            assert not (fused.value and fused.value.poses)


def test_a_vertical_wall_of_drones_is_acquired_from_level_starts():
    truth = curve(6, 0, 25, climb=3)[..., ::-1]
    assert count_right_poses(fuse(record(truth), 0), truth) == 6


def test_a_long_column_unfolds_without_kinks():
    truth = curve(30, 0, 10, columns=1, climb=0)
    fused = fuse(record(truth, reach=36), 1)
    assert not fused.pruned
    assert count_right_poses(fused, truth) > 15


def test_a_compact_swarm_takes_fewer_than_five_hundred_sweeps_over_its_ranges():
    """The map takes up to 300, and the subfilters and their twins start with 100 each."""
    flight = draw_flight(16, 0)
    fused = fuse(flight.to_trails())
    assert len(fused.value.poses) == 16
    assert fused.operations["mac"] < 500 * 32 * np.isfinite(flight.ranges).sum() / 2


def test_a_handful_of_ranges_places_no_pair():
    for seed in range(20):
        assert len(fuse(record(curve(2, seed, 4, climb=0)[: 10 + seed % 6 : 3])).reasons) == 2


@pytest.mark.parametrize("climb", [0, 1.2])
def test_the_first_keyframes_give_right_poses_or_none(climb):
    flights = [curve(2 + seed % 4, seed, 5, 2, climb)[: 2 + seed % 9] for seed in range(36)]
    assert sum(count_right_poses(fuse(record(truth), 0), truth) for truth in flights) > 20


def test_the_drift_of_a_fast_formation_does_not_pass_for_relative_motion():
    for seed in range(6):
        world = World(seed, robots=4, spacing=30, speed=5, free=0, steps=20)
        ((_, fused, _),) = world.track([20], faults=0)
        assert fused.reasons == dict.fromkeys(range(4), "too little motion")


@pytest.mark.parametrize("echo", [None, 12])
def test_relative_motion_within_the_drift_of_a_fast_survey_gives_no_pose(echo):
    survey = np.repeat([[[5, 0, 0]], [[0, 5, 0]]], [20, 11], axis=0).cumsum(axis=0)
    truth = survey + 0.15 * curve(6, 0, 200, climb=0)
    fused = fuse(record(truth, echo=echo, drift=Drift(0.03, 0.6)), 0)
    assert len(fused.reasons) == 6


@pytest.mark.parametrize("keyframes", [2, 4])
def test_frozen_odometry_takes_only_its_own_pose(keyframes):
    truth = curve(6, 0, 6, climb=0)
    fastest = int(np.linalg.norm(truth[-1] - truth[-3], axis=1).argmax())
    odometry = truth.copy()
    odometry[-keyframes:, fastest] = truth[-keyframes - 1, fastest]
    fused = fuse(record(truth, odometry))
    assert fused.reasons == {fastest: "contradicted"}
    assert count_right_poses(fused, truth) == 5


def test_one_long_range_contradicts_no_pair():
    for seed in range(10):
        fused = fuse(record(curve(2, seed, 5, climb=0), echo=30 - seed % 5))
        assert "contradicted" not in fused.reasons.values()


@pytest.mark.parametrize("scales", [[1.2] * 5, [0.8, 1.1, 0.9, 1.2, 0.85]])
def test_a_stated_error_of_scale_is_allowed_for(scales):
    placed = 0
    for truth in (curve(5, seed, 8, climb=0) for seed in range(4)):
        fused = fuse(record(truth, truth * np.c_[scales], drift=Drift(scale=0.15)))
        placed += count_right_poses(fused, truth)
    assert placed >= 17


@pytest.mark.parametrize(("error", "pruned"), [(0.3, ()), (3, ((0, 7),))])
def test_an_edge_of_one_range_is_an_outlier_only_beyond_its_noise(error, pruned):
    truth = curve(8, 0, 10, columns=2, climb=0)
    trails = record(truth, reach=20)
    for own, other in (0, 7), (7, 0):
        trails[own].add_range(30, other, np.linalg.norm(truth[30, 0] - truth[30, 7]) + error)
    assert fuse(trails, 0).pruned == pruned


@pytest.mark.parametrize(("spacing", "is_anchored"), [(0.4, False), (10, True)])
def test_positions_anchor_only_a_swarm_that_is_wide_enough_for_their_noise(spacing, is_anchored):
    world = World(spacing=spacing, speed=0.05, sensors=("sightings", "gps"), steps=30)
    [(_, fused, _)] = world.track([30])
    assert fused.value.poses
    assert fused.value.anchored == is_anchored
