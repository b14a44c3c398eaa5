"""The sheaf check for links without a triangle, such as those of a grid: cycles of four links."""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.support.compiled import compiled_when_hot

#: The squares in one call of the core.
_BATCH = 1 << 13


def count_squares(links: Links, wanted: BoolArray, core: FusionCore) -> IntArray:
    """Count the closed squares (m,) of each of the `wanted` links."""
    count = len(links)
    adjacency = links.adjacency
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours, wanted
    limits = THRESHOLDS.max_squares, THRESHOLDS.max_square_steps
    sides = np.empty((np.count_nonzero(wanted) * THRESHOLDS.max_squares, 4), np.int64)
    sides = sides[: _list_squares(*arrays, *limits, np.full((2, links.agents), -1), sides)]

    rotations = core.quantise_both_ways(links.rotations)
    max_error = 4 * THRESHOLDS.closure_per_link * links.limit
    closes = np.empty(len(sides), np.bool_)
    for start in range(0, len(sides), _BATCH):
        a, b, c, d = rotations.take(sides[start : start + _BATCH].T, axis=0)
        paths = (motions.normalise(core.run_compose(*two).T) for two in ((a, b), (c, d)))
        closes[start : start + _BATCH] = motions.measure_chord(*paths) <= max_error
    return np.bincount(sides[closes, 0] % count, minlength=count)


@compiled_when_hot
def _list_squares(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    wanted: BoolArray,
    max_squares: int,
    max_steps: int,
    marks: IntArray,
    out: IntArray,
) -> int:
    """Write the paths i, j, k and i, h, k of each wanted link (i, j) as a row; count the rows.

    A link that leads into its higher end has m added to its number.
    """
    rows = 0
    count = len(wanted)
    for i in range(len(starts) - 1):
        for slot in range(starts[i], starts[i + 1]):
            marks[0, neighbours[slot]] = i
            marks[1, neighbours[slot]] = links[slot]
        for first in range(starts[i], starts[i + 1]):
            j = neighbours[first]
            last = rows + max_squares
            steps = max_steps
            if not wanted[links[first]]:
                continue
            if (starts[j + 1] - starts[j], j) > (starts[i + 1] - starts[i], i):
                continue  # the end with fewer neighbours is searched
            for second in range(starts[j], starts[j + 1]):
                k = neighbours[second]
                if steps <= 0:
                    break
                if k == i:
                    continue
                for third in range(starts[k], min(starts[k + 1], starts[k] + steps)):
                    h = neighbours[third]
                    steps = steps - 1
                    if marks[0, h] == i and h != j and rows < last:
                        out[rows, 0] = links[first] + count * (i > j)
                        out[rows, 1] = links[second] + count * (j > k)
                        out[rows, 2] = marks[1, h] + count * (i > h)
                        out[rows, 3] = links[third] + count * (h > k)
                        rows += 1
    return rows
