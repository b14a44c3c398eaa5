"""Finds the comments in a table's text, and the header that one of them may hold."""

import re
from collections.abc import Iterator

from tmesh.formats.tables.ids import SPREADSHEET_ERROR
from tmesh.formats.tables.table import Row
from tmesh.formats.text import clean_cell

#: A spreadsheet's error starts like a comment, and its row must not vanish.
_HASH = rf"(?!#N/A|#QNAN|#SNAN|#IND|{SPREADSHEET_ERROR.pattern})#"
MARKED_LINE = re.compile(rf"^[ \t]*(?:%|//|{_HASH}).*", re.MULTILINE)

#: A mark that stands apart starts no name, unlike that of ``#7``.
_SPACED_MARK = r"^[ \t]*(?:[#%]+|//+)(?: +|$)"

#: A colour such as #ff0000 in a further column is no comment.
_AFTER_NUMBERS = r"(?m)^([-+\d.,eE \t]*[\d.])[ \t]*"

_NUMBER_FIRST = re.compile(r'[ \t"]*[-+.]?\d')

#: The lines in which a header is sought, or the first column is judged.
_SAMPLE_LINES = 100


def strip_comments(text: str, has_names: bool) -> str:
    """Empty the comments of a text. If it `has_names`, cells such as ``#7`` may be among them."""
    if not any(mark in text for mark in ("#", "%", "//")):
        return text
    bare = MARKED_LINE.sub("", text)
    lines = [*filter(None, bare[: 1 << 16].split("\n"))][-_SAMPLE_LINES:]
    if has_names and 2 * sum(bool(_NUMBER_FIRST.match(line)) for line in lines) < len(lines):
        bare = re.sub(f"(?m){_SPACED_MARK}.*", "", text)
    mark = "# " if has_names else rf"{_HASH}(?![\da-fA-F]{{6}}\b)"
    return re.sub(f"{_AFTER_NUMBERS}{mark}.*", r"\1", bare) if "#" in bare else bare


def split_comments(text: str, first_row: Row) -> Iterator[tuple[Row, bool]]:
    """Yield the comments above a row as cells, the nearest first, and whether spaces split them.

    NumPy's `savetxt`, TUM, EuRoC and the SNAP graph datasets write their titles as a comment.
    """
    lines = text.split("\n", first_row.line - 1)[:-1]
    for number, line in reversed(list(enumerate(lines, 1))[-_SAMPLE_LINES:]):
        if MARKED_LINE.match(line):
            words = re.sub(rf"{_SPACED_MARK}(\w+: )?", "", line[: 1 << 18]).strip()
            cells = re.split(r"[\t;|,]", words)
            if is_spaced := len(cells) == 1:
                cells = re.findall(r"\S+(?: [(\[]\S*[)\]])?", words) or [""]
            yield Row(number, tuple(clean_cell(cell.strip(' "')) for cell in cells)), is_spaced
