"""Searches real tridiagonal matrices on which a fixed number of Jacobi steps does not converge.

In fixed point, rounding noise hides slow convergence until it is nearly harmful. This search runs
the same steps in float64 instead, and maximises their final off-diagonal norm by differential
evolution. A matrix is its *bands*: the diagonal, and then the superdiagonal.
"""

import itertools

import numba
import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.golden import round_robin
from tmesh_sim.operands import expand_bands, highest

#: The matrices that a start draws, those that survive a generation, and their children.
DRAWN = 2000
SURVIVORS = 30
CHILDREN = 120

GENERATIONS = 400

#: The pairs of `real_jacobi` for size 4, which has its own order.
_PAIRS_OF_4 = [(0, 1), (2, 3)], [(0, 3), (1, 2)], [(0, 2), (1, 3)]


def search_slow(rng: np.random.Generator, n: int, f: int, steps: int, starts: int) -> IntArray:
    """Return matrices (m, n, n, 2) in Q(2, f) with norms below 2, from independent `starts`.

    They are the slowest of each generation, so some lie just below any threshold of a flag.
    """
    order = itertools.cycle(_PAIRS_OF_4) if n == 4 else round_robin.draw_pairs(n)
    pairs = np.concatenate(list(itertools.islice(order, steps)))
    leaders = [leader for _ in range(starts) for leader in _evolve_bands(rng, n, f, pairs)]
    return expand_bands(np.unique(np.array(leaders, np.int64).reshape(-1, 2 * n - 1), axis=0))


def _evolve_bands(rng: np.random.Generator, n: int, f: int, pairs: IntArray) -> list[FloatArray]:
    """Draw children along the differences of the best matrices, which follow narrow ridges."""
    limit = highest(n, f) * 2**f
    shape = DRAWN, 2 * n - 1
    children = rng.normal(size=shape) * 2 ** rng.uniform(-3, 0, shape)
    children *= 0.95 * limit / _run_steps(children, pairs)[1][:, None]
    best = children[:0]
    scores = np.empty(0)
    leaders = []
    for _ in range(GENERATIONS):
        children = np.rint(children)
        off_diagonal, spectral = _run_steps(children, pairs)
        scores = np.append(scores, np.where(spectral + 2 * off_diagonal < limit, off_diagonal, -1))
        kept = np.argsort(-scores, kind="stable")[:SURVIVORS]
        best = np.vstack([best, children])[kept]
        scores = scores[kept]
        leaders.append(best[0])
        base, head, tail = best[rng.integers(SURVIVORS, size=(3, CHILDREN))]
        children = base + (head - tail) * 2 ** rng.uniform(-5, 1, (CHILDREN, 1))
        children += rng.normal(size=base.shape) * 2 ** rng.uniform(0, f - 4, (CHILDREN, 1))
    return leaders


@numba.njit(error_model="numpy")
def _run_steps(bands: FloatArray, pairs: IntArray) -> FloatArray:
    """Rotate `pairs` in turn. Return each matrix's off-diagonal norm and largest diagonal entry."""
    n = (bands.shape[1] + 1) // 2
    norms = np.zeros((2, len(bands)))
    for row in range(len(bands)):
        x = np.zeros((n, n))
        for i in range(n):
            x[i, i] = bands[row, i]
            if i:
                x[i, i - 1] = x[i - 1, i] = bands[row, n + i - 1]
        for k in range(len(pairs)):
            p, q = pairs[k, 0], pairs[k, 1]
            pivot = x[p, q]
            if abs(pivot) < 1e-100:
                continue
            half_gap = (x[p, p] - x[q, q]) / 2
            tangent = pivot / (half_gap + np.copysign(np.sqrt(half_gap**2 + pivot**2), half_gap))
            cosine = 1 / np.sqrt(1 + tangent**2)
            diagonal = x[p, p] + tangent * pivot, x[q, q] - tangent * pivot
            for i in range(n):
                upper, lower = x[p, i], x[q, i]
                x[p, i] = x[i, p] = cosine * (upper + tangent * lower)
                x[q, i] = x[i, q] = cosine * (lower - tangent * upper)
            x[p, p], x[q, q] = diagonal
            x[p, q] = x[q, p] = 0
        for i in range(n):
            norms[1, row] = max(norms[1, row], abs(x[i, i]))
            for j in range(i):
                norms[0, row] += x[i, j] ** 2
        norms[0, row] = np.sqrt(norms[0, row])
    return norms
