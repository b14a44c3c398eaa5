"""Parses CSV and similar files: finds the separator and the header, and splits the cells.

`csv.Sniffer` mistakes decimal commas for separators, and cannot skip a title above the table. This
parser instead tries each separator on the start of the file. It recognises the header by the column
names that the caller expects.
"""

import contextlib
import csv
import functools
import re
import statistics
from collections.abc import Iterable, Iterator, Sequence, Set
from dataclasses import replace
from itertools import islice, pairwise, zip_longest
from operator import itemgetter
from pathlib import Path

from tmesh.formats.messages import blame_emptiness, blame_line, quote_cell
from tmesh.formats.tables.comments import check_comments, split_comments, strip_comments
from tmesh.formats.tables.missing_header import (
    TRAJECTORY_TITLES,
    apply_titles,
    blame_missing_header,
    is_data,
    is_header,
    is_trajectory,
)
from tmesh.formats.tables.numbers import parse_share
from tmesh.formats.tables.odd_rows import fit_rows
from tmesh.formats.tables.records import is_json, split_records
from tmesh.formats.tables.table import Column, Row, Table, measure_width
from tmesh.formats.tables.times import has_times
from tmesh.formats.tables.units import METRES, RADIANS
from tmesh.formats.text import (
    MEASUREMENT_LIMITS,
    SCENARIO_LIMITS,
    Limits,
    clean_cell,
    describe_cut,
    list_notes,
    may_be_torn,
)
from tmesh.support.errors import InvalidInput

MAX_COLUMNS, MAX_CELL_LETTERS = 4096, 4096

#: A longer line exceeds one of those limits. It is split in parts, before it fills the memory.
_LINE = re.compile(rf".{{1,{MAX_COLUMNS * MAX_CELL_LETTERS}}}\n?|\n")

#: The earlier separator wins a tie, as the later ones also occur within cells.
_SEPARATORS = "\t;|, "

_SPACED_NUMBERS = re.compile(r"^[\d.]+ +\d[\d. ]*$", re.MULTILINE)
_NOT_A_NUMBER = re.compile(r"[^\d\s.]")

#: NaN with a sign or a payload, as C's libraries print it, and as YAML and older Windows do.
_NAN = re.compile(r"[-+.]nan|[-+]?(nan\(\w*\)|1[.,]#(qnan|snan|ind)0*)", re.IGNORECASE)

#: The start of a file, in which separator and header are sought.
_SAMPLE_ROWS, _SAMPLE_LETTERS = 100, 1 << 20

#: Titles that pandas and R give to a column of row numbers.
_INDEX_TITLE = re.compile(r"|index|Unnamed: [\d.]+|\.\.\.1")

#: Lines that wrap a table: the code fence of Markdown, or a first line of JSON with metadata.
_WRAPPING = re.compile(r"^```\w*$|\A\{.*\}$", re.MULTILINE)

#: The units that may stand in a row of their own, below the header.
_UNITS = {
    *("s", "ms", "us", "ns", "min", "mm", "cm", "m", "km", "ft", "m/s"),
    *("deg", "°", "rad", "degrees", "radians", "mrad", "cdeg", "%", "dB", "dBm", "V"),
}

INDEX_SKIPPED = "index columns and columns without a name are skipped"


def parse_delimited(
    path: Path, text: str, known_keys: Set[str], titles: Sequence[str] = ()
) -> Table:
    """Parse the text of a CSV or similar file into a table.

    `known_keys` are the normalised column names that the caller can use; they help to find the
    header. Titles above the table, empty rows and row-index columns are left out. `titles`, if
    given, take the place of a header.

    Raises `InvalidInput` for bad quoting, or if the table exceeds a size limit. Also raises it if
    there are no data rows, or if they do not fit the header.
    """
    (bare, comments), notes = strip_comments(text, has_header=True), list_notes(text)
    is_log = may_be_torn(text)
    separator, rows = split_table(
        path, bare, known_keys, MEASUREMENT_LIMITS, notes if is_log else None
    )
    start = 0 if titles or is_json(text) else rows.index(find_header(rows, known_keys))
    header, body = rows[start], rows[start + 1 :]
    if not titles and (comment := _find_commented_header(text, rows, start, known_keys)):
        header, body = comment, [row for row in rows if row.line > comment.line]
        start = len(rows) - len(body)
    elif not titles and separator in " \t" and is_trajectory(rows[:_SAMPLE_ROWS]):
        titles = TRAJECTORY_TITLES
        notes.append(f"the rows are read as a TUM trajectory: {' '.join(titles)}")
    elif not titles and is_data(header, (body or rows)[0]):
        raise blame_missing_header(path, header)
    if titles:
        header, body = apply_titles(path, rows, titles, known_keys)
        if len(body) < len(rows):
            notes.append(f"the data start in line {header.line}; the lines above it are skipped")
    elif start:
        _refuse_earlier_table(path, rows[:start], header, known_keys)
        notes.append(f"line {header.line} is the header; the lines above it are skipped")
    is_open = rows[-1].line > bare.count("\n") and not is_json(text)
    table = build_table(path, header, body, separator, may_be_torn=is_log, is_open=is_open)
    check_comments(table, comments)
    table.notes.extend(notes)
    return table


