"""Reads the tables of a report from its bitmasks and its series, and checks their bounds."""

from collections.abc import Sequence
from typing import Any

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion.encoding import Reader
from tmesh.support.compiled import compiled_reader, inlined
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.trails.messages import report as limits
from tmesh_robots.poses.trails.messages.report import NO_RANGE, TrailReport
from tmesh_robots.poses.trails.messages.series import read_differences

#: The bounded numbers, in the order of their checks, with their least and greatest values.
_BOUNDS = (
    ("a range", 0, limits.MAX_LENGTH),
    ("the time between instants", 1, 2 * limits.MAX_TIME),
    ("a time", -limits.MAX_TIME, limits.MAX_TIME),
    ("a point", -limits.MAX_POINT, limits.MAX_POINT),
    ("a point's offset from the newest", -limits.MAX_LENGTH, limits.MAX_LENGTH),
    ("the antenna", -limits.MAX_ANTENNA, limits.MAX_ANTENNA),
    ("a sighting's delay", -(limits.MAX_STEP // 2), limits.MAX_STEP // 2),
    ("a sighting", -limits.MAX_LENGTH, limits.MAX_LENGTH),
    ("a height", -limits.MAX_LENGTH, limits.MAX_LENGTH),
    ("a position", -limits.MAX_POSITION, limits.MAX_POSITION),
    ("a way or turn", 0, limits.MAX_WAY),
)
_RANGE, _STEP, _TIME, _POINT, _OFFSET, _ANTENNA, _DELAY, _SIGHTING, _HEIGHT, _POSITION, _WAY = (
    range(11)
)

#: The least and the greatest number of each sort start within its bounds.
_FIRST_EXTREMES = np.array([[max(least, 0)] * 2 for _, least, _ in _BOUNDS], np.int64)


def read_tables(
    reader: Reader, size: int, count: int, has_antenna: bool
) -> tuple[list[int], dict[str, Any], list[list[int]]]:
    """Read the tables of `size` targets and `count` keyframes.

    Returns which targets are peers, the tables by their fields' names, and their extremes.
    """
    # A row for each target's ranges, one for each target's sightings, the heights, the positions.
    # The first row is the highest bit of `used`, and `bits` has `count` bits for each used row.
    is_peer, used = divmod(_read_bits(reader, 3 * size + 2)[1], 4 << 2 * size)
    ranged, seen = divmod(used >> 2, 1 << size)
    mask, bits = _read_bits(reader, used.bit_count() * count)
    row = (1 << count) - 1
    if not all(bits >> i * count & row for i in range(used.bit_count())):
        raise InvalidInput("a table of a trail is stated, but empty")
    if ranged & ~is_peer or (is_peer | seen).bit_count() < size:
        raise InvalidInput("a target with ranges must be a peer, and any other a peer or seen")

    lengths = []
    for rows in used & 1, used >> 1 & 1, seen.bit_count(), ranged.bit_count():
        bits, own = divmod(bits, 1 << rows * count)
        lengths.append(own.bit_count())
    positions, heights, sightings, ranges = lengths
    total = (6 + 3 * has_antenna) * count + ranges + 4 * sightings + heights + 3 * positions
    differences, extremes = read_differences(reader, total), _FIRST_EXTREMES.copy()
    fields: dict[str, Any] = {
        "times": np.empty((count, 1), np.int64),
        "points": np.empty((count, 3), np.int64),
        "ways": np.empty((count, 1), np.int64),
        "turns": np.empty((count, 1), np.int64),
        "antennas": np.zeros((count, 3), np.int64),
        "ranges": np.empty((size, count), np.int64),
        "sightings": np.empty((sightings, 6), np.int64),
        "heights": np.empty((heights, 2), np.int64),
        "positions": np.empty((positions, 4), np.int64),
    }
    _fill_tables(differences, used, mask, has_antenna, extremes, (*fields.values(),))
    for name in "times", "ways", "turns":
        fields[name] = fields[name].ravel()
    extremes = extremes.tolist()
    _check_extremes(extremes, _RANGE, _STEP)
    if has_antenna and not any(extremes[_ANTENNA]):
        raise InvalidInput("the antenna of a trail is stated, but zero")
    _check_extremes(extremes, _STEP, _TIME)
    return [is_peer >> i & 1 for i in reversed(range(size))], fields, extremes


def check_tables(trail: TrailReport, extremes: Sequence[Sequence[int]]) -> None:
    """Check the bounds that `TrailReport` states, except those that `read_tables` has checked."""
    _check_extremes(extremes, _TIME, _ANTENNA)
    if any(trail.jump):
        check_size("the raw newest point", trail.points[-1] + trail.jump[:3], limits.MAX_POINT)
    _check_extremes(extremes, _ANTENNA, len(_BOUNDS))
    if trail.ways.item(0) or trail.turns.item(0):
        raise InvalidInput("the first instant of a trail has no way and no turn")
    if trail.flat:
        vertical = [point[2] for point in (trail.jump, *trail.anchors.values())]
        for table in trail.points, trail.antennas, trail.sightings, trail.positions:
            vertical += table[:, -1].tolist()
        if len(trail.heights) or any(vertical):
            raise InvalidInput("a flat trail has no heights, and each z is zero")


def check_size(name: str, numbers: IntArray, most: int) -> IntArray:
    """Return `numbers`, which must lie within ±`most`."""
    if np.count_nonzero(np.abs(numbers) > most):  # quicker than both extremes
        raise _blame_bounds(int(numbers.min()), int(numbers.max()), name, -most, most)
    return numbers


def _check_extremes(extremes: Sequence[Sequence[int]], first: int, end: int) -> None:
    for sort in range(first, end):
        (low, high), (name, least, most) = extremes[sort], _BOUNDS[sort]
        if low < least or high > most:
            raise _blame_bounds(low, high, name, least, most)


def _blame_bounds(low: int, high: int, name: str, least: int, most: int) -> InvalidInput:
    worst = low if low < least else high
    return InvalidInput(f"{name} must be from {least} to {most} thousandths, not {worst}")


def _read_bits(reader: Reader, count: int) -> tuple[bytes, int]:
    """Read a bitmask. Return its bytes, and its bits as a number."""
    mask = reader.read_bytes("a bitmask", -(-count // 8))
    bits, padding = divmod(int.from_bytes(mask), 1 << -count % 8)
    if padding:
        raise InvalidInput("a bitmask must be padded with zeros")
    return mask, bits


@compiled_reader
def _fill_tables(
    differences: IntArray,
    used: int,
    mask: bytes,
    has_antenna: bool,
    extremes: IntArray,
    tables: Any,
) -> None:
    """Sum the `differences` into the tables, and widen the `extremes`.

    No index depends on the differences. All lengths follow from `used` and `mask`, by the caller.
    """
    times, points, ways, turns, antennas, ranges, sightings, heights, positions = tables
    size, count = ranges.shape
    start = _sum_columns(differences, 0, times, 0, 1, extremes, _TIME)
    start = _sum_columns(differences, start, points, 0, 3, extremes, _POINT)
    start = _sum_columns(differences, start, ways, 0, 1, extremes, _WAY)
    start = _sum_columns(differences, start, turns, 0, 1, extremes, _WAY)
    start = _sum_columns(differences, start, antennas, 0, 3 * has_antenna, extremes, _ANTENNA)
    for keyframe in range(count - 1):
        _widen(extremes, _STEP, differences[keyframe + 1])
        for axis in range(3):
            _widen(extremes, _OFFSET, points[keyframe, axis] - points[count - 1, axis])

    bit = metres = seen = raised = placed = 0
    for row in range(2 * size + 2):
        is_used = used >> 2 * size + 1 - row & 1
        for keyframe in range(count):
            if not (is_used and mask[bit // 8] >> 7 - bit % 8 & 1):
                if row < size:
                    ranges[row, keyframe] = NO_RANGE
            elif row < size:
                metres, start = metres + differences[start], start + 1
                ranges[row, keyframe] = metres
                _widen(extremes, _RANGE, metres)
            elif row < 2 * size:
                sightings[seen, 0], sightings[seen, 1], seen = row - size, keyframe, seen + 1
            elif row == 2 * size:
                heights[raised, 0], raised = keyframe, raised + 1
            else:
                positions[placed, 0], placed = keyframe, placed + 1
            bit += is_used
    start = _sum_columns(differences, start, sightings, 2, 3, extremes, _DELAY)
    start = _sum_columns(differences, start, sightings, 3, 6, extremes, _SIGHTING)
    start = _sum_columns(differences, start, heights, 1, 2, extremes, _HEIGHT)
    _sum_columns(differences, start, positions, 1, 4, extremes, _POSITION)


@inlined
def _sum_columns(
    differences: IntArray,
    start: int,
    table: IntArray,
    first: int,
    end: int,
    extremes: IntArray,
    sort: int,
) -> int:
    """Fill some columns of `table` from the differences at `start`. Return where these end."""
    for column in range(first, end):
        total = 0
        for row in range(len(table)):
            total, start = total + differences[start], start + 1
            table[row, column] = total
            _widen(extremes, sort, total)
    return start


@inlined
def _widen(extremes: IntArray, sort: int, number: int) -> None:
    if number < extremes[sort, 0]:
        extremes[sort, 0] = number
    if number > extremes[sort, 1]:
        extremes[sort, 1] = number
