"""Reads evidence for a common frame from a table of rotations measured between neighbours."""

import math

from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.layouts import TableLayout
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.ids import SPLIT_THE_ROWS, read_name, sort_ids
from tmesh.formats.tables.table import Row, Table
from tmesh.fusion import Frames

#: The rows that state one link from one end, each with its rotation.
_Sightings = list[tuple[Row, Rotation]]


def read_links(
    table: Table, layout: TableLayout, tolerance_degrees: float, one_sided: bool
) -> dict[str, Frames]:
    """Read from a table the rotations that each agent measured to its neighbours.

    Returns each agent's evidence, a `Frames`, by the agent's id in the table. `Frames` identifies
    neighbours by number, so the agents are numbered from 0 in the sorted order of their ids.

    Raises `InvalidInput` for a malformed row, a link from an agent to itself, or an agent with over
    32 neighbours. It also raises if a repeated measurement differs from the first by more than
    `tolerance_degrees`. Unless `one_sided` is set, it raises if no link is measured from both ends.
    """
    first_rows, sightings = _collect_sightings(table, layout)
    if not one_sided and not any((target, source) in sightings for source, target in sightings):
        cause = "no link is stated by both of its ends"
        raise table.blame_row(table.rows[0], cause, "give --one-sided to trust a single end")
    numbers = {name: number for number, name in enumerate(sort_ids(first_rows))}
    rotations: dict[str, dict[int, Rotation]] = {name: {} for name in numbers}
    for (source, target), repeats in sightings.items():
        rotations[source][numbers[target]] = _merge_repeats(table, repeats, tolerance_degrees)
    frames = {}
    for name, row in first_rows.items():
        with table.blaming(row, f"remove links of agent {quote_cell(name)}"):
            frames[name] = Frames(rotations[name], tolerance_degrees, one_sided)
    return frames


def _collect_sightings(
    table: Table, layout: TableLayout
) -> tuple[dict[str, Row], dict[tuple[str, str], _Sightings]]:
    """Collect the measured rotations from a table with one directed link in each row.

    Return two mappings. The first gives, for each agent id, the first row that mentions it. The
    second gives, for each (source, target), its rows with their rotations.
    """
    first_rows: dict[str, Row] = {}
    sightings: dict[tuple[str, str], _Sightings] = {}
    assert layout.agent is not None and layout.neighbour is not None
    for row in table.rows:
        source = read_name(table, row, layout.agent)
        target = read_name(table, row, layout.neighbour)
        if source == target:
            cause = f"agent {quote_cell(source)} is linked to itself"
            raise table.blame_row(row, cause, "remove the row")
        first_rows.setdefault(source, row)
        first_rows.setdefault(target, row)
        rotation = read_rotation(table, row, layout)
        if rotation is None:
            table.add_note("links without a rotation are skipped")
        else:
            sightings.setdefault((source, target), []).append((row, rotation))
    return first_rows, sightings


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
