"""Parses JSON records and JSON Lines into the rows of a table.

Nested fields get titles such as ``pose.position.x`` and ``q[0]``, as in other exports of robots.
"""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from tmesh.formats.messages import blame_line, list_lines, quote_cell
from tmesh.formats.text import Limits, describe_cut
from tmesh.support.errors import InvalidInput

#: The decoder needs many times as much memory as a table's text does.
_LIMITS = Limits(64 << 20, 2_000_000, 8_000_000)

#: A comment, or the code fence of Markdown.
_REMARK = r"(?:(?://|#).*|```\w*)$"

_START = re.compile(
    rf'(?:\s|{_REMARK})*+(\[(?:\s|{_REMARK})*+([\[{{]|\]\s*\Z)|\{{\s*")', re.MULTILINE
)

#: A K7 trace, for example, has a line of JSON above its CSV table.
_ABOVE_A_TABLE = re.compile(rf"\{{.*\}}[ \t]*\n(?:\s|{_REMARK})*+[^{{]", re.MULTILINE)

_GAP = re.compile(r"[\s,]*")

#: The text that follows a syntax error, if a cut caused it: a part of a string, word or number.
_STUB = re.compile(r'"([^"\\\n]|\\.)*+\\?|[-+.\w\\]*')

#: A line that is followed by a record with a time.
_LINE_OF_A_LOG, _MAX_TORN = re.compile(r'.*\n(?=\{.*"(t|(?i:time|stamp)\w{0,9})":)'), 100

_WRITE_RECORDS = (
    'write a list of records, such as [{"agent": "a", "label": "east"}] for a choice, '
    'or [{"source": "a", "target": "b"}] for links'
)

#: A value with the line on which it starts.
_Located = tuple[int, Any]


def is_json(text: str) -> bool:
    """Detect JSON or JSON Lines by the start of a file's text."""
    start = _START.match(text)
    return bool(start and not _ABOVE_A_TABLE.match(text, start.start(1)))


def split_records(path: Path, text: str, cuts: list[str] | None) -> Iterator[tuple[int, list[str]]]:
    """Yield the line and the cells of each row. Records get a header, and lists get none.

    With a list for the notes on `cuts`, a torn text gives its whole records. Raises `InvalidInput`
    if the text is no JSON, or holds no table.
    """
    if len(text) > _LIMITS.bytes:
        cause = f"the limit for JSON is {_LIMITS.bytes:,} characters"
        raise blame_line(path, 1, cause, "save the table as CSV")
    try:
        bare = re.sub(f"(?m)^[ \t]*{_REMARK}", "", text)
        yield from _tabulate(path, _find_records(path, bare, cuts))
    except json.JSONDecodeError as error:
        cause = f"this is no valid JSON ({error.msg.removesuffix(' at').lower()})"
        raise blame_line(path, error.lineno, cause, f"correct column {error.colno}") from None
    except RecursionError:
        raise blame_line(path, 1, "the JSON is nested too deeply", _WRITE_RECORDS) from None


