"""Reads a scenario's `evidence` table for a transaction, whose titles tell commit from abort."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from tmesh.formats.evidence.beliefs import BeliefTable, find_agent_column, read_agent_rows
from tmesh.formats.evidence.choices import read_probabilities
from tmesh.formats.messages import blame_line, quote_cell
from tmesh.formats.tables.delimited import parse_titled
from tmesh.formats.tables.numbers import check_percentages, is_distribution, parse_share
from tmesh.formats.tables.table import Column, Row, Table, list_titles

#: The side's word, as a probability or with a unit. Any further word could reverse its meaning.
_TITLE = re.compile(
    r"(?i)(?:% ?)?(?:p[ _]?)?\(?(?:belief|commit|abort)\)?[ _]*(?:(?:in )?(?:%|percent|pct)"
    r"|[(\[](?:(?:in )?(?:%|percent|pct)|prob|probability|fraction|-|1"
    r"|0(?:-|–|\.\.| to )1(?:00)?)?[)\]])?"
)

_PERCENT = re.compile(r"(?i)%|percent|pct|100")

_FILL_THE_PAIR = "give the commit and the abort a probability, or keep one column 'belief'"


def parse_commit_beliefs(path: Path, text: str, agents: int) -> BeliefTable:
    """Parse each agent's probabilities of a commit and of an abort, in that order.

    The header is the first row with the title ``belief``, ``commit`` or ``abort``. Several such
    columns must agree. Raises `InvalidInput`, with the line, the cause and the fix.
    """
    table = parse_titled(path, text, _TITLE)
    if table is None:
        fix = "title the column 'commit' or 'abort', in a header above the rows"
        raise blame_line(path, 1, "no column is titled 'belief', 'commit' or 'abort'", fix)
    columns = [
        column._replace(unit="%" if _PERCENT.search(f"{column.title} {column.unit}") else "")
        for column in table.columns
        if _TITLE.fullmatch(column.title)
    ]
    agent = find_agent_column(table, len(columns))
    table.note_unused([agent, *columns])
    aborts = [column for column in columns if "abort" in column.title.casefold()]
    commits = [column for column in columns if column not in aborts]
    for column in () if commits and aborts else columns:
        check_percentages(table, column)

    def read_row(row: Row) -> list[float]:
        first, *others = _read_weights(table, row, commits, aborts)
        for other in others:
            if not is_distribution([first[0] / sum(first), other[1] / sum(other)], [1]):
                cause = f"the columns {list_titles(columns)} disagree"
                raise table.blame_row(row, cause, "correct them, or keep only one")
        return first

    return read_agent_rows(table, agent, agents, read_row)


def _read_weights(
    table: Table, row: Row, commits: Sequence[Column], aborts: Sequence[Column]
) -> Iterator[list[float]]:
    """Yield the weights of a commit and of an abort, for each pair of columns or each lone one."""
    if commits and aborts:
        pairs = [(each, aborts[0]) for each in commits] + [(commits[0], each) for each in aborts]
        yield from (read_probabilities(table, row, pair, _FILL_THE_PAIR) for pair in pairs)
        return
    for column in commits or aborts:
        cell = row.cells[column.position]
        share = parse_share(cell.removesuffix(column.unit) + column.unit)
        if share is None or not 0 <= share <= 1:
            cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} is no probability"
            raise table.blame_row(row, cause, "write a number from 0 to 1, or a percentage with %")
        yield [share, 1 - share] if commits else [1 - share, share]
