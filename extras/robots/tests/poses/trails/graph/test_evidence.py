"""No report's form outweighs the others, mixed teams work, and more evidence takes no pose."""

import dataclasses
import itertools

import numpy as np
import pytest

from tmesh import Drift, Sensor, Trail, fuse
from tmesh_robots.simulation.geometry import turn_about_z

RADIO = Sensor(metres=0.1, range_share=0)
RTK = dataclasses.replace(RADIO, position_metres=0.02)
UTM = np.array([500_000, 6_700_000, 130])


class Team:
    """Robots that curve round their homes with the heading 0. The first `rovers` stay at z = 0."""

    def __init__(self, robots, rovers=0, spacing=5, seed=100):
        self.rng = rng = np.random.default_rng(seed)
        grid = np.transpose(np.divmod(range(robots), round(robots**0.5)))
        homes = spacing * (grid + rng.uniform(-0.3, 0.3, grid.shape))
        self.homes = np.column_stack([homes, rng.uniform(3, 7, robots)])
        self.sizes = np.tile([3, 3, 1.2], (robots, 1))
        self.homes[:rovers, 2] = self.sizes[:rovers, 2] = 0
        self.rates, self.phases = rng.uniform(0.2, 0.5, (robots, 3)), rng.uniform(0, 7, (robots, 3))
        self.trails = [Trail(RADIO, flat=robot < rovers) for robot in range(robots)]
        self.active, self.time = range(robots), -1
        self.odometry = lambda robot, place: (*place - self.homes[robot] + 1, 0)
        self.measure = lambda trail, robot, place: None

    @property
    def places(self):
        return self.homes + self.sizes * np.sin(self.rates * self.time + self.phases)

    def record(self, seconds):
        for _ in range(seconds):
            self.time += 1
            places = self.places
            for robot in self.active:
                if pose := self.odometry(robot, places[robot]):
                    self.trails[robot].add_odometry(self.time, pose)
                self.measure(self.trails[robot], robot, places[robot])
            for i, j in itertools.combinations(self.active, 2):
                metres = abs(np.linalg.norm(places[i] - places[j]) + self.rng.normal(0, 0.1))
                self.trails[i].add_range(self.time, j, metres)
                self.trails[j].add_range(self.time, i, metres)
        return self.trails

    def follow(self, faults=None, ticks=2, fused=None):
        """Yield an acquisition unless `fused` is one, and then a tracked map every five seconds."""
        if fused is None:
            yield (fused := fuse(self.record(31), faults))
        for _ in range(ticks):
            yield (fused := fuse(self.record(5), faults, previous=fused))

    def measure_error(self, fused, robots):
        """Return the greatest error of the `robots`, in the frame of their mean pose."""
        poses = [fused.value.poses[robot] for robot in robots]
        x, y, _ = sum(pose.rotation.apply([1, 0, 0]) for pose in poses)
        places = turn_about_z(np.array([pose.translation for pose in poses]), -np.arctan2(y, x))
        errors = places - self.places[list(robots)]
        return np.linalg.norm(errors - errors.mean(axis=0), axis=1).max()


@pytest.mark.parametrize("rovers", [1, 4, 6])
def test_rovers_and_drones_all_get_their_true_poses(rovers):
    team = Team(7, rovers)
    team.measure = lambda trail, robot, place: trail.add_height(team.time, place[2] + 130)
    for fused in team.follow(1):
        assert team.measure_error(fused, range(7)) < 0.5
    assert fused.value.tracked


@pytest.mark.parametrize("rovers", [0, 3, 7])
def test_a_liars_flag_moves_no_other_robot(rovers):
    team = Team(7, rovers)
    team.trails[6] = Trail(RADIO, flat=rovers < 7)
    for fused in team.follow(1):
        assert team.measure_error(fused, range(6)) < 0.5


@pytest.mark.parametrize("first", [range(4), range(4, 8), range(1, 8)])
def test_rovers_and_drones_join_each_others_track(first):
    team = Team(8, 4)
    team.active = first
    fused = fuse([trail if trail.has_odometry else None for trail in team.record(31)], 1)
    team.active = range(8)
    *_, fused = team.follow(1, 6, fused)
    assert team.measure_error(fused, range(8)) < 0.5


