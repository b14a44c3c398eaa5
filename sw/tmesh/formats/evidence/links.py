"""Reads evidence for a common frame from a table of rotations measured between neighbours."""

import math
import re
from collections import Counter, defaultdict
from collections.abc import Collection
from itertools import compress
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.layouts import TableLayout
from tmesh.formats.evidence.link_columns import advise_further_ids, find_weight_column, read_weights
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.messages import blame_file, list_lines, quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.ids import SPLIT_THE_ROWS, read_name, sort_ids
from tmesh.formats.tables.numbers import NO_NUMBER
from tmesh.formats.tables.table import Row, Table, list_titles
from tmesh.fusion import Frames
from tmesh.fusion.frame_mesh import convert_tolerance
from tmesh.fusion.frames import MAX_ROTATIONS, check_size
from tmesh.fusion.kind import Link
from tmesh.fusion.rays import encode_tolerance
from tmesh.fusion.repeats import cluster_rows, orient_rows
from tmesh.support.errors import InvalidInput

_POSE_NUMBER = re.compile(r"[-+]?\d{1,40}")


class OdometryEdge(NamedTuple):
    """A row between two poses whose ids differ by 1."""

    link: Link
    rotation: Rotation  #: from the higher agent's frame into the lower one's
    weight: float  #: 1 without `ReadOptions.weighted`
    line: int


class _LinkRow(NamedTuple):
    source: int
    target: int
    rotation: Rotation
    row: Row


def read_links(
    table: Table,
    layout: TableLayout,
    tolerance_degrees: float,
    one_sided: bool,
    trust_odometry: bool = False,
) -> dict[str, Frames]:
    """Read from a table the rotations that each agent measured to its neighbours.

    Returns each agent's evidence, a `Frames`, by the agent's id in the table. `Frames` identifies
    neighbours by number, so the agents are numbered from 0 in the sorted order of their ids.

    Raises `InvalidInput` for a malformed row, a link from an agent to itself, or too many links.
    Unless `one_sided` is set, it raises if no link is measured from both ends.
    With `trust_odometry`, rows between consecutive poses skip the vote; the caller must check them.
    """
    if len(table.rows) > MAX_ROTATIONS:
        columns = [column.position for column in layout.columns[:3]]
        cells = ([row.cells[position] for position in columns] for row in table.rows)
        check_links(table.path, {(i, j) for i, j, number in cells if number not in NO_NUMBER})
    names, rows = _read_rows(table, layout)
    stated = {(row.source, row.target) for row in rows}
    if not one_sided and not any((target, source) in stated for source, target in stated):
        cause = "no link is stated by both of its ends"
        raise table.blame_row(table.rows[0], cause, "give --one-sided to trust a single end")
    odometry, voters = _split_odometry(names, rows) if trust_odometry else ([], rows)
    winners = odometry + _select_winners(voters, tolerance_degrees, one_sided)
    _report_losers(table, layout, rows, winners)
    repeats = defaultdict(list)
    for source, target, rotation, _ in winners:
        repeats[source, target].append((1.0, rotation))
    if len(repeats) < len(winners):
        table.add_note("repeated measurements of a link are averaged")
    links: dict[str, dict[int, Rotation]] = {name: {} for name in names}
    for source, target in sorted(repeats):
        links[names[source]][target] = _average_rotations(repeats[source, target])
    return {name: Frames(own, tolerance_degrees, one_sided) for name, own in links.items()}


def weigh_links(
    table: Table, layout: TableLayout, options: ReadOptions
) -> dict[Link, tuple[float, Rotation]]:
    """Return the total weight and the weighted mean of each link's winning rows."""
    _, rows = _read_rows(table, layout)
    winners = _select_winners(rows, options.tolerance_degrees, options.one_sided)
    weights = read_weights(table, layout, [winner.row for winner in winners])
    repeats = defaultdict(list)
    for (i, j, rotation, _), weight in zip(winners, weights, strict=True):
        repeats[min(i, j), max(i, j)].append((weight, rotation if i < j else rotation.inv()))
    return {
        link: (math.fsum(weight for weight, _ in own), _average_rotations(own))
        for link, own in repeats.items()
    }


def read_odometry(table: Table, layout: TableLayout, weighted: bool) -> list[OdometryEdge]:
    """Return all rows between consecutive poses, even if they contradict each other."""
    rows, _ = _split_odometry(*_read_rows(table, layout))
    weights = (
        read_weights(table, layout, [row.row for row in rows]) if weighted else [1.0] * len(rows)
    )
    return [
        OdometryEdge(
            (min(i, j), max(i, j)), rotation if i < j else rotation.inv(), weight, row.line
        )
        for (i, j, rotation, row), weight in zip(rows, weights, strict=True)
    ]


