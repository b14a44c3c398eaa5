"""Builds error messages about a table, with line numbers and quoted cells."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from tmesh.support.errors import InvalidInput
from tmesh.support.text import escape_controls

#: A message shortens cells and lists, so that its fix still fits on the line.
_MAX_LETTERS, _MAX_NAMES = 40, 6


def quote_cell(text: str) -> str:
    """Quote a cell for a message, shortened if it is long."""
    shortened = text if len(text) <= _MAX_LETTERS else f"{text[:_MAX_LETTERS]}…"
    return f"'{escape_controls(shortened)}'"


def list_names(names: Sequence[str]) -> str:
    """Format names for an error message: the first few in quotes, then "and N more"."""
    listed = ", ".join(map(quote_cell, names[:_MAX_NAMES]))
    rest = len(names) - _MAX_NAMES
    return f"{listed} and {rest:,} more" if rest > 0 else listed


def list_lines(lines: Sequence[int]) -> str:
    """Format line numbers for a note: the first few, then "and N more"."""
    more = f" and {len(lines) - _MAX_NAMES:,} more" if len(lines) > _MAX_NAMES else ""
    return f"line{'s' * (len(lines) > 1)} {', '.join(map(str, lines[:_MAX_NAMES]))}{more}"


def blame_file(path: Path, message: str) -> InvalidInput:
    """Build the error for a whole file."""
    return InvalidInput(escape_controls(f"{path}: {message}"))


def blame_line(path: Path, line: int, cause: str, fix: str) -> InvalidInput:
    """Build the error for a line of a file. Lines count from 1, as in an editor."""
    return blame_file(path, f"line {line}: {cause}; {fix}")


class SkipCounter:
    """Counts the rows or messages that a reader skips. Each subject gets one note."""

    def __init__(self) -> None:
        self._counts, self._firsts = Counter[str](), dict[str, str]()

    def add(self, subject: str, place: str, cause: object = "") -> None:
        """Count one. The note names the `place` and the `cause` of the first."""
        self._counts[subject] += 1
        self._firsts.setdefault(subject, f"{place}: {cause}" if cause else place)

    def describe(self, subject: str) -> str:
        """Return a subject's note, or "" if nothing was skipped."""
        first = escape_controls(self._firsts.get(subject, ""))
        return first and f"{subject}: {self._counts[subject]:,}; the first is {first}"

    def list_notes(self) -> list[str]:
        """Return the notes of all subjects."""
        return [*map(self.describe, self._counts)]


class EmptyTable(InvalidInput):
    """A file has no rows, as when its logger died at the start."""


def blame_emptiness(path: Path, line: int, cause: str) -> EmptyTable:
    """Build the error for a file without rows."""
    return EmptyTable(str(blame_line(path, line, cause, "write a header and at least one row")))
