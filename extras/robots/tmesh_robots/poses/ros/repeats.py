"""Recognising the ranges that a driver merely repeats while its radio is silent."""

import math
from collections.abc import Hashable, Sequence

#: A fine radio's range changes before its robot has moved this many metres.
MAX_HELD_METRES = 0.2

#: A radio is fine once its range has changed by so many metres. Less is the rounding of a constant.
MIN_STEP, MAX_STEP = 0.0005, 0.045

#: The most pairs of radios, since a live topic may name any number.
MAX_PAIRS = 4096


class RepeatFilter:
    """Remembers each pair's last range. A coarse radio's repeats count, as do a constant's."""

    def __init__(self) -> None:
        #: The robot's newest position in its odometry.
        self.position: Sequence[float] = (0, 0, 0)
        #: For each pair: its range, the position at which that first came, and whether it is fine.
        self._pairs: dict[Hashable, tuple[float, Sequence[float], bool]] = {}

    def is_held(self, pair: Hashable, metres: float) -> bool:
        """Take a pair's range, and tell whether it is no new measurement."""
        if len(self._pairs) > MAX_PAIRS:
            self._pairs.clear()
        last, start, is_fine = self._pairs.setdefault(pair, (metres, self.position, False))
        if metres == last:
            return is_fine and math.dist(start, self.position) > MAX_HELD_METRES
        is_fine = is_fine or MIN_STEP < abs(metres - last) < MAX_STEP
        self._pairs[pair] = metres, self.position, is_fine
        return False
