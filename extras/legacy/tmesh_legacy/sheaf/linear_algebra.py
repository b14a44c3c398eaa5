"""Sparse linear algebra that neither overflows nor underflows: scaling and rank."""

from typing import Any

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import splu

from tmesh.core.numeric import FloatArray
from tmesh.support import checks

Matrix = Any  # a sparse matrix in CSR or CSC form

#: Eigenvalues of δᵀδ below this share of the largest count as zero.
TOLERANCE = 1e-13


def scaled(x: FloatArray) -> tuple[FloatArray, int]:
    """Divide `x` by a power of two, so that its largest magnitude is from ½ to 1.

    Returns the quotient and the exponent. The division is exact, and keeps squares from overflowing
    or vanishing.
    """
    exponent = int(np.frexp(np.max(np.abs(x), initial=0.0))[1])
    return np.ldexp(x, -exponent), exponent


def rescaled(name: str, x: FloatArray, exponent: int) -> FloatArray:
    """Multiply `x` by 2^exponent, to restore the magnitude that the function `scaled` removed.

    Raises `InvalidInput` on overflow; `name` labels `x` in the error message.
    """
    with np.errstate(over="ignore"):
        return checks.finite(name, np.ldexp(x, exponent))


def scaled_matrix(delta: Matrix) -> Matrix:
    """Return a sparse matrix divided by a power of two, so that its largest magnitude is ½ to 1.

    The scaling keeps squares from overflowing or vanishing, and changes neither rank nor image.
    """
    result = delta.copy()
    result.data = scaled(delta.data)[0]
    return result


def rank(delta: Matrix) -> int:
    """Return the numerical rank of a sparse matrix δ.

    Let G be δᵀδ or δδᵀ, whichever is smaller. The rank is the number of G's eigenvalues above a
    threshold, which is `TOLERANCE` times G's largest absolute row sum.
    """
    delta, (rows, columns) = scaled_matrix(delta), delta.shape
    square = (delta.T @ delta if columns <= rows else delta @ delta.T).tocsc()
    size = square.shape[0]
    if size == 0 or square.nnz == 0:
        return 0
    # The norm of rows bounds the largest eigenvalue.
    tolerance = TOLERANCE * float(abs(square).sum(axis=1).max())
    # By Sylvester's law of inertia, `shifted` has as many positive pivots as positive eigenvalues.
    shifted = square - tolerance * sparse.identity(size)
    factors = splu(
        shifted, permc_spec="MMD_AT_PLUS_A", diag_pivot_thresh=0.0, options={"SymmetricMode": True}
    )
    return int(np.count_nonzero(factors.U.diagonal() > 0))
