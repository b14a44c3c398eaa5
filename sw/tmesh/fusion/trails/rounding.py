"""Chooses a trail's targets, and rounds its instants to the integers of a report."""

import dataclasses
import itertools
import math
import statistics
from collections.abc import Mapping, Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion import rays
from tmesh.fusion.maps.sightings import Key, Sensor
from tmesh.fusion.trails import report
from tmesh.fusion.trails.cells import Column
from tmesh.fusion.trails.drift import Drift
from tmesh.fusion.trails.odometry import Instant, rotate
from tmesh.fusion.trails.report import MAX_LENGTH, MAX_TARGETS, MILLI, NO_RANGE, TrailReport
from tmesh.fusion.trails.report_bytes import round_noise


@dataclasses.dataclass(frozen=True)
class Setup:
    """The checked arguments of a `Trail`."""

    sensor: Sensor
    drift: Drift
    flat: bool
    antenna: tuple[float, float, float]
    step: int  #: in milliseconds


def round_trail(
    setup: Setup, instants: list[Instant], columns: list[Column], peers: Mapping[Key, bool]
) -> TrailReport:
    """Build the report of `instants`, with a column of measurements for each.

    `peers` has the named peers, the last one first, and whether each was named recently.
    """
    table = _to_integers([(*one.pose[:3], one.way, one.turn) for one in instants], 5)
    times = [round(instant.time * setup.step) for instant in instants]
    is_far = np.abs(table[:, :3] - table[-1, :3]) > MAX_LENGTH
    if is_far.any():
        first = int(np.nonzero(is_far)[0][-1]) + 1
        return round_trail(setup, instants[first:], columns[first:], peers)
    covered = np.zeros((2, len(instants)), np.int64)
    covered[:, 1:] = np.minimum(table[1:, 3:] - table[:-1, 3:], report.MAX_WAY).T
    antennas = np.zeros((len(instants), 3), np.int64)
    if any(setup.antenna):
        antennas = _to_integers([rotate(one.pose, *setup.antenna) for one in instants], 3)

    ranged = set[Key]().union(*[column.ranges for column in columns])
    targets = _choose_targets(ranged, columns, peers)
    missing = NO_RANGE / MILLI
    ranges = [[column.ranges.get(target, missing) for column in columns] for target in targets]
    sightings = _round_sightings(setup, targets, columns)
    heights = [(i, one.height) for i, one in enumerate(columns) if one.height is not None]
    positions = _round_rows(_carry_positions(instants, columns), 4, report.MAX_POSITION)
    if setup.flat:
        antennas[:, 2], sightings[:, 5], positions[:, 3], heights = 0, 0, 0, []
    return TrailReport(
        *round_noise(setup.sensor, setup.drift),
        flat=setup.flat,
        times=np.array(times, np.int64),
        points=table[:, :3].copy(),
        antennas=antennas,
        ways=covered[0],
        turns=covered[1],
        orientation=rays.quantise_vector(instants[-1].pose[3:]),
        targets=targets,
        peers=frozenset(ranged.union(peers).intersection(targets)),
        ranges=np.minimum(_to_integers(ranges, len(columns)), MAX_LENGTH),
        sightings=sightings,
        heights=_round_rows(heights, 2, MAX_LENGTH),
        positions=positions,
    )


def _choose_targets(
    ranged: set[Key], columns: list[Column], peers: Mapping[Key, bool]
) -> tuple[Key, ...]:
    """Choose the targets that were nearest most often, since both ends of a link agree on that.

    Later instants count more, so that a robot that has left soon yields its place.
    """
    chosen = ranged.union(peers, *[column.sightings for column in columns])
    if len(chosen) > MAX_TARGETS:
        scores: dict[Key, float] = {}
        for weight, column in enumerate(columns, 1):
            seen = {key: math.hypot(*row[1:]) for key, row in column.sightings.items()}
            for target, metres in (seen | column.ranges).items():
                scores[target] = scores.get(target, 0.0) + weight / (1 + metres)
        best = sorted(scores.values())[-MAX_TARGETS:]
        typical = statistics.median(best) if best else 1.0  # a named peer has no known distance
        named = {peer: typical * recent for peer, recent in peers.items() if peer not in scores}
        scores = {key: scores[key] for key in sorted(scores, key=_order)} | named
        chosen = set(sorted(scores, key=lambda target: -scores[target])[:MAX_TARGETS])
    return tuple(sorted(chosen, key=_order))


def _order(target: Key) -> tuple[bool, Key]:
    return isinstance(target, str), target


def _round_sightings(setup: Setup, targets: tuple[Key, ...], columns: list[Column]) -> IntArray:
    seeing = [(i, column.sightings) for i, column in enumerate(columns) if column.sightings]
    rows = [
        (index, i, math.trunc(round(row[0] * setup.step, 1)) / MILLI, *row[1:])
        for index, target in enumerate(targets)
        for i, sightings in seeing
        if (row := sightings.get(target))
    ]
    table = _round_rows(rows, 6, MAX_LENGTH)
    table[:, 1] //= MILLI
    return table


def _carry_positions(instants: list[Instant], columns: list[Column]) -> list[tuple[float, ...]]:
    """Move each position to its instant, with the heading that fits the odometry to all of them."""
    fixes = {i: column.position for i, column in enumerate(columns) if column.position}
    if not fixes:
        return []
    shared = [complex(*fix[:2]) for fix in fixes.values()]
    own = [complex(*instants[i].pose[:2]) + complex(*fix[3:5]) for i, fix in fixes.items()]
    centre = sum(own) / len(own)
    turn = sum((a - shared[0]) * (b - centre).conjugate() for a, b in zip(shared, own, strict=True))
    rows: list[tuple[float, ...]] = []
    for i, (x, y, z, u, v, w) in fixes.items():
        place = complex(x, y) - turn / (abs(turn) or 1) * complex(u, v)
        rows.append((i, place.real, place.imag, z - w))
    return rows


def _round_rows(rows: Sequence[Sequence[float]], width: int, most: int) -> IntArray:
    """Round rows of an index and lengths, which carrying may have pushed beyond ±`most`."""
    if not rows:
        return np.zeros((0, width), np.int64)
    table = _to_integers(rows, width).clip(-most, most)
    table[:, 0] //= MILLI
    return table


def _to_integers(rows: Sequence[Sequence[float]], width: int) -> IntArray:
    numbers = np.fromiter(itertools.chain.from_iterable(rows), np.float64, len(rows) * width)
    return np.rint(numbers * MILLI).astype(np.int64).reshape(len(rows), width)