def parse_titled(path: Path, text: str, title: re.Pattern[str]) -> Table | None:
    """Parse the table whose header is the first row with a `title`, or return None without one.

    That row may be a comment, as NumPy writes it. Raises `InvalidInput` as `parse_delimited` does.
    """
    if is_json(text):
        samples = {",": split_table(path, text, set(), SCENARIO_LIMITS)[1]}
    else:
        unmarked = re.sub(r"(?m)^[ \t]*(#+|//) *", "", _tidy_text(text[:_SAMPLE_LETTERS]))
        samples = {separator: _sample_rows(path, unmarked, separator) for separator in _SEPARATORS}
    headers = [_find_titled(rows, title, separator) for separator, rows in samples.items()]
    if not any(headers):
        return None
    _, separator, header = max(filter(None, headers), key=itemgetter(0))
    position = samples[separator].index(header)
    if not title.fullmatch(header.cells[0]):  # the mark of a comment, and no unit
        header = Row(header.line, (header.cells[0].lstrip("% "), *header.cells[1:]))
    comments = dict[int, str]()
    if is_json(text):
        body = samples[separator][position + 1 :]
    else:
        rest = "".join(text.split("\n", header.line)[header.line :])
        bare, comments = strip_comments("\n" * header.line + rest, has_header=True)
        body = list(split_rows(path, _tidy_text(bare), separator, SCENARIO_LIMITS))
    table = build_table(path, header, body, separator)
    check_comments(table, comments)
    table.notes.extend(list_notes(text))
    return table


def _find_titled(
    rows: Sequence[Row], title: re.Pattern[str], separator: str
) -> tuple[tuple[int, ...], str, Row] | None:
    """Return the score of a `separator`, itself, and the first of its `rows` with a `title`."""
    stronger = _SEPARATORS[: _SEPARATORS.index(separator)]
    for index, row in enumerate(rows):
        places = [place for place, cell in enumerate(row.cells) if title.fullmatch(cell)]
        # A separator must not cut the title out of a longer one, such as "cannot commit".
        is_cut = any(mark in cell for mark in stronger for cell in row.cells) or (
            separator == " " and measure_width(row) > measure_width(rows[-1])
        )
        following = rows[index + 1 : index + 2]
        is_heading = sum(map(bool, row.cells)) == 1 and any(
            measure_width(below) > 1 and any(map(title.fullmatch, below.cells))
            for below in following
        )
        if places and not is_cut and not is_heading:
            cells = (cell for below in rows[index + 1 :] for cell in below.cells[places[0] :][:1])
            numbers = sum(parse_share(cell) is not None for cell in cells)
            return (numbers, separator != " ", len(row.cells)), separator, row
    return None


def _refuse_earlier_table(path: Path, above: Sequence[Row], header: Row, known: Set[str]) -> None:
    """Raise `InvalidInput` if the rows `above` a header are no titles, but a table of its kind."""
    keys = known & {Column.from_title(0, cell).key for cell in header.cells}
    for row, below in pairwise(above):
        if count_known(row.cells, keys) > 1 and len(row.cells) == len(below.cells):
            cause = f"this header follows another table, which starts in line {row.line}"
            raise blame_line(path, header.line, cause, "join them under one header")


def _find_commented_header(
    text: str, rows: Sequence[Row], start: int, known_keys: Set[str]
) -> Row | None:
    """Return a comment that names the columns better than the row `start` does, or None."""
    first = rows[start]
    if is_json(text) or is_header(first, rows[start + 1 : start + _SAMPLE_ROWS]):
        return None
    for comment, is_spaced in split_comments(text, first):
        keys = [Column.from_title(0, cell).key for cell in comment.cells]
        known = count_known(comment.cells, known_keys)
        fits = measure_width(first) <= len(keys) and measure_width(comment) <= len(first.cells)
        if is_spaced and is_trajectory(rows[:_SAMPLE_ROWS]):  # a remark may have eight words too
            fits = fits and len({key[-1:] for key in keys} & {*"wxyz0123"}) > 2
        # Titles that miss the rows must be refused, since they may state another order.
        if (fits or known > 3) and not any(map(parse_share, keys)):
            is_better = known >= count_known(first.cells, known_keys)
            return comment if is_better or is_data(first, first) else None
    return None


