"""The golden model of `tmesh verilog 'parallel-jacobi n=… f=…'`, equal to it bit for bit.

It runs Jacobi's method on the complex matrix, in parallel order (Brent, Luk 1985), until that has
converged. A *step* rotates the rows (0, 1), (2, 3) and so on, and then the same columns, by entries
of `rotation_table`. It then permutes the indices. An odd size gets a row and a column of zeros at
index 0, which never moves.

Numbers are in Q(2, f + 6). They are rounded before they enter a multiplier, but the products are
added to the whole number. A small rotation thus adds almost no rounding error.
"""

import numpy as np

from tmesh.core.numeric import BoolArray, IntArray
from tmesh.core.tensor.golden.jacobi import Spectrum, order
from tmesh.core.tensor.golden.rotation_table import SINE_BITS, VERSINE_BITS, choose_rotation
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS, check_matrices
from tmesh.support import checks

#: The choices for the input's fraction bits.
FRACTIONS = range(16, 21)

#: A matrix has converged if each off-diagonal part rounds into [−2ᵇ, 2ᵇ) LSB for this b.
CONVERGED_BITS = 1

#: The fewest and the most steps, by size. Without the first sweeps, an input with many small
#: entries would pass as converged, although together they move an eigenvalue by many LSB.
STEPS = {2: (2, 8), 3: (6, 18), 4: (6, 18), 5: (15, 40), 6: (15, 40), 7: (21, 56), 8: (21, 56)}


def count_fine_bits(f: int) -> int:
    """Return the bits by which Q(2, f) exceeds Q(2,16). Raises `InvalidInput` for another `f`."""
    return checks.integer("f", f, least=FRACTIONS[0], most=FRACTIONS[-1]) - FRACTIONS[0]


def count_dropped_bits(f: int) -> int:
    """Return the last bits that a number loses on its way into a multiplier.

    Q(2,16) fills a multiplier of 18 bits. A wider format needs a larger one anyway, and keeps three
    guard bits, so that Q(2,20) fills 25 bits. Its rounding then stays well below the input's.
    """
    return EXTRA_BITS - 3 if count_fine_bits(f) else EXTRA_BITS


def eigh(x: IntArray, f: int = 16, *, vectors: bool) -> Spectrum:
    """Compute the ascending eigenvalues of Hermitian matrices, and perhaps their eigenvectors.

    `x` (..., n, n, 2) is in Q(2, f), with real and imaginary parts on the last axis. Only the upper
    triangle is read. The results have f + 6 fraction bits. They are zero and `saturated` if a
    number left Q(2, f), and `unconverged` if the most `STEPS` did not suffice.

    Raises `InvalidInput` for another shape, or for numbers outside Q(2, f).
    """
    return solve_with_steps(x, f, vectors=vectors)[0]


def solve_with_steps(x: IntArray, f: int, *, vectors: bool) -> tuple[Spectrum, IntArray]:
    """Return the result of `eigh`, and the number of steps that each matrix took."""
    count_fine_bits(f)
    x, form = check_matrices(x, f, vectors)
    lead = x.shape[:-3]
    padding = form.n % 2
    # From here on, the axes are part, row, column and matrix.
    a = x.reshape(-1, *x.shape[-3:]).swapaxes(0, 3) << EXTRA_BITS
    a = _mirror_triangle(np.pad(a, [(0, 0), (padding, 0), (padding, 0), (0, 0)]))
    v = np.zeros_like(a)
    v[0] = np.eye(a.shape[1], dtype=np.int64)[..., None] << f + EXTRA_BITS
    steps, saturated = _iterate(a, v if vectors else v[:, :0], f, *STEPS[form.n])
    unconverged = ~_has_converged(a, f) & ~saturated

    values = a[0].diagonal()[:, padding:].reshape(*lead, form.n)
    basis = v[:, padding:, padding:].swapaxes(0, 3).reshape(x.shape) if vectors else None
    spectrum = Spectrum(values, basis, saturated.reshape(lead), unconverged.reshape(lead)).sort()
    return spectrum, steps.reshape(lead)


def _iterate(
    a: IntArray, v: IntArray, f: int, fewest: int, most: int
) -> tuple[IntArray, BoolArray]:
    """Step each matrix of `a` and `v` in place until it ends. Return its steps and its overflow."""
    steps = np.zeros(a.shape[-1], np.int64)
    saturated = _has_overflow(a, f)
    active = np.arange(len(steps))
    for step in range(1, most + 1):
        rotated, v[..., active], overflow = _run_step(a.take(active, -1), v.take(active, -1), f)
        a[..., active] = rotated
        steps[active] = step
        saturated[active] |= overflow
        active = active[~(saturated[active] | _has_converged(rotated, f) & (step >= fewest))]
        if not len(active):
            break
    return steps, saturated


def _run_step(a: IntArray, v: IntArray, f: int) -> tuple[IntArray, IntArray, BoolArray]:
    """Return J†AJ and VJ with their indices permuted, and whether a number overflowed."""
    even = np.arange(0, a.shape[1], 2)
    gap = a[0, even + 1, even + 1] - a[0, even, even]
    re, im = a[:, even, even + 1]
    rotation = choose_rotation(gap, re, im, count_fine_bits(f))
    # Exchanging the real and the imaginary parts conjugates the rotation.
    half = _rotate_columns(a[::-1].swapaxes(1, 2), rotation, f)[::-1].swapaxes(1, 2)
    whole = _rotate_columns(half, rotation, f)
    overflow = _has_overflow(half, f) | _has_overflow(whole, f) | _has_overflow(-whole[1:], f)
    moves = order(a.shape[1])
    a = _mirror_triangle(whole).take(moves, 1).take(moves, 2)
    return a, _rotate_columns(v, rotation, f).take(moves, 2), overflow


def _rotate_columns(x: IntArray, rotation: IntArray, f: int) -> IntArray:
    """Return XJ, which takes twelve products for each pair (p, q) of entries."""
    s_re, s_im, h = rotation
    fine_bits = count_fine_bits(f)
    dropped_bits = count_dropped_bits(f)
    factors = _round_off(x, dropped_bits)
    p_re, p_im = factors[:, :, ::2]
    q_re, q_im = factors[:, :, 1::2]
    shift = SINE_BITS + fine_bits - dropped_bits
    y = x - _round_off(factors * h.repeat(2, axis=0), VERSINE_BITS + fine_bits - dropped_bits)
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


def _has_overflow(a: IntArray, f: int) -> BoolArray:
    """Check the range of the 2×2 blocks that the gateware holds: on and above the diagonal."""
    pairs = np.arange(a.shape[1]) // 2
    return ~_fits_bits(a[:, pairs[:, None] <= pairs], f + 1, f)


def _has_converged(a: IntArray, f: int) -> BoolArray:
    """Judge the entries that lay above the diagonal before the step's permutation."""
    old = np.array(order(a.shape[1]))
    return _fits_bits(a[:, old[:, None] < old], CONVERGED_BITS, f)


def _fits_bits(entries: IntArray, bits: int, f: int) -> BoolArray:
    """Tell for each matrix whether all its `entries`, as factors, lie in [−2^bits, 2^bits) LSB."""
    dropped_bits = count_dropped_bits(f)
    least = _round_off(entries.min(axis=(0, 1)), dropped_bits)
    greatest = _round_off(entries.max(axis=(0, 1)), dropped_bits)
    limit = 1 << bits + EXTRA_BITS - dropped_bits
    return (least >= -limit) & (greatest < limit)
