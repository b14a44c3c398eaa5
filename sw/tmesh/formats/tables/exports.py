"""Adds the units and orders that the exports of robots imply, but do not state in their titles.

| export | mark | convention |
|---|---|---|
| ArduPilot | ``TimeUS`` or ``DesRoll`` | angles are in degrees, and ``Q1`` is a scalar part |
| PX4 | ``timestamp`` beside an array or ``timestamp_sample`` | microseconds and radians |
| MAVLink | ``ATTITUDE.roll`` | angles are in radians |
| Crazyflie | ``stateEstimate.yaw`` or ``stabilizer.yaw`` | angles are in degrees |
| PX4, MAVLink, u-blox | ``fix_type`` or ``time_boot_ms`` | whole numbers are 1e-7° and mm |
| NMEA | ``N`` or ``S`` after a latitude | it gives the sign; numbers of four digits are ddmm.mm |
| EuRoC | ``#timestamp`` beside ``p_RS_R_x`` or the like | the time is in nanoseconds |
| ROS 1 | ``%time`` | likewise, and each other title starts with ``field.`` |
| ROS 2 | ``sec`` and ``nanosec`` | the time has two parts |
| PlotJuggler | ``__time`` | the time is in seconds |
"""

import re
from collections.abc import Sequence
from dataclasses import replace

from tmesh.formats.tables.numbers import NO_NUMBER, parse_number
from tmesh.formats.tables.quantities import list_altitudes, list_places
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.tables.units import RADIANS

_CLOCKS = {"%time": "ns", "__time": "s"}

#: The unit of roll, pitch and yaw, by the prefix that MAVLink or a Crazyflie gives them.
_ANGLE_UNITS = {"ATTITUDE.": "rad", "stateEstimate.": "deg", "stabilizer.": "deg"}

_PX4_TITLE = re.compile(r"timestamp_sample|time_utc_usec|lat_lon_reset_counter|\w+\[\d+\]")

#: NMEA pads degrees and minutes with zeros, so even small angles have four digits.
_NMEA_ANGLE = re.compile(r"\d{4}")

#: The keys of ArduPilot's quaternion.
_QUATERNION_KEYS = {"Q1": "qw", "Q2": "qx", "Q3": "qy", "Q4": "qz"}


def apply_conventions(table: Table, angles: str | None) -> Table:
    """Give the columns of a known export their units and keys. The user's unit `angles` wins.

    Call this before any column is dropped, since the column of times often marks the export.
    """
    fields = {_name_field(column) for column in table.columns}
    units, keys = dict(_CLOCKS), {"%time": "time"}
    if _is_from_px4(table):
        units["timestamp"] = "us"
    if "%time" in fields:
        units["stamp"] = "ns"
    if any("_RS_" in field for field in fields):
        units["#timestamp"] = "ns"
    if "nanosec" in fields and "__time" not in fields:
        units["sec"], keys["sec"], keys["nanosec"] = "s", "time", "nanosec"
    axes = [field for field in fields if field.casefold() in ("roll", "pitch", "yaw")]
    if fields & {"TimeUS", "TIMEUS", "timeus"} or any(c.key == "desroll" for c in table.columns):
        keys |= {"TimeUS": "timeus"} | ({} if axes else _QUATERNION_KEYS)
        if axes and not angles:
            units |= dict.fromkeys(axes, "deg")
            table.add_note("angles are read as degrees, as ArduPilot logs them")
    elif _is_from_px4(table) and not angles:
        units |= dict.fromkeys([*axes, "heading"], "rad")
    places = list_places(table.columns)
    table = _apply_hemispheres(table, places)
    if fields & {"fix_type", "fixType", "time_boot_ms"} and _are_scaled(table, places):
        units |= {_name_field(column): "dege7" for column in places}
        units |= {_name_field(column): "mm" for column in list_altitudes(table.columns)}
    columns = []
    for column in table.columns:
        field, key = _name_field(column), column.key
        if "%time" in fields:
            key = key.removeprefix("field.")
        unit = column.unit or units.get(field, "")
        if field in axes and not angles:
            unit = unit or _ANGLE_UNITS.get(column.title.removesuffix(field), "")
        columns.append(column._replace(key=keys.get(field, key), unit=unit))
    return replace(table, columns=columns)


def _name_field(column: Column) -> str:
    """Return the end of a title that is a path, such as ``Roll`` for ``ATT.Roll``."""
    return re.split(r"[./]", column.title)[-1]


def _is_from_px4(table: Table) -> bool:
    """Tell whether a table starts with whole microseconds, and has a title of PX4."""
    titles, first_cell = [column.title for column in table.columns], table.rows[0].cells[0]
    # They count from the boot, or from 1970 on a bridge to ROS.
    is_whole = first_cell.isdecimal() and (len(first_cell) < 12 or len(first_cell) == 16)
    return titles[:1] == ["timestamp"] and is_whole and any(map(_PX4_TITLE.fullmatch, titles))


def _list_sizes(table: Table, column: Column) -> list[float]:
    return [abs(parse_number(row.cells[column.position]) or 0.0) for row in table.rows]


def _are_scaled(table: Table, places: Sequence[Column]) -> bool:
    """Tell whether latitudes and longitudes are whole numbers, and all 0 or not all degrees."""
    sizes = [size for column in places for size in _list_sizes(table, column)]
    return bool(sizes) and all(map(float.is_integer, sizes)) and not 0 < max(sizes) <= 360


def _apply_hemispheres(table: Table, places: Sequence[Column]) -> Table:
    """Convert a latitude and a longitude that are each followed by a letter to signed degrees."""
    following = {column.position - 1: column for column in table.columns}
    signs = [following[place.position] for place in places if place.position in following]
    letters = {row.cells[sign.position] for row in table.rows for sign in signs} - NO_NUMBER
    if len(signs) != 2 or len(places) != 2 or not letters or letters - {*"NSEW"}:
        return table
    limits = {"latitude": 90, "longitude": 180}
    written = (row.cells[place.position] for row in table.rows for place in places)
    has_minutes = any(map(_NMEA_ANGLE.match, written)) or any(
        max(_list_sizes(table, place)) > limits[place.key] for place in places
    )
    if any(RADIANS.get(place.unit, RADIANS["deg"]) != RADIANS["deg"] for place in places):
        has_minutes = False  # the title's unit applies later
    rows = []
    for line, old in table.rows:
        cells = list(old)
        for at in (place.position for place in places):
            if number := parse_number(cells[at]):
                size = abs(number) // 100 + abs(number) % 100 / 60 if has_minutes else abs(number)
                cells[at] = f"{-size if cells[at + 1] in ('S', 'W') else size:.9f}"
        rows.append(Row(line, cells))
    form = "degrees and minutes, as in NMEA" if has_minutes else "degrees"
    table.add_note(f"{list_titles(places)} are read as {form}, with {list_titles(signs)} as signs")
    return replace(table, rows=rows).drop_columns(signs)
