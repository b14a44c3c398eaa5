"""The measurement that all sources of trails yield."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple, Self

from tmesh_robots.poses.maps.sightings import MAX_METRES, MAX_POSITION_METRES, Key
from tmesh_robots.poses.trails.frontend import inputs
from tmesh_robots.poses.trails.frontend.trail import Trail
from tmesh_robots.poses.trails.messages.report import MAX_POINT, MILLI

Sort = Literal["odometry", "range", "sighting", "height", "position"]

MAX_ODOMETRY_METRES = MAX_POINT // MILLI

#: The subjects under which skipped measurements are counted.
INVALID, FAILED = "invalid measurements", "failed ranges"


class Entry(NamedTuple):
    """One measurement, in seconds, metres and radians."""

    time: float
    robot: str
    sort: Sort
    target: str  #: of a range or a sighting; else empty
    #: Odometry has x, y, z, and then a heading or a quaternion with its scalar last.
    numbers: tuple[float, ...]
    path: Path = Path()
    line: int = 0  #: 0 for a message

    @property
    def place(self) -> str:
        """The words that lead a user to this measurement."""
        if self.line:
            return f"in {self.path}: line {self.line}"
        return f"of {self.robot} at {self.time} s"

    def check(self) -> None:
        """Raise `InvalidInput` if a trail would refuse this measurement."""
        inputs.check_time(self.time)
        limits = {"odometry": MAX_ODOMETRY_METRES, "position": MAX_POSITION_METRES}
        for metres in self.numbers[:3]:
            limit = limits.get(self.sort, MAX_METRES)
            inputs.check_metres(f"the {self.sort}", metres, -limit * (self.sort != "range"), limit)
        if self.sort in ("range", "sighting"):
            inputs.check_target(self.target)

    def subtract_origin(self, origin: Sequence[float]) -> Self:
        """Return this odometry with its position relative to `origin`."""
        position = (a - b for a, b in zip(self.numbers[:3], origin, strict=True))
        return self._replace(numbers=(*position, *self.numbers[3:]))

    def swap_axes(self) -> Self:
        """Convert north-east-down to east-north-up, and a body's right-down to left-up, or back."""
        if self.sort not in ("odometry", "sighting"):
            return self
        x, y, z, *turn = self.numbers
        if self.sort == "sighting":
            return self._replace(numbers=(x, -y, -z))
        if len(turn) == 1:
            return self._replace(numbers=(y, x, -z, math.pi / 2 - turn[0]))
        i, j, k, w = (part * math.sqrt(0.5) for part in turn)
        return self._replace(numbers=(y, x, -z, i + j, i - j, w - k, w + k))

    def add_to(self, trail: Trail, target: Key) -> None:
        """Record this measurement. `target` is its target's agent number, or else its name."""
        time, numbers = self.time, self.numbers
        if self.sort == "odometry":
            trail.add_odometry(time, (*numbers[:3], numbers[-1], *numbers[3:-1]))
        elif self.sort == "range":
            trail.add_range(time, target, numbers[0])
        elif self.sort == "sighting":
            trail.add_sighting(time, target, numbers)
        elif self.sort == "height":
            trail.add_height(time, numbers[0])
        else:
            trail.add_position(time, numbers)


def choose_origin(position: Sequence[float]) -> list[float]:
    """Return zeros, or a nearby origin for odometry that is too far out for a trail, as UTM is."""
    is_far = 0.9 * MAX_ODOMETRY_METRES < max(map(abs, position)) < MAX_POSITION_METRES
    return [round(metres, -3) if is_far else 0.0 for metres in position]


def to_quaternion(turn: Sequence[float]) -> Sequence[float]:
    """Convert a heading to a quaternion with its scalar last, and keep a quaternion."""
    return turn if len(turn) == 4 else (0.0, 0.0, math.sin(turn[0] / 2), math.cos(turn[0] / 2))
