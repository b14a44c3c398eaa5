"""The canonical bytes of a `TrailReport`. poses/FORMATS.md has the layout.

Most numbers are differences to the keyframe before, as varints, so a range takes about two bytes.
"""

import functools
import itertools
import struct
from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion import rays
from tmesh.fusion.encoding import Reader, encode_label, encode_varint, read_label
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import TRAIL_LIMITS, Key, Sensor
from tmesh_robots.poses.maps.view import check_ascending
from tmesh_robots.poses.trails.messages import report as limits
from tmesh_robots.poses.trails.messages import report_tables as tables
from tmesh_robots.poses.trails.messages.drift import Drift
from tmesh_robots.poses.trails.messages.report import (
    MAX_KEYFRAMES,
    MAX_TARGETS,
    NO_RANGE,
    TrailReport,
)
from tmesh_robots.poses.trails.messages.series import encode_series, read_differences

_SENSOR_FIELDS = list(TRAIL_LIMITS)
_DRIFT_FIELDS = ("metres", "degrees", "idle_metres", "scale")

#: The last number is the drift's scale. It travels in the tail, and is zero otherwise.
_NOISE = struct.Struct(f">{len(_SENSOR_FIELDS) + len(_DRIFT_FIELDS)}f")
_NO_SCALE = bytes(4)

#: The parts of the tail, as the bits of its first byte.
_SCALE, _HISTORY, _JUMP, _DELAYS, _ANCHORS, _BACKLOG = 1, 2, 4, 8, 16, 32
_HISTORY_BYTES, _JUMP_FIELDS = 6, struct.Struct(">3iH")


def round_noise(sensor: Sensor, drift: Drift) -> tuple[Sensor, Drift]:
    """Return `sensor` and `drift` as a reader of a report gets them."""
    return _decode_noise(_encode_noise(sensor, drift))


def encode_trail(trail: TrailReport) -> bytes:
    """Encode `trail` as the body of a report."""
    count, targets, size = len(trail.times), trail.targets, len(trail.targets)
    agents = sum([isinstance(target, int) for target in targets])
    sightings, heights, positions = trail.sightings.T, trail.heights.T, trail.positions.T
    # A row for each target's ranges, one for each target's sightings, the heights, the positions.
    present = np.zeros((2 * size + 2, count), np.bool_)
    present[:size] = ranged = trail.ranges != NO_RANGE
    columns = [trail.times, *_split(trail.points.T), trail.ways, trail.turns]
    if has_antenna := bool(np.count_nonzero(trail.antennas)):
        columns += _split(trail.antennas.T)
    columns.append(trail.ranges[ranged])
    if sightings.size:
        present[size + sightings[0], sightings[1]] = True
        columns += _split(sightings[2:])
    for row, table in (-2, heights), (-1, positions):
        if table.size:
            present[row][table[0]] = True
            columns += _split(table[1:])
    bits = present.tobytes()
    rows = [bits[start : start + count] for start in range(0, len(bits), count)]
    is_used = [1 in row for row in rows]
    noise = _encode_noise(trail.sensor, trail.drift)
    return b"".join(
        [
            noise[: -len(_NO_SCALE)],
            bytes([trail.flat, has_antenna, count]),
            rays.encode_ray(trail.orientation),
            bytes([agents, size - agents]),
            *[encode_label(key) if isinstance(key, str) else key.to_bytes(2) for key in targets],
            _encode_bits(bytes([*map(trail.peers.__contains__, targets), *is_used])),
            _encode_bits(b"".join(itertools.compress(rows, is_used))),
            encode_series(columns),
            _encode_tail(trail, noise[-len(_NO_SCALE) :], trail.delays[ranged]),
        ]
    )


def read_trail(reader: Reader) -> TrailReport:
    """Read the output of `encode_trail`. Raise `InvalidInput` for any other bytes."""
    noise = reader.read_bytes("the sensor", _NOISE.size - len(_NO_SCALE))
    flat, has_antenna = reader.read_flag("flat"), reader.read_flag("antenna")
    count = reader.read_unsigned("the number of instants", 1, 1, MAX_KEYFRAMES)
    orientation = rays.read_ray(reader, 4)
    targets = _read_targets(reader)
    is_peer, fields, extremes = tables.read_tables(reader, len(targets), count, has_antenna)
    scale = _read_tail(reader, fields)
    fields["sensor"], fields["drift"] = _decode_noise(noise + scale)
    peers = frozenset(itertools.compress(targets, is_peer))
    fields.update(flat=flat, orientation=orientation, targets=targets, peers=peers)
    trail = TrailReport.from_fields(fields)
    tables.check_tables(trail, extremes)
    return trail


def _split(table: IntArray) -> list[IntArray]:
    return [table[row] for row in range(len(table))]  # twice as fast as iterating


