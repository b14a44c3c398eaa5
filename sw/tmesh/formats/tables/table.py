"""A table of text cells, with named columns and the line number of each row."""

import contextlib
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple, Self

from tmesh.formats.messages import blame_line, list_names, quote_cell
from tmesh.formats.text import clean_cell, fold_name
from tmesh.support.errors import InvalidInput

#: The unit at the end of a title: any in brackets, or a common one after a space or underscore.
_UNIT = re.compile(r"[(\[]([^()\[\]]*)[)\]]$|[ _](deg|degrees|rad|radians|m)$")

#: Further units at the end of a title, which stay part of its key.
_UNIT_ENDING = re.compile(r"(?i)[ _](km|cm|mm|ft|cdeg|mdeg|mrad|dege7|s|ms|us|ns)$")


class Column(NamedTuple):
    """A table's column. Its title, such as ``Yaw (deg)``, gives a lookup key and a unit.

    In this example, the key is ``yaw`` and the unit is ``deg``.
    """

    position: int
    title: str
    key: str
    unit: str

    @classmethod
    def from_title(cls, position: int, title: str) -> Self:
        """Create a column from its title, which is split into a lookup key and a unit.

        The key is the title in lower case, without its unit, spaces, underscores and ``#``.
        """
        name, unit = title.casefold(), ""
        if match := _UNIT.search(name):
            name, unit = name[: match.start()], match[1] or match[2] or ""
        return cls(position, title, re.sub(r"[\s_#]", "", name), unit.strip())


class Row(NamedTuple):
    """The cells of a row, and the line of the file on which it starts."""

    line: int
    cells: Sequence[str]


class Flag(NamedTuple):
    """A column in which some cells declare their row's measurement invalid."""

    column: Column
    cells: Set[str]
    #: The positions of the columns that it judges.
    positions: Set[int]


