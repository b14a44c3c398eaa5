"""The Pauli step, which gossips on Bloch vectors. This module defines its bits.

The step is the partial swap of `tmesh.core.tensor.golden.sweeps`, ρ′ = Tr U(ρ(a) ⊗ ρ(b))U†, written
in the Pauli basis. With the link's rotation R, c = cos η and s = sin η, it takes 30
multiplications:

    b̃ = R b,    d = s² (b̃ − a) + s c (b̃ × a),    a′ = a + d,    b′ = b − Rᵀ d

An *axis* is twice a Bloch vector. Gossip uses Bloch vectors of length ½, so an axis is a unit
vector and gains a bit. The weight of the cross product of two axes is therefore s c/2.

All numbers have f fraction bits. R, the two weights, b̃, b̃ × a, d and Rᵀ d are each rounded once,
half to even, from an exact sum. Only a′ and b′ are clipped to Q(2, f). No sum reaches 2⁵¹, so
float64 can compute the same bits.
"""

import numpy as np

from tmesh.core.numeric import IntArray, round_shift, saturate
from tmesh.core.tensor.golden.sweeps import ColouredLinks


def to_matrices(rotations: IntArray, f: int) -> IntArray:
    """Convert quaternions (..., 4) to rotation matrices (..., 3, 3)."""
    w, x, y, z = np.moveaxis(rotations, -1, 0)
    # In this homogeneous form, an error in the quaternion's length scales R but does not turn it.
    rows = [
        [w * w + x * x - y * y - z * z, 2 * (x * y - w * z), 2 * (x * z + w * y)],
        [2 * (x * y + w * z), w * w - x * x + y * y - z * z, 2 * (y * z - w * x)],
        [2 * (x * z - w * y), 2 * (y * z + w * x), w * w - x * x - y * y + z * z],
    ]
    return round_shift(np.moveaxis(np.array(rows), (0, 1), (-2, -1)), f)


def to_weights(couplings: IntArray, f: int) -> IntArray:
    """Convert couplings (cos η, sin η), (..., 2), to the weights (s², s c/2) of a step."""
    cosine, sine = np.moveaxis(couplings, -1, 0)
    return np.stack([round_shift(sine * sine, f), round_shift(sine * cosine, f + 1)], axis=-1)


def kronecker(u: IntArray, v: IntArray) -> IntArray:
    """Return the correlations uᵢ vⱼ (..., 3, 3) of ρ(u) ⊗ ρ(v) in the Pauli basis, unrounded."""
    return u[..., :, None] * v[..., None, :]


def partial_trace(joint: IntArray, f: int) -> IntArray:
    """Return the part of the correlations `joint` that a swap leaves in one qubit: u × v."""
    first, second = [1, 2, 0], [2, 0, 1]
    return round_shift(joint[..., first, second] - joint[..., second, first], f)


def mac(matrices: IntArray, vectors: IntArray, f: int) -> IntArray:
    """Multiply matrices (..., n, k) by vectors (..., k), and round each sum once."""
    return round_shift((matrices * vectors[..., None, :]).sum(axis=-1), f)


def step(
    a: IntArray, b: IntArray, matrices: IntArray, weights: IntArray, f: int
) -> tuple[IntArray, IntArray]:
    """Mix the axes `a` and `b` (..., 3), and return both new axes before they are clipped.

    `matrices` (..., 3, 3) turn b's frame into a's, and `weights` (..., 2) come from `to_weights`.
    """
    turned = mac(matrices, b, f)
    cross = partial_trace(kronecker(turned, a), f)
    change = mac(np.stack([turned - a, cross], axis=-1), weights, f)
    return a + change, b - mac(np.swapaxes(matrices, -1, -2), change, f)


def run_sweeps(
    axes: IntArray, links: ColouredLinks, couplings: IntArray, f: int
) -> tuple[IntArray, int]:
    """Run a sweep over all `links` for each of the `couplings`, on `axes` (agents, 3, 3).

    Returns the new axes, and how many numbers were clipped.
    """
    axes, clipped = axes.copy(), 0
    matrices = to_matrices(links.rotations, f)[:, None]
    batches = [np.flatnonzero(links.colours == colour) for colour in np.unique(links.colours)]
    for weights in to_weights(couplings, f):
        for batch in batches:
            ends = links.pairs[batch].T
            mixed = step(axes[ends[0]], axes[ends[1]], matrices[batch], weights, f)
            axes[ends], overflows = saturate(np.array(mixed), f + 2)
            clipped += int(np.count_nonzero(overflows))
    return axes, clipped
