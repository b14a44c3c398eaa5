"""The recorder bridges jumps, marks gaps, drops false stamps, and leaves true motion alone."""

import math

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from extras.robots.tests.poses.trails.frontend.test_trail import PAD, UNIX, find_pose, fly, record
from extras.robots.tests.poses.trails.messages.test_formats import read
from tmesh import Trail


def shift(x, y, z, heading):
    return RigidTransform.from_components([x, y, z], Rotation.from_euler("z", heading))


def follow(path, times):
    return record([("add_odometry", t, path(t)) for t in times]).to_report()


def test_all_reports_agree_on_the_start_and_the_odometer():
    trail = Trail()
    for t in np.arange(0.5, 70, 0.5):
        trail.add_odometry(UNIX + t, (2 * min(t, 40), 0, 0, -0.1 * t))
        if t >= 1:
            report = read(trail)
            seconds = report.times / 1000 - UNIX
            assert report.started == report.resumed == 1000 * (UNIX + 1)
            ways, turns = np.c_[report.odometer,] + np.cumsum([report.ways, report.turns], axis=1)
            assert ways == pytest.approx(2000 * (np.minimum(seconds, 40) - 1))
            assert turns == pytest.approx(100 * (seconds - 1))


@pytest.mark.parametrize(("hertz", "metres"), [(1, 1.2), (10, 0.03), (50, 0.01)])
@pytest.mark.parametrize("end", [15, 20])
def test_jumps_are_bridged_and_the_raw_pose_can_be_restored(hertz, metres, end):
    trail, plain = Trail(antenna=[0.3, 0, 0]), Trail(antenna=[0.3, 0, 0])
    frames = shift(0, 0, 0, 0), shift(30, -9, 2, 2), shift(-20, 5, 0, -1)
    for t in (n / hertz for n in range(end * hertz + 1)):
        trail.add_odometry(t, frames[(t >= 8) + (t >= 15)] * find_pose(t))
        plain.add_odometry(t, find_pose(t))
    trail.add_sighting(end, "pad", find_pose(end).inv().apply(PAD))
    report, true, raw = read(trail), plain.to_report(), frames[2] * find_pose(end)
    assert (report.started, report.resumed, trail.reset_time) == (0, 0, 15)
    assert report.points == pytest.approx(true.points, abs=1000 * metres)
    assert report.antennas == pytest.approx(true.antennas, abs=30 * metres + 1)
    seen = report.points[-1] + report.sightings[0, 3:]
    assert seen / 1000 == pytest.approx(PAD, abs=metres)
    assert report.points[-1] + report.jump[:3] == pytest.approx(1000 * raw.translation, abs=1)
    assert Rotation.from_quat(report.orientation, scalar_first=True).approx_equal(
        raw.rotation, 1e-4
    )
    assert report.jump[3] * math.tau / 2**16 == pytest.approx(1, abs=metres / 10)
    assert np.flatnonzero(report.ways > true.ways + 5).tolist() == [8, 15]
    error = np.linalg.norm(report.points[8] - true.points[8]) / 1000
    assert error < 3 * report.drift.metres * math.sqrt(report.ways[8] / 1000) < 1.5


@pytest.mark.parametrize("strides", [[0.3], [1.8, 0.4], [1, 1, 1], [5, -5]], ids=str)
def test_small_and_spread_jumps_are_bridged(strides):
    times, sideways, trail = np.arange(151) / 10, np.zeros(151), Trail()
    sideways[109 : 109 + len(strides)] = strides
    for t, y in zip(times, sideways.cumsum(), strict=True):
        trail.add_odometry(t, (t, y, 0, 0))
        report = trail.to_report()
    assert report.points.tolist() == [[1000 * t, 0, 0] for t in range(16)]
    assert report.jump == (0, round(1000 * sum(strides)), 0, 0)


def test_a_heading_that_jumps_alone_is_in_doubt():
    report = follow(lambda t: (t, 0, 0, 1.5 * (t > 6.5)), np.arange(100) / 10)
    degrees = report.drift.degrees * math.sqrt(report.turns[7] / 1000)
    assert math.radians(degrees) == pytest.approx(1.5, rel=0.01)


def test_a_short_reset_to_zero_is_bridged_even_at_one_hertz():
    report = follow(lambda t: (0.3 * (t % 10), 0, 0, 0), range(15))
    assert report.points[:, 0].tolist() == list(range(0, 4500, 300))


