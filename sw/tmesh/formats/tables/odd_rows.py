"""Deals with the rows that do not fit their table's header, such as one that a power loss cut."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from tmesh.formats.messages import blame_emptiness, list_lines, quote_cell
from tmesh.formats.tables.comments import is_comment
from tmesh.formats.tables.numbers import is_unit_length, parse_number
from tmesh.formats.tables.table import Row, Table, measure_width
from tmesh.formats.tables.times import is_time
from tmesh.formats.text import describe_cut

_TOTALS = {"total", "totals", "grand total", "sum", "average"}

_NUMBERED = re.compile(r"\D+\d+")

#: The rows that show how long the last cell of a log should be.
_RECENT_ROWS = 20


def fit_rows(table: Table, titles: Sequence[str], may_be_torn: bool, is_open: bool) -> Table:
    """Return the table with only the rows that fit its `titles`, and with notes on the others.

    Repeated headers and comments are skipped. A robot's log `may_be_torn`, and then loses its cut
    last row, and the few rows that its logger's restarts tore. The last row has no line end if
    `is_open`. Raises `InvalidInput` for any other misfit, and for a spreadsheet's totals.
    """
    if not table.rows:
        raise blame_emptiness(table.path, table.header_line, "no rows follow the header")
    width, rows = measure_width(Row(table.header_line, titles)), [*table.rows]
    is_open &= may_be_torn
    if is_open and (len(rows) > 1 or table.is_log) and _is_cut(table, width):
        table.add_note(describe_cut(rows.pop().line))
    elif is_open and table.is_log and _is_short(table, width):
        table.add_note(f"line {rows[-1].line} has no line end; check that its last cell is whole")
    if table.is_log and {len(row.cells) < width for row in rows} == {True, False}:
        # Some programs leave out the empty cells at a row's end. A torn row ends anywhere.
        ends = Counter(len(row.cells) for row in rows)
        padding = {end: ("",) * (width - end) for end, count in ends.items() if count > 2}
        rows = [Row(line, (*cells, *padding.get(len(cells), ()))) for line, cells in rows]
    kept, odd, skipped = list[Row](), list[Row](), list[int]()
    for row in rows:
        fits = len(row.cells) >= width and not any(row.cells[width:])
        # Under the header 0,1 of pandas, the row 0,1 is data.
        if fits and (row.cells != titles or titles[-1].isdecimal()):
            kept.append(row)
        elif fits or is_comment(row, table.separator):
            skipped.append(row.line)
        else:
            odd.append(row)
    are_few = len(odd) < len(kept) and len(odd) <= max(2, len(kept) / 10)
    if odd and not (may_be_torn and table.is_log and are_few):
        cause = f"this row ends at cell {len(odd[0].cells)}, the header at cell {width}"
        fix = f"fill each column, and quote cells that hold {table.separator!r}"
        raise table.blame_row(odd[0], cause, fix)
    if not kept:
        return fit_rows(replace(table, rows=kept), titles, may_be_torn, is_open)
    if skipped:
        table.add_note(f"comments and repeated headers are skipped: {list_lines(skipped)}")
    if odd:
        lines = list_lines([row.line for row in odd])
        table.add_note(f"rows that do not fit the header are skipped: {lines}")
    if kept[-1].cells[0].casefold() in _TOTALS and kept[0].cells[0].casefold() not in _TOTALS:
        cause = f"{quote_cell(kept[-1].cells[0])} looks like a row of totals"
        raise table.blame_row(kept[-1], cause, "remove it, or move it up if it is data")
    return replace(table, rows=kept)


def _is_cut(table: Table, width: int) -> bool:
    """Tell whether the last row lacks cells, or ends a log with a stub that cannot be read."""
    *above, last = (row.cells for row in table.rows)
    if len(last) != width or not table.is_log:
        return len(last) < width
    cell, column = last[-1], {row[width - 1] for row in above if len(row) >= width}
    if cell in column or is_time(cell):  # a number is one too
        is_turn = bool(above) and all(map(_ends_in_quaternion, above[-_RECENT_ROWS:]))
        return is_turn and _is_short(table, width) and not _ends_in_quaternion(last)
    if any(parse_number(other) is not None for other in column):
        return parse_number(f"{cell}0") is not None
    # A part of a date, or a name such as uav7 without its number.
    wholes = [other for other in column if cell and other.startswith(cell)]
    return any(is_time(whole) or _NUMBERED.fullmatch(whole, len(cell) - 1) for whole in wholes)


def _is_short(table: Table, width: int) -> bool:
    """Tell whether the last row ends with a shorter cell than all rows just above it."""
    cells = (row.cells[width - 1] for row in table.rows[-_RECENT_ROWS:] if len(row.cells) >= width)
    *lengths, last = [len(cell.lstrip("-")) for cell in cells] or [0]
    return 0 < last < min(filter(None, lengths), default=0)


def _ends_in_quaternion(cells: Sequence[str]) -> bool:
    return is_unit_length([parse_number(cell) or 0 for cell in cells[-4:]])
