"""Parses files of any kind but trails, and selects the rows and columns of their questions."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import tmesh
from tmesh.formats.evidence.g2o import is_g2o, is_pyfg, parse_g2o
from tmesh.formats.evidence.layouts import KNOWN_KEYS, Notation, TableLayout, choose_layout
from tmesh.formats.evidence.measurements import is_placeholder
from tmesh.formats.evidence.readers import READERS
from tmesh.formats.evidence.sighting_columns import (
    find_ends,
)
from tmesh.formats.instants import MAX_SAMPLES, sample_instants
from tmesh.formats.messages import blame_file, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.sources import name_robots, open_tables
from tmesh.formats.tables.delimited import parse_delimited
from tmesh.formats.tables.ids import (
    normalise_id,
    note_hidden_agents,
)
from tmesh.formats.tables.numbers import NO_NUMBER
from tmesh.formats.tables.table import Column, Row, Table
from tmesh.support.errors import InvalidInput


def is_one_file(paths: Sequence[Path]) -> bool:
    """Tell whether the rows of a table, rather than the files, are the agents."""
    return len(paths) == 1 and not paths[0].is_dir()


class ParsedFile(NamedTuple):
    """A parsed file without the columns that select and group its rows, or are ignored."""

    table: Table
    filters: Mapping[Column, str]
    grouping: Sequence[Column]
    one_sided: bool
    sensor: "tmesh.Sensor | None"

    def split_rows(self) -> dict[tuple[str, ...], Table]:
        """Select the rows, and return those of each question by their shared cells."""
        table = self.table
        for column, cell in self.filters.items():
            table = table.keep_rows(column, cell)
        if self.grouping and len(table.rows) > MAX_SAMPLES:
            cause = f"the limit is {MAX_SAMPLES:,} rows for --by"
            raise blame_file(table.path, f"{cause}; split the file, or pick rows with --where")
        return table.group_rows(self.grouping)

    def name_group(self, cells: Sequence[str]) -> dict[str, str]:
        """Return a question's shared cells by their titles."""
        return {column.title: cell for column, cell in zip(self.grouping, cells, strict=True)}


def open_files(paths: Sequence[Path], options: ReadOptions) -> Iterator[ParsedFile]:
    """Parse files and folders, and keep the rows of a log's instants. Raises `InvalidInput`."""
    if options.kind == "trail":
        raise blame_file(paths[0], "trails are no table of questions; use read_trails")
    graphs: dict[Path, tmesh.Sensor | None] = {}

    def parse(path: Path, text: str) -> Table:
        if is_pyfg(text):
            raise blame_file(path, "a PyFG file holds odometry and ranges; give --kind trail")
        if not is_g2o(path, text):
            return parse_delimited(path, text, KNOWN_KEYS, options.titles)
        if options.every is not None:
            raise blame_file(path, "a pose graph has no times; leave out --every")
        if options.kind == "map":
            table, graphs[path] = READERS.require("map").parse_graph(path, text, options)
            return table
        graphs[path] = options.sensor
        return parse_g2o(path, text)

    for table, filters in open_tables(paths, options, parse, options.every is not None):
        grouping = [table.require_column(name) for name in options.by]
        free = table.drop_columns([*filters, *grouping])
        is_plotjuggler = any(column.title == "__time" for column in table.columns)
        if is_plotjuggler or options.every is not None:
            layout = _guess_layout(free, options)
        if is_plotjuggler:
            table = _drop_other_topics(table, layout)
        if options.every is not None:
            if not any(find_ends(free)):
                note_hidden_agents(table, free.drop_columns(layout.values).columns)
            sampling = filters, grouping, is_one_file(paths), partial(_has_value, free, layout)
            table, instants = sample_instants(table, options.every, *sampling)
            grouping.append(instants)
        yield ParsedFile(
            table.drop_columns([*filters, *grouping]),
            filters,
            grouping,
            options.one_sided or table.path in graphs,
            graphs.get(table.path, options.sensor),
        )


def _guess_layout(table: Table, options: ReadOptions) -> TableLayout:
    """Return a table's layout. If it holds a map, or is refused later, a part of it suffices."""
    if options.kind != "map":
        with contextlib.suppress(InvalidInput):
            return find_layout(table, options)
    return TableLayout(
        "map", Notation.VECTOR, [c for c in table.columns if c.key in ("x", "range")]
    )


def _has_value(table: Table, layout: TableLayout, row: Row) -> bool:
    """Tell whether a row of a log has evidence."""
    return (
        NO_NUMBER.isdisjoint([row.cells[column.position] for column in layout.values])
        and not table.is_flagged(row, layout.values)
        and not is_placeholder(table, row, layout)
    )


def _drop_other_topics(table: Table, layout: TableLayout) -> Table:
    """Leave out the rows in which PlotJuggler has only other topics; they are no abstentions."""
    rows = [row for row in table.rows if any(row.cells[c.position] for c in layout.columns)]
    if layout.kind == "map" or not 0 < len(rows) < len(table.rows):
        return table
    table.add_note("rows that hold only other topics are skipped")
    return replace(table, rows=rows)


def match_all(table: Table, patterns: Sequence[str]) -> list[Column]:
    matches = (column for pattern in patterns for column in table.match_columns(pattern))
    return list(dict.fromkeys(matches))


def find_layout(table: Table, options: ReadOptions) -> TableLayout:
    """Return the layout of a table that holds no map. Raises `InvalidInput`."""
    return choose_layout(table, options.kind, match_all(table, options.columns))


def name_observers(files: Sequence[ParsedFile]) -> Iterator[ParsedFile]:
    """Give each of several tables that names no observer a column with the name of its file."""
    ends = {file.table.path: find_ends(file.table) for file in files}
    cells = {
        row.cells[end.position] for t, *_ in files for end in ends[t.path] if end for row in t.rows
    }
    nameless = [path for path, (observer, _) in ends.items() if not observer and len(files) > 1]
    names = name_robots(nameless, {*map(normalise_id, cells)})
    for file in files:
        if name := names.get(file.table.path):
            table, at = file.table, max(len(row.cells) for row in file.table.rows)
            table.add_note(f"no column names the observer, so it is {quote_cell(name)}")
            rows = [Row(line, (*old, *[""] * (at - len(old)), name)) for line, old in table.rows]
            columns = [*table.columns, Column.from_title(at, "observer")]
            file = file._replace(table=replace(table, columns=columns, rows=rows))
        yield file
