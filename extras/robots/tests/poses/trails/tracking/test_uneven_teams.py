"""Teams keep right poses if a log ends early, a rover omits `flat`, or a trail starts again."""

import dataclasses
import math

import numpy as np
import pytest

import tmesh
from extras.robots.tests.poses.trails.graph.test_evidence import RADIO, RTK, Team
from extras.robots.tests.poses.trails.tracking.test_continuity import LoggedWorld, rebuild
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint

pytestmark = pytest.mark.slow


def check_poses(team, fused, robots):
    """Compare the `robots`' horizontal distances at the times of their poses with the truth."""
    value = fused.value
    assert set(value.poses) == set(robots)
    true = {
        i: team.homes + team.sizes * np.sin(team.rates * value.times[i] + team.phases)
        for i in robots
    }
    for i in robots:
        for j in robots:
            own = math.dist(value.positions[i][:2], value.positions[j][:2])
            error = abs(own - math.dist(true[i][i, :2], true[j][j, :2]))
            assert error < 0.3
            if value.protection.keys() >= {i, j}:
                assert error <= value.protection[i].horizontal + value.protection[j].horizontal


# A robot whose log ends early


@pytest.mark.parametrize("tracks", [False, True])
@pytest.mark.parametrize(("robots", "running", "faults"), [(3, 2, 0), (5, 4, 1), (7, 3, 1)])
def test_an_ended_robot_keeps_its_pose_while_the_trails_overlap(robots, running, faults, tracks):
    team = Team(robots, robots)
    fused = tmesh.fuse(team.record(31), faults)
    team.active = range(running)
    for seconds, posed in (16, robots), (4, robots), (20, running):
        fused = tmesh.fuse(team.record(seconds), faults, previous=fused if tracks else None)
        check_poses(team, fused, range(posed))
        assert fused.value.tracked == tracks
        assert fused.value.times[posed - 1] == (30 if posed > running else team.time)


def test_gps_places_a_robot_that_ended_long_ago():
    team = Team(4, 4)
    team.trails = [tmesh.Trail(RTK, flat=True) for _ in range(4)]
    team.measure = lambda trail, robot, place: trail.add_position(team.time, place)
    team.record(31)
    last, team.active = team.places[3], range(3)
    value = tmesh.fuse(team.record(100), 0).value
    assert value.positions[3] == pytest.approx(last, abs=0.5)


def test_ended_robots_start_no_track_that_the_running_ones_cannot_join():
    team = Team(7, 7)
    team.record(31)
    team.active, team.time = range(3), 99
    team.trails[:3] = [tmesh.Trail(RADIO, flat=True) for _ in range(3)]
    early = tmesh.fuse(team.record(2), 1)
    assert set(early.value.poses) == {3, 4, 5, 6}
    check_poses(team, tmesh.fuse(team.record(29), 1, previous=early), range(3))


def test_a_useless_old_report_changes_no_pose():
    team, old = Team(5, 5), Team(5, 5, seed=1).record(31)[4]
    team.active, team.time = range(4), 20
    trails = team.record(31)[:4]
    with_it, without = (tmesh.fuse([*trails, last], 1) for last in (old, None))
    assert with_it.value.protection == without.value.protection
    assert np.array_equal(*([*own.value.positions.values()] for own in (with_it, without)))


# Rovers that do not state `flat`


def make_rovers(robots, stating, height=0.0, origin=0.0):
    """The last robot keeps its `height`, and its odometry's z counts from `origin`."""
    team = Team(robots, robots, spacing=8)
    team.trails[stating:] = [tmesh.Trail(RADIO) for _ in range(stating, robots)]
    team.homes[-1, 2] = height
    team.odometry = lambda robot, place: (*place - [5, 5, origin * (robot == robots - 1)], 0)
    return team


@pytest.mark.parametrize(("robots", "stating"), [(3, 2), (5, 3), (9, 5)])
def test_level_robots_join_a_flat_majority_on_the_ground(robots, stating):
    team = make_rovers(robots, stating, origin=-0.2)
    for fused in team.follow(ticks=7):
        check_poses(team, fused, range(robots))
        assert team.measure_error(fused, range(robots)) < 0.3
        assert set(fused.value.protection) == set(range(stating))
        moved = fused.value.corrections[robots - 1].apply(team.places[-1] - [5, 5, -0.2])
        assert moved == pytest.approx(fused.value.positions[robots - 1], abs=0.01)
    assert fused.value.tracked


