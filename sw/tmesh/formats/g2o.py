"""Reads a pose graph in the g2o format into a table of rotations or of whole poses.

An edge from i to j holds the pose of j in the frame of i. Its rotation turns vectors of j's
frame into i's. The vertices' first guesses are left out.
"""

import math
import re
import statistics
from dataclasses import replace
from pathlib import Path

import numpy as np

from tmesh.formats.delimited import split_rows
from tmesh.formats.messages import blame_line, list_names, quote_cell
from tmesh.formats.numbers import parse_number
from tmesh.formats.table import Column, Row, Table
from tmesh.fusion import Sensor
from tmesh.fusion.maps.sightings import MAX_METRES

_TITLES = ("source", "target", "qx", "qy", "qz", "qw")

#: The numbers after an edge's tag: two ids, the pose, and half of the information matrix.
_EDGE_SIZES = {"EDGE_SE2": 2 + 3 + 6, "EDGE_SE3:QUAT": 2 + 7 + 21}

#: A row of `parse_g2o` has the edge's whole record, from its tag, after the cells of `_TITLES`.
_TAG = len(_TITLES)

_POSE_RECORD = re.compile(r"^[ \t]*(VERTEX|EDGE)_SE(2|3:QUAT)[ \t]", re.MULTILINE)


def is_g2o(path: Path, text: str) -> bool:
    """Detect a g2o pose graph by its file name or, for a pipe, by its records."""
    return path.name.lower().endswith((".g2o", ".g2o.gz")) or bool(_POSE_RECORD.search(text))


def parse_g2o(path: Path, text: str) -> Table:
    """Parse a g2o pose graph into a table, with a row for each edge and its rotation.

    Unknown types of record are skipped, and named in a note on the table. Raises `InvalidInput` for
    a malformed edge, or if there are no edges.
    """
    records = re.sub(r"#.*", "", text).replace("\t", " ")
    links, skipped_tags = [], set()
    for record in split_rows(path, records, " "):
        tag, *fields = filter(None, record.cells)
        if tag in _EDGE_SIZES:
            links.append(_convert_edge(path, record.line, tag, fields))
        elif not tag.startswith(("VERTEX_", "FIX")):
            skipped_tags.add(tag)
    if not links:
        fix = f"write them as {' or '.join(_EDGE_SIZES)}"
        raise blame_line(path, 1, "the graph has no edges between poses", fix)
    columns = [Column.from_title(position, title) for position, title in enumerate(_TITLES)]
    table = Table(path, links[0].line, columns, links, " ")
    if skipped_tags:
        table.add_note(f"records skipped: {list_names(sorted(skipped_tags))}")
    return table


def _convert_edge(path: Path, line: int, tag: str, fields: list[str]) -> Row:
    if len(fields) != _EDGE_SIZES[tag]:
        cause = f"{tag} takes {_EDGE_SIZES[tag]} numbers, not {len(fields)}"
        raise blame_line(path, line, cause, "write two ids, the pose and its information matrix")
    ids, pose = fields[:2], fields[2:]
    for vertex in ids:
        if not vertex.isdecimal():
            cause = f"{quote_cell(vertex)} is not the id of a vertex"
            raise blame_line(path, line, cause, "write a whole number")
    if tag == "EDGE_SE3:QUAT":
        return Row(line, [*ids, *pose[3:7], tag, *fields])
    yaw = parse_number(pose[2])
    if yaw is None:
        cause = f"the angle {quote_cell(pose[2])} is not a finite number"
        raise blame_line(path, line, cause, "write it in radians, like -1.57")
    quaternion = ["0", "0", repr(math.sin(yaw / 2)), repr(math.cos(yaw / 2))]
    return Row(line, [*ids, *quaternion, tag, *fields])


def parse_pose_graph(path: Path, text: str, sensor: Sensor | None) -> tuple[Table, Sensor]:
    """Parse a g2o pose graph into a table of sightings, and return it with their sensor.

    Without a given `sensor`, the sensor has the edges' median noise, and each noisier translation
    states the rest of its variance as extra noise. Each vertex gets a row as an observer.
    """
    edges = parse_g2o(path, text)
    extras = [0.0] * len(edges.rows)
    if sensor is None:
        metres, degrees = zip(*(_measure_noise(edges, row) for row in edges.rows), strict=True)
        typical, angle = statistics.median(metres), statistics.median(degrees)
        sensor = Sensor(typical, range_share=0, bearing_degrees=0, orientation_degrees=angle)
        extras = [math.sqrt(max(noise**2 - typical**2, 0)) for noise in metres]
    is_flat = all(row.cells[_TAG] == "EDGE_SE2" for row in edges.rows)
    titles = [*_TITLES, "extra", "x", "y", "z"][: -1 if is_flat else None]
    rows = []
    for (line, cells), extra in zip(edges.rows, extras, strict=True):
        tag, _, target, x, y, z, *_ = cells[_TAG:]
        rows.append(Row(line, [*cells[:_TAG], repr(extra), x, y, "0" if tag == "EDGE_SE2" else z]))
        rows.append(Row(line, [target, *[""] * len(titles)]))
    columns = [Column.from_title(position, title) for position, title in enumerate(titles)]
    return replace(edges, columns=columns, rows=rows), sensor


def _measure_noise(table: Table, row: Row) -> tuple[float, float]:
    """Return an edge's mean noise along an axis in metres, and about an axis in degrees."""
    axes, size = (2, 3) if row.cells[_TAG] == "EDGE_SE2" else (3, 6)
    information, upper = np.zeros((size, size)), np.triu_indices(size)
    numbers = [parse_number(cell) for cell in row.cells[-len(upper[0]) :]]
    if None not in numbers:
        information[upper] = numbers
    deviations = []
    for block in (information[:axes, :axes], information[axes:, axes:]):
        eigenvalues = np.linalg.eigvalsh(block, UPLO="U")
        if not eigenvalues[0] > MAX_METRES**-2:
            cause = "the information matrix is not finite and positive definite"
            raise table.blame_row(row, cause, "correct it, or state the noise with --sensor")
        deviations.append(math.sqrt(np.mean(1 / eigenvalues)))
    # In space, g2o states the noise of a quaternion's x, y and z, which are half angles.
    radians = deviations[1] * (1 if axes == 2 else 2)
    return deviations[0], min(math.degrees(radians), 180)
