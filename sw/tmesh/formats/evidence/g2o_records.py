"""Parses the records of a g2o file into edges between poses, and from poses to landmarks.

An edge from i to j holds the pose or the point of j in the frame of i. Its rotation turns vectors
of j's frame into i's. The vertices' first guesses are left out.
"""

import functools
import math
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from scipy.spatial.transform import Rotation

from tmesh.formats.messages import blame_line, quote_cell
from tmesh.formats.tables.numbers import is_unit_length, parse_number
from tmesh.formats.text import describe_cut, may_be_torn
from tmesh.support.errors import InvalidInput


class Shape(NamedTuple):
    """The numbers in an edge's record, after its ids."""

    axes: int  #: the coordinates of its point
    rotation: int  #: one angle or three, a quaternion, or nothing for a landmark

    @property
    def size(self) -> int:
        """The rows of the information matrix, of which the record has the upper triangle."""
        return self.axes + min(self.rotation, 3)


#: The older names are those of TORO and GTSAM, and have roll, pitch and yaw in space.
_POSE_EDGES = {
    **dict.fromkeys(("EDGE_SE2", "EDGE2"), Shape(2, 1)),
    **dict.fromkeys(("EDGE_SE3", "EDGE3"), Shape(3, 3)),
    "EDGE_SE3:QUAT": Shape(3, 4),
}
LANDMARK_EDGES = {"EDGE_SE2_XY": Shape(2, 0), "EDGE_SE3_TRACKXYZ": Shape(3, 0)}
_SHAPES = _POSE_EDGES | LANDMARK_EDGES

#: The pose of a sensor on its robot. `EDGE_SE3_TRACKXYZ` names one after its ids.
_MOUNT = "PARAMS_SE3OFFSET"

#: Records of laser scans are long, but skipped.
_MAX_WORDS = 64


_ID = re.compile(r"\d{1,40}")
_ZERO = re.compile(r"[-+]?[0.,]+([eE][-+]?\d+)?")


class Edge(NamedTuple):
    """A measurement from one vertex to another. None stands for a part with information 0."""

    line: int
    shape: Shape
    source: str
    target: str
    point: Sequence[float] | None  #: x, y, z
    quaternion: Sequence[float] | None  #: x, y, z, w
    information: Sequence[str]


def read_records[Record](
    path: Path, text: str, read: Callable[[int, str, list[str]], Record | None], notes: list[str]
) -> Iterator[Record]:
    """Call `read` with the line, type and fields of each record of g2o or PyFG; yield its results.

    A last record without a line end was cut if it is malformed, or shorter than the one before of
    its type. In a robot's log it then only adds to `notes`, and otherwise raises `InvalidInput`.
    """
    lines, counts = re.sub(r"#.*", "", text).split("\n"), dict[str, int]()
    for line, record in enumerate(lines, 1):
        tag, *fields = record.split(maxsplit=_MAX_WORDS) or [""]
        is_open = line == len(lines) and any(name.startswith("EDGE") for name in counts)
        is_cut = is_open and bool(tag) and len(fields) < counts.get(tag, 1)
        try:
            if tag and not is_cut and (result := read(line, tag, fields)) is not None:
                yield result
        except InvalidInput:
            if not (is_cut := is_open and may_be_torn(text)):
                raise
        counts[tag] = len(fields)
        if is_cut and not may_be_torn(text):
            cause = "the file is cut short in this record"
            raise blame_line(path, line, cause, "copy it again, or remove the line")
        if is_cut:
            notes.append(describe_cut(line))


