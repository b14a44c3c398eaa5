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
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import raise_weights
from tmesh.fusion.sheaf import motions
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import Parts, get_rotation, overlap
from tmesh.support.compiled import compiled

#: The triangles in one call of the core.
_BATCH = 1 << 14

#: A row for each triangle of each link: that link, and the two others.
_Sides = npt.NDArray[np.int32]


class Triangles(NamedTuple):
    """The result of the sheaf check, for each of m links."""

    closed: IntArray  #: (m,): its triangles that close
    total: IntArray  #: (m,): its triangles, at most `THRESHOLDS.max_triangles`
    trust: FloatArray  #: (m,): from 0 to 1
    noise: float  #: the mean squared error of a link in rad², by the closed triangles


def check_triangles(links: Links, core: CountingCore) -> Triangles:
    """Compose the rotations around the triangles of each link, and derive its trust."""
    count = len(links)
    adjacency = links.adjacency
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours
    marks = np.full((2, links.agents), -1)
    sides = np.empty((count * THRESHOLDS.max_triangles, 3), np.int32)
    sides = sides[: _list_triangles(*arrays, THRESHOLDS.max_triangles, marks, sides)]

    rotations = core.quantise_both_ways(links.rotations)
    errors = np.empty(len(sides))
    for start in range(0, len(sides), _BATCH):
        batch = sides[start : start + _BATCH]
        detours = core.run_compose(*(rotations.take(batch[:, side], axis=0) for side in (1, 2)))
        _close_triangles(rotations, detours, batch, errors[start:])
    closes = errors <= 3 * THRESHOLDS.closure_per_link * links.limit

    closed = np.bincount(sides[closes, 0], minlength=count)
    total = np.bincount(sides[:, 0], minlength=count)
    prior = THRESHOLDS.noise_prior_triangles
    squares = motions.sum_all(errors[closes]) / 3 + prior * links.limit * THRESHOLDS.stated_noise
    noise = float(squares / (closed.sum() + prior))
    return Triangles(closed, total, _pass_messages(sides, closes, count), noise)


def _pass_messages(sides: _Sides, closes: BoolArray, count: int) -> FloatArray:
    """Return the trust in each of `count` links."""
    prior = THRESHOLDS.prior_triangles
    closed_share = (np.count_nonzero(closes) + 1) / (len(closes) + 1)
    trust = np.ones(count)
    for exponent in THRESHOLDS.trust_exponents:
        sums = np.full((2, count), [[prior * closed_share], [prior]])
        _sum_votes(sides, closes, trust, sums)
        trust = raise_weights(sums[0] / sums[1], exponent)
    return trust


@compiled
def _list_triangles(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    max_triangles: int,
    marks: IntArray,
    out: _Sides,
) -> int:
    """Write each link and each of its detours of two links as a row of `out`; count the rows.

    A link that leads into its higher end has m added to its number.
    """
    rows = 0
    count = len(links) // 2
    for i in range(len(starts) - 1):
        for slot in range(starts[i], starts[i + 1]):
            marks[0, neighbours[slot]] = i
            marks[1, neighbours[slot]] = links[slot]
        for slot in range(starts[i], starts[i + 1]):
            j = neighbours[slot]
            last = rows + max_triangles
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
def _close_triangles(rotations: Parts, detours: Parts, sides: _Sides, out: FloatArray) -> None:
    """Write the squared chord between each link and its detour; strip `sides` of directions."""
    for row in range(len(sides)):
        direct = get_rotation(rotations.T, sides[row, 0])
        detour = get_rotation(detours.T, row)
        cosine = float(overlap(direct, detour))
        lengths = float(overlap(direct, direct))
        out[row] = 4 * (1 - cosine * cosine / (lengths * overlap(detour, detour)))
        for side in range(3):
            sides[row, side] -= len(rotations) // 2 * (sides[row, side] >= len(rotations) // 2)


@compiled
def _sum_votes(sides: _Sides, closes: BoolArray, trust: FloatArray, sums: FloatArray) -> None:
    """Add the weights of each link's closed triangles, and of all its triangles, to `sums`."""
    for row in range(len(sides)):
        weight = trust[sides[row, 1]] * trust[sides[row, 2]]
        sums[0, sides[row, 0]] += weight * closes[row]
        sums[1, sides[row, 0]] += weight
