"""Maps of trails become a TF tree and poses, judged by the truth."""

import itertools
import math
from typing import Any

import numpy as np
import pytest

import tmesh
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.ros.alerts import bound_neighbour
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.trails.messages.encoded_map import ProtectionLevel

from .world import LANDMARKS, build_pose, find_body, find_odom, see_points

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros.neighbours import Neighbourhood

ME, SPREADS = 1, np.array([0.02, 0.03, 0.01, 0.02])

#: A map's own frame means nothing.
FRAME = build_pose([3, -7, 2], [0, 0, 1])


class KnownMap(tmesh.TrailMap):
    def relative_covariance(self, observer: int, other: int) -> np.ndarray:
        """Make a neighbour vague along the observer's x, by an amount that tells the two apart."""
        return np.diag([0.01 * other / observer, 0, 0, 0.0004])


def build_map(time: float, silent: int = -1, hidden: str = "") -> tmesh.TrailMap:
    times = {agent: time - 10 * (agent == silent) for agent in range(4)}
    poses = {agent: FRAME * find_body(agent, times[agent]) for agent in times}
    return KnownMap(
        poses=poses,
        positions={agent: pose.translation for agent, pose in poses.items()},
        landmarks={name: FRAME.apply(point) for name, point in LANDMARKS.items()},
        support={key: 1 if key == hidden else 3 for key in [ME, *see_points(ME, 0)]},
        suspects=(),
        anchored=False,
        corrections={agent: FRAME * find_odom(agent) for agent in times},
        covariances=dict.fromkeys(times, np.diag(SPREADS**2)),
        times=times,
    )


def make_neighbourhood(reports: Any = None, **options: Any) -> Neighbourhood:
    settings = BridgeSettings({"where": "trail"}, **options)
    return Neighbourhood(
        settings, ME, "swarm/", 1, [].append if reports is None else reports.append
    )


def test_a_neighbour_goes_on_along_its_curve_and_a_silent_one_is_left_out() -> None:
    neighbourhood = make_neighbourhood()
    for time in (20, 20.5):
        poses = neighbourhood.adopt(build_map(time, silent=3, hidden="pad"), "odom", time)
    tree = neighbourhood.build_tree(21.5)
    landmarks = {f"swarm/landmarks/{name}" for name in ("mast", "gate", "tree")}
    assert set(tree) == {"swarm/robot0", "swarm/robot2", *landmarks}
    assert set(poses) == {0, 2}
    truth = find_odom(ME).inv() * find_body(2, 21.5)
    assert tree["swarm/robot2"] == ("odom", pytest.approx(truth.as_matrix(), abs=1e-6))
    assert not neighbourhood.adopt(build_map(20.5, silent=3), "odom", 21), "a pose came twice"


def test_a_neighbours_covariance_is_the_relative_one_along_the_odometrys_axes() -> None:
    message = make_neighbourhood().adopt(build_map(20), "odom", 20)[2]
    stated = np.reshape(message.pose.covariance, (6, 6))
    ahead = (find_odom(ME).inv() * find_body(ME, 20)).rotation.apply([1, 0, 0])
    assert stated[:3, :3] == pytest.approx(0.02 * np.outer(ahead, ahead))
    assert stated[5, 5] == pytest.approx(0.0004)


@pytest.mark.parametrize(("shift", "yaw"), [(20, 0), (0, 2)])
def test_a_reset_of_a_neighbours_odometry_is_no_motion(shift: float, yaw: float) -> None:
    neighbourhood, maps = make_neighbourhood(), {time: build_map(time) for time in (20, 20.5, 21)}
    maps[21].corrections[2] *= build_pose([shift, 0, 0], [0, 0, yaw])
    for time, atlas in maps.items():
        neighbourhood.adopt(atlas, "odom", time)
    truth = (find_odom(ME).inv() * find_body(2, 22)).as_matrix()
    assert neighbourhood.build_tree(22)["swarm/robot2"][1] == pytest.approx(truth, abs=1e-6)


def test_a_small_jump_between_two_close_poses_is_no_speed() -> None:
    neighbourhood, maps = make_neighbourhood(), {time: build_map(time) for time in (20, 21, 21.01)}
    maps[21.01].corrections[2] *= build_pose([0.4, 0, 0], [0, 0, 0])
    for time, atlas in maps.items():
        neighbourhood.adopt(atlas, "odom", time)
    truth = (find_odom(ME).inv() * find_body(2, 22)).as_matrix()
    assert neighbourhood.build_tree(22)["swarm/robot2"][1] == pytest.approx(truth, abs=1e-6)


