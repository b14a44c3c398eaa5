"""Tests the guess that two ids name one radio, as ``R1`` and ``r1``, or ``dock/r1`` and ``r1``."""

from collections import defaultdict
from collections.abc import Iterable, Iterator

import numpy as np

#: The ranges to one radio agree within so many metres, if they are so many seconds apart.
_METRES, _SECONDS = 1.0, 0.5

#: Fewer ranges prove nothing.
_MIN_RANGES = 5


def list_false_aliases(ranges: Iterable[tuple[float, str, str, str, float]]) -> Iterator[str]:
    """Yield each robot or radio for which the ranges refute some alias.

    Each has its time, its measuring robot, the other end's id, that id's meaning, and its metres.
    No robot can move relative to itself, or have two distances to one radio at a time.
    """
    series = defaultdict[tuple[str, str], dict[str, list[tuple[float, float]]]](dict)
    for time, robot, written, meant, metres in ranges:
        if metres > 0:
            series[robot, meant].setdefault(written, []).append((time, metres))
    for (robot, meant), spellings in series.items():
        usual = meant if meant in spellings else min(spellings)
        known_times, known_metres = np.array(sorted(spellings[usual])).T
        for written, rows in spellings.items():
            times, metres = np.array(rows).T
            if written == meant or len(rows) < _MIN_RANGES:
                continue
            later = known_times.searchsorted(times - _SECONDS).clip(max=len(known_times) - 1)
            gaps = abs(metres - np.interp(times, known_times, known_metres))
            gaps = gaps[abs(times - known_times[later]) <= _SECONDS]
            moves = robot == meant and np.ptp(np.quantile(metres, [0.1, 0.9])) > _METRES / 2
            if moves or (len(gaps) >= _MIN_RANGES and np.median(gaps) > _METRES):
                yield meant
