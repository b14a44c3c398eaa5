"""Refuses points, directions and attitudes that a table states in different frames."""

from collections.abc import Collection, Sequence

from tmesh.formats.evidence.layouts import Notation, TableLayout
from tmesh.formats.messages import list_names
from tmesh.formats.tables.numbers import MISSING, NO_NUMBER, parse_number
from tmesh.formats.tables.quantities import list_words
from tmesh.formats.tables.table import Column, Table

FRAME_ID = "frame_id"

_NAMED_ENDINGS = ("frame id", "frameid", "frame name", "crs")


def list_frame_columns(table: Table, layout: TableLayout) -> list[Column]:
    """Return the columns that name the frame of the evidence, as ROS's ``frame_id`` does."""
    # A satellite fix and an IMU name their sensor there, and measure against the Earth.
    is_imu = layout.kind == "attitude" and any(
        list_words(column)[-3:] == ["orientation", "covariance", "0"] for column in table.columns
    )
    is_exempt = is_imu or layout.form is Notation.GEOGRAPHIC
    if is_exempt or layout.kind not in ("point", "direction", "attitude"):
        return []
    return [c for c in table.drop_columns(layout.columns).columns if _names_frames(table, c)]


def _names_frames(table: Table, column: Column) -> bool:
    words = list_words(column)
    if "child" in words:
        return False
    if words[-1] == "frame":  # numbers under that title count the pictures of a video
        return any(parse_number(row.cells[column.position]) is None for row in table.rows)
    return f" {' '.join(words)}".endswith(tuple(f" {ending}" for ending in _NAMED_ENDINGS))


def find_frame(question: Table, layout: TableLayout, columns: Sequence[Column]) -> str:
    """Return the frame that a question's rows name in `columns`, or "" if they name none.

    Raises `InvalidInput` if two rows with evidence name different frames.
    """
    frame = ""
    for column in columns:
        names = set[str]()
        for row in question.rows:
            cell = row.cells[column.position]
            if cell not in MISSING and row.cells[layout.values[0].position] not in NO_NUMBER:
                names.add(cell.lstrip("/"))
            if len(names) > 1:
                raise question.blame_row(row, *explain_frames(names, column.title))
        frame = frame or min(names, default="")
    return frame


def explain_frames(frames: Collection[str], title: str = FRAME_ID) -> tuple[str, str]:
    """Return the cause and the fix for evidence in several `frames`, which a column names."""
    cause = f"the evidence is in the different frames {list_names(sorted(frames))}"
    return cause, f"convert it to one frame, or give --ignore {title} if they are the same"