def _decode_values(
    path: Path, text: str, is_list: bool, torn: list[int] | None
) -> Iterator[_Located]:
    """Decode the items of the list that is the whole `text`, or else its successive values.

    A log in JSON Lines may go on after a torn record, whose line is added to a list `torn`.
    """
    line, counted = 1, 0

    def build_object(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
        fields: dict[str, Any] = {}
        for key, value in pairs:
            if fields.setdefault(key, value) != value:
                raise blame_line(path, line, f"the key {quote_cell(key)} repeats", "remove one")
        return fields

    # Numbers stay text, because a float would lose the last digits of an id or a time.
    decoder = json.JSONDecoder(
        object_pairs_hook=build_object, parse_float=str, parse_int=str, parse_constant=str
    )
    position, end = text.index("[") + 1 if is_list else 0, len(text.rstrip())
    for _ in range(_LIMITS.lines + 1):
        if gap := _GAP.match(text, position):
            position = gap.end()
        if (position == end - 1 and text[position] == "]") if is_list else position >= end:
            return
        line, counted = line + text.count("\n", counted, position), position
        try:
            value, position = decoder.raw_decode(text, position)
        except json.JSONDecodeError:
            rest = _LINE_OF_A_LOG.match(text, position)
            if torn is None or is_list or not rest or len(torn) == _MAX_TORN:
                raise
            torn.append(line)
            position = rest.end()
        else:
            yield line, value
    cause = f"the limit is {_LIMITS.lines:,} records"
    raise blame_line(path, line, cause, "split the file")


def _find_records(path: Path, text: str, cuts: list[str] | None) -> list[_Located]:
    is_list, values = text.lstrip().startswith("["), list[_Located]()
    torn = list[int]()
    try:
        for value in _decode_values(path, text, is_list, None if cuts is None else torn):
            values.append(value)
    except json.JSONDecodeError as error:
        if cuts is None or not _STUB.fullmatch(text[error.pos :].strip()):
            raise
        if not values and not is_list and (start := re.search(r"\[\s*\{", text)):
            above = "\n" * text.count("\n", 0, start.start())
            return _find_records(path, above + text[start.start() :], cuts)
        if not values:
            raise
        cuts.append(describe_cut(text.rstrip().count("\n") + 1))
        is_list = True
    if torn and cuts is not None:
        cuts.append(f"records that are no valid JSON are skipped: {list_lines(torn)}")
    if is_list or len(values) != 1:
        return values
    [(line, document)] = values
    records = _unwrap(document)
    if records is None or len(records) > _LIMITS.lines:
        cause = f"the JSON holds no single list of up to {_LIMITS.lines:,} records"
        raise blame_line(path, line, cause, _WRITE_RECORDS)
    return [(line, record) for record in records]


def _unwrap(document: dict[str, Any]) -> Sequence[Any] | None:
    """Return the records in a lone object, or None if it is unclear which they are.

    The object may wrap a list of records, hold a table by columns as pandas does, or be one record.
    Of a graph with nodes and links, as NetJSON and NetworkX write it, the links are the records.
    """
    graph = {key: field for key, field in document.items() if key in ("links", "edges")}
    if "nodes" in document and any(isinstance(links, list) and links for links in graph.values()):
        document = graph
    fields = list(document.values())
    lists = [field for field in fields if isinstance(field, list) and field]
    if wrapped := [field for field in lists if isinstance(field[0], dict)]:
        return wrapped[0] if len(wrapped) == 1 else None
    if document.get("columns") in lists and document.get("data") in lists:
        return [document["columns"], *document["data"]]
    if not all(isinstance(field, dict | list) for field in fields):
        return [document]
    columns = [
        field if isinstance(field, dict) else {str(n): cell for n, cell in enumerate(field)}
        for field in fields
    ]
    index = columns[0].keys()
    if not all(map(str.isdecimal, index)) or any(column.keys() != index for column in columns):
        return None
    return [dict(zip(document, (column[n] for column in columns), strict=True)) for n in index]


def _tabulate(path: Path, records: Sequence[_Located]) -> Iterator[tuple[int, list[str]]]:
    rows, cell_count = [], 0
    for line, record in records:
        if not isinstance(record, dict | list) or type(record) is not type(records[0][1]):
            raise blame_line(path, line, "this value is no record like the first", _WRITE_RECORDS)
        cells: dict[str, str] = {}
        try:
            _flatten(record, "", cells)
        except InvalidInput as error:
            raise blame_line(path, line, str(error), "correct the record") from None
        rows.append((line, cells))
        cell_count += len(cells)
        if cell_count > _LIMITS.cells:
            cause = f"the limit is {_LIMITS.cells:,} cells"
            raise blame_line(path, line, cause, "split the file")
    titles = list(dict.fromkeys(title for _, cells in rows for title in cells))
    if rows and isinstance(records[0][1], dict):
        yield rows[0][0], titles
    for line, cells in rows:
        yield line, [cells.get(title, "") for title in titles]


def _flatten(value: Any, title: str, cells: dict[str, str]) -> None:
    """Add the numbers and strings within `value` to `cells`, each with its path as the title."""
    if len(title) > 1024 or len(cells) > 4096:
        raise InvalidInput("the limit is 4,096 fields, with titles of 1,024 characters")
    if isinstance(value, dict):
        for key, field in value.items():
            _flatten(field, f"{title}.{key}" if title else key, cells)
    elif isinstance(value, list):
        for index, field in enumerate(value):
            _flatten(field, f"{title}[{index}]", cells)
    else:
        cell = json.dumps(value) if isinstance(value, bool) else value or ""
        if title in cells or re.search("[\0\ud800-\udfff]", title + cell):
            raise InvalidInput("a field repeats, or holds an escape that is no character")
        cells[title] = cell
