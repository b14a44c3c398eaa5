"""A swarm acquires once, and then keeps right poses through whatever a mission brings."""

import dataclasses
import functools
from collections import Counter

import numpy as np
import pytest

from extras.robots.tests.poses.trails.random_missions import count_poses
from extras.robots.tests.poses.trails.test_hostile import draw_report
from extras.robots.tests.poses.trails.worlds import (
    World,
    collapse_tick,
    mark_wrong,
    read_pose,
    relate,
    subtract,
)
from tmesh import Drift, InvalidInput, fuse
from tmesh.fusion import Value
from tmesh_robots.poses.trails.messages.checkpoint import SCALE, decode_checkpoint
from tmesh_robots.poses.trails.messages.encoded_map import Chart, Fix

TICKS = range(25, 91, 5)


def assert_right(world, fused, truth, robots=None, metres=0.5):
    errors, deviations = world.measure_errors(fused, truth)
    assert len(errors) == (robots or len(truth)), fused.reasons
    assert abs(errors[:, :3]).max() < metres
    assert not mark_wrong(errors, deviations).any()
    assert (world.measure_margins(fused, truth) <= 1).all()


@functools.cache
def record_formation():
    """Return a formation's reports and truth by step, and its results at `TICKS`."""
    world = World()
    seen = {
        now: ([trail.to_report() for trail in trails], truth)
        for now, trails, truth in world.replay(range(91))
    }
    return world, seen, {now: fused for now, fused, _ in world.track(TICKS)}


def test_a_formation_keeps_the_poses_that_no_acquisition_gives():
    world, seen, results = record_formation()
    assert not results[25].value.tracked
    for now in TICKS[1:]:
        assert_right(world, results[now], seen[now][1], metres=0.3)
        assert results[now].value.tracked
        assert results[now].backed
        assert results[now].value.support == dict.fromkeys(range(5), 4)
    assert len(fuse(seen[90][0], 1).reasons) == 5


@pytest.mark.parametrize(
    "changes",
    [
        {"motion": "level", "sensors": ("ranges",)},
        {"motion": "hover"},
        {"sensors": ("sightings",)},
        {"sensors": ("tags",), "flat": True},
        {"sensors": ("ranges", "gps"), "motion": "wander"},
        {"sensors": ("ranges", "anchors", "heights"), "bias": 0.2},
        {"motion": "lines", "speed": 3},
        {"motion": "wander", "rate": 3, "share": 0.2, "step": 0.5},
        {"motion": "wander", "drift": Drift(scale=0.1)},
    ],
    ids=str,
)
def test_each_sort_of_mission_has_poses_within_their_covariances(changes):
    world, sigmas = World(1, **changes), []
    for _, fused, truth in list(world.track(TICKS))[2:]:
        assert_right(world, fused, truth, metres=0.7)
        seen = fused.value.seen_from(1).poses
        for other in 0, 2, 3, 4:
            error = subtract(read_pose(seen[other]), relate(truth[1], truth[other]))
            variances = fused.value.relative_covariance(1, other).diagonal()
            sigmas += [*abs(error[variances > 0]) / np.sqrt(variances[variances > 0])]
    assert np.mean(np.array(sigmas) < 3) > 0.95
    assert np.median(sigmas) > 0.3  # Gaussian errors have 0.67, and one mission is a small sample


def test_a_relative_covariance_covers_the_arc_of_a_vague_heading():
    fix = Fix(0, (0, 0, 0), (32767, 0, 0, 0), (*9 * [0.0], 0.1), 0)
    chart = Chart({0: ((0, 0, 0), 1), 1: ((10_000, 0, 0), 1)}, {0: fix, 1: fix})
    arc = 10 * np.exp(1j * np.random.default_rng(0).normal(0, np.sqrt(0.1), 20_000)) - 10
    expected = [np.mean(arc.real**2), np.mean(arc.imag**2), 0, 0.2]
    np.testing.assert_allclose(chart.to_map().relative_covariance(0, 1).diagonal(), expected, 0.15)


def test_positions_anchor_a_track_whose_covariances_include_their_error():
    world = World(sensors=("ranges", "heights", "gps"), motion="lines")
    *_, (_, fused, truth) = world.track(TICKS)
    error = subtract(read_pose(fused.value.poses[2]), truth[2])
    assert fused.value.anchored
    assert not fused.spoofed
    assert (abs(error) < np.minimum(4 * np.sqrt(fused.value.covariances[2].diagonal()), 0.6)).all()


