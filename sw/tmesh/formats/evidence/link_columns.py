"""Recognises the ends and the weights of links, under the titles that other programs give them."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from scipy.spatial.transform import Rotation

from tmesh.formats.evidence.layouts import TableLayout, find_link_ends
from tmesh.formats.evidence.rotations import read_rotation
from tmesh.formats.messages import quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.ids import read_name
from tmesh.formats.tables.numbers import check_decimal_marks, parse_number, remove_digit_groups
from tmesh.formats.tables.table import Column, Table, list_titles
from tmesh.fusion.kind import Link

_NOUNS = ("image", "img", "view", "camera", "cam", "scan", "frame", "pose", "vertex", "node")
_STEMS = [
    noun + end
    for noun in (*_NOUNS, "agent", "robot", "drone", "")
    for end in ("", "id", "idx", "index", "name")
]
_MARKS = (*zip("10ai", "21bj", strict=True), ("from", "to"), ("src", "dst"), ("source", "target"))

#: COLMAP and Theia state the rotation from the first camera into the second.
_INVERSE_ENDS = {"imageid1", "viewid1"}

#: The power that turns each kind of cell into an inverse variance.
_WEIGHT_POWERS = {
    **dict.fromkeys(("weight", "weights", "information", "precision", "confidence"), 1),
    **dict.fromkeys(("inliers", "numinliers", "matches", "nummatches"), 1),
    **dict.fromkeys(("variance", "var"), -1),
    **dict.fromkeys(("sigma", "std", "stddev"), -2),
}


def find_twin_ends(table: Table) -> tuple[Column, Column] | None:
    """Return two columns of ids whose titles differ only by a mark, as `cam_a,cam_b` do."""
    columns = {column.key: column for column in table.columns}
    for key in columns:
        for first, second in _MARKS:
            for head, _, tail in key.partition(first), key.rpartition(first):
                twin = columns.get(head + second + tail)
                if twin and first in key and head + tail and head + tail in _STEMS:
                    return columns[key], twin
    return None


def name_link_ends(table: Table, options: ReadOptions) -> Table:
    """Let twin columns stand for source and target, if the options ask for frames."""
    wants_frames = options.kind == "frames" or (options.kind is None and options.one_sided)
    if not wants_frames or find_link_ends(table) or not (ends := find_twin_ends(table)):
        return table
    source, target = ends[::-1] if ends[0].key in _INVERSE_ENDS else ends
    table.add_note(
        f"each rotation is read as leading from the frame of {list_titles([target])} into that of "
        f"{list_titles([source])}; if not, --rename the first to source and the second to target"
    )
    keys = {source: "source", target: "target"}
    return replace(table, columns=[c._replace(key=keys.get(c, c.key)) for c in table.columns])


def find_weight_column(table: Table) -> Column | None:
    """Return the column that tells each link's precision, if there is one."""
    return next((c for key in _WEIGHT_POWERS for c in table.columns if c.key == key), None)


def read_weights(
    table: Table, layout: TableLayout, names: Sequence[str]
) -> dict[Link, tuple[float, Rotation]]:
    """Return the total weight and the weighted mean of each link's rows. Raises `InvalidInput`."""
    assert layout.agent and layout.neighbour
    column = find_weight_column(table)
    if not column or not any(row.cells[column.position] for row in table.rows):
        fix = "--rename a column to weight, variance or sigma, or leave out --weighted"
        raise table.blame_header("the links have no weights", fix)
    table = remove_digit_groups(table, [column])
    check_decimal_marks(table, [column, *layout.values])
    numbers, power = {name: n for n, name in enumerate(names)}, _WEIGHT_POWERS[column.key]
    weights, turns = defaultdict(list), defaultdict(list)
    for row in table.rows:
        if (turn := read_rotation(table, row, layout)) is None:
            continue
        number = parse_number(cell := row.cells[column.position])
        if number is None or not 0 <= number < 1e50:
            cause = f"the {column.key} {quote_cell(cell)} is not a positive number"
            raise table.blame_row(row, cause, "correct it, or remove the link")
        i, j = (numbers[read_name(table, row, end)] for end in (layout.agent, layout.neighbour))
        weights[min(i, j), max(i, j)].append(max(number, 1e-50) ** power)
        turns[min(i, j), max(i, j)].append(turn if i < j else turn.inv())
    return {
        link: (sum(own), Rotation.concatenate(turns[link]).mean(own))
        for link, own in weights.items()
    }
