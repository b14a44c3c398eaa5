"""Stamped transforms become one instant's sightings in the body's frame, judged by the truth."""

import itertools
import math
from typing import Any

import numpy as np
import pytest
from scipy.spatial.transform import RigidTransform

import tmesh
from tmesh_robots.poses.ros.settings import BridgeSettings

from .world import CAMERA, LANDMARKS, build_pose, find_body, find_odom, measure_gap, see_points

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.sightings import SightingBuffer, find_snapshot
from tmesh_robots.poses.topics.transforms import TransformBuffer

ME, ODOM, BODY = 1, "robot1/odom", "robot1/base_link"


def stamp_pose(parent: str, child: str, time: float, pose: RigidTransform) -> Any:
    header = msg.Header(msg.Time(*divmod(round(time * 1e9), 10**9)), parent)
    turn = msg.Quaternion(*pose.rotation.as_quat(canonical=True))
    return msg.TransformStamped(header, child, msg.Transform(msg.Vector3(*pose.translation), turn))


def stamp_point(frame: str, time: float, point: Any) -> Any:
    return stamp_pose(frame, "", time, RigidTransform.from_translation(point))


class Robot:
    def __init__(self, **options: Any) -> None:
        self.transforms, self.warnings = TransformBuffer(), []
        settings = BridgeSettings({"where": "map"}, **options)
        self.buffer = SightingBuffer(settings, ME, 4, self.transforms, self.warnings.append)
        self.transforms.add(stamp_pose(f"/{BODY}", "camera", 0, CAMERA), is_static=True)

    def drive(self, *times: float) -> None:
        for time in times:
            pose = find_odom(ME).inv() * find_body(ME, time)
            self.transforms.add(stamp_pose(ODOM, BODY, time, pose))

    def see(self, name: str, time: float) -> None:
        point = CAMERA.inv().apply(see_points(ME, time)[name])
        self.buffer.add(name, stamp_point("camera", time, point), time)


@pytest.mark.parametrize("start", np.arange(10, 23, 0.7))  # a full turn, where q becomes -q
def test_odometry_carries_older_sightings_to_the_newest_stamp(start: float) -> None:
    robot = Robot()
    robot.drive(*start + np.arange(0.9, -0.01, -0.1))
    for name, delay in [("gate", 0.73), ("mast", 0.04), ("gate", 0.2)]:
        robot.see(name, start + delay)
    time, sightings, _ = robot.buffer.take_snapshot(start + 0.9)
    assert time == pytest.approx(start + 0.73)
    for name in ("gate", "mast"):
        assert sightings.seen[name] == pytest.approx(see_points(ME, time)[name], abs=0.002)
    assert sightings.extra_metres == pytest.approx({"mast": 0.69})
    assert find_body(ME, time).rotation.apply(sightings.up.copy()) == pytest.approx([0, 0, 1])
    assert robot.buffer.take_snapshot(start + 1) is None


def test_a_robot_has_a_pose_unless_its_rotation_is_the_identity() -> None:
    robot, pose = Robot(), find_body(ME, 5).inv() * find_body(2, 5)
    robot.drive(5)
    robot.buffer.add("robot2/base_link", stamp_pose("camera", "", 5, CAMERA.inv() * pose), 5)
    robot.buffer.add("/robot3", stamp_point(BODY, 0, [1, 2, 3]), 5)  # the stamp 0 means now
    seen = robot.buffer.take_snapshot(5).sightings.seen
    assert measure_gap(seen[2], pose) < 1e-9
    assert seen[3] == pytest.approx([1, 2, 3])


@pytest.mark.parametrize("placeholder", [(0, 0, 0, 1), (0, 0, 0, 0), (math.nan, 0, 0, 1)])
def test_a_landmark_has_a_pose_unless_its_rotation_is_a_placeholder(placeholder: tuple) -> None:
    robot, pose = Robot(), build_pose([4, 1, 2], [0.3, -0.2, 1])
    robot.drive(5)
    robot.buffer.add("tag", stamp_pose("camera", "", 5, CAMERA.inv() * pose), 5)
    cone = stamp_point(BODY, 5, [1, 2, 3])
    cone.transform.rotation = msg.Quaternion(*placeholder)
    robot.buffer.add("cone", cone, 5)
    snapshot = robot.buffer.take_snapshot(5)
    assert measure_gap(snapshot.sightings.seen["tag"], pose) < 1e-9
    assert snapshot.sightings.seen["cone"] == pytest.approx([1, 2, 3])
    atlas = tmesh.fuse([None, snapshot.sightings]).value
    assert find_snapshot([snapshot], atlas, ME) is snapshot


def test_a_sighting_waits_for_odometry_until_it_is_too_old() -> None:
    robot = Robot()
    robot.drive(5)
    robot.see("pad", 5.05)
    robot.see("gate", 5.5)
    assert robot.buffer.take_snapshot(5.5) is None
    robot.drive(5.1)
    assert list(robot.buffer.take_snapshot(5.6).sightings.seen) == ["pad"]
    assert not robot.warnings
    assert robot.buffer.take_snapshot(7.6) is None
    assert robot.warnings == [f"TF has no transform of {BODY!r} at 5.500 s"]


@pytest.mark.parametrize(("frame", "span"), [(ODOM, 2), (BODY, 0.05)])
def test_old_sightings_end_and_sooner_without_odometry(frame: str, span: float) -> None:
    robot = Robot(agent_frame=frame)
    for name, time in zip(LANDMARKS, [10 - 1.1 * span, 10 - 0.9 * span, 10], strict=False):
        robot.drive(time)
        robot.see(name, time)
    sightings = robot.buffer.take_snapshot(10).sightings
    assert set(sightings.seen) == {"gate", "tree"}
    assert (sightings.up is None) == (frame == BODY)


