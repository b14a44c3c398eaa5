"""The value of the kind *map*: `Map` for users, and `Atlas`, its exact form, for votes."""

import dataclasses
from collections.abc import Mapping
from typing import TYPE_CHECKING

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import rays
from tmesh.fusion.encoding import MAX_AGENTS, Reader, encode_label, encode_varint, read_label
from tmesh.fusion.rays import Ray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.maps.view import (
    UNITS_PER_METRE,
    Place,
    check_ascending,
    encode_place,
    read_place,
)

if TYPE_CHECKING:
    from scipy.spatial.transform import RigidTransform

#: The most landmarks of a map.
MAX_LANDMARKS = 1024


@dataclasses.dataclass(frozen=True, eq=False)
class Map:
    """Who is where and turned how, and where the landmarks are, in one frame and in metres."""

    #: For each placed agent, the SciPy `RigidTransform` from its frame into the map's.
    poses: Mapping[int, "RigidTransform"]
    positions: Mapping[int, FloatArray]  #: of the placed agents, and of those that are only seen
    landmarks: Mapping[str, FloatArray]  #: positions by name
    #: For each agent and landmark, the number of other authors whose sighting of it is kept; in a
    #: backed map, only firm ones. With a support above f, an honest robot has seen it there.
    support: Mapping[Key, int]
    suspects: tuple[int, ...]  #: the authors that over f others contradict in many sightings
    #: Whether the frame is that of the robots' `position`. If not, it is that of the lowest placed
    #: agent, with z up if 2f + 1 robots state `up`. That agent can move it, so use `seen_from`.
    anchored: bool

    def seen_from(self, agent: int) -> "Map":
        """Return the same map in the frame of `agent`. Raise `InvalidInput` if it has no pose."""
        if checks.integer("agent", agent) not in self.poses:
            raise InvalidInput(f"agent {agent} has no pose in this map")
        into = self.poses[agent].inv()
        return dataclasses.replace(
            self,
            poses={other: into * pose for other, pose in self.poses.items()},
            positions={other: into.apply(point) for other, point in self.positions.items()},
            landmarks={name: into.apply(point) for name, point in self.landmarks.items()},
            anchored=False,
        )


@dataclasses.dataclass(frozen=True)
class Atlas:
    """A map in integers. It is empty if the evidence was inconclusive."""

    #: Place and support of each agent in ascending order, and then of each landmark likewise.
    places: Mapping[Key, tuple[Place, int]] = dataclasses.field(default_factory=dict)
    #: For each placed agent, the rotation from its frame into the map's.
    rotations: Mapping[int, Ray] = dataclasses.field(default_factory=dict)
    suspects: tuple[int, ...] = ()
    anchored: bool = False
    contested: bool = False
    ambiguous: bool = False
    backed: bool = dataclasses.field(default=False, compare=False)  #: encoded by `Value`

    def to_map(self) -> Map | None:
        """Convert to metres and SciPy's poses; None if no agent is placed."""
        from scipy.spatial.transform import RigidTransform, Rotation

        if not self.rotations:
            return None
        metres = np.array([place for place, _ in self.places.values()]) / UNITS_PER_METRE
        points = dict(zip(self.places, metres, strict=True))
        poses = RigidTransform.from_components(
            [points[agent] for agent in self.rotations],
            Rotation.from_quat(np.array([*self.rotations.values()], float), scalar_first=True),
        )
        return Map(
            poses=dict(zip(self.rotations, poses, strict=True)),
            positions={key: point for key, point in points.items() if isinstance(key, int)},
            landmarks={key: point for key, point in points.items() if isinstance(key, str)},
            support={key: support for key, (_, support) in self.places.items()},
            suspects=self.suspects,
            anchored=self.anchored,
        )


def encode_atlas(atlas: Atlas) -> bytes:
    """Encode `atlas` as the body of a value."""
    agents, landmarks = [], []
    for key, (place, support) in atlas.places.items():
        row = encode_place(place) + encode_varint(support)
        if isinstance(key, str):
            landmarks.append(encode_label(key) + row)
        else:
            ray = atlas.rotations.get(key)
            agents.append(
                encode_varint(key) + row + (b"\1" + rays.encode_ray(ray) if ray else b"\0")
            )
    tables = agents, landmarks, [encode_varint(agent) for agent in atlas.suspects]
    flags = bytes([atlas.anchored, atlas.contested, atlas.ambiguous])
    return flags + b"".join(encode_varint(len(rows)) + b"".join(rows) for rows in tables)


def read_atlas(reader: Reader) -> Atlas:
    """Read the output of `encode_atlas`. Raise `InvalidInput` for any other bytes."""
    flags = [reader.read_flag(name) for name in ("anchored", "contested", "ambiguous")]
    places: dict[Key, tuple[Place, int]] = {}
    rotations, names, agent = {}, [], -1

    def read_count(name: str, most: int = MAX_AGENTS) -> int:
        return reader.read_varint(name, 0, most)

    for _ in range(read_count("the number of agents")):
        agent = reader.read_varint("the next agent", agent + 1, MAX_AGENTS - 1)
        places[agent] = read_place(reader), read_count("the support")
        if reader.read_flag("placed"):
            rotations[agent] = rays.read_ray(reader, 4)
    for _ in range(read_count("the number of landmarks", MAX_LANDMARKS)):
        names.append(read_label(reader))
        places[names[-1]] = read_place(reader), read_count("the support")
    count = read_count("the number of suspects")
    suspects = tuple(read_count("a suspect", MAX_AGENTS - 1) for _ in range(count))
    check_ascending("landmarks", names)
    check_ascending("suspects", suspects)
    return Atlas(places, rotations, suspects, *flags)