def check_links(path: Path, links: Collection[tuple[str, str]]) -> None:
    """Refuse too many `links` by their ends alone, since reading their rotations takes long."""
    try:
        check_size(len(links), len({end for link in links for end in link}))
    except InvalidInput as error:
        raise blame_file(path, str(error)) from None


def describe_outvoted(lines: Collection[int]) -> str:
    """Return the note on the `lines` that lost the vote of their pair."""
    listed = list_lines(sorted(lines))
    return f"edges that contradict others between the same vertices are pruned: {listed}"


def _read_rows(table: Table, layout: TableLayout) -> tuple[list[str], list[_LinkRow]]:
    """Return the sorted ids of all agents, and the rows that have a rotation."""
    names = set[str]()
    rows = []
    assert layout.agent is not None and layout.neighbour is not None
    for row in table.rows:
        source = read_name(table, row, layout.agent)
        target = read_name(table, row, layout.neighbour)
        if source == target:
            fix = "remove the row"
            if unused := _list_unused(table, layout):
                fix += f", or add to each end's id its part of {unused}"
            cause = f"agent {quote_cell(source)} is linked to itself"
            raise table.blame_row(row, cause, advise_further_ids(table, layout) or fix)
        names.update((source, target))
        rotation = read_rotation(table, row, layout)
        if rotation is None:
            table.add_note("links without a rotation are skipped")
        else:
            rows.append((source, target, rotation, row))
    numbers = {name: number for number, name in enumerate(sort_ids(names))}
    return [*numbers], [_LinkRow(numbers[i], numbers[j], turn, row) for i, j, turn, row in rows]


def _split_odometry(
    names: list[str], rows: list[_LinkRow]
) -> tuple[list[_LinkRow], list[_LinkRow]]:
    """Return the rows whose ids are integers that differ by 1, and the other rows."""
    poses = [int(name) if _POSE_NUMBER.fullmatch(name) else math.nan for name in names]
    is_odometry = np.array([abs(poses[row.source] - poses[row.target]) == 1 for row in rows], bool)
    return [*compress(rows, is_odometry)], [*compress(rows, ~is_odometry)]


def _select_winners(
    rows: list[_LinkRow], tolerance_degrees: float, one_sided: bool
) -> list[_LinkRow]:
    """Return the rows that win their vote. A report has one rotation for a link.

    Each end has its own vote, so that a liar's repeats cannot silence the other end. Only if
    `one_sided` trusts a single end do both directions vote together first.
    """
    pairs = [(row.source, row.target) for row in rows]
    if len(set(pairs)) == len(pairs):
        return rows
    ends = np.array(pairs, np.int64).T.copy()
    rotations = np.array([row.rotation.as_quat(scalar_first=True) for row in rows]).T.copy()
    limit = convert_tolerance(int.from_bytes(encode_tolerance(tolerance_degrees)))
    weights = np.ones(len(rows))
    if one_sided:
        both = cluster_rows(*orient_rows(ends, rotations), weights, limit)
        weights[~both.mark_rows(both.mark_unbeaten())] = 0
    clusters = cluster_rows(ends, rotations, weights, limit)
    return [*compress(rows, clusters.mark_rows(clusters.is_winner))]


def _report_losers(
    table: Table, layout: TableLayout, rows: list[_LinkRow], winners: list[_LinkRow]
) -> None:
    """Note the rows that lost. Refuse them if they seem to link other agents than was read."""
    if advice := advise_further_ids(table, layout):
        decided = {frozenset((row.source, row.target)) for row in winners}
        for source, target, _, row in rows:
            if {source, target} not in decided:
                raise table.blame_row(row, "the rows of this link contradict each other", advice)
    if len(winners) < len(rows):
        lines = Counter(row.row.line for row in rows) - Counter(row.row.line for row in winners)
        table.add_note(describe_outvoted(lines))
        if not advice and (unused := _list_unused(table, layout)):
            advice = f"if the rotations depend on {unused}, {SPLIT_THE_ROWS}"
    if advice:
        table.add_note(advice)


def _list_unused(table: Table, layout: TableLayout) -> str:
    used = filter(None, [*layout.columns, find_weight_column(table)])
    return list_titles(table.drop_columns([*used]).columns)


def _average_rotations(repeats: list[tuple[float, Rotation]]) -> Rotation:
    """Return the mean of weighted rotations, with the same bits in any order."""
    if len(repeats) == 1:
        return repeats[0][1]
    rows = np.array(sorted((weight, *turn.as_quat(canonical=True)) for weight, turn in repeats))
    return Rotation.from_quat(rows[:, 1:]).mean(rows[:, 0])
