"""Reads a rotation from a table's row: a unit quaternion, or roll, pitch and yaw."""

import math
from collections.abc import Sequence
from dataclasses import replace

from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.numbers import is_unit_length, parse_number, read_numbers
from tmesh.formats.tables.table import Row, Table, list_titles
from tmesh.formats.tables.units import RADIANS

ANGLE_UNITS = ("degrees", "radians")

_AXES = {"roll": 0, "pitch": 1, "yaw": 2, "theta": 2}

#: A full turn in radians, with room for rounding.
FULL_TURN = 6.3


def settle_angle_unit(table: Table, layout: TableLayout, given: str | None) -> TableLayout:
    """Give each column of angles a unit of `RADIANS`, and return the updated `layout`.

    Unless each title states its own, the columns share one unit: that of the other titles, or
    `given`, which is the user's option. Without either, it is inferred from the size of the angles,
    with a note. Raises `InvalidInput` for unknown, conflicting or unclear units.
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
    unit = units[0] if units else _infer_angle_unit(table, layout)
    return replace(layout, values=[column._replace(unit=unit) for column in columns])


def _infer_angle_unit(table: Table, layout: TableLayout) -> str:
    """Guess from their size whether a table's angles are in radians or degrees.

    They are radians if no angle exceeds 2π. They are degrees if most rows have an angle above 2π,
    and those rows come from most of the agents. Any other case raises `InvalidInput`.
    """
    rows, sizes = [], []
    for row in table.rows:
        angles = (parse_number(row.cells[column.position]) for column in layout.values)
        if magnitudes := [abs(angle) for angle in angles if angle is not None]:
            rows.append(row)
            sizes.append(max(magnitudes))
    large_rows = [row for row, size in zip(rows, sizes, strict=True) if size > FULL_TURN]
    if large_rows and not _is_majority(layout, large_rows, rows):
        cause = "the unit is unclear: this row has an angle over 2π, but no majority does"
        fix = "give --angles radians or --angles degrees (in a scenario, question.angles)"
        raise table.blame_row(large_rows[0], cause, fix)
    largest = max(sizes, default=0)
    unit, other = ("degrees", "radians") if large_rows else ("radians", "degrees")
    table.add_note(
        f"angles are read as {unit}, as the largest is {largest:.4g}; if not, use --angles {other}"
    )
    return unit


def _is_majority(layout: TableLayout, part: Sequence[Row], whole: Sequence[Row]) -> bool:
    """Tell whether the table rows `part` are more than half of the rows `whole`.

    They must also come from more than half of the agents in `whole`, because a single agent could
    supply most of the rows.
    """

    def count_agents(rows: Sequence[Row]) -> int:
        return len({row.cells[layout.agent.position] for row in rows} if layout.agent else rows)

    return 2 * len(part) > len(whole) and 2 * count_agents(part) > count_agents(whole)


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
