"""Fast norms of many small matrices, to check that a device's operands are not too large.

Computing a spectral norm with LAPACK takes longer than the core's operation itself. Most operands
are therefore accepted by a cheap upper bound on their norm. LAPACK runs only for matrices whose
norm is above the allowed limit, or very close to it.
"""

import functools

import numpy as np

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.golden.reference import dagger

#: Room that a proof leaves for the rounding errors of float64, for entries up to about 4.
MARGIN = 1e-12

#: From this size on, OpenBLAS factors a matrix in several threads, which stall for 0.1 s on a busy
#: machine. LAPACK's routine for packed triangles has none.
_THREADED_SIZE = 64


def frobenius(array: ComplexArray) -> FloatArray:
    """Compute the Frobenius norm of each matrix (..., n, n); the spectral norm is never larger."""
    parts = np.ascontiguousarray(array).view(np.float64)
    return np.asarray(np.sqrt(np.einsum("...ij,...ij->...", parts, parts)))


def measure_spectral(array: ComplexArray) -> FloatArray:
    """Compute the spectral norm of each matrix (..., n, n)."""
    if array.shape[-1] == 2:
        return spectral_2x2(array)
    return np.asarray(np.linalg.norm(array, ord=2, axis=(-2, -1)))


def spectral_2x2(array: ComplexArray) -> FloatArray:
    """Compute the spectral norm of each matrix (..., 2, 2), from the larger eigenvalue of X†X."""
    left, right = array[..., 0], array[..., 1]
    first, second = (np.sum(x.real**2 + x.imag**2, axis=-1) for x in (left, right))
    across = np.abs(np.sum(np.conj(left) * right, axis=-1))
    return np.asarray(np.sqrt((first + second + np.hypot(first - second, 2 * across)) / 2))


def is_positive_definite(array: ComplexArray) -> BoolArray:
    """Tell for each Hermitian matrix (..., n, n) whether it is safely positive definite.

    To leave room for rounding errors, a matrix gives False if an eigenvalue is below 1e-12
    (`MARGIN`). An eigenvalue just above that may give False too.
    """
    # Gaussian elimination of X − MARGIN·I, on the whole batch at once: all pivots must be positive.
    n = array.shape[-1]
    upper = np.moveaxis(array.reshape(-1, n, n), 0, -1).copy()
    positive = np.ones(upper.shape[-1], dtype=np.bool_)
    for k in range(n):
        pivot = upper[k, k].real - MARGIN
        positive &= pivot > MARGIN
        inverse = positive / np.where(positive, pivot, 1)
        for row in range(k + 1, n):
            upper[row, row:] -= np.conj(upper[k, row]) * inverse * upper[k, row:]
    return positive.reshape(array.shape[:-2])


def are_above(array: ComplexArray, limit: float) -> bool:
    """Tell whether all eigenvalues of large Hermitian matrices (..., n, n) exceed `limit`."""
    n = array.shape[-1]
    shifted = array.reshape(-1, n * n).copy()
    shifted[:, :: n + 1] -= limit
    if n >= _THREADED_SIZE:
        from scipy.linalg.lapack import zpptrf

        triangles = shifted.take(_locate_triangle(n), axis=1)
        return not any(zpptrf(n, triangle, overwrite_ap=True)[1] for triangle in triangles)
    try:
        np.linalg.cholesky(shifted.reshape(array.shape))
    except np.linalg.LinAlgError:
        return False
    return True


@functools.cache
def _locate_triangle(n: int) -> IntArray:
    return np.flatnonzero(np.tri(n))


def measure_beyond(array: ComplexArray, limit: float) -> FloatArray:
    """Return the spectral norm of each matrix (..., n, n), or 0 if it is clearly below `limit`."""
    norms = np.zeros(array.shape[:-2])
    doubtful = np.asarray(~(frobenius(array) < limit * (1 - MARGIN)))
    if len(large := array[doubtful]):
        room = np.eye(array.shape[-1]) - dagger(large) @ large * limit**-2
        doubtful[doubtful.copy()] = ~is_positive_definite(room)
    if doubtful.any():
        norms[doubtful] = np.linalg.norm(array[doubtful], ord=2, axis=(-2, -1))
    return norms


def find_below(array: ComplexArray, limit: float) -> FloatArray:
    """Return each Hermitian matrix's lowest eigenvalue, or 0 if it is clearly above `limit`."""
    lowest = np.zeros(array.shape[:-2])
    doubtful = ~is_positive_definite(array - limit * np.eye(array.shape[-1]))
    if doubtful.any():
        lowest[doubtful] = np.linalg.eigvalsh(array[doubtful])[:, 0]
    return lowest
