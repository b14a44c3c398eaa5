"""Any ROS 2 message becomes evidence that can be encoded, or raises `InvalidInput`."""

import contextlib
import json
import os
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tmesh import InvalidInput
from tmesh.fusion import encode_evidence
from tmesh.node.ros.settings import BridgeSettings

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")

from tmesh.node.ros import messages as msg
from tmesh.node.ros.translator import Translator

#: `make fuzz` sets the number of inputs, and a seed.
FUZZ = settings(
    max_examples=int(os.environ.get("TMESH_FUZZ", "150")),
    derandomize="TMESH_FUZZ" not in os.environ,
    database=None,
)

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
