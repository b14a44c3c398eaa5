"""Reads a PyFG file, the text format of PyFactorGraph, as a log of trails.

A pose's name is a robot's letter and a step, such as ``A17``. Edges between a robot's successive
poses are its odometry. Vertices are ground truth or guesses, so only their times are read.
"""

import itertools
import math
import re
import statistics
import string
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.g2o_records import Shape, list_diagonal, read_records
from tmesh.formats.messages import SkipCounter, blame_file, blame_line, list_names, quote_cell
from tmesh.formats.tables.numbers import is_unit_length, parse_number
from tmesh.formats.text import list_notes
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.assembly import build_log
from tmesh_robots.poses.logs.entries import INVALID, Entry, Sort, to_quaternion
from tmesh_robots.poses.logs.log import TrailLog
from tmesh_robots.poses.maps.sightings import MAX_METRES, Sensor
from tmesh_robots.poses.trails.messages.drift import Drift

_EDGES = {
    "EDGE_SE2": Shape(2, 1),
    "EDGE_SE3:QUAT": Shape(3, 4),
    "EDGE_SE2_XY": Shape(2, 0),
    "EDGE_SE3_XYZ": Shape(3, 0),
    "EDGE_RANGE": Shape(1, 0),
}
_VERTICES = ("VERTEX_SE2", "VERTEX_SE3:QUAT", "VERTEX_XY", "VERTEX_XYZ")

#: No robot has the letter L, which starts a landmark's name.
_POSE = re.compile(r"(?!L)([A-Za-z]+)(\d{1,18})")

#: An edge between two robots counts if their poses lie within so many seconds.
_SAME_TIME = 0.25


class _Edge(NamedTuple):
    line: int
    time: float
    source: str
    target: str
    point: tuple[float, ...]  #: x, y, z, or a range
    turn: tuple[float, ...]  #: a heading, a quaternion, or nothing
    variance: float  #: along one axis
    turn_variance: float  #: about z


def parse_pyfg(path: Path, text: str) -> TrailLog:
    """Parse the text of a PyFG file. The log's noise follows the file's covariances.

    Raises `InvalidInput` if a robot's poses lack times, or its odometry has a long gap.
    """
    skips = SkipCounter()
    edges, times, notes = _read_records(path, text, skips)
    chains = _list_poses(edges)
    successors = {a: b for chain in chains.values() for a, b in itertools.pairwise(chain)}
    steps: dict[str, _Edge] = {}  # by the pose to which they lead
    others = []
    for edge in edges:
        if edge.turn and successors.get(edge.source) == edge.target and edge.target not in steps:
            steps[edge.target] = edge
        else:
            others.append(edge)
    if not steps:
        fix = skips.describe(INVALID) or "add edges such as EDGE_SE2 time A0 A1"
        raise blame_file(path, f"no robot has odometry; {fix}")
    poses: dict[str, Entry] = {}
    for robot, chain in chains.items():
        if chain[1:]:  # a robot with a single pose has no odometry, and so becomes a landmark
            poses |= _integrate(path, robot, chain, _list_steps(path, chain, steps, skips), times)
    entries, kept, robots = [*poses.values()], [], {pose.robot for pose in poses.values()}
    for edge in others:
        if any(name not in poses and name.rstrip(string.digits) in robots for name in edge[2:4]):
            skips.add(INVALID, f"in {path}: line {edge.line}", "no odometry leads to its pose")
        elif entry := _to_entry(path, edge, poses):
            entries.append(entry)
            kept.append(edge)
    if skipped := len(others) - len(kept):
        notes.append(f"edges that join no robot to a target at one time are skipped: {skipped:,}")
    is_flat = all(len(edge.turn) == 1 for edge in steps.values())
    if not is_flat:
        notes.append("each robot's first pose is taken as level")
    log = build_log(path, entries, notes, skips)
    return replace(log, sensor=_fit_sensor(kept), drift=_fit_drift([*steps.values()]), flat=is_flat)


