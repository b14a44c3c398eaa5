"""Exact arithmetic on complex integer matrices, and the limits that all blocks share.

A complex integer matrix is one int64 array with a last axis of 2 (real, imaginary part). A 2×2
matrix is (..., 2, 2, 2), a 4×4 one (..., 4, 4, 2). The format Q(i, f) has i integer bits, including
the sign, and f fraction bits.
"""

import numpy as np

from tmesh.core.numeric import IntArray

#: The steps of Q(1, f+1) by which a value may exceed 1.0 and be clipped without a flag. Valid
#: operands can do so, since traces and norms may be 4 LSB off. Normalisation makes the clip
#: harmless.
SLACK = 64

#: The most fraction bits for which a step stays within int64, whatever its operands are.
MAX_FRACTION = 24


def identity(n: int, f: int) -> IntArray:
    """Return the n×n identity in Q(2, f), as (n, n, 2) with real and imaginary parts last."""
    eye = np.zeros((n, n, 2), dtype=np.int64)
    eye[..., 0] = np.eye(n, dtype=np.int64) << f
    return eye


def complex_multiply(a: IntArray, b: IntArray, conjugate: bool = False) -> IntArray:
    """Multiply complex numbers (..., 2) without rounding: a·b, or a·b* with `conjugate`."""
    sign = -1 if conjugate else 1
    re = a[..., 0] * b[..., 0] - sign * a[..., 1] * b[..., 1]
    im = a[..., 1] * b[..., 0] + sign * a[..., 0] * b[..., 1]
    return np.stack([re, im], axis=-1)


def dagger(x: IntArray) -> IntArray:
    """Conjugate and transpose matrices (..., n, n, 2), with real and imaginary parts last."""
    return np.asarray(np.swapaxes(x, -2, -3) * np.array([1, -1]))


def matmul(a: IntArray, b: IntArray) -> IntArray:
    """Multiply integer matrices (..., n, n, 2), with real and imaginary parts last, exactly."""
    re = a[..., 0] @ b[..., 0] - a[..., 1] @ b[..., 1]
    im = a[..., 0] @ b[..., 1] + a[..., 1] @ b[..., 0]
    return np.stack([re, im], axis=-1)
