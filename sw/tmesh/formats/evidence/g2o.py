"""Turns the edges of a g2o pose graph into a table of rotations, or of sightings."""

import math
import re
import statistics
from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.formats.evidence.g2o_records import (
    LANDMARK_EDGES,
    Edge,
    G2oRecords,
    list_diagonal,
    read_records,
)
from tmesh.formats.evidence.links import check_links
from tmesh.formats.messages import blame_line, list_lines, list_names
from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Column, Row, Table
from tmesh.formats.text import list_notes
from tmesh.fusion import Sensor
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.frames import MAX_ROTATIONS
from tmesh.fusion.maps.sightings import MAX_METRES, MAX_SIGHTINGS
from tmesh.fusion.rays import DEFAULT_TOLERANCE_DEGREES

_TITLES = ("source", "target", "qx", "qy", "qz", "qw")

_POSE_RECORD = re.compile(r"(?m)^[ \t]*(VERTEX|EDGE)(_SE(2|2_XY|3:QUAT|3_TRACKXYZ)|[23])[ \t]+\d")

_POSE_ENDS = re.compile(r"(?m)^[ \t]*EDGE(?:_SE[23]|_SE3:QUAT|[23])[ \t]+(\d+)[ \t]+(\d+)")

#: Where an edge of g2o has its second id, an edge of PyFG has the name of a pose.
_PYFG_EDGE = re.compile(r"^[ \t]*EDGE_SE(2|3:QUAT)[ \t]+[^\s#]+[ \t]+[A-Za-z]+\d", re.MULTILINE)

#: Parallel edges of a map contradict each other beyond so many standard deviations, as links do.
_DEVIATIONS = 6

#: Only so many parallel edges are tried as the centre of a majority, which bounds the work.
_MAX_CENTRES = 8


class _Measured(NamedTuple):
    """An edge, with the noise of its point in metres and of its rotation in degrees."""

    edge: Edge
    metres: float = math.inf
    degrees: float = math.inf


def is_g2o(path: Path, text: str) -> bool:
    """Detect a g2o pose graph by its file name or, for a pipe, by its records."""
    return path.name.lower().endswith((".g2o", ".g2o.gz")) or bool(_POSE_RECORD.search(text))


def is_pyfg(text: str) -> bool:
    """Tell a file of PyFactorGraph, which borrows g2o's types of record, by its odometry."""
    return bool(_PYFG_EDGE.search(text))


def parse_g2o(path: Path, text: str, tolerance_degrees: float = DEFAULT_TOLERANCE_DEGREES) -> Table:
    """Parse a g2o pose graph into a table, with a row for each edge and its rotation.

    Raises `InvalidInput` for a malformed record, or if no edge measures a rotation.
    """
    if text.count("EDGE") > MAX_ROTATIONS:
        check_links(path, set(_POSE_ENDS.findall(text)))
    edges, notes = _read_edges(path, text, is_map=False)
    measured = [_Measured(edge) for edge in edges if edge.quaternion]
    groups = _prune_parallel(measured, lambda a, b: _measure_turn(a, b) <= tolerance_degrees, notes)
    rows = [
        Row(
            edge.line,
            [edge.source, edge.target, *map(repr, edge.quaternion or ()), _read_weight(edge)],
        )
        for group in groups
        for edge, *_ in group
    ]
    # A vertex stays an agent, even if none of its edges does.
    linked = {vertex for row in rows for vertex in row.cells[:2]}
    loose = [edge for edge in edges if edge.source not in linked or edge.target not in linked]
    rows += [Row(edge.line, [edge.source, edge.target, *[""] * 5]) for edge in loose]
    return _build_table(path, edges[0].line, (*_TITLES, "information"), rows, notes)


def _read_weight(edge: Edge) -> str:
    """Return the inverse of a rotation's mean variance about an axis; "" if it states none."""
    diagonal = list_diagonal(edge.shape.size)[edge.shape.axes :] if edge.information else []
    numbers = [parse_number(edge.information[index]) or 0 for index in diagonal]
    if min(numbers, default=0) <= 0:
        return ""
    half_angles = 4 if edge.shape.rotation == 4 else 1
    return repr(len(numbers) / half_angles / sum(1 / number for number in numbers))


