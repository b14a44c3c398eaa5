"""Finds the ranges and heights that a logger only repeats, or that rest at a sensor's bound."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from tmesh.core.numeric import FloatArray
from tmesh_robots.poses.logs.entries import Entry
from tmesh_robots.poses.logs.log import Track

#: Odometry may err by so many metres while a reading honestly stays.
_SLACK = 0.3

#: Its z drifts by fewer metres a second.
_MAX_DRIFT = 0.02


def list_repeats(entries: Sequence[Entry], tracks: Mapping[str, Track]) -> list[int]:
    """Return the indices of the `entries` that repeat a reading to the digit, despite motion."""
    series = defaultdict[tuple[str, str], list[int]](list)
    for index, entry in enumerate(entries):
        if entry.sort in ("range", "height"):
            series[entry.robot, entry.target].append(index)
    repeats = list[int]()
    for (robot, target), indices in series.items():
        times, metres = np.array([(entries[k].time, entries[k].numbers[0]) for k in indices]).T
        ends = np.array([tracks[end].locate(times) for end in (robot, target) if end in tracks])
        for run in _list_held_runs(times, metres, ends if target else ends[..., 2:]):
            repeats += indices[run]
    return sorted(repeats)


def _list_held_runs(times: FloatArray, metres: FloatArray, ends: FloatArray) -> Iterator[slice]:
    """Yield the repeats within one series. Its moving `ends` are (ends, samples, axes).

    A formation or a circle keeps a true range constant. But noise would still change the reading,
    and it would not end in a jump. A true height stays only while the odometry's z drifts.
    """
    starts, is_height = np.flatnonzero(np.diff(metres, prepend=np.nan)), ends.shape[-1] == 1
    if len(starts) in (1, len(metres)):
        return
    resolution, jerks = np.diff(np.unique(metres)).min(), np.diff(metres[starts], 3)
    is_noisy = 3 * np.count_nonzero(jerks[1:] * jerks[:-1] < -8 * resolution**2) > len(jerks)
    for start, end in zip(starts, [*starts[1:], len(metres)], strict=True):
        if end - start <= 2:
            continue
        steps = np.diff(ends[:, start:end], axis=1)
        steps[:, np.linalg.norm(steps, axis=-1).sum(axis=0).argmax()] = 0  # it may be a reset
        moved = np.linalg.norm(steps.cumsum(axis=1), axis=-1).max()
        # A robot that passes a radio moves this far before a coarse reading has to change.
        chord = resolution if is_height else np.sqrt(8 * metres[start] * resolution)
        climbs = is_height and moved > _MAX_DRIFT * (times[end - 1] - times[start])
        stride = np.linalg.norm(np.ptp(ends[:, end - 1 : end + 1], axis=1), axis=-1).sum()
        jump = np.ptp(metres[end - 1 : end + 1]) - 2 * resolution - stride
        if ((is_noisy or climbs) and moved > _SLACK + chord) or min(jump, moved) > _SLACK:
            yield slice(start + 1, end)
