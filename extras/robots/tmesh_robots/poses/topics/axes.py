"""Turns the frames whose z points down, as their names tell, into those of REP 103."""

import re
from typing import Any

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.support.errors import InvalidInput

#: The end of the name of a frame that is north-east-down or forward-right-down.
MARK = re.compile(r"(?i)(?:^|[_/.-])(ned|frd)$")

#: The motions into east-north-up and into forward-left-up. Each is its own inverse.
NED = np.array([[0.0, 1, 0, 0], [1, 0, 0, 0], [0, 0, -1, 0], [0, 0, 0, 1]])
FRD = np.diag([1.0, -1, -1, 1])


def find_axes(frame: str) -> FloatArray:
    """Return the motion that turns a frame's z up. It is the identity for an unmarked frame."""
    mark = MARK.search(frame)
    return np.eye(4) if not mark else NED if mark[1].lower() == "ned" else FRD


def choose_axes(
    odom: str, body: str, pose: FloatArray, stated: str | None = None
) -> tuple[FloatArray, FloatArray]:
    """Return the motions that turn up the z of the frames `odom` and `body`.

    Drivers often mark only one of them. The `pose` of the upright body then tells the other.
    The `stated` axes, ``enu`` or ``ned``, replace the mark of `odom`.
    """
    world, is_opposed = find_axes(stated or odom), pose[2, 2] < 0
    if stated == "enu":
        return world, FRD if is_opposed and MARK.search(body) else world
    if MARK.search(stated or odom):
        return world, np.eye(4) if is_opposed else FRD
    return (world if is_opposed else NED, FRD) if MARK.search(body) else (world, world)


def is_named_down(odom: str, body: str, body_axes: FloatArray) -> bool:
    """Tell whether `choose_axes` has turned both frames only because `odom` is named NED."""
    return find_axes(odom) is NED and body_axes is FRD and not MARK.search(body)


def read_px4_pose(message: Any) -> FloatArray:
    """Convert PX4's `VehicleOdometry` to a motion with z up, or raise `InvalidInput`."""
    if not (frame := getattr(message, "pose_frame", 0)):
        raise InvalidInput("it states no pose_frame, as PX4 does since 1.14")
    if not (np.isfinite(message.position).all() and 0.9 < np.linalg.norm(message.q) < 1.1):
        raise InvalidInput("PX4 has no estimate")
    pose, turn = np.eye(4), Rotation.from_quat(message.q.astype(float), scalar_first=True)
    pose[:3, :3], pose[:3, 3] = turn.as_matrix(), message.position
    return np.asarray((NED if frame == 1 else FRD) @ pose @ FRD)