def parse_pose_graph(path: Path, text: str, sensor: Sensor | None) -> tuple[Table, Sensor]:
    """Parse a g2o pose graph into a table of sightings, and return it with their sensor.

    Without a given `sensor`, the sensor has the edges' median noise, and each noisier point states
    the rest of its variance as extra noise. Each pose gets a row as an observer.
    """
    edges, notes = _read_edges(path, text, is_map=True)
    poses = {edge.source: edge.line for edge in edges}
    poses |= {edge.target: edge.line for edge in edges if edge.shape.rotation}
    if any(edge.target in poses for edge in edges if not edge.shape.rotation):
        notes.append("landmarks share ids with poses, so their names start with L")
        edges = [e if e.shape.rotation else e._replace(target=f"L{e.target}") for e in edges]
    measured = [
        _predict_noise(edge, sensor) if sensor else _read_noise(path, edge) for edge in edges
    ]
    groups = _prune_parallel(measured, _agree_within_noise, notes)
    sightings = [each for each in map(_average, groups) if each.edge.point]
    typical = math.inf
    if sensor is None:
        typical = statistics.median(each.metres for each in measured if each.edge.point)
        angles = [each.degrees for each in measured if each.edge.quaternion]
        angle = statistics.median(angles or [Sensor.orientation_degrees])
        sensor = Sensor(typical, range_share=0, bearing_degrees=0, orientation_degrees=angle)
    is_flat = all(edge.shape.axes == 2 for edge in edges)
    titles = [*_TITLES, "extra", "x", "y", "z"][: -1 if is_flat else None]
    rows = []
    for edge, metres, _ in sightings:
        numbers = [math.sqrt(max(metres**2 - typical**2, 0)), *(edge.point or ())]
        quaternion = map(repr, edge.quaternion) if edge.quaternion else [""] * 4
        rows.append(Row(edge.line, [edge.source, edge.target, *quaternion, *map(repr, numbers)]))
    rows += [Row(line, [pose, *[""] * len(titles)]) for pose, line in poses.items()]
    return _build_table(path, edges[0].line, titles, rows, notes), sensor


def _build_table(
    path: Path, line: int, titles: Sequence[str], rows: Sequence[Row], notes: list[str]
) -> Table:
    columns = [Column.from_title(position, title) for position, title in enumerate(titles)]
    return Table(path, line, columns, rows, " ", notes)


def _read_edges(path: Path, text: str, is_map: bool) -> tuple[list[Edge], list[str]]:
    """Return a file's edges and the notes on them. Refuse a graph as soon as it passes a limit."""
    records, edges = G2oRecords(path, has_points=is_map), []
    targets: dict[str, set[tuple[str, bool]]] = {}
    notes = list_notes(text)
    for edge in read_records(text, records.read, notes):
        edges.append(edge)
        if edge.shape.rotation:
            targets.setdefault(edge.target, set())
        seen = targets.setdefault(edge.source, set())
        if edge.point if is_map else edge.quaternion:
            seen.add((edge.target, not edge.shape.rotation))
        if len(targets) > MAX_AGENTS:
            cause = f"the limit is {MAX_AGENTS:,} poses"
            raise blame_line(path, edge.line, cause, "split the graph")
        if is_map and len(seen) > MAX_SIGHTINGS:
            cause = f"the limit is {MAX_SIGHTINGS} edges from one vertex"
            raise blame_line(path, edge.line, cause, f"remove some of vertex {edge.source}")
    hint = "--kind map reads its landmarks" if records.skipped_tags & {*LANDMARK_EDGES} else ""
    if not edges:
        fix = hint or "write them as EDGE_SE2 or EDGE_SE3:QUAT"
        raise blame_line(path, 1, "the graph has no edges between poses", fix)
    if not any(targets.values()):
        part = "point" if is_map else "rotation"
        cause = f"no edge measures a whole {part}: information 0 means unmeasured"
        raise blame_line(path, edges[0].line, cause, "write a positive diagonal")
    if records.skipped_tags:
        skipped = f"records skipped: {list_names(sorted(records.skipped_tags))}"
        notes.append(f"{skipped}; {hint}" if hint else skipped)
    if lines := [edge.line for edge in edges if edge.shape.rotation and not edge.quaternion]:
        notes.append(f"rotations with information 0 are unmeasured: {list_lines(lines)}")
    if lines := [edge.line for edge in edges if is_map and not edge.point]:
        notes.append(f"points with information 0 are unmeasured: {list_lines(lines)}")
    return edges, notes


