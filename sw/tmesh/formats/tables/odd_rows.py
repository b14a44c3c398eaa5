"""Deals with the rows that do not fit their table's header, such as one that a power loss cut."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from tmesh.formats.messages import blame_emptiness, list_lines, quote_cell
from tmesh.formats.tables.comments import MARKED_LINE
from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Row, Table, measure_width
from tmesh.formats.text import describe_cut

_TOTALS = {"total", "totals", "grand total", "sum", "average"}

#: The rows that show how long the last number of a log should be.
_RECENT_ROWS = 20


def fit_rows(table: Table, titles: Sequence[str], is_open: bool) -> Table:
    """Return the table with only the rows that fit its `titles`, and with notes on the others.

    A repeated header, a comment and a cut last row are skipped, and so are a few torn rows of a
    log. The last row has no line end if `is_open`. Raises `InvalidInput` for any other misfit, and
    for a spreadsheet's totals.
    """
    if not table.rows:
        raise blame_emptiness(table.path, table.header_line, "no rows follow the header")
    width, rows = measure_width(Row(table.header_line, titles)), [*table.rows]
    if is_open and (len(rows) > 1 or table.is_log) and _is_cut(table, width):
        table.add_note(describe_cut(rows.pop().line))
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
        elif fits or MARKED_LINE.match(row.cells[0]):
            skipped.append(row.line)
        else:
            odd.append(row)
    if odd and not (table.is_log and len(odd) < len(kept) and len(odd) <= max(2, len(kept) / 10)):
        cause = f"this row ends at cell {len(odd[0].cells)}, the header at cell {width}"
        fix = f"fill each column, and quote cells that hold {table.separator!r}"
        raise table.blame_row(odd[0], cause, fix)
    if not kept:
        return fit_rows(replace(table, rows=kept), titles, is_open)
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
    """Tell whether the last row lacks cells, or ends a log with a short number or name."""
    *above, last = (row.cells for row in table.rows[-_RECENT_ROWS:])
    if len(last) != width or not table.is_log:
        return len(last) < width
    cells = [row[width - 1] for row in above if len(row) >= width]
    numbers = [cell.lstrip("-") for cell in cells if parse_number(cell) is not None]
    cell = last[-1].lstrip("-")
    if cell and not numbers and all(row.cells[width - 1 :] != last[-1:] for row in table.rows[:-1]):
        return any(name.startswith(cell) for name in cells)
    if not last[-1] or not numbers or cell.isalpha():
        return not last[-1] and len(numbers) == len(above) > 0
    is_stub = not cell[-1:].isdecimal() and parse_number(f"{cell}0") is not None
    enough = 3 if "." in cell or "." not in numbers[-1] else 2
    return is_stub or (len(numbers) >= enough and len(cell) < min(map(len, numbers)))
