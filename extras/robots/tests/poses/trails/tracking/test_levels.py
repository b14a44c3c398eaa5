"""No honest robot errs by more than its protection levels, whatever up to f others report."""

import collections
import dataclasses

import numpy as np
import pytest

from extras.robots.tests.poses.trails.worlds import World, collapse_tick, read_pose, turn
from tmesh import fuse
from tmesh.fusion.encoding import Reader
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint
from tmesh_robots.poses.trails.messages.map_bytes import encode_chart, read_chart
from tmesh_robots.simulation import false_ranges
from tmesh_robots.simulation.flights import draw_flight

HONEST, LIARS = 5, (5, 6)


def track(world, ticks, falsify=None, faults=2):
    """Yield each tick's step, result and honest truth. `falsify` changes each single report."""
    fused = None
    for now, trails, truth in world.replay(ticks):
        reports = [trail and trail.to_report() for trail in trails]
        if falsify:
            reports = [own and falsify(own, author, now) for author, own in enumerate(reports)]
        fused = fuse(reports, faults, previous=fused)
        yield now, fused, truth[:HONEST]


def misplace(world, shift):
    """The liars fake the radio, as if each robot were off by `shift(robot, seconds)` (k, 3)."""

    def falsify(report, author, _):
        seconds, ranges = report.times // 1000, report.ranges.copy()
        for row, other in zip(ranges, report.targets, strict=True):
            if author in LIARS or other in LIARS:
                ray = world.truth[seconds, other, :3] - world.truth[seconds, author, :3]
                false = ray + shift(other, seconds) - shift(author, seconds)
                row += (1000 * np.subtract(*np.linalg.norm([false, ray], axis=2))).astype(int)
        return dataclasses.replace(report, ranges=np.where(report.ranges < 0, -1, abs(ranges)))

    return falsify


def assert_protected(world, fused, truth):
    margins = world.measure_margins(fused, truth)
    assert len(margins) == len(world.measure_errors(fused, truth)[0])
    assert (margins <= 1).all()


