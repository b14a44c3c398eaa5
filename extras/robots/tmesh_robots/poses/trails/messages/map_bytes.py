"""The canonical bytes of an encoded map. poses/FORMATS.md has the layout."""

import dataclasses
import math
import struct

from tmesh.fusion import rays
from tmesh.fusion.encoding import MAX_AGENTS, Reader, encode_label, encode_varint, read_label
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.atlas import MAX_LANDMARKS
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.maps.view import PLACE_BYTES, Place, check_ascending
from tmesh_robots.poses.trails.messages.checkpoint import decode_checkpoint
from tmesh_robots.poses.trails.messages.encoded_map import (
    MAX_COORDINATE,
    MAX_PROTECTED,
    PARENT_BYTES,
    REASONS,
    SAMPLES,
    TRACK_BYTES,
    Chart,
    Fix,
    ProtectionLevel,
)
from tmesh_robots.poses.trails.messages.report import MAX_POINT, MILLI

#: The heading and the point of a fix, its covariance, and its protection levels.
_ODOMETRY, _COVARIANCE, _LEVELS = map(struct.Struct, (">H3i", ">10f", ">IIH"))

#: This heading level stands for π, which no level exceeds.
_HALF_TURN = 3.142

_TIME_BYTES = 6

#: A place, and a fix up to its samples. A coordinate and a time each have a high and a `_LOW` part.
_PLACE, _FIX, _LOW = struct.Struct(">bIbIbI"), struct.Struct(">BH3i4h10fhI"), (1 << 32) - 1

#: The byte before a fix. It is 0 for an agent without one.
_PLACED, _SAMPLED, _PROTECTED = 1, 2, 3

#: The bits of the first byte. Three from `_LIAR` on count the liars against which the levels hold.
_ANCHORED, _TRACKED, _ADVANCED, _LIAR, _NAMED = 1, 2, 4, 8, 64


def encode_chart(chart: Chart) -> bytes:
    """Encode `chart` as the body of a value."""
    agents, landmarks = [], []
    for key, ((x, y, z), support) in chart.places.items():
        high_and_low = x >> 32, x & _LOW, y >> 32, y & _LOW, z >> 32, z & _LOW
        row = _PLACE.pack(*high_and_low) + encode_varint(support)
        if isinstance(key, str):
            landmarks.append(encode_label(key) + row)
        else:
            fix = chart.fixes.get(key)
            agents.append(encode_varint(key) + row + (_encode_fix(fix) if fix else b"\0"))
    reasons = [
        encode_varint(agent) + bytes([REASONS.index(reason)])
        for agent, reason in chart.reasons.items()
    ]
    tables = agents, landmarks, reasons, [encode_varint(agent) for agent in chart.suspects]
    first = _ANCHORED * chart.anchored | _TRACKED * chart.tracked | _LIAR * chart.protected
    first |= _ADVANCED * bool(chart.checkpoint) | _NAMED * bool(chart.track)
    parts = [encode_varint(len(rows)) + b"".join(rows) for rows in tables]
    parts += [bytes.fromhex(name) for name in (chart.track, chart.parent) if name]
    if chart.checkpoint:
        parts += [encode_varint(len(chart.checkpoint)), chart.checkpoint]
    return bytes([first, chart.contested, chart.ambiguous]) + b"".join(parts)


