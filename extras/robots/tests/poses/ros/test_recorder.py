"""A robot's messages reach its trail, whichever way they name their peers."""

import dataclasses
import math
from dataclasses import make_dataclass
from typing import Any

import numpy as np
import pytest

import tmesh
from tmesh.fusion import encode_evidence
from tmesh_robots.poses.ros.problems import ProblemLog
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.topics.ranges import RangeRules
from tmesh_robots.poses.topics.transforms import TransformBuffer

from .world import CAMERA, build_pose, find_body

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from rosbags.typesys import Stores, get_typestore

from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.recorder import TrailRecorder

from .peer import (
    build_message,
    build_odometry,
    build_range,
    build_time,
    build_transform,
    stamp_pose,
)

RADIOS = {"7": "1", "2": "robot3"}


def refuse(reason: str) -> None:
    raise tmesh.InvalidInput(reason)


def make_recorder(transforms: Any = None, **options: Any) -> TrailRecorder:
    settings = BridgeSettings({"where": "trail"}, **options)
    return TrailRecorder(settings, "/t", 1, 4, transforms or TransformBuffer(), refuse)


def record_range(topic: str, frame: str, metres: float = 2.5, **options: Any) -> Any:
    """Return the report of robot 1, which gets the same range for three seconds."""
    recorder = make_recorder(odometry="/odom", **options)
    for time in (1, 2, 3):
        recorder.add_odometry(build_odometry("", "", time, build_pose([time, 0, 0], [0] * 3)), time)
        recorder.add_range(topic, build_range(frame, time, metres), time)
        recorder.catch_up(time)
    return encode_evidence(recorder.trail, 1)


def expect_range(target: Any, is_measured: bool = True) -> Any:
    trail = tmesh.Trail()
    for time in (1, 2, 3):
        trail.add_odometry(time, (time, 0, 0, 0))
        if is_measured:
            trail.add_range(time, target, 2.5)
    if target is not None:
        trail.add_peer(target)
    return encode_evidence(trail, 1)


@pytest.mark.parametrize(
    ("topic", "frame", "options", "target"),
    [
        ("/t/ranges", "robot3", {}, 3),
        ("/t/ranges", "/robot3/uwb_link", {}, 3),
        ("/t/ranges", "3", {}, 3),
        ("/t/ranges", "lab/uav3/uwb", {"body_frame": "lab/uav{}/base"}, 3),
        ("/t/ranges", "0x02", {"ranges": RangeRules(radios=RADIOS)}, 3),
        ("/t/ranges", "mast", {}, "mast"),
        ("/t/ranges/robot2", "robot1/uwb", {}, 2),
        ("/uwb/n_2", "", {"ranges": RangeRules(["/uwb/n_{}"])}, 2),
        ("/uwb/n_2", "", {"ranges": RangeRules(["/uwb/n_{}"], radios=RADIOS)}, 3),
        ("/uwb/n_1", "", {"ranges": RangeRules(["/uwb/n_{}"], radios=RADIOS)}, "1"),
        ("/n7/n2", "", {"ranges": RangeRules(["/n{}/n{}"], radios=RADIOS)}, 3),
        ("/n2/n7", "", {"ranges": RangeRules(["/n{}/n{}"], radios=RADIOS)}, 3),
        ("/n2/n1", "", {"ranges": RangeRules(["/n{}/n{}"], radios=RADIOS)}, None),
    ],
)
def test_a_range_finds_its_peer(topic: str, frame: str, options: Any, target: Any) -> None:
    expected = expect_range(target, target is not None)
    assert record_range(topic, frame, **options) == expected


@pytest.mark.parametrize("metres", [0, -1, math.nan, math.inf])
def test_a_failed_range_abstains_and_a_named_peer_stays(metres: float) -> None:
    report = record_range("/t/ranges", "robot3", metres, peers=[1, 2])
    assert report == expect_range(2, is_measured=False)


