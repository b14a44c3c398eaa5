"""The sheaf check: true rotations compose to the identity around every triangle.

An open triangle has a false link, but does not show which. A link's *trust* is therefore the share
of its triangles that close, each weighted by the trust in its two other links. This is cycle-edge
message passing (Lerman and Shi, 2022), with a threshold in place of their exponential.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import CountingCore
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import Parts, get_rotation, overlap
from tmesh.support.compiled import compiled

#: The most triangles that judge one link. Time and memory thus grow only with the links.
MAX_TRIANGLES = 32

#: A triangle closes within this multiple of the squared tolerance: half of it for each link.
CLOSING = 1.5

#: Each link starts with this much of an average triangle. In an honest mesh, a link without any
#: triangle thus has full trust.
PRIOR = 0.1

#: Each round raises the shares to its power, so that doubtful links lose their vote.
POWERS = (1, 2, 3, 4, 4, 4, 4, 4)

#: The weight of a link that only one end reports, since one liar suffices to invent it.
ONE_SIDED = 1 / 1024

_BATCH, _STAND_INS = 1 << 14, 30

#: A row for each triangle of each link: that link, and the two others.
_Sides = npt.NDArray[np.int32]


class Triangles(NamedTuple):
    """The result of the sheaf check, for each of m links."""

    closed: IntArray  #: (m,): its triangles that close
    total: IntArray  #: (m,): its triangles, at most `MAX_TRIANGLES`
    trust: FloatArray  #: (m,): from 0 to 1
    noise: float  #: the mean squared error of a link in rad², by the closed triangles


def check_triangles(links: Links, core: CountingCore) -> Triangles:
    """Compose the rotations around the triangles of each link, and derive its trust."""
    count, adjacency = len(links), links.adjacency
    sides, marks = np.empty((count * MAX_TRIANGLES, 3), np.int32), np.full((2, links.agents), -1)
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours
    sides = sides[: _list_triangles(*arrays, MAX_TRIANGLES, marks, sides)]
    turns, misses = core.quantise_both_ways(links.rotations), np.empty(len(sides))
    for start in range(0, len(sides), _BATCH):
        batch = sides[start : start + _BATCH]
        detours = core.run_compose(turns.take(batch[:, 1], axis=0), turns.take(batch[:, 2], axis=0))
        _close_triangles(turns, detours, batch, misses[start:])
    closes = misses <= CLOSING * links.limit
    trust, share = np.ones(count), (np.count_nonzero(closes) + 1) / (len(closes) + 1)
    for power in POWERS:
        sums = np.full((2, count), [[PRIOR * share], [PRIOR]])
        _sum_votes(sides, closes, trust, sums)
        trust = np.multiply.reduce([sums[0] / sums[1]] * power)
    closed, total = (
        np.bincount(judged, minlength=count) for judged in (sides[closes, 0], sides[:, 0])
    )
    # A tolerance is four times the noise, and stands in for it where triangles are few.
    squares = motions.sum_all(misses[closes]) / 3 + _STAND_INS * links.limit / 16
    return Triangles(closed, total, trust, float(squares / (closed.sum() + _STAND_INS)))


@compiled
def _list_triangles(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    most: int,
    marks: IntArray,
    out: _Sides,
) -> int:
    """Write each link and each of its detours of two links as a row of `out`; count the rows.

    A link that leads into its higher end has m added to its number.
    """
    rows, count = 0, len(links) // 2
    for i in range(len(starts) - 1):
        for slot in range(starts[i], starts[i + 1]):
            marks[0, neighbours[slot]], marks[1, neighbours[slot]] = i, links[slot]
        for slot in range(starts[i], starts[i + 1]):
            j, last = neighbours[slot], rows + most
            degree = starts[j + 1] - starts[j]
            if (degree, j) > (starts[i + 1] - starts[i], i):
                continue  # the end with fewer neighbours is searched
            # Each link starts at another neighbour, or the lowest agents would judge all links.
            far = starts[j] + links[slot] * 40503 % degree
            for _ in range(degree):
                far = far + 1 if far + 1 < starts[j + 1] else starts[j]
                k = neighbours[far]
                if marks[0, k] == i:
                    out[rows, 0] = links[slot] + count * (i > j)
                    out[rows, 1] = marks[1, k] + count * (i > k)
                    out[rows, 2] = links[far] + count * (k > j)
                    rows += 1
                    if rows == last:
                        break
    return rows


@compiled
def _close_triangles(turns: Parts, detours: Parts, sides: _Sides, out: FloatArray) -> None:
    """Write the squared chord between each link and its detour; strip `sides` of directions."""
    for row in range(len(sides)):
        direct, detour = get_rotation(turns.T, sides[row, 0]), get_rotation(detours.T, row)
        cosine, lengths = float(overlap(direct, detour)), float(overlap(direct, direct))
        out[row] = 4 * (1 - cosine * cosine / (lengths * overlap(detour, detour)))
        for side in range(3):
            sides[row, side] -= len(turns) // 2 * (sides[row, side] >= len(turns) // 2)


@compiled
def _sum_votes(sides: _Sides, closes: BoolArray, trust: FloatArray, sums: FloatArray) -> None:
    """Add the weights of each link's closed triangles, and of all its triangles, to `sums`."""
    for row in range(len(sides)):
        weight = trust[sides[row, 1]] * trust[sides[row, 2]]
        sums[0, sides[row, 0]] += weight * closes[row]
        sums[1, sides[row, 0]] += weight