PATHS = {
    "fast": lambda t: (40 * t, 0, 0, 0),
    "wide circle": lambda t: (50 * math.cos(t / 2), 50 * math.sin(t / 2), 0, t / 2),
    "circle at 2 g": lambda t: (5 * math.cos(2 * t), 5 * math.sin(2 * t), 0, 2 * t),
    "figure of eight": lambda t: (10 * math.sin(0.7 * t), 5 * math.sin(1.4 * t), 3, math.sin(t)),
    "to and fro": lambda t: (8 * math.sin(1.25 * t), 0, 3, 0),
    "sprint": lambda t: (2 * max(t - 5, 0) ** 2, 0, 0, 0),
    "spin": lambda t: (0, 0, 0, 6 * t),
    "repeated poses": lambda t: (math.floor(5 * t) / 5, 0, 0, 0),
    "jitter": lambda t: (t, *np.random.default_rng(round(100 * t)).normal(0, 0.03, 3)),
}


@pytest.mark.parametrize("hertz", [1, 5, 20])
@pytest.mark.parametrize("path", PATHS)
def test_fast_or_rough_motion_is_never_a_jump(path, hertz):
    trail = Trail()
    for n in range(15 * hertz):
        trail.add_odometry(n / hertz, PATHS[path](n / hertz))
        report = trail.to_report()
        assert (report.resumed, report.jump) == (0, (0, 0, 0, 0)), n


@pytest.mark.parametrize("hertz", [1, 10])
@pytest.mark.parametrize("corner", [8, 8.25, 8.55])
def test_a_sudden_change_of_velocity_is_no_jump_once_it_lasts(hertz, corner):
    report = follow(lambda t: (10 * abs(t - corner), 1, 0, 0), np.arange(12 * hertz) / hertz)
    assert (report.resumed, report.jump) == (0, (0, 0, 0, 0))


def test_a_gap_is_no_jump_and_gets_no_keyframes():
    times = [t for t in np.arange(0, 200) / 10 if not 4 < t < 15]
    report = fly([(3 * min(t, 9), 5 * max(t - 9, 0), 0) for t in times], times).to_report()
    assert report.times.tolist() == [*range(0, 4001, 1000), *range(15_000, 19_001, 1000), 19_900]
    assert (report.started, report.resumed) == (0, 15_000)


@pytest.mark.parametrize(("back", "resumed"), [(10.3, 0), (11.5, 12_000), (14.5, 15_000)])
def test_a_gap_that_could_hide_a_jump_is_remembered(back, resumed):
    report = follow(lambda t: (t, 0, 0, 0), [n / 10 for n in range(600) if not 10 < n / 10 < back])
    assert (report.started, report.resumed) == (0, resumed)


@pytest.mark.parametrize("hidden", [0, 1, 4])
def test_the_variance_of_a_gap_covers_a_hidden_jump(hidden):
    report = follow(lambda t: (t, hidden * (t > 10), 0, 0), [*range(10), 13])
    sigma = report.drift.metres * math.sqrt(report.ways[-1] / 1000)
    assert hidden / 2 < sigma < hidden + 0.1


@pytest.mark.parametrize("back", [11.5, 13.5])
@pytest.mark.parametrize("restart", [0, 200])
def test_an_evident_jump_across_a_gap_starts_a_new_trail(back, restart):
    times = [n / 10 for n in range(200) if not 10 < n / 10 < back]
    report = follow(lambda t: (t / 5 if t < back else restart + back - t, 0, 0, 0), times)
    assert report.started == report.resumed == report.times[0] == 1000 * math.ceil(back)
    assert not any(report.odometer + report.jump)


@pytest.mark.parametrize("errors", [[3600], [20], [-UNIX], [50, 9000], np.arange(99, 100, 0.1)])
@pytest.mark.parametrize("when", [1, 80])
def test_a_few_false_stamps_leave_no_trace(errors, when):
    calls = []
    for t in np.arange(0, 50, 0.5):
        calls += [("add_odometry", UNIX + t, (t, 0, 0, 0)), ("add_range", UNIX + t, 1, t)]
    false = [("add_odometry", UNIX + when / 4 + error, (when / 4, 0, 0, 0)) for error in errors]
    report, true = read(record(calls[:when] + false + calls[when:], 7)), read(record(calls))
    for name in ("times", "points", "ranges", "resumed"):
        assert np.array_equal(getattr(report, name), getattr(true, name))


@pytest.mark.parametrize("speed", [0.01, 0.05, 0.15])
def test_a_slow_robot_keeps_keyframes_all_along_its_path(speed):
    report = follow(lambda t: (0.3 * min(t, 30) + speed * max(t - 30, 0), 0, 0, 0), range(200))
    assert np.diff(report.points[:, 0]).max() <= 800  # two steps of the fastest slow robot
    assert report.times[-8:].tolist() == list(range(192_000, 200_000, 1000))


@pytest.mark.parametrize(("shift", "resumed"), [(0, 0), (1, 6000)])
def test_a_short_dropout_is_a_gap_only_if_the_last_velocity_misses_its_end(shift, resumed):
    trail = Trail(flat=True)
    for tenth in [*range(51), *range(58, 90)]:
        trail.add_odometry(tenth / 10, (tenth / 10, shift * (tenth > 50), 0))
    assert trail.to_report().resumed == resumed
