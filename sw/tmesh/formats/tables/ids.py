"""Reads agents' ids and the names of a choice's outcomes from tables, and sorts the ids.

An id is a name or a whole number.
"""

import itertools
import re
from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from pathlib import Path

from tmesh.formats.messages import blame_file, list_names, quote_cell
from tmesh.formats.tables.numbers import MISSING, parse_number
from tmesh.formats.tables.table import Column, Row, Table
from tmesh.formats.text import fold_name
from tmesh.support.errors import InvalidInput

#: The fix for a table that holds several questions.
SPLIT_THE_ROWS = "separate the questions with --by COLUMN, or pick one with --where COLUMN=CELL"

ROWS_AS_AGENTS = "no column names the agents, so the rows that are not empty count from 0"

_SAMPLE_ROWS = 200

#: pandas writes the id 3 as 3.0 beside a missing value, and NumPy writes 3.000e+00.
_WRITTEN_AS_FLOAT = re.compile(r"\d{1,15}[.,]0+|\d([.,]\d+)?[eE]\+0\d")

#: Spaces, leading zeros, and a final point with its zeros.
_PADDING = re.compile(r"\s|^0+|\.0*$")

SPREADSHEET_ERROR = re.compile(r"#(REF!|VALUE!|DIV/0!|NUM!|NULL!|NAME\?)")


def read_name(table: Table, row: Row, column: Column) -> str:
    """Read an agent's id or a choice's label from a cell. Raises `InvalidInput` if missing."""
    cell = table.require_cell(row, column)
    if cell in MISSING or SPREADSHEET_ERROR.fullmatch(cell):
        cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} marks a missing value"
        raise table.blame_row(row, cause, "fill it in, or remove the row")
    return normalise_id(cell)


def normalise_id(cell: str) -> str:
    """Return the id in a cell, where a whole number may be written as a float."""
    if _WRITTEN_AS_FLOAT.fullmatch(cell):
        number = parse_number(cell)
        if number is not None and number.is_integer():
            return str(int(number))
    return cell


def sort_ids(ids: Iterable[str]) -> list[str]:
    """Sort distinct ids as people count: ``uav2`` before ``uav10``.

    An agent's number is its place in this order. So the ids 0 to n − 1 keep their numbers, and the
    order of a file's rows changes no result.
    """
    return sorted(set(ids), key=lambda name: (_split_digits(name), name))


def check_same_ids(ids_by_file: Mapping[str, Sequence[str]]) -> None:
    """Raise `InvalidInput` if an input file has an agent id that the file before it lacks.

    Agents are numbered by sorting their ids, so all files of a scenario need the same ids. The
    caller must check that the files have equally many. Files without ids, or with just the ids 0 to
    n − 1, are skipped.
    """
    named = [(f, ids) for f, ids in ids_by_file.items() if [*ids] != [*map(str, range(len(ids)))]]
    for (first, expected), (file, ids) in itertools.pairwise(named):
        if strangers := sort_ids(set(ids) - set(expected)):
            cause = f"{first} does not name {list_names(strangers)}"
            raise InvalidInput(f"{file}: {cause}; give each agent one id in all files")


def _split_digits(name: str) -> list[str | int]:
    """Split a name into text and numbers, which alternate."""
    parts = re.split(r"(\d+)", name)
    return [int(part) if index % 2 else part for index, part in enumerate(parts)]


def assign_rows(table: Table, agent: Column | None) -> dict[str, Row]:
    """Map each agent's id to its row of `table`. Raises `InvalidInput` if an agent has two rows.

    `agent` is the column that holds the ids. If it is None, the rows get the ids 0, 1, 2 and so on.
    """
    if agent is None:
        table.add_note(ROWS_AS_AGENTS)
    rows: dict[str, Row] = {}
    for number, row in enumerate(table.rows):
        name = read_name(table, row, agent) if agent else str(number)
        if name in rows:
            cause = f"agent {quote_cell(name)} already reported in line {rows[name].line}"
            raise table.blame_row(row, cause, SPLIT_THE_ROWS)
        rows[name] = row
    return rows


def note_hidden_agents(table: Table, unused: Iterable[Column]) -> None:
    """Name an `unused` column whose cells take turns, as the ids of a log's agents would."""
    for column in unused:
        cells = [row.cells[column.position] for row in table.rows[:_SAMPLE_ROWS]]
        turns = sum(a != b for a, b in itertools.pairwise(cells))
        are_ids = all(cell and "." not in cell for cell in cells)
        if are_ids and 2 * len(set(cells)) <= len(cells) < 1.5 * turns + 1:
            title = column.title
            table.add_note(
                f"the rows with {list_names(sort_ids(cells))} in column {quote_cell(title)} count "
                "as one agent; --rename it to agent, or pick one with --where"
            )
            return


def check_spellings(source: Path | Table, plural: str, names: Iterable[str]) -> None:
    """Raise `InvalidInput` if some `names` in a file differ only as ``East`` and ``east`` do.

    They may be one name or several, and either guess can change a majority.
    """
    if not (alike := _list_alike(names, fold_name)):
        return
    cause = f"the {plural} {list_names(alike)} differ only in case, spaces or punctuation"
    fix = "spell each in one way, or rename those that differ"
    if isinstance(source, Path):
        raise blame_file(source, f"{cause}; {fix}")
    row = next((row for row in source.rows if alike[-1] in row.cells), None)
    raise source.blame_row(row, cause, fix) if row else source.blame_header(cause, fix)


def check_names(table: Table, plural: str, names: Iterable[str]) -> None:
    """Raise `InvalidInput` if some `names` differ only in case, and note others that look alike.

    `plural` is the message's word for the names, such as "ids".
    """
    names = set(names)
    check_spellings(table, plural, names)
    if similar := _list_alike(names, lambda name: _PADDING.sub("", fold_name(name))):
        table.add_note(f"similar {plural} count separately: {list_names(similar)}")


def _list_alike(names: Iterable[str], simplify: Callable[[str], str]) -> list[str]:
    spellings: dict[str, list[str]] = {}
    for name in sorted(set(names)):
        spellings.setdefault(simplify(name), []).append(name)
    return [name for group in spellings.values() if len(group) > 1 for name in group]


def read_ids(cells: Set[str]) -> dict[str, str | None]:
    """Map each source or target cell of an edge list to an agent id, or to None if invalid.

    A missing value or a spreadsheet error is invalid. If most cells are numbers, ``7``, ``07`` and
    ``7.0`` are the same id, and a negative or fractional number is invalid. Any other cell is an id
    as written.
    """
    numbers = {cell: parse_number(cell) for cell in cells}
    are_numbers = 2 * sum(number is not None for number in numbers.values()) > len(cells)
    ids: dict[str, str | None] = {}
    for cell, number in numbers.items():
        if cell in MISSING or SPREADSHEET_ERROR.fullmatch(cell):
            ids[cell] = None
        elif number is None or not are_numbers:
            ids[cell] = cell
        elif cell.isdecimal():  # a float would merge long serial numbers
            ids[cell] = str(int(cell))
        else:  # from 1e15 on, a float may have lost digits
            ids[cell] = str(int(number)) if number.is_integer() and 0 <= number < 1e15 else None
    return ids
