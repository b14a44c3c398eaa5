"""Recognises the ends and the weights of links, under the titles that other programs give them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from tmesh.formats.evidence.layouts import TableLayout, find_link_ends
from tmesh.formats.messages import quote_cell
from tmesh.formats.options import ReadOptions
from tmesh.formats.tables.ids import normalise_id
from tmesh.formats.tables.numbers import check_decimal_marks, parse_number, remove_digit_groups
from tmesh.formats.tables.table import Column, Row, Table, list_titles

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
    return next((twins for stem, twins in _list_twins(table) if stem in _STEMS), None)


def _list_twins(table: Table) -> Iterator[tuple[str, tuple[Column, Column]]]:
    """Yield each two columns whose titles differ only by a mark, after their common stem."""
    columns = {column.key: column for column in table.columns}
    for key in columns:
        for first, second in _MARKS:
            for head, _, tail in key.partition(first), key.rpartition(first):
                twin = columns.get(head + second + tail)
                if twin and first in key and head + tail:
                    yield head + tail, (columns[key], twin)


def advise_further_ids(table: Table, layout: TableLayout) -> str:
    """Name unused twin columns that split the ends' ids, as poses split a robot's; "" if none."""
    ends = layout.columns[:2]
    for _, twins in _list_twins(table.drop_columns(layout.columns)):
        splits = []
        for columns in twins, twins[::-1]:
            ids = {
                (row.cells[end.position], normalise_id(row.cells[column.position]))
                for row in table.rows
                for end, column in zip(ends, columns, strict=True)
            }
            are_ids = all((parse_number(cell) or 0) % 1 == 0 for _, cell in ids)
            splits.append(are_ids and len(ids) > len(dict(ids)))
        if all(splits):
            return (
                f"the ends are read from {list_titles(ends)} alone; if {list_titles(twins)} also "
                "identify them, join each end's cells into one id, or else --ignore these two"
            )
    return ""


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


def read_weights(table: Table, layout: TableLayout, rows: Sequence[Row]) -> list[float]:
    """Return the inverse variance of each of a table's `rows`. Raises `InvalidInput`."""
    column = find_weight_column(table)
    if not column or not any(row.cells[column.position] for row in table.rows):
        fix = "--rename a column to weight, variance or sigma, or leave out --weighted"
        raise table.blame_header("the links have no weights", fix)
    table = remove_digit_groups(replace(table, rows=rows), [column])
    check_decimal_marks(table, [column, *layout.values])
    weights = []
    for row in table.rows:
        number = parse_number(cell := row.cells[column.position])
        if number is None or not 0 <= number < 1e50:
            cause = f"the {column.key} {quote_cell(cell)} is not a positive number"
            raise table.blame_row(row, cause, "correct it, or remove the link")
        weights.append(max(number, 1e-50) ** _WEIGHT_POWERS[column.key])
    return weights
