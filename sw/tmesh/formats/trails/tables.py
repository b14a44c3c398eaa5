"""Reads stamped tables of odometry, ranges, sightings, heights and positions as a log of trails.

The cells that a row fills tell what it holds, so one table may mix all five.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from tmesh.formats.ids import note_hidden_agents, note_similar_names, read_name
from tmesh.formats.instants import CLOCK_KEYS, drop_timeless_rows, read_seconds
from tmesh.formats.layouts import Notation, TableLayout
from tmesh.formats.messages import blame_file, quote_cell
from tmesh.formats.numbers import MISSING, NO_NUMBER, check_decimal_marks, remove_digit_groups
from tmesh.formats.quantities import Quantity, find_quantity, list_altitudes
from tmesh.formats.rotations import read_rotation
from tmesh.formats.sighting_columns import (
    find_ends,
    find_orientation,
    match_notation,
    name_columns,
    settle_quantities,
)
from tmesh.formats.sightings import convert_polar, read_quantity
from tmesh.formats.sources import merge_notes, name_robots
from tmesh.formats.table import Column, Row, Table, list_titles
from tmesh.formats.trails.log import Entry, Sort, TrailLog, build_log

#: The required and the optional keys of each quantity but the orientation.
_NOTATIONS = {
    "point": ("x y", "z"),
    "range": ("range", ""),
    "ray": ("bearing", "elevation"),
    "height": ("height", ""),
    "position": ("positionx positiony", "positionz"),
}
_KEYS = {key for notation in _NOTATIONS.values() for key in " ".join(notation).split()}

_NEEDED = "time with x,y,yaw, or with target,range (see --rename)"

#: Lengths that are rounded to centimetres agree within this.
_ROUNDING_METRES = 0.02


@dataclass(frozen=True)
class _Sheet:
    """A table with the roles of its columns. A quantity that it lacks has no columns."""

    table: Table
    robot: Column | None
    target: Column | None
    quantities: dict[str, Sequence[Column]]
    #: Whether the table writes its robots' own poses beside their ranges.
    is_beside: bool = False

    def has(self, row: Row, quantity: str) -> bool:
        return any(row.cells[c.position] not in NO_NUMBER for c in self.quantities[quantity])

    def has_target(self, row: Row) -> bool:
        return self.target is not None and row.cells[self.target.position] not in MISSING

    def is_odometry(self, row: Row) -> bool:
        """Tell whether a row's x and y are its robot's own, and not those of a sighted target."""
        is_beside = self.is_beside and (self.has(row, "orientation") or self.has(row, "range"))
        return (is_beside or not self.has_target(row)) and self.has(row, "point")

    def list_ranged_points(self) -> list[Row]:
        return [row for row in self.table.rows if self.has(row, "range") and self.has(row, "point")]


def holds_trails(tables: Sequence[Table]) -> bool:
    """Tell whether some tables have targets, and rows that can only be odometry."""
    sheets = [_find_columns(table) for table in tables]
    has_ranges = any(sheet.quantities["range"] and not sheet.quantities["ray"] for sheet in sheets)
    poses = sum(
        sheet.is_odometry(row)
        and (
            sheet.has(row, "orientation")
            or sheet.has(row, "yaw")
            or (has_ranges and not sheet.has_target(row))
        )
        for sheet in sheets
        for row in sheet.table.rows
    )
    return poses > 1 and any(sheet.target for sheet in sheets)


def has_measurements(table: Table) -> bool:
    """Tell whether a table has a column that a trail can use."""
    return any(_find_columns(table).quantities.values())


def read_tables(tables: Sequence[Table], angles: str | None) -> TrailLog:
    """Read the rows of all `tables` together. `angles` is the unit that the user gave, if any."""
    entries = [entry for table in tables for entry in _read_rows(_find_columns(table), angles)]
    ids = {name for entry in entries for name in (entry.robot, entry.target)} - {""}
    owners = name_robots([*dict.fromkeys(e.path for e in entries if not e.robot)], ids)
    _check_owners(entries, owners)
    entries = [e if e.robot else e._replace(robot=owners[e.path]) for e in entries]
    note_similar_names(tables[0], "ids", {*ids, *owners.values()})
    for table in tables:
        if table.path in owners:
            table.add_note(f"no column names the robot, so it is {quote_cell(owners[table.path])}")
    return build_log(tables[0].path, entries, merge_notes({t.path: t.notes for t in tables}))


def _check_owners(entries: Sequence[Entry], owners: Mapping[Path, str]) -> None:
    """Refuse two files whose names give the same robot two odometries at once."""
    times = defaultdict[Path, list[float]](list)
    for entry in entries:
        if entry.sort == "odometry" and not entry.robot:
            times[entry.path].append(entry.time)
    spans = sorted((owners[path], min(own), max(own), path) for path, own in times.items())
    for (robot, _, end, first), (other, start, _, second) in itertools.pairwise(spans):
        if robot == other and start < end:
            cause = f"this and {first} are both odometry of {quote_cell(robot)}, at the same time"
            raise blame_file(second, f"{cause}; leave one out, or name each after its robot alone")


def _find_columns(table: Table) -> _Sheet:
    named = name_columns(table, _KEYS)
    columns = {name: match_notation(named, [notation]) for name, notation in _NOTATIONS.items()}
    columns["orientation"] = find_orientation(table) or find_quantity(table, Quantity.HEADING)
    if columns["orientation"] and not columns["point"]:  # as in the pose of ROS
        columns["point"], columns["position"] = find_quantity(table, Quantity.POSITION), []
    robot, target = find_ends(table)
    # A table may give its tags a quaternion, and its odometry a yaw.
    has_quaternion = len(columns["orientation"]) == 4
    columns["yaw"] = find_quantity(table, Quantity.HEADING) if has_quaternion else []
    sheet = _Sheet(table, robot, target, {**columns})
    return replace(sheet, is_beside=bool(sheet.list_ranged_points()))


def _read_rows(sheet: _Sheet, angles: str | None) -> Iterator[Entry]:
    """Yield a table's entries. Without a column of robots, their robot is empty."""
    table, robot, target = sheet.table, sheet.robot, sheet.target
    clock, nanoseconds = table.find_column(CLOCK_KEYS), table.find_column(["nanosec"])
    numbers = [column for columns in sheet.quantities.values() for column in columns]
    if not clock or not numbers:
        cause = f"no {'measurement' if clock else 'time'} in {list_titles(table.columns)}"
        raise table.blame_header(cause, f"a trail needs {_NEEDED}")
    if not target and (aimed := [*sheet.quantities["range"], *sheet.quantities["ray"]]):
        cause = f"no column names the target of {list_titles(aimed)}"
        raise table.blame_header(cause, "name it with --rename OLD=target")
    if [column.title.casefold()[:7] for column in sheet.quantities["orientation"]] == ["heading"]:
        table.add_note("the heading is read as a yaw, from x towards y")
    used = [column for column in (clock, nanoseconds, robot, target, *numbers) if column]
    table.note_unused(used)
    if not robot:
        note_hidden_agents(table, table.drop_columns(used).columns)
    if not sheet.quantities["height"] and (
        heights := list_altitudes(table.drop_columns(used).columns)
    ):
        table.add_note(f"to use {list_titles(heights[:1])}, --rename it to height or z")
    table = drop_timeless_rows(table, clock, lambda row: any(sheet.has(row, q) for q in _NOTATIONS))
    table = remove_digit_groups(table, numbers)
    check_decimal_marks(table, numbers)
    settled = settle_quantities(table, sheet.quantities, robot, angles)
    sheet = replace(sheet, table=table, quantities=settled)
    if sheet.is_beside and all(_is_distance(sheet, row) for row in sheet.list_ranged_points()):
        sheet = replace(sheet, is_beside=False)
    for row, time in zip(table.rows, read_seconds(table, clock, nanoseconds), strict=True):
        for sort, values in _read_row(sheet, row):
            name = read_name(table, row, robot) if robot else ""
            other = (
                read_name(table, row, target) if target and sort in ("range", "sighting") else ""
            )
            yield Entry(time, name, sort, other, tuple(values), table.path, row.line)