@pytest.mark.parametrize("flat", [False, True])
def test_one_robot_among_anchors_is_tracked_in_their_frame(flat):
    world = World(robots=1, sensors=("anchors", "heights"), flat=flat)
    for now, fused, truth in world.track(TICKS, faults=0):
        assert_right(world, fused, truth, metres=0.3)
        assert fused.value.tracked or now < 60
        np.testing.assert_allclose([*fused.value.landmarks.values()], world.marks, atol=0.003)


@pytest.mark.parametrize(("authors", "anchored"), [(1, False), (2, True)])
def test_an_anchor_needs_the_word_of_more_than_f_robots(authors, anchored):
    _, trails, _ = next(World(sensors=("ranges", "anchors")).replay([25]))
    reports = [trail.to_report() for trail in trails]
    reports[authors:] = [dataclasses.replace(own, anchors={}) for own in reports[authors:]]
    assert fuse(reports, 1).value.anchored == anchored


@pytest.mark.parametrize(
    ("mishap", "start"),
    [
        ("late", 0),
        ("outage", 35),
        ("gap", 70),
        ("reset", 75),
        ("gap and reset", 68),
        ("reboot", 70),
    ],
)
def test_a_robot_in_formation_is_back_within_15_seconds_and_never_wrong(mishap, start):
    world = World(2, robots=6, mishap=mishap, span=(start, 75))
    for _, fused, truth in world.track([25, 35, 45, 55, 65, 70, *range(75, 91)]):
        assert not mark_wrong(*world.measure_errors(fused, truth)).any()
        assert set(fused.reasons) <= {0}
    assert_right(world, fused, truth)


@pytest.mark.parametrize("seed", range(3))
def test_frozen_odometry_gives_no_wrong_pose(seed):
    world = World(seed, motion="wander", mishap="freeze", span=(41, 41))
    for _, fused, truth in world.track([25, 35, 40, *range(43, 60)]):
        errors, deviations = world.measure_errors(fused, truth)
        errors[:, 3] = 0  # no range can tell that a robot turns on the spot
        assert not mark_wrong(errors, deviations).any()
        assert set(fused.reasons) <= {0}


def test_a_long_outage_of_all_radios_widens_the_covariances_and_keeps_the_track():
    world, seen, results = record_formation()
    deaf = [dataclasses.replace(own, ranges=0 * own.ranges - 1) for own in seen[85][0]]
    coasting = fuse(deaf, 1, previous=results[40])
    assert_right(world, coasting, seen[85][1], metres=1.5)
    assert coasting.value.covariances[0][0, 0] > 5 * results[85].value.covariances[0][0, 0]
    assert_right(world, fuse(seen[90][0], 1, previous=coasting), seen[90][1], metres=0.3)


def test_no_measurement_counts_twice_whatever_the_rate_of_ticks():
    _, seen, results = record_formation()
    fused = results[60]
    for now in 60, 61, 61, 62, 64:
        fused = fuse(seen[now][0], 1, previous=fused)
        assert not fused.verdict.checkpoint
        if now == 60:
            for robot, covariance in results[60].value.covariances.items():
                np.testing.assert_allclose(
                    fused.value.covariances[robot].trace(), covariance.trace(), 0.1
                )
                np.testing.assert_allclose(
                    fused.value.positions[robot], results[60].value.positions[robot], atol=0.002
                )
    assert fuse(seen[65][0], 1, previous=fused).verdict == results[65].verdict


def test_an_audit_replaces_a_mirrored_track():
    world = World(robots=6, motion="wander", sensors=("ranges",))
    _, trails, _ = next(world.replay([25]))
    reports = [trail.to_report() for trail in trails]
    mirrored = [
        dataclasses.replace(own, points=(own.points - own.points[-1]) * [1, 1, -1] + own.points[-1])
        for own in reports
    ]
    state = decode_checkpoint(fuse(mirrored, 1).checkpoint)
    nodes = state.nodes.copy()  # with the marks of the true odometry, or that would count as new
    nodes["mark"][:6, 1:] = [own.points[-3] for own in reports]
    checkpoint = dataclasses.replace(state, nodes=nodes).encode()
    kept, audited = (collapse_tick(reports, checkpoint, audit=audit) for audit in (False, True))
    assert mark_wrong(*world.measure_errors(kept, world.truth[25])).any()
    assert_right(world, audited, world.truth[25])
    assert not audited.value.tracked


def test_an_audit_that_agrees_keeps_the_track_and_its_frame():
    _, seen, results = record_formation()
    audited, plain = (
        collapse_tick(seen[30][0], results[25].checkpoint, audit=audit) for audit in (True, None)
    )
    assert audited.operations["mac"] > 2 * plain.operations["mac"]
    assert audited.verdict == plain.verdict


def test_a_track_that_holds_is_never_audited():
    _, _, results = record_formation()
    steps = [results[now].operations["mac"] for now in TICKS[1:]]
    assert max(steps) < 1.5 * min(steps)


