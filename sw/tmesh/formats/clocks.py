"""Chooses between the stamps of messages and their times of receipt, for tables and bags.

A stamp is free of the transport's delay, but only the recorder's clock is sure to be shared.
Times are whole nanoseconds here. A *lag* is a time of receipt minus its stamp.
"""

import statistics
from collections.abc import Mapping, Sequence

from tmesh.formats.messages import list_names
from tmesh.formats.tables.ids import sort_ids

#: Sources share a clock if their lags differ by no more than this.
MAX_LAG_SPREAD = 10**9

#: A lasting change of a lag by more than this is no jitter.
_MAX_JITTER = 150_000_000

#: The number of successive lags whose median outvotes a wild stamp.
_WINDOW = 5


class LogClock:
    """The clock of a log, from each source's times of receipt and stamps. An unset stamp is 0."""

    def __init__(self, sources: Mapping[str, Sequence[tuple[int, int]]]) -> None:
        self.notes: list[str] = []
        self._doubted, stepping, starts, ends = set(sources), [], [], []
        for name, samples in sources.items():
            samples, lags = sorted(sample for sample in samples if sample[1]), [0]
            if _has_step(samples):
                stepping.append(name)
            elif samples and not _is_frozen(samples):
                self._doubted.remove(name)
                lags = [received - stamp for received, stamp in samples]
            window = min(_WINDOW, (len(lags) + 1) // 2)
            starts.append(statistics.median_low(lags[:window]))
            ends.append(statistics.median_low(lags[-window:]))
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
        if (spread := max(max(lags) - min(lags) for lags in (starts, ends))) > MAX_LAG_SPREAD / 4:
            cause = f"some stamps lag their recording by {spread / 1e9:.1f} s more than others"
            self.notes.append(f"{cause}; unless that is a delay, the robots' clocks differ")

    def choose_time(self, source: str, received: int, stamp: int) -> int:
        """Return the time of a source's message, in microseconds."""
        is_trusted = stamp and self._is_shared and source not in self._doubted
        return ((stamp if is_trusted else received - self._lag) + 500) // 1000


def _is_frozen(samples: Sequence[tuple[int, int]]) -> bool:
    """Tell whether a driver never renews its stamp."""
    (start, first), (end, last) = samples[0], samples[-1]
    return first == last and end - start > MAX_LAG_SPREAD


def _has_step(samples: Sequence[tuple[int, int]]) -> bool:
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
