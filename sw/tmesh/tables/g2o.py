"""Reads a pose graph in the g2o format into a table of links with quaternions.

An edge from i to j holds the pose of j in the frame of i. Its rotation turns vectors of j's
frame into i's. Translations, information matrices and the vertices' first guesses are left out.
"""

import math
import re
from pathlib import Path

from tmesh.tables.delimited import split_rows
from tmesh.tables.messages import blame_line, list_names, quote_cell
from tmesh.tables.numbers import parse_number
from tmesh.tables.table import Column, Row, Table

_TITLES = ("source", "target", "qx", "qy", "qz", "qw")

#: The numbers after an edge's tag: two ids, the pose, and half of the information matrix.
_EDGE_SIZES = {"EDGE_SE2": 2 + 3 + 6, "EDGE_SE3:QUAT": 2 + 7 + 21}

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
        return Row(line, [*ids, *pose[3:7]])
    yaw = parse_number(pose[2])
    if yaw is None:
        cause = f"the angle {quote_cell(pose[2])} is not a finite number"
        raise blame_line(path, line, cause, "write it in radians, like -1.57")
    return Row(line, [*ids, "0", "0", repr(math.sin(yaw / 2)), repr(math.cos(yaw / 2))])
