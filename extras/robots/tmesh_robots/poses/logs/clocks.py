"""Chooses between the stamps of messages and their times of receipt, for tables and bags.

A stamp is free of the transport's delay, but only the recorder's clock is sure to be shared.
Times are whole nanoseconds here. A *lag* is a time of receipt minus its stamp.
"""

import statistics
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from scipy.ndimage import median_filter

from tmesh.core.numeric import FloatArray
from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids

#: Sources share a clock if their lags differ by no more than this.
MAX_LAG_SPREAD = 10**9

#: A lasting change of a lag by more than this is no jitter.
_MAX_JITTER = 150_000_000

#: The number of successive lags whose median outvotes a wild stamp.
_WINDOW = 5

#: Times of receipt with their stamps.
_Samples = Sequence[tuple[int, int]]


class _Curve(NamedTuple):
    """The stamp of a clock at each time of receipt."""

    received: FloatArray
    stamps: FloatArray

    def find_stamp(self, received: int) -> float:
        """Interpolate the stamp. Beyond its ends, the clock keeps its pace."""
        within = min(max(received, self.received[0]), self.received[-1])
        stamp = float(np.interp(within, self.received, self.stamps))
        return stamp if within == received else stamp + (received - within) * self.measure_pace()

    def measure_pace(self, quantile: float = 0.5) -> float:
        """Return a quantile of the clock's seconds in a second of the recorder."""
        stride = len(self.stamps) // 16 or 1
        waits, advances = (np.diff(times[::stride]) for times in self)
        return float(np.quantile(advances / np.maximum(waits, 1), quantile)) if len(waits) else 1.0


class LogClock:
    """The clock of a log, from each source's times of receipt and stamps. An unset stamp is 0."""

    def __init__(self, sources: Mapping[str, _Samples]) -> None:
        self.notes: list[str] = []
        stamped = {name: sorted(each for each in own if each[1]) for name, own in sources.items()}
        stamped = {name: own for name, own in stamped.items() if own and not _is_frozen(own)}
        lags = {name: _find_lags(own) for name, own in stamped.items()}
        #: Whether each source lags the recorder alike at its start and at its end.
        self.is_steady = all(abs(b - a) <= MAX_LAG_SPREAD for a, b in lags.values())
        self._doubted, self._is_shared, self._lag = sources.keys() - stamped.keys(), True, 0
        # A source without samples keeps its own times, which are the recorder's.
        may_follow = not self.is_steady and all(sources.values())
        self._simulator = _follow_simulator(stamped.values()) if may_follow else None
        if self._simulator:
            pace = f"{self._simulator.measure_pace():.2g} times the recorder's pace"
            self.notes.append(f"the stamps count as a simulator's, which pauses or runs at {pace}")
            return
        stepping = [name for name, own in stamped.items() if _has_step(own)]
        self._doubted.update(stepping)
        lags |= dict.fromkeys(self._doubted, (0, 0))
        starts, ends = ([each[side] for each in lags.values()] for side in (0, 1))
        self._is_shared = (
            len(self._doubted) < len(sources) and max(starts) - min(starts) <= MAX_LAG_SPREAD
        )
        self._lag = min(starts) if self._is_shared else 0
        if not self._is_shared:
            self.notes.append("times are the recorder's, as the messages' stamps share no clock")
            return
        if stepping:
            cause = f"the clock steps in {list_names(sort_ids(stepping))}"
            self.notes.append(f"{cause}, so the recorder's times replace those stamps")
        if (spread := max(max(each) - min(each) for each in (starts, ends))) > MAX_LAG_SPREAD / 4:
            cause = f"some stamps lag their recording by {spread / 1e9:.1f} s more than others"
            self.notes.append(f"{cause}; unless that is a delay, the robots' clocks differ")

    def choose_time(self, source: str, received: int, stamp: int) -> int:
        """Return the time of a source's message, in microseconds."""
        is_trusted = stamp and self._is_shared and source not in self._doubted
        if not is_trusted and self._simulator:
            stamp = round(self._simulator.find_stamp(received))
        elif not is_trusted:
            stamp = received - self._lag
        return (stamp + 500) // 1000


def _follow_simulator(sources: Collection[_Samples]) -> _Curve | None:
    """Return the clock of all sources, if they lag alike at the same time and it never jumps."""
    merged, *others = sorted(sources, key=len, reverse=True)
    curve = _trace_curve(merged)
    for samples in others:
        start, end = merged[0][0], merged[-1][0]
        within = [each for each in samples if start <= each[0] <= end] or samples
        for probes in within[:_WINDOW], within[-_WINDOW:]:
            offset = statistics.median(stamp - curve.find_stamp(at) for at, stamp in probes)
            if abs(offset) > MAX_LAG_SPREAD:
                return None
        if outside := [each for each in samples if not start <= each[0] <= end]:
            curve = _trace_curve(merged := sorted([*merged, *outside]))
    pace, (waits, advances) = curve.measure_pace(), map(np.diff, curve)
    fastest = max(curve.measure_pace(0.75), 1) ** 2  # a fast simulator's pace varies widely
    if (advances < -_MAX_JITTER).any() or (advances > fastest * waits + MAX_LAG_SPREAD).any():
        return None
    # One source that starts on the recorder's clock, and keeps its pace, was merely delayed.
    is_delay = not others and abs(_find_lags(merged)[0]) <= MAX_LAG_SPREAD and abs(pace - 1) < 0.05
    return None if is_delay else curve


def _trace_curve(samples: _Samples) -> _Curve:
    received, stamps = np.array(samples, float).T.copy()
    return _Curve(received, received - median_filter(received - stamps, _WINDOW, mode="nearest"))


def _find_lags(samples: _Samples) -> tuple[int, int]:
    """Return a source's first and last lag."""
    window = min(_WINDOW, (len(samples) + 1) // 2)
    first, last = ([a - b for a, b in part] for part in (samples[:window], samples[-window:]))
    return statistics.median_low(first), statistics.median_low(last)


def _is_frozen(samples: _Samples) -> bool:
    """Tell whether a driver never renews its stamp."""
    (start, first), (end, last) = samples[0], samples[-1]
    return first == last and end - start > MAX_LAG_SPREAD


def _has_step(samples: _Samples) -> bool:
    """Tell whether the stamps jump for good. With a new delay, the receipts jump instead."""
    lags = [received - stamp for received, stamp in samples]
    for at in range(2, len(samples) - 1):
        if abs(lags[at] - lags[at - 1]) > _MAX_JITTER:
            before, after = lags[max(at - _WINDOW, 0) : at], lags[at : at + _WINDOW]
            is_lasting = max(min(after) - max(before), min(before) - max(after)) > _MAX_JITTER
            period = (samples[at - 1][1] - samples[at - len(before)][1]) / (len(before) - 1)
            received, stamp = (b - a for a, b in zip(samples[at - 1], samples[at], strict=True))
            if is_lasting and (stamp < 0 or abs(stamp - period) > abs(received - period)):
                return True
    return False
