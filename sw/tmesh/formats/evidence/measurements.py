"""Reads points, directions or attitudes from a table that has one row for each agent."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.evidence.longitudes import unwrap_longitudes
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import assign_rows
from tmesh.formats.tables.numbers import parse_number, read_numbers
from tmesh.formats.tables.table import Row, Table, list_titles
from tmesh.formats.tables.units import METRES, RADIANS, UNIT_WORDS
from tmesh.fusion import Attitude, Direction, Point
from tmesh.fusion.kinds import Evidence


def settle_units(table: Table, layout: TableLayout) -> TableLayout:
    """Return the `layout` of a place or a direction, with titles that fit its converted numbers.

    A place becomes degrees, and a direction metres if its units differ. Other coordinates keep the
    units that their titles state. Raises `InvalidInput` if a direction's units do not convert.
    """
    # Brackets may hold other words than units, as in `dx (east)`.
    units = {
        column.unit for column in layout.values if column.unit in UNIT_WORDS or "/" in column.unit
    }
    if layout.kind == "direction" and len(units) > 1 and not _has_mixed_lengths(layout):
        cause = f"a direction has the different units {list_names(sorted(units))}"
        raise table.blame_header(cause, "give all its parts one unit")
    if layout.form is Notation.GEOGRAPHIC and (
        odd := [c for c in layout.values[:2] if c.unit in UNIT_WORDS - RADIANS.keys()]
    ):
        raise table.blame_header(f"{list_titles(odd)} have an unknown unit", "use deg or rad")
    values = []
    for column, factor in zip(layout.values, _list_factors(layout), strict=True):
        unit = "deg" if column.unit in RADIANS else "m"
        if factor != 1:
            table.add_note(f"{list_titles([column])} is converted from {column.unit} to {unit}")
        values.append(column if factor == 1 else column._replace(title=f"{column.key} ({unit})"))
    return replace(layout, values=values)


def _has_mixed_lengths(layout: TableLayout) -> bool:
    units = {column.unit for column in layout.values}
    return len(units) > 1 and "" not in units and units <= METRES.keys()


def _list_factors(layout: TableLayout) -> list[float]:
    """Return the factor that converts each coordinate, as `settle_units` describes."""
    units = [column.unit for column in layout.values]
    if layout.kind == "direction" and _has_mixed_lengths(layout):
        return [METRES[unit] for unit in units]
    if layout.form is not Notation.GEOGRAPHIC:
        return [1.0] * len(units)
    angles = [RADIANS.get(unit, RADIANS["deg"]) / RADIANS["deg"] for unit in units[:2]]
    return angles + [METRES.get(unit, 1.0) if angles[0] != 1 else 1.0 for unit in units[2:]]


def read_measurements(
    table: Table, layout: TableLayout, tolerance_degrees: float
) -> dict[str, Evidence | None]:
    """Read each agent's measurement, or None if its cells are missing. Raises `InvalidInput`."""
    rows = assign_rows(table, layout.agent)
    reports = {name: _read_row(table, row, layout, tolerance_degrees) for name, row in rows.items()}
    for axis, column in enumerate(layout.values if layout.kind == "point" else ()):
        # Without a latitude beside it, a column named `long` may be a length.
        if column.key in ("longitude", "lon", "lng") or (
            layout.form is Notation.GEOGRAPHIC and axis == 1
        ):
            reports.update(_unwrap_points(table, reports, axis))
    return reports


def _unwrap_points(
    table: Table, reports: Mapping[str, Evidence | None], axis: int
) -> dict[str, Point]:
    """Shift some longitudes by 360°, so that points on both sides of the wrap-around stay close.

    For example, 179° and −179° may become 179° and 181°. The wrap-around can be at ±180° or at
    0°/360°. `axis` is the index of the longitude in a point. Return only the changed points, by
    agent id.
    """
    points = {
        name: point.coordinates for name, point in reports.items() if isinstance(point, Point)
    }
    longitudes = unwrap_longitudes([point[axis] for point in points.values()])
    shifted = {
        name: Point([*point[:axis], longitude, *point[axis + 1 :]])
        for (name, point), longitude in zip(points.items(), longitudes, strict=True)
        if longitude != point[axis]
    }
    if shifted:
        table.add_note("the longitudes wrap around, so those on the far side are shifted by 360°")
    return shifted


def is_placeholder(table: Table, row: Row, layout: TableLayout) -> bool:
    """Tell whether a row has the zeros that a sensor writes before it has measured anything."""
    columns = layout.values[:2] if layout.form is Notation.GEOGRAPHIC else layout.values
    if layout.kind != "direction" and layout.form not in (Notation.GEOGRAPHIC, Notation.QUATERNION):
        return False
    if is_zero := all(parse_number(row.cells[column.position]) == 0 for column in columns):
        table.add_note(f"rows with only zeros in {list_titles(columns)} abstain")
    return is_zero


def _read_row(
    table: Table, row: Row, layout: TableLayout, tolerance_degrees: float
) -> Evidence | None:
    if layout.kind == "attitude":
        rotation = read_rotation(table, row, layout)
        return None if rotation is None else Attitude(rotation, tolerance_degrees)
    numbers = read_numbers(table, row, layout.values)
    if numbers is None or (table.is_log and is_placeholder(table, row, layout)):
        return None
    numbers = [
        number if factor == 1 else float(f"{number * factor:.15g}")  # without a tail of rounding
        for number, factor in zip(numbers, _list_factors(layout), strict=True)
    ]
    if layout.form is Notation.GEOGRAPHIC:
        _check_on_earth(table, row, numbers)
    with table.blaming(row, "correct the row, or choose other columns with --columns"):
        return Point(numbers) if layout.kind == "point" else Direction(numbers, tolerance_degrees)


def _check_on_earth(table: Table, row: Row, coordinates: Sequence[float]) -> None:
    latitude, longitude = coordinates[:2]
    if not (-90 <= latitude <= 90 and -180 <= longitude <= 360):
        cause = f"no place has latitude {latitude:g} and longitude {longitude:g}"
        raise table.blame_row(row, cause, "write degrees, and check the order of the columns")
