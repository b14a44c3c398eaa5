"""The report of the kind *map*: one author's sightings as bytes, and in exact decoded form."""

import dataclasses
import functools
import itertools
import struct
from collections.abc import Sequence

import numpy as np

from tmesh.errors import InvalidInput
from tmesh.fusion import rays
from tmesh.fusion.encoding import Reader, encode_label, read_label
from tmesh.fusion.maps.sightings import (
    MAX_METRES,
    MAX_POSITION_METRES,
    MAX_SIGHTINGS,
    SENSOR_LIMITS,
    Key,
    Sensor,
    Sightings,
)
from tmesh.fusion.rays import Ray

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


def encode_view(evidence: Sightings) -> bytes:
    """Round `evidence` to integers, and encode it as the body of a report."""
    agents = sorted(key for key in evidence.seen if isinstance(key, int))
    landmarks = sorted(key for key in evidence.seen if isinstance(key, str))
    keys: list[Key] = [*agents, *landmarks]
    points, orientations, extra_noise = [], [], []
    for index, key in enumerate(keys):
        point = evidence.seen[key]
        if not isinstance(point, np.ndarray):
            point, rotation = point.as_components()
            orientations.append(bytes([index]) + rays.encode_ray(rays.quantise_rotation(rotation)))
        points.append(point)
        if extra := round(evidence.extra_metres.get(key, 0) * UNITS_PER_METRE):
            extra_noise.append(bytes([index]) + extra.to_bytes(4))
    up, position = evidence.up, evidence.position
    fields = [
        _encode_sensor(evidence.sensor),
        struct.pack(f">B{len(agents)}H", len(agents), *agents),
        _encode_rows([encode_label(name) for name in landmarks]),
        np.rint(np.array(points) * UNITS_PER_METRE).astype(">i4").tobytes(),
        _encode_rows(orientations),
        _encode_rows(extra_noise),
        _encode_rows([] if up is None else [rays.encode_ray(rays.quantise_vector(up.tolist()))]),
        _encode_rows([] if position is None else [encode_place(_to_units(position.tolist()))]),
    ]
    return b"".join(fields)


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
    for _ in range(reader.read_unsigned("the number of poses", 1, 0, len(agents))):
        index = reader.read_unsigned("the next pose", 1, index + 1, len(agents) - 1)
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
    if not all(low < high for low, high in itertools.pairwise(keys)):  # type: ignore[operator]
        raise InvalidInput(f"the {name} must ascend")


def _to_units(metres: list[float]) -> Place:
    return tuple(round(coordinate * UNITS_PER_METRE) for coordinate in metres)


def _encode_rows(rows: list[bytes]) -> bytes:
    return bytes([len(rows)]) + b"".join(rows)


def _encode_sensor(sensor: Sensor) -> bytes:
    # No limit of range becomes one that no sighting can reach.
    numbers = ((getattr(sensor, name), most) for name, (_, most) in SENSOR_LIMITS.items())
    return _SENSOR.pack(*(most if number is None else abs(number) for number, most in numbers))


@functools.lru_cache(maxsize=16)  # most robots of a swarm have the same sensor
def _decode_sensor(encoded: bytes) -> tuple[float, ...]:
    numbers = _SENSOR.unpack(encoded)
    if max(encoded[::4]) >= 0x80:
        raise InvalidInput("the sensor has a negative number")
    Sensor(**dict(zip(SENSOR_LIMITS, numbers, strict=True)))
    return numbers
