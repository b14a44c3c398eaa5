"""The sheaf check: true rotations compose to the identity around every triangle.

An open triangle has a false link, but does not show which. A link's *trust* is therefore the share
of its triangles that close, each weighted by the trust in its two other links. This is cycle-edge
message passing (Lerman and Shi, 2022), with a threshold in place of their exponential.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.counting import FusionCore
from tmesh.fusion.density.thresholds import THRESHOLDS
from tmesh.fusion.density.weights import raise_weights
from tmesh.fusion.sheaf.links import Links
from tmesh.fusion.sheaf.motions import Parts, get_rotation, overlap
from tmesh.support.compiled import compiled_when_hot

#: The triangles in one call of the core. Their rotations fit a processor's cache.
_BATCH = 1 << 13

#: A row for each triangle of each link: that link, and the two others. A link's rows are
#: consecutive. Indices without a sign spare Numba a test for negative ones.
_Sides = npt.NDArray[np.uint32]


class Triangles(NamedTuple):
    """The result of the sheaf check, for each of m links."""

    closed: IntArray  #: (m,): its triangles that close
    total: IntArray  #: (m,): its triangles; `check_triangles` stops at `THRESHOLDS.max_triangles`
    trust: FloatArray  #: (m,): from 0 to 1
    noise: float  #: the mean squared error of a link in rad², by the closed triangles

    def measure_noise(self, limit: float) -> float:
        """Return `noise` without its share of the stated noise, unless no triangle closes."""
        prior, count = THRESHOLDS.noise_prior_triangles, int(self.closed.sum())
        excess = self.noise - limit * THRESHOLDS.stated_noise
        return max(self.noise + excess * prior / count, 0) if count else self.noise


def check_triangles(links: Links, core: FusionCore) -> Triangles:
    """Compose the rotations around the triangles of each link, and derive its trust."""
    count = len(links)
    adjacency = links.adjacency
    arrays = adjacency.starts, adjacency.links, adjacency.neighbours
    marks = np.full(links.agents, -1)
    total = np.zeros(count, np.int64)
    sides = np.empty((count * THRESHOLDS.max_triangles, 3), np.uint32)
    sides = sides[: _list_triangles(*arrays, THRESHOLDS.max_triangles, marks, total, sides)]

    rotations = core.quantise_both_ways(links.rotations)
    limit = 3 * THRESHOLDS.closure_per_link * links.limit
    closes = np.empty(len(sides), np.bool_)
    closed = np.zeros_like(total)
    squares = 0.0
    for start in range(0, len(sides), _BATCH):
        batch = sides[start : start + _BATCH]
        detours = core.run_compose(*(rotations.take(batch[:, side], axis=0) for side in (1, 2)))
        squares = _close_triangles(
            rotations, detours, batch, limit, squares, closes[start:], closed
        )

    noise = estimate_noise(squares / 3, int(closed.sum()), links.limit)
    return Triangles(closed, total, _pass_messages(sides, closes, total), noise)


def estimate_noise(squares: float, count: int, limit: float) -> float:
    """Return a link's mean squared error, from the sum of `count` samples and the stated noise."""
    prior = THRESHOLDS.noise_prior_triangles
    return float((squares + prior * limit * THRESHOLDS.stated_noise) / (count + prior))


def _pass_messages(sides: _Sides, closes: BoolArray, total: IntArray) -> FloatArray:
    """Return the trust in each link, which has a `total` (m,) of triangles."""
    prior = THRESHOLDS.prior_triangles
    closed_share = (np.count_nonzero(closes) + 1) / (len(closes) + 1)
    trust = np.ones(len(total))
    for exponent in THRESHOLDS.trust_exponents:
        shares = np.full(len(total), prior * closed_share / prior)
        _share_votes(sides, closes, total, trust, prior * closed_share, prior, shares)
        trust = raise_weights(shares, exponent)
    return trust


@compiled_when_hot
def _list_triangles(
    starts: IntArray,
    links: IntArray,
    neighbours: IntArray,
    max_triangles: int,
    marks: IntArray,
    total: IntArray,
    out: _Sides,
) -> int:
    """Write each link and each of its detours of two links as a row of `out`; count the rows.

    A link that leads into its higher end has m added to its number. `marks` starts as −1, and
    holds the present agent's link to each neighbour.
    """
    rows = 0
    count = len(links) // 2
    for i in range(len(starts) - 1):
        for slot in range(starts[i], starts[i + 1]):
            marks[neighbours[slot]] = links[slot] + count * (i > neighbours[slot])
        for slot in range(starts[i], starts[i + 1]):
            j = neighbours[slot]
            degree = starts[j + 1] - starts[j]
            if (degree, j) > (starts[i + 1] - starts[i], i):
                continue  # the end with fewer neighbours is searched
            # Each link starts at another neighbour, or the lowest agents would judge all links.
            far = starts[j] + links[slot] * 40503 % degree
            first = rows
            for _ in range(degree):
                far = far + 1 if far + 1 < starts[j + 1] else starts[j]
                # Overwriting a row costs less than a branch that the processor cannot predict.
                out[rows, 2] = far
                rows += marks[neighbours[far]] >= 0
                if rows - first == max_triangles:
                    break
            total[links[slot]] = rows - first
            for row in range(first, rows):
                k = neighbours[out[row, 2]]
                out[row, 0] = links[slot] + count * (i > j)
                out[row, 1] = marks[k]
                out[row, 2] = links[out[row, 2]] + count * (k > j)
        for slot in range(starts[i], starts[i + 1]):
            marks[neighbours[slot]] = -1
    return rows


@compiled_when_hot
def _close_triangles(
    rotations: Parts,
    detours: Parts,
    sides: _Sides,
    limit: float,
    squares: float,
    closes: BoolArray,
    closed: IntArray,
) -> float:
    """Mark and count the triangles that close, and strip `sides` of their directions.

    Returns `squares` plus their errors, each the squared chord between a link and its detour.
    """
    count = len(closed)
    for row in range(len(sides)):
        direct = get_rotation(rotations.T, sides[row, 0])
        detour = get_rotation(detours.T, row)
        cosine = float(overlap(direct, detour))
        lengths = float(overlap(direct, direct))
        error = 4 * (1 - cosine * cosine / (lengths * overlap(detour, detour)))
        for side in range(3):
            sides[row, side] -= count * (sides[row, side] >= count)
        closes[row] = error <= limit
        closed[sides[row, 0]] += closes[row]
        squares += error if closes[row] else 0.0
    return squares


@compiled_when_hot
def _share_votes(
    sides: _Sides,
    closes: BoolArray,
    total: IntArray,
    trust: FloatArray,
    closed_prior: float,
    prior: float,
    out: FloatArray,
) -> None:
    """Write the weighted share of each link's triangles that close, unless it has none."""
    first = 0
    while first < len(sides):
        link = sides[first, 0]
        closed_weight = closed_prior
        total_weight = prior
        for row in range(np.uint64(first), np.uint64(first + total[link])):
            weight = trust[sides[row, 1]] * trust[sides[row, 2]]
            closed_weight += weight * closes[row]
            total_weight += weight
        out[link] = closed_weight / total_weight
        first += total[link]
