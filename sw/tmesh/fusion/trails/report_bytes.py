"""The canonical bytes of a `TrailReport`. docs/formats.md has the layout.

Most numbers are differences to the instant before, as varints, so a range takes about two bytes.
"""

import dataclasses
import functools
import struct

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion import rays
from tmesh.fusion.encoding import Reader, encode_label, encode_varint, read_label
from tmesh.fusion.maps.sightings import Key, Sensor
from tmesh.fusion.maps.view import check_ascending
from tmesh.fusion.trails import report as limits
from tmesh.fusion.trails.drift import Drift
from tmesh.fusion.trails.report import MAX_INSTANTS, MAX_TARGETS, NO_RANGE, TrailReport
from tmesh.support.errors import InvalidInput

_SENSOR_FIELDS = [field.name for field in dataclasses.fields(Sensor)]
_NOISE = struct.Struct(f">{len(_SENSOR_FIELDS) + len(dataclasses.fields(Drift))}f")

#: Seven bytes hold the difference of any two times.
_VARINT_BYTES = 7
_SHIFTS = 7 * np.arange(_VARINT_BYTES)
_MAX_NUMBERS = MAX_INSTANTS * (13 + 5 * MAX_TARGETS)


def round_noise(sensor: Sensor, drift: Drift) -> tuple[Sensor, Drift]:
    """Return `sensor` and `drift` as a reader of a report gets them."""
    return _decode_noise(_encode_noise(sensor, drift))


def encode_trail(trail: TrailReport) -> bytes:
    """Encode `trail` as the body of a report."""
    count, targets = len(trail.times), trail.targets
    agents = [target for target in targets if isinstance(target, int)]
    # A row for each target's ranges, one for each target's sightings, the heights, the positions.
    present = np.zeros((2 * len(targets) + 2, count), np.bool_)
    present[: len(targets)] = trail.ranges != NO_RANGE
    present[len(targets) + trail.sightings[:, 0], trail.sightings[:, 1]] = True
    present[-2, trail.heights[:, 0]] = present[-1, trail.positions[:, 0]] = True
    is_used = present.any(axis=1)
    has_antenna = bool(trail.antennas.any())
    series = [
        np.column_stack([trail.times, trail.points, trail.ways, trail.turns]),
        trail.antennas[: count * has_antenna],
        trail.ranges[present[: len(targets)], None],
        trail.sightings[:, 2:],
        trail.heights[:, 1:],
        trail.positions[:, 1:],
    ]
    numbers = _encode_numbers(
        np.concatenate([np.diff(table, axis=0, prepend=0).T.ravel() for table in series])
    )
    return b"".join(
        [
            _encode_noise(trail.sensor, trail.drift),
            bytes([trail.flat, has_antenna, count]),
            rays.encode_ray(trail.orientation),
            bytes([len(agents), len(targets) - len(agents)]),
            *[encode_label(key) if isinstance(key, str) else key.to_bytes(2) for key in targets],
            np.packbits([*(target in trail.peers for target in targets), *is_used.flat]).tobytes(),
            np.packbits(present[is_used]).tobytes(),
            encode_varint(len(numbers)),
            numbers,
        ]
    )


def read_trail(reader: Reader) -> TrailReport:
    """Read the output of `encode_trail`. Raise `InvalidInput` for any other bytes."""
    sensor, drift = _decode_noise(reader.read_bytes("the sensor", _NOISE.size))
    flat, has_antenna = reader.read_flag("flat"), reader.read_flag("antenna")
    count = reader.read_unsigned("the number of instants", 1, 1, MAX_INSTANTS)
    orientation = rays.read_ray(reader, 4)
    targets = _read_targets(reader)
    size = len(targets)
    flags = _read_bits(reader, 3 * size + 2)
    is_peer, is_used = flags[:size], flags[size:]
    present = np.zeros((2 * size + 2, count), np.bool_)
    present[is_used] = _read_bits(reader, int(is_used.sum()) * count).reshape(-1, count)
    if (present.any(axis=1) != is_used).any():
        raise InvalidInput("a table of a trail is stated, but empty")
    if (is_used[:size] & ~is_peer).any() or not (is_peer | is_used[size:-2]).all():
        raise InvalidInput("a target with ranges must be a peer, and any other a peer or seen")

    indices = [np.argwhere(rows) for rows in (present[size:-2], present[-2], present[-1])]
    lengths = count, count * has_antenna, int(present[:size].sum()), *map(len, indices)
    motion, antennas, measured, *tables = _read_series(reader, lengths, (6, 3, 1, 4, 1, 3))
    ranges = np.full((size, count), NO_RANGE)
    ranges[present[:size]] = _check_bounds("a range", measured[:, 0], 0, limits.MAX_LENGTH)
    sightings, heights, positions = map(np.hstack, zip(indices, tables, strict=True))
    if has_antenna and not antennas.any():
        raise InvalidInput("the antenna of a trail is stated, but zero")
    trail = TrailReport(
        sensor,
        drift,
        flat,
        times=motion[:, 0].copy(),
        points=motion[:, 1:4].copy(),
        antennas=antennas.copy() if has_antenna else np.zeros((count, 3), np.int64),
        ways=motion[:, 4].copy(),
        turns=motion[:, 5].copy(),
        orientation=orientation,
        targets=targets,
        peers=frozenset(key for key, flag in zip(targets, is_peer, strict=True) if flag),
        ranges=ranges,
        sightings=sightings,
        heights=heights,
        positions=positions,
    )
    _check_trail(trail)
    return trail


