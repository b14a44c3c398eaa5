"""Unit vectors and unit quaternions in integers, in batches.

Components have `BITS` fraction bits, so a product of two unit vectors fits int64. A quaternion is
(w, x, y, z), and q and −q are the same rotation. The product a b turns by b first, then by a.
"""

import math

import numpy as np

from tmesh.core.numeric import IntArray, round_shift, series

BITS = 30
ONE = 1 << BITS
IDENTITY = (ONE, 0, 0, 0)

# Hamilton's product as a matrix: the component of the left factor in each entry, and its sign.
_COMPONENTS = np.array([[0, 1, 2, 3], [1, 0, 3, 2], [2, 3, 0, 1], [3, 2, 1, 0]])
_SIGNS = np.array([[1, -1, -1, -1], [1, 1, -1, 1], [1, 1, 1, -1], [1, -1, 1, 1]])


def divide_nearest(dividend: IntArray, divisor: IntArray | int) -> IntArray:
    """Divide by a positive divisor and round to the nearest integer, halves away from zero."""
    magnitude = (np.abs(dividend) + divisor // 2) // divisor
    return np.where(dividend < 0, -magnitude, magnitude)


def scale_largest(vectors: IntArray, largest: int) -> IntArray:
    """Scale each of the integer `vectors` (m, k) so that its largest component is ±`largest`.

    The components' absolute values must be below 2³³, and `largest` at most 2³⁰. A zero vector
    becomes (`largest`, 0, …), so that callers can divide by its length.
    """
    magnitudes = np.abs(vectors).max(axis=1, keepdims=True)
    scaled = divide_nearest(vectors * largest, np.maximum(magnitudes, 1))
    scaled[magnitudes[:, 0] == 0, 0] = largest
    return scaled


def normalise(vectors: IntArray) -> IntArray:
    """Scale integer `vectors` (m, k) to unit length, in fixed point with `BITS` fraction bits.

    k must be at most 4, and each component's absolute value below 2³³.
    """
    scaled = scale_largest(vectors, ONE)
    lengths = [math.isqrt(square) for square in dot(scaled, scaled).tolist()]
    return divide_nearest(scaled << BITS, np.array(lengths, dtype=np.int64)[:, None])


def dot(a: IntArray, b: IntArray) -> IntArray:
    """Return the exact scalar products (...) of vectors (..., k)."""
    return (a * b).sum(axis=-1)


def invert(rotations: IntArray) -> IntArray:
    """Return the inverses of unit quaternions (..., 4)."""
    return rotations * np.array([1, -1, -1, -1])


def to_left_matrix(rotations: IntArray) -> IntArray:
    """Return the matrices (..., 4, 4) that multiply a quaternion by `rotations` from the left."""
    return rotations[..., _COMPONENTS] * _SIGNS


def multiply(a: IntArray, b: IntArray) -> IntArray:
    """Return the products a b of unit quaternions (..., 4), which broadcast."""
    return round_shift(dot(to_left_matrix(a), b[..., None, :]), BITS)


def rotate_vectors(rotations: IntArray, vectors: IntArray) -> IntArray:
    """Turn `vectors` (..., 3) of length at most 1 by `rotations` (..., 4), which broadcast."""
    pure = np.insert(vectors, 0, 0, axis=-1)
    return multiply(multiply(rotations, pure), invert(rotations))[..., 1:]


def to_overlap(angle: int) -> int:
    """Convert an angle, in hundredths of a degree, to a threshold for comparing two rotations.

    Two unit quaternions whose rotations differ by `angle` have the absolute dot product
    cos(angle/2). That is returned, with 2 · `BITS` fraction bits. Angles of 180° or more give 0.
    """
    if angle >= series.HALF_TURN:
        return 0
    return series.cos(series.to_radians(angle) // 2) >> (series.BITS - 2 * BITS)
