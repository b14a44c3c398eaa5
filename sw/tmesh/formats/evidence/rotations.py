"""Reads a rotation from a table's row: a unit quaternion, or roll, pitch and yaw."""

import math
from dataclasses import replace

from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.numbers import is_unit_length, parse_number, read_numbers
from tmesh.formats.tables.table import Row, Table, list_titles
from tmesh.formats.tables.units import RADIANS

ANGLE_UNITS = ("degrees", "radians")

_AXES = {"roll": 0, "pitch": 1, "yaw": 2, "theta": 2}


def settle_angle_unit(table: Table, layout: TableLayout, given: str | None) -> TableLayout:
    """Give each column of angles a unit of `RADIANS`, and return the updated `layout`.

    Unless each title states its own, the columns share one unit: that of the other titles, or
    `given`, which is the user's option. Raises `InvalidInput` for an unknown, conflicting or
    missing unit. The angles' size cannot tell it, since 5 is plausible in degrees and in radians.
    """
    columns = layout.values
    for column in columns:
        if column.unit and column.unit not in RADIANS:
            cause = f"column {quote_cell(column.title)} has an unknown unit"
            raise table.blame_header(cause, "use deg, rad, cdeg or mrad")
    if not given and all(column.unit for column in columns):
        return layout
    units = [unit for unit in (given, *(column.unit for column in columns)) if unit]
    if len({RADIANS[unit] for unit in units}) > 1:
        cause = f"different units are stated for {list_titles(columns)}"
        raise table.blame_header(cause, "state a unit in each title, and leave out --angles")
    cells = (row.cells[column.position] for row in table.rows for column in columns)
    if not units and any(map(parse_number, cells)):  # zeros are the same in each unit
        fix = (
            "give --angles degrees or --angles radians (in a scenario, question.angles), "
            f"or a title like {columns[0].key}_deg"
        )
        raise table.blame_header(f"no unit is stated for {list_titles(columns)}", fix)
    unit = units[0] if units else "radians"
    return replace(layout, values=[column._replace(unit=unit) for column in columns])


def read_rotation(table: Table, row: Row, layout: TableLayout) -> Rotation | None:
    """Read a rotation from a table's row, or return None if the rotation's cells have no value.

    Roll, pitch and yaw stand for the rotation Rz(yaw) Ry(pitch) Rx(roll), as in ROS. If the table
    has no column for one of these angles, that angle is 0.

    Raises `InvalidInput` as `read_numbers` does, and for a quaternion whose length is not about 1.
    One of zeros marks a sensor without an orientation, and gives None.
    """
    numbers = read_numbers(table, row, layout.values)
    if numbers is None:
        return None
    if layout.form is Notation.ANGLES:
        angles = [0.0, 0.0, 0.0]
        for column, angle in zip(layout.values, numbers, strict=True):
            angles[_AXES[column.key]] = angle * RADIANS[column.unit]
        return Rotation.from_euler("xyz", angles)
    if not any(numbers):
        table.add_note("quaternions of zeros abstain")
        return None
    if not is_unit_length(numbers):
        cause = f"the quaternion has length {math.hypot(*numbers):.4g}, not 1"
        raise table.blame_row(row, cause, "check its four numbers, or normalise them")
    return Rotation.from_quat(numbers)
