"""The recorder reports the true motion and measurements, whatever their rate and order."""

import dataclasses
import functools
import gc
import math
import sys

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh import Drift, InvalidInput, Sensor, Trail, fuse
from tmesh.fusion import encode_evidence
from tmesh_robots.poses.trails import kind
from tmesh_robots.poses.trails.frontend.trail import HISTORY
from tmesh_robots.poses.trails.messages.report import NO_RANGE
from tmesh_robots.poses.trails.messages.report_bytes import encode_trail
from tmesh_robots.poses.trails.sample import record_sample

UNIX = 1_800_000_000
PAD = np.array([6.0, -3.0, 0.5])


def find_place(t):
    return np.array([4 * math.sin(t / 4), 0.8 * t, 2 + math.cos(t / 3)])


@functools.cache
def find_pose(t):
    angles = [0.5 * t, 0.3 * math.sin(t), 0.2 * math.cos(t / 2)]
    return RigidTransform.from_components(find_place(t), Rotation.from_euler("ZYX", angles))


def list_calls(seconds, hertz, phase=0.0, stop=math.inf):
    """List a log with all sorts of measurement. The robot rests from `stop` on."""
    rng, calls = np.random.default_rng(0), []
    for t in np.arange(phase, seconds, 1 / hertz).tolist():
        calls += [
            ("add_odometry", UNIX + t, (*find_place(min(t, stop)).tolist(), min(t, stop) / 3)),
            ("add_range", UNIX + t + 0.011, 3, rng.uniform(5, 6)),
            ("add_sighting", UNIX + t + 0.007, "pad", rng.uniform(-5, 5, 3)),
            ("add_height", UNIX + t + 0.003, rng.uniform(1, 2)),
            ("add_position", UNIX + t + 0.013, rng.uniform(-5, 5, 3)),
        ]
    return calls


def record(calls, report_every=0, **options):
    trail = Trail(**options)
    for number, (method, *arguments) in enumerate(calls, 1):
        getattr(trail, method)(*arguments)
        if report_every and number % report_every == 0 and trail.has_odometry:
            trail.to_report()
    return trail


def fly(places, times, **options):
    calls = [("add_odometry", t, (*place, 0)) for t, place in zip(times, places, strict=True)]
    return record(calls, **options)


def test_a_report_has_thirty_instants_on_the_grid_and_the_newest_pose():
    trail = Trail(antenna=[0.3, 0, 0.2], step=0.5)
    for t in np.arange(0.013, 20.2, 0.05):
        trail.add_odometry(UNIX + t, find_pose(t))
    report, times = trail.to_report(), [*np.arange(5.5, 20.1, 0.5), 20.163]
    poses = RigidTransform.concatenate([find_pose(t) for t in times])
    assert (report.times - 1000 * UNIX).tolist() == [round(1000 * t) for t in times]
    assert report.points == pytest.approx(1000 * poses.translation, abs=1)
    assert report.antennas == pytest.approx(poses.rotation.apply([300, 0, 200]), abs=1)
    chords = np.linalg.norm(np.diff(poses.translation, axis=0), axis=1)
    assert report.ways == pytest.approx([0, *1000 * chords], abs=2)
    assert report.turns.sum() == pytest.approx(500 * (times[-1] - times[0]), rel=0.05)
    newest = Rotation.from_quat(report.orientation, scalar_first=True)
    assert (newest * poses.rotation[-1].inv()).magnitude() < 1e-4


def test_all_forms_of_a_pose_agree():
    for turn in Rotation.random(20, rng=0):
        forms = (
            RigidTransform.from_components([1, 2, 3], turn),
            np.r_[1, 2, 3, turn.as_quat()[[3, 0, 1, 2]]],
        )
        first, second = (record([("add_odometry", 0, form)]).to_report() for form in forms)
        assert first.orientation == second.orientation
        assert first.points.tolist() == second.points.tolist() == [[1000, 2000, 3000]]


