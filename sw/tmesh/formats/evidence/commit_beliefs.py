"""Reads a scenario's `evidence` table for a transaction, whose titles tell commit from abort."""

import dataclasses
import itertools
import re
from collections.abc import Sequence
from pathlib import Path

from tmesh.formats.evidence.beliefs import (
    BeliefTable,
    choose_outcome_columns,
    find_agent_column,
    list_numbers,
    read_agent_rows,
    split_belief_table,
)
from tmesh.formats.evidence.choices import read_probabilities
from tmesh.formats.evidence.layouts import AGENT_KEYS
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.numbers import parse_share
from tmesh.formats.tables.optional_header import is_counting
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh.support.errors import InvalidInput

_COMMIT_WORD = re.compile(r"p?commit.*|accept.*|approv.*|allow.*|pass(ed)?|go|yes|true")
_ABORT_WORD = re.compile(
    r"p?abort.*|reject.*|cancel.*|objections?|objected|deny|denied|fail(ed)?|rollback|veto|against"
    r"|false"
)
_NEGATION = re.compile(r"no[nt]?|don'?t")

#: A side's word alone has at most one of these endings, so "committee" is none.
_SIDE_WORD = re.compile(
    r"(?:p?commit|accept|approve?|allow|p?abort|reject|cancel)"
    r"(?:s|[lt]?(?:ed|ing)|als?|ances?|(?:l?at)?ions?|ments?)?"
    r"|pass(?:ed)?|go|yes|true|objections?|objected|deny|denied|fail(?:ed)?|rollback|veto|against"
    rf"|false|{_NEGATION.pattern}"
)

#: The quantity's name or range may stand beside a side's word, as in "belief in commit".
_QUANTITY = r"p|prob(?:s|a|abilit\w+)?|percent\w*|votes?|beliefs?|0 (?:to )?1(?:00)?"
_FILLER = re.compile(rf"\b(?:in )?(?:{_QUANTITY})(?: in| of)?\b|(?:in )?%(?: of\b)?")

#: A legend, such as "(0 = no)", names no side.
_LEGEND = re.compile(r"\d\s*[=:]")

_KNOWN_KEYS = "belief", "commit", "abort"

_NAME_THE_COLUMNS = "title one column 'belief', or two 'commit' and 'abort'"
_FILL_THE_PAIR = "give the commit and the abort a probability, or keep one column 'belief'"


def parse_commit_beliefs(path: Path, text: str, agents: int) -> BeliefTable:
    """Parse each agent's probabilities of a commit and of an abort, in that order.

    One of the two columns suffices. Of two, the first is the commit unless the titles are clear.
    Raises `InvalidInput`, with the line, the cause and the fix.
    """
    table, _ = split_belief_table(path, text, agents, 2, _KNOWN_KEYS)
    pair = _find_pair(table)
    agent = find_agent_column(table, 2 if pair else 1)
    free = table.drop_columns(filter(None, [agent]))
    columns = pair or _choose_columns(free)
    if len(columns) == 2:
        columns = _order_pair(table, *columns)

    free.note_unused(columns)
    if columns[0].key not in _KNOWN_KEYS:
        outcome = "an abort" if len(columns) == 1 and _read_side(columns[0]) < 0 else "a commit"
        table.add_note(f"column {list_titles(columns[:1])} is read as the belief in {outcome}")
    return read_agent_rows(table, agent, agents, lambda row: _read_row(table, row, columns))


def _order_pair(table: Table, first: Column, second: Column) -> list[Column]:
    """Return the column of the commit, and then that of the abort.

    One word within a longer title is too little to swap them: "go around" may well be the abort.
    """
    titles = list_titles([first, second])
    sides = _read_side(first), _read_side(second)
    if sides == (-1, -1) and _is_side_word(first):
        raise table.blame_header(f"{titles} both mean an abort", _NAME_THE_COLUMNS)
    if sides[0] < sides[1]:
        if sides == (-1, 1) or _is_side_word(first) or _is_side_word(second):
            return [second, first]
        table.add_note(
            f"the columns {titles} look swapped, but keep their order; "
            "if the first means an abort, title them 'abort' and 'commit'"
        )
    return [first, second]


def _read_side(column: Column) -> int:
    """Return 1 if a title means a commit, −1 if it means an abort, and 0 if it is unknown."""
    # A remark in brackets counts only if the rest tells nothing.
    sides = map(_read_phrase, _split_title(column))
    is_belief = re.fullmatch(r"beliefs?\d*", column.key)
    return next(filter(None, sides), 1 if is_belief else 0)