def _check_trail(trail: TrailReport) -> None:
    """Check the bounds that `TrailReport` states."""
    for name, numbers, most in (
        ("a time", trail.times, limits.MAX_TIME),
        ("a point", trail.points, limits.MAX_POINT),
        ("a point's offset from the newest", trail.points - trail.points[-1], limits.MAX_LENGTH),
        ("the antenna", trail.antennas, limits.MAX_ANTENNA),
        ("a sighting's delay", trail.sightings[:, 2], limits.MAX_STEP // 2),
        ("a sighting", trail.sightings[:, 3:], limits.MAX_LENGTH),
        ("a height", trail.heights[:, 1], limits.MAX_LENGTH),
        ("a position", trail.positions[:, 1:], limits.MAX_POSITION),
    ):
        _check_bounds(name, numbers, -most, most)
    _check_bounds("the time between instants", np.diff(trail.times), 1, 2 * limits.MAX_TIME)
    _check_bounds("a way or turn", np.array([trail.ways, trail.turns]), 0, limits.MAX_WAY)
    if trail.ways[0] or trail.turns[0]:
        raise InvalidInput("the first instant of a trail has no way and no turn")
    vertical = trail.points, trail.antennas, trail.sightings, trail.positions
    if trail.flat and (len(trail.heights) or any(table[:, -1].any() for table in vertical)):
        raise InvalidInput("a flat trail has no heights, and each z is zero")


def _check_bounds(name: str, numbers: IntArray, least: int, most: int) -> IntArray:
    if numbers.size and not least <= numbers.min() <= numbers.max() <= most:
        worst = numbers.min() if numbers.min() < least else numbers.max()
        raise InvalidInput(f"{name} must be from {least} to {most} thousandths, not {worst}")
    return numbers


def _read_targets(reader: Reader) -> tuple[Key, ...]:
    count = reader.read_unsigned("the number of agents", 1, 0, MAX_TARGETS)
    names = reader.read_unsigned("the number of landmarks", 1, 0, MAX_TARGETS - count)
    agents = struct.unpack(f">{count}H", reader.read_bytes("the agents", 2 * count))
    landmarks = [read_label(reader) for _ in range(names)]
    check_ascending("agents", agents)
    check_ascending("landmarks", landmarks)
    return (*agents, *landmarks)


def _read_bits(reader: Reader, count: int) -> "np.typing.NDArray[np.bool_]":
    bits = np.unpackbits(np.frombuffer(reader.read_bytes("a bitmask", -(-count // 8)), np.uint8))
    if bits[count:].any():
        raise InvalidInput("a bitmask must be padded with zeros")
    return bits[:count].view(np.bool_)


def _read_series(
    reader: Reader, lengths: tuple[int, ...], widths: tuple[int, ...]
) -> list[IntArray]:
    """Read tables of the given shapes, each as the differences down one column after another."""
    size = reader.read_varint("the size of the numbers", 1, _MAX_NUMBERS * _VARINT_BYTES)
    numbers = _decode_numbers(reader.read_bytes("the numbers", size))
    shapes = list(zip(widths, lengths, strict=True))
    if len(numbers) != (count := sum(width * length for width, length in shapes)):
        raise InvalidInput(f"this trail must have {count} numbers, not {len(numbers)}")
    tables, start = [], 0
    for width, length in shapes:  # 512 differences of 49 bits cannot overflow
        tables.append(numbers[start : start + width * length].reshape(width, length).cumsum(1).T)
        start += width * length
    return tables


def _encode_numbers(numbers: IntArray) -> bytes:
    """Encode signed integers as LEB128 of 2n, or of −2n − 1 if n is negative."""
    if not -(2**48) <= numbers.min() <= numbers.max() < 2**48:
        raise InvalidInput("a number of the trail is out of range")
    rests = (numbers << 1 ^ numbers >> 63)[:, None] >> _SHIFTS
    is_sent = rests > 0
    is_sent[:, 0] = True
    return (rests & 0x7F | (rests > 0x7F) << 7)[is_sent].astype(np.uint8).tobytes()


def _decode_numbers(encoded: bytes) -> IntArray:
    data = np.frombuffer(encoded, np.uint8).astype(np.int64)
    if data[-1] > 0x7F:
        raise InvalidInput("the last number of a trail is cut short")
    ends = np.flatnonzero(data <= 0x7F)
    sizes = np.diff(ends, prepend=-1)
    if sizes.max() > _VARINT_BYTES or not data[ends[sizes > 1]].all():
        raise InvalidInput("a number of a trail is too long, or padded with a zero byte")
    starts = ends + 1 - sizes
    shifts = 7 * (np.arange(len(data)) - np.repeat(starts, sizes))
    folded = np.add.reduceat((data & 0x7F) << shifts, starts)
    return folded >> 1 ^ -(folded & 1)


@functools.lru_cache(maxsize=16)  # most robots of a swarm have the same sensor
def _encode_noise(sensor: Sensor, drift: Drift) -> bytes:
    numbers = *dataclasses.astuple(sensor), *dataclasses.astuple(drift)
    return _NOISE.pack(*[abs(number or 0) for number in numbers])  # 0 is no limit of range


@functools.lru_cache(maxsize=16)
def _decode_noise(encoded: bytes) -> tuple[Sensor, Drift]:
    if max(encoded[::4]) >= 0x80:
        raise InvalidInput("the sensor or the drift has a negative number")
    numbers = _NOISE.unpack(encoded)
    fields = dict(zip(_SENSOR_FIELDS, numbers, strict=False))
    fields["max_range"] = fields["max_range"] or None
    return Sensor(**fields), Drift(*numbers[len(fields) :])