@pytest.mark.parametrize(
    ("robots", "faults", "protected"), [(2, 0, 0), (4, 1, 1), (8, 2, 2), (10, 3, 3), (16, 5, 4)]
)
def test_honest_robots_get_levels_of_under_a_metre_from_the_first_map_on(robots, faults, protected):
    levels = collections.defaultdict(list)
    for seed in range(max(8 // robots, 1)):  # the median of one pair would be noisy
        world = World(seed, robots=robots, spacing=5, motion="wander", steps=50)
        for step, fused, truth in world.track(range(30, 51, 5), faults):
            if seed and not fused.value.poses:  # not each pair's motion fixes its poses
                continue
            assert (len(fused.value.protection), fused.value.protected) == (robots, protected)
            assert_protected(world, fused, truth)
            levels[step] += [level.horizontal for level in fused.value.protection.values()]
    assert max(map(np.median, levels.values())) < 1


@pytest.mark.slow_cases(seed=[1, 2])
@pytest.mark.parametrize("seed", range(3))
def test_levels_grow_with_the_error_that_creeping_liars_cause(seed):
    world, errors, levels = World(seed, 7, sensors=("ranges",), motion="level", steps=130), [], []

    def lift(robot, seconds):
        return np.outer((seconds - 40).clip(0), [0, 0, 0.03 * (robot < 2)])

    for _, fused, truth in track(world, range(30, 131, 5), misplace(world, lift)):
        assert_protected(world, fused, truth)
        errors.append(abs(world.measure_errors(fused, truth)[0][:, 2]).max())
        levels.append(max(level.vertical for level in fused.value.protection.values()))
    assert max(errors) > 2 * max(errors[:3])
    assert max(levels) > 1.5 * min(levels)


@pytest.mark.slow_cases(seed=[1, 2, 3])
@pytest.mark.parametrize("seed", range(4))
def test_liars_do_not_shrink_the_level_of_a_robot_by_confirming_its_dead_reckoning(seed):
    """From step 40 on, only the liars measure robot 0, and find it where its odometry has it."""

    def isolate(report, author, _):
        ranges, sightings = report.ranges.copy(), report.sightings
        for row, other in zip(ranges, report.targets, strict=True):
            if 0 in (author, other) and author + other < HONEST:
                row[report.times > 40_000] = -1
        is_kept = (sightings[:, 0] == 0) & (author in LIARS)
        return dataclasses.replace(report, ranges=ranges, sightings=sightings[is_kept])

    world = World(seed, 7, flat=True, sensors=("ranges", "sightings"), motion="wander", steps=160)
    truth, odometry = world.truth.copy(), world.odometry[40:, 0]
    moves = turn(odometry - odometry[0], truth[40, 0, 3] - odometry[0, 3])
    world.truth[40:, 0, :3] = truth[40, 0, :3] + moves
    for now, fused, _ in track(world, range(30, 161, 5), isolate):
        assert_protected(world, fused, truth[now, :HONEST])


@pytest.mark.slow
def test_five_liars_among_sixteen_do_not_keep_their_victims_from_joining_again():
    flight = draw_flight(16, 1001, seconds=160, mission="wander")
    flight, fused, counts = (
        false_ranges.falsify(flight, range(11, 16), "sudden-shift", 1001, 77),
        None,
        [],
    )
    for now, trails in enumerate(flight.replay()):
        if now % 5 == 4 and now >= 29:
            fused = fuse(trails, 5, previous=fused)
            counts.append(len(fused.value.poses.keys() & range(11)))
    assert np.mean(counts[-10:]) > 9


class LineWorld(World):
    """After the free flight, robots 1 to 4 fly in a line, and robot 0 flies 4 m beside it."""

    def _fly(self, rng, side):
        truth = super()._fly(rng, side)
        places = np.array([(6, 4), (0, 0), (5, 0), (10, 0), (15, 0), (3, -9), (12, 10)])
        shares = ((self.clock - self.free) / 10).clip(0, 1)[:, None, None]
        truth[..., :2] += shares * (places + truth[:, 1:2, :2] - truth[..., :2])
        return truth


@pytest.mark.slow_cases(seed=[1, 2])
@pytest.mark.parametrize("seed", range(3))
def test_a_newcomer_that_liars_put_on_the_wrong_side_of_a_line_gets_no_levels(seed):
    world = LineWorld(
        seed, 7, flat=True, sensors=("ranges",), mishap="late", span=(0, 50), steps=75
    )
    mirror = misplace(world, lambda robot, seconds: np.array([0, -8 * (robot == 0), 0]))
    for _, fused, _ in track(world, range(25, 76, 5), mirror):
        assert 0 not in fused.value.protection
        assert fused.value.protection.keys() >= {1, 2, 3, 4}


@pytest.mark.parametrize("speed", [0.03, 100])
def test_a_lone_robot_is_protected_against_an_anchor_that_moves(speed):
    world = World(robots=1, spacing=15, motion="wander", sensors=("anchors", "heights"), steps=110)

    def move_anchor(report, *_):
        metres, ranges = (speed * (report.times / 1000 - 40)).clip(0, 1), report.ranges.copy()
        ranges[0] += (1000 * metres).astype(int)
        return dataclasses.replace(report, ranges=ranges)

    for _, fused, truth in track(world, range(30, 111, 5), move_anchor, faults=0):
        assert fused.value.anchored
        assert fused.value.protection
        assert_protected(world, fused, truth)
    silent = decode_checkpoint(fused.checkpoint).nodes["silent"][1:6]
    assert (silent.sum(axis=1).tolist(), silent.sum(axis=0).max()) == (5 * [6], 1)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_liars_that_mirror_their_odometry_do_not_replace_the_track_even_in_an_audit(seed):
    world, checkpoint = World(seed, 7, flat=True, sensors=("ranges",), steps=100), b""
    world.truth[:, LIARS] = dataclasses.replace(world, motion="wander").truth[:, LIARS]
    world.odometry = world._integrate(np.random.default_rng(seed))
    world.odometry[50:, LIARS, 1::2] = (2 * world.odometry[50] - world.odometry[50:])[
        :, LIARS, 1::2
    ]
    for now, trails, truth in world.replay(range(25, 101, 5)):
        fused = collapse_tick(trails, checkpoint, faults=2, audit=True)
        assert fused.value.tracked == (now > 25)
        assert_protected(world, fused, truth[:HONEST])
        checkpoint = fused.checkpoint


def test_a_proposer_that_omits_reports_and_shifts_the_liars_does_not_reset_the_track():
    def lie(report, author, now):
        if now % 24 > 4 or now < 40:
            return report
        shift = [5000, 5000 - 10_000 * (author % 2), 0] if author in LIARS else 0
        return (
            None if author in (0, 1) else dataclasses.replace(report, points=report.points + shift)
        )

    world = World(0, 7, flat=True, sensors=("ranges",), motion="wander", steps=112)
    for now, fused, truth in track(world, range(28, 113, 4), lie):
        assert now == 28 or not fused.value or fused.value.tracked
        assert_protected(world, fused, truth)
    assert fused.value.poses.keys() >= set(range(HONEST))


def measure_steering(period):
    """Return the worst error. From step 50 on, two receivers creep and only one is honest."""

    def receive(report, author, _):
        fixes = report.positions.copy()
        seconds = report.times[fixes[:, 0]] // 1000
        fixes[:, 1] += 150 * (seconds - 50).clip(0) * (author in LIARS)
        is_kept = (seconds < 50) | (author in LIARS) | ((author == 0) & (seconds % period == 0))
        return dataclasses.replace(report, positions=fixes[is_kept])

    world = World(0, 7, flat=True, sensors=("ranges", "gps"), motion="wander", steps=150)
    errors = []
    for _, fused, truth in track(world, range(30, 151, 5), receive):
        assert fused.value.anchored
        for robot, true in enumerate(truth):
            errors.append(np.hypot(*(read_pose(fused.value.poses[robot]) - true)[:2]))
            assert errors[-1] < fused.value.protection[robot].horizontal
    return max(errors)


@pytest.mark.slow
def test_a_slow_honest_receiver_lets_liars_steer_the_frame_no_further_than_none():
    slow, none = measure_steering(20), measure_steering(1000)
    assert slow < 1.2 * none < 15 / 4  # the liars creep by 15 m


def test_another_number_of_faults_gives_the_bank_another_covering():
    world, fused = World(robots=7, motion="wander", steps=60), None
    for now, trails, truth in world.replay(range(30, 61, 5)):
        fused = fuse(trails, faults := 1 + (now > 40), previous=fused)
        silent = decode_checkpoint(fused.checkpoint).nodes["silent"][:7]
        assert (fused.value.protected, *set(silent.sum(axis=0))) == (faults, faults)
        assert fused.value.tracked == (now > 30)
        assert_protected(world, fused, truth)


def redraw(world, truth):
    world.truth = truth
    world.odometry = world._integrate(np.random.default_rng(world.seed))


def draw_stiff_formation(seed):
    """From the first second on, only the two liars move much within the formation."""
    world = World(seed, 7, spacing=4, free=-5, steps=60)
    free = dataclasses.replace(world, motion="wander").truth
    redraw(world, world.truth + np.c_[HONEST * [0.04] + [1, 1]] * (free - world.truth))
    return world


def count_protected(world, ticks):
    """Check the levels of each tick, and count them. Poses may be withheld."""
    margins = [world.measure_margins(fused, truth) for _, fused, truth in ticks if fused.value]
    assert all((own <= 1).all() for own in margins)
    return sum(map(len, margins))


@pytest.mark.slow
@pytest.mark.parametrize("lie", ["turn", "mirror"])
def test_liars_that_choose_the_first_map_of_a_formation_break_no_level(lie):
    count = 0
    for seed in range(4):
        world = draw_stiff_formation(seed)
        homes = (world.truth[0] - world.truth[0].mean(axis=0))[:, :3]
        shifts = (turn(homes, 0.6) if lie == "turn" else homes * [1, -1, 1]) - homes
        falsify = misplace(world, lambda robot, _, shifts=shifts: shifts[robot])
        count += count_protected(world, track(world, range(30, 61, 5), falsify))
    assert count > 20


@pytest.mark.slow_cases(seed=[1])
@pytest.mark.parametrize("seed", range(2))
def test_vertical_levels_cover_a_first_map_that_is_upside_down_and_then_shrink(seed):
    world = World(seed, 7, motion="wander", sensors=("ranges",), steps=110)
    heights = world.odometry[..., 2]
    heights[:30] = 2 * heights[30] - heights[:30]
    ticks = list(track(world, range(30, 111, 5)))
    assert world.measure_errors(*ticks[0][1:])[0][:, 2].std() > 1
    assert count_protected(world, ticks) > 70
    first, last = (ticks[n][1].value.protection[0].vertical for n in (0, -1))
    assert last < first / 3


@pytest.mark.slow_cases(seed=[1, 2, 3])
@pytest.mark.parametrize("seed", range(4))
def test_liars_that_mirror_the_heights_of_two_newcomers_break_no_level(seed):
    world = World(seed, 7, spacing=4, motion="wander", steps=100)
    world.truth[..., 2] = 9, 8, 5, 5, 5, 1, 10
    redraw(world, world.truth)
    mirror = misplace(world, lambda robot, _: np.array([0, 0, (2 * robot - 8) * (robot < 2)]))

    def falsify(report, author, now):
        own = dataclasses.replace(report, heights=report.heights[: 99 * (author > 1)])
        return mirror(own, author, now) if author > 1 or now > 50 else None

    for _, fused, truth in track(world, range(30, 101, 5), falsify):
        robots = [i for i in fused.value.protection if i < HONEST]
        errors = np.array([fused.value.positions[i][2] - truth[i, 2] for i in robots])
        levels = np.array([fused.value.protection[i].vertical for i in robots])
        assert len(robots) >= 3
        assert (errors - levels).max() < (errors + levels).min()  # one shift suits all


@pytest.mark.slow
def test_levels_shrink_soon_after_the_motion_has_refuted_the_rivals_of_an_early_map():
    firsts = []
    for seed in range(4):
        world = World(seed, 7, motion="wander", steps=70)
        maps = [fused.value for _, fused, _ in world.track(range(4, 71, 2), 2) if fused.value]
        levels = [np.median([*own.protection.values()], axis=0) for own in maps if own.protection]
        assert (levels[-1] < 1).all()
        firsts.append(levels[0])
    assert (np.max(firsts, axis=0)[[0, 2]] > 3).all()


class HighLiars(World):
    """After the free flight, the liars are 50 m above the others, and robot 0 has no heights."""

    def _fly(self, rng, side):
        truth = super()._fly(rng, side)
        truth[..., 2] += ((self.clock - self.free) / 8).clip(0, 1)[:, None] * (5 - truth[..., 2])
        truth[:, LIARS, 2] += 50
        return truth

    def lift_victim(self, rises, excess=0):
        """The liars confirm the `rises` of robot 0. `excess` (robots, robots) begins at step 50."""
        lie = misplace(self, lambda robot, seconds: np.outer(rises[seconds], [0, 0, robot == 0]))
        excess = np.broadcast_to(excess, (self.robots, self.robots))

        def falsify(report, author, now):
            longer = np.outer(excess[author, list(report.targets)], report.times >= 50_000)
            is_kept = (report.times[report.heights[:, 0]] < 45_000) | (author > 0)
            ranges = report.ranges + (1000 * longer).astype(int) * (report.ranges >= 0)
            own = dataclasses.replace(report, ranges=ranges, heights=report.heights[is_kept])
            return lie(own, author, now)

        return falsify


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_a_height_that_only_liars_observe_gets_its_own_drift_as_its_noise(seed):
    world = HighLiars(seed, 7, spacing=50, motion="level", steps=400)
    world.truth[..., 0] += 15 * (world.clock[:, None] - 40).clip(0)
    redraw(world, world.truth)
    drift = world.odometry[:, 0, 2] - world.truth[:, 0, 2]
    falsify = world.lift_victim((drift - drift[45]) * (world.clock > 45))
    assert count_protected(world, track(world, range(30, 401, 5), falsify)) > 300


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_two_long_ranges_of_eight_do_not_refute_the_clean_subfilter(seed):
    world = HighLiars(seed, 9, spacing=40, motion="level", steps=150)
    ring, excess = np.array([0, 1, 2, 3, 4, 7, 8]), np.zeros((9, 9))
    excess[ring, np.roll(ring, 1)] = excess[np.roll(ring, 1), ring] = 0.6
    falsify = world.lift_victim(0.05 * (world.clock - 80).clip(0), excess)
    assert count_protected(world, track(world, range(30, 151, 5), falsify)) > 100


@pytest.mark.slow
def test_one_more_member_does_not_make_the_bank_forget_how_far_liars_have_turned_the_map():
    world, fused = World(0, 7, spacing=4, steps=300), None
    arms = (world.truth - world.truth.mean(axis=1, keepdims=True))[:, LIARS, :3]
    truth = world.truth.copy()
    world.truth[50:, LIARS, :2] += 0.02 * turn(arms, np.pi / 2)[50:, :, :2].cumsum(axis=0)
    redraw(world, world.truth)
    world.truth, errors = truth, []
    for now, trails, truth in world.replay(range(30, 301, 5)):
        fused = fuse(trails + [None] * (now > 270), 2, previous=fused)
        assert_protected(world, fused, truth[:HONEST])
        errors.append(abs(world.measure_errors(fused, truth[:HONEST])[0][:, 3]).max())
    assert errors[-1] > 5 * errors[0]


@pytest.mark.parametrize(
    "options", [{"robots": 1, "sensors": ("anchors",)}, {"robots": 2, "bias": 0.5, "spacing": 3}]
)
def test_without_liars_a_level_is_a_few_of_the_pose_s_own_sigmas(options):
    ratios = []
    for seed in range(4):
        world = World(seed, motion="wander", flat=True, **{"sensors": ("ranges",)} | options)
        for _, fused, truth in world.track(range(30, 91, 5), faults=0):
            for robot, level in fused.value.protection.items() if fused.value else ():
                assert_protected(world, fused, truth)
                radius = np.sqrt(fused.value.covariances[robot].diagonal()[:2].sum())
                ratios.append(level.horizontal / radius)
    assert len(ratios) > 40
    assert np.median(ratios) < 6


def test_a_heading_level_ends_at_half_a_turn_also_in_the_bytes():
    [(_, fused, _)] = draw_stiff_formation(0).track([30], 2)
    stored = read_chart(Reader(encode_chart(fused.verdict.answer))).to_map()
    assert stored.protection == fused.value.protection
    assert max(level.heading for level in stored.protection.values()) == np.pi


@pytest.mark.slow
def test_most_headings_stay_within_three_sigmas_while_liars_shift_half_of_a_slow_formation():
    scores = []
    for seed in range(3):
        world = World(seed, 9, spacing=4, speed=0.5, steps=200)
        shift = np.outer((world.clock - 50).clip(0), [0, 0.03, 0])
        is_moved = world.truth[50, :, 0] < np.median(world.truth[50, :, 0])
        lie = misplace(world, lambda i, seconds, s=shift, m=is_moved: s[seconds] * m[i])
        for _, fused, truth in track(world, range(30, 201, 5), lie):
            errors, sigmas = world.measure_errors(fused, truth)
            scores += list(abs(errors[:, 3]) / sigmas[:, 3])
    assert np.mean(np.array(scores) < 3) > 0.95
