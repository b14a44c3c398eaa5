"""Reads evidence for a common frame from a table of rotations measured between neighbours."""

import math
from collections.abc import Collection
from pathlib import Path

from scipy.spatial.transform import Rotation

from tmesh.core.config import ARITHMETICS
from tmesh.formats.evidence.layouts import TableLayout
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.messages import blame_file, quote_cell
from tmesh.formats.tables.ids import SPLIT_THE_ROWS, read_name, sort_ids
from tmesh.formats.tables.numbers import NO_NUMBER
from tmesh.formats.tables.table import Row, Table
from tmesh.fusion import Frames
from tmesh.fusion.frames import MAX_ROTATIONS, check_size
from tmesh.support.errors import InvalidInput

#: The rows that state one link from one end, each with its rotation.
_Sightings = list[tuple[Row, Rotation]]


def read_links(
    table: Table, layout: TableLayout, tolerance_degrees: float, one_sided: bool
) -> dict[str, Frames]:
    """Read from a table the rotations that each agent measured to its neighbours.

    Returns each agent's evidence, a `Frames`, by the agent's id in the table. `Frames` identifies
    neighbours by number, so the agents are numbered from 0 in the sorted order of their ids.

    Raises `InvalidInput` for a malformed row, a link from an agent to itself, or too many links.
    It also raises if a repeated measurement differs from the first by more than
    `tolerance_degrees`. Unless `one_sided` is set, it raises if no link is measured from both ends.
    """
    if len(table.rows) > MAX_ROTATIONS:
        columns = [column.position for column in layout.columns[:3]]
        cells = ([row.cells[position] for position in columns] for row in table.rows)
        check_links(table.path, {(i, j) for i, j, number in cells if number not in NO_NUMBER})
    names, sightings = _collect_sightings(table, layout)
    if not one_sided and not any((target, source) in sightings for source, target in sightings):
        cause = "no link is stated by both of its ends"
        raise table.blame_row(table.rows[0], cause, "give --one-sided to trust a single end")
    numbers = {name: number for number, name in enumerate(sort_ids(names))}
    rotations: dict[str, dict[int, Rotation]] = {name: {} for name in numbers}
    for (source, target), repeats in sightings.items():
        rotations[source][numbers[target]] = _merge_repeats(table, repeats, tolerance_degrees)
    return {name: Frames(links, tolerance_degrees, one_sided) for name, links in rotations.items()}


def check_links(path: Path, links: Collection[tuple[str, str]]) -> None:
    """Refuse too many `links` by their ends alone, since reading their rotations takes long."""
    try:
        check_size(len(links), len({end for link in links for end in link}), ARITHMETICS[-1])
    except InvalidInput as error:
        raise blame_file(path, str(error)) from None


def _collect_sightings(
    table: Table, layout: TableLayout
) -> tuple[set[str], dict[tuple[str, str], _Sightings]]:
    """Return all agent ids, and for each (source, target) its rows with their rotations."""
    names = set[str]()
    sightings: dict[tuple[str, str], _Sightings] = {}
    assert layout.agent is not None and layout.neighbour is not None
    for row in table.rows:
        source = read_name(table, row, layout.agent)
        target = read_name(table, row, layout.neighbour)
        if source == target:
            cause = f"agent {quote_cell(source)} is linked to itself"
            raise table.blame_row(row, cause, "remove the row")
        names.update((source, target))
        rotation = read_rotation(table, row, layout)
        if rotation is None:
            table.add_note("links without a rotation are skipped")
        else:
            sightings.setdefault((source, target), []).append((row, rotation))
    return names, sightings


def _merge_repeats(table: Table, repeats: _Sightings, tolerance_degrees: float) -> Rotation:
    """Average the rotations of a link that was measured repeatedly, such as by two sensors."""
    (first_row, first_rotation), *others = repeats
    if not others:
        return first_rotation
    for row, rotation in others:
        degrees = math.degrees((first_rotation.inv() * rotation).magnitude())
        if not degrees <= tolerance_degrees:
            cause = f"this link differs by {degrees:.1f}° from the same in line {first_row.line}"
            raise table.blame_row(row, cause, f"remove either, {SPLIT_THE_ROWS}")
    table.add_note("repeated measurements of a link are averaged")
    return Rotation.concatenate([rotation for _, rotation in repeats]).mean()
