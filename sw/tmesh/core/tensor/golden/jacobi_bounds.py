"""Derives the error bounds of `sized_jacobi` and `parallel_jacobi`, for results without a flag.

Both solvers apply unitary rotations, whose product is Q, and leave Q†(X + E)Q = Λ + R. Here E sums
the roundings of all steps, and R is what the stop rule allows beside the diagonal Λ. No rotation
changes a norm, so the steps' errors simply add (Wilkinson 1965). By Weyl's inequality, each
eigenvalue errs by at most ‖E‖ + ‖R‖. Each returned eigenvector is a column of Q, plus an error.

All norms are spectral unless stated, with ‖X‖ ≤ 2. Products of two roundings are ignored. A matrix
of 2×2 blocks has at most the norm of its largest sum over a row of blocks.
"""

import math
from math import sqrt

from tmesh.core.tensor.golden import parallel_jacobi, sized_jacobi
from tmesh.core.tensor.golden.sized_jacobi import EXTRA_BITS, JacobiForm

#: In LSB: the error of an eigenvalue, the residual ‖Xv − λv‖, and the largest entry of |V†V − I|.
ErrorBounds = tuple[float, float, float]

#: A CORDIC rotation of a vector with the length r errs by r · `TURN` + `NOISE`, in LSB of its own
#: format. A vectoring has twice the noise, since it also drops its second coordinate.
#:
#: - `TURN`: 0.25 for the angle that is left, 0.15 for the roundings of all angles, 0.025 for
#:   negating and halving angles, and 0.015 for the gain.
#: - `NOISE`: 0.185 for up to 27 rounded micro-rotations, 0.055 for the gain's up to 14 truncations,
#:   and 0.03 for the halving butterflies beside the operation.
TURN = 0.44
NOISE = 0.27

#: For each rotation J of `rotation_table`: ‖J − I‖, and ‖J†J − I‖ in LSB, by the format. A large
#: rotation has the same bits in each format, so its defect grows as the LSB shrinks.
TABLE_MOVE = 0.77
TABLE_DEFECTS = {16: 1 / 8, 17: 11 / 64, 18: 11 / 32, 19: 11 / 16, 20: 11 / 8}

_LAST_BIT = 2.0**-EXTRA_BITS


def bound_parallel_step(n: int, f: int) -> tuple[float, float]:
    """Return the norms of one step's errors in `parallel_jacobi`: of the matrix, and of V."""
    blocks = math.ceil(n / 2)
    rounding = 2 ** parallel_jacobi.count_dropped_bits(f) * _LAST_BIT / 2
    # A pass rounds a block's eight factors, and multiplies them by J − I. It then rounds two
    # products for each part. This is the Frobenius norm of the block's error.
    one_pass = sqrt(8) * (TABLE_MOVE * rounding + _LAST_BIT)
    # The matrix takes two passes. Mirroring a diagonal block can double its squared error.
    matrix = 2 * one_pass * (blocks - 1 + sqrt(2)) + 2 * TABLE_DEFECTS[f]
    return matrix, one_pass * blocks + TABLE_DEFECTS[f] / 2


def bound_parallel_jacobi(n: int) -> ErrorBounds:
    """Return the bounds of `parallel_jacobi` for the size `n`, in the LSB of any of its formats."""
    _, steps = parallel_jacobi.STEPS[n]
    errors = (bound_parallel_step(n, f) for f in parallel_jacobi.FRACTIONS)
    matrix, vectors = map(max, zip(*errors, strict=True))
    largest_part = 2**parallel_jacobi.CONVERGED_BITS + 1 / 2
    rest = (n - 1) * sqrt(2) * largest_part
    return _combine_errors(n, steps * matrix + rest, steps * vectors, _LAST_BIT)


def bound_sized_jacobi(n: int) -> ErrorBounds:
    """Return the bounds of `sized_jacobi` for the size `n`, in the LSB of any of its formats."""
    forms = (JacobiForm(n, f, vectors=True) for f in sized_jacobi.FRACTIONS)
    value, residual, orthogonality = map(max, zip(*map(_bound_form, forms), strict=True))
    return value, residual, orthogonality


def _bound_form(form: JacobiForm) -> ErrorBounds:
    n = form.n
    blocks = math.ceil(n / 2)
    # A step takes one vectoring for a diagonal block, and up to two passes for each other block.
    # Two rows of the matrix have a Frobenius norm of at most √8.
    step = _bound_vectorings(1) + 2 * (
        TURN * sqrt(8 * (blocks - 1)) + NOISE * sqrt(2) * (blocks - 1)
    )
    matrix, vectors = _bound_reduction(n)
    matrix += form.steps * step
    vectors += form.steps * (TURN + NOISE * sqrt(n * blocks))

    unit = 2.0**-form.guard_bits
    # The flag's norm is at least half of ‖R‖, and comes from a tree of vectorings. Size 2 has no R.
    threshold = 2**sized_jacobi.CONVERGED_BITS * _LAST_BIT
    rest = 2 * (threshold + 2 * n * NOISE * unit) if n > 2 else 0
    return _combine_errors(
        n, matrix * unit + rest, vectors * unit, 2.0 ** (form.f - form.result_fraction)
    )


def _bound_reduction(n: int) -> tuple[float, float]:
    """Return the errors of making the matrix real and tridiagonal, and of undoing that in V."""
    matrix = vectors = 0.0
    for width in range(1, n):  # the entries of a row beyond the diagonal
        others = width - 1
        matrix += _bound_vectorings(width) + 2 * TURN * sqrt(others) + NOISE * others  # phases
        vectors += TURN + NOISE * sqrt(width)
        # Each Givens rotation changes that row, a diagonal block, and the rest of two rows.
        two_rows = TURN * sqrt(8) + NOISE * sqrt(2 * (width - 2)) if width > 2 else 0
        matrix += others * (_bound_vectorings(1) + 2 * TURN + NOISE + two_rows)
        vectors += others * (TURN + NOISE * sqrt(2))
    return matrix, vectors


def _bound_vectorings(count: int) -> float:
    """Return the norm of the errors of `count` vectorings, whose operands have a norm up to 2."""
    return 2 * TURN + 2 * NOISE * sqrt(count)


def _combine_errors(n: int, matrix: float, vectors: float, last_bit: float) -> ErrorBounds:
    """Return the bounds for ‖E‖ + ‖R‖ = `matrix`, and for an eigenvector's error of `vectors`."""
    value = matrix + last_bit
    column = vectors + sqrt(2 * n) * (1 / 2 + last_bit)  # a user may round V to the input's format
    return math.ceil(value), math.ceil(value + 4 * column), math.ceil(2 * column)