def _prune_parallel(
    measured: Sequence[_Measured], agree: Callable[[_Measured, _Measured], bool], notes: list[str]
) -> list[list[_Measured]]:
    """Group the edges by their ends, and keep the majority that agrees with one of them, first."""
    by_ends = defaultdict(list)
    for each in measured:
        by_ends[each.edge.source, each.edge.target].append(each)
    groups, pruned = [], set[int]()
    for group in by_ends.values():
        if len(group) == 1:
            groups.append(group)
            continue
        clusters = (
            [centre, *(each for each in group if each is not centre and agree(centre, each))]
            for centre in group[:_MAX_CENTRES]
        )
        majority = max(clusters, key=len)
        if 2 * len(majority) > len(group):
            groups.append(majority)
        else:
            majority = []
        pruned |= {each.edge.line for each in group} - {each.edge.line for each in majority}
    if pruned:
        lines = list_lines(sorted(pruned))
        notes.append(f"edges that contradict others between the same vertices are pruned: {lines}")
    return groups


def _measure_turn(a: _Measured, b: _Measured) -> float:
    """Return the degrees between the rotations of two edges, or 0 if either has none."""
    if not (p := a.edge.quaternion) or not (q := b.edge.quaternion):
        return 0
    overlap = sum(x * y for x, y in zip(p, q, strict=True)) / math.hypot(*p) / math.hypot(*q)
    return math.degrees(2 * math.acos(min(abs(overlap), 1)))


def _agree_within_noise(a: _Measured, b: _Measured) -> bool:
    metres = math.dist(a.edge.point, b.edge.point) if a.edge.point and b.edge.point else 0
    is_near = metres <= _DEVIATIONS * math.hypot(a.metres, b.metres)
    return is_near and _measure_turn(a, b) <= _DEVIATIONS * math.hypot(a.degrees, b.degrees)


def _average(group: Sequence[_Measured]) -> _Measured:
    """Merge parallel edges into one, with the inverses of their variances as weights."""
    if len(group) == 1:
        return group[0]
    edge, metres = group[0].edge, math.inf
    if points := [(each.edge.point, _weigh(each.metres)) for each in group if each.edge.point]:
        vectors, weights = zip(*points, strict=True)
        edge = edge._replace(point=_sum_weighted(vectors, [w / sum(weights) for w in weights]))
        metres = sum(weights) ** -0.5
    if turns := [(q, _weigh(each.degrees)) for each in group if (q := each.edge.quaternion)]:
        signed = [math.copysign(weight, np.dot(q, turns[0][0])) for q, weight in turns]
        total = _sum_weighted([q for q, _ in turns], signed)
        edge = edge._replace(quaternion=[x / (math.hypot(*total) or 1) for x in total])
    return _Measured(edge, metres)


def _weigh(noise: float) -> float:
    return max(noise, 1e-9) ** -2


def _sum_weighted(vectors: Sequence[Sequence[float]], weights: Sequence[float]) -> list[float]:
    axes = zip(*vectors, strict=True)
    return [sum(x * weight for x, weight in zip(axis, weights, strict=True)) for axis in axes]


def _predict_noise(edge: Edge, sensor: Sensor) -> _Measured:
    """Give an edge the greater of the sensor's noises along and across the ray."""
    distance = min(math.hypot(*edge.point or ()), 2 * MAX_METRES)
    along = sensor.metres + sensor.range_share * distance
    across = (sensor.across_metres or 0) + math.radians(sensor.bearing_degrees) * distance
    return _Measured(edge, max(along, across), sensor.orientation_degrees)


def _read_noise(path: Path, edge: Edge) -> _Measured:
    """Give an edge its mean noise along an axis and about an axis, from its information matrix."""
    axes, size = edge.shape.axes, edge.shape.size
    information, numbers = np.zeros((size, size)), [*map(parse_number, edge.information)]
    if numbers and None not in numbers:
        information[np.triu_indices(size)] = numbers

    def read_deviation(block: slice) -> float:
        eigenvalues = np.linalg.eigvalsh(information[block, block], UPLO="U")
        if not eigenvalues[0] > MAX_METRES**-2:
            cause = "the information matrix is missing, or not finite and positive definite"
            raise blame_line(path, edge.line, cause, "correct it, or state the noise with --sensor")
        return math.sqrt(np.mean(1 / eigenvalues))

    metres = read_deviation(slice(axes)) if edge.point else math.inf
    # In space, g2o states the noise of a quaternion's x, y and z, which are half angles.
    factor = 2 if edge.shape.rotation == 4 else 1
    radians = read_deviation(slice(axes, size)) * factor if edge.quaternion else math.inf
    return _Measured(edge, metres, min(math.degrees(radians), 180))
