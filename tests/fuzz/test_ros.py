"""Any ROS 2 message becomes evidence that can be encoded, or raises `InvalidInput`."""

import contextlib
import json
import os
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh import InvalidInput
from tmesh.formats.options import parse_pairs
from tmesh.fusion import check_report, encode_evidence
from tmesh_robots.poses.ros.settings import BridgeSettings, parse_domain
from tmesh_robots.poses.topics.ranges import RangeRules
from tmesh_robots.poses.topics.transforms import TransformBuffer

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.recorder import TrailRecorder
from tmesh_robots.poses.ros.sightings import SightingBuffer
from tmesh_robots.poses.ros.translator import Translator

#: `make fuzz` sets the number of inputs, and a seed.
FUZZ = settings(max_examples=int(os.environ.get("TMESH_FUZZ", "150")))

NUMBER = st.just(0.5) | st.floats()
HEADER = st.just(msg.Header(msg.Time(0, 0), "0"))
VECTOR = st.builds(msg.Vector3, NUMBER, NUMBER, NUMBER)
QUATERNION = st.builds(msg.Quaternion, NUMBER, NUMBER, NUMBER, NUMBER)
CHILD = st.integers().map(str) | st.text()
LINK = st.builds(msg.TransformStamped, HEADER, CHILD, st.builds(msg.Transform, VECTOR, QUATERNION))
WEIGHTS = st.dictionaries(st.text(), NUMBER | st.none() | st.text() | st.lists(st.integers()))
MESSAGES = {
    "choice": st.builds(msg.String, st.text() | WEIGHTS.map(json.dumps)),
    "point": st.builds(msg.PointStamped, HEADER, st.builds(msg.Point, NUMBER, NUMBER, NUMBER)),
    "direction": st.builds(msg.Vector3Stamped, HEADER, VECTOR),
    "attitude": st.builds(msg.QuaternionStamped, HEADER, QUATERNION),
    "frames": st.builds(msg.TFMessage, st.lists(LINK, max_size=3)),
}


@FUZZ
@given(st.sampled_from(list(MESSAGES)), st.data())
def test_a_message_is_evidence_or_invalid_input(kind: str, data: Any) -> None:
    translator = Translator(BridgeSettings({kind: kind}, world_frame="0", agent_frame="{}"), 0)
    with contextlib.suppress(InvalidInput):
        encode_evidence(translator.read_evidence(kind, data.draw(MESSAGES[kind])), 0)


FRAME = st.sampled_from(["odom", "body", "camera", "robot0", "robot1", "robot9"]) | st.text()
STAMP = st.builds(msg.Time, st.integers(4, 5) | st.integers(-(2**31), 2**31), st.integers(0, 2**32))
TURN = st.sampled_from([msg.Quaternion(0, 0, 0, 1), msg.Quaternion(0.5, 0.5, 0.5, -0.5)])
MOTION = st.builds(msg.Transform, VECTOR, TURN | QUATERNION)
STAMPED = st.builds(msg.TransformStamped, st.builds(msg.Header, STAMP, FRAME), FRAME, MOTION)


@FUZZ
@given(MOTION, st.lists(st.tuples(STAMPED, st.booleans()), max_size=4), st.lists(STAMPED))
def test_any_transforms_give_sightings_that_a_node_takes(
    odometry: Any, tree: list[Any], sightings: list[Any]
) -> None:
    transforms = TransformBuffer()
    body = msg.TransformStamped(msg.Header(msg.Time(0, 0), "odom"), "body", odometry)
    for stamped, is_static in [(body, True), *tree]:
        transforms.add(stamped, is_static=is_static)
    settings = BridgeSettings({"where": "map"}, agent_frame="odom", body_frame="body")
    buffer = SightingBuffer(settings, 0, 4, transforms, lambda reason: None)
    for stamped in sightings:
        with contextlib.suppress(InvalidInput):
            buffer.add(stamped.child_frame_id, stamped, 5)
    if snapshot := buffer.take_snapshot(5):
        check_report(encode_evidence(snapshot.sightings, 0), 0, 4)


STAMPED_HEADER = st.builds(msg.Header, STAMP, FRAME)
RANGE = st.builds(msg.Range, STAMPED_HEADER, st.just(0), *[NUMBER] * 5)
POSE = st.builds(msg.Pose, st.builds(msg.Point, NUMBER, NUMBER, NUMBER), TURN | QUATERNION)
ESTIMATE = st.builds(msg.PoseWithCovariance, POSE, st.none())
ODOMETRY = st.builds(msg.Odometry, STAMPED_HEADER, FRAME, ESTIMATE, st.none())


@FUZZ
@given(st.sampled_from([None, "/odom"]), MOTION, st.lists(STAMPED | RANGE | ODOMETRY, max_size=8))
def test_any_messages_give_a_trail_that_a_node_takes(
    topic: str | None, motion: Any, messages: list[Any]
) -> None:
    transforms, frames = TransformBuffer(), {"agent_frame": "odom", "body_frame": "body"}
    transforms.add(msg.TransformStamped(msg.Header(msg.Time(5, 0), "odom"), "body", motion))
    settings = BridgeSettings({"where": "trail"}, odometry=topic, **frames)
    recorder = TrailRecorder(settings, "/t", 0, 4, transforms, lambda reason: None)
    for message in messages:
        with contextlib.suppress(InvalidInput):
            if isinstance(message, msg.Odometry):
                recorder.add_odometry(message, 5)
            elif isinstance(message, msg.Range):
                recorder.add_height(message, 5)
                recorder.add_range("/t/ranges", message, 5)
            else:
                transforms.add(message)
                recorder.add_sighting(message.child_frame_id, message, 5)
    recorder.catch_up(5)
    if recorder.trail.has_odometry:
        check_report(encode_evidence(recorder.trail, 0), 0, 4)


PATH = st.sampled_from(["range", "header", "header.frame_id", "header.stamp.sec", "serialize"])
FIELD = st.tuples(st.sampled_from(["range", "peer", "radio", "unit"]), PATH | st.text())


@FUZZ
@given(st.text("/n{}"), st.text("/n1"), st.lists(FIELD.map("=".join), max_size=3), RANGE)
def test_any_rules_give_ranges_or_invalid_input(
    template: str, topic: str, fields: list[str], message: Any
) -> None:
    with contextlib.suppress(InvalidInput):
        rules = RangeRules([template], parse_pairs("--range-fields", fields))
        assert all(peer and metres >= 0 for _, peer, metres in rules.read(topic, message))


@FUZZ
@given(st.text("0189xXf+- ") | st.text())
def test_any_text_is_a_domain_or_invalid_input(text: str) -> None:
    with contextlib.suppress(InvalidInput):
        assert 0 <= parse_domain(text) <= 232
