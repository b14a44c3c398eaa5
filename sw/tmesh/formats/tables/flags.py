"""Finds the columns in which a row declares its own measurement invalid.

| title | invalid cells | judges |
|---|---|---|
| ``fix_type``; ArduPilot's ``Status`` | below 2 | the place |
| ``fix``, ``fix_quality``, ``gps_qual`` | 0 | the place |
| ``status`` | below 0, as in ``NavSatFix``; words such as ``V`` | the place; a word, all |
| ``valid``, ``healthy`` | 0, false | all, or what the title names, as in ``xy_valid`` |
| ``orientation_covariance[0]`` | −1 | the orientation |
| ``range`` | at or beyond ``min_range`` and ``max_range`` | itself |
"""

import math
import re
from collections.abc import Sequence

from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.quantities import list_places, list_words
from tmesh.formats.tables.table import Column, Flag, Table

_NO = re.compile(r"(?i)false|no|none|[nfv]|void|invalid|bad|error|fail(ed)?|lost|timeout|.*no.?fix")

#: Each flag is compared with all titles, so this bounds the work.
_MAX_FLAGS = 256

_TITLE = re.compile(r"(?i)valid|health|ok$|fix|qual|status$|orientation_covariance|^range")

_RECEIVER = {"gps", "gnss", "fix", "rtk"}
_TURNS = {"q", "quat", "quaternion", "orientation", "attitude", "att", "roll", "pitch", "yaw"}
_POSITIONS = {"pos", "position", "translation"}


def find_flags(table: Table) -> list[Flag]:
    """Return the flags of a table, also those that call no row invalid."""
    flags = []
    for column in [column for column in table.columns if _TITLE.search(column.title)][:_MAX_FLAGS]:
        judged, low, high = _interpret(table, column)
        if judged:
            cells = {row.cells[column.position] for row in table.rows}
            invalid = {cell for cell in cells if _is_invalid(cell, low, high)}
            flags.append(Flag(column, invalid, {each.position for each in judged}))
    return flags


def _is_invalid(cell: str, low: float, high: float) -> bool:
    number = parse_number(cell)
    return bool(_NO.fullmatch(cell)) if number is None else not low <= number <= high


def _interpret(table: Table, column: Column) -> tuple[Sequence[Column], float, float]:
    """Return the columns that `column` judges, if any, and the bounds of its valid numbers."""
    *path, name = re.split(r"[./](?!\d)", column.title)
    *subject, last = list_words(column._replace(title=name))
    subject = [word for word in subject if word not in ("is", "has", "data")]
    is_of_receiver = _RECEIVER.issuperset(subject)
    if last in ("valid", "healthy", "health") or (last == "ok" and subject):
        prefix = column.title.removesuffix(name) if path != ["field"] else ""
        near = [each for each in table.columns if each.title.startswith(prefix) and each != column]
        return _find_subject(near or table.columns, subject), 1, math.inf
    if last in ("type", "mode") and "fix" in subject and is_of_receiver:
        return _find_subject(table.columns, subject), 2, math.inf
    if last == "fix" and is_of_receiver:
        return _find_subject(table.columns, [last]), 1, math.inf
    if last in ("qual", "quality") and is_of_receiver:
        return list_places(table.columns), 1, math.inf
    if last == "status" and is_of_receiver and (places := list_places(table.columns)):
        is_ardupilot = any(list_words(each)[-2:] == ["n", "sats"] for each in table.columns)
        return places, 2 if is_ardupilot else 0, math.inf
    if last == "status" and not subject and table.is_log:
        return table.columns, -math.inf, math.inf
    if (subject, last) == (["orientation", "covariance"], "0"):
        return _find_subject(table.columns, subject[:1]), 0, math.inf
    if column.key == "range":
        bounds = (each for each in table.columns if each.key in ("minrange", "maxrange"))
        cells = {each.key: table.rows[0].cells[each.position] for each in bounds}
        low, high = (parse_number(cells.get(key, "")) or 0 for key in ("minrange", "maxrange"))
        return [column] * (low < high), math.nextafter(low, high), math.nextafter(high, low)
    return [], 0, 0


def _find_subject(columns: Sequence[Column], subject: Sequence[str]) -> Sequence[Column]:
    """Return the columns that the words of a flag's title name; all of them if it has none."""
    words, wanted = {column: set(list_words(column)) for column in columns}, set(subject)
    if not wanted or wanted == {"pose"}:
        return columns
    if wanted <= _TURNS - {"roll", "pitch", "yaw"}:
        return [column for column in columns if words[column] & _TURNS]
    if wanted <= _RECEIVER | _POSITIONS | {"lat", "lon", "xy"}:
        plain = [column for column in columns if column.key in ("x", "y")]
        named = [column for column in columns if words[column] & _POSITIONS]
        places = list_places(columns)
        return (
            (places or named or plain) if wanted - _POSITIONS - {"xy"} else plain or named or places
        )
    if wanted == {"z"}:
        return [column for column in columns if column.key == "z"]
    return [
        column
        for column in columns
        if all(any(word.startswith(start) for word in words[column]) for start in wanted)
    ]
