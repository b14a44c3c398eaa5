"""Finds the columns of a table of sightings, and the units of their numbers."""

import re
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, replace

from tmesh.formats.evidence.layouts import AGENT_KEYS, Notation, TableLayout, find_link_ends
from tmesh.formats.evidence.rotations import settle_angle_unit
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.quantities import Quantity, complete_angles, find_quantity
from tmesh.formats.tables.table import Column, Table, list_titles
from tmesh.formats.tables.units import METRES

#: The notations of each quantity, as required and optional keys. The first that fits is used.
_NOTATIONS = {
    "point": [("x y", "z"), ("range bearing", "elevation")],
    "orientation": [("qx qy qz qw", ""), ("yaw", "roll pitch"), ("roll pitch", "")],
    "extra": [("extra", "")],
    "up": [("upx upy upz", "")],
    "position": [("positionx positiony", "positionz")],
}

_SYNONYMS = {"distance": "range", "azimuth": "bearing", "theta": "yaw"}
_KEYS = {key for forms in _NOTATIONS.values() for form in forms for key in " ".join(form).split()}
ANGLE_KEYS = {"bearing", "elevation", "roll", "pitch", "yaw"}
_LENGTH_KEYS = {"x", "y", "z", "range", "extra", "height", "positionx", "positiony", "positionz"}

_USE_TRAILS = "give the robots' odometry too, with --kind trail"

_NEEDED = "observer,target with x,y,z or range,bearing,elevation (see --rename)"


@dataclass(frozen=True)
class SightingColumns:
    """The columns of a table of sightings. A quantity that the table lacks has no columns."""

    observer: Column
    #: None in a table that states only the observers' `up` or `position`.
    target: Column | None
    #: The columns of "point", "orientation", "extra", "up" and "position", with settled units.
    quantities: Mapping[str, Sequence[Column]]

    @property
    def numbers(self) -> list[Column]:
        """The columns of all quantities."""
        return [column for columns in self.quantities.values() for column in columns]

    @property
    def is_flat(self) -> bool:
        """Whether no sighting has a height, and no orientation a roll or pitch angle."""
        return not {"z", "elevation", "roll", "pitch"} & {column.key for column in self.numbers}


def has_sighting_columns(table: Table) -> bool:
    """Tell whether a header names an observer, a target, and a point, a range or a bearing."""
    keys = {column.key for column in name_columns(table).columns}
    has_point = keys >= {"x", "y"} or bool(keys & {"range", "bearing"})
    return has_point and "w" not in keys and all(find_ends(table))  # x,y,z,w is a quaternion


def find_sighting_columns(
    table: Table, chosen: Sequence[Column], angles: str | None
) -> SightingColumns:
    """Give the columns of a table their roles. Raises `InvalidInput` if some are missing.

    `chosen`, if not empty, lists the only columns that may hold numbers. `angles` is the unit that
    the user gave for angles.
    """
    observer, target = find_ends(table)
    candidates = replace(table, columns=chosen or table.columns)
    named = name_columns(candidates)
    quantities = {name: match_notation(named, forms) for name, forms in _NOTATIONS.items()}
    quantities["orientation"] = find_orientation(candidates)
    if target and not quantities["point"]:
        _refuse_half_a_point(named)
    has_sightings = target and quantities["point"]
    is_about_observers = not (target or quantities["point"] or quantities["orientation"])
    if not observer or not (has_sightings or (is_about_observers and any(quantities.values()))):
        cause = f"no sightings in {list_titles(table.columns)}"
        is_pose = quantities["point"] and quantities["orientation"]
        other = ", or for odometry give --kind trail" if is_pose else ""
        raise table.blame_header(cause, f"the header needs {_NEEDED}{other}")
    found = SightingColumns(observer, target, quantities)
    table.note_unused([observer, target, *found.numbers])
    if named.find_column(["range"]) and not named.find_column(["bearing"]):
        table.add_note(f"a map uses no ranges without bearings; {_USE_TRAILS}")
    return replace(found, quantities=settle_quantities(table, quantities, angles))


