"""A trail's measurements, sorted into a *cell* for each step, and their reduction to a keyframe.

Times count in steps. A sample has the numbers of one measurement, in metres.
"""

import bisect
import itertools
import math
import statistics
from typing import NamedTuple, TypeAlias

from tmesh.fusion.maps.sightings import MAX_METRES, Key
from tmesh.fusion.trails.frontend.odometry import Keyframe, Odometry
from tmesh.fusion.trails.messages.report import rotate

Sample: TypeAlias = tuple[float, ...]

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
    time, (x, y, z) = keyframe.time, keyframe.pose[:3]
    cell = cells.get(math.ceil(time))
    if cell is None:
        return Measured({}, {}, {}, None, None)
    ranges, moments = {}, {}
    for target, stamps in cell.samples[RANGES].items():
        moment, metres = _choose_range(stamps, time)
        if abs(moment - time) <= 0.5:
            ranges[target] = metres
            if moment != time:
                moments[target] = moment
    if not any(cell.samples[SIGHTINGS:]):
        return Measured(ranges, moments, {}, None, None)
    carried: dict[int, dict[Key, Sample]] = {SIGHTINGS: {}, HEIGHTS: {}, POSITIONS: {}}
    for sort, medians in carried.items():
        width = 1 if sort == HEIGHTS else 3
        for target, stamps in cell.samples[sort].items():
            rows: list[Sample] = []
            for moment, repeats in stamps.items():
                if abs(moment - time) > 0.5 or not (pose := odometry.find_pose(moment, start)):
                    continue
                numbers = _merge_repeats(repeats, width)
                u, v, w = pose[0] - x, pose[1] - y, pose[2] - z
                if sort == SIGHTINGS:
                    a, b, c = rotate(pose, *numbers)
                    rows.append((moment - time, a + u, b + v, c + w))
                elif sort == HEIGHTS:
                    rows.append((moment - time, numbers[0] - w))
                else:
                    rows.append((moment - time, *numbers, u, v, w))
            if rows:
                medians[target] = _reduce(rows) if rows[1:] else rows[0]
    height, position = carried[HEIGHTS].get(0), carried[POSITIONS].get(0)
    return Measured(
        ranges,
        moments,
        carried[SIGHTINGS],
        height[1] if height else None,
        position[1:] if position else None,
    )


def _reduce(samples: list[Sample]) -> Sample:
    """Return the median of each number, over the samples whose delay, the first, is small."""
    offsets = [abs(sample[0]) for sample in samples]
    limit = min(offsets) + _WINDOW
    if max(offsets) > limit:
        samples = [sample for sample in samples if abs(sample[0]) <= limit]
    half = len(samples) // 2
    columns = map(sorted, zip(*samples, strict=True))
    return tuple([(numbers[half] + numbers[~half]) / 2 for numbers in columns])


def _choose_range(stamps: dict[float, Sample], time: float) -> tuple[float, float]:
    """Return the last stamp up to `time`, or else the first, and the median range around it.

    Later ranges thus never change the stamp. A rising or falling range must have no bias. So the
    median follows a Theil-Sen line, or, of few stamps, takes equally many from both sides.
    """
    if len(stamps) == 1:
        ((moment, repeats),) = stamps.items()
        return moment, _merge_repeats(repeats, 1)[0]
    times = sorted(stamps)
    index = max(bisect.bisect(times, time + _EPSILON) - 1, 0)
    moment, reach = times[index], abs(times[index] - time) + _WINDOW
    near = [(t - moment, *_merge_repeats(stamps[t], 1)) for t in times if abs(t - time) <= reach]
    if len(near) < _MIN_LINE:
        index = sum(offset < 0 for offset, _ in near)
        half = min(index, len(near) - index - 1)
        return moment, statistics.median(r for _, r in near[index - half : index + half + 1])
    pairs = itertools.combinations(near, 2)
    slope = statistics.median([(b - a) / max(u - t, _EPSILON) for (t, a), (u, b) in pairs])
    metres = statistics.median([r - slope * offset for offset, r in near])
    return moment, min(max(metres, 0.0), MAX_METRES)


def _merge_repeats(repeats: Sample, width: int) -> Sample:
    """Return the median of the samples with one stamp, each of which has `width` numbers."""
    if len(repeats) == width:
        return repeats
    return tuple([statistics.median(repeats[axis::width]) for axis in range(width)])
