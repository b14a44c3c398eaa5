"""Four robots that drive in circles among landmarks: the truth for the tests of maps."""

from typing import Any

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

LANDMARKS = {"mast": [2, 5, 4], "gate": [11, 1, 0], "tree": [6, 12, 2], "pad": [-3, -2, 0]}
CENTRES = np.array([[0, 0, 0], [8, 0, 1], [8, 8, 0], [0, 8, 2]])


def build_pose(xyz: Any, rotation_vector: Any) -> RigidTransform:
    return RigidTransform.from_components(xyz, Rotation.from_rotvec(rotation_vector))


#: The camera on each body.
CAMERA = build_pose([0.3, 0, 0.5], [1.2, -1.2, 1.2])


def find_body(agent: int, time: float) -> RigidTransform:
    """Return a robot's true pose. It drives at 1 m/s, turns at 0.5 rad/s, and is tilted."""
    angle = 0.5 * time + agent
    place = CENTRES[agent] + [2 * np.cos(angle), 2 * np.sin(angle), 0]
    return build_pose(place, [0, 0, angle]) * build_pose([0, 0, 0], [0.1, -0.2, 0])


def find_odom(agent: int) -> RigidTransform:
    """Return the true pose of the frame in which a robot's odometry began."""
    return build_pose([5 - agent, 3 * agent, 1], [0, 0, 2 - agent])


def see_points(agent: int, time: float) -> dict[int | str, np.ndarray]:
    """Return the landmarks and the other robots in a robot's body frame."""
    others = {other: find_body(other, time).translation for other in range(4) if other != agent}
    into_body = find_body(agent, time).inv()
    return {key: into_body.apply(point) for key, point in (LANDMARKS | others).items()}


def read_pose(stamped: Any) -> RigidTransform:
    shift, turn = stamped.transform.translation, stamped.transform.rotation
    rotation = Rotation.from_quat([turn.x, turn.y, turn.z, turn.w])
    return RigidTransform.from_components([shift.x, shift.y, shift.z], rotation)


def measure_gap(first: RigidTransform, second: RigidTransform) -> float:
    """Return the distance of two poses in metres, plus their angle in radians."""
    gap = first.inv() * second
    return np.linalg.norm(gap.translation) + gap.rotation.magnitude()
