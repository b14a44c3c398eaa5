"""Judges odometry by its own motion: its pace, the sense of its yaw, and the direction of z."""

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

import numpy as np
import numpy.typing as npt
from scipy.spatial.transform import Rotation

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids
from tmesh.formats.tables.units import METRES
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.logs.log import Track
from tmesh_robots.poses.maps.sightings import MAX_POSITION_METRES

#: A yaw wins if it misses the direction of travel so many times less than another.
SLIP_MARGIN = 3

#: Fewer steps prove nothing.
MIN_STEPS = 10

#: No robot that covers a metre is slower than this, in metres a second.
_MIN_SPEED = 0.015

#: The z of a robot on a floor varies by less than this, in metres.
_LEVEL = 0.15

#: A rover's body lies within so many metres of its odometry's z = 0.
_LOW = 0.5

#: The planes in which a yaw may lie, as the weights of x, y and z in a complex number.
_PLANES = {
    "": [1, 1j, 0],
    "it is mirrored: x and y may be swapped, or it may turn clockwise": [1, -1j, 0],
    "the odometry has y and z swapped": [1, 0, 1j],
    "the odometry has x and z swapped": [0, 1j, 1],
}

#: The factors that would correct a height.
_HEIGHTS = {"its z points down, as in north-east-down; both must point up": -1.0} | {
    f"they are in {unit}; state that with a title like height_{unit}": METRES[unit]
    for unit in ("mm", "cm", "ft")
}


def measure_slip(points: npt.NDArray[np.complex128], headings: FloatArray) -> float:
    """Return the metres that a robot moves off its body's best axis, in either direction."""
    steps = np.diff(points)
    usual = np.quantile(abs(steps), 0.95, method="lower")
    lengths = np.minimum(abs(steps), usual)  # a jump counts as one step
    return float(lengths.sum() - abs(lengths @ np.exp(2j * (np.angle(steps) - headings[1:]))))


def doubt_pace(odometries: Collection[Sequence[Entry]], titles: Sequence[str]) -> Iterator[str]:
    """Tell if the robots are so slow that the times in the columns `titles` cannot be seconds."""
    speeds = list[float]()
    for poses in odometries if titles else ():
        rows = np.array(sorted((pose.time, *pose.numbers[:3]) for pose in poses))
        rows = rows[abs(rows[:, 1:]).max(axis=1) < MAX_POSITION_METRES]
        steps = np.diff(rows[np.unique(rows[:, 0], return_index=True)[1]], axis=0)
        metres = np.linalg.norm(steps[:, 1:], axis=1)
        if np.count_nonzero(metres) > MIN_STEPS and np.ptp(rows[:, 1:], axis=0).max() > 1:
            # It covers half of its way below this speed, however long it rests or far it jumps.
            ways = metres.clip(max=np.quantile(metres[metres > 0], 0.95))
            speeds.append(
                np.quantile(metres / steps[:, 0], 0.5, weights=ways, method="inverted_cdf")
            )
    if speeds and (speed := max(speeds)) < _MIN_SPEED:
        unit = "ms" if speed > _MIN_SPEED / 1e3 else "us" if speed > _MIN_SPEED / 1e6 else "ns"
        names = shlex.quote(",".join(f"{title}=time_{unit}" for title in titles))
        cause = f"the robots move at {speed:.1g} m/s, so the times may be in {unit}"
        yield f"{cause}; if so, give --rename {names}"


def doubt_yaws(tracks: Mapping[str, Track]) -> Iterator[str]:
    """Name the robots whose yaw follows their direction of travel only with other axes."""
    robots = defaultdict[str, list[str]](list)
    for robot, (times, points, quaternions) in tracks.items():
        kept = np.unique(times // 0.5, return_index=True)[1]  # shorter steps are mostly noise
        ahead = Rotation.from_quat(quaternions[kept]).apply([1, 0, 0])
        yaws, slips = np.angle(ahead @ _PLANES[""]), {}
        for cause, plane in _PLANES.items() if len(kept) > MIN_STEPS else ():
            path = np.asarray(points[kept] @ plane, np.complex128)
            if (length := abs(np.diff(path)).sum()) > 1:  # any constant yaw fits a straight path
                slips[cause] = [measure_slip(path, own) / length + 0.01 for own in (yaws, 0 * yaws)]
        best = min(slips, key=slips.__getitem__, default="")
        if best and SLIP_MARGIN * slips[best][0] < min(slips[best][1], slips.get("", [1])[0]):
            robots[best].append(robot)
    for cause, names in robots.items():
        subject = f"the yaw of {list_names(sort_ids(names))}"
        yield f"{subject} fits the direction of travel only if {cause}"


def collect_heights(entries: Iterable[Entry]) -> dict[str, FloatArray]:
    """Return the times and the metres (2, samples) of each robot's heights."""
    series = defaultdict[str, list[tuple[float, float]]](list)
    for entry in entries:
        if entry.sort == "height":
            series[entry.robot].append((entry.time, entry.numbers[0]))
    return {robot: np.array(rows).T for robot, rows in series.items()}


def doubt_heights(entries: Sequence[Entry], tracks: Mapping[str, Track]) -> Iterator[str]:
    """Name the robots whose heights follow their odometry only with another sign or unit."""
    robots = defaultdict[str, list[str]](list)
    for robot, (times, heights) in collect_heights(entries).items():
        z = tracks[robot].locate(times)[:, 2]
        misses = {cause: np.std(factor * heights - z) for cause, factor in _HEIGHTS.items()}
        best = min(misses, key=misses.__getitem__)
        if SLIP_MARGIN * misses[best] + _LEVEL < min(np.std(heights - z), 1.5 * np.std(z)):
            robots[best].append(robot)
    for cause, names in robots.items():
        yield f"the heights of {list_names(sort_ids(names))} follow the odometry only if {cause}"


def stays_level(entries: Sequence[Entry]) -> bool:
    """Tell whether no robot's odometry climbs, and nothing else has a height."""
    heights = defaultdict[str, list[float]](list)
    for entry in entries:
        if entry.sort == "odometry":
            heights[entry.robot].append(entry.numbers[2])
        elif entry.sort == "height":
            return False
    return all(max(own) - min(own) < _LEVEL for own in heights.values())


def stays_low(entries: Sequence[Entry]) -> bool:
    """Tell whether all odometry stays as near to z = 0 as that of a rover would."""
    return all(abs(entry.numbers[2]) < _LOW for entry in entries if entry.sort == "odometry")
