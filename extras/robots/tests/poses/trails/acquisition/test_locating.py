"""The collapse of trails, against the truth from which the measurements were made."""

import dataclasses
import functools
import math

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh import Drift, Sensor, Trail, fuse, open_core
from tmesh.fusion import collapse, encode_evidence
from tmesh_robots.poses.trails.sample import record_sample
from tmesh_robots.simulation.false_ranges import falsify
from tmesh_robots.simulation.flights import draw_flight
from tmesh_robots.simulation.scores import score_map
from tmesh_robots.units import open_golden_poses

RADIO = Sensor(metres=0.05, range_share=0)
HOMES = np.array([[0, 0, 2], [7, 1, 5], [6, 8, 3], [-1, 7, 6], [3, 4, 1], [10, 5, 4], [3, -4, 7]])
LANDMARKS = {"gate": np.array([9.0, -2, 1]), "pad": np.array([3.0, 9, 0])}
UTM = np.array([500_000, 6_700_000, 30])


@functools.cache
def find_pose(robot, t):
    """Return the true pose of a drone that flies a tilted loop of its own."""
    phase = (0.3 + 0.05 * robot) * t + robot
    place = HOMES[robot] + [2 * math.cos(phase), 2 * math.sin(1.3 * phase), math.sin(0.8 * phase)]
    return RigidTransform.from_components(place, Rotation.from_euler("ZX", [phase, 0.2]))


@functools.cache
def find_odometry(robot, t):
    frame = RigidTransform.from_components(
        [40 * robot, -9, robot], Rotation.from_euler("z", 2.0 * robot)
    )
    return frame * find_pose(robot, t)


def record(robots, measure, seconds=20, sensor=RADIO, **options):
    """Record exact odometry, and call `measure(trail, robot, t)` each second."""
    trails = [Trail(sensor, drift=Drift(0.01, 0.3), **options) for _ in range(robots)]
    for t in range(seconds + 1):
        for robot, trail in enumerate(trails):
            trail.add_odometry(t, find_odometry(robot, t))
            measure(trail, robot, t)
    return trails


def range_to(peers, antenna=(0, 0, 0), offset=0.0):
    def measure(trail, robot, t):
        own = find_pose(robot, t).apply(antenna)
        for peer in peers(robot) if callable(peers) else peers:
            if peer != robot:
                other = LANDMARKS[peer] if peer in LANDMARKS else find_pose(peer, t).apply(antenna)
                trail.add_range(t, peer, math.dist(own, other) + offset)

    return measure


def sight(trail, robot, t, target):
    place = LANDMARKS[target] if target in LANDMARKS else find_pose(target, t).translation
    trail.add_sighting(t, target, find_pose(robot, t).inv().apply(place))


def assert_true_poses(fused, robots, metres=0.05, t=20):
    """Check the poses in the odometry frame of the first of `robots`."""
    poses = fused.value.in_odometry_of(robots[0]).poses
    frame = find_odometry(robots[0], t) * find_pose(robots[0], t).inv()
    for robot in robots:
        error = (frame * find_pose(robot, t)).inv() * poses[robot]
        assert np.linalg.norm(error.translation) < metres
        assert error.rotation.magnitude() < metres / 3


def test_ranges_give_each_pose_and_its_correction():
    fused = fuse(record(5, range_to(range(5))))
    assert_true_poses(fused, range(5))
    assert (fused.backed, fused.contested, fused.reasons) == (True, False, {})
    assert fused.value.support == dict.fromkeys(range(5), 4)
    later = [fused.value.corrections[robot] * find_odometry(robot, 23) for robot in (1, 4)]
    apart = (find_pose(1, 23).inv() * find_pose(4, 23)).translation
    np.testing.assert_allclose((later[0].inv() * later[1]).translation, apart, atol=0.05)


def test_antennas_fixed_radios_and_a_common_bias_are_allowed_for():
    antenna, radio = (0.4, 0, 0.2), dataclasses.replace(RADIO, bias_metres=0.5)
    measure = range_to([*range(5), "gate"], antenna, offset=0.4)
    fused = fuse(record(5, measure, sensor=radio, antenna=antenna))
    assert_true_poses(fused, range(5), metres=0.1)
    gate = find_pose(2, 20).inv().apply(LANDMARKS["gate"])
    np.testing.assert_allclose(fused.value.seen_from(2).landmarks["gate"], gate, atol=0.1)