def _read_records(
    path: Path, text: str, skips: SkipCounter
) -> tuple[list[_Edge], dict[str, float], list[str]]:
    """Return a file's edges, the times of its poses' vertices, and the notes on it."""
    notes, skipped, times, last_line = list_notes(text), set[str](), {}, text.count("\n") + 1

    def read(line: int, tag: str, fields: list[str]) -> _Edge | None:
        try:
            if tag in _EDGES:
                return _read_edge(path, line, tag, fields)
            if tag not in _VERTICES:
                skipped.add(tag)
            elif tag.startswith("VERTEX_SE") and fields[1:]:
                [times[fields[1]]] = _read_numbers(path, line, fields[:1])
        except InvalidInput as error:
            if line == last_line:  # `read_records` notes the cut
                raise
            skips.add(INVALID, f"in {error}")
        return None

    edges = list(read_records(path, text, read, notes))
    note = f"records of other types are skipped: {list_names(sorted(skipped))}"
    return edges, times, notes + [note] * bool(skipped)


def _read_edge(path: Path, line: int, tag: str, fields: Sequence[str]) -> _Edge:
    axes, rotation = shape = _EDGES[tag]
    count = 3 + axes + rotation + shape.size * (shape.size + 1) // 2
    if len(fields) != count:
        fix = "write the time, two names, the measurement and its covariance"
        raise blame_line(path, line, f"{tag} takes {count} fields", fix)
    source, target = fields[1:3]
    for name in (source, target):
        if not _POSE.fullmatch(name) and (rotation or not name.startswith("L")):
            cause = f"{quote_cell(name)} names no pose{'' if rotation else ' or landmark'}"
            raise blame_line(path, line, cause, "write a pose like A17, and a landmark like L0")
    time, *numbers = _read_numbers(path, line, [fields[0], *fields[3:]])
    point, turn = numbers[:axes] + [0.0] * (axes == 2), numbers[axes : axes + rotation]
    variances = [numbers[axes + rotation + index] for index in list_diagonal(shape.size)]
    if rotation == 4 and not is_unit_length(turn):
        cause = f"the quaternion has length {math.hypot(*turn):.4g}, not 1"
        raise blame_line(path, line, cause, "check its four numbers, or normalise them")
    if min(variances) < 0 or max(map(abs, point)) > MAX_METRES:
        cause = f"a variance is negative, or a length is over {MAX_METRES:,} m"
        raise blame_line(path, line, cause, "correct or remove the line")
    variance = statistics.fmean(variances[:axes])
    return _Edge(line, time, source, target, tuple(point), tuple(turn), variance, variances[-1])


def _read_numbers(path: Path, line: int, cells: Sequence[str]) -> list[float]:
    numbers = []
    for cell in cells:
        if (number := parse_number(cell)) is None or abs(number) >= 1e12:
            cause = f"{quote_cell(cell)} is no number within ±1e12"
            raise blame_line(path, line, cause, "write seconds, metres and radians, like -1.57")
        numbers.append(number)
    return numbers


def _list_poses(edges: Sequence[_Edge]) -> dict[str, list[str]]:
    """List each robot's poses in the order of their steps."""
    steps = defaultdict[str, list[tuple[int, str]]](list)
    for name in sorted(
        {name for edge in edges if edge.turn for name in (edge.source, edge.target)}
    ):
        if match := _POSE.fullmatch(name):
            steps[match[1]].append((int(match[2]), name))
    return {robot: [name for _, name in sorted(poses)] for robot, poses in steps.items()}


def _list_steps(
    path: Path, chain: Sequence[str], steps: Mapping[str, _Edge], skips: SkipCounter
) -> list[_Edge]:
    """List the edges between a robot's poses. The step before a single missing one bridges it."""
    edges = []
    for before, pose, after in zip(chain, chain[1:], [*chain[2:], ""], strict=False):
        if not (edge := steps.get(pose)):
            gap = f"from {quote_cell(before)} to {quote_cell(pose)}"
            first, second = (int(name.lstrip(string.ascii_letters)) for name in (before, pose))
            if before not in steps or after not in steps or second > first + 1:
                fix = "add or correct that edge, or split the file there"
                raise blame_file(path, f"no odometry leads {gap}; {fix}")
            skips.add("gaps in the odometry that the step before bridges", gap)
            edge = steps[before]._replace(time=(steps[before].time + steps[after].time) / 2)
        edges.append(edge)
    return edges


