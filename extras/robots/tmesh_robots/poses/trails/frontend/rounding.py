"""Rounds a trail's keyframes to the integers of a report."""

import math
from collections.abc import Mapping, Sequence

import numpy as np

from tmesh.core.numeric import IntArray
from tmesh.fusion import rays
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.frontend import keyframe_table as layout
from tmesh_robots.poses.trails.frontend.anchor_table import AnchorTable
from tmesh_robots.poses.trails.frontend.cells import Measured
from tmesh_robots.poses.trails.frontend.jumps import measure_yaw
from tmesh_robots.poses.trails.frontend.keyframe_table import KeyframeTable, Setup
from tmesh_robots.poses.trails.frontend.odometry import Keyframe, Sample
from tmesh_robots.poses.trails.frontend.targets import choose_targets
from tmesh_robots.poses.trails.messages import report
from tmesh_robots.poses.trails.messages.report import MAX_LENGTH, MAX_TARGETS, MILLI, TrailReport

_INDICES = np.arange(report.MAX_KEYFRAMES)


def round_trail(
    table: KeyframeTable, newest: Sample, named: Mapping[Key, float], anchors: AnchorTable
) -> TrailReport:
    """Make the report of a trail. `named` tells when each peer was last named, in that order."""
    setup, keyframes, rows = table.setup, table.keyframes, table.to_array(named.keys())
    first, last, count = keyframes[0], keyframes[-1], len(keyframes)
    numbers, points = rows.T.copy(), rows[:, layout.POINT].copy()
    is_long = last.travelled - first.travelled > MAX_LENGTH // 2
    if is_long and np.abs(points - points[-1]).max() > MAX_LENGTH:
        shorter = KeyframeTable(setup, keyframes[1:], table.measured[1:])
        return round_trail(shorter, newest, named, anchors)

    targets, peers = table.targets, table.peers
    blocks = numbers[layout.HEAD :].reshape(-1 if targets else 2, len(targets), count)
    if len(targets) > MAX_TARGETS:
        chosen = choose_targets(table, blocks[-1].view(np.float64), named, newest.time)
        blocks, targets = blocks.take(chosen, axis=1), tuple([targets[i] for i in chosen])
        peers = peers.intersection(targets)
    antennas, sightings = rows[:, layout.ANTENNA].copy(), _list_sightings(blocks)
    if any(numbers[layout.HAS_POSITION].tolist()):
        positions = _carry_positions(keyframes, table.measured)
    else:
        positions = np.zeros((0, 4), np.int64)
    heights = rows[:, layout.HAS_HEIGHT : layout.HEIGHT + 1].copy()
    heights[:, 0], has_height = _INDICES[:count], numbers[layout.HAS_HEIGHT].tolist()
    if is_flat := setup.flat and not anchors.raised:
        antennas[:, 2], sightings[:, 5], positions[:, 3], heights = 0, 0, 0, heights[:0]
    # Below raised anchors, a rover's ranges slant. If it has no heights, zeros hold it down.
    elif not all(has_height) and (any(has_height) or not setup.flat):
        heights = heights.compress(numbers[layout.HAS_HEIGHT], axis=0)
    numbers[layout.WAY, 0] = numbers[layout.TURN, 0] = 0
    way, turn = layout.read_odometer(setup, first)
    is_altered = newest.pose is not newest.raw or setup.known_scale != 1
    fields = {
        "sensor": setup.sensor,
        "drift": setup.drift,
        "flat": is_flat,
        "times": numbers[layout.TIME],
        "points": points,
        "antennas": antennas,
        "ways": numbers[layout.WAY],
        "turns": numbers[layout.TURN],
        "orientation": rays.quantise_vector((newest.raw if is_altered else last.pose)[3:]),
        "targets": targets,
        "peers": peers,
        "ranges": blocks[layout.RANGE],
        "delays": blocks[layout.RANGE_DELAY],
        "sightings": sightings,
        "heights": heights,
        "positions": positions,
        "started": round(last.started * setup.step),
        "odometer": (min(way, report.MAX_ODOMETER), min(turn, report.MAX_ODOMETER)),
        "resumed": round(last.resumed * setup.step),
        "jump": _round_jump(setup, newest, points[-1]) if is_altered else (0, 0, 0, 0),
        "anchors": anchors.choose(targets),
        "backlog": (),
    }
    return TrailReport.from_fields(fields)


def _round_jump(setup: Setup, newest: Sample, point: IntArray) -> tuple[int, int, int, int]:
    x, y, z = (round(newest.raw[k] * setup.known_scale * MILLI) - point.item(k) for k in range(3))
    turns = measure_yaw(newest.raw, newest.pose) / math.tau
    return x, y, z, round(turns * report.JUMP_TURN) % report.JUMP_TURN


def _list_sightings(blocks: IntArray) -> IntArray:
    """Return a report's rows of sightings from the blocks of a table."""
    if len(blocks) < layout.SIGHTING.stop:
        return np.zeros((0, 6), np.int64)
    target, keyframe = blocks[layout.IS_SEEN].nonzero()
    return np.concatenate([[target, keyframe], blocks[layout.SIGHTING, target, keyframe]]).T.copy()


def _carry_positions(keyframes: Sequence[Keyframe], columns: Sequence[Measured]) -> IntArray:
    """Move each position to its keyframe, with the yaw that fits the odometry to all of them."""
    fixes = {i: column.position for i, column in enumerate(columns) if column.position}
    shared = [complex(*fix[:2]) for fix in fixes.values()]
    own = [complex(*keyframes[i].pose[:2]) + complex(*fix[3:5]) for i, fix in fixes.items()]
    centre = sum(own) / len(own)
    turn = sum((a - shared[0]) * (b - centre).conjugate() for a, b in zip(shared, own, strict=True))
    turn /= abs(turn) or 1
    metres: list[float] = []
    for x, y, z, u, v, w in fixes.values():
        point = complex(x, y) - turn * complex(u, v)
        metres += point.real, point.imag, z - w
    rows, most = np.zeros((len(fixes), 4), np.int64), report.MAX_POSITION
    rows[:, 0] = list(fixes)
    rows[:, 1:] = np.rint(np.array(metres) * MILLI).clip(-most, most).reshape(-1, 3)
    return rows
