"""The steps that a skilled user adds to a solver for rotation averaging, in NumPy and SciPy.

A triangle filter and a tree of trusted links come before the solver, and withholding after it.
Quaternions are batches (4, …) of (w, x, y, z). An unknown frame is NaN.
"""

from typing import Any, NamedTuple

import numpy as np
from scipy import sparse
from scipy.sparse import csgraph

from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.fusion.sheaf.motions import multiply, overlap

#: A triangle closes within this multiple of the tolerance, as in T-MESH.
_CLOSURE = 1.22

#: A link without triangles has this trust, which weighs as much as so many triangles.
_PRIOR_TRUST = 0.1
_PRIOR_TRIANGLES = 0.3

#: The filter drops links with less trust.
_MIN_TRUST = 0.08

#: In the tree, a link's length is this power of its trust.
_LENGTH_EXPONENT = -6

_PASSES = 3


class PeerMesh(NamedTuple):
    """Links (i, j) with i < j and Rᵢ = qᵢⱼ Rⱼ."""

    agents: int
    pairs: IntArray  #: (m, 2)
    rotations: FloatArray  #: (4, m)
    tolerance: float  #: in radians

    def filter_links(self) -> tuple[BoolArray, FloatArray]:
        """Mark the links (m,) that pass the filter, and return first frames (4, n) along them."""
        trust = self._trust_links()
        kept = trust > _MIN_TRUST
        return kept, self._span_tree(kept, trust**_LENGTH_EXPONENT)

    def mark_granted(self, frames: FloatArray) -> BoolArray:
        """Mark the largest part of the agents that have two fitting links, or only fitting ones."""
        first, second = self.pairs.T
        predicted = multiply(self.rotations, frames[:, second])
        fits = np.abs(overlap(frames[:, first], predicted)) > np.cos(self.tolerance / 2)
        is_clean = self._count_links(~fits) == 0
        for _ in range(_PASSES):
            fits &= (is_clean | (self._count_links(fits) > 1))[self.pairs].all(axis=1)
        _, parts = csgraph.connected_components(self._tabulate(fits, fits), directed=False)
        return np.asarray((parts == np.bincount(parts).argmax()) & np.isfinite(frames[0]))

    def _trust_links(self) -> FloatArray:
        """Return the share of each link's triangles that close, weighted by their other links."""
        count = len(self.pairs)
        numbers = self._tabulate(np.arange(1, count + 1))
        first, second = self.pairs.T
        shared = numbers[first].multiply(numbers.astype(bool)[second]).tocoo()
        if not shared.nnz:
            return np.full(count, _PRIOR_TRUST)
        sides = np.array([shared.row, numbers[second[shared.row], shared.col] - 1, shared.data - 1])
        ij, jk, ik = (self.rotations.take(side, axis=1) for side in sides)
        closes = np.abs(overlap(multiply(ij, jk), ik)) > np.cos(_CLOSURE * self.tolerance / 2)
        trust = np.ones(count)
        for _ in range(_PASSES):
            a, b, c = np.square(trust)[sides]
            votes = np.array([b * c, a * c, a * b])
            closed = np.bincount(sides.ravel(), (votes * closes).ravel(), count)
            total = np.bincount(sides.ravel(), votes.ravel(), count)
            trust = (closed + _PRIOR_TRUST * _PRIOR_TRIANGLES) / (total + _PRIOR_TRIANGLES)
        return trust

    def _span_tree(self, kept: BoolArray, lengths: FloatArray) -> FloatArray:
        """Chain the rotations along shortest paths from the best-connected agent."""
        root = self._count_links(kept).argmax()
        graph = self._tabulate(lengths, kept)
        _, parents = csgraph.dijkstra(graph, directed=False, indices=root, return_predecessors=True)
        frames = np.full((4, self.agents), np.nan)
        frames[:, root] = 1, 0, 0, 0
        for (child, parent), sign in (self.pairs.T, 1), (self.pairs.T[::-1], -1):
            rows = np.flatnonzero(parents[child] == parent)
            frames[:, child[rows]] = self.rotations[:, rows] * [[sign], [1], [1], [1]]
        parents[parents < 0] = root
        while (parents != root).any():  # each pass doubles the paths
            frames = np.array(multiply(frames, frames.take(parents, axis=1)))
            parents = parents[parents]
        return frames

    def _count_links(self, marked: BoolArray) -> IntArray:
        return np.bincount(self.pairs[marked].ravel(), minlength=self.agents)

    def _tabulate(self, values: Any, rows: BoolArray | slice = slice(None)) -> Any:
        return sparse.csr_array((values[rows], self.pairs[rows].T), (self.agents, self.agents))
