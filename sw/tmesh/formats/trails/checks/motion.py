"""Judges odometry by its own motion: its pace, the sense of its yaw, and the direction of z."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.trails.checks.windows import Track
from tmesh.formats.trails.entries import Entry

#: A yaw wins if it misses the direction of travel so many times less than another.
SLIP_MARGIN = 3

#: Fewer steps prove nothing.
MIN_STEPS = 10

#: No robot that covers a metre is slower than this, in metres a second.
_MIN_SPEED = 0.015

#: The z of a robot on a floor varies by less than this, in metres.
_LEVEL = 0.1

#: The planes in which a yaw may lie, as the weights of x, y and z in a complex number.
_PLANES = {
    "": [1, 1j, 0],
    "it is mirrored: x and y may be swapped, or it may turn clockwise": [1, -1j, 0],
    "the odometry has y and z swapped": [1, 0, 1j],
    "the odometry has x and z swapped": [0, 1j, 1],
}


def measure_slip(points: npt.NDArray[np.complex128], headings: FloatArray) -> float:
    """Return the metres that a robot moves off its body's best axis, in either direction."""
    steps = np.diff(points)
    lengths = np.minimum(abs(steps), np.quantile(abs(steps), 0.95))  # a jump counts as one step
    return float(lengths.sum() - abs(lengths @ np.exp(2j * (np.angle(steps) - headings[1:]))))


def doubt_pace(odometries: Collection[Sequence[Entry]]) -> Iterator[str]:
    """Tell if a table's robots are so slow that its times cannot be seconds."""
    speeds = list[float]()
    for poses in odometries:
        rows = np.array(sorted((pose.time, *pose.numbers[:3]) for pose in poses if pose.line))
        if len(rows) > MIN_STEPS and np.ptp(rows[:, 1:], axis=0).max() > 1:
            steps = np.diff(rows[np.unique(rows[:, 0], return_index=True)[1]], axis=0)
            metres = np.linalg.norm(steps[:, 1:], axis=1)
            # The robot covers half of its distance below this speed, however long it rests.
            if metres.any():
                pace = metres / steps[:, 0]
                speeds.append(np.quantile(pace, 0.5, weights=metres, method="inverted_cdf"))
    if speeds and (speed := max(speeds)) < _MIN_SPEED:
        unit = "ms" if speed > _MIN_SPEED / 1e3 else "us" if speed > _MIN_SPEED / 1e6 else "ns"
        fix = f"state that in each table, as with --rename time=time_{unit}"
        yield f"the robots move at {speed:.1g} m/s, so the times may be in {unit}; {fix}"


def doubt_yaws(tracks: Mapping[str, Track]) -> Iterator[str]:
    """Name the robots whose yaw follows their direction of travel only with other axes."""
    robots = defaultdict[str, list[str]](list)
    for robot, (times, points, quaternions) in tracks.items():
        kept = np.unique(times // 0.5, return_index=True)[1]  # shorter steps are mostly noise
        ahead = Rotation.from_quat(quaternions[kept]).apply([1, 0, 0])
        if len(kept) > MIN_STEPS and np.ptp(ahead, axis=0).max() > 1:  # it turns by 60° or more
            yaws, slips = np.angle(ahead @ _PLANES[""]), {}
            for cause, plane in _PLANES.items():
                path = np.asarray(points[kept] @ plane, np.complex128)
                if (length := abs(np.diff(path)).sum()) > 1:
                    slips[cause] = measure_slip(path, yaws) / length + 0.01
            best = min(slips, key=slips.__getitem__, default="")
            if best and SLIP_MARGIN * slips[best] < slips.get("", 1):
                robots[best].append(robot)
    for cause, names in robots.items():
        subject = f"the yaw of {list_names(sort_ids(names))}"
        yield f"{subject} fits the direction of travel only if {cause}"


def doubt_heights(entries: Sequence[Entry], tracks: Mapping[str, Track]) -> Iterator[str]:
    """Name the robots whose odometry sinks while their height rises."""
    series, inverted = defaultdict[str, list[tuple[float, float]]](list), []
    for entry in entries:
        if entry.sort == "height":
            series[entry.robot].append((entry.time, entry.numbers[0]))
    for robot, rows in series.items():
        times, heights = np.array(rows).T
        z = tracks[robot].locate(times)[:, 2]
        if SLIP_MARGIN * np.std(heights + z) + _LEVEL < np.std(heights - z):
            inverted.append(robot)
    if inverted:
        cause = f"the z of {list_names(sort_ids(inverted))} mirrors the height"
        yield f"{cause}, as in north-east-down; both must point up"


def is_level(entries: Sequence[Entry]) -> bool:
    """Tell whether no robot's odometry climbs, and nothing else has a height."""
    heights = defaultdict[str, list[float]](list)
    for entry in entries:
        if entry.sort == "odometry":
            heights[entry.robot].append(entry.numbers[2])
        elif entry.sort == "height":
            return False
    return all(max(own) - min(own) < _LEVEL for own in heights.values())
