"""Sightings and maps as the plain types of JSON.

An agent and a landmark may share a name, so each table has the parts `agents` and `landmarks`. A
point is [x, y, z], and a pose [x, y, z, qw, qx, qy, qz].
"""

import math
import reprlib
from collections.abc import Callable, Collection, Mapping
from typing import Any

import numpy as np

from tmesh.fusion import rays
from tmesh.support import checks
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.atlas import Atlas, Map
from tmesh_robots.poses.maps.sightings import SENSOR_LIMITS, Key, Sensor, Sightings, name_key
from tmesh_robots.poses.maps.view import UNITS_PER_METRE

_PARTS = ("agents", "landmarks")


def describe_map(fused: Map) -> dict[str, Any]:
    """Convert a map to a JSON object."""
    places: dict[Key, Any] = {**fused.positions, **fused.poses, **fused.landmarks}  # type: ignore[dict-item]
    verdicts = describe_verdicts(fused.suspects, fused.anchored, fused.support)
    return split_table(places, describe_place) | verdicts


def describe_atlas(atlas: Atlas) -> dict[str, Any] | None:
    """Give the JSON object of ``atlas.to_map()`` without SciPy, which takes milliseconds."""
    if not atlas.rotations:
        return None
    places, support = {}, {}
    for key, (place, authors) in atlas.places.items():
        places[key], support[key] = [units / UNITS_PER_METRE for units in place], authors
    for agent, ray in atlas.rotations.items():
        length = math.hypot(*ray)
        places[agent] += [part / length for part in max(ray, tuple(-part for part in ray))]
    return split_table(places, list) | describe_verdicts(atlas.suspects, atlas.anchored, support)


def describe_sightings(evidence: Sightings) -> dict[str, Any]:
    """Convert sightings to a JSON object, from which `parse_sightings` can rebuild them."""
    vectors = {"up": evidence.up, "position": evidence.position}
    return {
        **split_table(evidence.seen, describe_place),
        "sensor": {name: getattr(evidence.sensor, name) for name in SENSOR_LIMITS},
        **{name: vector.tolist() for name, vector in vectors.items() if vector is not None},
        "extra_metres": split_table(evidence.extra_metres, float),
    }


def parse_sightings(data: object) -> Sightings:
    """Build sightings from a JSON object, in which each key is optional."""
    fields = check_object("evidence", data, (*_PARTS, "sensor", "up", "position", "extra_metres"))
    sensor = Sensor(**check_object("sensor", fields.get("sensor", {}), SENSOR_LIMITS))
    extra = _join_table(check_object("extra_metres", fields.get("extra_metres", {}), _PARTS))
    seen = {key: _parse_place(key, place) for key, place in _join_table(fields).items()}
    return Sightings(seen, sensor, fields.get("up"), fields.get("position"), extra)


def describe_verdicts(
    suspects: tuple[int, ...], anchored: bool, support: Mapping[Key, int]
) -> dict[str, Any]:
    """Return the keys of a map's JSON object that hold no places."""
    return {"support": split_table(support, int), "suspects": list(suspects), "anchored": anchored}


def split_table(table: Mapping[Key, Any], describe: Callable[[Any], Any]) -> dict[str, Any]:
    """Split a table into `agents` and `landmarks`, and `describe` each entry."""
    return {
        part: {str(key): describe(entry) for key, entry in table.items() if isinstance(key, type_)}
        for part, type_ in zip(_PARTS, (int, str), strict=True)
    }


def _join_table(fields: dict[str, Any]) -> dict[Key, Any]:
    agents, landmarks = (check_object(part, fields.get(part, {})) for part in _PARTS)
    table: dict[Key, Any] = {}
    for key, entry in agents.items():
        if not (isinstance(key, str) and key.isdecimal() and len(key) < 9) or int(key) in table:
            raise InvalidInput(f"agents: {reprlib.repr(key)} is not the number of a further agent")
        table[int(key)] = entry
    return table | landmarks


def describe_place(place: Any) -> list[float]:
    """Convert a point or a pose to its numbers."""
    if isinstance(place, np.ndarray):
        return place.tolist()
    return place.translation.tolist() + rays.describe_rotation(place.rotation)


def _parse_place(key: Key, data: object) -> Any:
    if isinstance(data, list) and len(data) == 3:  # `Sightings` checks a point
        return data
    from scipy.spatial.transform import RigidTransform

    name = f"the sighting of {name_key(key)}"
    numbers = checks.reals(name, data)
    if numbers.shape != (7,):
        return numbers
    return RigidTransform.from_components(numbers[:3], rays.parse_rotation(numbers[3:], name))


def check_object(name: str, data: object, keys: Collection[str] | None = None) -> dict[str, Any]:
    """Return `data` if it is a JSON object with no other keys than `keys`, if those are given."""
    if not isinstance(data, dict):
        raise InvalidInput(f"{name} must be a JSON object, not {reprlib.repr(data)}")
    for key in data:
        if keys is not None and key not in keys:
            raise InvalidInput(f"{name} takes the keys {', '.join(keys)}, not {reprlib.repr(key)}")
    return data
