"""The report of the kind *map*: one author's sightings as bytes, and in exact decoded form."""

import dataclasses
import functools
import operator
import struct
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.fusion import rays
from tmesh.fusion.encoding import Reader, encode_label, read_label
from tmesh.fusion.rays import Ray
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import (
    MAX_METRES,
    MAX_POSITION_METRES,
    MAX_SIGHTINGS,
    SENSOR_LIMITS,
    Key,
    Sensor,
    Sightings,
)

#: Coordinates travel as multiples of 0.1 mm.
UNITS_PER_METRE = 10_000

#: The bytes of a coordinate in a shared frame or in a map.
PLACE_BYTES = 5

#: Coordinates x, y and z in units.
Place = tuple[int, ...]

_SENSOR = struct.Struct(f">{len(SENSOR_LIMITS)}f")
_MAX_UNITS, _MAX_PLACE_UNITS = MAX_METRES * UNITS_PER_METRE, MAX_POSITION_METRES * UNITS_PER_METRE


@dataclasses.dataclass(frozen=True)
class View:
    """One author's decoded sightings. Lengths are in units, and `sensor` in metres and degrees."""

    sensor: tuple[float, ...]  #: in the order of `SENSOR_LIMITS`
    agents: tuple[int, ...]  #: ascending
    landmarks: tuple[str, ...]  #: ascending
    points: bytes  #: x, y and z of each agent and then each landmark, as big-endian int32
    orientations: dict[int, Ray]  #: by the index of the sighting
    extra_noise: dict[int, int]  #: likewise
    up: Ray | None
    position: Place | None


def round_sightings(evidence: Sightings) -> View:
    """Round `evidence` to the integers that a report carries."""
    seen, extras, up, position = (
        evidence.seen,
        evidence.extra_metres,
        evidence.up,
        evidence.position,
    )
    agents = sorted([key for key in seen if isinstance(key, int)])
    landmarks = sorted([key for key in seen if isinstance(key, str)])
    keys: list[Key] = [*agents, *landmarks]
    points, poses, extra_noise = [], {}, {}
    for index, key in enumerate(keys):
        point = seen[key]
        if not isinstance(point, np.ndarray):
            poses[index] = point.as_matrix()
            point = poses[index][:3, 3]
        points.append(point)
        if key in extras and (extra := round(extras[key] * UNITS_PER_METRE)):
            extra_noise[index] = extra
    return View(
        _round_sensor(evidence.sensor),
        tuple(agents),
        tuple(landmarks),
        np.rint(np.array(points) * UNITS_PER_METRE).astype(">i4").tobytes(),
        _round_orientations(poses) if poses else {},
        extra_noise,
        None if up is None else rays.quantise_vector(up.tolist()),
        None if position is None else tuple(round(x * UNITS_PER_METRE) for x in position.tolist()),
    )


def encode_view(view: View) -> bytes:
    """Encode `view` as the body of a report."""
    tables = [
        [bytes([index]) + rays.encode_ray(ray) for index, ray in view.orientations.items()],
        [bytes([index]) + units.to_bytes(4) for index, units in view.extra_noise.items()],
        [rays.encode_ray(view.up)] if view.up else [],
        [encode_place(view.position)] if view.position else [],
    ]
    fields = [
        _SENSOR.pack(*view.sensor),
        _encode_rows([agent.to_bytes(2) for agent in view.agents]),
        _encode_rows([encode_label(name) for name in view.landmarks]),
        view.points,
    ]
    return b"".join([*fields, *map(_encode_rows, tables)])


def read_view(reader: Reader) -> View:
    """Read the output of `encode_view`. Raise `InvalidInput` for any other bytes."""
    sensor = _decode_sensor(reader.read_bytes("the sensor", _SENSOR.size))
    count = reader.read_unsigned("the number of agents", 1, 0, MAX_SIGHTINGS)
    agents = struct.unpack(f">{count}H", reader.read_bytes("the agents", 2 * count))
    count = reader.read_unsigned("the number of landmarks", 1, 0, MAX_SIGHTINGS - count)
    landmarks = tuple([read_label(reader) for _ in range(count)])
    check_ascending("agents", agents)
    check_ascending("landmarks", landmarks)
    count += len(agents)
    points = reader.read_bytes("the points", 12 * count)
    if max(map(abs, struct.unpack(f">{3 * count}i", points)), default=0) > _MAX_UNITS:
        raise InvalidInput(f"a sighting must lie within ±{MAX_METRES:,} metres")

    orientations, extra_noise, index = {}, {}, -1
    for _ in range(reader.read_unsigned("the number of poses", 1, 0, count)):
        index = reader.read_unsigned("the next pose", 1, index + 1, count - 1)
        orientations[index] = rays.read_ray(reader, 4)
    index = -1
    for _ in range(reader.read_unsigned("the number of noisy sightings", 1, 0, count)):
        index = reader.read_unsigned("the next noisy sighting", 1, index + 1, count - 1)
        extra_noise[index] = reader.read_unsigned("the extra noise", 4, 1, _MAX_UNITS)
    up = rays.read_ray(reader, 3) if reader.read_flag("up") else None
    position = read_place(reader) if reader.read_flag("position") else None
    return View(sensor, agents, landmarks, points, orientations, extra_noise, up, position)


def encode_place(place: Place) -> bytes:
    """Encode coordinates in a shared frame or in a map."""
    return b"".join([units.to_bytes(PLACE_BYTES, signed=True) for units in place])


def read_place(reader: Reader) -> Place:
    """Read the output of `encode_place`."""
    fields = [reader.read_bytes("a coordinate", PLACE_BYTES) for _ in range(3)]
    place = tuple([int.from_bytes(field, signed=True) for field in fields])
    if max(map(abs, place)) > _MAX_PLACE_UNITS:
        raise InvalidInput(f"a position must lie within ±{MAX_POSITION_METRES:,} metres")
    return place


def check_ascending(name: str, keys: Sequence[int] | Sequence[str]) -> None:
    """Raise `InvalidInput` unless `keys` ascend strictly."""
    if not all(map(operator.lt, keys, keys[1:])):
        raise InvalidInput(f"the {name} must ascend")


def _round_orientations(matrices: dict[int, FloatArray]) -> dict[int, Ray]:
    from scipy.spatial.transform import RigidTransform

    # One call for all, since SciPy takes far longer for each call than for each pose.
    poses = RigidTransform(np.array([*matrices.values()]), normalize=False)
    quaternions = poses.rotation.as_quat(scalar_first=True)
    return dict(zip(matrices, rays.quantise_rotations(quaternions), strict=True))


def _encode_rows(rows: list[bytes]) -> bytes:
    return bytes([len(rows)]) + b"".join(rows)


@functools.lru_cache(maxsize=16)  # most robots of a swarm have the same sensor
def _round_sensor(sensor: Sensor) -> tuple[float, ...]:
    # No limit of range becomes one that no sighting can reach.
    numbers = ((getattr(sensor, name), most) for name, (_, most) in SENSOR_LIMITS.items())
    stated = (most if number is None else abs(number) for number, most in numbers)
    return _SENSOR.unpack(_SENSOR.pack(*stated))


@functools.lru_cache(maxsize=16)
def _decode_sensor(encoded: bytes) -> tuple[float, ...]:
    numbers = _SENSOR.unpack(encoded)
    if max(encoded[::4]) >= 0x80:
        raise InvalidInput("the sensor has a negative number")
    Sensor(**dict(zip(SENSOR_LIMITS, numbers, strict=True)))
    return numbers