@dataclass(frozen=True)
class Table:
    """The header and rows of a table file, such as a CSV, or a selection of its rows and columns.

    Methods raise `InvalidInput` if the table lacks the requested data.
    """

    path: Path
    header_line: int
    columns: Sequence[Column]
    rows: Sequence[Row]
    separator: str
    #: Assumptions and omissions to show to the user. All selections of a file share this list.
    notes: list[str] = field(default_factory=list)
    #: Whether a column holds times. A program wrote such a table, so single bad rows are no typos.
    is_log: bool = False
    flags: Sequence[Flag] = ()

    def blame_header(self, cause: str, fix: str) -> InvalidInput:
        """Build the error for a bad header, with its line, the `cause` and a suggested `fix`."""
        return blame_line(self.path, self.header_line, cause, fix)

    def blame_row(self, row: Row, cause: str, fix: str) -> InvalidInput:
        """Build the error for a bad row, with its line, the `cause` and a suggested `fix`."""
        return blame_line(self.path, row.line, cause, fix)

    @contextlib.contextmanager
    def blaming(self, row: Row, fix: str) -> Iterator[None]:
        """Add the row's line and a fix to any `InvalidInput` raised inside the `with` block."""
        try:
            yield
        except InvalidInput as error:
            raise self.blame_row(row, str(error), fix) from None

    def add_note(self, note: str) -> None:
        """Record a note for the user, such as an assumption. Duplicates are dropped."""
        if note not in self.notes:
            self.notes.append(note)

    def note_unused(self, used: Iterable[Column | None]) -> None:
        """Name the columns other than the `used` ones and the flags, if there are any."""
        flags = (flag.column for flag in self.flags)
        if unused := self.drop_columns([*filter(None, used), *flags]).columns:
            self.add_note(f"columns not used: {list_titles(unused)}")

    def is_flagged(self, row: Row, columns: Sequence[Column]) -> bool:
        """Tell whether a row's own flags call one of `columns` invalid, and note it if so."""
        for column, cells, positions in self.flags:
            if row.cells[column.position] in cells and any(
                each.position in positions for each in columns
            ):
                self.add_note(f"rows that {list_titles([column])} calls invalid abstain")
                return True
        return False

    def find_column(self, keys: Iterable[str]) -> Column | None:
        """Return the first column found by trying `keys` in order, or None.

        A key is a column's title in normalised form, such as ``yaw`` for ``Yaw (deg)``.
        """
        for key in keys:
            if matches := [column for column in self.columns if column.key == key]:
                return self._require_single(matches)
        return None

    def match_columns(self, pattern: str) -> list[Column]:
        """Return the columns that match a user's `pattern`. Raises `InvalidInput` if none does.

        An exact title wins. Otherwise the match ignores case, units, spaces, underscores and ``#``,
        and allows wildcards: ``yaw`` and ``y*`` both match the title ``Yaw (deg)``. A pattern
        with a unit, such as ``*_deg``, prefers the columns in that unit.
        """
        title = clean_cell(pattern)
        wanted = Column.from_title(0, title)
        alike = [column for column in self.columns if fnmatchcase(column.key, wanted.key)]
        matches = (
            [column for column in self.columns if column.title == title]
            or [column for column in alike if wanted.unit and column.unit == wanted.unit]
            or alike
        )
        if not matches:
            cause = f"no column is named {quote_cell(pattern)}"
            raise self.blame_header(cause, f"choose among {list_titles(self.columns)}")
        return matches

    def require_column(self, name: str) -> Column:
        """Return the one column that matches `name`. Raises `InvalidInput` for none or several."""
        return self._require_single(self.match_columns(name))

    def _require_single(self, matches: Sequence[Column]) -> Column:
        if len(matches) > 1:
            cause = f"the columns {list_titles(matches)} go by the same name"
            raise self.blame_header(cause, "rename all but one")
        return matches[0]

    def rename_columns(self, titles: Mapping[str, str]) -> Self:
        """Give columns the new `titles`, by their old ones. A unit stays unless they state one."""
        renamed = {self.require_column(old): new for old, new in titles.items()}
        columns = []
        for old in self.columns:
            new = Column.from_title(old.position, renamed[old]) if old in renamed else old
            is_index = old.unit.isdecimal()  # as in q[0]
            ending = _UNIT_ENDING.search(old.title) if old in renamed else None
            unit = old.unit or (ending[1].lower() if ending else "")
            has_own = is_index or new.unit or (old in renamed and _UNIT_ENDING.search(new.title))
            columns.append(new if has_own else new._replace(unit=unit))
        return replace(self, columns=columns)

    def drop_columns(self, columns: Iterable[Column]) -> Self:
        """Return a table that hides `columns`.

        Their cells stay in the rows, so the other columns keep their positions.
        """
        dropped = {column.position for column in columns}
        return replace(self, columns=[c for c in self.columns if c.position not in dropped])

    def keep_rows(self, column: Column, cell: str) -> Self:
        """Return a table of the rows whose text in `column` equals `cell`.

        Raises `InvalidInput` if no row does, or if a row spells that text in another case.
        """
        wanted = clean_cell(cell)
        rows = [row for row in self.rows if row.cells[column.position] == wanted]
        if not rows:
            present = list(dict.fromkeys(row.cells[column.position] for row in self.rows))
            cause = f"no row has {quote_cell(cell)} in column {quote_cell(column.title)}"
            raise self.blame_header(cause, f"choose among {list_names(present)}")
        others = {row.cells[column.position] for row in self.rows} - {wanted}
        if alike := sorted(other for other in others if fold_name(other) == fold_name(wanted)):
            cause = f"column {quote_cell(column.title)} has both {list_names([wanted, *alike])}"
            raise self.blame_header(cause, "spell each name in one way")
        return replace(self, rows=rows)

    def group_rows(self, columns: Sequence[Column]) -> dict[tuple[str, ...], Self]:
        """Split the table into one table for each combination of values in `columns`.

        The result is keyed by those values, in the order in which they first appear.
        """
        groups: dict[tuple[str, ...], list[Row]] = {}
        for row in self.rows:
            cells = tuple(self.require_cell(row, column) for column in columns)
            groups.setdefault(cells, []).append(row)
        return {cells: replace(self, rows=rows) for cells, rows in groups.items()}

    def require_cell(self, row: Row, column: Column) -> str:
        """Return the text of `row` in `column`. Raises `InvalidInput` if that cell is empty."""
        if cell := row.cells[column.position]:
            return cell
        cause = f"column {quote_cell(column.title)} is empty"
        raise self.blame_row(row, cause, "fill it in, or remove the row")


def measure_width(row: Row) -> int:
    """Count a row's cells, up to the last one that is not empty."""
    return max((position + 1 for position, cell in enumerate(row.cells) if cell), default=0)


def list_titles(columns: Iterable[Column]) -> str:
    """Quote the columns' titles for an error message or a note."""
    return list_names([column.title for column in columns])
