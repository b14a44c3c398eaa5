"""Converting certified maps to a TF tree by REP 105, without any I/O.

A map's own frame moves with one of its robots, but REP 105 wants frames that stand still. The tree
therefore hangs from the frame of the surveyed landmarks, or else from this robot's odometry.
A frame has one parent in TF. So each bridge names its frames after its namespace, and gives a
parent to no other frame than its own robot's odometry.
"""

from collections.abc import Callable

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import Map
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.ros.settings import BridgeSettings
from tmesh_robots.poses.ros.sightings import Snapshot
from tmesh_robots.poses.ros.survey import fit_landmarks
from tmesh_robots.poses.ros.transforms import Tree


class TreeBuilder:
    """Builds one robot's TF tree from each map.

    The names of the new frames start with `prefix`. A place without a pose needs a support above
    `faults`. The callback `warn` gets the reason whenever odometry replaces the surveyed landmarks.
    """

    def __init__(
        self,
        settings: BridgeSettings,
        agent: int,
        prefix: str,
        faults: int,
        warn: Callable[[str], None],
    ) -> None:
        self._settings, self._agent, self._prefix = settings, agent, prefix
        self.faults, self._warn = faults, warn
        self._odom, self._body = settings.name_frames(agent)
        #: The last motion from the odometry's frame into the world's, and its sightings' time.
        self._correction: FloatArray | None = None
        self._corrected_at = -np.inf

    def build(self, atlas: Map, own: Snapshot | None) -> Tree:
        """Return the tree of a map. Raises `InvalidInput` if it fits no fixed frame.

        `own` has the robot's own sightings in this map.
        """
        if self._odom == self._body:  # without odometry, the correction is an outdated pose
            self._correction, self._corrected_at = None, -np.inf
        into_odom = None
        if own is not None and self._agent in atlas.poses:
            into_odom = own.body @ np.linalg.inv(atlas.poses[self._agent].as_matrix())
        if self._settings.landmarks:
            parent, into_parent = self._settings.world_frame, self._fix_world(atlas, into_odom)
            # Once the robot has moved on, others' sightings pull its pose away from its odometry.
            if own is not None and into_odom is not None and own.time > self._corrected_at:
                self._correction = into_parent @ np.linalg.inv(into_odom)
                self._corrected_at = own.time
        elif into_odom is not None:
            parent, into_parent = self._odom, into_odom
        else:
            raise InvalidInput("the map has no pose for this robot")
        motions = self._list_motions(atlas, into_parent)
        if self._correction is not None:
            motions[self._odom] = self._correction
        return {child: (parent, motion) for child, motion in motions.items()}

    def _list_motions(self, atlas: Map, into_parent: FloatArray) -> dict[str, FloatArray]:
        motions = {}
        places: list[tuple[Key, FloatArray]] = [*atlas.positions.items(), *atlas.landmarks.items()]
        for key, point in places:
            name = f"robot{key}" if isinstance(key, int) else f"landmarks/{key}"
            if isinstance(key, int) and key in atlas.poses:
                motions[self._prefix + name] = into_parent @ atlas.poses[key].as_matrix()
            # NUL would end the name early, so that a liar's landmark could pass for another.
            elif atlas.support[key] > self.faults and "\0" not in name:
                motions[self._prefix + name] = motion = np.eye(4)
                motion[:, 3] = into_parent @ [*point, 1]
        return motions

    def _fix_world(self, atlas: Map, into_odom: FloatArray | None) -> FloatArray:
        """Return the motion from the map into the world's frame."""
        try:
            return fit_landmarks(atlas, self._settings, self.faults).motion
        except InvalidInput as error:
            if self._correction is None or into_odom is None:
                raise
            self._warn(str(error))
            return self._correction @ into_odom
