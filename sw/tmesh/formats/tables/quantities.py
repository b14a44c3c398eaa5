"""Recognises measured quantities in the titles that robots write.

A title is a stem, a component and perhaps a unit. Columns with one stem form a quantity:
``q_RS_w []``, ``field.orientation.x``, ``/imu/orientation/y`` and ``q[3]`` are all parts of
quaternions. `layouts` asks for these only if the plain titles, such as ``qw``, give no evidence.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from enum import Enum, auto
from itertools import zip_longest

from tmesh.formats.tables.numbers import is_unit_length, parse_number
from tmesh.formats.tables.table import Column, Table, list_titles
from tmesh.formats.tables.units import METRES, UNIT_WORDS

#: A word ends at a separator, a digit or a capital, as in ``pos_x``, ``q0`` and ``GyrX``.
_WORD = re.compile(r"(?i:dege7)|\d+|[A-Z]+(?![a-z])|[A-Z]?[^\W\dA-Z_]+|°")

#: The names of roll, pitch and yaw, with the preferred ones first.
_ANGLE_NAMES = {
    "roll": ("roll", "phi", "φ", "bank"),
    "pitch": ("pitch", "theta", "θ"),
    "yaw": ("yaw", "theta", "psi", "ψ", "heading", "hdg"),
}

_PLACE_NAMES = {
    "latitude": ("latitude", "lat"),
    "longitude": ("longitude", "lon", "lng", "long"),
    "altitude": ("altitude", "alt"),
}

_ROTATION_STEMS = {"q", "quat", "quaternion", "orientation", "rotation", "rot", "attitude", "att"}
_POSITION_STEMS = {"position", "pos", "translation", "point", "location", "p", "t"}

#: With one of these in its stem, a roll, pitch or yaw is no angle of an attitude.
_RATE_STEMS = {"rate", "rates", "gyro", "vel", "velocity", "std", "var", "err", "error", "delta"}

_ALTITUDE_WORDS = {"alt", "altitude", "height", "elevation", "ele", "msl", "amsl", "hmsl", "hae"}
_NO_ALTITUDE_WORDS = {
    *(*_RATE_STEMS, "acc", "accuracy", "sigma", "sd", "valid", "reset", "unit", "units", "type"),
    *("terrain", "geoid", "ref", "home", "target", "des", "setpoint", "sat", "image"),
}

_VECTOR_STEMS = {
    *(*_ROTATION_STEMS, *_POSITION_STEMS, *_RATE_STEMS, "a", "v", "w", "n", "m", "g", "d"),
    *("acc", "accel", "acceleration", "gyr", "mag", "gravity", "linear", "angular", "dir", "euler"),
}

_SCALARS = {
    *("roll", "pitch", "yaw", "heading", "phi", "theta", "psi", "bearing", "azimuth", "elevation"),
    *("latitude", "longitude", "altitude", "lat", "lon", "lng", "alt", "range", "distance"),
    *("time", "timestamp", "stamp", "nanosec", "velocity", "speed", "voltage", "rssi"),
}

_Stem = tuple[str, ...]


class Quantity(Enum):
    """What a set of columns measures."""

    QUATERNION = auto()
    ANGLES = auto()
    PLACE = auto()  # a latitude and a longitude
    POSITION = auto()
    DIRECTION = auto()
    VECTOR = auto()  # any x, y and z
    HEADING = auto()  # a yaw alone


def _split_title(column: Column) -> tuple[_Stem, Column]:
    """Return a title's stem, and the column with its component as the key, and with its unit."""
    name, unit = column.title, column.unit
    if bracket := re.search(r"[(\[]([^()\[\]]*)[)\]]$", name):
        is_index = bracket[1].isdecimal()
        name, unit = (name, "") if is_index else (name[: bracket.start()], unit)
    words = [word.casefold() for word in _WORD.findall(name)]
    if len(words) > 1 and words[-1] in UNIT_WORDS:
        unit = words.pop()
    *stem, key = words or [""]
    if len(key) == 2 and key[1] in "wxyz":
        stem, key = [*stem, key[0]], key[1]
    if key.isdecimal():
        key = key.lstrip("0") or "0"  # PlotJuggler writes q.00
    return tuple(stem), column._replace(key=key, unit=unit)


