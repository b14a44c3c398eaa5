"""Reads the links of a mesh from an edge list, a contact list or a radio survey."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import compress
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.surveys.delivery import (
    Delivery,
    find_delivery_columns,
    find_survey_channel,
    measure_delivery,
)
from tmesh.formats.surveys.edge_columns import EDGE_KEYS, EdgeColumns, choose_edge_columns
from tmesh.formats.surveys.edge_formats import simplify_format
from tmesh.formats.tables.flags import find_flags
from tmesh.formats.tables.ids import check_names, read_ids, sort_ids
from tmesh.formats.tables.optional_header import Grid, parse_grid
from tmesh.formats.tables.table import Table
from tmesh.formats.tables.times import read_times
from tmesh.formats.text import SCENARIO_LIMITS, list_notes, read_text


class EdgeOptions(NamedTuple):
    """Settings of a scenario that control how its edge list is read."""

    #: The number of agents that the file must name, if it is known.
    agents: int | None = None
    #: The length of the run. A trace that starts long after it follows another clock.
    seconds: float = math.inf
    #: Titles for all columns, in place of the file's header.
    header: tuple[str, ...] = ()
    #: Only rows with these cells are read, as pairs of column and cell.
    where: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class EdgeList:
    """The links of a mesh, as read from a file. Links are undirected, and may occur repeatedly."""

    #: The agents' ids. An agent's number is its place here.
    names: Sequence[str]
    #: The ends of each link, (m, 2).
    pairs: IntArray
    #: For a trace, the second of the run from which each link holds, (m,).
    times: FloatArray | None
    #: If measured, the mean share of delivered frames by (sender, receiver). It includes one-way
    #: pairs, which are not links. A missing pair delivers nothing.
    delivery: Mapping[tuple[int, int], float] | None
    #: The reader's assumptions and omissions. Show them to the user.
    notes: Sequence[str]

    def to_array(self) -> IntArray | FloatArray:
        """Return the m links as an array for `Mesh`, with the two agents of a link in each row.

        The shape is (m, 2). If the links have times, it is (m, 3), with the time in the first
        column.
        """
        if self.times is None:
            return self.pairs.copy()
        return np.column_stack([self.times, self.pairs])


def read_edges(path: Path | str, options: EdgeOptions | None = None) -> EdgeList:
    """Read a table of links.

    Raises
    ------
    InvalidInput
        For a bad or ambiguous file, with the line, the cause and the fix.
    """
    return parse_edges(Path(path), read_text(path, SCENARIO_LIMITS), options or EdgeOptions())


def parse_edges(path: Path, text: str, options: EdgeOptions) -> EdgeList:
    """Parse `text`, the content of the file `path`, into the links of a mesh.

    Raises `InvalidInput` if the table of links is malformed or ambiguous.
    """
    plain = simplify_format(path, text)
    titles = options.header or plain.titles
    table = _build_table(parse_grid(path, plain.text, EDGE_KEYS), titles, options.agents)
    table.notes.extend(list_notes(text))
    filters = {table.require_column(name): cell for name, cell in options.where}
    for column, cell in filters.items():
        table = table.keep_rows(column, cell)
    columns = choose_edge_columns(table, options.agents, is_named=bool(titles))
    if channel := find_survey_channel(table):
        columns = columns._replace(time=None)
    qualities = find_delivery_columns(table)
    table = replace(table, flags=find_flags(table.drop_columns(filters)))
    table.note_unused([*columns, *filters, *qualities, channel])
    if valid := [row for row in table.rows if not table.is_flagged(row, columns.ends)]:
        table = replace(table, rows=valid)
    else:
        raise table.blame_header("each link is flagged as invalid", "add valid links")

    names, pairs = _number_agents(table, columns, options.agents)
    table, pairs = _drop_loops(table, pairs)
    times = read_times(table, columns.time, options.seconds) if columns.time else None
    if not qualities:
        return EdgeList(names, pairs, times, None, table.notes)
    delivery = measure_delivery(table, [(source, target) for source, target in pairs.tolist()])
    links = _find_two_way_links(table, delivery)
    if times is None:
        pairs = np.array(sorted(links), dtype=np.int64)
    else:
        kept = [(min(pair), max(pair)) in links for pair in pairs.tolist()]
        pairs, times = pairs[kept], times[kept]
    return EdgeList(names, pairs, times, delivery, table.notes)


def _build_table(grid: Grid, titles: Sequence[str], agents: int | None) -> Table:
    """Build the `Table` of an edge list, deciding whether a first row ``0,1`` is a header.

    pandas writes that header for unnamed columns, but the row could also link agents 0 and 1. It
    is read as a header only if the swarm's size, `agents`, is given and both of these hold:

    - The other rows have exactly `agents` distinct ids.
    - Those ids are all non-numeric, or are the numbers 1 to `agents`.
    """
    if grid.header or grid.separator != "," or tuple(grid.rows[0].cells) != ("0", "1"):
        return grid.to_table(2, titles)
    other_ids = {cell for row in grid.rows[1:] for cell in row.cells}
    are_names = not any(map(str.isdecimal, other_ids))
    if len(other_ids) == agents and (are_names or other_ids == {*map(str, range(1, agents + 1))}):
        table = grid.promote_first_row().to_table(2, titles)
        table.add_note("the first row 0,1 is read as the header of pandas")
        return table
    table = grid.to_table(2, titles)
    # A list that continues with 1,2 has begun with a link.
    if len(other_ids) == agents and tuple(grid.rows[1].cells) != ("1", "2"):
        table.add_note(
            "the first row 0,1 is read as a link; if it is a header of pandas, remove it"
        )
    return table


def _number_agents(
    table: Table, columns: EdgeColumns, agents: int | None
) -> tuple[list[str], IntArray]:
    """Number the agents of an edge list from 0, in the sorted order of their ids.

    Return the sorted ids, and an array (rows, 2) with the numbers of each row's source and target.
    """
    ends = columns.ends
    cells = [row.cells[end.position] for row in table.rows for end in ends]
    ids = read_ids(set(cells))
    if None in ids.values():
        row, end = divmod(next(index for index, cell in enumerate(cells) if not ids[cell]), 2)
        cell, title = quote_cell(cells[2 * row + end]), quote_cell(ends[end].title)
        fix = "write a name or a whole number, or remove the row"
        raise table.blame_row(table.rows[row], f"{cell} in column {title} names no agent", fix)
    names = sort_ids(filter(None, ids.values()))
    check_names(table, "ids", names)
    places: dict[str | None, int] = {name: number for number, name in enumerate(names)}
    numbers = {cell: places[name] for cell, name in ids.items()}
    pairs = np.fromiter(map(numbers.__getitem__, cells), np.int64, len(cells)).reshape(-1, 2)
    if agents is not None and len(names) != agents:
        _refuse_count(table, names, pairs, agents)
    if names != [str(number) for number in range(len(names))]:
        table.add_note(f"the agents count from 0 in the order of their ids: {list_names(names)}")
    return names, pairs


def _refuse_count(table: Table, names: Sequence[str], pairs: IntArray, agents: int) -> None:
    cause = f"the file names {len(names):,} agents, not {agents:,}"
    if len(names) < agents:
        raise table.blame_header(cause, f"link every agent, or set agents = {len(names)}")
    row = table.rows[int(np.argmax(pairs.max(axis=1) >= agents))]
    cause += f", so it has no place for {list_names(names[agents:])}"
    cause += f" after {list_names(names[:agents])}"
    raise table.blame_row(row, cause, f"correct the ids, or set agents = {len(names)}")


def _drop_loops(table: Table, pairs: IntArray) -> tuple[Table, IntArray]:
    """Leave out the rows that link an agent to itself, such as the diagonal of a matrix."""
    is_link = pairs[:, 0] != pairs[:, 1]
    if is_link.all():
        return table, pairs
    first_loop = table.rows[int(np.argmin(is_link))]
    if not is_link.any():
        raise table.blame_row(first_loop, "each row links an agent to itself", "add other links")
    table.add_note(f"rows that link an agent to itself are skipped, as line {first_loop.line}")
    return replace(table, rows=list(compress(table.rows, is_link))), pairs[is_link]


def _find_two_way_links(table: Table, delivery: Delivery) -> set[tuple[int, int]]:
    """Return the pairs of agents (a, b), a < b, that received each other's radio frames.

    `delivery` has the measured share of delivered frames by (sender, receiver). Raises
    `InvalidInput` if no pair has a share above 0 in both directions.
    """
    pairs = {(min(link), max(link)) for link in delivery}
    links = {(a, b) for a, b in pairs if delivery.get((a, b)) and delivery.get((b, a))}
    if not links:
        raise table.blame_header("no link delivers in both directions", "add the missing rows")
    if dropped := len(pairs) - len(links):
        table.add_note(f"pairs without delivery in both directions are no links: {dropped:,}")
    return links
