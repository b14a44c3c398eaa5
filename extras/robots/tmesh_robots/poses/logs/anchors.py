"""Reads a table of surveyed anchors: the positions of fixed radios and tags in the shared frame."""

from pathlib import Path

from tmesh.formats.evidence.layouts import AGENT_KEYS
from tmesh.formats.evidence.sighting_columns import match_notation, name_columns, settle_quantities
from tmesh.formats.messages import quote_cell
from tmesh.formats.tables.delimited import parse_delimited
from tmesh.formats.tables.ids import check_names, read_name
from tmesh.formats.tables.numbers import check_decimal_marks, remove_digit_groups
from tmesh.formats.tables.table import list_titles
from tmesh.formats.text import read_text
from tmesh.fusion import Trail
from tmesh_robots.poses.logs.sightings import read_quantity

_NOUNS = ("anchor", "beacon", "radio", "tag", "landmark", "target")
_ID_KEYS = (*(noun + end for noun in _NOUNS for end in ("", "id")), *AGENT_KEYS)
_NOTATIONS = [("x y z", ""), ("x y", "height"), ("positionx positiony", "positionz")]
_MAP = {"easting": "x", "northing": "y"}
_AXIS_KEYS = {key for notation in _NOTATIONS for key in " ".join(notation).split()}


def read_anchors(path: Path) -> tuple[dict[str, list[float]], list[str]]:
    """Return each anchor's x, y and z in metres, and the reader's notes. Raises `InvalidInput`."""
    table = parse_delimited(path, read_text(path), {*_ID_KEYS, *_AXIS_KEYS, *_MAP})
    if not table.find_column(["x"]):
        table = table.rename_columns({c.title: _MAP[c.key] for c in table.columns if c.key in _MAP})
    ids = table.find_column(_ID_KEYS)
    columns = match_notation(name_columns(table, _AXIS_KEYS), _NOTATIONS)
    if not ids or not columns:
        cause = f"no anchors in {list_titles(table.columns)}"
        raise table.blame_header(cause, "the header needs id,x,y and optionally z")
    table.note_unused([ids, *columns])
    table = remove_digit_groups(table, columns)
    check_decimal_marks(table, columns)
    axes = settle_quantities(table, {"point": columns}, None)["point"]
    anchors, trail = dict[str, list[float]](), Trail()
    for row in table.rows:
        name, numbers = read_name(table, row, ids), read_quantity(table, row, axes)
        if numbers is None:
            cause = f"the anchor {quote_cell(name)} lacks a coordinate"
            raise table.blame_row(row, cause, "fill it in, or remove the row")
        point = [*numbers, 0.0][:3]
        if anchors.setdefault(name, point) != point:
            cause = f"an earlier row gives {quote_cell(name)} another position"
            raise table.blame_row(row, cause, "keep one row for each anchor")
        with table.blaming(row, "correct the row"):  # here, an error can still name its line
            trail.add_anchor(name, point)
    check_names(table, "ids", anchors)
    return anchors, [f"{path}: {note}" for note in table.notes]