def list_words(column: Column) -> list[str]:
    """Split a title into words in lower case, without its unit."""
    stem, part = _split_title(column)
    return [*stem, part.key]


def list_places(columns: Iterable[Column]) -> list[Column]:
    """Return the latitudes and longitudes, with those words as their keys."""
    parts = (_pick({part.key: part}, _PLACE_NAMES) for _, part in map(_split_title, columns))
    return [column for part in parts for key, column in part.items() if key != "altitude"]


def list_altitudes(columns: Iterable[Column]) -> list[Column]:
    """Return the columns that may be a place's altitude. Those above the sea come first."""
    altitudes = []
    for stem, part in map(_split_title, columns):
        words = {*stem, part.key}
        if words & _ALTITUDE_WORDS and not words & _NO_ALTITUDE_WORDS:
            rank = not words & {"msl", "amsl", "hmsl"}, part.key not in _PLACE_NAMES["altitude"]
            altitudes.append((rank, part._replace(key="altitude")))
    return [column for _, column in sorted(altitudes)]


def _group_by_stem(columns: Iterable[Column]) -> dict[_Stem, dict[str, Column]]:
    groups: dict[_Stem, dict[str, Column]] = {}
    for stem, part in map(_split_title, columns):
        groups.setdefault(stem, {}).setdefault(part.key, part)
    return groups


def _pick(parts: Mapping[str, Column], names: Mapping[str, Iterable[str]]) -> dict[str, Column]:
    """Give each key of `names` the first unused part that has one of its names."""
    unused, picked = dict(parts), {}
    for key, options in names.items():
        if name := next((name for name in options if name in unused), None):
            picked[key] = unused.pop(name)._replace(key=key)
    return picked


def find_quantity(table: Table, quantity: Quantity) -> list[Column]:
    """Return the columns that hold a `quantity`, if any, with the keys of plain titles.

    Raises `InvalidInput` if several sets of columns do, or if a quaternion's order is unclear.
    """
    sets = []
    for stem, parts in _group_by_stem(table.columns).items():
        if quantity is Quantity.QUATERNION:
            sets.append(_match_quaternion(table, stem, parts))
        elif quantity is Quantity.PLACE:
            place = _pick(parts, _PLACE_NAMES)
            sets.append([*place.values()] if place.keys() >= {"latitude", "longitude"} else [])
        elif quantity is Quantity.HEADING:
            is_alone = len(_pick(parts, _ANGLE_NAMES)) == 1 and stem in ((), ("field",))
            sets.append([*_pick(parts, {"yaw": ("yaw", "heading")}).values()] if is_alone else [])
        elif quantity is Quantity.ANGLES:
            angles = _pick(parts, _ANGLE_NAMES)
            is_whole = len(angles) == 3 or parts.keys() >= {"roll", "pitch"}
            sets.append([*angles.values()] if is_whole and not _RATE_STEMS & {*stem[-2:]} else [])
        else:
            sets.append(_match_vector(stem, parts, quantity))
    found, *others = [*filter(None, sets)] or [[]]
    if others:
        cause = f"{list_titles(columns[0] for columns in (found, *others))} measure the same kind"
        titles = ",".join(column.title for column in found)
        raise table.blame_header(cause, f"choose one set, as with --columns '{titles}'")
    return found


def find_position(titles: Sequence[str], units: Sequence[str]) -> dict[int, float]:
    """Find x, y and perhaps z among a point's `titles`; return their places and their metres.

    The result is empty unless the titles name exactly one position, in known lengths.
    """
    columns = [
        Column(place, title, "", unit)
        for place, (title, unit) in enumerate(zip_longest(titles, units, fillvalue=""))
    ]
    sets = (_match_vector(*group, Quantity.POSITION) for group in _group_by_stem(columns).items())
    axes, *others = [*filter(None, sets)] or [[]]
    if others or any(axis.unit not in METRES for axis in axes):
        return {}
    return {axis.position: METRES[axis.unit] for axis in axes}


