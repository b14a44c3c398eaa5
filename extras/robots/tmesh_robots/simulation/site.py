"""The simulated site of a map: true poses and landmarks, noisy sightings, and a map's error."""

import dataclasses
import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any, Literal, Self

import numpy as np
from scipy.spatial.transform import RigidTransform, Rotation

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.fusion import Map, Sensor, Sightings
from tmesh_robots.poses.maps.sightings import MAX_SIGHTINGS
from tmesh_robots.simulation.false_worlds import MapLie, Scenery

#: The optional parts of a report: the seen agents' orientations, `up` and `position`.
Extra = Literal["orientations", "up", "position"]

#: The noise of a map's sensors: metres and a share along the ray, metres and radians across it.
#: A camera knows bearings better than ranges, and a radio the reverse.
SENSOR_NOISE = {
    "round": (0.05, 0.01, 0.05, 0.01),
    "camera": (0.03, 0.04, 0.01, 0.004),
    "radio": (0.08, 0.0, 0.02, 0.05),
}

#: A site for 64 agents measures 100 × 100 × 10 m and has 16 landmarks. Others are as dense.
SQUARE_METRES_PER_AGENT, HEIGHT_METRES, AGENTS_PER_LANDMARK = 100**2 / 64, 10.0, 4

#: The name of the first landmark.
PAD = "pad"


#: Typical sensors by name.
SENSORS = {
    name: Sensor(
        metres=metres,
        range_share=range_share,
        across_metres=across_metres,
        bearing_degrees=math.degrees(bearing),
        max_range=30,
    )
    for name, (metres, range_share, across_metres, bearing) in SENSOR_NOISE.items()
}


@dataclasses.dataclass(frozen=True)
class Site:
    """The truth behind a map, in metres. Its z axis points up."""

    #: The transforms from the agents' frames into the site's, as one stack.
    poses: RigidTransform
    landmarks: dict[str, FloatArray]

    @classmethod
    def draw(cls, places: FloatArray, attitudes: Rotation, rng: np.random.Generator) -> Self:
        """Scale the agents' `places` on the unit square to a site; draw heights and landmarks."""
        agents = len(places)
        side = _compute_side(agents)
        size = np.array([side, side, HEIGHT_METRES])
        positions = size * np.column_stack([places, rng.random(agents)])
        marks = size * rng.random((math.ceil(agents / AGENTS_PER_LANDMARK), 3))
        names = [PAD, *(f"tag{number}" for number in range(1, len(marks)))]
        poses = RigidTransform.from_components(positions, attitudes)
        return cls(poses, dict(zip(names, marks, strict=True)))

    def move(self, places: FloatArray) -> Self:
        """Return the site with the agents at other `places` of the unit square, as high as now."""
        heights = self.poses.translation[:, 2]
        positions = np.column_stack([_compute_side(len(places)) * places, heights])
        poses = RigidTransform.from_components(positions, self.poses.rotation)
        return dataclasses.replace(self, poses=poses)

    @cached_property
    def keys(self) -> list[int | str]:
        """The agents' numbers, followed by the landmarks' names."""
        return [*range(len(self.poses)), *self.landmarks]

    @cached_property
    def targets(self) -> RigidTransform:
        """The pose of each of the `keys`."""
        marks = RigidTransform.from_translation(np.reshape([*self.landmarks.values()], (-1, 3)))
        return RigidTransform.concatenate([self.poses, marks])

    @cached_property
    def places(self) -> dict[int | str, FloatArray]:
        """The position of each of the `keys`."""
        return dict(zip(self.keys, self.targets.translation, strict=True))

    def align(self, positions: Mapping[Any, FloatArray]) -> RigidTransform:
        """Return the motion that best lays the `positions` of some `keys` onto the true ones."""
        true, given = np.array([(self.places[key], positions[key]) for key in positions]).swapaxes(
            0, 1
        )
        true_centre, given_centre = true.mean(axis=0), given.mean(axis=0)
        # SciPy's align_vectors warns of points in one line.
        left, _, right = np.linalg.svd((true - true_centre).T @ (given - given_centre))
        left[:, 2] *= np.sign(np.linalg.det(left @ right))
        rotation = Rotation.from_matrix(left @ right)
        return RigidTransform.from_components(true_centre - rotation.apply(given_centre), rotation)

    def measure_errors(self, positions: Mapping[int, FloatArray]) -> FloatArray:
        """Return the error in metres of each of the agents' `positions`, after `align`."""
        if not positions:
            return np.zeros(0)
        aligned = self.align(positions).apply([*positions.values()])
        return np.asarray(np.linalg.norm(aligned - self.poses.translation[list(positions)], axis=1))


