"""Directions and rotations as density matrices, and back.

Vectors and quaternions have the format of `tmesh.core.numeric.quaternions`. Matrices have that of
`tmesh.core.tensor.golden.algebra`: integers with a last axis for the real and imaginary part.
"""

import functools

import numpy as np

from tmesh.core.numeric import FloatArray, IntArray, quaternions, round_shift, series
from tmesh.core.tensor.golden import algebra, entropy
from tmesh.core.tensor.golden.cordic import CordicFormat

#: The least entropy limit in steps of 2⁻ᶠ, which is 0.001 nat at f = 16. Rounding alone gives a
#: pure state up to a third of this entropy.
ENTROPY_FLOOR = 66


def to_complex(real: IntArray) -> IntArray:
    """Make a real array complex: add a last axis that holds (value, 0) for each entry."""
    parts = np.zeros((*real.shape, 2), real.dtype)
    parts[..., 0] = real
    return parts


def to_qubits(vectors: IntArray, f: int) -> IntArray:
    """Convert Bloch vectors (..., 3) to their 2×2 density matrices, with `f` fraction bits.

    The result has the shape (..., 2, 2, 2), with real and imaginary parts on the last axis.
    """
    x, y, z = np.moveaxis(round_shift(vectors, quaternions.BITS + 1 - f), -1, 0)
    half, zero = 1 << (f - 1), np.zeros_like(x)
    entries = [half + z, zero, x, -y, x, y, half - z, zero]
    return np.stack(entries, axis=-1).reshape(*x.shape, 2, 2, 2)


def to_projectors(rotations: IntArray, f: int) -> IntArray:
    """Convert unit quaternions q (m, 4) to the density matrices q qᵀ of their pure states.

    The result holds complex integers (m, 4, 4, 2) with `f` fraction bits.
    """
    products = rotations[:, :, None] * rotations[:, None, :]
    return to_complex(round_shift(products, 2 * quaternions.BITS - f))


def to_directions(kets: IntArray) -> IntArray:
    """Convert m qubit state vectors to directions: their unit Bloch vectors (m, 3).

    `kets` (m, 2, 2) has two amplitudes for each state, as real and imaginary parts in Q(2, f).
    """
    up, down = kets[:, 0], kets[:, 1]
    x, y = algebra.complex_multiply(down, up, conjugate=True).T
    z = round_shift(quaternions.dot(up, up) - quaternions.dot(down, down), 1)
    return quaternions.normalise(np.stack([x, y, z], axis=-1))


def to_rotations(kets: IntArray) -> IntArray:
    """Convert complex eigenvectors (m, 4, 2) in Q(2, f) to unit quaternions (m, 4).

    Each eigenvector must be a real vector times an arbitrary complex phase. That phase is removed
    using the vector's largest component, which has the least relative rounding error.
    """
    largest = kets[np.arange(len(kets)), np.argmax(quaternions.dot(kets, kets), axis=1)]
    return quaternions.normalise(round_shift(quaternions.dot(kets, largest[:, None]), 4))


@functools.lru_cache(maxsize=256)
def compute_entropy_limit(tolerance: int, size: int, f: int) -> int:
    """Return the entropy, in Q(2, f), below which directions or attitudes count as agreeing.

    Fusion averages the measured directions or attitudes as `size`×`size` density matrices. The more
    they scatter, the higher is the average's entropy. The limit is the entropy that results if each
    deviates from the mean by `tolerance`/2, evenly to all sides. `tolerance` is an angle in
    hundredths of a degree. The limit is at least `ENTROPY_FLOOR`.
    """
    # Each state has the weight sin²(tolerance/4) outside the dominant eigenvector, shared equally
    # among the other eigenvectors.
    outside = (series.ONE - series.cos(series.to_radians(tolerance) // 2)) // 2
    inside = series.ONE - outside
    limit = -inside * series.log(inside) - outside * series.log(outside // (size - 1))
    return max(limit >> (2 * series.BITS - f), ENTROPY_FLOOR)


def compute_scatter_entropies(squares: FloatArray, f: int) -> IntArray:
    """Return the entropies of rotations that scatter evenly, with mean `squares` in rad².

    They are in Q(2, f), and at least `ENTROPY_FLOOR`.
    """
    one = 1 << CordicFormat(f).fraction
    outside = (np.minimum(squares / 12, 0.25) * one).astype(np.int64)
    spectra = np.stack([one - 3 * outside, outside, outside, outside], axis=-1)
    return np.maximum(entropy.entropy(spectra, f), ENTROPY_FLOOR)