def _match_vector(stem: _Stem, parts: Mapping[str, Column], quantity: Quantity) -> list[Column]:
    axes = _pick(parts, {"x": "x0", "y": "y1", "z": "z2"})
    is_position = not stem or stem[-1] in _POSITION_STEMS or stem[0] == "p"  # EuRoC's p_RS_R
    needed = "xy" if quantity is Quantity.POSITION else "xyz"
    if parts.keys() & {"w", "3"} or not axes.keys() >= {*needed} or (not stem and "0" in parts):
        return []
    if quantity is Quantity.DIRECTION:
        return [*axes.values()] if stem in (("d",), ("dir",), ("direction",)) else []
    return [*axes.values()] if is_position or quantity is Quantity.VECTOR else []


def _match_quaternion(table: Table, stem: _Stem, parts: Mapping[str, Column]) -> list[Column]:
    """Return the parts x, y, z and w of a quaternion, or nothing."""
    is_rotation = bool(stem) and stem[-1] in _ROTATION_STEMS
    order = "xyzw" if parts.keys() >= {*"xyzw"} else "".join(sorted(filter(str.isdecimal, parts)))
    if order != "xyzw" and not (is_rotation and order in ("0123", "1234")):
        return []
    columns = [parts[key] for key in order]
    # Titles such as q1 may as well be questions or quadrants.
    is_evident = is_rotation and (order == "xyzw" or columns[0].title.endswith("]"))
    if not is_evident and not _has_unit_length(table, columns):
        return []
    if order != "xyzw":
        # The scalar comes first in PX4's q[0] and in the q0 of textbooks. SciPy puts it last.
        if (stem[-1], order) != ("q", "0123"):
            cause = f"{list_titles(columns)} are a quaternion, but its scalar may be first or last"
            raise table.blame_header(cause, "--rename them to qw, qx, qy and qz, in their order")
        columns = [*columns[1:], columns[0]]
    return [part._replace(key=f"q{axis}") for part, axis in zip(columns, "xyzw", strict=True)]


def _has_unit_length(table: Table, columns: Sequence[Column]) -> bool:
    """Tell whether most rows with numbers in `columns` have a vector of length 1."""
    rows = ([parse_number(row.cells[column.position]) for column in columns] for row in table.rows)
    verdicts = [is_unit_length(list(filter(None, row))) for row in rows if None not in row]
    return 2 * sum(verdicts) > len(verdicts)


def complete_angles(table: Table, angles: Sequence[Column]) -> Sequence[Column]:
    """Read the `angles` that plain titles name as part of a whole set, if the table has one.

    So ``heading`` is the yaw of ``roll,pitch``, and ``theta`` is the pitch between ``phi`` and
    ``psi``. Raises `InvalidInput` if only one of these two stands beside ``theta``.
    """
    parts = _group_by_stem(table.columns).get((), {})
    whole = _pick(parts, _ANGLE_NAMES)
    if len(whole) == 3:
        return [*whole.values()]
    if parts.keys() & {"phi", "psi"} and "theta" in _group_by_stem(angles).get((), {}):
        cause = "beside phi or psi, theta may be a pitch, a yaw or a polar angle"
        raise table.blame_header(cause, "--rename the angles to roll, pitch or yaw")
    return angles


def has_vector(columns: Sequence[Column]) -> bool:
    """Tell whether some titles are the x, y and z of a known quantity, as ``MagX`` is."""
    groups = _group_by_stem(columns).items()
    return any(_VECTOR_STEMS & {*stem[-1:]} and parts.keys() >= {*"xyz"} for stem, parts in groups)


def list_measured(columns: Sequence[Column]) -> list[Column]:
    """Return the columns whose titles name known quantities, or state a length or an angle."""
    measured = {column.position for column in columns if column.title.startswith(("/", "field."))}
    for stem, parts in _group_by_stem(columns).items():
        is_array = all(part.title.endswith(f"[{key}]") for key, part in parts.items())
        is_vector = _VECTOR_STEMS & {*stem[:1], *stem[-1:]} and (is_array or {*"xy"} <= {*parts})
        for key, part in parts.items():
            if is_vector or key in _SCALARS or part.unit in UNIT_WORDS:
                measured.add(part.position)
    return [column for column in columns if column.position in measured]