def _is_distance(sheet: _Sheet, row: Row) -> bool:
    """Tell whether a row's range only repeats the length of its point, as logs of tags have it."""
    point, distance = (
        read_quantity(sheet.table, row, sheet.quantities[name]) or [] for name in ("point", "range")
    )
    return math.isclose(math.hypot(*point), sum(distance), abs_tol=_ROUNDING_METRES)


def _read_row(sheet: _Sheet, row: Row) -> Iterator[tuple[Sort, Sequence[float]]]:
    table = sheet.table
    point, distance, ray, height, position = (
        read_quantity(table, row, sheet.quantities[name]) for name in _NOTATIONS
    )
    if point and sheet.is_odometry(row):
        if turn := _read_turn(sheet, row):
            yield "odometry", [*[*point, 0.0][:3], *turn]
    elif point:
        yield "sighting", [*point, 0.0][:3]
        distance = ray = None  # they repeat the point
    if distance and ray:
        yield "sighting", convert_polar(table, row, *[*distance, *ray, 0.0][:3])
    elif distance:
        yield "range", distance
    elif ray:
        table.add_note("bearings without a range are skipped")
    if height:
        yield "height", height
    if position:
        yield "position", [*position, 0.0][:3]


def _read_turn(sheet: _Sheet, row: Row) -> Sequence[float]:
    """Read the odometry's heading, or else its quaternion. An invalid one gives nothing."""
    table, columns = sheet.table, sheet.quantities["orientation"]
    if not sheet.has(row, "orientation"):
        columns = sheet.quantities["yaw"] or columns
    keys = {column.key for column in columns}
    if keys == {"yaw"} and (heading := read_quantity(table, row, columns)):
        return heading
    form = Notation.QUATERNION if len(columns) == 4 else Notation.ANGLES
    rotation = read_rotation(table, row, TableLayout("trail", form, columns))
    if rotation is None and any(row.cells[column.position] for column in columns):
        table.add_note("odometry without a valid orientation is skipped")
        return []
    if rotation is None or keys == {"roll", "pitch"}:
        fix = "add yaw or qw,qx,qy,qz; a sighting needs a target and no range beside x,y"
        raise table.blame_row(row, "this odometry has no heading", fix)
    return list(rotation.as_quat().tolist())
