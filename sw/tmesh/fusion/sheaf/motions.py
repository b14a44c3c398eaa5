"""Vectors and rotations in float64, with the same bits on every machine.

Only + − × ÷ and √ occur, in a fixed order: no BLAS, no libm and no `numpy.sum`. Components come
first, so a batch of vectors is (3, m), and a batch of quaternions (w, x, y, z) is (4, m). Each
`inlined` function serves both such batches and the single tuples of compiled loops.
"""

from typing import Any

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray
from tmesh.support.compiled import inlined

#: The components of one vector or quaternion, or of a batch: a tuple or an array.
type Parts = Any


@inlined
def add(a: Parts, b: Parts) -> Parts:
    """Return a + b of vectors."""
    return a[0] + b[0], a[1] + b[1], a[2] + b[2]


@inlined
def subtract(a: Parts, b: Parts) -> Parts:
    """Return a − b of vectors."""
    return a[0] - b[0], a[1] - b[1], a[2] - b[2]


@inlined
def scale(a: Parts, factor: Any) -> Parts:
    """Return a vector times a number."""
    return a[0] * factor, a[1] * factor, a[2] * factor


@inlined
def dot(a: Parts, b: Parts) -> Any:
    """Return a · b of vectors."""
    return a[0] * b[0] + a[1] * b[1] + a[2] * b[2]


@inlined
def cross(a: Parts, b: Parts) -> Parts:
    """Return a × b of vectors."""
    return a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]


@inlined
def overlap(p: Parts, q: Parts) -> Any:
    """Return p · q of quaternions, which is ± cos(θ/2) for the angle θ between the rotations."""
    return p[0] * q[0] + p[1] * q[1] + p[2] * q[2] + p[3] * q[3]


@inlined
def measure_chord(p: Parts, q: Parts) -> Any:
    """Return (2 sin(θ/2))² for the angle θ between two rotations. For small angles that is θ²."""
    cosine = overlap(p, q)
    return 4 * (1 - cosine * cosine)


@inlined
def invert(q: Parts) -> Parts:
    """Return the inverse rotation."""
    return q[0], -q[1], -q[2], -q[3]


@inlined
def multiply(p: Parts, q: Parts) -> Parts:
    """Return the rotation that turns by q first, and then by p."""
    return (
        p[0] * q[0] - p[1] * q[1] - p[2] * q[2] - p[3] * q[3],
        p[0] * q[1] + p[1] * q[0] + p[2] * q[3] - p[3] * q[2],
        p[0] * q[2] - p[1] * q[3] + p[2] * q[0] + p[3] * q[1],
        p[0] * q[3] + p[1] * q[2] - p[2] * q[1] + p[3] * q[0],
    )


@inlined
def normalise(q: Parts) -> Parts:
    """Scale a quaternion to the length 1."""
    factor = 1 / np.sqrt(overlap(q, q))
    return q[0] * factor, q[1] * factor, q[2] * factor, q[3] * factor


@inlined
def rotate(q: Parts, vector: Parts) -> Parts:
    """Turn a vector by a unit quaternion."""
    axis = q[1], q[2], q[3]
    twice = scale(cross(axis, vector), 2.0)
    return add(add(vector, scale(twice, q[0])), cross(axis, twice))


@inlined
def get_vector(vectors: FloatArray, index: int) -> Parts:
    """Return one vector of a batch (3, m)."""
    return vectors[0, index], vectors[1, index], vectors[2, index]


@inlined
def get_rotation(rotations: FloatArray, index: int) -> Parts:
    """Return one quaternion of a batch (4, m)."""
    return rotations[0, index], rotations[1, index], rotations[2, index], rotations[3, index]


@inlined
def put_vector(vectors: FloatArray, index: int, vector: Parts) -> None:
    """Set one vector of a batch (3, m)."""
    vectors[0, index], vectors[1, index], vectors[2, index] = vector


@inlined
def put_rotation(rotations: FloatArray, index: int, q: Parts) -> None:
    """Set one quaternion of a batch (4, m)."""
    rotations[0, index], rotations[1, index], rotations[2, index], rotations[3, index] = q


@inlined
def add_projector(mixture: FloatArray, q: Parts, share: float) -> None:
    """Add a `share` of the pure state q qᵀ to a `mixture` (4, 4)."""
    for row in range(4):
        for column in range(4):
            mixture[row, column] += q[row] * q[column] * share


def make_identities(count: int) -> FloatArray:
    """Return a batch of rotations that turn nothing."""
    identities = np.zeros((4, count))
    identities[0] = 1
    return identities


def sum_groups(groups: IntArray, values: Parts, count: int) -> FloatArray:
    """Sum the vectors `values` (k, m) within each of `count` groups, from left to right."""
    return np.array([np.bincount(groups, component, count) for component in values], np.float64)


def sum_all(values: FloatArray) -> Any:
    """Sum over the last axis, from left to right."""
    if not values.shape[-1]:
        return values.sum(axis=-1)
    return np.add.accumulate(values, axis=-1)[..., -1]
