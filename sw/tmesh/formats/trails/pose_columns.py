"""Finds odometry below a prefix such as ``stateEstimate.``, and the marks of north-east-down."""

import re
from collections import defaultdict

from tmesh.formats.tables.table import Table
from tmesh.formats.tables.units import UNIT_WORDS

_COMPASS = {"north": "x", "east": "y", "down": "z"}

#: A title's prefix, its part of a pose, and its unit.
_PART = re.compile(
    rf"(?i)(?:(.+?)[./_ ])?([xyz]|{'|'.join(_COMPASS)}|roll|pitch|yaw|q[wxyz])(?:_ned)?"
    rf"([_ ]+[(\[]?(?:{'|'.join(UNIT_WORDS)})[)\]]?)?"
)

#: The suffix of REP 105 for a frame, or the words that mark a title.
_NED = re.compile(r"(?i)(?<![a-z])(ned|north)(?![a-z])")

#: PX4's exports of its local position and of its odometry have these keys, and a timestamp.
_PX4_KEYS = ("xyvalid", "xyresetcounter", "poseframe")


def suggest_pose_titles(table: Table) -> dict[str, str]:
    """Map titles to those of a pose, if just one prefix has an x and a y, and they have a yaw."""
    parts = defaultdict[str, dict[str, tuple[str, str]]](dict)
    for column in table.columns:
        if match := _PART.fullmatch(column.title):
            key = _COMPASS.get(match[2].lower(), match[2].lower())
            parts[match[1] or ""][key] = column.title, key + (match[3] or "")
    for prefix in filter(_NED.search, [*parts]):  # such titles leave the yaw without a prefix
        parts[prefix] = parts.get("", {}) | parts[prefix]
    poses = [own for own in parts.values() if {*own} >= {"x", "y"} and {*own} & {"yaw", "qw"}]
    # A northing and an easting without a depth are those of a map, and tell nothing about z.
    if len(poses) != 1 or ("north" in poses[0]["x"][0].lower() and "z" not in poses[0]):
        return {}
    return {old: new for old, new in poses[0].values() if old != new}


def find_down_mark(table: Table, x: int) -> str:
    """Return the title that marks odometry as north-east-down, or "". Its x is in column `x`."""
    px4 = _PX4_KEYS if any(column.key.startswith("timestamp") for column in table.columns) else ()
    for column in table.columns:
        cells = {row.cells[column.position] for row in table.rows[:100]}
        is_frame = column.key.endswith(("frame", "frameid")) and any(map(_NED.search, cells))
        if is_frame or column.key in px4 or (column.position == x and _NED.search(column.title)):
            return column.title
    return ""
