"""Tells degrees from radians in odometry. Size alone cannot, as wheel odometry sums its yaw."""

import math
from collections import defaultdict
from collections.abc import Sequence

import numpy as np

from tmesh.formats.evidence.rotations import FULL_TURN
from tmesh.formats.tables.numbers import parse_number
from tmesh.formats.tables.table import Column, Row, Table, list_titles
from tmesh_robots.poses.logs.checks.motion import MIN_STEPS, SLIP_MARGIN, measure_slip

#: No robot keeps turning at more radians a second.
_MAX_TURN_RATE = 3.0


def infer_yaw_unit(
    table: Table, rows: Sequence[tuple[float, Row]], robot: Column | None, pose: Sequence[Column]
) -> str | None:
    """Return the unit of the yaw among the `pose`'s x, y and yaw, or None if its size may decide.

    `rows` has the odometry, with its times.
    """
    samples = defaultdict[str, list[list[float]]](list)
    for time, (_, cells) in rows:
        numbers = [time, *(parse_number(cells[column.position]) for column in pose)]
        if len(sample := [n for n in numbers if n is not None and abs(n) < 1e12]) == len(numbers):
            samples[cells[robot.position] if robot else ""].append(sample)
    tracks = [np.array(sorted(own)).T for own in samples.values() if len(own) > MIN_STEPS]
    if not tracks:
        return None
    factors = {"radians": 1.0, "degrees": math.pi / 180, "": 0.0}  # the last ignores the yaw
    (least, unit), (rival, _), _ = sorted(
        (sum(measure_slip(x + 1j * y, factor * yaw) for _, x, y, yaw in tracks), unit)
        for unit, factor in factors.items()
    )
    sizes = np.abs(np.hstack(tracks)[3])
    seconds, _, _, turns = np.abs(np.hstack([np.diff(track) for track in tracks]))
    if unit and SLIP_MARGIN * least + 1e-6 < rival:
        reason = "they then fit the direction of travel"
    elif sizes.max() <= FULL_TURN or max(np.ptp(track[3]) for track in tracks) < 1:
        return None
    elif np.mean(sizes > FULL_TURN) < 0.01:
        unit, reason = "radians", "hardly any exceeds 2π"
    elif np.mean(turns[turns > 0] > _MAX_TURN_RATE * seconds[turns > 0]) > 0.05:
        unit, reason = "degrees", "the robots would spin otherwise"
    else:
        cause = f"{list_titles(pose[2:])} may be degrees, or radians that add up over several turns"
        table.add_note(f"{cause}; it is read as degrees, and --angles radians overrides that")
        return "degrees"
    table.add_note(f"angles are read as {unit}, as {reason}; --angles overrides that")
    return unit