@pytest.mark.parametrize(
    ("frame", "reason"),
    [("", "names no peer"), ("robot1/uwb", "its own target"), ("4", "none of the other")],
)
def test_a_range_without_a_possible_peer_is_refused(frame: str, reason: str) -> None:
    with pytest.raises(tmesh.InvalidInput, match=reason):
        record_range("/t/ranges", frame)


def test_a_range_of_humble_is_decoded_without_its_variance() -> None:
    humble, name = get_typestore(Stores.ROS2_HUMBLE), "sensor_msgs/msg/Range"
    message = humble.types[name](build_message("Header", build_time(3), "robot2"), 1, 0, 0, 9, 2.5)
    decoded = msg.Range.deserialize(bytes(humble.serialize_cdr(message, name)))
    assert (decoded.header.frame_id, decoded.max_range, decoded.range) == ("robot2", 9, 2.5)


@pytest.mark.parametrize("topic", [None, "/odom"], ids=["TF", "Odometry"])
def test_a_cameras_odometry_and_sightings_count_for_the_body(topic: str | None) -> None:
    transforms, expected = TransformBuffer(), tmesh.Trail()
    recorder = make_recorder(transforms, odometry=topic)
    transforms.add(stamp_pose("camera", "robot1/base_link", 0, CAMERA.inv()), is_static=True)
    for time in (1, 2, 3):
        camera = "robot1/odom", "camera", time, find_body(1, time) * CAMERA
        if topic:
            recorder.add_odometry(build_odometry(*camera), time)
        else:
            transforms.add(stamp_pose(*camera))
        seen = build_transform("camera", "pad", time, CAMERA.inv().apply([4, time, 1]))
        recorder.add_sighting("pad", seen, time)
        recorder.add_height(build_range("", time, 1.5), time)
        recorder.catch_up(time)
        expected.add_odometry(time, find_body(1, time))
        expected.add_sighting(time, "pad", [4, time, 1])
        expected.add_height(time, 1.5)
    assert encode_evidence(recorder.trail, 1) == encode_evidence(expected, 1)


@pytest.mark.parametrize(("antenna", "millimetres"), [(None, 300), ([0, 0, 0], 0)])
def test_a_late_transform_gives_the_antenna_unless_one_is_stated(
    antenna: Any, millimetres: int
) -> None:
    recorder = make_recorder(transforms := TransformBuffer(), odometry="/odom", antenna=antenna)
    for time in (1, 2, 3):
        recorder.add_odometry(build_odometry("", "", time, build_pose([time, 0, 0], [0] * 3)), time)
        recorder.add_range("/t/ranges/robot2", build_range("uwb", time, 2.5), time)
        recorder.catch_up(time)
        transforms.add(build_transform("robot1/base_link", "uwb", 0, [0.3, 0, 0]), is_static=True)
    assert recorder.trail.to_report().antennas[-1].tolist() == [millimetres, 0, 0]


def test_odometry_that_precedes_its_transform_counts_for_the_body() -> None:
    recorder = make_recorder(transforms := TransformBuffer(), odometry="/odom")
    for time in range(1, 6):
        recorder.add_odometry(
            build_odometry("odom", "eye", time, find_body(1, time) * CAMERA), time
        )
        recorder.catch_up(time)
        transforms.add(stamp_pose("eye", "robot1/base_link", time, CAMERA.inv()))
    true = [pytest.approx(1000 * find_body(1, time).translation, abs=1) for time in (2, 3, 4)]
    assert recorder.trail.to_report().points.tolist() == true


def test_a_lasting_problem_is_logged_once_for_each_change(caplog: pytest.LogCaptureFixture) -> None:
    problems = ProblemLog()
    for reason in ["apart", "apart", "2.1 s late", "2.6 s late", "", "2.6 s late"]:
        problems.report("no pose", reason)
    assert caplog.messages == ["no pose: apart", "no pose: 2.1 s late", "no pose: 2.6 s late"]