ORDERS = {
    "as they come": lambda calls: calls,
    "backwards": lambda calls: calls[::-1],
    "odometry first": lambda calls: sorted(calls, key=lambda call: call[0] != "add_odometry"),
    "odometry last": lambda calls: sorted(calls, key=lambda call: call[0] == "add_odometry"),
    "shuffled": lambda calls: [calls[i] for i in np.random.default_rng(1).permutation(len(calls))],
}


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize(
    ("seconds", "hertz", "stop"),
    [(4, 70, math.inf), (60, 2, 35), pytest.param(2500, 0.9, 2200, marks=pytest.mark.slow)],
)
def test_order_and_earlier_reports_change_no_byte(order, seconds, hertz, stop):
    calls = list_calls(seconds, hertz, 0.21, stop)
    mixed = record(ORDERS[order](calls), report_every=len(calls) // 40).to_report()
    plain = record(calls).to_report()
    if seconds > HISTORY and order in ("backwards", "shuffled"):  # the oldest poses come too late
        history = {name: getattr(plain, name) for name in ("started", "resumed", "odometer")}
        mixed = dataclasses.replace(mixed, **history)
    assert encode_evidence(mixed, 0) == encode_evidence(plain, 0)


@pytest.mark.parametrize("seed", range(10))
def test_a_report_after_each_late_measurement_changes_no_byte(seed):
    rng = np.random.default_rng(seed)
    hertz = [1, 1, 2, 25, 45][seed % 5]
    calls = list_calls(min(12, 120 / hertz), hertz, rng.uniform())
    calls = [call for call in calls if rng.uniform() < 0.75]
    jump = UNIX + rng.uniform(0, 3)
    calls = [
        (m, t, np.add(x[0], 40)) if m == "add_odometry" and t > jump else (m, t, *x)
        for m, t, *x in calls
    ]
    late = sorted(calls, key=lambda call: call[1] + rng.exponential(3 / hertz))
    assert encode_evidence(record(late, 1), 0) == encode_evidence(record(calls), 0)


@pytest.mark.parametrize(
    "offsets",
    [[0], [0.3], [0.5], [-0.4], [0.1, 0.2, 0.3, 0.4], [-0.45, -0.35], np.arange(0.003, 1, 0.02)],
    ids=lambda offsets: f"{len(offsets)} from {offsets[0]}",  # mutmut cannot select a line break
)
def test_a_growing_range_has_no_bias_wherever_its_samples_lie(offsets):
    trail = fly([(t, 0, 0) for t in range(5, 25)], range(5, 25))
    for t in np.add.outer(range(30), offsets).flat:
        trail.add_range(t, 1, 10 + 2 * t)
    report = trail.to_report()
    times = report.times + report.delays[0]
    assert report.ranges[0] == pytest.approx(10_000 + 2 * times, abs=1)
    assert set(times % 1000) <= {round(1000 * offset) % 1000 for offset in offsets}


def test_a_range_is_a_median_and_keeps_its_time():
    trail = fly([(t, 0, 0) for t in range(12)], range(12))
    for t, metres in [(0.95, 7.0), (1, 30), (1.05, 7.1), (4.4, 9), (8.05, 5)]:
        trail.add_range(t, "mast", metres)
    (ranges,) = trail.to_report().ranges.tolist()
    assert {i: mm for i, mm in enumerate(ranges) if mm != NO_RANGE} == {1: 7100, 4: 9000, 8: 5000}
    assert trail.to_report().delays[0, [1, 4, 8]].tolist() == [0, 400, 50]


@pytest.mark.parametrize("offsets", [[0.4], [0.25, 0.3, 0.35, 0.4, 0.45]])
def test_sightings_heights_and_positions_are_carried_to_their_instant(offsets):
    trail, times = Trail(), np.arange(10.0)
    shared = RigidTransform.from_components([5e5, 5e6, 40], Rotation.from_euler("z", 2))
    for t in np.arange(0, 10, 0.04):
        trail.add_odometry(t, find_pose(t))
    for number, t in enumerate(np.add.outer(times, offsets).flat):
        outlier = 20 * (len(offsets) > 1 and number % 5 == 2)
        trail.add_sighting(t, "pad", find_pose(t).inv().apply(PAD) + outlier)
        trail.add_height(t, find_place(t)[2] + 7 + outlier)
        trail.add_position(t, shared.apply(find_place(t)))
    report, places = trail.to_report(), np.array([find_place(t) for t in times])
    assert report.sightings[:, :2].tolist() == [[0, instant] for instant in range(10)]
    assert report.sightings[:, 2] == pytest.approx(1000 * np.median(offsets), abs=1)
    assert report.sightings[:, 3:] == pytest.approx(1000 * (PAD - places), abs=3)
    assert report.heights[:, 1] == pytest.approx(1000 * (places[:, 2] + 7), abs=2)
    assert report.positions[:, 1:] == pytest.approx(1000 * shared.apply(places), abs=5)
    assert (report.targets, report.peers) == (("pad",), frozenset())


def test_jitter_at_a_high_rate_does_not_lengthen_the_way():
    times = np.arange(0, 20, 0.005)
    places = np.outer(times, [1, 0, 0]) + np.random.default_rng(0).normal(0, 0.01, (len(times), 3))
    assert fly(places, times).to_report().ways.sum() == pytest.approx(20_000, rel=0.01)


@pytest.mark.parametrize("odometry_first", [False, True])
def test_a_long_rest_keeps_the_instants_of_the_flight(odometry_first):
    calls = [("add_odometry", t, (min(t, 50), 0, 0, 0)) for t in range(3000)]
    calls += [("add_range", t, 1, t / 100) for t in range(3000)]
    report = record(
        calls if odometry_first else sorted(calls, key=lambda call: call[1])
    ).to_report()
    assert (len(report.times), report.times[-1]) == (30, 2_999_000)
    assert np.count_nonzero(report.times <= 50_000) == 30 - 8 - 1  # resting ones, and the newest
    assert report.ranges[0].tolist() == (report.times // 100).tolist()
    assert report.ways.sum() == 20_000


def count_bytes(root):
    seen, waiting = set(), [root]
    size = 0
    while waiting:
        if id(one := waiting.pop()) not in seen and not isinstance(one, type):
            seen.add(id(one))
            size += sys.getsizeof(one)
            waiting += gc.get_referents(one)
    return size


@pytest.mark.slow
@pytest.mark.parametrize("sort", ["both", "odometry", "ranges", "one instant", "new targets"])
def test_memory_is_bounded(sort):
    trail = Trail()
    for number in range(20_000):
        t = number / (1e6 if sort in ("one instant", "new targets") else 2)
        if sort != "ranges":
            trail.add_odometry(t, (t, 0.0, 0.0, 0.0))
        if sort != "odometry":
            trail.add_range(t, number if sort == "new targets" else 1, 5.0)
            trail.add_peer(number % 9000)
    assert count_bytes(trail) < 3e6


def test_instants_too_far_from_the_newest_are_left_out():
    trail = fly([(5000 * t, 0, 0) for t in range(30)], range(30))
    assert len(trail.to_report().times) == 21
    assert encode_evidence(trail, 0)


def test_the_nearest_targets_are_chosen_and_one_that_left_ages_out():
    trail = fly([(t, 0, 0) for t in range(60)], range(60))
    for t in range(60):
        for peer in range(1, 25):
            if peer > 1 or t < 34:
                trail.add_range(t, peer, 3 + peer)
    assert trail.to_report().targets == tuple(range(2, 18))


def test_a_named_peer_lasts_but_yields_to_sixteen_others():
    trail = Trail()
    trail.add_peer(40)
    for t in range(50):
        trail.add_odometry(t, (t, 0, 0, 0))
    report = trail.to_report()
    assert (report.targets, report.peers, report.ranges.max()) == ((40,), {40}, NO_RANGE)
    for peer in range(1, 17):
        trail.add_range(49, peer, peer)
    assert 40 not in trail.to_report().targets
    trail.add_peer(40)
    assert trail.to_report().targets == (*range(1, 16), 40)


def test_a_report_states_the_anchors_nearest_to_those_measured_last():
    trail = fly([(t, 0, 0) for t in range(3)], range(3))
    for n in range(100):
        trail.add_anchor(f"{n:02}", (5e5 + n, 5e6, 2))
    assert len(trail.to_report().anchors) == 32
    trail.add_range(1, "00", 5)
    trail.add_sighting(2, "99", (1, 0, 0))
    assert [*map(int, trail.to_report().anchors)] == [*range(16), *range(84, 100)]
    for t in range(3, 50):
        trail.add_odometry(t, (t, 0, 0, 0))
    earlier = trail.to_report()
    assert [*map(int, earlier.anchors)] == [*range(68, 100)]
    trail.add_anchor("99", (5e5 + 99, 5e6, 3))
    assert (earlier.anchors["99"][2], trail.to_report().anchors["99"][2]) == (2000, 3000)


def test_a_full_table_of_anchors_takes_only_corrections():
    trail = Trail()
    for n in [*range(10_000), 0]:
        trail.add_anchor(str(n), (n, 0, 0))
    with pytest.raises(InvalidInput, match="at most 10,000 anchors"):
        trail.add_anchor("another", (0, 0, 0))


def test_a_flat_trail_takes_two_coordinates_and_has_no_z():
    trail = Trail(flat=True, antenna=[0.1, 0, 0.4])
    trail.add_odometry(0, (1, 2, math.pi / 2))
    trail.add_odometry(1, (1, 3, 0.7, math.pi / 2))
    trail.add_sighting(0, 1, [2, 0])
    trail.add_sighting(1, 1, [1, 0, 5])
    trail.add_position(0, [7, 8])
    trail.add_height(0, 3)
    report = trail.to_report()
    assert report.points.tolist() == [[1000, 2000, 0], [1000, 3000, 0]]
    assert report.antennas.tolist() == [[0, 100, 0]] * 2
    assert report.sightings.tolist() == [[0, 0, 0, 0, 2000, 0], [0, 1, 0, 0, 1000, 0]]
    assert (report.positions.tolist(), len(report.heights)) == ([[0, 7000, 8000, 0]], 0)


def test_recording_on_leaves_a_report_as_it_was():
    calls = list_calls(40, 2)
    trail = record(calls[:100])
    report, encoded = trail.to_report(), encode_evidence(trail, 0)
    for method, *arguments in calls[100:]:
        getattr(trail, method)(*arguments)
    assert encode_evidence(trail, 0) != encoded == encode_evidence(report, 0)


@pytest.mark.parametrize(
    ("method", "arguments", "message"),
    [
        ("add_odometry", (math.nan, (0, 0, 0, 0)), "the time must be"),
        ("add_odometry", (1_800_000_000_000_000_000, (0, 0, 0, 0)), "must be in seconds"),
        ("add_odometry", (10**400, (0, 0, 0, 0)), "the time"),
        ("add_odometry", ("1", (0, 0, 0, 0)), "the time"),
        ("add_odometry", (1, (0, 0, 0)), r"\(x, y, z, heading\)"),
        ("add_odometry", (1, (0, 0, 0, math.inf)), "the pose"),
        ("add_odometry", (1, (math.nan, 0, 0, 0)), "the pose"),
        ("add_odometry", (1, (5e6, 0, 0, 0)), "within ±1,000,000 metres"),
        ("add_odometry", (1, (0, 0, 0, 2, 0, 0, 0)), "length 2, not 1"),
        ("add_odometry", (1, np.eye(4)), "one row of numbers"),
        ("add_odometry", (1, Rotation.identity()), "single RigidTransform"),
        ("add_odometry", (1, RigidTransform.identity(2)), "single RigidTransform"),
        ("add_odometry", (1, None), "the pose"),
        ("add_range", (1, 1, -0.1), "the range must be from 0"),
        ("add_range", (1, 1, math.nan), "the range"),
        ("add_range", (1, 1, True), "the range"),
        ("add_range", (1, -1, 5), "the target"),
        ("add_range", (1, 1.0, 5), "the target"),
        ("add_range", (1, "", 5), "label"),
        ("add_sighting", (1, 1, [1, 2]), "must be x, y and z"),
        ("add_sighting", (1, 1, [1, 2, math.nan]), "the sighting"),
        ("add_height", (1, math.inf), "the height"),
        ("add_position", (1, [1e9, 0, 0]), "the position must lie"),
        ("add_anchor", (3, [0, 0, 0]), "must be text"),
        ("add_anchor", ("a", [0, math.nan, 0]), "the anchor must lie"),
        ("add_peer", (None,), "the target"),
    ],
)
def test_a_bad_measurement_gets_one_line_and_changes_nothing(method, arguments, message):
    trail = record(list_calls(3, 1))
    before = encode_evidence(trail, 0)
    with pytest.raises(InvalidInput, match=message) as error:
        getattr(trail, method)(*arguments)
    assert "\n" not in str(error.value)
    assert encode_evidence(trail, 0) == before


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Trail(0.1), "sensor must be a Sensor"),
        (lambda: Trail(drift=Sensor()), "drift must be a Drift"),
        (lambda: Trail(flat=1), "flat must be"),
        (lambda: Trail(step=0), "step must be"),
        (lambda: Trail(step=1 / 3), "whole milliseconds"),
        (lambda: Trail(antenna=[0, 0]), "antenna must be x, y and z"),
        (lambda: Drift(metres=-1), "the drift's metres"),
        (lambda: Drift(degrees=math.nan), "the drift's degrees"),
        (lambda: Sensor(bias_metres=-1), "bias_metres"),
        (lambda: fuse([None, Trail()]), "agent 1: the trail has no odometry"),
        (lambda: fuse([None] * 3 + [record(list_calls(2, 1))]), "3 cannot be its own target"),
    ],
)
def test_a_bad_setting_or_trail_is_named(make, message):
    with pytest.raises(InvalidInput, match=message):
        make()


def test_the_pose_of_a_tag_counts_as_its_point():
    trail = Trail()
    trail.add_odometry(0, (0, 0, 0, 0))
    tag = RigidTransform.from_components([4, 1, -2], Rotation.from_euler("x", 2))
    trail.add_sighting(0, "tag", tag)
    assert trail.to_report().sightings[:, 3:].tolist() == [[4000, 1000, -2000]]


def test_fuse_encodes_a_report_only_if_the_caller_has_changed_it(monkeypatch):
    trails, encoded = record_sample(), []
    reports = [trail.to_report() for trail in trails]
    wanted = fuse([dataclasses.replace(report) for report in reports]).verdict.digest
    monkeypatch.setattr(kind, "encode_trail", lambda own: encoded.append(own) or encode_trail(own))
    assert (fuse(reports).verdict.digest, encoded) == (wanted, [])
    reports[2].ranges[0, 0] = -5
    with pytest.raises(InvalidInput, match="agent 2: a range must be from 0"):
        fuse(reports)
