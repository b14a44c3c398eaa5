"""Reads a scenario's `evidence` table: a row for each agent, and a column for each outcome."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh.formats.evidence.choices import read_probabilities
from tmesh.formats.evidence.layouts import AGENT_KEYS
from tmesh.formats.messages import list_names, quote_cell
from tmesh.formats.tables.ids import check_names, read_name, sort_ids
from tmesh.formats.tables.numbers import parse_share
from tmesh.formats.tables.optional_header import is_counting, parse_grid
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.formats.text import list_notes


class BeliefTable(NamedTuple):
    """Each agent's probability for each outcome, as read from a scenario's evidence file.

    `probabilities` has the shape (agents, outcomes). `notes` tells the user which assumptions were
    made in reading the file.
    """

    probabilities: FloatArray
    notes: Sequence[str]
    #: The agents' ids, if the file has any.
    names: Sequence[str] = ()


def parse_beliefs(path: Path, text: str, agents: int, outcomes: int) -> BeliefTable:
    """Parse a table with a row of probabilities for each agent, and a column for each outcome.

    The outcomes are numbered in the order of their columns. Raises `InvalidInput` if the table does
    not fit the numbers of `agents` and `outcomes`, repeats an id, or has invalid probabilities. The
    error names the line, the cause and the fix.
    """
    table, has_header = _split_table(path, text, agents, outcomes)
    agent = find_agent_column(table, outcomes)
    columns = _choose_outcome_columns(table.drop_columns(filter(None, [agent])), outcomes)
    fix = "give each outcome a probability"
    read_weights = partial(read_probabilities, table, columns=columns, fix=fix)
    beliefs = read_agent_rows(table, agent, agents, read_weights)
    if has_header:
        table.add_note(f"the outcomes count from 0 in the order {list_titles(columns)}")
    return beliefs


def _split_table(path: Path, text: str, agents: int, outcomes: int) -> tuple[Table, bool]:
    """Split the text into cells, and tell whether it has a header."""
    grid = parse_grid(path, text, frozenset(AGENT_KEYS))
    # The header 0,1 of pandas is a distribution too. Only the number of rows tells it from data.
    is_from_pandas = len(grid.rows) == agents + 1 and is_counting(grid.rows[0].cells)
    if grid.header is None and (is_from_pandas or not any(map(_has_numbers, grid.rows))):
        grid = grid.promote_first_row()
    table = grid.to_table(outcomes)
    table.notes.extend(list_notes(text))
    return table, grid.header is not None


def read_agent_rows(
    table: Table, agent: Column | None, agents: int, read_weights: Callable[[Row], list[float]]
) -> BeliefTable:
    """Read one row for each of the `agents`, in the order of their ids, and normalise it."""
    rows_by_id = _sort_rows(table, agent) if agent else {}
    rows = list(rows_by_id.values()) or table.rows
    weights = np.array([read_weights(row) for row in rows])
    if len(rows) != agents:
        cause = f"the file has rows for {len(rows):,} agents, not {agents:,}"
        row = table.rows[min(agents, len(rows) - 1)]
        raise table.blame_row(row, cause, f"write a row for each, or set agents = {len(rows)}")
    return BeliefTable(weights / weights.sum(axis=1, keepdims=True), table.notes, list(rows_by_id))


def _has_numbers(row: Row) -> bool:
    return any(parse_share(cell) is not None for cell in row.cells)


def find_agent_column(table: Table, outcomes: int) -> Column | None:
    """Find the column that holds the agents' ids in a table of probabilities, or return None.

    A column with a known title, such as ``agent``, is preferred. The only other candidate is the
    first column. It qualifies if its cells are distinct, and are neither probabilities nor mere row
    numbers. Ascending integers without a title count as row numbers.
    """
    if len(table.columns) > outcomes and (agent := table.find_column(AGENT_KEYS)):
        return agent
    cells = [row.cells[0] for row in table.rows]
    first = next((column for column in table.columns if column.position == 0), None)
    if first is None and all(map(str.isdecimal, cells)):
        is_id = cells != sort_ids(cells)
    else:
        has_room = first is None or len(table.columns) > outcomes
        is_id = has_room and all(parse_share(cell) is None for cell in cells)
    if not is_id or len(set(cells)) < len(cells):
        return None
    table.add_note("the first column is read as the agents' ids")
    return first or Column.from_title(0, "#1")


def _choose_outcome_columns(table: Table, outcomes: int) -> Sequence[Column]:
    """Choose the columns that hold the probabilities, one for each outcome.

    If the table has too many, drop the columns of text, then those with numbers outside 0 to 1.
    Raises `InvalidInput` unless exactly `outcomes` columns remain.
    """
    columns = table.columns
    if len(columns) > outcomes:
        shares = {column: _list_numbers(table, column) for column in columns}
        columns = [column for column in columns if shares[column]]
        bounded = [c for c in columns if all(0 <= share <= 1 for share in shares[c])]
        # If all probabilities are percentages, none of them is bounded.
        columns = bounded if len(bounded) >= outcomes else columns
    if len(columns) != outcomes:
        cause = f"{outcomes} outcomes do not fit the columns {list_titles(columns)}"
        raise table.blame_header(cause, "keep a column for each outcome, or set outcomes")
    table.note_unused(columns)
    return columns


def _list_numbers(table: Table, column: Column) -> list[float]:
    """Return the numbers in a column, without its other cells."""
    shares = (parse_share(row.cells[column.position]) for row in table.rows)
    return [share for share in shares if share is not None]


def _sort_rows(table: Table, agent: Column) -> dict[str, Row]:
    """Map each agent's id to its row, sorted by id. Raises `InvalidInput` for a repeated id.

    Agents are numbered in this order. The reader of mesh files sorts ids in the same way, so an
    agent gets the same number in the evidence file and in the mesh file.
    """
    rows: dict[str, Row] = {}
    for row in table.rows:
        name = read_name(table, row, agent)
        if rows.setdefault(name, row) is not row:
            cause = f"agent {quote_cell(name)} already has line {rows[name].line}"
            raise table.blame_row(row, cause, "keep one row for each agent")
    names = sort_ids(rows)
    check_names(table, "ids", names)
    if names != [str(number) for number in range(len(names))]:
        table.add_note(f"the agents count from 0 in the order of their ids: {list_names(names)}")
    return {name: rows[name] for name in names}
