"""The standard messages of ROS that hold evidence, and their conversion."""

import json
import math
from collections.abc import Mapping
from operator import attrgetter
from typing import Any

from scipy.spatial.transform import Rotation

from tmesh.formats.tables.numbers import is_unit_length
from tmesh.fusion import Attitude, Choice, Direction, Evidence, Point
from tmesh.support.errors import InvalidInput

TRANSFORMS, FIX, IMU = "tf2_msgs/msg/TFMessage", "sensor_msgs/msg/NavSatFix", "sensor_msgs/msg/Imu"

ODOMETRY, RANGE = "nav_msgs/msg/Odometry", "sensor_msgs/msg/Range"
POINT = "geometry_msgs/msg/PointStamped"

#: The types that can be odometry.
POSES = (ODOMETRY, "geometry_msgs/msg/PoseStamped", "geometry_msgs/msg/PoseWithCovarianceStamped")
PX4_ODOMETRY = "px4_msgs/msg/VehicleOdometry"

#: The words of the note that counts invalid messages.
INVALID = "samples without valid evidence"


def _name_pose(prefix: str) -> dict[str, str]:
    return {"point": f"{prefix}position", "attitude": f"{prefix}orientation"}


#: For each type of message, the field that holds each kind. The first kind is the default.
FIELDS: Mapping[str, Mapping[str, str]] = {
    "geometry_msgs/msg/Pose": _name_pose(""),
    "geometry_msgs/msg/PoseStamped": _name_pose("pose."),
    "geometry_msgs/msg/PoseWithCovarianceStamped": _name_pose("pose.pose."),
    ODOMETRY: _name_pose("pose.pose."),
    "geometry_msgs/msg/TransformStamped": {
        "point": "transform.translation",
        "attitude": "transform.rotation",
    },
    POINT: {"point": "point"},
    FIX: {"point": ""},
    "geometry_msgs/msg/QuaternionStamped": {"attitude": "quaternion"},
    IMU: {"attitude": "orientation"},
    "geometry_msgs/msg/Vector3Stamped": {"direction": "vector"},
    "sensor_msgs/msg/MagneticField": {"direction": "magnetic_field"},
    "std_msgs/msg/String": {"choice": "data"},
    TRANSFORMS: {"map": "transforms", "frames": "transforms"},
}


def extract_field(message: Any, message_type: str, kind: str) -> Any:
    """Return a message's text or numbers for `kind`, or None if it states that it has none."""
    if message_type == FIX:
        has_fix = message.status.status >= 0 and abs(message.latitude) <= 90
        return (message.latitude, message.longitude, message.altitude) if has_fix else None
    if message_type == IMU and message.orientation_covariance[0] == -1:
        return None
    field = attrgetter(FIELDS[message_type][kind])(message)
    return field if kind == "choice" else list_components(field)


def list_components(vector: Any) -> tuple[float, ...]:
    """Return x, y and z of a vector, or x, y, z and w of a quaternion."""
    components = vector.x, vector.y, vector.z
    return (*components, vector.w) if hasattr(vector, "w") else components


def convert_field(field: Any, kind: str, tolerance_degrees: float) -> Evidence:
    """Convert the result of `extract_field` to evidence, or raise `InvalidInput`."""
    if field is None:
        raise InvalidInput("the sensor states that it has no estimate")
    if kind == "point":
        return Point(field)
    if kind == "direction":
        return Direction(field, tolerance_degrees)
    if kind == "attitude":
        return Attitude(convert_quaternion(field), tolerance_degrees)
    try:  # as in `tmesh ros`, a string is a label, or weights as JSON
        weights = json.loads(field) if field.lstrip().startswith("{") else field
    except ValueError, RecursionError:
        raise InvalidInput("the weights are no valid JSON") from None
    return Choice(weights)


def convert_quaternion(quaternion: tuple[float, ...]) -> Rotation:
    """Convert x, y, z and w to a rotation. Raises `InvalidInput` unless their length is 1."""
    if not is_unit_length(quaternion):
        raise InvalidInput(f"the quaternion has length {math.hypot(*quaternion):.4g}, not 1")
    return Rotation.from_quat(quaternion)
