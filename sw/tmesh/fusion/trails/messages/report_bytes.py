"""The canonical bytes of a `TrailReport`. docs/formats.md has the layout.

Most numbers are differences to the keyframe before, as varints, so a range takes about two bytes.
"""

import functools
import struct
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion import rays
from tmesh.fusion.encoding import Reader, encode_label, encode_varint, read_label
from tmesh.fusion.maps.sightings import TRAIL_LIMITS, Key, Sensor
from tmesh.fusion.maps.view import check_ascending
from tmesh.fusion.trails.messages import report as limits
from tmesh.fusion.trails.messages.drift import Drift
from tmesh.fusion.trails.messages.report import MAX_KEYFRAMES, MAX_TARGETS, NO_RANGE, TrailReport
from tmesh.support.errors import InvalidInput

_SENSOR_FIELDS = list(TRAIL_LIMITS)
_DRIFT_FIELDS = ("metres", "degrees", "idle_metres", "scale")

#: The last number is the drift's scale. It travels in the tail, and is zero otherwise.
_NOISE = struct.Struct(f">{len(_SENSOR_FIELDS) + len(_DRIFT_FIELDS)}f")
_NO_SCALE = bytes(4)

#: The parts of the tail, as the bits of its first byte.
_SCALE, _HISTORY, _JUMP, _DELAYS, _ANCHORS, _BACKLOG = 1, 2, 4, 8, 16, 32
_HISTORY_BYTES, _JUMP_FIELDS = 6, struct.Struct(">3iH")

#: Seven bytes hold the difference of any two times.
_VARINT_BYTES = 7
_SIZE_LIMITS = 1 << 7 * np.arange(1, _VARINT_BYTES)
_MAX_NUMBERS = MAX_KEYFRAMES * (13 + 5 * MAX_TARGETS)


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
    is_used = np.asarray(present.any(axis=1))
    has_antenna = bool(trail.antennas.any())
    series = [
        np.array([trail.times, *trail.points.T, trail.ways, trail.turns]).T,
        trail.antennas[: count * has_antenna],
        trail.ranges[present[: len(targets)], None],
        trail.sightings[:, 2:],
        trail.heights[:, 1:],
        trail.positions[:, 1:],
    ]
    noise = _encode_noise(trail.sensor, trail.drift)
    return b"".join(
        [
            noise[: -len(_NO_SCALE)],
            bytes([trail.flat, has_antenna, count]),
            rays.encode_ray(trail.orientation),
            bytes([len(agents), len(targets) - len(agents)]),
            *[encode_label(key) if isinstance(key, str) else key.to_bytes(2) for key in targets],
            np.packbits(
                [*(target in trail.peers for target in targets), *is_used.tolist()]
            ).tobytes(),
            np.packbits(present[is_used]).tobytes(),
            _encode_series(series),
            _encode_tail(trail, noise[-len(_NO_SCALE) :], trail.delays[present[: len(targets)]]),
        ]
    )


def read_trail(reader: Reader) -> TrailReport:
    """Read the output of `encode_trail`. Raise `InvalidInput` for any other bytes."""
    noise = reader.read_bytes("the sensor", _NOISE.size - len(_NO_SCALE))
    flat, has_antenna = reader.read_flag("flat"), reader.read_flag("antenna")
    count = reader.read_unsigned("the number of instants", 1, 1, MAX_KEYFRAMES)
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

    indices = [rows.nonzero() for rows in (present[size:-2], present[-2], present[-1])]
    lengths = (
        count,
        count * has_antenna,
        int(np.count_nonzero(present[:size])),
        *[len(i[0]) for i in indices],
    )
    motion, antennas, measured, *tables = _read_series(reader, lengths, (6, 3, 1, 4, 1, 3))
    ranges = np.full((size, count), NO_RANGE)
    ranges[present[:size]] = _check_bounds("a range", measured[:, 0], 0, limits.MAX_LENGTH)
    sightings, heights, positions = (
        np.concatenate([index, table.T]).T for index, table in zip(indices, tables, strict=True)
    )
    if has_antenna and not antennas.any():
        raise InvalidInput("the antenna of a trail is stated, but zero")
    _check_bounds(
        "the time between instants", motion[1:, 0] - motion[:-1, 0], 1, 2 * limits.MAX_TIME
    )
    scale, tail = _read_tail(reader, motion[:, 0], present[:size])
    trail = TrailReport(
        *_decode_noise(noise + scale),
        flat,
        times=motion[:, 0].copy(),
        points=motion[:, 1:4].copy(),
        antennas=antennas.copy() if has_antenna else np.zeros((count, 3), np.int64),
        ways=motion[:, 4].copy(),
        turns=motion[:, 5].copy(),
        orientation=orientation,
        targets=targets,
        peers=frozenset(key for key, flag in zip(targets, is_peer.tolist(), strict=True) if flag),
        ranges=ranges,
        sightings=sightings,
        heights=heights,
        positions=positions,
        **tail,
    )
    _check_trail(trail)
    return trail


