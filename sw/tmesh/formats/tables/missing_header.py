"""Detects a table that has no header, and builds one from the titles that the user gives."""

import re
from collections.abc import Sequence, Set
from itertools import dropwhile
from pathlib import Path

from tmesh.formats.messages import blame_line
from tmesh.formats.tables.numbers import (
    NO_NUMBER,
    is_distribution,
    is_unit_length,
    parse_number,
    parse_share,
)
from tmesh.formats.tables.table import Column, Row
from tmesh.formats.text import clean_cell
from tmesh.support.errors import InvalidInput

#: The titles that follow the stamp in `ros2 topic echo --csv`, by the number of a row's cells.
_ECHOES = {
    6: "frame_id,x,y,z",  # PointStamped
    10: "frame_id,x,y,z,qx,qy,qz,qw",  # PoseStamped
    11: "frame_id,,x,y,z,qx,qy,qz,qw",  # TransformStamped
    18: ",status,,lat,lon,alt,...",  # NavSatFix
    40: ",qx,qy,qz,qw,orientation_covariance0,...",  # Imu
    46: "frame_id,x,y,z,qx,qy,qz,qw,...",  # PoseWithCovarianceStamped
    89: "frame_id,,x,y,z,qx,qy,qz,qw,...",  # Odometry
}

TRAJECTORY_TITLES = ("timestamp", "tx", "ty", "tz", "qx", "qy", "qz", "qw")

_COMMENT = re.compile(r"%|#(?!\d|N/A)")

#: The last rows, which tell the columns that hold numbers.
_SAMPLE_ROWS = 100


def blame_missing_header(path: Path, row: Row) -> InvalidInput:
    """Build the error for a first row of numbers. Its example fits a stamped message of ROS 2."""
    titles = "agent,x,y,..."
    if len(row.cells) > 5 and all(map(str.isdecimal, row.cells[:2])):
        titles = f"sec,nanosec,{_ECHOES.get(len(row.cells), ',qx,qy,qz,qw,...')}"
    fix = f"add one, or name the columns as in --titles {titles}"
    return blame_line(path, row.line, "this row holds numbers, so the header is missing", fix)


def is_data(header: Row, below: Row) -> bool:
    """Tell whether a supposed `header` has decimal numbers, in the places of the row `below`.

    Numbers are titles after all if they count the columns, or stand above their probabilities.
    """
    upper, lower = _find_numbers(header), _find_numbers(below)
    numbers = [*upper.values()]
    gaps = {place for row in (header, below) for place, c in enumerate(row.cells) if c in NO_NUMBER}
    return (
        upper.keys() - gaps == lower.keys() - gaps
        and any({".", ","} & set(header.cells[place]) for place in upper)
        and not any(numbers == [*range(start, start + len(numbers))] for start in (0, 1))
        and (is_distribution(numbers) or not is_distribution([*lower.values()]))
    )


def _find_numbers(row: Row) -> dict[int, float]:
    numbers = enumerate(map(parse_share, row.cells))
    return {place: number for place, number in numbers if number is not None}


def is_header(row: Row, below: Sequence[Row]) -> bool:
    """Tell whether a row has only words, one of which stands above a number."""
    words = {place for place, cell in enumerate(row.cells) if cell not in NO_NUMBER}
    return not _find_numbers(row) and any(words & _find_numbers(other).keys() for other in below)


def is_trajectory(rows: Sequence[Row]) -> bool:
    """Tell whether rows are like those of TUM: eight numbers that end in a unit quaternion."""
    cells = [cell for cell in rows[0].cells if cell]
    if len(cells) != len(TRAJECTORY_TITLES) or parse_number(cells[0]) is None:
        return False
    quaternions = ([parse_number(cell) or 0.0 for cell in row.cells[4:8]] for row in rows)
    verdicts = [is_unit_length(numbers) for numbers in quaternions if any(numbers)]
    return 2 * sum(verdicts) >= len(verdicts) > 0


def apply_titles(
    path: Path, rows: Sequence[Row], titles: Sequence[str], known_keys: Set[str]
) -> tuple[Row, list[Row]]:
    """Return a header with the given `titles`, and the rows of data that follow any preamble.

    An empty title leaves its column without a name. A last title ``...`` cuts off the rest of each
    row. Raises `InvalidInput` if the titles do not fit the first row.
    """

    width = len(rows[len(rows) // 2].cells)

    def is_preamble(row: Row) -> bool:
        keys = {Column.from_title(0, cell).key for cell in row.cells if cell}
        is_comment = _COMMENT.match(row.cells[0]) and len(row.cells) != width
        return bool(is_comment) or keys <= known_keys or is_header(row, rows[-_SAMPLE_ROWS:])

    body = [*dropwhile(is_preamble, rows[:-1]), rows[-1]]
    names = [clean_cell(title) or f"Unnamed: {place}" for place, title in enumerate(titles)]
    if names[-1] == "..." and len(names) > 1:
        names.pop()
        body = [Row(row.line, row.cells[: len(names)]) for row in body]
    line, cells = body[0]
    if len(cells) < len(names) or any(cells[len(names) :]):
        cause = f"this row ends at cell {len(cells)}, the titles at cell {len(names)}"
        raise blame_line(path, line, cause, "give a title for each cell, or ... for the rest")
    return Row(line, names), body
