"""Tells degrees from radians in odometry, by the direction in which the robots travel."""

import math
from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Column, Row, Table
from tmesh_robots.poses.logs.checks.motion import MIN_STEPS, SLIP_MARGIN, measure_slip


def infer_yaw_unit(
    table: Table, rows: Sequence[tuple[float, Row]], robot: Column | None, pose: Sequence[Column]
) -> str:
    """Return the unit of the yaw among the `pose`'s x, y and yaw, or "" if the travel hides it.

    `rows` has the odometry, with its times.
    """
    samples = defaultdict[str, list[list[float]]](list)
    for time, (_, cells) in rows:
        numbers = [time, *(parse_number(cells[column.position]) for column in pose)]
        if len(sample := [n for n in numbers if n is not None and abs(n) < 1e12]) == len(numbers):
            samples[cells[robot.position] if robot else ""].append(sample)
    tracks = [np.array(sorted(own)).T for own in samples.values() if len(own) > MIN_STEPS]
    if not tracks:
        return ""
    factors = {"radians": 1.0, "degrees": math.pi / 180, "": 0.0}  # the last ignores the yaw
    (least, unit), (rival, _), _ = sorted(
        (sum(measure_slip(x + 1j * y, factor * yaw) for _, x, y, yaw in tracks), unit)
        for unit, factor in factors.items()
    )
    if not unit or SLIP_MARGIN * least + 1e-6 >= rival:
        return ""
    reason = "they then fit the direction of travel"
    table.add_note(f"angles are read as {unit}, as {reason}; --angles overrides that")
    return unit