class G2oRecords:
    """Reads the edges of a g2o file, and remembers the types of record that it skips.

    Only with `has_points` does it read translations and landmarks. Its methods raise `InvalidInput`
    for a malformed record, and for a vertex with two definitions.
    """

    def __init__(self, path: Path, has_points: bool) -> None:
        self.skipped_tags = set[str]()
        self._path, self._has_points, self._line = path, has_points, 0
        self._definitions: dict[tuple[str, str], tuple[int, list[str]]] = {}
        self._is_bare: dict[str, bool] = {}
        self._mounts: dict[str, tuple[list[float], Rotation]] = {}

    def read(self, line: int, tag: str, fields: list[str]) -> Edge | None:
        """Read a record, and return it if it is an edge."""
        self._line = line
        if tag in (_SHAPES if self._has_points else _POSE_EDGES):
            return self._read_edge(tag, fields)
        if tag == _MOUNT and self._has_points:
            self._read_mount(fields)
        elif tag.startswith("VERTEX") and fields:
            self._define(tag, fields)
        elif not tag.startswith("FIX"):
            self.skipped_tags.add(tag)
        return None

    def _define(self, tag: str, fields: list[str]) -> None:
        # Some writers number poses and landmarks separately, so the tag is part of the key.
        key = tag, fields[0].lstrip("0")
        line, first = self._definitions.setdefault(key, (self._line, fields))
        if first != fields and [*map(parse_number, first)] != [*map(parse_number, fields)]:
            cause = f"{tag} {quote_cell(fields[0])} has another definition in line {line}"
            raise self._blame(cause, "give each its own id, in the edges too")

    def _read_mount(self, fields: list[str]) -> None:
        self._check_count(_MOUNT, fields, 8, "an id and a pose")
        self._define(_MOUNT, fields)
        rotation = Rotation.from_quat(self._read_quaternion(fields[4:]))
        self._mounts[self._read_id(fields[0])] = (
            self._read_numbers("coordinate", fields[1:4]),
            rotation,
        )

    def _read_edge(self, tag: str, fields: list[str]) -> Edge:
        axes, rotation = shape = _SHAPES[tag]
        size = shape.size
        count = 2 + axes + rotation + size * (size + 1) // 2
        # RTAB-Map leaves the sensor's id out.
        has_mount = tag == "EDGE_SE3_TRACKXYZ" and len(fields) != count
        parts = "the ids, the measurement and its information matrix"
        # Some graphs for rotation averaging have no information at all. One short line is cut.
        if self._is_bare.setdefault(tag, bool(rotation) and len(fields) == 2 + axes + rotation):
            count, parts = 2 + axes + rotation, "an information matrix in all edges or in none"
        self._check_count(tag, fields, count + has_mount, parts)
        source, target, *mount = map(self._read_id, fields[: 2 + has_mount])
        numbers = fields[2 + has_mount :]
        information = numbers[axes + rotation :]
        if tag == "EDGE2" and information and _is_diagonal_first(information):
            information = [information[index] for index in (0, 1, 4, 2, 5, 3)]
        diagonal = list_diagonal(size) if information else []
        is_measured = [not _ZERO.fullmatch(information[index]) for index in diagonal]
        point = quaternion = None
        if self._has_points and all(is_measured[:axes]):
            point = [*self._read_numbers("coordinate", numbers[:axes]), 0.0][:3]
            point = self._leave_sensor_frame(mount[0], point) if mount else point
        if rotation and all(is_measured[axes:]):
            quaternion = self._read_quaternion(numbers[axes : axes + rotation])
        return Edge(self._line, shape, source, target, point, quaternion, information)

    def _leave_sensor_frame(self, mount: str, point: list[float]) -> list[float]:
        if mount not in self._mounts:
            cause = f"no {_MOUNT} above this line has the id {quote_cell(mount)}"
            raise self._blame(cause, "state the sensor's pose on the robot")
        offset, rotation = self._mounts[mount]
        return [a + b for a, b in zip(offset, rotation.apply(point).tolist(), strict=True)]

    def _read_quaternion(self, cells: Sequence[str]) -> list[float]:
        """Read an angle about z in radians, or roll, pitch and yaw, or a quaternion."""
        numbers = self._read_numbers("angle" if len(cells) < 4 else "component", cells)
        if len(numbers) == 3:
            return list(Rotation.from_euler("xyz", numbers).as_quat().tolist())
        if len(numbers) == 1:
            return [0.0, 0.0, math.sin(numbers[0] / 2), math.cos(numbers[0] / 2)]
        if not is_unit_length(numbers):
            cause = f"the quaternion has length {math.hypot(*numbers):.4g}, not 1"
            raise self._blame(cause, "check its four numbers, or normalise them")
        return numbers

    def _read_numbers(self, noun: str, cells: Sequence[str]) -> list[float]:
        numbers = []
        for cell in cells:
            if (number := parse_number(cell)) is None:
                cause = f"the {noun} {quote_cell(cell)} is not a finite number"
                raise self._blame(cause, "write metres and radians, like -1.57")
            numbers.append(number)
        return numbers

    def _read_id(self, cell: str) -> str:
        if not _ID.fullmatch(cell):
            raise self._blame(f"{quote_cell(cell)} is not an id", "write a whole number")
        return str(int(cell))

    def _check_count(self, tag: str, fields: Sequence[str], count: int, parts: str) -> None:
        if len(fields) != count:
            given = len(fields) if len(fields) < _MAX_WORDS else "so many"
            raise self._blame(f"{tag} takes {count} numbers, not {given}", f"write {parts}")

    def _blame(self, cause: str, fix: str) -> InvalidInput:
        return blame_line(self._path, self._line, cause, fix)


def _is_diagonal_first(information: Sequence[str]) -> bool:
    """Tell TORO's order xx xy yy θθ xθ yθ from g2o's, which some files of EDGE2 have."""
    third, sixth = (parse_number(information[index]) or 0.0 for index in (2, 5))
    return third > sixth


@functools.cache
def list_diagonal(size: int) -> list[int]:
    """List the places of a matrix's diagonal in its upper triangle, row by row."""
    return [row * size - row * (row - 1) // 2 for row in range(size)]
