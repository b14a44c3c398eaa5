"""Building the stamps and transforms that the bridge publishes, without any I/O."""

from collections.abc import Mapping

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.ros import messages

#: For each child frame: its parent, and the 4×4 motion from the child into the parent.
Tree = Mapping[str, tuple[str, FloatArray]]


def build_stamp(seconds: float) -> messages.Time:
    """Convert seconds to a stamp, in whole microseconds."""
    whole, microseconds = divmod(round(seconds * 10**6), 10**6)
    return messages.Time(whole, 1000 * microseconds)


def build_transforms(tree: Tree, time: float) -> list[messages.TransformStamped]:
    """Convert a tree to the transforms of TF, all with the stamp `time`."""
    if not tree:
        return []
    stamp, motions = build_stamp(time), np.array([motion for _, motion in tree.values()])
    turns = Rotation.from_matrix(motions[:, :3, :3]).as_quat(canonical=True).tolist()
    shifts = motions[:, :3, 3].tolist()
    return [
        messages.TransformStamped(
            messages.Header(stamp, parent),
            child,
            messages.Transform(messages.Vector3(*shift), messages.Quaternion(*turn)),
        )
        for (child, (parent, _)), shift, turn in zip(tree.items(), shifts, turns, strict=True)
    ]
