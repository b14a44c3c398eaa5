"""Loads a `Trail` that 0.4.0 or 0.5.0 has pickled. Both name classes whose fields have changed."""

import collections
import math
from typing import Any

from tmesh_robots.poses.trails.frontend import cells, odometry
from tmesh_robots.poses.trails.frontend.keyframe_table import KeyframeTable
from tmesh_robots.poses.trails.frontend.trail import Trail
from tmesh_robots.poses.trails.messages.report import MILLI

#: A keyframe with its measurements. 0.4.0 has no delays.
PackedInstant = collections.namedtuple(
    "PackedInstant", "instant measured motion ranged ranges delays", defaults=[b""]
)


class Sample:
    """Loads as today's sample. That of 0.4.0 has only the raw pose."""

    def __new__(cls, time: float, *poses: Any) -> Any:
        return odometry.Sample(time, poses[0], poses[-1])


class Instant:
    """Loads as today's keyframe. The shorter one of 0.4.0 stays a tuple, which nothing reads."""

    def __new__(cls, *fields: Any) -> Any:
        is_whole = len(fields) == len(odometry.Keyframe._fields)
        return odometry.Keyframe(*fields) if is_whole else fields


class Cell(cells.Cell):
    """A cell with room for the medians that 0.4.0 has cached."""

    __slots__ = ("_medians",)


def convert_state(state: dict[str, Any]) -> dict[str, Any]:
    """Return today's attributes of a trail with the pickled `state`."""
    if "_anchors" not in state:
        return vars(_record_again(state))
    columns = state.pop("_columns").values()
    keyframes, measured = ([column[field] for column in columns] for field in (0, 1))
    table = KeyframeTable(state["_setup"], keyframes, measured)
    table.stale = state.pop("_stale")
    # The arrays of the old report need not be contiguous.
    return state | {"_table": table, "_carried": math.inf, "_report": None}


def _record_again(state: dict[str, Any]) -> Trail:
    """Give the samples of a trail of 0.4.0 to a new one. Their times count in steps."""
    setup = state["_setup"]
    step = setup.step / MILLI
    trail = Trail(
        setup.sensor, drift=setup.drift, flat=setup.flat, antenna=setup.antenna, step=step
    )
    for time, pose, _ in state["_odometry"]._samples:
        trail._odometry.add(time, pose)
    for middle, old in state["_cells"].items():
        cell = trail._cells[middle] = cells.Cell(middle)
        for sort, targets in enumerate(old.samples):
            for target, samples in targets.items():
                for time, *numbers in samples:
                    cell.add(sort, target, time, tuple(numbers))
    trail._peers, trail._carried = state["_peers"], math.inf
    return trail
