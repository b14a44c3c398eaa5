"""A stand-in for a robot's ROS 2 software. Its definitions and bytes come from `rosbags`."""

import functools
import time
from collections.abc import Callable
from typing import Any

from cyclonedds.domain import Domain, DomainParticipant
from cyclonedds.idl import make_idl_struct, types
from cyclonedds.pub import DataWriter
from cyclonedds.qos import Policy, Qos
from cyclonedds.sub import DataReader
from cyclonedds.topic import Topic
from rosbags.interfaces import Nodetype
from rosbags.typesys import Stores, get_typestore

from tmesh.node.ros.dds import LOOPBACK_CONFIG

STORE = get_typestore(Stores.ROS2_JAZZY)
_PACKAGES = ("builtin_interfaces", "std_msgs", "geometry_msgs", "tf2_msgs")
FULL_NAMES = {name.split("/")[-1]: name for name in STORE.types if name.startswith(_PACKAGES)}

_DEFAULT_QOS = (Policy.Reliability.Reliable(10**9), Policy.History.KeepLast(10))


def build_message(name: str, *fields: object) -> Any:
    return STORE.types[FULL_NAMES[name]](*fields)


def await_truthy(poll: Callable[[], Any]) -> Any:
    """Return the first true result of `poll`. The deadline only keeps a failure from hanging."""
    deadline = time.monotonic() + 60
    while not (result := poll()):
        assert time.monotonic() < deadline, "nothing arrived"
        time.sleep(0.05)
    return result


@functools.cache
def _build_carrier(name: str) -> Any:
    """Make a DDS type whose samples carry a message of `rosbags`, which also does the coding."""

    def deserialize(data: bytes) -> Any:
        sample = object.__new__(carrier)
        sample.message = STORE.deserialize_cdr(data, name)
        return sample

    package, _, short = name.split("/")
    fields = {field: _convert_field(*shape) for field, shape in STORE.fielddefs[name][1]}
    carrier = make_idl_struct(short, f"{package}::msg::dds_::{short}_", fields)
    carrier.serialize = lambda sample, **_: bytes(STORE.serialize_cdr(sample.message, name))
    carrier.deserialize = deserialize
    return carrier


def _convert_field(node_type: Nodetype, detail: Any) -> Any:
    if node_type == Nodetype.NAME:
        return _build_carrier(detail)
    if node_type == Nodetype.SEQUENCE:
        return types.sequence[_convert_field(*detail[0])]
    return str if detail[0] == "string" else getattr(types, detail[0])


class Peer:
    """Publishes with the default quality of service of ROS 2, and subscribes as a latecomer."""

    def __init__(self, domain: int) -> None:
        self._domain = Domain(domain, LOOPBACK_CONFIG)
        self._participant = DomainParticipant(domain)
        self._writers: dict[str, DataWriter] = {}
        self._readers: dict[str, DataReader] = {}

    def publish_message(self, topic: str, message: Any) -> None:
        carrier = _build_carrier(message.__msgtype__)
        if topic not in self._writers:
            dds_topic = Topic(self._participant, f"rt{topic}", carrier)
            self._writers[topic] = DataWriter(self._participant, dds_topic, Qos(*_DEFAULT_QOS))
        sample = object.__new__(carrier)
        sample.message = message
        self._writers[topic].write(sample)

    def read_latest(self, topic: str, name: str) -> Any:
        """Return the newest message of a topic, or None."""
        if topic not in self._readers:
            dds_topic = Topic(self._participant, f"rt{topic}", _build_carrier(FULL_NAMES[name]))
            qos = Qos(*_DEFAULT_QOS, Policy.Durability.TransientLocal)
            self._readers[topic] = DataReader(self._participant, dds_topic, qos)
        samples = self._readers[topic].read(10)
        return samples[-1].message if samples else None
