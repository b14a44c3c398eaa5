"""Maps of trails become a TF tree and poses, judged by the truth."""

from typing import Any

import numpy as np
import pytest

import tmesh
from tmesh.node.ros.settings import BridgeSettings

from .world import LANDMARKS, build_pose, find_body, find_odom, see_points

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh.node.ros.neighbours import Neighbourhood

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
