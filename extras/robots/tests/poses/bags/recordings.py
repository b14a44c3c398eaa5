"""Writes bags for tests, with the writers and message definitions of `rosbags`."""

import functools
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from rosbags import rosbag1, rosbag2
from rosbags.interfaces import Nodetype
from rosbags.typesys import Stores, get_types_from_msg, get_typestore

#: The Unix time at which each recording starts.
START = 1_700_000_000


#: The fields of a radio's own messages.
CUSTOM = {"Node": "uint8 id\nuint32 mm", "Nodes": "std_msgs/Header header\nuint8 id\nNode[] nodes"}
CUSTOM["Tag"] = "uint8 id\nfloat64[3] dis_arr"
CUSTOM["Slot"] = "uint8 status\nuint16 hop\nuint16 node\nfloat32 distance"
CUSTOM["Slots"] = "std_msgs/Header header\nSlot[] slots"

PX4_ODOMETRY = "uint64 timestamp\nuint8 pose_frame\nfloat64[3] position\nfloat64[4] q"


class Message(NamedTuple):
    """A message as nested dicts. Fields that are left out get zeros."""

    topic: str
    type: str
    seconds: float  #: of recording, after `START`
    fields: dict[str, Any]


def make_header(seconds: float, frame: str = "map") -> dict[str, Any]:
    sec, nanosec = divmod(START * 10**9 + round(seconds * 1e9), 10**9)
    return {"stamp": {"sec": sec, "nanosec": nanosec}, "frame_id": frame}


def name_axes(numbers: Iterable[float]) -> dict[str, float]:
    return dict(zip("xyzw", numbers, strict=False))


def make_pose(topic: str, seconds: float, point, quaternion=(0, 0, 0, 1), lag=0.0) -> Message:
    pose = {"position": name_axes(point), "orientation": name_axes(quaternion)}
    fields = {"header": make_header(seconds), "pose": pose}
    return Message(topic, "geometry_msgs/msg/PoseStamped", seconds + lag, fields)


def make_transforms(topic: str, seconds: float, parent: str, children: dict) -> Message:
    """Make a message with a SciPy `RigidTransform` for each of the `children`."""
    transforms = [
        {
            "header": make_header(seconds, parent),
            "child_frame_id": child,
            "transform": {
                "translation": name_axes(pose.translation),
                "rotation": name_axes(pose.rotation.as_quat()),
            },
        }
        for child, pose in children.items()
    ]
    return Message(topic, "tf2_msgs/msg/TFMessage", seconds, {"transforms": transforms})


@functools.cache
def load_types(is_ros1: bool):
    types = get_typestore(Stores.ROS1_NOETIC if is_ros1 else Stores.ROS2_JAZZY)
    types.register(get_types_from_msg("float32 secret", "own_msgs/msg/Secret"))
    for name, fields in CUSTOM.items():
        types.register(get_types_from_msg(fields, f"uwb_msgs/msg/{name}"))
    types.register(get_types_from_msg(PX4_ODOMETRY, "px4_msgs/msg/VehicleOdometry"))
    transforms = "geometry_msgs/TransformStamped[] transforms"
    for name in ("tf2_msgs/msg/TFMessage", "tf/msg/tfMessage"):
        types.register(get_types_from_msg(transforms, name))
    return types


def build_message(types, name: str, fields: dict[str, Any]):
    values = {}
    for field, (node, detail) in types.fielddefs[name][1]:
        if node == Nodetype.BASE:
            values[field] = fields.get(field, "" if detail[0] == "string" else 0)
        elif node == Nodetype.NAME:
            values[field] = build_message(types, detail, fields.get(field, {}))
        elif node == Nodetype.ARRAY:
            values[field] = np.array(fields.get(field, [0] * detail[1]), float)
        else:
            values[field] = [build_message(types, detail[0][1], each) for each in fields[field]]
    return types.types[name](**values)


def write_bag(path: Path, messages: Iterable[Message], form: str = "sqlite3", encode=None) -> Path:
    """Write a bag in a `form` such as "ros1", "ros1 lz4", "sqlite3 file" or "mcap message".

    `encode` may replace the function that turns a message and its type's name into bytes.
    """
    storage, _, compression = form.upper().partition(" ")
    types = load_types(is_ros1 := storage == "ROS1")
    if is_ros1:
        writer = rosbag1.Writer(path)
        if compression:
            writer.set_compression(rosbag1.Writer.CompressionFormat[compression])
    else:
        writer = rosbag2.Writer(path, version=9, storage_plugin=rosbag2.StoragePlugin[storage])
        if compression:
            mode = rosbag2.CompressionMode[compression]
            writer.set_compression(mode, rosbag2.CompressionFormat.ZSTD)
    encode = encode or (types.serialize_ros1 if is_ros1 else types.serialize_cdr)
    with writer:
        connect = functools.cache(functools.partial(writer.add_connection, typestore=types))
        for topic, name, seconds, fields in sorted(messages, key=lambda each: each.seconds):
            data = encode(build_message(types, name, fields), name)
            writer.write(connect(topic, name), START * 10**9 + round(seconds * 1e9), data)
    return path