def read_chart(reader: Reader) -> Chart:
    """Read the output of `encode_chart`. Raise `InvalidInput` for any other bytes."""
    first = reader.read_unsigned("the flags", 1, 0, 2 * _NAMED - 1)
    if (protected := first % _NAMED // _LIAR) > MAX_PROTECTED:
        raise InvalidInput(f"the flags state {protected} liars, not at most {MAX_PROTECTED}")
    flags = bool(first & _ANCHORED), reader.read_flag("contested"), reader.read_flag("ambiguous")
    places: dict[Key, tuple[Place, int]] = {}
    fixes, reasons, names, agent = {}, {}, [], -1

    def read_count(name: str, most: int = MAX_AGENTS) -> int:
        return reader.read_varint(name, 0, most)

    for _ in range(read_count("the number of agents")):
        agent = reader.read_varint("the next agent", agent + 1, MAX_AGENTS - 1)
        places[agent] = _read_place(reader), read_count("the support")
        if form := reader.read_unsigned("placed", 1, 0, _PROTECTED):
            fixes[agent] = _read_fix(reader, form)
    for _ in range(read_count("the number of landmarks", MAX_LANDMARKS)):
        names.append(read_label(reader))
        places[names[-1]] = _read_place(reader), read_count("the support")
    agent = -1
    for _ in range(read_count("the number of reasons")):
        agent = reader.read_varint("the next agent with a reason", agent + 1, MAX_AGENTS - 1)
        reasons[agent] = REASONS[reader.read_unsigned("a reason", 1, 0, len(REASONS) - 1)]
        if agent in fixes:
            raise InvalidInput(f"agent {agent} has both a pose and a reason for having none")
    count = read_count("the number of suspects")
    suspects = tuple(read_count("a suspect", MAX_AGENTS - 1) for _ in range(count))
    check_ascending("landmarks", names)
    check_ascending("suspects", suspects)
    track = reader.read_bytes("the track", TRACK_BYTES).hex() if first & _NAMED else None
    has_parent = track and first & _TRACKED
    parent = reader.read_bytes("the parent", PARENT_BYTES).hex() if has_parent else None
    checkpoint = b""
    if first & _ADVANCED:
        checkpoint = reader.read_bytes("the checkpoint", read_count("its size", 1 << 28))
        decode_checkpoint(checkpoint)
    chart = Chart(places, fixes, reasons, suspects, *flags, tracked=bool(first & _TRACKED))
    return dataclasses.replace(
        chart, checkpoint=checkpoint, protected=protected, track=track, parent=parent
    )


def _encode_fix(fix: Fix) -> bytes:
    form, levels = _SAMPLED if fix.samples else _PLACED, b""
    if fix.protection:
        form, (radius, height, angle) = _PROTECTED, fix.protection
        levels = _LEVELS.pack(round(radius * MILLI), round(height * MILLI), round(angle * MILLI))
    numbers = *fix.point, *fix.orientation, *fix.covariance, fix.time >> 32, fix.time & _LOW
    return _FIX.pack(form, fix.heading, *numbers) + fix.samples + levels


def _read_fix(reader: Reader, form: int) -> Fix:
    heading, *point = _ODOMETRY.unpack(reader.read_bytes("a fix", _ODOMETRY.size))
    if max(map(abs, point)) > MAX_POINT:
        raise InvalidInput(f"the odometry must lie within ±{MAX_POINT} mm, not at {point}")
    orientation = rays.read_ray(reader, 4)
    covariance = _COVARIANCE.unpack(reader.read_bytes("a covariance", _COVARIANCE.size))
    if not math.isfinite(sum(covariance)) or min(covariance[i] for i in (0, 4, 7, 9)) < 0:
        raise InvalidInput("a covariance must be finite, and no variance negative")
    time = int.from_bytes(reader.read_bytes("a time", _TIME_BYTES), signed=True)
    samples = reader.read_bytes("the samples", math.prod(SAMPLES) * (form >= _SAMPLED))
    protection = None
    if form == _PROTECTED:
        levels = _LEVELS.unpack(reader.read_bytes("the protection levels", _LEVELS.size))
        radius, height, angle = (level / MILLI for level in levels)
        protection = ProtectionLevel(radius, height, math.pi if angle == _HALF_TURN else angle)
    return Fix(heading, tuple(point), orientation, covariance, time, samples, protection)


def _read_place(reader: Reader) -> Place:
    fields = [reader.read_bytes("a coordinate", PLACE_BYTES) for _ in range(3)]
    place = tuple([int.from_bytes(field, signed=True) for field in fields])
    if min(place) < -MAX_COORDINATE:
        raise InvalidInput(f"a place must lie within ±{MAX_COORDINATE} mm")
    return place