def test_surveyed_landmarks_anchor_the_odometry_and_the_last_fit_lasts() -> None:
    reports, surveyed = [], {name: LANDMARKS[name] for name in ("mast", "gate", "tree")}
    neighbourhood = make_neighbourhood(reports, landmarks=surveyed)
    own = neighbourhood.adopt(build_map(20), "odom", 20)[ME]
    assert own.header.frame_id == "map"
    assert [*vars(own.pose.pose.position).values()] == pytest.approx(find_body(ME, 20).translation)
    assert own.pose.covariance[14] == pytest.approx(0.01**2 + 0.05**2 / 3)
    assert ME not in neighbourhood.adopt(build_map(21, hidden="gate"), "odom", 21)
    assert neighbourhood.build_tree(21)["odom"] == ("map", pytest.approx(find_odom(ME).as_matrix()))
    assert reports == ["", "2 surveyed landmarks have a support above 1, not 3"]
    neighbourhood.clear()
    assert not neighbourhood.build_tree(21)


def protect_map(time: float, changes: dict[int, Any], anchored: bool = False) -> tmesh.TrailMap:
    """Give each robot small levels, or those in `changes`. None stands for no levels."""
    atlas, levels = build_map(time), dict.fromkeys(range(4), (0.2, 0.1, 0.001)) | changes
    protection = {agent: ProtectionLevel(*level) for agent, level in levels.items() if level}
    vars(atlas).update(protection=protection, anchored=anchored)
    return atlas


def test_a_neighbours_level_is_the_worst_error_within_both_robots_levels() -> None:
    atlas = protect_map(20, {ME: (0.3, 0.1, 0.8), 2: (0.5, 0.2, 3)})
    offset = complex(*(atlas.positions[2] - atlas.positions[ME])[:2])
    circle, turns = np.exp(1j * np.linspace(0, math.tau, 200)), np.exp(1j * np.linspace(-0.8, 0.8))
    worst = max(
        np.abs((offset + 0.5 * circle - 0.3 * own) * turn - offset).max()
        for own, turn in itertools.product(circle, turns)
    )
    assert bound_neighbour(atlas, ME, 2) == pytest.approx((worst, 0.3, math.pi), abs=1e-3)


@pytest.mark.parametrize(
    ("level", "reason"),
    [
        (None, "no protection levels"),
        ((0.9, 0.1, 0.001), "horizontal protection level of 1.1"),
        ((0.2, 0.95, 0.001), "vertical protection level of 1.05"),
    ],
)
def test_the_alert_limit_withholds_a_neighbour_until_the_pair_is_within_it(level, reason) -> None:
    assert 2 in make_neighbourhood().adopt(protect_map(20, {2: level}), "odom", 20)
    neighbourhood = make_neighbourhood(alert_limit=1)
    neighbourhood.adopt(protect_map(19.5, {}), "odom", 19.5)
    assert set(neighbourhood.adopt(protect_map(20, {2: level}), "odom", 20)) == {0, 3}
    assert "swarm/robot2" not in neighbourhood.build_tree(20)
    assert reason in neighbourhood.alerts[2]
    assert set(neighbourhood.adopt(protect_map(20.5, {}), "odom", 20.5)) == {0, 2, 3}
    truth = (find_odom(ME).inv() * find_body(2, 21.5)).as_matrix()
    assert neighbourhood.build_tree(21.5)["swarm/robot2"][1] == pytest.approx(truth, abs=1e-6)
    assert not neighbourhood.alerts[2]


@pytest.mark.parametrize("level", [None, (1.1, 0.1, 0.001), (0.2, 1.1, 0.001)])
def test_a_robot_beyond_its_alert_limit_publishes_nothing(level) -> None:
    neighbourhood = make_neighbourhood(alert_limit=1)
    assert ME in neighbourhood.adopt(protect_map(20, {}, anchored=True), "odom", 20)
    with pytest.raises(InvalidInput, match="--alert-limit"):
        neighbourhood.adopt(protect_map(21, {ME: level}, anchored=True), "odom", 21)
    assert not neighbourhood.build_tree(21)


def test_no_level_covers_an_old_anchoring_or_a_fit_to_landmarks() -> None:
    neighbourhood = make_neighbourhood(alert_limit=1)
    neighbourhood.adopt(protect_map(20, {}, anchored=True), "odom", 20)
    assert ("odom" in neighbourhood.build_tree(20), neighbourhood.levels[ME][0]) == (True, 0.2)
    neighbourhood.adopt(protect_map(21, {}), "odom", 21)
    assert "odom" not in neighbourhood.build_tree(21)
    surveyed = make_neighbourhood(landmarks=LANDMARKS)
    assert ME in surveyed.adopt(protect_map(20, {}), "odom", 20)
    assert surveyed.levels[ME] is None


@pytest.mark.parametrize(
    ("kind", "options", "message"),
    [
        ("trail", {"alert_limit": 0}, "above 0 metres"),
        ("trail", {"alert_limit": math.nan}, "alert limit"),
        ("map", {"alert_limit": 1}, "kind trail"),
        ("trail", {"alert_limit": 1, "landmarks": LANDMARKS}, "use --anchors"),
    ],
)
def test_an_alert_limit_that_cannot_work_is_refused(kind, options, message) -> None:
    with pytest.raises(InvalidInput, match=message):
        BridgeSettings({"where": kind}, **options)
