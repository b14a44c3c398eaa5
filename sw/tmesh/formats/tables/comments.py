"""Finds the comments in a table's text, and the header that one of them may hold."""

import csv
import re
from collections.abc import Iterator, Mapping

from tmesh.formats.messages import blame_line, quote_cell
from tmesh.formats.tables.ids import SPREADSHEET_ERROR
from tmesh.formats.tables.numbers import parse_share
from tmesh.formats.tables.records import is_json
from tmesh.formats.tables.table import Row, Table, measure_width
from tmesh.formats.tables.times import has_times
from tmesh.formats.text import clean_cell

#: A spreadsheet's error starts like a comment, and its row must not vanish.
_HASH = rf"(?!#N/A|#QNAN|#SNAN|#IND|{SPREADSHEET_ERROR.pattern})#"
MARKED_LINE = re.compile(rf"^[ \t]*(?:%|//|{_HASH}).*", re.MULTILINE)

#: A mark that stands apart starts no name, unlike that of ``#7``.
_SPACED_MARK = r"^[ \t]*(?:[#%]+|//+)(?: +|$)"

#: A colour such as #ff0000 in a further column is no comment.
_AFTER_NUMBERS = r"(?m)^([-+\d.,eE \t]*[\d.])[ \t]*"

_NUMBERED_NAME = re.compile(r"[#%]\d+(?![\d.])")
_NUMBER_FIRST = re.compile(r'[ \t"]*[-+.]?\d')

#: The lines in which a header is sought, or the first column is judged.
_SAMPLE_LINES = 100


def strip_comments(text: str, has_header: bool) -> tuple[str, dict[int, str]]:
    """Empty the comments of a text; return it with the whole lines among them, by their numbers.

    Unless most rows start with a number, a name such as ``#7`` may start one, and that line stays.
    A table that `has_header` may have such names in its other columns too.
    """
    if not any(mark in text for mark in ("#", "%", "//")) or is_json(text):
        return text, {}
    start = filter(None, text[: 1 << 20].split("\n"))
    lines = [line for line in start if _NUMBERED_NAME.match(line) or not MARKED_LINE.match(line)]
    del lines[_SAMPLE_LINES:]
    has_names = 2 * sum(bool(_NUMBER_FIRST.match(line)) for line in lines) < max(len(lines), 1)
    comments, line, counted = dict[int, str](), 1, 0

    def remove(match: re.Match[str]) -> str:
        nonlocal line, counted
        line, counted = line + text.count("\n", counted, match.start()), match.start()
        comments[line] = match[0].strip()
        return ""

    bare = re.sub(f"(?m){_SPACED_MARK}.*" if has_names else MARKED_LINE, remove, text)
    mark = "# " if has_header else rf"{_HASH}(?![\da-fA-F]{{6}}\b)"
    return re.sub(f"{_AFTER_NUMBERS}{mark}.*", r"\1", bare) if "#" in bare else bare, comments


def check_comments(table: Table, comments: Mapping[int, str]) -> None:
    """Raise `InvalidInput` if one of a table's `comments` may be a row whose name has a mark."""
    if not comments or has_times(column for column in table.columns if column.position == 0):
        return
    rows, titles = table.rows[:_SAMPLE_LINES], [column.title for column in table.columns]
    width = max(column.position for column in table.columns) + 1 if titles else 0
    numeric = {
        place
        for place in range(width)
        if any(parse_share(row.cells[place]) is not None for row in rows)
    }
    has_names = any(column.position == 0 and column.key == "agent" for column in table.columns)
    for line, comment in comments.items():
        is_spaced = re.match(_SPACED_MARK, comment)
        if line == table.header_line or (is_spaced and line < table.header_line):
            continue
        words = comment[: 1 << 16].lstrip("#%/ ")
        parts = (
            words.split()
            if table.separator == " "
            else next(csv.reader([words], delimiter=table.separator))
        )
        cells = [clean_cell(part.strip(' "')) for part in parts] or [""]
        numbers = {place for place, cell in enumerate(cells) if parse_share(cell) is not None}
        is_full = width in (len(cells), measure_width(Row(line, cells))) and cells != titles
        # A measurement is no name.
        if 0 in numbers and not cells[0].isdecimal() and not has_names:
            continue
        if 0 in numeric - numbers and (is_spaced or width == 1):  # nor a word among numbers
            continue
        has_numbers = (numeric & numbers) - {0} and (is_full or table.separator != " ")
        if has_numbers or (is_full and numeric <= {0}):
            cause = f"{quote_cell(comment)} may be a comment or a row of data"
            raise blame_line(table.path, line, cause, "remove the line, or its first mark")


def is_comment(row: Row, separator: str) -> bool:
    """Tell whether a row that does not fit its table is only some words after a mark."""
    has_numbers = any(parse_share(cell.lstrip("#%")) is not None for cell in row.cells)
    is_text = (separator == " " or measure_width(row) == 1) and not has_numbers
    return is_text and bool(MARKED_LINE.match(row.cells[0]))


def split_comments(text: str, first_row: Row) -> Iterator[tuple[Row, bool]]:
    """Yield the comments above a row as cells, the nearest first, and whether spaces split them.

    NumPy's `savetxt`, TUM, EuRoC and the SNAP graph datasets write their titles as a comment.
    """
    lines = text.split("\n", first_row.line - 1)[:-1]
    for number, line in reversed(list(enumerate(lines, 1))[-_SAMPLE_LINES:]):
        if MARKED_LINE.match(line):
            words = re.sub(rf"{_SPACED_MARK}(\w+: )?", "", line[: 1 << 18]).strip()
            is_unit = re.match(r"%.*[\t;|,] *%", line)  # as in "% east,% west"
            cells = re.split(r"[\t;|,]", line[: 1 << 18] if is_unit else words)
            if is_spaced := len(cells) == 1:
                cells = re.findall(r"\S+(?: [(\[]\S*[)\]])?", words) or [""]
            yield Row(number, tuple(clean_cell(cell.strip(' "')) for cell in cells)), is_spaced
