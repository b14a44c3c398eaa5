"""A stand-in for a robot's ROS 2 software. Its definitions and bytes come from `rosbags`."""

import contextlib
import functools
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from cyclonedds.domain import Domain, DomainParticipant
from cyclonedds.idl import make_idl_struct, types
from cyclonedds.pub import DataWriter
from cyclonedds.qos import Policy, Qos
from cyclonedds.sub import DataReader
from cyclonedds.topic import Topic
from rosbags.interfaces import Nodetype
from rosbags.typesys import Stores, get_types_from_msg, get_typestore

from tests.waiting import wait_until
from tmesh_robots.poses.ros.dds import LOOPBACK_CONFIG

STORE = get_typestore(Stores.ROS2_JAZZY)
_PACKAGES = ("builtin_interfaces", "std_msgs", "geometry_msgs", "tf2_msgs", "rosgraph_msgs")
_PACKAGES += ("nav_msgs", "sensor_msgs", "uwb_msgs")

#: The definitions of a radio's own message, which has no header.
CUSTOM = {"Echo": "uint16 id\nfloat32 dis", "Echoes": "uint8 TAG=2\nfloat32[3] eop\nEcho[] nodes"}
for _name, _text in CUSTOM.items():
    STORE.register(get_types_from_msg(_text, f"uwb_msgs/msg/{_name}"))

FULL_NAMES = {name.split("/")[-1]: name for name in STORE.types if name.startswith(_PACKAGES)}

_DEFAULT_QOS = (Policy.Reliability.Reliable(10**9), Policy.History.KeepLast(10))
LATCHED = Policy.Durability.TransientLocal


def build_message(name: str, *fields: object) -> Any:
    return STORE.types[FULL_NAMES[name]](*fields)


def build_transform(parent: str, child: str, seconds: float, xyz: Any, xyzw: Any = None) -> Any:
    header = build_message("Header", build_time(seconds), parent)
    turn = build_message("Quaternion", *((0, 0, 0, 1) if xyzw is None else xyzw))
    transform = build_message("Transform", build_message("Vector3", *xyz), turn)
    return build_message("TransformStamped", header, child, transform)


def stamp_pose(parent: str, child: str, seconds: float, pose: Any) -> Any:
    return build_transform(parent, child, seconds, pose.translation, pose.rotation.as_quat())


def build_odometry(parent: str, child: str, seconds: float, pose: Any) -> Any:
    place = build_message("Point", *pose.translation)
    motion = build_message("Pose", place, build_message("Quaternion", *pose.rotation.as_quat()))
    twist = build_message("Twist", *[build_message("Vector3", 0, 0, 0)] * 2)
    return build_message(
        "Odometry",
        build_message("Header", build_time(seconds), parent),
        child,
        build_message("PoseWithCovariance", motion, np.zeros(36)),
        build_message("TwistWithCovariance", twist, np.zeros(36)),
    )


def build_range(frame: str, seconds: float, metres: float) -> Any:
    header = build_message("Header", build_time(seconds), frame)
    return build_message("Range", header, 0, 0, 0, 0, metres, 0)


def build_time(seconds: float) -> Any:
    return build_message("Time", *divmod(round(seconds * 1e9), 10**9))


@contextlib.contextmanager
def run_bridge(
    home: Path, domain: int, log: Path, *words: str, prefix: Sequence[str] = ()
) -> Iterator[subprocess.Popen]:
    """Run `tmesh ros` until the block ends. `prefix` is a command that starts it."""
    command = [*prefix, sys.executable, "-m", "tmesh", "ros", home, f"--domain={domain}", *words]
    with log.open("w") as output, subprocess.Popen(command, stderr=output) as bridge:
        try:
            await_truthy(lambda: "waiting for" in log.read_text() or bridge.poll() is not None)
            assert bridge.poll() is None, log.read_text()
            yield bridge
        finally:
            bridge.terminate()


@contextlib.contextmanager
def open_machine(*command: str) -> Iterator[tuple[int, list[str]]]:
    """Yield the process that holds a new namespace, and the command that enters it."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([*command, "sh", "-c", "echo; exec cat"], **pipes) as holder:
        if not holder.stdout.readline():
            pytest.skip("this user cannot create network namespaces")
        yield holder.pid, ["nsenter", f"-t{holder.pid}", "-U", "-n", "--preserve-credentials"]


def await_truthy(poll: Callable[[], Any]) -> Any:
    """Return the first true result of `poll`. A poll that publishes sets the pace of a sensor."""
    return wait_until(poll, pause=0.05)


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
    if node_type == Nodetype.ARRAY:
        return types.array[_convert_field(*detail[0]), detail[1]]
    return str if detail[0] == "string" else getattr(types, detail[0])


class Peer:
    """Publishes with the default quality of service of ROS 2, and subscribes as a latecomer."""

    def __init__(self, domain: int, config: str = LOOPBACK_CONFIG) -> None:
        self._domain = Domain(domain, config)
        self._participant = DomainParticipant(domain)
        self._writers: dict[str, DataWriter] = {}
        self._readers: dict[str, DataReader] = {}

    def open_endpoint(self, role: type, topic: str, name: str, *policies: object) -> Any:
        """Return a new reader or writer, whose `policies` replace the default ones."""
        dds_topic = Topic(self._participant, f"rt{topic}", _build_carrier(FULL_NAMES[name]))
        return role(self._participant, dds_topic, Qos(*policies, base=Qos(*_DEFAULT_QOS)))

    def publish_message(self, topic: str, message: Any, *policies: object) -> None:
        if topic not in self._writers:
            name = message.__msgtype__.split("/")[-1]
            self._writers[topic] = self.open_endpoint(DataWriter, topic, name, *policies)
        sample = object.__new__(_build_carrier(message.__msgtype__))
        sample.message = message
        self._writers[topic].write(sample)

    def read_latest(self, topic: str, name: str) -> Any:
        """Return the newest message of a latched topic, or None."""
        if topic not in self._readers:
            self._readers[topic] = self.open_endpoint(DataReader, topic, name, LATCHED)
        samples = self._readers[topic].read(10)
        return next((s.message for s in samples[::-1] if s.sample_info.valid_data), None)

    def take_new(self, topic: str, name: str) -> list[Any]:
        """Return a topic's messages since the last call."""
        if topic not in self._readers:
            history = Policy.History.KeepAll
            self._readers[topic] = self.open_endpoint(DataReader, topic, name, history)
        return [s.message for s in self._readers[topic].take(1000) if s.sample_info.valid_data]
