"""A trail's measurements, sorted into a *cell* for each step, and their reduction to a keyframe.

Times count in steps. A sample has the numbers of one measurement, in metres.
"""

import bisect
import itertools
import math
from collections.abc import Sequence
from typing import NamedTuple

from tmesh_robots.poses.maps.sightings import MAX_METRES, Key
from tmesh_robots.poses.trails.frontend.odometry import Keyframe, Odometry
from tmesh_robots.poses.trails.messages.report import rotate

type Sample = tuple[float, ...]

#: The sorts of measurement. Heights and positions have the target 0.
RANGES, SIGHTINGS, HEIGHTS, POSITIONS = range(4)

#: For each sort and target, a cell keeps this many stamps around its middle, and samples of each.
_MAX_STAMPS, _MAX_REPEATS, _MAX_TARGETS = 9, 64, 256

#: A median takes the samples that are at most this many steps farther away than the nearest one.
_WINDOW = 0.21

#: A robust line needs this many stamps to withstand one outlier.
_MIN_LINE = 5

#: Times that differ by less than this many steps count as equal.
_EPSILON = 1e-4


class Measured(NamedTuple):
    """What a robot measured at one keyframe. Vectors have the axes of the odometry."""

    ranges: dict[Key, float]
    stamps: dict[Key, float]  #: of the ranges that lie off the keyframe's time
    sightings: dict[Key, Sample]  #: the delay, and the vector from the keyframe's point
    height: float | None
    position: Sample | None  #: as measured, and then the vector from the keyframe's point to there


class Cell:
    """The samples within half a step of `middle`, by sort, target and stamp."""

    __slots__ = ("middle", "samples")

    def __init__(self, middle: int) -> None:
        self.middle = middle
        self.samples: tuple[dict[Key, dict[float, Sample]], ...] = ({}, {}, {}, {})

    def add(self, sort: int, target: Key, time: float, numbers: Sample) -> None:
        """Keep a sample, unless the cell is full. The numbers of equal stamps follow each other."""
        stamps = self.samples[sort].get(target)
        if stamps is None:
            if len(self.samples[sort]) < _MAX_TARGETS:
                self.samples[sort][target] = {time: numbers}
        elif time not in stamps:
            stamps[time] = numbers
            if len(stamps) > _MAX_STAMPS:
                times = sorted(stamps)
                del stamps[times[0 if times[len(times) // 2] <= self.middle + _EPSILON else -1]]
        elif len(stamps[time]) < _MAX_REPEATS * len(numbers):
            stamps[time] += numbers


def reduce_cells(
    cells: dict[int, Cell], odometry: Odometry, keyframe: Keyframe, start: float
) -> Measured:
    """Reduce the measurements around `keyframe`, of a trail that began at the time `start`.

    The newest pose, which lies off the grid, takes the cell of the next keyframe.
    """
    time = keyframe.time
    cell = cells.get(math.ceil(time))
    if cell is None:
        return Measured({}, {}, {}, None, None)
    ranged, seen, heights, positions = cell.samples
    ranges, moments = {}, {}
    for target, stamps in ranged.items():
        if len(stamps) > 1:
            moment, metres = _choose_range(stamps, time)
        else:
            (moment,) = stamps
            metres = _find_median(stamps[moment])
        if moment == time:
            ranges[target] = metres
        elif abs(moment - time) <= 0.5:
            ranges[target], moments[target] = metres, moment
    sightings = {}
    for target, stamps in seen.items():
        if sighting := _carry(SIGHTINGS, stamps, odometry, keyframe, start):
            sightings[target] = sighting
    height = heights and _carry(HEIGHTS, heights[0], odometry, keyframe, start)
    position = positions and _carry(POSITIONS, positions[0], odometry, keyframe, start)
    return Measured(
        ranges,
        moments,
        sightings,
        height[1] if height else None,
        position[1:] if position else None,
    )


def _carry(
    sort: int, stamps: dict[float, Sample], odometry: Odometry, keyframe: Keyframe, start: float
) -> Sample | None:
    """Carry the samples of one target to `keyframe`. Return their median, after its delay."""
    time, origin = keyframe.time, keyframe.pose
    rows: list[Sample] = []
    for moment, repeats in stamps.items():
        if abs(moment - time) > 0.5 or not (pose := odometry.find_pose(moment, start)):
            continue
        numbers = _merge_repeats(repeats, 1 if sort == HEIGHTS else 3)
        u, v, w = pose[0] - origin[0], pose[1] - origin[1], pose[2] - origin[2]
        if sort == SIGHTINGS:
            a, b, c = rotate(pose, *numbers)
            rows.append((moment - time, a + u, b + v, c + w))
        elif sort == HEIGHTS:
            rows.append((moment - time, numbers[0] - w))
        else:
            rows.append((moment - time, *numbers, u, v, w))
    return _reduce(rows) if len(rows) > 1 else rows[0] if rows else None


def _reduce(samples: list[Sample]) -> Sample:
    """Return the median of each number, over the samples whose delay, the first, is small."""
    offsets = [abs(sample[0]) for sample in samples]
    limit = min(offsets) + _WINDOW
    if max(offsets) > limit:
        samples = [sample for sample in samples if abs(sample[0]) <= limit]
    return tuple(map(_find_median, zip(*samples, strict=True)))


def _choose_range(stamps: dict[float, Sample], time: float) -> tuple[float, float]:
    """Return the last stamp up to `time`, or else the first, and the median range around it.

    Later ranges thus never change the stamp. A rising or falling range must have no bias. So the
    median follows a Theil-Sen line, or, of few stamps, takes equally many from both sides.
    """
    times = sorted(stamps)
    index = max(bisect.bisect(times, time + _EPSILON) - 1, 0)
    moment, reach = times[index], abs(times[index] - time) + _WINDOW
    near = [(t - moment, _find_median(stamps[t])) for t in times if abs(t - time) <= reach]
    if len(near) < _MIN_LINE:
        index = sum(offset < 0 for offset, _ in near)
        half = min(index, len(near) - index - 1)
        return moment, _find_median([r for _, r in near[index - half : index + half + 1]])
    pairs = itertools.combinations(near, 2)
    slope = _find_median([(b - a) / max(u - t, _EPSILON) for (t, a), (u, b) in pairs])
    metres = _find_median([r - slope * offset for offset, r in near])
    return moment, min(max(metres, 0.0), MAX_METRES)


def _merge_repeats(repeats: Sample, width: int) -> Sample:
    """Return the median of the samples with one stamp, each of which has `width` numbers."""
    if len(repeats) == width:
        return repeats
    return tuple([_find_median(repeats[axis::width]) for axis in range(width)])


def _find_median(numbers: Sequence[float]) -> float:
    if len(numbers) == 1:
        return numbers[0]
    ascending, half = sorted(numbers), len(numbers) // 2
    return (ascending[half] + ascending[~half]) / 2
