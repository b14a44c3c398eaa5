"""Keeps a trail's keyframes between two reports, so that only new and revised ones cost time."""

import dataclasses
import itertools
import math
import struct
from collections.abc import Set

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh_robots.poses.maps.sightings import Key, Sensor
from tmesh_robots.poses.trails.frontend.cells import Cell, Measured, reduce_cells
from tmesh_robots.poses.trails.frontend.odometry import Keyframe, Odometry
from tmesh_robots.poses.trails.messages.drift import Drift
from tmesh_robots.poses.trails.messages.report import (
    MAX_LENGTH,
    MAX_ODOMETER,
    MAX_TARGETS,
    MAX_WAY,
    MILLI,
    NO_RANGE,
    rotate,
)

#: The first integers of a keyframe's row, in the units of a report. `HAS` marks a flag.
TIME, WAY, TURN, HAS_POSITION, HAS_HEIGHT, HEIGHT = range(6)
POINT, ANTENNA, HEAD = slice(6, 9), slice(9, 12), 12

#: Blocks follow, with an integer for each target. The sightings' five exist only if there is one.
#: If a report must choose among the targets, a last block has their distances as floats.
RANGE, RANGE_DELAY, IS_SEEN, SIGHTING = 0, 1, 2, slice(3, 7)

_UNRANGED, _UNSEEN = NO_RANGE / MILLI, (0, 0, 0, 0, 0)
_MILLI = float(MILLI)  # Python multiplies two floats faster


@dataclasses.dataclass(frozen=True)
class Setup:
    """The arguments of a `Trail`, checked and rounded."""

    sensor: Sensor
    drift: Drift
    flat: bool
    antenna: tuple[float, float, float]
    step: int  #: in milliseconds
    known_scale: float  #: by which the trail has divided the odometry


class KeyframeTable:
    """Holds ascending `keyframes`, and what the robot has `measured` at each."""

    def __init__(self, setup: Setup, keyframes: list[Keyframe], measured: list[Measured]) -> None:
        self.setup, self.keyframes, self.measured = setup, keyframes, measured
        self.stale = math.inf  #: no cell before this one has changed since `update`
        self.targets: tuple[Key, ...] = ()  #: all, in the order of a report, as of `to_array`
        self.peers = frozenset[Key]()  #: the targets that are ranged or named
        self._sets: tuple[Set[Key], ...] = (frozenset(),) * 3  # the ranged, seen and named targets
        self._rows: list[bytes] = []  # of the first keyframes

    def update(self, cells: dict[int, Cell], odometry: Odometry, until: float) -> None:
        """Take the kept keyframes up to a time, and reduce the cells of those that have changed."""
        (wanted, start), own = odometry.list_keyframes(), self.keyframes
        while wanted and wanted[-1].time > until:
            wanted.pop()
        while own and (own[-1].time > until or math.ceil(own[-1].time) >= self.stale):
            self._drop(len(own) - 1)
        self.stale, index = math.inf, 0
        while own != wanted:
            if own == wanted[: len(own)]:
                index = len(own)
            while index < min(len(own), len(wanted)) and own[index] == wanted[index]:
                index += 1
            if index == len(wanted) or (index < len(own) and own[index].time <= wanted[index].time):
                self._drop(index)
            else:
                own.insert(index, wanted[index])
                self.measured.insert(index, reduce_cells(cells, odometry, wanted[index], start))
                del self._rows[index:]

    def to_array(self, named: Set[Key]) -> IntArray:
        """Return a read-only row for each keyframe. The `named` peers count among the targets."""
        self._find_targets(named)
        rows = self._rows
        while len(rows) < len(self.keyframes):
            rows.append(self._pack_row(len(rows)))
        return np.ndarray((len(rows), len(rows[0]) // 8), np.int64, b"".join(rows))

    def _drop(self, index: int) -> None:
        del self.keyframes[index], self.measured[index], self._rows[index : index + 1]
        if 0 < index < len(self._rows):  # its way and turn now start at an earlier keyframe
            self._rows[index] = self._pack_row(index)

    def _find_targets(self, named: Set[Key]) -> None:
        """Renew `targets` and `peers`. Rows that were packed for other targets are dropped."""
        ranged: set[Key] = set()
        seen: set[Key] = set()
        were_ranged, were_seen, _ = self._sets
        for index in reversed(range(len(self.measured))):
            if index < len(self._rows) and ranged >= were_ranged and seen >= were_seen:
                break  # the packed rows have no other targets
            ranged.update(self.measured[index].ranges)
            seen.update(self.measured[index].sightings)
        if (ranged, seen, named) != self._sets:
            self._sets, self.peers = (ranged, seen, set(named)), frozenset(ranged.union(named))
            targets = tuple(sorted(self.peers | seen, key=lambda key: (isinstance(key, str), key)))
            if targets != self.targets or bool(seen) != bool(were_seen):
                self.targets, self._rows = targets, []

    def _pack_row(self, index: int) -> bytes:
        """Round a keyframe to the integers of its row."""
        setup, targets, step = self.setup, self.targets, self.setup.step
        keyframe, before = self.keyframes[index], self.keyframes[index - (index > 0)]
        ranges, stamps, sightings, height, position = self.measured[index]
        way, turn = read_odometer(setup, keyframe)
        last_way, last_turn = read_odometer(setup, before)
        time, pose = keyframe.time, keyframe.pose
        antenna = rotate(pose, *setup.antenna) if any(setup.antenna) else setup.antenna
        lengths = (*pose[:3], *antenna, *map(ranges.get, targets, itertools.repeat(_UNRANGED)))
        row = [
            round(time * step),
            min(way - last_way, MAX_WAY),
            min(turn - last_turn, MAX_WAY),
            position is not None,
            height is not None,
            _round_length(height) if height else 0,
            *[round(metres * _MILLI) for metres in lengths],
        ]
        if stamps:
            row += [round(stamps.get(key, time) * step) - row[TIME] for key in targets]
        else:
            row += [0] * len(targets)
        if self._sets[1]:
            seen = {
                key: (1, math.trunc(round(delay * step, 1)), *map(_round_length, vector))
                for key, (delay, *vector) in sightings.items()
            }
            row += itertools.chain(*zip(*[seen.get(key, _UNSEEN) for key in targets], strict=True))
        if len(targets) <= MAX_TARGETS:
            return struct.pack(f"{len(row)}q", *row)
        nearest = {key: math.hypot(*vector) for key, (_, *vector) in sightings.items()} | ranges
        distances = map(nearest.get, targets, itertools.repeat(math.inf))
        return struct.pack(f"{len(row)}q{len(targets)}d", *row, *distances)


def read_odometer(setup: Setup, keyframe: Keyframe) -> tuple[int, int]:
    """Return the distance and the rotation until `keyframe`, with those that stand for jumps."""
    _, _, travelled, rotated, (position, yaw), _, _ = keyframe
    if position or yaw:
        travelled += _to_cause(position, setup.drift.metres)
        rotated += _to_cause(yaw, math.radians(setup.drift.degrees))
    return travelled, rotated


def _round_length(metres: float) -> int:
    """Round a length that carrying may have pushed beyond its bound."""
    length = round(metres * _MILLI)
    return length if abs(length) <= MAX_LENGTH else MAX_LENGTH if length > 0 else -MAX_LENGTH


def _to_cause(variance: float, drift: float) -> int:
    """Return the distance or rotation, in thousandths, over which `drift` gathers `variance`."""
    return round(min(MILLI * variance / max(drift, 1 / MILLI) ** 2, MAX_ODOMETER))