def test_publishers_that_take_turns_are_named_but_a_restarted_one_is_not(
    caplog: pytest.LogCaptureFixture,
) -> None:
    problems = ProblemLog()
    for publisher in (1, 1, 2, 2, 3):
        problems.check_publisher("base_link", publisher)
    assert not caplog.messages
    problems.check_publisher("base_link", 2)
    assert "several programs publish 'base_link'" in caplog.text


def fly_and_range(measure: Any, **options: Any) -> tuple[TrailRecorder, list[str]]:
    """Record 4 s of flight at 1 m/s. `measure` gives the recorder a time's measurements."""
    settings, warnings = BridgeSettings({"where": "trail"}, odometry="/odom", **options), []
    recorder = TrailRecorder(settings, "/t", 1, 4, TransformBuffer(), warnings.append)
    for time in np.arange(1, 5.01, 0.125):
        measure(recorder, time)
        recorder.catch_up(time)
        recorder.add_odometry(build_odometry("", "", time, find_body(1, time)), time)
        recorder.catch_up(time)
    return recorder, warnings


@pytest.mark.parametrize(
    ("radio", "count"),
    [
        (lambda time: 5 + 0.02 * min(time, 3), 15),
        (lambda time: round(5 + 0.1 * time, 1), 0),
        (lambda time: 2.0, 0),
    ],
    ids=["held", "coarse", "circling"],
)
def test_only_a_fine_radios_repeats_are_dropped_as_its_robot_moves(radio: Any, count: int) -> None:
    def measure(recorder: TrailRecorder, time: float) -> None:
        recorder.add_range("/t/ranges", build_range("mast", time, radio(time)), time)

    recorder, warnings = fly_and_range(measure)
    assert sum("repeats its last range" in warning for warning in warnings) == count
    assert (recorder.trail.to_report().ranges[0, -1] > 0) == (not count)


def test_a_field_of_known_ids_names_the_peers_of_an_array() -> None:
    ranges, anchors = {"2": 3.0, "0": 4.0, "1": 5.0}, {name: [0, 0, 0] for name in "012"}
    message = make_dataclass("Radio", ["nodes", "ranges"])([*map(int, ranges)], [*ranges.values()])
    recorder, _ = fly_and_range(lambda r, t: r.add_range("/t/ranges", message, t), anchors=anchors)
    report = recorder.trail.to_report()
    assert dict(zip(report.targets, report.ranges[:, 1] / 1000, strict=True)) == ranges


def test_a_rangefinders_heights_wait_for_the_attitude() -> None:
    def measure(recorder: TrailRecorder, time: float) -> None:
        body = find_body(1, time)
        message = build_range("", time, body.translation[2] / body.rotation.as_matrix()[2, 2])
        recorder.add_height(dataclasses.replace(message, max_range=9), time)

    assert {*fly_and_range(measure)[0].trail.to_report().heights[:, 1].tolist()} == {1000}


@pytest.mark.parametrize("world", ["map", "map_ned"])
def test_odometry_with_z_down_is_turned_up_and_results_are_turned_back(world: str) -> None:
    recorder = make_recorder(odometry="/odom", world_frame=world)
    into_ned = build_pose([0, 0, 0], np.array([1, 1, 0]) * math.pi / 2**0.5)
    for time in (1, 2, 3):
        stated = into_ned * find_body(1, time) * build_pose([0, 0, 0], [math.pi, 0, 0])
        recorder.add_odometry(build_odometry("odom_ned", "base_frd", time, stated), time)
        recorder.catch_up(time)
    point = (find_body(1, 3) if world == "map" else stated).translation
    assert recorder.trail.to_report().points[-1] == pytest.approx(1000 * point, abs=1)
    atlas = make_dataclass("Atlas", ["corrections"])({1: build_pose([0, 0, 0], [0, 0, 0])})
    correction = recorder.restore_origin(atlas).corrections[1]
    assert correction.apply(stated.translation) == pytest.approx(point)