def split_table(
    path: Path, text: str, known_keys: Set[str], limits: Limits, cuts: list[str] | None = None
) -> tuple[str, list[Row]]:
    """Detect the column separator of a file's `text`; return it with the non-empty rows.

    `known_keys` are the expected column names, which help to detect the separator. Only with a
    list for the notes on `cuts` is a torn row left out. Raises `InvalidInput` if the text has no
    rows, has bad quoting, or exceeds a size limit.
    """
    if is_json(text):
        separator, rows = ",", list(_clean_rows(path, split_records(path, text, cuts), limits))
    else:
        text, end = _tidy_text(text), text.rfind("\n")
        is_quoting = end > 0 and re.search(r'(^|[\t;|,])"[^"]*$', text[end + 1 :])
        if cuts is not None and is_quoting and text.count('"') % 2:
            text = text[: text.rfind("\n") + 1]
            cuts.append(describe_cut(text.count("\n") + 1))
        samples = {separator: _sample_rows(path, text, separator) for separator in _SEPARATORS}
        separator = max(samples, key=lambda mark: _score_separator(mark, samples[mark], known_keys))
        rows = list(split_rows(path, text, separator, limits))
    if not rows:
        raise blame_emptiness(path, 1, "the file is empty")
    return separator, rows


def _tidy_text(text: str) -> str:
    """Remove the lines that wrap a table, and the tabs that separate no cells."""
    if "```" in text or text.startswith("{"):
        text = _WRAPPING.sub("", text)
    if ",\t" in text:  # after a number and a comma, a tab only aligns
        text = re.sub(r"(?<=\d) *,\t+", ", ", text)
    if "\t" in text and _SPACED_NUMBERS.search(text) and not _NOT_A_NUMBER.search(text):
        text = text.replace("\t", " ")  # some rows of numbers have spaces, and others tabs
    return text


def build_table(
    path: Path,
    header: Row,
    body: Sequence[Row],
    separator: str,
    *,
    may_be_torn: bool = False,
    is_open: bool = False,
) -> Table:
    """Build a `Table` from a header and data rows, leaving out row-index columns.

    Raises `InvalidInput` if the rows do not fit. `fit_rows` describes the flags.
    """
    titles = tuple(header.cells)
    if separator == " " and has_row_names(header, body):
        titles = ("", *titles)
    columns = [
        Column.from_title(position, title)
        for position, title in enumerate(titles)
        if not _INDEX_TITLE.fullmatch(title)
    ]
    table = Table(path, header.line, columns, body, separator, is_log=has_times(columns))
    if len(body) > 1 and _states_units(body[0], body[1]):
        table = _apply_units(table)
    table = fit_rows(table, titles, may_be_torn, is_open)
    first_cells = zip(titles, table.rows[0].cells, strict=False)
    if any(cell and _INDEX_TITLE.fullmatch(title) for title, cell in first_cells):
        table.add_note(INDEX_SKIPPED)
    return table


def _states_units(row: Row, next_row: Row) -> bool:
    """Tell whether a table's `row` gives the units of its columns, rather than data.

    Each cell must be empty, a dash, or a known unit that stands above a number in `next_row`.
    """
    units = [cell.strip("[]()-") for cell in row.cells]
    return len(units) > 1 and all(
        not unit or (unit in _UNITS and parse_share(below) is not None)
        for unit, below in zip_longest(units, next_row.cells, fillvalue="")
    )


def _apply_units(table: Table) -> Table:
    """Remove a table's first row, which holds units, and store each unit with its column."""
    row, *body = table.rows
    units = {position: cell.strip("[]()-") for position, cell in enumerate(row.cells)}
    columns = [
        column._replace(unit=units.get(column.position, "").casefold() or column.unit)
        for column in table.columns
    ]
    for old, new in zip(table.columns, columns, strict=True):
        factors = RADIANS if old.unit in RADIANS else METRES
        if old.unit and old.unit in factors and factors[old.unit] != factors.get(new.unit):
            cause = f"this row states another unit than the title {quote_cell(old.title)}"
            raise table.blame_row(row, cause, "keep one of them")
    table.add_note(f"line {row.line} is read as the units of the columns")
    return replace(table, columns=columns, rows=body)


def has_row_names(header: Row, body: Sequence[Row]) -> bool:
    """Tell whether the data rows start with row numbers 1, 2, 3 … that have no header cell.

    R writes tables in this way.
    """
    return all(
        row.cells[0] == str(number) and measure_width(row) == measure_width(header) + 1
        for number, row in enumerate(body, 1)
    )


def split_rows(
    path: Path, text: str, separator: str, limits: Limits = MEASUREMENT_LIMITS
) -> Iterator[Row]:
    """Split a file's `text` into rows of cells at `separator`, and yield the non-empty rows.

    Each cell is stripped of surrounding spaces, and its Unicode is normalised. Raises
    `InvalidInput` for bad quoting, or if the table exceeds a size limit.
    """
    return _clean_rows(path, _split_lines(path, text, separator), limits)