def find_ends(table: Table) -> tuple[Column | None, Column | None]:
    """Return the columns of the observer and of the target, or None for a missing one."""
    observer = table.find_column(["observer", "observerid"])
    if observer is None and (ends := find_link_ends(table)):
        return ends
    return observer or table.find_column(AGENT_KEYS), table.find_column(["target", "targetid"])


def name_columns(table: Table, known: Set[str] = _KEYS) -> Table:
    """Replace synonyms in the keys, and take the last word of a title like ``z_mm`` as its unit.

    An unknown word is then refused as a unit. To skip that column would flatten the map.
    """
    keys = {_SYNONYMS.get(column.key, column.key) for column in table.columns}
    columns = []
    for column in table.columns:
        key, unit = _SYNONYMS.get(column.key, column.key), column.unit
        if key not in known and (words := re.fullmatch(r"(.+)[ _/](\w+)", column.title)):
            stem = Column.from_title(0, words[1]).key
            if (stem := _SYNONYMS.get(stem, stem)) in known - keys:
                key, unit = stem, words[2].casefold()
        columns.append(column._replace(key=key, unit=unit))
    return replace(table, columns=columns)


def find_orientation(table: Table) -> list[Column]:
    """Return the columns of an orientation: a quaternion, angles, or none."""
    plain = match_notation(name_columns(table), _NOTATIONS["orientation"])
    if len(plain) == 4:
        return list(plain)
    if plain:
        return list(complete_angles(table, plain))
    return find_quantity(table, Quantity.QUATERNION) or find_quantity(table, Quantity.ANGLES)


def _refuse_half_a_point(table: Table) -> None:
    for present, absent in (("range", "bearing"), ("bearing", "range")):
        if table.find_column([present]):
            cause = f"a {present} without a {absent} does not place its target"
            fix = f"add a column {absent}, or the columns x,y"
            raise table.blame_header(
                cause, f"{fix}, or {_USE_TRAILS}" if absent == "bearing" else fix
            )


def match_notation(table: Table, notations: Iterable[tuple[str, str]]) -> list[Column]:
    """Return the columns of the first notation, as required and optional keys, that fits."""
    for required, optional in notations:
        columns = {key: table.find_column([key]) for key in f"{required} {optional}".split()}
        if all(columns[key] for key in required.split()):
            return [column for column in columns.values() if column]
    return []


def _check_lengths(table: Table, columns: Iterable[Column]) -> None:
    lengths = [column for column in columns if column.key in _LENGTH_KEYS]
    for column in lengths:
        if column.unit not in METRES:
            cause = f"column {quote_cell(column.title)} has an unknown unit"
            raise table.blame_header(cause, "use m, km, cm, mm, ft or in, or --ignore it")
    if any(METRES[column.unit] != 1 for column in lengths) and (
        bare := [column for column in lengths if not column.unit]
    ):
        raise table.blame_header(
            f"no unit is stated for {list_titles(bare)}", "give each length one"
        )


def settle_quantities(
    table: Table,
    quantities: Mapping[str, Sequence[Column]],
    angle_unit: str | None,
) -> dict[str, Sequence[Column]]:
    """Check the units of lengths, and give angles theirs. Those of one quantity share a unit.

    The user's `angle_unit` serves the quantities whose titles state none. If all state one, it must
    agree with them.
    """
    _check_lengths(table, [column for columns in quantities.values() for column in columns])
    groups = [[c for c in columns if c.key in ANGLE_KEYS] for columns in quantities.values()]
    bare = [angles for angles in groups if angles and not any(c.unit for c in angles)]
    settled: dict[int, Column] = {}
    for angles in filter(None, groups):
        layout = TableLayout("map", Notation.ANGLES, angles)
        given = angle_unit if angles in bare or not bare else None
        settled |= {c.position: c for c in settle_angle_unit(table, layout, given).values}
    return {name: [settled.get(c.position, c) for c in cs] for name, cs in quantities.items()}
