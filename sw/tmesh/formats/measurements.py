"""Reads points, directions or attitudes from a table that has one row for each agent."""

from collections.abc import Mapping, Sequence

from tmesh.formats.ids import assign_rows
from tmesh.formats.layouts import Form, Layout
from tmesh.formats.longitudes import unwrap_longitudes
from tmesh.formats.numbers import read_numbers
from tmesh.formats.rotations import read_rotation
from tmesh.formats.table import Row, Table
from tmesh.fusion import Attitude, Direction, Evidence, Point


def read_measurements(
    table: Table, layout: Layout, tolerance_degrees: float
) -> dict[str, Evidence | None]:
    """Read each agent's measurement, or None if its cells are missing. Raises `InvalidInput`."""
    rows = assign_rows(table, layout.agent)
    reports = {name: _read_row(table, row, layout, tolerance_degrees) for name, row in rows.items()}
    for axis, column in enumerate(layout.values):
        # Without a latitude beside it, a column named `long` may be a length.
        if column.key in ("longitude", "lon", "lng") or (
            layout.form is Form.GEOGRAPHIC and axis == 1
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


def _read_row(table: Table, row: Row, layout: Layout, tolerance_degrees: float) -> Evidence | None:
    if layout.kind == "attitude":
        rotation = read_rotation(table, row, layout)
        return None if rotation is None else Attitude(rotation, tolerance_degrees)
    numbers = read_numbers(table, row, layout.values)
    if numbers is None:
        return None
    if layout.form is Form.GEOGRAPHIC:
        _check_on_earth(table, row, numbers)
    with table.blaming(row, "correct the row, or choose other columns with --columns"):
        return Point(numbers) if layout.kind == "point" else Direction(numbers, tolerance_degrees)


def _check_on_earth(table: Table, row: Row, coordinates: Sequence[float]) -> None:
    latitude, longitude = coordinates[:2]
    if not (-90 <= latitude <= 90 and -180 <= longitude <= 360):
        cause = f"no place has latitude {latitude:g} and longitude {longitude:g}"
        raise table.blame_row(row, cause, "write degrees, and check the order of the columns")