def test_a_track_is_anchored_soon_after_the_receivers_start():
    world, fused = World(sensors=("ranges", "heights", "gps"), motion="wander"), None
    for now, trails, _ in world.replay(TICKS):
        reports = [trail.to_report() for trail in trails]
        if now < 50:
            reports = [dataclasses.replace(own, positions=own.positions[:0]) for own in reports]
        fused = fuse(reports, 1, previous=fused)
    assert fused.value.anchored


def test_a_robot_whose_radio_starts_to_lie_is_dropped_and_drags_nobody():
    world, seen, results = record_formation()
    fused = results[55]
    for now in range(60, 91, 5):
        reports = []
        for author, own in enumerate(seen[now][0]):
            lying = np.outer([4 in (author, target) for target in own.targets], own.times > 57_000)
            false = own.ranges + lying * (2000 + own.times % 3000)
            reports.append(dataclasses.replace(own, ranges=false))
        fused = fuse(reports, 1, previous=fused)
        assert_right(world, fused, seen[now][1][:4], metres=0.3)
    assert (fused.value.suspects, fused.contested, [*fused.reasons]) == ((4,), True, [4])


def test_a_liar_that_claims_to_spin_does_not_widen_the_headings_of_others():
    _, seen, results = record_formation()
    fused = results[55]
    for now in range(60, 91, 5):
        *honest, own = seen[now][0]
        lie = dataclasses.replace(own, odometer=(own.odometer[0], 2_000_000 * now))
        fused = fuse([*honest, lie], 1, previous=fused)
    assert fused.value.covariances[0][3, 3] < 3 * results[90].value.covariances[0][3, 3]


def test_wrongly_learned_scales_do_not_block_the_track_for_good():
    world = World(robots=3, motion="wander", flat=True, drift=Drift(scale=0.02), steps=120)
    ticks = world.replay(range(25, 121, 5))
    fused = fuse(next(ticks)[1])
    state = decode_checkpoint(fused.checkpoint)
    nodes = state.nodes.copy()
    nodes["estimate"][:3, SCALE] = 20_000  # three times too long
    fused = dataclasses.replace(fused, checkpoint=dataclasses.replace(state, nodes=nodes).encode())
    for _, trails, _ in ticks:
        fused = fuse(trails, previous=fused)
    assert_right(world, fused, world.truth[-1])


def test_a_track_of_rovers_outlasts_its_only_drone():
    world = World(flat=True, motion="wander")
    ticks = world.replay([25, 30])
    *rovers, last = next(ticks)[1]
    mixed = fuse([*rovers, dataclasses.replace(last.to_report(), flat=False)], 1)
    _, trails, truth = next(ticks)
    assert_right(world, fuse([*trails[:4], None], 1, previous=mixed), truth[:4])


def test_f_robots_alone_neither_advance_nor_end_the_swarms_track():
    """The lone robot claims anchors, and so acquires a map of its own."""
    world, seen, results = record_formation()
    fused = results[60]
    for _, trails, _ in World(7, sensors=("anchors",), motion="wander").replay(range(65, 81, 5)):
        fused = fuse([trails[0], *4 * [None]], 1, previous=fused)
        assert fused.checkpoint == results[60].checkpoint
    fused = fuse(5 * [None], 1, previous=fused)
    assert_right(world, fuse(seen[85][0], 1, previous=fused), seen[85][1])


@pytest.mark.parametrize("size", [2, 3])
def test_a_group_of_at_most_f_keeps_its_track_without_backing(size):
    world, fused = World(0, 10, motion="wander", steps=240), None
    for now, trails, truth in world.replay(range(30, 241, 5)):
        present = [trail if now <= 60 or n < size else None for n, trail in enumerate(trails)]
        fused = fuse(present, 3, previous=fused)
        if now > 200:
            assert_right(world, fused, truth, robots=size)
            assert (fused.backed, fused.value.protected) == (False, size - 1)


def test_the_frames_own_robot_keeps_its_covariance_against_the_anchors():
    world = World(0, 1, motion="wander", sensors=("anchors",))
    *_, (_, fused, _) = world.track(range(30, 61, 5), 0)
    pose, covariance = fused.value.poses[0], fused.value.covariances[0]
    ahead = pose.rotation.apply([1, 0, 0])
    own = fused.value.seen_from(0).covariances[0]
    assert own[0, 0] == pytest.approx(ahead @ covariance[:3, :3] @ ahead, rel=1e-3)
    assert own[3, 3] == pytest.approx(covariance[3, 3], rel=1e-3)
    assert not fused.value.relative_covariance(0, 0).any()


