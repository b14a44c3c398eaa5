"""Finds odometry below a prefix such as ``stateEstimate.``, and the marks of north-east-down."""

import re
from collections import defaultdict

from tmesh.formats.tables.table import Table
from tmesh.formats.tables.units import UNIT_WORDS
from tmesh_robots.poses.topics.axes import MARK

_COMPASS = {"north": "x", "east": "y", "down": "z"}

#: A title's prefix, its part of a pose, and its unit.
_PART = re.compile(
    rf"(?i)(?:(.+?)[./_ ])?([xyz]|{'|'.join(_COMPASS)}|roll|pitch|yaw|q[wxyz])(?:_ned)?"
    rf"([_ ]+[(\[]?(?:{'|'.join(UNIT_WORDS)})[)\]]?)?"
)

#: The words by which a title states north-east-down. Other marks may have outlived a conversion.
NED_TITLE = re.compile(r"(?i)(?<![a-z])(ned|north|pose_frame)(?![a-z])")

#: Below such a prefix, x and y are a position, whose yaw may have another prefix.
_POSITION = re.compile(r"(?i)estimate|odom|(?<![a-z])(ned|pos|position)(?![a-z])")

#: PX4's exports of its local position and of its odometry have these keys, and a timestamp.
_PX4_KEYS = ("xyvalid", "xyresetcounter", "poseframe")


def _group_parts(table: Table) -> dict[str, dict[str, tuple[str, str]]]:
    """Return the old and the plain title of each part of a pose, by prefix."""
    parts = defaultdict[str, dict[str, tuple[str, str]]](dict)
    for column in table.columns:
        if match := _PART.fullmatch(column.title):
            key = _COMPASS.get(match[2].lower(), match[2].lower())
            parts[match[1] or ""][key] = column.title, key + (match[3] or "")
    return parts


def has_prefixed_pose(table: Table) -> bool:
    """Tell whether some prefix has an x and a y."""
    return any(prefix and own.keys() >= {"x", "y"} for prefix, own in _group_parts(table).items())


def suggest_pose_titles(table: Table) -> dict[str, str]:
    """Map titles to those of a pose, if just one prefix has an x and a y, and they have a yaw."""
    parts = _group_parts(table)
    turns = [own for own in parts.values() if "yaw" in own and "x" not in own]
    for prefix in filter(_POSITION.search, [*parts]) if len(turns) == 1 else ():
        parts[prefix] = turns[0] | parts[prefix]
    poses = [own for own in parts.values() if {*own} >= {"x", "y"} and {*own} & {"yaw", "qw"}]
    # A northing and an easting without a depth are those of a map, and tell nothing about z.
    if len(poses) != 1 or ("north" in poses[0]["x"][0].lower() and "z" not in poses[0]):
        return {}
    return {old: new for old, new in poses[0].values() if old != new}


def find_down_mark(table: Table, x: int) -> tuple[str, set[int]]:
    """Return the title that marks odometry as north-east-down, and the lines for which it does.

    The odometry's x is in the column at position `x`.
    """
    px4 = _PX4_KEYS if any(column.key.startswith("timestamp") for column in table.columns) else ()
    for at, title, key, _ in sorted(table.columns, key=lambda column: column.position != x):
        if key in px4 or (at == x and NED_TITLE.search(title)):
            return title, {row.line for row in table.rows}
        if key.endswith(("frame", "frameid")):
            marks = (MARK.search(name) for name in {row.cells[at] for row in table.rows})
            if names := {mark.string for mark in marks if mark and mark[1].lower() == "ned"}:
                return title, {row.line for row in table.rows if row.cells[at] in names}
    return "", set()
