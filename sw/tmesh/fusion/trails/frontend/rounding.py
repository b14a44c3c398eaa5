"""Rounds a trail's keyframes to the integers of a report."""

import dataclasses
import itertools
import math
from array import array
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion import rays
from tmesh.fusion.maps.sightings import Key, Sensor
from tmesh.fusion.trails.frontend.anchor_table import AnchorTable
from tmesh.fusion.trails.frontend.cells import Measured
from tmesh.fusion.trails.frontend.jumps import measure_yaw
from tmesh.fusion.trails.frontend.odometry import Keyframe, Sample
from tmesh.fusion.trails.frontend.targets import choose_targets, sort_targets
from tmesh.fusion.trails.messages import report
from tmesh.fusion.trails.messages.drift import Drift
from tmesh.fusion.trails.messages.report import MAX_LENGTH, MILLI, NO_RANGE, TrailReport, rotate


@dataclasses.dataclass(frozen=True)
class Setup:
    """The arguments of a `Trail`, checked and rounded."""

    sensor: Sensor
    drift: Drift
    flat: bool
    antenna: tuple[float, float, float]
    step: int  #: in milliseconds
    known_scale: float  #: by which the trail has divided the odometry


class PackedKeyframe(NamedTuple):
    """A keyframe with its measurements. Joining the packed integers of all keyframes is quick."""

    keyframe: Keyframe
    measured: Measured
    motion: bytes  #: time, point, antenna, distance travelled and rotation
    ranged: tuple[Key, ...]  #: in the order of a report's targets
    ranges: bytes  #: of those
    delays: bytes  #: likewise


def round_keyframe(setup: Setup, keyframe: Keyframe, measured: Measured) -> PackedKeyframe:
    """Round a keyframe's odometry and ranges."""
    time, pose, travelled, rotated = keyframe[:4]
    if any(keyframe.bridged):
        travelled += _to_cause(keyframe.bridged[0], setup.drift.metres)
        rotated += _to_cause(keyframe.bridged[1], math.radians(setup.drift.degrees))
    x, y, z = rotate(pose, *setup.antenna) if any(setup.antenna) else setup.antenna
    lengths = [round(metres * MILLI) for metres in (*pose[:3], x, y, z)]
    motion = array("q", [round(time * setup.step), *lengths, travelled, rotated])
    ranged = sort_targets(frozenset(measured.ranges))
    return PackedKeyframe(
        keyframe, measured, motion.tobytes(), ranged, *_pack_ranges(setup, time, measured, ranged)
    )


def round_trail(
    setup: Setup,
    columns: list[PackedKeyframe],
    newest: Sample,
    peers: Mapping[Key, bool],
    anchors: AnchorTable,
) -> TrailReport:
    """Join the `columns` of a trail's keyframes into its report.

    `peers` has the named peers, the last one first, and whether each was named recently.
    """
    keyframes, measured, motions, ranged_lists, _, _ = zip(*columns, strict=True)
    table = np.frombuffer(b"".join(motions), np.int64).reshape(len(columns), -1)
    covered = np.zeros((2, len(columns)), np.int64)
    np.subtract(table[1:, 7:], table[:-1, 7:], out=covered[:, 1:].T)
    np.minimum(covered, report.MAX_WAY, out=covered)
    is_long = keyframes[-1].travelled - keyframes[0].travelled > MAX_LENGTH // 2
    if is_long and np.abs(table[:, 1:4] - table[-1, 1:4]).max() > MAX_LENGTH:
        return round_trail(setup, columns[1:], newest, peers, anchors)

    ranged = frozenset[Key]().union(*set(ranged_lists))
    targets = choose_targets(ranged, measured, peers)
    packed = [
        column[-2:]
        if column.ranged == targets
        else _pack_ranges(setup, column.keyframe.time, column.measured, targets)
        for column in columns
    ]
    joined = np.frombuffer(b"".join(itertools.chain.from_iterable(packed)), np.int64)
    ranges, delays = joined.reshape(len(columns), 2, len(targets)).transpose(1, 2, 0).copy()
    is_altered = newest.pose is not newest.raw or setup.known_scale != 1
    sightings = _round_sightings(setup, targets, measured)
    heights = [(i, column.height) for i, column in enumerate(measured) if column.height is not None]
    positions = _round_rows(_carry_positions(keyframes, measured), 4, report.MAX_POSITION)
    is_flat = setup.flat and not anchors.raised
    if is_flat:
        sightings[:, 5], positions[:, 3], heights = 0, 0, []
    elif setup.flat:  # below raised anchors, a rover's ranges slant, and heights hold it down
        heights = heights or [(i, 0.0) for i in range(len(columns))]
    return TrailReport(
        setup.sensor,
        setup.drift,
        flat=is_flat,
        times=table[:, 0].copy(),
        points=table[:, 1:4].copy(),
        antennas=table[:, 4:7] * np.array([1, 1, not is_flat], np.int64),
        ways=covered[0],
        turns=covered[1],
        orientation=rays.quantise_vector((newest.raw if is_altered else keyframes[-1].pose)[3:]),
        targets=targets,
        peers=ranged.union(peers).intersection(targets),
        ranges=ranges,
        delays=delays,
        sightings=sightings,
        heights=_round_rows(heights, 2, MAX_LENGTH),
        positions=positions,
        started=round(keyframes[-1].started * setup.step),
        odometer=(
            min(table.item(0, 7), report.MAX_ODOMETER),
            min(table.item(0, 8), report.MAX_ODOMETER),
        ),
        resumed=round(keyframes[-1].resumed * setup.step),
        jump=_round_jump(setup, newest, table[-1, 1:4]) if is_altered else (0, 0, 0, 0),
        anchors=anchors.choose(targets),
    )


