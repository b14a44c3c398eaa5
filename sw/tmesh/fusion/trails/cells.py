"""A trail's measurements, sorted into a *cell* for each step, and their reduction to an instant.

Times count in steps. A sample is its time, followed by its numbers in metres.
"""

import math
from typing import NamedTuple, TypeAlias

from tmesh.fusion.maps.sightings import MAX_METRES, Key
from tmesh.fusion.trails.odometry import MAX_GAP, MAX_OFFSET, Instant, Odometry, rotate

Sample: TypeAlias = tuple[float, ...]

#: The sorts of measurement. Heights and positions have the target 0.
RANGES, SIGHTINGS, HEIGHTS, POSITIONS = range(4)

#: A cell keeps, for each sort and target, the samples nearest to its middle.
MAX_SAMPLES, _MAX_TARGETS = 9, 256

#: A median takes the samples that are at most this many steps farther away than the nearest one.
_WINDOW = 0.21

#: A range is extrapolated by at most this many steps.
_MAX_EXTRAPOLATION = 0.26

#: A range depends on this many cells to either side.
REACH = 2


class Measured(NamedTuple):
    """What a robot measured at one instant. Vectors have the axes of the odometry."""

    ranges: dict[Key, float]
    sightings: dict[Key, Sample]  #: the delay, and the vector from the instant's point
    height: float | None
    position: Sample | None  #: as measured, and then the way from the instant's point to there
    last_cell: int  #: no later cell affects these


class Cell:
    """The samples within half a step of `middle`."""

    __slots__ = ("_medians", "middle", "samples")

    def __init__(self, middle: int) -> None:
        self.middle = middle
        self.samples: tuple[dict[Key, list[Sample]], ...] = ({}, {}, {}, {})
        self._medians: dict[Key, Sample] | None = None

    def add(self, sort: int, target: Key, sample: Sample) -> None:
        """Keep `sample`, unless the cell is full of nearer ones."""
        self._medians = None
        samples = self.samples[sort].get(target)
        if samples is None:
            if len(self.samples[sort]) < _MAX_TARGETS:
                self.samples[sort][target] = [sample]
            return
        samples.append(sample)
        if len(samples) > MAX_SAMPLES:
            samples.sort()
            del samples[0 if self.middle - samples[0][0] > samples[-1][0] - self.middle else -1]

    @property
    def medians(self) -> dict[Key, Sample]:
        """For each target, the median time and the median range of the samples near the middle.

        While a range rises or falls, its median is its value at the median time.
        """
        if self._medians is None:
            self._medians = {
                target: samples[0] if len(samples) == 1 else _reduce(samples, self.middle)
                for target, samples in self.samples[RANGES].items()
            }
        return self._medians


def reduce_cells(
    cells: dict[int, Cell], odometry: Odometry, instant: Instant, start: float
) -> Measured:
    """Reduce the measurements around `instant`, of a trail that began at the time `start`.

    The newest pose, which lies off the grid, takes the cell of the next instant.
    """
    time, (x, y, z) = instant.time, instant.pose[:3]
    cell = cells.get(math.ceil(time))
    if cell is None:
        return Measured({}, {}, None, None, math.ceil(time))
    ranges: dict[Key, float] = {}
    consulted = {cell.middle}
    for target, (moment, metres) in cell.medians.items():
        if abs(moment - time) < 1e-3:
            ranges[target] = metres
        elif (moved := _move_range(cells, cell, target, time, consulted)) is not None:
            ranges[target] = moved
    if not any(cell.samples[SIGHTINGS:]):
        return Measured(ranges, {}, None, None, max(consulted))
    carried: dict[int, dict[Key, Sample]] = {SIGHTINGS: {}, HEIGHTS: {}, POSITIONS: {}}
    for sort, medians in carried.items():
        for target, samples in cell.samples[sort].items():
            rows: list[Sample] = []
            for moment, *numbers in samples:
                if abs(moment - time) > 0.5 or not (pose := odometry.find_pose(moment, start)):
                    continue
                u, v, w = pose[0] - x, pose[1] - y, pose[2] - z
                if sort == SIGHTINGS:
                    a, b, c = rotate(pose, *numbers)
                    rows.append((moment - time, a + u, b + v, c + w))
                elif sort == HEIGHTS:
                    rows.append((moment - time, numbers[0] - w))
                else:
                    rows.append((moment - time, *numbers, u, v, w))
            if rows:
                medians[target] = _reduce(rows, 0)
    height, position = carried[HEIGHTS].get(0), carried[POSITIONS].get(0)
    return Measured(
        ranges,
        carried[SIGHTINGS],
        height[1] if height else None,
        position[1:] if position else None,
        max(consulted),
    )


def _reduce(samples: list[Sample], time: float) -> Sample:
    """Return the median of each number, over the samples near `time`."""
    offsets = [abs(sample[0] - time) for sample in samples]
    limit = min(offsets) + _WINDOW
    if max(offsets) > limit:
        samples = [sample for sample in samples if abs(sample[0] - time) <= limit]
    half = len(samples) // 2
    columns = map(sorted, zip(*samples, strict=True))
    return tuple([(numbers[half] + numbers[~half]) / 2 for numbers in columns])


def _move_range(
    cells: dict[int, Cell], cell: Cell, target: Key, time: float, consulted: set[int]
) -> float | None:
    """Move a median range to `time`, along the line to another cell's. Note the `consulted`."""
    moment, metres = cell.medians[target]
    offset = time - moment
    side = 1 if offset > 0 else -1
    for shift in (side, REACH * side, -side):
        consulted.add(cell.middle + shift)
        other = cells.get(cell.middle + shift)
        if other and (median := other.medians.get(target)):
            gap = median[0] - moment
            is_between = 0 < offset / gap <= 1 and abs(gap) <= MAX_GAP if gap else False
            if is_between or (abs(offset) <= _MAX_EXTRAPOLATION and 0.5 <= abs(gap) <= MAX_GAP):
                return min(max(metres + (median[1] - metres) * offset / gap, 0.0), MAX_METRES)
    return metres if abs(offset) <= MAX_OFFSET else None
