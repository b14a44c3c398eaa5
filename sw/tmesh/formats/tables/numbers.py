"""Parses the numbers in a user's table, written with a decimal point or a decimal comma."""

import math
import re
from collections.abc import Sequence
from dataclasses import replace

from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.fusion.rays import LENGTH_SLACK

#: The ways in which spreadsheets, R, pandas and databases write a missing value.
MISSING = frozenset({"", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "NULL", "null"})

#: These may be names, and so are missing only where a number belongs.
NO_NUMBER = MISSING | {"NAN", "None"}

_NANS = {"nan", "NaN", "NAN"}
_NOT_MEASURED = NO_NUMBER | {"inf", "-inf", "Inf", "-Inf", "Infinity", "-Infinity", ".inf", "-.inf"}

#: Stricter than `float`, which also takes ``inf`` and ``1_000``.
_NUMBER = re.compile(r"[-+−]?(\d+([.,]\d*)?|[.,]\d+)([eE][-+−]?\d+)?")

#: A number whose mark could also separate thousands.
_THOUSANDS = re.compile(r"[-+−]?[1-9]\d{0,2}[.,]\d{3}")

#: A number in groups of three digits. It captures the mark between them.
_GROUPED = re.compile(r"[-+−]?[1-9]\d{0,2}([.,'’ \u202f])\d{3}(?:\1\d{3})*(?:(?!\1)[.,]\d+)?")

#: The error of a probability that is rounded to two decimals, or to a whole percent.
_ROUNDING = 0.005 + 1e-12

#: However many labels a row has, its probabilities may miss their sum by at most this share.
_MAX_SLACK = 0.1


def parse_number(cell: str) -> float | None:
    """Return the finite number in a cell, or None."""
    if not _NUMBER.fullmatch(cell):
        return None
    number = float(cell.replace(",", ".").replace("−", "-"))
    return number if math.isfinite(number) else None


def parse_share(cell: str) -> float | None:
    """Return the number or percentage in a cell, or None. As in a spreadsheet, 70% is 0.7."""
    number = parse_number(cell.removesuffix("%").rstrip())
    return number / 100 if number is not None and cell.endswith("%") else number


def check_percentages(table: Table, column: Column) -> None:
    """Raise `InvalidInput` if a column in percent has no number above 1.

    A spreadsheet exports 90% as 0.9 under the same title, so the unit might be applied twice.
    """
    sizes = (parse_number(row.cells[column.position]) or 0 for row in table.rows)
    if column.unit == "%" and 0 < max(sizes) <= 1:
        cause = f"the numbers in column {quote_cell(column.title)} may be fractions or percentages"
        raise table.blame_header(cause, "remove the unit from the title, or end each cell with %")


def is_distribution(weights: Sequence[float], wholes: Sequence[float] = (1, 100)) -> bool:
    """Tell whether no weight is negative, and their sum is one of `wholes` but for rounding."""
    slack = min(_ROUNDING * len(weights), _MAX_SLACK)
    return any(abs(sum(weights) / whole - 1) <= slack for whole in wholes) and min(weights) >= 0


def is_unit_length(numbers: Sequence[float]) -> bool:
    """Tell whether a vector has length 1 but for rounding."""
    return abs(math.hypot(*numbers) - 1) <= LENGTH_SLACK


def read_number(table: Table, row: Row, column: Column) -> float:
    """Read a cell that must be a number. Raises `InvalidInput`."""
    cell = table.require_cell(row, column)
    number = parse_number(cell)
    if number is None:
        cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} is not a finite number"
        fix = "fill it in, or remove the row" if cell in NO_NUMBER else "write it like -1234.5"
        raise table.blame_row(row, cause, fix)
    return number


def read_numbers(table: Table, row: Row, columns: Sequence[Column]) -> list[float] | None:
    """Return the numbers in the given `columns` of a row.

    Returns None if the row's flags call them invalid, if one is NaN, or if all are missing, such as
    ``NA``. In a log, one missing or infinite number suffices. Any other cell that is no number
    raises `InvalidInput`.
    """
    if not columns:
        return None
    cells = [row.cells[column.position] for column in columns]
    if NO_NUMBER.issuperset(cells) or table.is_flagged(row, columns):
        return None
    if not (_NOT_MEASURED if table.is_log else _NANS).isdisjoint(cells):
        table.add_note(f"rows that lack a number in {list_titles(columns)} abstain")
        return None
    return [read_number(table, row, column) for column in columns]


def remove_digit_groups(table: Table, columns: Sequence[Column]) -> Table:
    """Return the table with thousands separators removed from the numbers in `columns`.

    The table stays unchanged unless a cell such as ``1,234.5`` or ``1 234`` shows beyond doubt
    which character separates thousands.
    """
    positions = {column.position for column in columns}
    cells = {row.cells[position] for row in table.rows for position in positions}
    grouped = {cell: match[1] for cell in cells if (match := _GROUPED.fullmatch(cell))}
    marks = {mark for cell, mark in grouped.items() if not _NUMBER.fullmatch(cell)}
    # A cell such as 0,5 shows that the same mark is decimal too, and the file is then refused.
    if len(marks) != 1 or any(mark in cell for mark in marks for cell in cells - grouped.keys()):
        return table
    plain = {cell: cell.replace(mark, "") for cell, mark in grouped.items() if mark in marks}

    def rewrite_row(row: Row) -> Row:
        rewritten = list(row.cells)
        for position in positions:
            rewritten[position] = plain.get(row.cells[position], row.cells[position])
        return Row(row.line, rewritten)

    return replace(table, rows=list(map(rewrite_row, table.rows)))


def check_decimal_marks(table: Table, columns: Sequence[Column]) -> None:
    """Raise `InvalidInput` if the numbers in `columns` have mixed or ambiguous decimal marks.

    The usual mark is a comma in files separated by semicolons, and a point in all others. It is
    always read as decimal. The other mark is ambiguous if every number with it could also be a
    count of thousands, like 1,250. One number such as 0,25 removes the doubt.
    """
    usual_mark = "," if table.separator == ";" else "."
    first_uses: dict[str, tuple[Row, str]] = {}
    proven = False
    for row in table.rows:
        for column in columns:
            cell = row.cells[column.position]
            mark = "," if "," in cell else "."
            if mark in cell and not (proven and mark in first_uses) and _NUMBER.fullmatch(cell):
                first_uses.setdefault(mark, (row, cell))
                proven = proven or mark == usual_mark or not _THOUSANDS.fullmatch(cell)
    if len(first_uses) == 2:
        (earlier_row, earlier_cell), (row, cell) = first_uses.values()
        cause = (
            f"{quote_cell(cell)} has another decimal mark than "
            f"{quote_cell(earlier_cell)} in line {earlier_row.line}"
        )
        raise table.blame_row(row, cause, "use one mark, and none between thousands")
    if first_uses and not proven:
        [(mark, (row, cell))] = first_uses.items()
        fix = f"write {cell.replace(mark, usual_mark)} or {cell.replace(mark, '')}"
        raise table.blame_row(row, f"{quote_cell(cell)} may be a fraction or thousands", fix)
