"""The golden model of `tmesh verilog 'parallel-jacobi n=…'`, equal to it bit for bit.

It runs Jacobi's method on the complex matrix, in parallel order (Brent, Luk 1985), until that has
converged. A *step* rotates the rows (0, 1), (2, 3) and so on, and then the same columns, by entries
of `rotation_table`. It then permutes the indices. An odd size gets a row and a column of zeros at
index 0, which never moves.

Numbers are in Q(2,22). They enter a multiplier rounded to Q(2,16), but the products are added to
the whole number. A small rotation thus adds almost no rounding error.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden.jacobi import Spectrum, order
from tmesh.core.tensor.golden.rotation_table import SINE_BITS, VERSINE_BITS, choose_rotation
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS, check_matrices

#: The input's fraction bits.
FRACTION = 16

#: A matrix has converged if each off-diagonal part rounds into [−2ᵇ, 2ᵇ) LSB for this b.
CONVERGED_BITS = 1

#: The fewest and the most steps, by size. Without the first sweeps, an input with many small
#: entries would pass as converged, although together they move an eigenvalue by many LSB.
STEPS = {2: (2, 8), 3: (6, 18), 4: (6, 18), 5: (15, 40), 6: (15, 40), 7: (21, 56), 8: (21, 56)}


def eigh(x: IntArray, *, vectors: bool) -> Spectrum:
    """Compute the ascending eigenvalues of Hermitian matrices, and perhaps their eigenvectors.

    `x` (..., n, n, 2) is in Q(2,16), with real and imaginary parts on the last axis. Only the upper
    triangle is read. The results have 22 fraction bits. They are zero and `saturated` if a number
    left Q(2,16), and `unconverged` if the most `STEPS` did not suffice.

    Raises `InvalidInput` for another shape, or for numbers outside Q(2,16).
    """
    return solve_with_steps(x, vectors=vectors)[0]


def solve_with_steps(x: IntArray, *, vectors: bool) -> tuple[Spectrum, IntArray]:
    """Return the result of `eigh`, and the number of steps that each matrix took."""
    x, form = check_matrices(x, FRACTION, vectors)
    lead = x.shape[:-3]
    padding = form.n % 2
    # From here on, the axes are part, row, column and matrix.
    a = x.reshape(-1, *x.shape[-3:]).swapaxes(0, 3) << EXTRA_BITS
    a = _mirror_triangle(np.pad(a, [(0, 0), (padding, 0), (padding, 0), (0, 0)]))
    v = np.zeros_like(a)
    v[0] = np.eye(a.shape[1], dtype=np.int64)[..., None] << FRACTION + EXTRA_BITS
    steps, saturated = _iterate(a, v if vectors else v[:, :0], *STEPS[form.n])
    unconverged = ~_has_converged(a) & ~saturated

    values = a[0].diagonal()[:, padding:].reshape(*lead, form.n)
    basis = v[:, padding:, padding:].swapaxes(0, 3).reshape(x.shape) if vectors else None
    spectrum = Spectrum(values, basis, saturated.reshape(lead), unconverged.reshape(lead)).sort()
    return spectrum, steps.reshape(lead)


def _iterate(a: IntArray, v: IntArray, fewest: int, most: int) -> tuple[IntArray, BoolArray]:
    """Step each matrix of `a` and `v` in place until it ends. Return its steps and its overflow."""
    steps = np.zeros(a.shape[-1], np.int64)
    saturated = _has_overflow(a)
    active = np.arange(len(steps))
    for step in range(1, most + 1):
        rotated, v[..., active], overflow = _run_step(a.take(active, -1), v.take(active, -1))
        a[..., active] = rotated
        steps[active] = step
        saturated[active] |= overflow
        active = active[~(saturated[active] | _has_converged(rotated) & (step >= fewest))]
        if not len(active):
            break
    return steps, saturated


def _run_step(a: IntArray, v: IntArray) -> tuple[IntArray, IntArray, BoolArray]:
    """Return J†AJ and VJ with their indices permuted, and whether a number overflowed."""
    even = np.arange(0, a.shape[1], 2)
    gap = a[0, even + 1, even + 1] - a[0, even, even]
    s_re, s_im, h = choose_rotation(gap, *a[:, even, even + 1])
    # Exchanging the real and the imaginary parts conjugates the rotation.
    half = _rotate_columns(a[::-1].swapaxes(1, 2), s_re, s_im, h)[::-1].swapaxes(1, 2)
    whole = _rotate_columns(half, s_re, s_im, h)
    overflow = _has_overflow(half) | _has_overflow(whole) | _has_overflow(-whole[1:])
    moves = order(a.shape[1])
    a = _mirror_triangle(whole).take(moves, 1).take(moves, 2)
    return a, _rotate_columns(v, s_re, s_im, h).take(moves, 2), overflow


def _rotate_columns(x: IntArray, s_re: IntArray, s_im: IntArray, h: IntArray) -> IntArray:
    """Return XJ, which takes twelve products for each pair (p, q) of entries."""
    factors = _round_off(x, EXTRA_BITS)
    p_re, p_im = factors[:, :, ::2]
    q_re, q_im = factors[:, :, 1::2]
    shift = SINE_BITS - EXTRA_BITS
    y = x - _round_off(factors * h.repeat(2, axis=0), VERSINE_BITS - EXTRA_BITS)
    y[0, :, ::2] -= _round_off(s_re * q_re + s_im * q_im, shift)
    y[1, :, ::2] -= _round_off(s_re * q_im - s_im * q_re, shift)
    y[0, :, 1::2] += _round_off(s_re * p_re - s_im * p_im, shift)
    y[1, :, 1::2] += _round_off(s_re * p_im + s_im * p_re, shift)
    return y


def _round_off(x: IntArray, bits: int) -> IntArray:
    """Drop the last `bits`, and round ties up."""
    return x + (1 << bits - 1) >> bits


def _mirror_triangle(a: IntArray) -> IntArray:
    """Make `a` Hermitian in place, from its upper triangle, and return it."""
    i, j = np.triu_indices(a.shape[1])
    a[0, j, i] = a[0, i, j]
    a[1, j, i] = -a[1, i, j] * (i != j)[:, None]
    return a


def _has_overflow(a: IntArray) -> BoolArray:
    """Check the range of the 2×2 blocks that the gateware holds: on and above the diagonal."""
    pairs = np.arange(a.shape[1]) // 2
    return ~_fits_bits(a[:, pairs[:, None] <= pairs], FRACTION + 1)


def _has_converged(a: IntArray) -> BoolArray:
    """Judge the entries that lay above the diagonal before the step's permutation."""
    old = np.array(order(a.shape[1]))
    return _fits_bits(a[:, old[:, None] < old], CONVERGED_BITS)


def _fits_bits(entries: IntArray, bits: int) -> BoolArray:
    """Tell for each matrix whether all its `entries` round into [−2^bits, 2^bits) LSB."""
    least = _round_off(entries.min(axis=(0, 1)), EXTRA_BITS)
    greatest = _round_off(entries.max(axis=(0, 1)), EXTRA_BITS)
    return (least >= -1 << bits) & (greatest < 1 << bits)
