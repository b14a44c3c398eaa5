"""Reads the rows of a table as entries. The cells that a row fills tell what it holds."""

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.evidence.sighting_columns import ANGLE_KEYS, settle_quantities
from tmesh.formats.messages import SkipCounter
from tmesh.formats.tables.ids import read_name
from tmesh.formats.tables.numbers import check_decimal_marks, parse_number, remove_digit_groups
from tmesh.formats.tables.table import Column, Row
from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.logs.entries import INVALID, Entry, Sort
from tmesh_robots.poses.logs.sheets import NOTATIONS, Sheet
from tmesh_robots.poses.logs.sightings import convert_polar, read_quantity
from tmesh_robots.poses.logs.yaw_unit import infer_yaw_unit

#: Lengths that are rounded to centimetres agree within this.
_ROUNDING_METRES = 0.02

#: A number as in accounts, with a unit, or in other digits: ``(1.5)``, ``1.5-`` or ``1.5 m``.
_FOREIGN = re.compile(r"[-+(]?\d+([^\w\s]\d+)? ?([-)°]|[a-z]{1,3})?")
_MAX_GLITCHES = 2


def settle_units(sheet: Sheet, times: Sequence[float], angles: str | None) -> Sheet:
    """Give each column its unit. The user's unit `angles` serves the titles that state none."""
    table = remove_digit_groups(sheet.table, sheet.numbers)
    check_decimal_marks(table, sheet.numbers)
    sheet, point = replace(sheet, table=table), sheet.quantities["point"]
    quantities = dict(sheet.quantities)
    for name in ("orientation", "yaw") if point and not angles else ():
        columns = quantities[name]
        yaws = [column for column in columns if column.key == "yaw"]
        if yaws and not any(column.unit for column in columns):
            rows = [p for p in zip(times, table.rows, strict=True) if sheet.is_odometry(p[1])]
            unit = infer_yaw_unit(table, rows, sheet.robot, [*point[:2], yaws[0]])
            quantities[name] = [column._replace(unit=unit) for column in columns]
    are_stated = all(column.unit for column in sheet.numbers if column.key in ANGLE_KEYS)
    settled = settle_quantities(table, quantities, None if are_stated else angles)
    sheet = replace(sheet, quantities=settled)
    if sheet.is_beside and all(_is_distance(sheet, row) for row in sheet.list_ranged_points()):
        return replace(sheet, is_beside=False)
    return sheet


def read_rows(sheet: Sheet, times: Sequence[float], skips: SkipCounter) -> Iterator[Entry]:
    """Yield a table's entries. Without a column of robots, their robot is empty.

    A bad row only counts among the `skips`. Raises `InvalidInput` if several rows write numbers in
    another notation, since those are data and no glitch.
    """
    table, foreign = sheet.table, 0
    for row, time in zip(table.rows, times, strict=True):
        try:
            for sort, peer, numbers in _read_row(sheet, row):
                if math.isnan(time):
                    fix = "write seconds from 0 on, or state the unit as in time_ns"
                    raise table.blame_row(row, "the time is missing or out of range", fix)
                robot = read_name(table, row, sheet.robot) if sheet.robot else ""
                target = read_name(table, row, peer) if isinstance(peer, Column) else peer or ""
                yield Entry(time, robot, sort, target, tuple(numbers), table.path, row.line)
        except InvalidInput as error:
            cells = (row.cells[column.position] for column in sheet.numbers)
            foreign += any(_FOREIGN.fullmatch(c) and parse_number(c) is None for c in cells)
            if foreign > _MAX_GLITCHES:
                raise
            skips.add(INVALID, f"in {error}")


def _is_distance(sheet: Sheet, row: Row) -> bool:
    """Tell whether a row's range only repeats the length of its point, as logs of tags have it."""
    try:
        point = read_quantity(sheet.table, row, sheet.quantities["point"]) or []
        distance = read_quantity(sheet.table, row, sheet.quantities["range"]) or []
    except InvalidInput:  # the row is skipped later
        return True
    return math.isclose(math.hypot(*point), sum(distance), abs_tol=_ROUNDING_METRES)


def _read_row(
    sheet: Sheet, row: Row
) -> Iterator[tuple[Sort, Column | str | None, Sequence[float]]]:
    """Yield the sort, the target and the numbers of each measurement in a row."""
    table = sheet.table
    point, distance, ray, height, position = (
        read_quantity(table, row, sheet.quantities[name]) for name in NOTATIONS
    )
    if point and sheet.is_odometry(row):
        if turn := _read_turn(sheet, row):
            yield "odometry", None, [*[*point, 0.0][:3], *turn]
    elif point:
        yield "sighting", sheet.target, [*point, 0.0][:3]
        distance = ray = None  # they repeat the point
    if distance and ray:
        yield "sighting", sheet.target, convert_polar(table, row, *[*distance, *ray, 0.0][:3])
    elif distance:
        yield "range", sheet.target, distance
    elif ray:
        table.add_note("bearings without a range are skipped")
    if height:
        yield "height", None, height
    if position:
        yield "position", None, [*position, 0.0][:3]
    for column, peer in sheet.ranges:
        if distance := read_quantity(table, row, [column]):
            yield "range", peer, distance


def _read_turn(sheet: Sheet, row: Row) -> Sequence[float]:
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