def _choose_times(
    path: Path, chain: Sequence[str], edges: Sequence[_Edge], vertices: Mapping[str, float]
) -> list[float]:
    """Return the times of a robot's poses: those of their edges, unless the vertices disagree.

    Vertices may have the jittery stamps of a motion capture, which would make the odometry jump.
    """
    period = edges[1].time - edges[0].time if edges[1:] else 1.0
    of_edges = [edges[0].time - period, *(edge.time for edge in edges)]
    of_vertices = [vertices.get(*pair) for pair in zip(chain, of_edges, strict=True)]
    is_alike = abs(np.median(np.subtract(of_vertices, of_edges))) < period / 4
    for times in (of_edges, of_vertices) if is_alike else (of_vertices, of_edges):
        if np.mean(np.diff(times) > 0) > 0.8:  # the log drops a few wild ones
            return times
    cause = f"the times of the poses from {quote_cell(chain[0])} on do not rise"
    raise blame_file(path, f"{cause}; give each vertex, or each edge, its time in seconds")


def _integrate(
    path: Path,
    robot: str,
    chain: Sequence[str],
    edges: Sequence[_Edge],
    vertices: Mapping[str, float],
) -> dict[str, Entry]:
    """Compose a robot's odometry from the origin, and return it by the names of its poses."""
    matrices = np.tile(np.eye(4), (len(chain), 1, 1))
    matrices[1:, :3, :3] = Rotation.from_quat([to_quaternion(e.turn) for e in edges]).as_matrix()
    matrices[1:, :3, 3] = [edge.point for edge in edges]
    matrices = np.array([*itertools.accumulate(matrices, np.matmul)])
    if all(len(edge.turn) == 1 for edge in edges):
        turns = np.arctan2(matrices[:, 1, :1], matrices[:, 0, :1])
    else:
        turns = Rotation.from_matrix(matrices[:, :3, :3]).as_quat()
    times = _choose_times(path, chain, edges, vertices)
    rows = np.hstack([matrices[:, :3, 3], turns]).tolist()
    return {
        pose: Entry(time, robot, "odometry", "", tuple(numbers), path, edge.line)
        for pose, time, edge, numbers in zip(chain, times, [edges[0], *edges], rows, strict=True)
    }


def _to_entry(path: Path, edge: _Edge, poses: Mapping[str, Entry]) -> Entry | None:
    """Convert an edge to a range or a sighting. Return None if it closes a loop across time."""
    sort: Sort = "range" if len(edge.point) == 1 else "sighting"
    ends = edge.source, edge.target
    robot, target = (poses[name].robot if name in poses else name for name in ends)
    stamps = [poses[name].time for name in ends if name in poses]
    if not stamps or robot == target or abs(stamps[0] - stamps[-1]) > _SAME_TIME:
        return None
    return Entry(stamps[0], robot, sort, target, edge.point, path, edge.line)


def _fit_sensor(edges: Sequence[_Edge]) -> Sensor | None:
    """Return a sensor with the median noise of the ranges, or of the sightings if greater."""
    groups = ([e.variance for e in edges if len(e.point) == axes] for axes in (1, 3))
    variance = max((statistics.median(group) for group in groups if group), default=0)
    metres = _round(min(math.sqrt(variance), MAX_METRES))
    return Sensor(metres, range_share=0, bearing_degrees=0) if metres else None


def _fit_drift(steps: Sequence[_Edge]) -> Drift | None:
    """Return the drift that adds up to the variance of all steps, if the robots move at all."""
    way = sum(math.hypot(*edge.point) for edge in steps)
    turn = Rotation.from_quat([to_quaternion(edge.turn) for edge in steps]).magnitude().sum()
    variance, turn_variance = np.sum([(e.variance, e.turn_variance) for e in steps], axis=0)
    if way < 1 or not variance:
        return None
    degrees = math.degrees(math.sqrt(turn_variance / (turn + way / 10)))
    return Drift(_round(min(math.sqrt(variance / way), 1)), _round(min(degrees, 90)))


def _round(number: float) -> float:
    """Keep two digits, so that the option which a note quotes gives the same bits."""
    return float(f"{number:.2g}")