@pytest.mark.slow_cases(seed=range(8, 60))
@pytest.mark.parametrize("seed", range(60))
def test_any_reports_after_any_checkpoint_give_a_value(seed):
    (world, seen, results), rng = record_formation(), np.random.default_rng(seed)
    checkpoint, liars = results[60].checkpoint, 1 if seed % 2 else rng.integers(2, 6)
    for now in 65, 70, 75:
        reports = seen[now][0][: 5 - liars]
        for author in range(5 - liars, 5):
            lie = draw_report(rng, author, 5)
            times = 1000 * (now - np.arange(len(lie.times))[::-1])
            reports.append(
                dataclasses.replace(lie, times=times, started=0, resumed=0) if seed % 8 else lie
            )
        fused = collapse_tick(reports, checkpoint)
        assert Value.decode(fused.verdict.encoded).answer == fused.verdict.answer
        checkpoint = fused.checkpoint
        if liars == 1:
            assert_right(world, fused, seen[now][1][:4])


def test_only_a_stream_carries_a_checkpoint_in_its_value():
    _, seen, results = record_formation()
    slot, tick = (collapse_tick(seen[25][0], checkpoint) for checkpoint in (None, b""))
    assert (slot.verdict, slot.verdict.checkpoint) == (results[25].verdict, b"")
    assert Value.decode(tick.verdict.encoded).checkpoint == results[25].checkpoint
    assert decode_checkpoint(tick.checkpoint).encode() == tick.checkpoint


@pytest.mark.parametrize(
    ("table", "column", "number"),
    [("nodes", "status", 4), ("nodes", "reason", 6), ("edges", "ends", 7)],
)
def test_a_malformed_checkpoint_is_refused(table, column, number):
    state = decode_checkpoint(record_formation()[2][60].checkpoint)
    damaged = getattr(state, table).copy()
    damaged[column][0] = number
    with pytest.raises(InvalidInput, match="of a checkpoint"):
        decode_checkpoint(dataclasses.replace(state, **{table: damaged}).encode())


def test_a_previous_result_that_does_not_fit_gets_one_line():
    _, seen, results = record_formation()
    _, fewer, _ = next(World(robots=3).replay([65]))
    for evidence, previous, words in [
        (seen[65][0], results[60].value, "must be a result of fuse, not a TrailMap"),
        (seen[65][0], fuse(["east"]), "must be a result of trails, not of a choice"),
        (["east"], results[60], "only trails can be tracked"),
        (fewer, results[60], "has agent 4, but the evidence has 3 entries"),
        (seen[50][0], results[60], "is 10 s newer than the trails"),
    ]:
        with pytest.raises(InvalidInput, match=words):
            fuse(evidence, previous=previous)
    with pytest.raises(InvalidInput, match="agent 9 has no pose"):
        results[60].value.relative_covariance(0, 9)


HARD_MISSIONS = {
    "far drones whose biases exceed their noise": 5181,
    "two keyframes after a reboot": 5151,
    "a pair that moves along its line of sight": 7131,
    "a newcomer fits on both sides of a pair": 6303,
    "a newcomer far from nearly level anchors": 6336,
    "a restart changes little but the yaw": 8299,
    "a drone lies near the axis of the ensemble's tilt": 5050,
    "a far newcomer joins drones of uncertain height": 6281,
}


@pytest.mark.parametrize("seed", HARD_MISSIONS.values(), ids=HARD_MISSIONS)
def test_weak_evidence_gives_no_wrong_pose(seed):
    counts = count_poses(seed, flawed=False)
    assert counts["wrong"] == 0 < counts["published"]


UNOBSERVABLE_MISSIONS = {
    "far and slow drones tilt": 5083,
    "a third drone can swing about a far pair": 8292,
    "a wrong scale passes for a difference in height": 8224,
}


@pytest.mark.parametrize("seed", UNOBSERVABLE_MISSIONS.values(), ids=UNOBSERVABLE_MISSIONS)
def test_drones_whose_heights_nothing_fixes_get_no_pose(seed):
    counts = count_poses(seed, flawed=False)
    assert counts["published"] == 0 < counts["wanted"]


@pytest.mark.slow
def test_random_missions_publish_no_wrong_pose():
    counts = sum(map(count_poses, range(25)), Counter())
    assert counts["wrong"] <= counts["published"] / 1000
    assert counts["published"] > counts["wanted"] / 2


@pytest.mark.slow
def test_members_with_arbitrary_reports_take_few_poses_in_random_missions():
    silent, hostile = (
        sum((count_poses(seed, members) for seed in range(25, 35)), Counter())
        for members in ("silent", "hostile")
    )
    assert hostile["wrong"] <= hostile["published"] / 1000
    assert hostile["published"] >= 0.9 * silent["published"] > 0
