"""Finds a table's ranges and their ends, under the titles that radios' drivers write."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from tmesh.formats.evidence.sighting_columns import find_ends
from tmesh.formats.instants import MAX_ENTRIES
from tmesh.formats.tables.ids import normalise_id
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.tables.units import split_length_unit
from tmesh_robots.poses.logs.roster import PEER_KEYS, RADIO_KEYS, RANGE_KEYS

#: Titles that name their peer, such as ``range_r2``, ``dis_arr[3]``, ``d0`` and ``A1_dist``.
_PEER_TITLE = re.compile(
    r"(?i)(?:.*[./])?(?:uwb[ _])?(?:"
    r"(?:ranges?|distances?|dist|dis_arr|dis|d(?=_?a?\d))(?:[ _]to)?(?:[ _.\[]|(?=a?\d))([\w-]+)\]?"
    r"|(\w*\d)[ _./](?:range|distance|dist))"
)

#: A title with one of these words describes a range or a wheel, and names no peer.
_NO_PEER = re.compile(
    r"(?i)(?<![a-z])(min|max|std|stddev|sigma|var|variance|cov|err|error|bias|rate|raw|gt|true"
    r"|truth|filtered|total|travell?ed|valid|status|quality|rssi|left|right|zrange)(?![a-z])"
)

#: Small numbers may be ids by chance, unless their title has one of these words.
_ID_TITLE = re.compile(r"(?i)id\b|id[_\d]|mac|addr|node|robot|uav|drone|radio")

_ADDRESS = re.compile(r"(?i)(?<![a-z])(ids?|addr|address|mac)(?![a-z])")

_SAMPLE_ROWS = 200

_NUMBERED = re.compile(r"(.*?)(\d+)(\D*)")

_ARRAY = re.compile(r"[(\[](.*)[)\]]")


class RangeColumn(NamedTuple):
    """A column of ranges, with the column that names their peers, or with their one peer."""

    column: Column
    peer: Column | str


def find_range_columns(table: Table, has_pose: bool) -> tuple[Column | None, list[RangeColumn]]:
    """Return the column of the measuring end, and the columns of ranges whose peers are named."""
    own, target = find_ends(table)
    ranges = [*_pair_columns(table, target, has_pose)]
    if not (ranges or target or table.find_column(["anglemin"])):  # that marks a laser scan
        ranges = [*_list_titled_columns(table)]
        if has_pose and len(ranges) == 1:  # such as the distance_2d that a robot drove
            ranges = []
    if ranges and (not own or own.key in ("id", "name")):
        own = table.find_column(RADIO_KEYS) or own
    return own, ranges[:1] if target else ranges


def list_id_columns(table: Table, is_known: Callable[[str], bool]) -> Iterator[Column]:
    """Yield the columns in which most cells are known ids."""
    rows = table.rows[:: 1 + len(table.rows) // _SAMPLE_ROWS]
    for column in table.columns:
        ids = [normalise_id(row.cells[column.position]) for row in rows]
        ids = [name for name in ids if not name.isdecimal() or _ID_TITLE.search(column.title)]
        if 2 * sum(map(is_known, ids)) > len(rows):
            yield column


def prefer_ids(
    unused: Table, ranges: Sequence[RangeColumn], is_known: Callable[[str], bool]
) -> Sequence[RangeColumn]:
    """Let `unused` columns such as ``addr0,addr1`` name the peers, in place of an index."""
    families = defaultdict[str, dict[str, Column]](dict)
    for column in unused.columns:
        if (match := _NUMBERED.fullmatch(column.title)) and not _NO_PEER.search(column.title):
            families[match[1] + match[3]][match[2]] = column
    # A title that has a robot's or an anchor's name is no index.
    peers = [
        p if isinstance(p, str) and (p.isdigit() or not is_known(p)) else "" for _, p in ranges
    ]
    matches = map(_NUMBERED.fullmatch, peers)
    numbers = [match[2] if match else "" for match in matches]
    for family, columns in families.items():
        if len(numbers) > 1 and columns.keys() >= {*numbers}:
            ends = [columns[number] for number in numbers]
            if _hold_ids(unused, ends, is_known, bool(_ADDRESS.search(family))):
                return [RangeColumn(own.column, ids) for own, ids in zip(ranges, ends, strict=True)]
    return ranges


def _hold_ids(
    table: Table, columns: Sequence[Column], is_known: Callable[[str], bool], has_title: bool
) -> bool:
    """Tell whether `columns` differ within a row, and hold known ids or change under a title."""
    sample = table.rows[:: 1 + len(table.rows) // _SAMPLE_ROWS]
    rows = [tuple(normalise_id(row.cells[c.position]) for c in columns) for row in sample]
    # Drivers fill an empty slot with nothing, 0 or −1.
    filled = [[name for name in row if name not in ("", "0", "-1")] for row in rows]
    cells = [name for row in filled for name in row]
    if 10 * sum(len({*row}) < len(row) for row in filled) > len(rows) or len({*cells}) < 2:
        return False
    known = sum(map(is_known, cells)) / len(cells)
    return known == 1 or (has_title and (known > 0.5 or len({*rows}) > 1))


def spread_arrays(table: Table) -> Table:
    """Give each element a column, where cells in a table of ranges are lists like ``[4.1, 0]``."""
    has_ranges = any(_name_field(column) in RANGE_KEYS for column in table.columns)
    for column in table.columns:
        is_list = any(row.cells[column.position][:1] in ("(", "[") for row in table.rows[:10])
        is_wanted = has_ranges and is_list and "cov" not in column.key
        if not (is_wanted or _name_field(column) in (*RANGE_KEYS, *PEER_KEYS, "ids")):
            continue
        matches = [_ARRAY.fullmatch(row.cells[column.position]) for row in table.rows]
        if 2 * sum(map(bool, matches)) > len(matches):
            arrays = [re.findall(r"[^\s,;'\"]+", match[1]) if match else [] for match in matches]
            start, size = max(len(row.cells) for row in table.rows), max(map(len, arrays))
            if size * len(arrays) > MAX_ENTRIES:
                cause = f"the lists in {list_titles([column])} need over {MAX_ENTRIES:,} cells"
                raise table.blame_header(cause, "split the log")
            rows = [
                Row(line, [*cells, *[""] * (start - len(cells)), *own, *[""] * (size - len(own))])
                for (line, cells), own in zip(table.rows, arrays, strict=True)
            ]
            name, unit = split_length_unit(column.title)
            titles = (f"{name}[{k}]{'_' * bool(unit)}{unit}" for k in range(size))
            added = [Column.from_title(*pair) for pair in enumerate(titles, start)]
            table = replace(table, columns=[*table.columns, *added], rows=rows)
            table = table.drop_columns([column])
    return table


def _pair_columns(table: Table, target: Column | None, has_pose: bool) -> Iterator[RangeColumn]:
    """Pair each range with the `target`, or else with a peer's id in the same part of a message."""
    parts = defaultdict[str, dict[str, Column]](dict)
    for column in table.columns:
        title, unit = split_length_unit(column.title)
        part, _, name = title.replace("/", ".").replace("header.", "").rpartition(".")
        if not column.unit.isdecimal():  # that is an array's index
            parts[part][Column.from_title(0, name).key] = column._replace(unit=unit or column.unit)
    for part, fields in parts.items():
        # An element of an array, such as nodes0, has its peer's id. A pose's frame is no peer.
        is_element = part.rstrip("]")[-1:].isdigit()
        keys = [*PEER_KEYS, *["id"] * is_element, *["frameid"] * (not has_pose)]
        peer = target or next((fields[key] for key in keys if key in fields), None)
        if peer and (ranges := [fields[key] for key in RANGE_KEYS if key in fields]):
            yield RangeColumn(ranges[0]._replace(key="range"), peer)


def _list_titled_columns(table: Table) -> Iterator[RangeColumn]:
    """Yield the ranges whose titles have a peer. A column such as ``id2`` replaces that peer."""
    by_name = {_name_field(column): column for column in table.columns}
    for column in table.columns:
        title, unit = split_length_unit(column.title)
        match = _PEER_TITLE.fullmatch(title)
        if match and not _NO_PEER.search(peer := match[1] or match[2]):
            index = peer.casefold().replace("_", "")
            names = (n for key in (*PEER_KEYS, "id", "ids") for n in (key + index, index + key))
            ids = next((by_name[name] for name in names if name in by_name), peer)
            yield RangeColumn(column._replace(key="range", unit=unit), ids)


def _name_field(column: Column) -> str:
    """Return the letters and digits of a title's last part, without its unit."""
    title = split_length_unit(column.title)[0].casefold()
    return re.sub(r".*[./](?!\d+$)|[\W_]", "", title)