@dataclasses.dataclass(frozen=True)
class Surveyor:
    """Draws the reports of simulated agents that sight a site.

    Range and bearing err independently, by Gaussian noise of the size that `sensor` states.
    """

    site: Site
    sensor: Sensor = SENSORS["round"]
    #: The probability of sighting a target within the sensor's range.
    detection: float = 0.7
    #: The probability that an honest agent takes a target for another one.
    wrong_identities: float = 0.0
    measures: Collection[Extra] = ()

    def sight(self, author: int, rng: np.random.Generator) -> Sightings:
        """Draw the report of an honest agent."""
        return self._report(self._make_scenery(author), self.wrong_identities, rng)

    def sight_falsely(
        self, author: int, lie: MapLie, colluders: Sequence[int], rng: np.random.Generator
    ) -> Sightings:
        """Draw the report of one of the `colluders`, which all tell the same `lie`."""
        return self._report(lie(self._make_scenery(author), colluders), 0.0, rng)

    def _make_scenery(self, author: int) -> Scenery:
        site = self.site
        detection = np.full(len(site.keys), self.detection)
        return Scenery(author, self.sensor, len(site.poses), site.targets, detection)

    def _report(
        self, scenery: Scenery, wrong_identities: float, rng: np.random.Generator
    ) -> Sightings:
        sensor, pose = self.sensor, scenery.targets[scenery.author]
        into_body, targets = pose.inv(), _detect_targets(scenery, rng)
        points = _add_noise(into_body.apply(scenery.targets.translation[targets]), sensor, rng)
        named = _confuse_identities(scenery, targets, wrong_identities, rng)
        seen: dict[int | str, Any] = {}
        for target, name, point in zip(targets.tolist(), named, points, strict=True):
            if "orientations" in self.measures and target < scenery.agents:
                turn = _draw_turn(sensor.orientation_degrees, rng)
                orientation = turn * (into_body * scenery.targets[target]).rotation
                seen[name] = RigidTransform.from_components(point, orientation)
            else:
                seen[self.site.keys[name]] = point
        up = position = None
        if "up" in self.measures:
            up = (_draw_turn(sensor.up_degrees, rng) * into_body.rotation).apply([0, 0, 1])
        if "position" in self.measures:
            position = rng.normal(pose.translation, sensor.position_metres)
        return Sightings(seen, sensor=sensor, up=up, position=position)


def select_placed(fused: Map | None, agents: Iterable[int]) -> dict[int, FloatArray]:
    """Return the position of each of `agents` that has a pose in the map `fused`."""
    return {agent: fused.positions[agent] for agent in agents if fused and agent in fused.poses}


def get_point(sighting: Any) -> FloatArray:
    """Return the point of a sighting, which is either a point or a whole pose."""
    return np.asarray(sighting.translation if isinstance(sighting, RigidTransform) else sighting)


def compute_noise(sensor: Sensor, distance: Any) -> tuple[Any, Any]:
    """Return a sensor's standard deviations along and across the ray, at one or more distances."""
    across = sensor.across_metres + math.radians(sensor.bearing_degrees) * distance
    return sensor.metres + sensor.range_share * distance, across


def _compute_side(agents: int) -> float:
    return math.sqrt(SQUARE_METRES_PER_AGENT * agents)


def _detect_targets(scenery: Scenery, rng: np.random.Generator) -> IntArray:
    """Draw the targets that the author sights. If a report cannot hold all, keep the nearest."""
    places = scenery.targets.translation
    distances = np.linalg.norm(places - places[scenery.author], axis=1)
    near = np.flatnonzero((distances > 0) & (distances <= (scenery.sensor.max_range or math.inf)))
    detected = near[rng.random(len(near)) < scenery.detection[near]]
    return np.sort(detected[np.argsort(distances[detected])[:MAX_SIGHTINGS]])


def _add_noise(points: FloatArray, sensor: Sensor, rng: np.random.Generator) -> FloatArray:
    distances = np.linalg.norm(points, axis=1, keepdims=True)
    along, across = compute_noise(sensor, distances)
    aimed = points + across * np.cross(points / distances, rng.normal(size=points.shape))
    ranges = np.abs(rng.normal(distances, along))
    return np.asarray(ranges * aimed / np.linalg.norm(aimed, axis=1, keepdims=True))


def _confuse_identities(
    scenery: Scenery, targets: IntArray, probability: float, rng: np.random.Generator
) -> list[int]:
    """Return the identity that the author gives to each target.

    A wrong identity is that of another agent, or another landmark, that the report does not name.
    """
    named: list[int] = targets.tolist()
    for index in np.flatnonzero(rng.random(len(named)) < probability):
        is_agent = named[index] < scenery.agents
        alike = range(scenery.agents) if is_agent else range(scenery.agents, len(scenery.targets))
        if unused := sorted(set(alike) - {scenery.author, *named}):
            named[index] = int(rng.choice(unused))
    return named


def _draw_turn(degrees: float, rng: np.random.Generator) -> Rotation:
    """Draw a small rotation with the standard deviation `degrees` about each axis."""
    return Rotation.from_rotvec(rng.normal(0, degrees, 3), degrees=True)
