"""Each range counts once and at its own time, whatever the rates, the clocks and the steps."""

import itertools
import math

import numpy as np
import pytest

from extras.robots.tests.poses.trails.frontend.test_trail import UNIX, fly
from tmesh import Sensor, Trail, fuse
from tmesh_robots.poses.trails.graph import measurements, ranges
from tmesh_robots.poses.trails.graph.window import Window
from tmesh_robots.poses.trails.recipe import RECIPE

RADIO = Sensor(0.1, range_share=0)


def find_place(robot, t, size=3):
    angle = (0.25 + 0.07 * robot) * t
    x, y = 3 * (robot % 2) + math.sin(angle), 3 * (robot // 2) + math.sin(0.7 * angle + robot)
    return size * x, size * y


def record_swarm(stamps, size=3, clock_error=0):
    """Record exact data. Each robot ranges at its `stamps`, and the odd ones' clocks are ahead."""
    trails = [Trail(RADIO, flat=True) for _ in stamps]
    for robot, trail in enumerate(trails):
        ahead = robot % 2 * clock_error
        for t in range(30):
            trail.add_odometry(t, (*find_place(robot, t - ahead, size), 0))
        for t, peer in itertools.product(stamps[robot], {*range(len(stamps))} - {robot}):
            metres = math.dist(find_place(robot, t, size), find_place(peer, t, size))
            trail.add_range(t + ahead, peer, metres)
    return trails


def to_window(trails):
    return Window({robot: trail.to_report() for robot, trail in enumerate(trails)}, 0)


def merge(window):
    return ranges.merge_ranges(window, ranges.list_ranges(window), RECIPE)


@pytest.mark.parametrize("stamp", [0.8, 1, 1.3])
def test_measurements_with_one_stamp_give_their_median(stamp):
    trail = fly([(0, 0, 0)] * 3, range(3))
    for metres in range(37):
        trail.add_range(stamp, 1, metres)
        trail.add_sighting(stamp, 1, (metres, -metres, 1))
        trail.add_height(stamp, metres)
    report = trail.to_report()
    assert report.ranges[0, 1] == report.heights[0, 1] == 18_000
    assert report.sightings[0, 3:].tolist() == [18_000, -18_000, 1000]


@pytest.mark.parametrize("echo", range(5))
def test_an_echo_does_not_move_a_range_that_changes_fast(echo):
    trail = fly([(0, 0, 0)] * 3, range(3))
    for n, t in enumerate([0.8, 0.83, 0.9, 0.95, 1.2]):
        trail.add_range(t, 1, 10 * t + 7 * (n == echo))
    assert trail.to_report().ranges[0, 1] == 9500


@pytest.mark.parametrize("share", [0.02, 0.2, 1])
def test_a_keyframe_s_range_has_one_time_in_all_reports(share):
    trail, rng, seen, stamps = Trail(), np.random.default_rng(0), {}, set()
    trail.add_peer(1)
    for ms in range(1000 * UNIX + 7, 1000 * UNIX + 12_000, 30):
        trail.add_odometry(ms / 1000, (0, 0, 0, 0))
        if rng.random() < share:
            trail.add_range(ms / 1000, 1, 5)
            stamps.add(ms)
        report = trail.to_report()
        for time, delay in np.c_[report.times, report.delays[0]][report.ranges[0] >= 0].tolist():
            assert seen.setdefault(time, delay) == delay
            assert time + delay in stamps
    assert len(seen) > 5


@pytest.mark.parametrize("size", [3, 30])
def test_all_sparse_ranges_count_at_the_points_of_their_times(size):
    stamps = np.arange(0.2, 29, 2.3)
    merged = merge(to_window(record_swarm([stamps[::2], stamps[1::2]], size)))
    assert merged.times == pytest.approx(1000 * stamps)
    for robot in (0, 1):
        points = merged.points[:2, robot].T + find_place(robot, 29, size)
        true = np.array([find_place(robot, t, size) for t in stamps])
        assert points == pytest.approx(true, abs=size / 400)  # a chord errs by size / 80


def test_sparse_ranges_give_poses_although_a_peer_has_left_the_swarm():
    trails = record_swarm([np.arange(0.2, 29, 3)] * 5)[:4]
    trails[0].add_peer(9)
    seen = fuse(trails, faults=0).value.in_odometry_of(0)
    for robot in range(4):
        assert seen.poses[robot].translation[:2] == pytest.approx(find_place(robot, 29), abs=0.1)


@pytest.mark.parametrize(("clock_error", "lag"), [(0.1, 0), (-0.1, 0), (0, 0.4)])
@pytest.mark.parametrize("first", [0, 15, 28])
def test_both_ends_of_a_fast_edge_agree_despite_their_clocks(clock_error, lag, first):
    window = to_window(record_swarm([range(29), np.arange(29) + lag], 40, clock_error))
    window.firsts[:2] = first
    expected = np.arange(first, 29) + (clock_error + lag) / 2
    assert merge(window).times == pytest.approx(1000 * expected)


@pytest.mark.parametrize("step", [0.01, 0.1, 1])
def test_a_short_step_and_wild_motion_gain_a_liar_nothing(step):
    liar = Trail(RADIO, flat=True, step=step)
    for n in range(30):
        t = 28 - step * n
        liar.add_odometry(t, (100 * t, 0, 0))
        liar.add_range(t, 0, 30 + 300 * (n % 2))
        liar.add_sighting(t, 0, (5, 0))
    window = to_window([record_swarm([range(30)] * 2)[0], liar])
    assert not len(merge(window).times)
    assert 1 <= len(measurements.read_sightings(window)[0].times) <= 30 * step + 1


def test_sightings_and_fixes_count_from_the_first_chosen_keyframe():
    trails = [fly([(t, 0, 0) for t in range(5)], range(5)) for _ in range(2)]
    for t in range(5):
        trails[0].add_sighting(t, 1, (1, 0, 0))
        trails[0].add_height(t, 10 + t)
        trails[1].add_position(t, (t, 7, 0))
    window = to_window(trails)
    window.firsts[:2] = 3, 4
    (heights, _, north, _), _, level = measurements.read_fixes(window, np.array([0, 5000, 0]))
    assert measurements.read_sightings(window)[0].times.tolist() == [3000, 4000]
    assert (heights.points[2, 0] + level / 1000).tolist() == [13, 14]
    assert (north.times.tolist(), north.points[:, 0, 0].tolist()) == ([4000], [4, 2, 0])


@pytest.mark.parametrize(("squads", "size"), [(2, 18), (2, 30), (3, 18)])
def test_distant_squads_keep_edges_that_both_ends_name(squads, size):
    places = [(30 * (n // size) + n % size // 4, n % 4) for n in range(squads * size)]
    targets = []
    for robot, place in enumerate(places):
        trail = fly([(0, 0, 0)], [0])
        for peer in {*range(len(places))} - {robot}:
            trail.add_range(0, peer, math.dist(place, places[peer]))
        targets.append(trail.to_report().targets)
    edges = [
        (i // size, j // size) for i, own in enumerate(targets) for j in own if i in targets[j]
    ]
    assert np.bincount([a for a, b in edges if a != b], minlength=squads).min() >= 6