def _is_side_word(column: Column) -> bool:
    """Tell whether a title names a side and nothing else, as "P(abort)" and "no go" do."""
    words = itertools.chain(*_split_title(column))
    return all(map(_SIDE_WORD.fullmatch, words)) and _read_side(column) != 0


def _split_title(column: Column) -> list[list[str]]:
    """Return the words of a title and of each remark in brackets, without fillers and legends."""
    phrases = re.split(r"[(\[]", column.title)
    return [_split_phrase(phrase) for phrase in phrases if not _LEGEND.search(phrase)]


def _split_phrase(phrase: str) -> list[str]:
    words = re.findall(r"[A-Z]?[a-z']+|[A-Z]+(?![a-z])|[^\W_A-Za-z]+|%", phrase)
    return _FILLER.sub("", " ".join(words).lower()).split()


def _read_phrase(words: list[str]) -> int:
    """Return the side that a part of a title names, or 0 for none or both."""
    if [word for word in words if word.isascii() and not word.isdecimal()] == ["no"]:
        return -1
    if {"yes", "no"} <= set(words):
        return 0
    side = any(map(_COMMIT_WORD.fullmatch, words)) - any(map(_ABORT_WORD.fullmatch, words))
    return -side if any(map(_NEGATION.fullmatch, words)) else side


def _find_pair(table: Table) -> Sequence[Column]:
    """Return the two columns that a choice between two outcomes would read, or none."""
    trial = dataclasses.replace(table, notes=[])
    try:
        agent = find_agent_column(trial, 2)
        pair = choose_outcome_columns(trial.drop_columns(filter(None, [agent])), 2)
    except InvalidInput:
        return ()
    if not _add_up_to_one(table, pair):
        return ()
    has_ids = any(column.key in AGENT_KEYS for column in pair)
    has_better_titles = not any(map(_read_side, pair)) and any(map(_has_known_title, table.columns))
    return () if has_ids or has_better_titles else pair


def _has_known_title(column: Column) -> bool:
    return column.key in _KNOWN_KEYS


def _choose_columns(table: Table) -> Sequence[Column]:
    """Choose the column of one side or those of both, by their titles if there are others."""
    columns = [
        column
        for column in table.columns
        if list_numbers(table, column) and not _numbers_the_rows(table, column)
    ]
    # A titled column without numbers gets an error, so that no other column stands in for it.
    titled = list(filter(_has_known_title, table.columns))
    sided = [column for column in columns if _read_side(column)]
    if len(sided) == 1 and not _is_side_word(sided[0]):  # it may be the second of a pair
        pairs = (pair for pair in itertools.pairwise(columns) if pair[1] == sided[0])
        if pair := next((pair for pair in pairs if _add_up_to_one(table, pair)), None):
            return pair
    columns = sided or titled or columns
    sides = sorted(map(_read_side, columns))
    if len(columns) != 1 and sides not in ([-1, 1], [0, 0]):
        cause = f"it is unclear which of {list_titles(columns or table.columns)} has the beliefs"
        raise table.blame_header(cause, _NAME_THE_COLUMNS)
    return columns


def _add_up_to_one(table: Table, pair: Sequence[Column]) -> bool:
    try:
        for row in table.rows:
            read_probabilities(dataclasses.replace(table, notes=[]), row, pair, _FILL_THE_PAIR)
    except InvalidInput:
        return False
    return True


def _numbers_the_rows(table: Table, column: Column) -> bool:
    return len(table.rows) > 2 and is_counting([row.cells[column.position] for row in table.rows])


def _read_row(table: Table, row: Row, columns: Sequence[Column]) -> list[float]:
    """Return the weights of a commit and of an abort."""
    if len(columns) == 2:
        return read_probabilities(table, row, columns, _FILL_THE_PAIR)
    [column] = columns
    cell = row.cells[column.position]
    is_in_percent = re.search(r"%|percent", f"{column.title.lower()} {column.unit}")
    share = parse_share(f"{cell.removesuffix('%')}%" if is_in_percent else cell)
    if share is None or not 0 <= share <= 1:
        cause = f"{quote_cell(cell)} in column {quote_cell(column.title)} is no probability"
        raise table.blame_row(row, cause, "write a number from 0 to 1, or a percentage with %")
    return [1 - share, share] if _read_side(column) < 0 else [share, 1 - share]