def _encode_tail(trail: TrailReport, scale: bytes, delays: IntArray) -> bytes:
    """Encode the optional fields that differ from their defaults."""
    parts = {_SCALE: scale} if any(scale) else {}
    history = trail.times.item(0) - trail.started, trail.resumed - trail.started, *trail.odometer
    try:
        if any(history):
            parts[_HISTORY] = b"".join([int(number).to_bytes(_HISTORY_BYTES) for number in history])
        if any(trail.jump):
            parts[_JUMP] = _JUMP_FIELDS.pack(*trail.jump)
    except OverflowError, struct.error:
        raise InvalidInput("a number of the trail is out of range") from None
    if np.count_nonzero(delays):
        parts[_DELAYS] = encode_series([delays])
    if names := sorted(trail.anchors):
        points = encode_series(_split(np.array([trail.anchors[name] for name in names]).T))
        parts[_ANCHORS] = b"".join([encode_varint(len(names)), *map(encode_label, names), points])
    if trail.backlog:
        excerpts = [encode_varint(len(excerpt)) + excerpt for excerpt in trail.backlog]
        parts[_BACKLOG] = b"".join([encode_varint(len(excerpts)), *excerpts])
    return b"".join([bytes([sum(parts)]), *parts.values()]) if parts else b""


def _read_tail(reader: Reader, fields: dict[str, Any]) -> bytes:
    """Add the output of `_encode_tail` to a report's `fields`. Return the scale's bytes."""
    parts = 0 if reader.at_end else reader.read_unsigned("the trail's tail", 1, 1, 2 * _BACKLOG - 1)
    scale = _read_nonzero(reader, "the scale", len(_NO_SCALE)) if parts & _SCALE else _NO_SCALE
    first, last, ranges = fields["times"].item(0), fields["times"].item(-1), fields["ranges"]
    fields.update(started=first, resumed=first, odometer=(0, 0), jump=(0, 0, 0, 0))
    fields.update(delays=np.zeros(ranges.shape, np.int64), anchors={}, backlog=())
    if parts & _HISTORY:
        read = Reader(_read_nonzero(reader, "the history", 4 * _HISTORY_BYTES)).read_unsigned
        started = first - read("the odometry's age", _HISTORY_BYTES, 0, first + limits.MAX_TIME)
        resumed = started + read("the end of the last gap", _HISTORY_BYTES, 0, last - started)
        way = read("the odometer", _HISTORY_BYTES, 0, limits.MAX_ODOMETER)
        turn = read("the odometer", _HISTORY_BYTES, 0, limits.MAX_ODOMETER)
        fields.update(started=started, resumed=resumed, odometer=(way, turn))
    if parts & _JUMP:
        fields["jump"] = _JUMP_FIELDS.unpack(_read_nonzero(reader, "the jump", _JUMP_FIELDS.size))
    if parts & _DELAYS:
        ranged = ranges != NO_RANGE
        delays = read_differences(reader, int(np.count_nonzero(ranged))).cumsum()
        if not np.count_nonzero(delays):
            raise InvalidInput("the delays of a trail are stated, but zero")
        fields["delays"][ranged] = tables.check_size(
            "a range's delay", delays, limits.MAX_STEP // 2
        )
    if parts & _ANCHORS:
        count = reader.read_varint("the number of anchors", 1, limits.MAX_ANCHORS)
        names = [read_label(reader) for _ in range(count)]
        check_ascending("anchors", names)
        points = read_differences(reader, 3 * count).reshape(3, count).cumsum(1)
        tables.check_size("an anchor", points, limits.MAX_POSITION)
        fields["anchors"] = dict(zip(names, zip(*points.tolist(), strict=True), strict=True))
    if parts & _BACKLOG:
        count = reader.read_varint("the number of excerpts", 1, limits.MAX_EXCERPTS)
        read_size = functools.partial(reader.read_varint, "a size", 1, limits.MAX_EXCERPT_BYTES)
        fields["backlog"] = tuple(
            reader.read_bytes("an excerpt", read_size()) for _ in range(count)
        )
    return scale


def _read_nonzero(reader: Reader, name: str, size: int) -> bytes:
    if not any(field := reader.read_bytes(name, size)):
        raise InvalidInput(f"{name} of a trail is stated, but zero")
    return field


def _read_targets(reader: Reader) -> tuple[Key, ...]:
    count = reader.read_unsigned("the number of agents", 1, 0, MAX_TARGETS)
    names = reader.read_unsigned("the number of landmarks", 1, 0, MAX_TARGETS - count)
    agents = struct.unpack(f">{count}H", reader.read_bytes("the agents", 2 * count))
    landmarks = [read_label(reader) for _ in range(names)]
    check_ascending("agents", agents)
    check_ascending("landmarks", landmarks)
    return (*agents, *landmarks)


def _encode_bits(bits: bytes) -> bytes:
    return np.packbits(np.frombuffer(bits, np.uint8)).tobytes()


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
