"""Parses tables that may have comments and no header, such as edge lists and matrices."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import Self

from tmesh.formats.messages import blame_line
from tmesh.formats.tables.comments import check_comments, split_comments, strip_comments
from tmesh.formats.tables.delimited import (
    INDEX_SKIPPED,
    build_table,
    count_known,
    find_header,
    has_row_names,
    split_table,
)
from tmesh.formats.tables.numbers import MISSING, parse_share
from tmesh.formats.tables.records import is_json
from tmesh.formats.tables.table import Column, Row, Table, measure_width
from tmesh.formats.text import SCENARIO_LIMITS

#: The most title rows among which a header is sought.
_MAX_PREAMBLE = 100


@dataclass(frozen=True)
class Grid:
    """A file's rows of data, and its header if it has one."""

    path: Path
    separator: str
    header: Row | None
    rows: Sequence[Row]
    notes: Sequence[str]
    #: The lines that were left out as comments, by their numbers.
    comments: Mapping[int, str]

    def promote_first_row(self) -> Self:
        """Return a copy in which the first data row has become the header."""
        return replace(self, header=self.rows[0], rows=self.rows[1:])

    def to_table(self, min_columns: int, titles: Sequence[str] = ()) -> Table:
        """Convert these rows to a `Table` with named columns.

        The column names are `titles` if given, else the file's header, else #1, #2 and so on. A
        column that looks like a row index is dropped, unless the file has exactly `min_columns`
        columns in all. The caller needs that many, so none can be spared.

        Raises `InvalidInput` if there are no data rows, or if a row does not fit the column names.
        """
        header = self.header
        if titles:
            header = Row((header or self.rows[0]).line, titles)
        elif header is None:
            numbers = range(1, measure_width(self.rows[0]) + 1)
            header = Row(self.rows[0].line, [f"#{number}" for number in numbers])
        table = build_table(self.path, header, self.rows, self.separator)
        if len(table.columns) < min_columns == measure_width(table.rows[0]):
            cells = [*header.cells, *[""] * min_columns][:min_columns]
            columns = [Column.from_title(position, cell) for position, cell in enumerate(cells)]
            notes = [note for note in table.notes if note != INDEX_SKIPPED]
            table = replace(table, columns=columns, notes=notes)
        check_comments(table, self.comments)
        table.notes.extend(self.notes)
        return table


def parse_grid(path: Path, text: str, known_keys: Set[str]) -> Grid:
    """Split a table's text into its data rows and its header, if it has one.

    Comments and title lines above the table are skipped. `known_keys` are column names that help to
    recognise the header.

    Raises `InvalidInput` if the text is empty, too large or badly quoted. It also does if a line
    above the table starts with a number, since that suggests an incomplete data row.
    """
    (bare, comments), notes = strip_comments(text, has_header=False), list[str]()
    separator, rows = split_table(path, bare, known_keys, SCENARIO_LIMITS)
    first_full = 0 if is_json(text) else rows.index(find_header(rows, known_keys))
    for row in rows[:first_full]:
        if parse_share(row.cells[0]) is not None:
            cause = f"this row does not fit the table that starts in line {rows[first_full].line}"
            raise blame_line(path, row.line, cause, "complete it, or remove it")
    start = _find_data(rows, first_full, known_keys)
    above, body = rows[:start], rows[start:]
    if start > first_full and _fits_rows(above[-1], body, known_keys):
        header: Row | None = above.pop()
    else:
        header = _find_commented_header(text, body[0], known_keys)
    if above:
        notes.append(f"the text up to line {above[-1].line} is skipped as a title")
    return Grid(path, separator, header, body, notes, comments)


def is_counting(cells: Sequence[str]) -> bool:
    """Tell whether the cells read 0, 1, 2, … or 1, 2, 3, …, like automatic column titles."""
    return any(
        all(parse_share(cell) == number for number, cell in enumerate(cells, first))
        for first in (0, 1)
    )


def _find_data(rows: Sequence[Row], start: int, known_keys: Set[str]) -> int:
    """Return the index of the first data row from `start` on, skipping rows of column names.

    A row without numbers is ambiguous: it may hold column names, or the names of linked agents. It
    counts as data if one of its names recurs in a later row, since an agent usually has several
    links.
    """
    for index in range(start, min(len(rows), start + _MAX_PREAMBLE)):
        cells = rows[index].cells[: measure_width(rows[index])]
        if len(cells) > 2 and is_counting(cells[1:]):  # pandas, with an index or a column of ids
            return index + (not cells[0] or count_known(cells[:1], known_keys) > 0)
        names = set(filter(None, cells))
        if names & MISSING or any(parse_share(name) is not None for name in names):
            return index
        if count_known(names, known_keys) >= 2:
            return index + 1
        later = (row.cells for row in islice(rows, index + 1, None))
        if any(not names.isdisjoint(other) and names != set(other) for other in later):
            return index
    return index


def _fits_rows(header: Row, body: Sequence[Row], known_keys: Set[str]) -> bool:
    """Tell whether `header` names the columns of `body`, rather than being a title line."""
    if not body or count_known(header.cells, known_keys) >= 2 or has_row_names(header, body):
        return True
    return measure_width(body[0]) <= measure_width(header) <= len(body[0].cells)


def _find_commented_header(text: str, first_row: Row, known_keys: Set[str]) -> Row | None:
    """Return a header that is written as a comment above the data, or None."""
    for header, is_spaced in split_comments(text, first_row):
        # Any sentence has spaces, so it takes more to be a header.
        is_known = count_known(header.cells, known_keys) > is_spaced
        if is_known and _fits_rows(header, [first_row], set()):
            return header
    return None
