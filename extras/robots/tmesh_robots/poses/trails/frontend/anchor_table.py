"""The surveyed anchors that a robot knows, and the choice of those that its report states."""

import math

import numpy as np

from tmesh.support.errors import InvalidInput
from tmesh_robots.poses.maps.sightings import Key
from tmesh_robots.poses.trails.messages.report import MAX_ANCHORS, Point

MAX_KNOWN_ANCHORS = 10_000


class AnchorTable:
    """Holds anchors by name, in millimetres."""

    def __init__(self) -> None:
        self._points: dict[str, Point] = {}
        self.raised: set[str] = set()  #: the anchors whose z is not 0
        self._last_measured = -math.inf, ""  # the time, and the name
        self._choice: tuple[list[str], dict[str, Point]] | None = None  # after its centres

    def add(self, name: str, point: Point) -> None:
        """Add an anchor, or replace its point."""
        if len(self._points) == MAX_KNOWN_ANCHORS and name not in self._points:
            raise InvalidInput(f"a trail holds at most {MAX_KNOWN_ANCHORS:,} anchors")
        self._points[name], self._choice = point, None
        (self.raised.add if point[2] else self.raised.discard)(name)

    def note_measurement(self, time: float, name: str) -> None:
        """Remember the anchor that was measured last. Ignore any other landmark."""
        if name in self._points:
            self._last_measured = max(self._last_measured, (time, name))

    def choose(self, targets: tuple[Key, ...]) -> dict[str, Point]:
        """Return the anchors among `targets`, or else the last measured, with their nearest others.

        An anchor counts only if more than f robots state it, although one alone may measure it.
        """
        points = self._points
        if not points:
            return {}
        centres = [key for key in targets if isinstance(key, str) and key in points]
        centres = centres or [self._last_measured[1] or next(iter(points))]
        if self._choice is None or self._choice[0] != centres:
            names = [*centres, *sorted(points.keys() - centres)]
            table = np.array([points[name] for name in names], np.float64)
            squares = np.square(table - table[: len(centres), None]).sum(axis=2).min(axis=0)
            nearest = sorted(names[i] for i in np.argsort(squares, kind="stable")[:MAX_ANCHORS])
            self._choice = centres, {name: points[name] for name in nearest}
        return self._choice[1]
