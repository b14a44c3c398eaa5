"""The errors of uncalibrated UWB ranges. Units are metres and seconds.

The constants fit the 27 pairs of radios that the TIERS lab of the University of Turku recorded
under motion capture (Yu et al., arXiv 2303.17207 and 2304.06264).
"""

import numpy as np

#: The time between two ranges of a pair.
RANGE_PERIOD = 0.14

#: Each radio lengthens all its ranges by an offset, which has a gamma distribution.
OFFSET_SHAPE, OFFSET_SCALE = 2.5, 0.09

#: The standard deviations of a pair's own offset, and of the noise of each range.
PAIR_OFFSET, NOISE = 0.07, 0.055

#: Reflections add a log-normal detour: its median, the deviation of its logarithm, and its memory.
DETOUR, DETOUR_SPREAD, DETOUR_SECONDS = 0.14, 0.65, 2.5


class Radios:
    """Draws the errors between all pairs of `count` radios. Both ends get the same range."""

    def __init__(self, count: int, rng: np.random.Generator) -> None:
        self._count, self._rng = count, rng
        own = rng.gamma(OFFSET_SHAPE, OFFSET_SCALE, count)
        self._offsets = own + own[:, None] + PAIR_OFFSET * self._draw_normals()
        self._reflections = self._draw_normals()

    def draw_errors(self) -> np.ndarray:
        """Return the errors (count, count) of the next period."""
        kept = np.exp(-RANGE_PERIOD / DETOUR_SECONDS)
        self._reflections = kept * self._reflections + np.sqrt(1 - kept**2) * self._draw_normals()
        detours = np.exp(DETOUR_SPREAD * self._reflections) - np.exp(DETOUR_SPREAD**2 / 2)
        return self._offsets + DETOUR * detours + NOISE * self._draw_normals()

    def _draw_normals(self) -> np.ndarray:
        upper = np.triu(self._rng.normal(size=(self._count, self._count)), 1)
        return upper + upper.T
