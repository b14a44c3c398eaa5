"""Any ROS 2 message becomes evidence that can be encoded, or raises `InvalidInput`."""

import contextlib
import json
import os
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh import InvalidInput
from tmesh.fusion import check_report, encode_evidence
from tmesh.node.ros.settings import BridgeSettings

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh.node.ros import messages as msg
from tmesh.node.ros.sightings import SightingBuffer
from tmesh.node.ros.transforms import TransformBuffer
from tmesh.node.ros.translator import Translator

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