def _to_cause(variance: float, drift: float) -> int:
    """Return the distance or rotation, in thousandths, over which `drift` gathers `variance`."""
    return round(min(MILLI * variance / max(drift, 1 / MILLI) ** 2, report.MAX_ODOMETER))


def _round_jump(setup: Setup, newest: Sample, point: IntArray) -> tuple[int, int, int, int]:
    x, y, z = (round(newest.raw[k] * setup.known_scale * MILLI) - point.item(k) for k in range(3))
    turns = measure_yaw(newest.raw, newest.pose) / math.tau
    return x, y, z, round(turns * report.JUMP_TURN) % report.JUMP_TURN


def _pack_ranges(
    setup: Setup, time: float, measured: Measured, targets: tuple[Key, ...]
) -> tuple[bytes, bytes]:
    find, missing = measured.ranges.get, NO_RANGE / MILLI
    ranges = array("q", [round(find(target, missing) * MILLI) for target in targets]).tobytes()
    if not measured.stamps:
        return ranges, bytes(len(ranges))
    find, step, base = measured.stamps.get, setup.step, round(time * setup.step)
    delays = [round(find(target, time) * step) - base for target in targets]
    return ranges, array("q", delays).tobytes()


def _round_sightings(
    setup: Setup, targets: tuple[Key, ...], columns: Sequence[Measured]
) -> IntArray:
    seeing = [(i, column.sightings) for i, column in enumerate(columns) if column.sightings]
    if not seeing:
        return np.zeros((0, 6), np.int64)
    rows = [
        (index, i, math.trunc(round(row[0] * setup.step, 1)) / MILLI, *row[1:])
        for index, target in enumerate(targets)
        for i, sightings in seeing
        if (row := sightings.get(target))
    ]
    table = _round_rows(rows, 6, MAX_LENGTH)
    table[:, 1] //= MILLI
    return table


def _carry_positions(
    keyframes: Sequence[Keyframe], columns: Sequence[Measured]
) -> list[tuple[float, ...]]:
    """Move each position to its keyframe, with the yaw that fits the odometry to all of them."""
    fixes = {i: column.position for i, column in enumerate(columns) if column.position}
    if not fixes:
        return []
    shared = [complex(*fix[:2]) for fix in fixes.values()]
    own = [complex(*keyframes[i].pose[:2]) + complex(*fix[3:5]) for i, fix in fixes.items()]
    centre = sum(own) / len(own)
    turn = sum((a - shared[0]) * (b - centre).conjugate() for a, b in zip(shared, own, strict=True))
    rows: list[tuple[float, ...]] = []
    for i, (x, y, z, u, v, w) in fixes.items():
        point = complex(x, y) - turn / (abs(turn) or 1) * complex(u, v)
        rows.append((i, point.real, point.imag, z - w))
    return rows


def _round_rows(rows: Sequence[Sequence[float]], width: int, most: int) -> IntArray:
    """Round rows of an index and lengths, which carrying may have pushed beyond ±`most`."""
    if not rows:
        return np.zeros((0, width), np.int64)
    numbers = np.fromiter(itertools.chain.from_iterable(rows), np.float64, len(rows) * width)
    table = np.rint(numbers * MILLI).astype(np.int64).reshape(-1, width).clip(-most, most)
    table[:, 0] //= MILLI
    return table