@pytest.mark.parametrize(("has_landmarks", "wanted"), [(True, 5.1), (False, 5.2)])
def test_landmarks_show_which_snapshot_a_map_has(has_landmarks: bool, wanted: float) -> None:
    robot, snapshots = Robot(), []
    for time in (5, 5.1, 5.2):
        robot.drive(time)
        robot.see("pad", time)
        snapshots.append(robot.buffer.take_snapshot(time))
    views = [see_points(agent, 5.1) for agent in range(4)]
    views = [{k: p for k, p in v.items() if has_landmarks or k not in LANDMARKS} for v in views]
    atlas = tmesh.fuse([tmesh.Sightings(view) for view in views], faults=1).value
    assert find_snapshot(snapshots, atlas, ME).time == pytest.approx(wanted)


def test_the_nearest_of_too_many_targets_stay() -> None:
    robot = Robot(agent_frame=BODY)
    for metres in [1e6, *range(100, 0, -1)]:
        robot.buffer.add(str(metres), stamp_point(BODY, 5, [metres, 0, 0]), 5)
    assert set(robot.buffer.take_snapshot(5).sightings.seen) == set(map(str, range(1, 65)))
    assert robot.warnings == ["'1000000.0' is over 50,000 metres away"]


@pytest.mark.parametrize(
    ("name", "time", "x", "reason"),
    [
        ("robot1", 5, 1, "none of the other members"),
        ("robot4", 5, 1, "none of the other members"),
        ("", 5, 1, "must take 1 to"),
        ("pad", 2.9, 1, "2.100 s off the clock"),
        ("pad", 7.1, 1, "2.100 s off the clock"),
        ("pad", 5, math.nan, "the translation"),
    ],
)
def test_a_bad_sighting_is_refused(name: str, time: float, x: float, reason: str) -> None:
    stamped = stamp_point(BODY, time, [0, 0, 0])
    stamped.transform.translation.x = x
    with pytest.raises(tmesh.InvalidInput, match=reason):
        Robot().buffer.add(name, stamped, 5)


@pytest.mark.parametrize(("frame", "reason"), [("lidar", "no path"), ("a", "a loop")])
def test_a_frame_outside_the_robots_tree_is_named(frame: str, reason: str) -> None:
    transforms = TransformBuffer()
    for parent, child in ["ab", "ba"]:
        transforms.add(stamp_pose(parent, child, 5, build_pose([1, 0, 0], [0, 0, 1])))
    with pytest.raises(tmesh.InvalidInput, match=f"{reason}.*'{frame}'"):
        transforms.look_up(ODOM, frame, 5)
    transforms.keep_between(6, 7)
    assert not transforms.has_parent("a")


def test_any_two_frames_of_a_tree_are_related_without_the_frames_above_them() -> None:
    frames = {"base": "odom", "mast": "base", "camera": "mast", "arm": "base", "hand": "arm"}
    poses = {name: build_pose([n, 1, -n], [0.3, n, 0]) for n, name in enumerate(["odom", *frames])}
    transforms = TransformBuffer()
    for child, parent in frames.items():
        time = 9 if parent == "odom" else 5
        transforms.add(stamp_pose(parent, child, time, poses[parent].inv() * poses[child]))
    for target, source in itertools.product(frames, repeat=2):
        truth = (poses[target].inv() * poses[source]).as_matrix()
        assert transforms.look_up(target, source, 5) == pytest.approx(truth, abs=1e-9)


def test_a_frames_newest_transform_replaces_its_others() -> None:
    transforms = TransformBuffer()

    def add(parent: str, time: float, x: float, is_static: bool = False) -> None:
        pose = build_pose([x, 0, 0], [0, 0, 0])
        transforms.add(stamp_pose(parent, "arm", time, pose), is_static=is_static)

    add("base", 0, 7, is_static=True)
    add("base", 1, 7)  # a copy on /tf needs no successor
    assert transforms.look_up("base", "arm", 9)[0, 3] == 7
    for link in [("base", 2, 1), ("base", 3, 2), ("rail", 4, 5)]:
        add(*link)
    assert [transforms.look_up("base", "arm", t)[0, 3] for t in (1, 2.5, 3.5)] == [7, 1.5, 2]
    with pytest.raises(tmesh.InvalidInput, match="no transform"):
        transforms.look_up("rail", "arm", 5)
    add("rail", 0, 8, is_static=True)
    assert [transforms.look_up("rail", "arm", t)[0, 3] for t in (4, 5)] == [5, 8]


def test_up_is_against_the_z_of_odometry_in_north_east_down() -> None:
    robot = Robot(agent_frame="odom_ned")
    robot.transforms.add(stamp_pose("odom_ned", BODY, 5, build_pose([0, 0, 0], [math.pi, 0, 0])))
    robot.see("pad", 5)
    assert robot.buffer.take_snapshot(5).sightings.up == pytest.approx([0, 0, 1])


@pytest.mark.parametrize(("is_renumbered", "kept"), [(False, {"gate", 2}), (True, {"gate"})])
def test_a_reopened_stream_gets_the_sightings_that_still_hold(is_renumbered, kept) -> None:
    robot = Robot()
    robot.drive(5)
    robot.see("gate", 5)
    robot.buffer.add("robot2", stamp_point("camera", 5, [1, 2, 3]), 5)
    assert robot.buffer.take_snapshot(5)
    robot.buffer.resume(3, is_renumbered)
    assert robot.buffer.take_snapshot(5).sightings.seen.keys() == kept
    assert robot.buffer.take_snapshot(5) is None
