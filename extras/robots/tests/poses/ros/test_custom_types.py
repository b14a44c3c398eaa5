"""A driver's own message reaches the bridge, whichever release of ROS 2 built it."""

from pathlib import Path

import pytest

pytest.importorskip("cyclonedds", reason="`make robots` installs cyclonedds")
pytest.importorskip("rosbags", reason="`make robots` installs rosbags")

from cyclonedds.domain import DomainParticipant
from cyclonedds.idl import make_idl_struct, types
from cyclonedds.pub import DataWriter
from cyclonedds.topic import Topic
from rosbags.typesys import Stores, get_types_from_msg, get_typestore

from extras.robots.tests.poses.bags.recordings import build_message
from tests.ports import find_free_domain
from tmesh_robots.poses.ros import messages as msg
from tmesh_robots.poses.ros.custom_types import build_type
from tmesh_robots.poses.ros.dds import Participant, take_messages

from .peer import await_truthy

NAME, DEFINITION = "radio/msg/Ranges", "sensor_msgs/Range[] ranges\nuint16 tag"


@pytest.mark.parametrize("variance", [[], [0.25]], ids=["Humble", "Iron"])
def test_a_nested_range_arrives_in_either_layout(tmp_path: Path, variance: list[float]) -> None:
    (tmp_path / "Ranges.msg").write_text(DEFINITION)
    bridge = Participant(domain := find_free_domain())
    reader = bridge.create_reader("/uwb", build_type(NAME, [tmp_path]), reliable=False)
    names = ["field_of_view", "min_range", "max_range", "range", "variance"][: 4 + len(variance)]
    fields = {"header": msg.Header, "radiation_type": types.uint8}
    fields |= dict.fromkeys(names, types.float32)
    reading = make_idl_struct("Range", "sensor_msgs::msg::dds_::Range_", fields)
    fields = {"ranges": types.sequence[reading], "tag": types.uint16}
    driver = make_idl_struct("Ranges", "radio::msg::dds_::Ranges_", fields)
    participant = DomainParticipant(domain)
    writer = DataWriter(participant, Topic(participant, "rt/uwb", driver))
    if not variance:  # unlike Humble itself, this driver announces its fields
        await_truthy(lambda: [*bridge.find_mismatches()] and "/uwb" in bridge.misfits)
        older = build_type(NAME, [tmp_path], is_humble=True)
        reader = bridge.create_reader("/uwb", older, reliable=False)
    sent = [reading(msg.Header(msg.Time(1, 0), "a"), 0, 0, 0, 9, m, *variance) for m in (2.5, 4)]
    [message] = await_truthy(lambda: writer.write(driver(sent, 7)) or take_messages(reader))
    assert ([each.range for each in message.ranges], message.tag) == ([2.5, 4], 7)


def test_the_usual_type_also_decodes_the_bytes_of_humble(tmp_path: Path) -> None:
    (tmp_path / "Ranges.msg").write_text(DEFINITION)
    (humble := get_typestore(Stores.ROS2_HUMBLE)).register(get_types_from_msg(DEFINITION, NAME))
    message = build_message(humble, NAME, {"ranges": [{"range": 2.5}], "tag": 7})
    decoded = build_type(NAME, [tmp_path]).deserialize(bytes(humble.serialize_cdr(message, NAME)))
    assert (decoded.ranges[0].range, decoded.tag) == (2.5, 7)


def test_the_hash_of_a_type_is_that_of_the_releases_that_have_hashes(tmp_path: Path) -> None:
    (tmp_path / "Ranges.msg").write_text(DEFINITION)
    (jazzy := get_typestore(Stores.ROS2_JAZZY)).register(get_types_from_msg(DEFINITION, NAME))
    assert build_type(NAME, [tmp_path]).type_hash == jazzy.hash_rihs01(NAME)