def test_a_sighting_now_and_then_suffices():
    def measure(trail, robot, t):
        targets = [peer for peer in [*range(4), *LANDMARKS] if peer != robot]
        sight(trail, robot, t, targets[t % len(targets)])

    fused = fuse(record(4, measure))
    assert_true_poses(fused, range(4))
    pad = find_pose(0, 20).inv().apply(LANDMARKS["pad"])
    np.testing.assert_allclose(fused.value.seen_from(0).landmarks["pad"], pad, atol=0.05)


def test_positions_anchor_the_map_and_a_spoofed_one_is_found():
    def measure(trail, robot, t):
        range_to(range(6))(trail, robot, t)
        if robot < 5:
            trail.add_position(
                t, UTM + find_pose(robot, t).translation + [9_000 * (robot == 3), 0, 0]
            )

    fused = fuse(record(6, measure, sensor=dataclasses.replace(RADIO, position_metres=0.5)))
    assert (fused.value.anchored, fused.spoofed) == (True, (3,))
    for robot, pose in fused.value.poses.items():
        np.testing.assert_allclose(pose.translation, UTM + find_pose(robot, 20).translation, 0, 0.1)
    assert len(fused.value.poses) == 6


def test_the_positions_of_f_robots_anchor_nothing():
    def measure(trail, robot, t):
        range_to(range(7))(trail, robot, t)
        if robot < 2:
            trail.add_position(t, UTM + find_pose(robot, t).translation)

    fused = fuse(record(7, measure, sensor=dataclasses.replace(RADIO, position_metres=0.1)), 2)
    assert not fused.value.anchored
    assert_true_poses(fused, range(7))


def test_a_range_counts_only_if_the_other_end_names_its_author():
    trails = record(5, range_to(lambda robot: range(robot)))
    assert fuse(trails).reasons == dict.fromkeys(range(5), "no link")
    for robot, trail in enumerate(trails):
        for peer in range(robot + 1, 5):
            trail.add_peer(peer)
    assert_true_poses(fuse(trails), range(5))


def test_ranges_that_differ_between_both_ends_blame_nobody():
    fused = fuse(
        record(
            6, lambda trail, robot, t: range_to(range(6), offset=2 * (robot == 5))(trail, robot, t)
        )
    )
    assert_true_poses(fused, range(5))
    assert (fused.reasons, fused.pruned, fused.value.suspects) == ({5: "no link"}, (), ())


@pytest.mark.slow
def test_the_sightings_of_f_robots_place_no_blind_robot():
    def measure(trail, robot, t, witnesses):
        if robot < 5:
            range_to(range(5))(trail, robot, t)
        if robot < witnesses:
            sight(trail, robot, t, 5)

    assert fuse(record(6, lambda *args: measure(*args, 1)), 1).reasons == {5: "too few links"}
    assert_true_poses(fuse(record(6, lambda *args: measure(*args, 2)), 1), range(6))


def test_agents_without_a_trail_leave_the_others_their_numbers():
    trails = record(7, range_to(range(7)))
    fused = fuse([None, trails[1], trails[2], None, *trails[4:]], 1)
    assert list(fused.value.poses) == [1, 2, 4, 5, 6]
    assert_true_poses(fused, [1, 2, 4, 5, 6])


@pytest.mark.parametrize("lie", ["shift", "scatter", "shrink", "mirror", "invented"])
def test_colluders_misplace_no_honest_robot(lie):
    flight, liars = draw_flight(12, 3), [2, 7]
    fused = fuse(falsify(flight, liars, lie, 3).to_trails(), 2)
    score = score_map(fused.value, flight.truth[:, -1], set(range(12)) - set(liars))
    assert len(score.placed) >= 9
    assert score.worst < 0.5
    assert set(fused.value.suspects) <= set(liars)
    assert all(set(link) & set(liars) for link in fused.pruned)


@pytest.mark.parametrize(
    ("motion", "reason"),
    [
        ("parked", "too little motion"),
        ("take-off", "too little motion"),
        ("formation", "too little motion"),
        ("lines", "two places fit"),
    ],
)
def test_motion_that_fixes_no_pose_gets_none(motion, reason):
    fused = fuse(draw_flight(7, 1, motion=motion).to_trails())
    assert fused.reasons == dict.fromkeys(range(7), reason)