def _encode_tail(trail: TrailReport, scale: bytes, delays: IntArray) -> bytes:
    """Encode the optional fields that differ from their defaults."""
    parts = {_SCALE: scale} if any(scale) else {}
    history = trail.times[0] - trail.started, trail.resumed - trail.started, *trail.odometer
    try:
        if any(history):
            parts[_HISTORY] = b"".join([int(number).to_bytes(_HISTORY_BYTES) for number in history])
        if any(trail.jump):
            parts[_JUMP] = _JUMP_FIELDS.pack(*trail.jump)
    except (OverflowError, struct.error):
        raise InvalidInput("a number of the trail is out of range") from None
    if delays.any():
        parts[_DELAYS] = _encode_series([delays[:, None]])
    if names := sorted(trail.anchors):
        points = _encode_series([np.array([trail.anchors[name] for name in names])])
        parts[_ANCHORS] = b"".join([encode_varint(len(names)), *map(encode_label, names), points])
    if trail.backlog:
        excerpts = [encode_varint(len(excerpt)) + excerpt for excerpt in trail.backlog]
        parts[_BACKLOG] = b"".join([encode_varint(len(excerpts)), *excerpts])
    return b"".join([bytes([sum(parts)]), *parts.values()]) if parts else b""


def _read_tail(reader: Reader, times: IntArray, ranged: BoolArray) -> tuple[bytes, dict[str, Any]]:
    """Read the output of `_encode_tail`. Return the scale's bytes, and the report's fields."""
    parts = 0 if reader.at_end else reader.read_unsigned("the trail's tail", 1, 1, 2 * _BACKLOG - 1)
    scale = _read_nonzero(reader, "the scale", len(_NO_SCALE)) if parts & _SCALE else _NO_SCALE
    fields: dict[str, Any] = {"delays": np.zeros(ranged.shape, np.int64)}
    if parts & _HISTORY:
        read = Reader(_read_nonzero(reader, "the history", 4 * _HISTORY_BYTES)).read_unsigned
        first, last = times.item(0), times.item(-1)
        started = first - read("the odometry's age", _HISTORY_BYTES, 0, first + limits.MAX_TIME)
        resumed = started + read("the end of the last gap", _HISTORY_BYTES, 0, last - started)
        way, turn = (read("the odometer", _HISTORY_BYTES, 0, limits.MAX_ODOMETER) for _ in range(2))
        fields.update(started=started, resumed=resumed, odometer=(way, turn))
    if parts & _JUMP:
        fields["jump"] = _JUMP_FIELDS.unpack(_read_nonzero(reader, "the jump", _JUMP_FIELDS.size))
    if parts & _DELAYS:
        (delays,), most = _read_series(reader, (int(ranged.sum()),), (1,)), limits.MAX_STEP // 2
        if not delays.any():
            raise InvalidInput("the delays of a trail are stated, but zero")
        fields["delays"][ranged] = _check_bounds("a range's delay", delays[:, 0], -most, most)
    if parts & _ANCHORS:
        count = reader.read_varint("the number of anchors", 1, limits.MAX_ANCHORS)
        names = [read_label(reader) for _ in range(count)]
        check_ascending("anchors", names)
        (points,) = _read_series(reader, (count,), (3,))
        _check_bounds("an anchor", points, -limits.MAX_POSITION, limits.MAX_POSITION)
        fields["anchors"] = dict(zip(names, map(tuple, points.tolist()), strict=True))
    if parts & _BACKLOG:
        count = reader.read_varint("the number of excerpts", 1, limits.MAX_EXCERPTS)
        read_size = functools.partial(reader.read_varint, "a size", 1, limits.MAX_EXCERPT_BYTES)
        fields["backlog"] = tuple(
            reader.read_bytes("an excerpt", read_size()) for _ in range(count)
        )
    return scale, fields


def _read_nonzero(reader: Reader, name: str, size: int) -> bytes:
    if not any(field := reader.read_bytes(name, size)):
        raise InvalidInput(f"{name} of a trail is stated, but zero")
    return field