@pytest.mark.parametrize(("rovers", "ground"), [(4, 130), (6, 0)])
def test_only_more_than_f_drones_give_the_ground_and_a_tag_their_altitude(rovers, ground):
    def measure(trail, robot, place):
        trail.add_position(team.time, UTM + place)
        trail.add_sighting(team.time, "tag", [4, 4, 2] - place)

    team, origin = Team(7, rovers), np.array([*UTM[:2], ground])
    team.trails, team.measure = [Trail(RTK, flat=robot < rovers) for robot in range(7)], measure
    for fused in team.follow(1):
        places = [pose.translation for pose in fused.value.poses.values()]
        np.testing.assert_allclose(places - origin, team.places, atol=0.3)
        tag = fused.value.landmarks["tag"] - origin
        np.testing.assert_allclose(tag, [4, 4, 2 * bool(ground)], atol=0.3)
        assert fused.spoofed == ()


def test_drones_that_join_rovers_lift_the_anchored_map_to_its_altitude():
    team = Team(8, 6)
    team.trails, team.active = [Trail(RTK, flat=robot < 6) for robot in range(8)], range(6)
    team.measure = lambda trail, robot, place: trail.add_position(team.time, UTM + place)
    fused = fuse([*team.record(31)[:6], None, None], 1)
    team.active = range(8)
    *_, fused = team.follow(1, 12, fused)  # the drones join, and an audit follows
    assert fused.spoofed == ()
    np.testing.assert_allclose([*fused.value.positions.values()] - UTM, team.places, atol=0.3)


@pytest.mark.parametrize("rovers", [4, 5])
def test_rovers_below_anchors_on_a_ceiling_get_their_true_positions(rovers):
    def measure(trail, robot, place):
        for name, point in zip("ABCD", itertools.product([-2, 9], [-2, 9], [9]), strict=True):
            trail.add_anchor(name, point)
            trail.add_range(team.time, name, np.linalg.norm(place - point))

    team = Team(5, rovers)
    team.measure = measure
    for fused in team.follow(1):
        np.testing.assert_allclose([*fused.value.positions.values()], team.places, atol=0.3)


def test_two_liars_cannot_slowly_turn_a_tracked_map_once_the_others_lose_gps():
    def measure(trail, robot, place):
        if team.time < 31 or robot in (0, 1, 6):
            angle = 0.005 * max(team.time - 40, 0)
            trail.add_position(team.time, pivot + turn_about_z(place - pivot, angle))

    team = Team(7, 7, spacing=10)
    team.trails = [
        Trail(dataclasses.replace(RTK, position_metres=0.5), flat=True) for _ in range(7)
    ]
    team.sizes[6], team.measure, pivot = 0, measure, team.homes[6]
    *_, fused = team.follow(2, 16)
    np.testing.assert_allclose(fused.value.positions[2], team.places[2], atol=1)


def test_many_near_tags_leave_a_report_room_for_the_other_robots():
    def measure(trail, robot, place):
        for k in range(20):
            trail.add_sighting(team.time, f"{robot}/{k}", team.homes[robot] + [k / 9, 0, 0] - place)

    team = Team(4, 4, spacing=15)
    team.measure = measure
    assert team.measure_error(fuse(team.record(31), 1), range(4)) < 0.5


def test_robots_without_a_receiver_leave_rtk_its_precision():
    team = Team(7, 7)
    team.trails[:3] = [Trail(RTK, flat=True) for _ in range(3)]
    team.measure = lambda trail, robot, place: robot < 3 and trail.add_position(team.time, place)
    for fused in team.follow(2):
        assert fused.value.anchored
        np.testing.assert_allclose(fused.value.positions[0], team.places[0], atol=0.1)


def test_two_liars_cannot_turn_the_map_about_a_parked_receiver():
    def measure(trail, robot, place):
        if robot in (0, 1, 6):
            trail.add_position(team.time, 2 * team.homes[6] - place)

    team = Team(7, 7, spacing=10)
    team.sizes[:2], team.sizes[6], team.measure = [6, 6, 0], 0, measure
    assert not any(fused.value.anchored for fused in team.follow(2))
    assert fuse(team.trails, 1).value.anchored


def test_far_relays_are_spoofed_only_if_their_positions_are_false():
    team = Team(14, 14)
    team.homes[10:, 0] += [8, 16, 24, 32]
    team.measure = lambda trail, i, place: trail.add_position(team.time, place + 900 * (i == 2))
    assert [fused.spoofed for fused in team.follow(ticks=1)] == [(2,), (2,)]


