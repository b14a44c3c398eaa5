"""Turns the edges of a g2o pose graph into a table of rotations."""

import math
import re
from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from tmesh.formats.evidence.g2o_records import (
    LANDMARK_EDGES,
    Edge,
    G2oRecords,
    list_diagonal,
    read_records,
)
from tmesh.formats.evidence.links import check_links, describe_outvoted
from tmesh.formats.messages import blame_line, list_lines, list_names
from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Column, Row, Table
from tmesh.formats.text import list_notes
from tmesh.fusion.encoding import MAX_AGENTS
from tmesh.fusion.frames import MAX_ROTATIONS

TITLES = ("source", "target", "qx", "qy", "qz", "qw")

_POSE_RECORD = re.compile(r"(?m)^[ \t]*(VERTEX|EDGE)(_SE(2|2_XY|3:QUAT|3_TRACKXYZ)|[23])[ \t]+\d")

_POSE_ENDS = re.compile(r"(?m)^[ \t]*EDGE(?:_SE[23]|_SE3:QUAT|[23])[ \t]+(\d+)[ \t]+(\d+)")

#: Where an edge of g2o has its second id, an edge of PyFG has the name of a pose.
_PYFG_EDGE = re.compile(r"^[ \t]*EDGE_SE(2|3:QUAT)[ \t]+[^\s#]+[ \t]+[A-Za-z]+\d", re.MULTILINE)


#: Only so many parallel edges are tried as the centre of a majority, which bounds the work.
_MAX_CENTRES = 8


class MeasuredEdge(NamedTuple):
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


def parse_g2o(path: Path, text: str) -> Table:
    """Parse a g2o pose graph into a table, with a row for each edge and its rotation.

    Raises `InvalidInput` for a malformed record, or if no edge measures a rotation.
    """
    if text.count("EDGE") > MAX_ROTATIONS:
        check_links(path, set(_POSE_ENDS.findall(text)))
    edges, notes = read_graph(path, text)
    rows = [
        Row(edge.line, [edge.source, edge.target, *map(repr, edge.quaternion), _read_weight(edge)])
        for edge in edges
        if edge.quaternion
    ]
    # A vertex stays an agent, even if none of its edges does.
    linked = {vertex for row in rows for vertex in row.cells[:2]}
    loose = [edge for edge in edges if edge.source not in linked or edge.target not in linked]
    rows += [Row(edge.line, [edge.source, edge.target, *[""] * 5]) for edge in loose]
    return build_table(path, edges[0].line, (*TITLES, "information"), rows, notes)


def _read_weight(edge: Edge) -> str:
    """Return the inverse of a rotation's mean variance about an axis; "" if it states none."""
    diagonal = list_diagonal(edge.shape.size)[edge.shape.axes :] if edge.information else []
    numbers = [parse_number(edge.information[index]) or 0 for index in diagonal]
    if min(numbers, default=0) <= 0:
        return ""
    half_angles = 4 if edge.shape.rotation == 4 else 1
    return repr(len(numbers) / half_angles / sum(1 / number for number in numbers))


def build_table(
    path: Path, line: int, titles: Sequence[str], rows: Sequence[Row], notes: list[str]
) -> Table:
    columns = [Column.from_title(position, title) for position, title in enumerate(titles)]
    return Table(path, line, columns, rows, " ", notes)


def read_graph(path: Path, text: str, max_sightings: int = 0) -> tuple[list[Edge], list[str]]:
    """Return a file's edges and the notes on them. Refuse a graph as soon as it passes a limit.

    With `max_sightings`, the graph is a map, in which a vertex may see so many points.
    """
    is_map = max_sightings > 0
    records, edges = G2oRecords(path, has_points=is_map), []
    targets: dict[str, set[tuple[str, bool]]] = {}
    notes = list_notes(text)
    for edge in read_records(path, text, records.read, notes):
        edges.append(edge)
        if edge.shape.rotation:
            targets.setdefault(edge.target, set())
        seen = targets.setdefault(edge.source, set())
        if edge.point if is_map else edge.quaternion:
            seen.add((edge.target, not edge.shape.rotation))
        if len(targets) > MAX_AGENTS:
            cause = f"the limit is {MAX_AGENTS:,} poses"
            raise blame_line(path, edge.line, cause, "split the graph")
        if is_map and len(seen) > max_sightings:
            cause = f"the limit is {max_sightings} edges from one vertex"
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


def prune_parallel(
    measured: Sequence[MeasuredEdge],
    agree: Callable[[MeasuredEdge, MeasuredEdge], bool],
    notes: list[str],
) -> list[list[MeasuredEdge]]:
    """Group a map's edges by their ends, and keep the majority that agrees with one, first.

    Unlike links of frames, these edges have points, and each has its own noise.
    """
    by_ends = defaultdict(list)
    for each in measured:
        by_ends[each.edge.source, each.edge.target].append(each)
    groups, pruned = [], set[int]()
    for group in by_ends.values():
        if len(group) == 1:
            groups.append(group)
            continue
        group.sort(key=lambda each: (each.edge.point or [], each.edge.quaternion or [], each[1:]))
        clusters = (
            [centre, *(each for each in group if each is not centre and agree(centre, each))]
            for centre in group[:: math.ceil(len(group) / _MAX_CENTRES)]
        )
        majority = max(clusters, key=len)
        if 2 * len(majority) > len(group):
            groups.append(majority)
        else:
            majority = []
        pruned |= {each.edge.line for each in group} - {each.edge.line for each in majority}
    if pruned:
        notes.append(describe_outvoted(pruned))
    return groups


def measure_turn(a: MeasuredEdge, b: MeasuredEdge) -> float:
    """Return the degrees between the rotations of two edges, or 0 if either has none."""
    if not (p := a.edge.quaternion) or not (q := b.edge.quaternion):
        return 0
    overlap = sum(x * y for x, y in zip(p, q, strict=True)) / math.hypot(*p) / math.hypot(*q)
    return math.degrees(2 * math.acos(min(abs(overlap), 1)))