def _check_trail(trail: TrailReport) -> None:
    """Check the bounds that `TrailReport` states."""
    for name, numbers, most in (
        ("a time", trail.times, limits.MAX_TIME),
        ("a point", trail.points, limits.MAX_POINT),
        ("a point's offset from the newest", trail.points - trail.points[-1], limits.MAX_LENGTH),
        ("the raw newest point", trail.points[-1] + trail.jump[:3], limits.MAX_POINT),
        ("the antenna", trail.antennas, limits.MAX_ANTENNA),
        ("a sighting's delay", trail.sightings[:, 2], limits.MAX_STEP // 2),
        ("a sighting", trail.sightings[:, 3:], limits.MAX_LENGTH),
        ("a height", trail.heights[:, 1], limits.MAX_LENGTH),
        ("a position", trail.positions[:, 1:], limits.MAX_POSITION),
    ):
        if numbers.size and np.count_nonzero(np.abs(numbers) > most):  # quicker than both extremes
            _check_bounds(name, numbers, -most, most)
    _check_bounds("a way or turn", np.array([trail.ways, trail.turns]), 0, limits.MAX_WAY)
    if trail.ways[0] or trail.turns[0]:
        raise InvalidInput("the first instant of a trail has no way and no turn")
    if trail.flat:
        others = np.array([trail.jump[:3], *trail.anchors.values()])
        vertical = trail.points, trail.antennas, trail.sightings, trail.positions, others
        if len(trail.heights) or any(table[:, -1].any() for table in vertical):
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


def _read_bits(reader: Reader, count: int) -> BoolArray:
    bits = np.unpackbits(np.frombuffer(reader.read_bytes("a bitmask", -(-count // 8)), np.uint8))
    if bits[count:].any():
        raise InvalidInput("a bitmask must be padded with zeros")
    return bits[:count].view(np.bool_)


def _encode_series(tables: list[IntArray]) -> bytes:
    differences = []
    for table in filter(len, tables):
        columns = table.T.copy()
        columns[:, 1:] -= table[:-1].T
        differences.append(columns.ravel())
    numbers = _encode_numbers(np.concatenate(differences))
    return encode_varint(len(numbers)) + numbers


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
    folded = numbers << 1 ^ numbers >> 63
    sizes = _SIZE_LIMITS.searchsorted(folded, "right") + 1
    ends = sizes.cumsum()
    shifts = 7 * (np.arange(ends[-1]) - (ends - sizes).repeat(sizes))
    data = (folded.repeat(sizes) >> shifts).astype(np.uint8) | 0x80
    data[ends - 1] &= 0x7F
    return bytes(data.data)


def _decode_numbers(encoded: bytes) -> IntArray:
    data = np.frombuffer(encoded, np.uint8).astype(np.int64)
    if data[-1] > 0x7F:
        raise InvalidInput("the last number of a trail is cut short")
    ends = (data <= 0x7F).nonzero()[0] + 1
    starts = np.concatenate([[0], ends[:-1]])
    sizes = ends - starts
    if sizes.max() > _VARINT_BYTES or np.count_nonzero((data[:-1] > 0x7F) & (data[1:] == 0)):
        raise InvalidInput("a number of a trail is too long, or padded with a zero byte")
    shifts = 7 * (np.arange(len(data)) - starts.repeat(sizes))
    folded = np.add.reduceat((data & 0x7F) << shifts, starts)
    return folded >> 1 ^ -(folded & 1)


@functools.lru_cache(maxsize=16)  # most robots of a swarm have the same sensor
def _encode_noise(sensor: Sensor, drift: Drift) -> bytes:
    numbers = [getattr(sensor, name) for name in _SENSOR_FIELDS]
    numbers += [getattr(drift, name) for name in _DRIFT_FIELDS]
    return _NOISE.pack(*[abs(number or 0) for number in numbers])  # 0 is no limit of range


@functools.lru_cache(maxsize=16)
def _decode_noise(encoded: bytes) -> tuple[Sensor, Drift]:
    if max(encoded[::4]) >= 0x80:
        raise InvalidInput("the sensor or the drift has a negative number")
    numbers = _NOISE.unpack(encoded)
    fields = dict(zip(_SENSOR_FIELDS, numbers, strict=False))
    fields["max_range"] = fields["max_range"] or None
    return Sensor(**fields), Drift(*numbers[len(fields) :])
