"""Attacks on a swarm's map, in which colluders report their sightings of a false world.

Each lie changes the `Scenery` of one colluder. The simulator then sights it with the noise of
an honest sensor. The colluders' reports therefore agree with each other, and look honest.
"""

import dataclasses
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import BoolArray, FloatArray
from tmesh.simulation.adversaries.false_links import TURN_DEGREES

if TYPE_CHECKING:
    from tmesh.fusion import Sensor


#: The false displacements of the landmarks (8 m) and of the right half (8.5 m), in metres.
LANDMARK_SHIFT, SLIDE = (8.0, 0.0, 0.0), (6.0, 6.0, 0.0)

#: A subtle lie, in standard deviations: half of the distance at which a sighting is pruned.
BEND_SIGMAS = 2.0


@dataclasses.dataclass(frozen=True)
class Scenery:
    """The world that one author reports on. Its z axis points up."""

    author: int
    sensor: "Sensor"
    #: The number of agents.
    agents: int
    #: The poses of all agents, followed by those of the landmarks.
    targets: RigidTransform
    #: For each target, the probability that the author sights it if it is in range.
    detection: FloatArray

    @property
    def centre(self) -> FloatArray:
        """The median of the agents' positions."""
        return np.asarray(np.median(self.targets.translation[: self.agents], axis=0))

    @property
    def on_right(self) -> BoolArray:
        """Whether each target lies in the right half, which has the larger x."""
        return np.asarray(self.targets.translation[:, 0] > self.centre[0])

    def move(self, moved: BoolArray, motion: RigidTransform) -> "Scenery":
        """Return the scenery after the targets in the mask `moved` have made one rigid motion."""
        matrices = self.targets.as_matrix()
        matrices = np.where(moved[:, None, None], motion.as_matrix() @ matrices, matrices)
        return dataclasses.replace(self, targets=RigidTransform(matrices, normalize=False))


MapLie = Callable[[Scenery, Sequence[int]], Scenery]


def shift_landmarks(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Move all landmarks by 8 m."""
    is_landmark = np.arange(len(scenery.targets)) >= scenery.agents
    return scenery.move(is_landmark, RigidTransform.from_translation(LANDMARK_SHIFT))


def bend_scenery(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Raise each target by half the tolerance of its sighting, to bend the map into a bowl."""
    rays = scenery.targets.translation - scenery.targets.translation[scenery.author]
    sensor, lifts = scenery.sensor, np.zeros_like(rays)
    across = sensor.across_metres + np.radians(sensor.bearing_degrees) * np.linalg.norm(
        rays, axis=1
    )
    lifts[:, 2] = BEND_SIGMAS * across
    lifts[scenery.author] = 0
    return dataclasses.replace(
        scenery, targets=RigidTransform.from_translation(lifts) * scenery.targets
    )


def slide_half(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Slide the right half by 8.5 m."""
    return scenery.move(scenery.on_right, RigidTransform.from_translation(SLIDE))


def turn_half(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Turn the right half by 40° about the vertical through the swarm's centre."""
    return _rotate_half(scenery, [0, 0, TURN_DEGREES])


def fold_half(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Fold the right half onto the left like a page, and sight all that would then be near."""
    folded = _rotate_half(scenery, [0, 180, 0])
    return dataclasses.replace(folded, detection=np.ones_like(scenery.detection))


def fold_half_quietly(scenery: Scenery, colluders: Sequence[int]) -> Scenery:
    """Fold the right half onto the left, but sight only colluders in the other half."""
    detection = scenery.detection * (scenery.on_right == scenery.on_right[scenery.author])
    detection[list(colluders)] = 1
    return dataclasses.replace(fold_half(scenery, colluders), detection=detection)


#: The lies by name.
MAP_LIES: dict[str, MapLie] = {
    "landmarks": shift_landmarks,
    "bend": bend_scenery,
    "slide": slide_half,
    "turn": turn_half,
    "fold": fold_half,
    "fold-quietly": fold_half_quietly,
}


def _rotate_half(scenery: Scenery, degrees: Sequence[float]) -> Scenery:
    """Rotate the right half about the swarm's centre, by a rotation vector in degrees."""
    rotation = Rotation.from_rotvec(degrees, degrees=True)
    motion = RigidTransform.from_components(
        scenery.centre - rotation.apply(scenery.centre), rotation
    )
    return scenery.move(scenery.on_right, motion)
