"""Converts a sheet of an xlsx workbook to CSV text, in which line n is the sheet's row n."""

import csv
import io
import re
import warnings
import zipfile
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

from tmesh.formats.messages import blame_line, list_names, quote_cell
from tmesh.support.errors import InvalidInput

#: The bytes of the unpacked workbook, and the rows and cells of the rectangle that a sheet fills.
_MAX_BYTES, _MAX_ROWS, _MAX_CELLS = 32 << 20, 500_000, 4_000_000

#: Text that a cell's format only displays.
_LITERAL = re.compile(r'"[^"]*"|\\.')

_SAVE_AS_CSV = "save the table as CSV"


def convert_workbook(path: Path, data: bytes) -> tuple[str, list[str]]:
    """Return the first sheet that holds a table as CSV text, and notes for the user.

    Raises `InvalidInput` if the `data` of the file `path` are no workbook, or exceed a limit.
    """
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            size = sum(member.file_size for member in archive.infolist())
        if size > _MAX_BYTES:
            cause = f"the limit is {_MAX_BYTES:,} bytes once decompressed"
            raise blame_line(path, 1, cause, _SAVE_AS_CSV)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # of styles and extensions, which hold no cells
            rows, notes = _read_first_table(path, data)
    except InvalidInput:
        raise
    except Exception:  # openpyxl passes on whatever its ZIP and XML parsers raise
        cause = "this is a damaged workbook, or an archive other than xlsx"
        raise blame_line(path, 1, cause, _SAVE_AS_CSV) from None
    text, width = io.StringIO(), max(map(len, rows), default=0)
    writer = csv.writer(text, lineterminator="\n")
    for row in rows:
        writer.writerow(row and [*row, *[""] * (width - len(row))])
        if text.tell() > _MAX_BYTES:  # many cells may share one long string
            raise blame_line(path, 1, f"the limit is {_MAX_BYTES:,} characters", "split the file")
    return text.getvalue(), notes


def _read_first_table(path: Path, data: bytes) -> tuple[list[list[str]], list[str]]:
    """Read the first visible sheet with two rows of several cells, or else the first with any."""
    sheets = _open(data).worksheets
    rows: list[list[str]] = []
    notes = []
    for sheet in (sheet for sheet in sheets if sheet.sheet_state == "visible"):
        cells = _read_sheet(path, data, sheet)
        is_table = sum(sum(map(bool, row)) > 1 for row in cells) > 1
        if is_table or not any(map(any, rows)):
            rows = cells
            others = list_names([other.title for other in sheets if other is not sheet])
            read = f"only the sheet {quote_cell(sheet.title)} is read, and not {others}"
            notes = [f"{read}; save each other table as a file of its own"]
        if is_table:
            break
    return rows, notes if len(sheets) > 1 else []


def _open(data: bytes, *, computed: bool = False) -> Any:
    import openpyxl

    return openpyxl.load_workbook(io.BytesIO(data), read_only=True, data_only=computed)


def _read_sheet(path: Path, data: bytes, sheet: Any) -> list[list[str]]:
    rows, formulas = [], []
    for line, cells in _list_rows(path, sheet):
        rows.append([_format_cell(cell) for cell in cells])
        formulas += [(line, place) for place, cell in enumerate(cells) if cell.data_type == "f"]
    # Without this second pass, a formula that was never computed would look like an abstention.
    results = dict(_list_rows(path, _open(data, computed=True)[sheet.title])) if formulas else {}
    for line, place in formulas:
        cell = results[line][place]
        if cell.value is None and cell.data_type == "n":
            cause = f"the formula in {cell.coordinate} has no stored result"
            raise blame_line(path, line, cause, "open the file in a spreadsheet, and save it")
        rows[line - 1][place] = _format_cell(cell)
    return rows


def _list_rows(path: Path, sheet: Any) -> Iterator[tuple[int, Any]]:
    sheet.reset_dimensions()  # some programs state a wrong size, which would cut the table
    width = 0
    for line, cells in enumerate(sheet.iter_rows(), 1):
        width = max(width, len(cells))
        if line > _MAX_ROWS or line * width > _MAX_CELLS:
            cause = f"the limit is {_MAX_ROWS:,} rows and {_MAX_CELLS:,} cells"
            raise blame_line(path, line, cause, "delete the rows and columns beyond the table")
        yield line, cells


def _format_cell(cell: Any) -> str:
    """Write a duration or a percentage as it is shown, so that a title's unit cannot scale it."""
    value = cell.value
    if isinstance(value, timedelta):
        minutes, seconds = divmod(value.total_seconds(), 60)
        return f"{minutes // 60:.0f}:{minutes % 60:02.0f}:{seconds:09.6f}"
    if type(value) in (int, float) and "%" in _LITERAL.sub("", cell.number_format):
        return f"{value * 100:.15g}%"
    if isinstance(value, bool):
        return str(value).upper()
    return "" if value is None else str(value).replace("\r", "").replace("\n", " ")