def _split_lines(path: Path, text: str, separator: str) -> Iterator[tuple[int, list[str]]]:
    lines = (match[0] for match in _LINE.finditer(text))  # `StringIO` takes 4 bytes a letter
    reader = csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=True)
    line = 1
    try:
        for cells in reader:
            yield line, cells
            line = reader.line_num + 1  # a quoted cell may span lines
    except csv.Error as error:
        cause = f"a cell does not end properly ({error})"
        raise blame_line(path, line, cause, "check its quotation marks") from None


def _clean_rows(path: Path, rows: Iterable[tuple[int, list[str]]], limits: Limits) -> Iterator[Row]:
    line, cell_count = 1, 0

    @functools.lru_cache(maxsize=1 << 16)  # ids repeat, and equal cells then share their memory
    def read_cell(cell: str) -> str:
        if len(cell) > MAX_CELL_LETTERS:
            raise refuse_size(f"{MAX_CELL_LETTERS:,} characters in a cell")
        cell = clean_cell(cell)
        return "nan" if _NAN.fullmatch(cell) else cell

    def refuse_size(limit: str) -> InvalidInput:
        return blame_line(path, line, f"the limit is {limit}", "shorten the table")

    for line, raw_cells in rows:
        cell_count += len(raw_cells)
        if len(raw_cells) > MAX_COLUMNS:
            raise refuse_size(f"{MAX_COLUMNS:,} columns")
        if cell_count > limits.cells:
            raise refuse_size(f"{limits.cells:,} cells")
        cells = tuple(map(read_cell, raw_cells))
        if any(cells):
            yield Row(line, cells)


def _sample_rows(path: Path, text: str, separator: str) -> list[Row]:
    """Split the first rows of a file with a candidate separator.

    A parse error only ends the sample, because the candidate may be the wrong separator.
    """
    rows = []
    with contextlib.suppress(InvalidInput):
        for row in islice(split_rows(path, text[:_SAMPLE_LETTERS], separator), _SAMPLE_ROWS):
            rows.append(row)
    return rows


def _score_separator(separator: str, rows: Sequence[Row], known_keys: Set[str]) -> tuple[int, ...]:
    """Score a candidate column separator by the rows that it produced. Higher tuples are better.

    A good separator splits most rows, yields column names in `known_keys`, and gives the rows as
    many cells as the header.
    """
    if not rows:  # the first row is broken, and the usual separator explains that best
        return (False, 0, separator == ",")
    header = find_header(rows, known_keys)
    known = count_known(header.cells, known_keys)
    if not any(header.cells[1:]):  # a single column, which is plausible only with a known name
        return (False, known, len(rows) if known else 0)
    widths = [len(row.cells) for row in rows if len(row.cells) > 1]
    # Spaces split titles and labels too, so they must give known titles and equal rows.
    is_plain = known > 1 and set(widths) == {len(header.cells)} and "," not in "".join(header.cells)
    splits = (separator != " " or is_plain) and 2 * len(widths) >= len(rows)
    return (splits, known, widths.count(len(header.cells)))


def find_header(rows: Sequence[Row], known_keys: Set[str]) -> Row:
    """Return the row that holds the column titles, among a file's first `rows`.

    The header is the candidate row that contains the most of the expected titles, `known_keys`. The
    candidates are, in order of preference for a tie:

    1. the first row with at least the median number of filled cells;
    2. the rows above that row;
    3. the rows that follow an empty line, unless they hold decimal numbers;
    4. the row below the first one, if all its cells are known titles, and not just single letters.

    Other rows are data, even if they contain known titles such as ``x`` and ``y``. In a file with a
    single column, every row is a candidate.
    """
    rows = rows[:_SAMPLE_ROWS]
    # The first cell does not count: it is empty above an index column.
    filled = [sum(map(bool, row.cells[1:])) for row in rows]
    typical = statistics.median_high(filled)
    first_full = next(index for index, count in enumerate(filled) if count >= typical)
    after_gaps = [row for above, row in pairwise(rows) if row.line > above.line + 1]
    after_gaps = [row for row in after_gaps if not is_data(row, row)]
    below = [
        row
        for row in rows[first_full + 1 : first_full + 2]
        if count_known(row.cells, known_keys) == len(row.cells) < len("".join(row.cells))
    ]
    candidates = [rows[first_full], *rows[:first_full], *after_gaps, *below] if typical else rows
    return max(candidates, key=lambda row: count_known(row.cells, known_keys))


def count_known(titles: Iterable[str], known_keys: Set[str]) -> int:
    """Count how many of `known_keys` occur among the column titles."""
    return len(known_keys & {Column.from_title(0, title).key for title in titles})