@pytest.mark.slow
def test_a_few_long_edges_keep_two_squads_in_one_map():
    team = Team(36, 36, spacing=2.5)
    team.homes[18:, 0] += 25
    for fused in team.follow(2, ticks=1):
        assert team.measure_error(fused, range(36)) < 0.5


@pytest.mark.parametrize("seconds", [25, 120])
def test_a_dead_majority_leaves_the_map_to_the_living(seconds):
    team = Team(7, 7)
    before = fuse(team.record(31), 1)
    team.active = range(3)
    team.record(seconds)
    for previous in None, before:
        fused = fuse(team.trails, 1, previous=previous)
        assert fused.reasons == dict.fromkeys(range(3, 7) if seconds > 30 else (), "no link")
        assert team.measure_error(fused, range(3)) < 0.5


@pytest.mark.parametrize(
    ("sensor", "drift"),
    [
        (Sensor(metres=100), Drift()),
        (dataclasses.replace(RADIO, bias_metres=100), Drift()),
        (RADIO, Drift(metres=100)),
        (RADIO, Drift(degrees=180)),
        (RADIO, Drift(idle_metres=5)),
        (RADIO, Drift(scale=1)),
    ],
)
def test_a_vague_member_takes_no_more_poses_than_a_silent_one(sensor, drift):
    team = Team(4)
    team.trails[0] = Trail(sensor, drift=drift)
    silent = None
    for fused in team.follow(1):
        silent = fuse([None, *team.trails[1:]], 1, previous=silent)
        assert fused.value.poses.keys() >= silent.value.poses.keys()
        assert team.measure_error(fused, silent.value.poses) < 0.5
        assert fused.reasons[0] == "no link"


def test_tags_that_one_robot_sees_are_mapped_and_take_no_pose():
    def measure(trail, robot, place):
        for tag in range(4):
            trail.add_sighting(team.time, f"{robot} {tag}", team.homes[robot] + [tag, 1, 0] - place)

    team = Team(4, 4, spacing=15)
    team.measure = measure
    for fused in team.follow():
        assert team.measure_error(fused, range(4)) < 0.5
        assert (len(fused.value.landmarks), fused.value.support["2 3"]) == (16, 1)
        seen = fused.value.seen_from(2).landmarks["2 3"]
        np.testing.assert_allclose(seen, team.homes[2] + [3, 1, 0] - team.places[2], atol=0.2)


def test_a_lone_robot_gets_a_pose_among_unsurveyed_radios():
    def measure(trail, robot, place):
        for name, radio in radios.items():
            trail.add_range(team.time, name, np.linalg.norm(radio - place))

    team, radios = Team(1, 1), {"a": [-6, -5, 0], "b": [7, -4, 0], "c": [6, 6, 0]}
    team.measure = measure
    for fused in team.follow(0):
        seen = [*fused.value.seen_from(0).landmarks.values()]
        np.testing.assert_allclose(seen, [*radios.values()] - team.places, atol=0.3)


def hide_jump(team, shift, angle):
    """Silence robot 0's odometry from 31 to 33 s, and let it resume shifted and turned."""

    def odometry(robot, place):
        if robot or team.time <= 30:
            return (*place + 20, 0)
        if team.time < 34:
            return None
        return (*turn_about_z(place - pivot, angle) + pivot + 20 + [shift, 0, 0], angle)

    pivot = team.homes[0] + team.sizes[0] * np.sin(team.rates[0] * 34 + team.phases[0])
    team.odometry = odometry


@pytest.mark.slow_cases(angle=[1])
@pytest.mark.parametrize("tracking", [False, True])
@pytest.mark.parametrize(("shift", "angle", "wait"), [(0, 0, 4), (2, 0, 25), (0, 1, 25)])
def test_a_jump_hidden_in_a_gap_gives_no_wrong_pose(shift, angle, wait, tracking):
    team = Team(7)
    hide_jump(team, shift, angle)
    fused = fuse(team.record(34), 1)
    for seconds in [1] * 5 + [5] * (wait // 5):
        fused = fuse(team.record(seconds), 1, previous=fused if tracking else None)
        poses = fused.value.seen_from(1).poses
        assert team.measure_error(fused, {*poses, *range(1, 7)}) < 1
        assert max(pose.rotation.magnitude() for pose in poses.values()) < 0.3
    assert 0 in poses