def test_heights_tell_level_flight_from_its_mirror_image():
    blind = fuse(draw_flight(7, 1, motion="level").to_trails())
    assert blind.ambiguous
    assert len(blind.reasons) >= 4
    flight = draw_flight(7, 1, motion="level", heights=True)
    score = score_map(fuse(flight.to_trails()).value, flight.truth[:, -1], range(7))
    assert len(score.placed) == 7
    assert score.worst < 0.3


def test_only_the_larger_of_two_groups_is_mapped():
    fused = fuse(draw_flight(10, 1, motion="two-groups").to_trails(), 1)
    assert len(fused.value.poses) >= 5
    assert [robot for robot, reason in fused.reasons.items() if reason == "apart"] == [6, 7, 8, 9]


def test_a_parked_robot_among_moving_ones_gets_a_position_but_no_heading():
    def measure(trail, robot, t):
        range_to(range(5))(trail, robot, t)
        trail.add_range(t, 5, math.dist(find_pose(robot, t).translation, LANDMARKS["gate"]))

    parked, jitter = Trail(RADIO), np.random.default_rng(0).normal(0, 0.01, (21, 3))
    for t in range(21):
        parked.add_odometry(t, [*jitter[t], 0])
    for peer in range(5):
        parked.add_peer(peer)
    fused = fuse([*record(5, measure), parked])
    assert fused.reasons == {5: "too little motion"}
    gate = find_pose(0, 20).inv().apply(LANDMARKS["gate"])
    np.testing.assert_allclose(fused.value.seen_from(0).positions[5], gate, atol=0.1)


@pytest.mark.slow
def test_a_robot_whose_heading_slipped_seconds_ago_gets_no_pose():
    pivot = RigidTransform.from_translation(find_odometry(3, 25).translation)
    slip = pivot * RigidTransform.from_rotation(Rotation.from_euler("z", 0.4)) * pivot.inv()
    trails = [Trail(RADIO, drift=Drift(0.01, 0.3)) for _ in range(6)]
    for t in range(30):
        for robot, trail in enumerate(trails):
            odometry = find_odometry(robot, t)
            trail.add_odometry(t, slip * odometry if robot == 3 and t > 25 else odometry)
            range_to(range(6))(trail, robot, t)
    fused = fuse(trails)
    assert fused.reasons == {3: "contradicted"}
    assert fused.value.times == dict.fromkeys([0, 1, 2, 4, 5], 29)
    assert_true_poses(fused, [0, 1, 2, 4, 5], metres=0.1, t=29)


def test_the_covariances_match_the_errors():
    ratios = []
    for seed in range(8):
        flight = draw_flight(7, seed)
        value = fuse(flight.to_trails()).value
        for robot, error in score_map(value, flight.truth[:, -1], range(7)).residuals.items():
            ratios += [*abs(error) / np.sqrt(np.diag(value.covariances[robot]))]
    assert np.mean(np.less(ratios, 3)) > 0.95
    assert 0.4 < np.median(ratios) < 1


def test_tracing_shows_the_hypotheses_gather_and_changes_no_bit():
    trails = draw_flight(7, 0).to_trails()
    traced = fuse(trails, trace=True)
    assert traced.verdict == fuse(trails).verdict
    stages = dict(traced.hypotheses)
    assert stages["scattered"].std(axis=0).min() > 1
    assert stages["collapsed"].std(axis=0).max() < 0.3


def test_the_bits_of_a_value_stay_as_they_are():
    """Nodes vote on this digest, so a change of it needs a row in CHANGELOG.md."""
    assert fuse(record_sample()).verdict.digest.hex().startswith("5ef666eca803b70c")


def test_the_order_of_the_reports_changes_no_bit():
    trails = draw_flight(7, 0, bias=0.5).to_trails()
    reports = {author: encode_evidence(trails[author], author) for author in range(6, -1, -1)}
    assert collapse(reports, 7, 2, open_core("model")).verdict == fuse(trails).verdict


@pytest.mark.slow
def test_the_golden_models_give_the_bits_of_the_tuned_ones():
    trails = record(3, range_to([*range(3), "gate"]), seconds=10)
    assert fuse(trails, device=open_golden_poses("ecpix5-trail")) == fuse(trails)