def test_a_level_robot_gets_its_pose_although_its_log_has_ended():
    team = make_rovers(5, 3)
    team.record(31)
    team.active = range(4)
    check_poses(team, tmesh.fuse(team.record(17), 1), range(5))


def test_a_level_robot_joins_a_flat_track():
    team = make_rovers(5, 4)
    team.active = range(4)
    fused = tmesh.fuse([*team.record(31)[:4], None], 1)
    team.active = range(5)
    *_, last = team.follow(1, 6, fused)
    check_poses(team, last, range(5))
    assert last.value.track == fused.value.track


def test_a_drone_takes_no_pose_from_a_level_robot():
    team = make_rovers(7, 4, height=4)
    team.sizes[-1, 2] = 1.2
    for fused in team.follow(1):
        assert team.measure_error(fused, range(7)) < 0.5


@pytest.mark.parametrize(("height", "origin"), [(1, 0), (3, 0), (3, 3), (6, 6)])
def test_a_drone_in_level_flight_is_not_put_on_the_ground(height, origin):
    team = make_rovers(5, 4, height, origin)
    for fused in team.follow(1, 7):
        positions = fused.value.positions
        assert 4 not in positions or abs(positions[4][2] - positions[0][2]) > height / 2


def test_a_drone_that_passes_for_a_rover_lies_within_its_covariance():
    team = make_rovers(5, 4, 0.7, 0.7)
    for fused in team.follow(1):
        value = fused.value
        error = value.positions[4][2] - value.positions[0][2] - 0.7
        assert error**2 < 4 * value.relative_covariance(0, 4)[2, 2]
        assert 4 not in value.protection


def test_a_presumed_rover_that_takes_off_is_tracked_in_space():
    team = make_rovers(5, 4)
    fused = tmesh.fuse(team.record(31), 1)
    assert 4 in fused.value.poses
    for _ in range(30):
        team.homes[4, 2] += 0.2
        fused = tmesh.fuse(team.record(1), 1, previous=fused)
    assert team.measure_error(fused, range(5)) < 0.5
    assert 4 in fused.value.protection


def test_half_of_the_robots_put_no_other_on_the_ground():
    assert tmesh.fuse(make_rovers(6, 3).record(31), 1).reasons.keys() == {3, 4, 5}


@pytest.mark.parametrize("tail", [b"\0", b"\1", b"\1\7", b"\2\4\3", b"\1\4\0"])
def test_a_checkpoint_with_malformed_presumed_agents_is_refused(tail):
    checkpoint = decode_checkpoint(tmesh.fuse(make_rovers(5, 3).record(31), 1).checkpoint)
    assert checkpoint.presumed == {3, 4}
    with pytest.raises(InvalidInput):
        decode_checkpoint(dataclasses.replace(checkpoint, presumed=frozenset()).encode() + tail)


# A new trail for each update


@pytest.mark.parametrize("offset", [0, 0.25])
@pytest.mark.parametrize("renewing", [1, 5])
def test_new_trails_with_any_origin_and_heading_keep_all_poses_in_each_tick(renewing, offset):
    world = LoggedWorld(1, motion="wander", flat=True, sensors=("ranges",), rate=4, steps=45)
    fused, kept, tracks = None, None, set()
    for _, logs, truth in world.replay(np.arange(32, 44) + offset):
        now = logs[0][-1][1]
        trails = [
            rebuild(world, log, now, 30, 0)
            if fused and robot < renewing
            else rebuild(world, log, now, now)
            for robot, log in enumerate(logs)
        ]
        fused = tmesh.fuse(trails, 1, previous=fused)
        kept = tmesh.fuse([rebuild(world, log, now, now) for log in logs], 1, previous=kept)
        errors, sigmas = world.measure_errors(fused, truth)
        assert len(errors) == world.robots
        assert (abs(errors) <= 4 * sigmas).all()
        assert errors == pytest.approx(world.measure_errors(kept, truth)[0], abs=0.05)
        assert (world.measure_margins(fused, truth) <= 1).all()
        tracks.add(fused.value.track)
    assert len(tracks) == 1
