"""Formulas that check and round operands in the same pass over a batch that uses them.

These checks only accept. `tmesh.core.tensor.calls.passes` explains the marks of doubtful rows.

As in `tmesh.core.tensor.twin.formulas`, numbers count steps of their format, and `one` is 2^f. NaN
fails every comparison, so it makes a row doubtful.
"""

import functools
import itertools
import operator
from collections.abc import Sequence

import numpy as np

from tmesh.core.compiler.tracing import BatchRow, Real, branch_if_any, choose_if_any
from tmesh.core.tensor.commands import PACKED
from tmesh.core.tensor.operands.matrices import (
    OPERATOR_DRIFT,
    STATE_DRIFT,
    TOLERANCE,
)
from tmesh.core.tensor.operands.scales import LEAST_KEPT, LEAST_SCALED
from tmesh.core.tensor.twin.formulas import (
    ZERO,
    ComplexLanes,
    Matrix,
    add_squares,
    build_matrix,
    clip,
    dagger,
    dot,
    get_packed_entry,
    list_parts,
    map_parts,
    matmul,
    mirror,
    partial_traces,
    read_matrix,
    scale,
    symmetrise,
)

#: The share of a limit that a check leaves for the rounding errors of float64.
MARGIN = 1e-9

#: Below this squared norm, underflow may have spoilt a sum of squares.
_LEAST_SQUARE = 1e-250


def mark_row(marks: BatchRow, doubt: Real) -> Real:
    """Write each `doubt` into `marks` that start as zeros, and return it."""

    def write_mark() -> Real:
        marks.write([doubt])
        return doubt

    return branch_if_any(doubt, write_mark, lambda: None)


def find_gain(x: Matrix, one: Real) -> list[Real]:
    """Return the gain of `scales.find_gains`, whether it scales X, and whether X is in doubt.

    This also screens the scaled X for `matrices.check_hermitian`.
    """
    square = functools.reduce(operator.add, (add_squares(list_parts([line])) for line in x))
    is_kept = (square > LEAST_KEPT * (1 + MARGIN)) & (square < 4 * LEAST_SCALED)

    def scale_rows() -> list[Real]:
        rounded = mirror(map_parts(np.rint, symmetrise(x, one)))
        fits = _is_inside(rounded, 2 * one * (1 - MARGIN)) & (square > LEAST_KEPT * (1 + MARGIN))
        is_large = ~_is_inside(rounded, 2 * one * (1 + MARGIN))
        is_scaled = is_large | (square < LEAST_KEPT * (1 - MARGIN))
        gain = 2.0**-52 / np.spacing(np.sqrt(square * (1 / LEAST_SCALED)))
        ratio = square * gain * gain * (1 / LEAST_SCALED)
        is_clear = (ratio > 1 + MARGIN) & (ratio < 4 - MARGIN) & (square > _LEAST_SQUARE)
        return [is_scaled * gain + ~is_scaled, is_scaled, fits | (is_scaled & is_clear)]

    gain, is_scaled, fits = choose_if_any(~is_kept, scale_rows, lambda: [1.0, ~is_kept, is_kept])
    return [gain, is_scaled, ~(fits & _symmetrise(x, one * gain)[1])]


# Each of these returns a rounded operand, and whether it is doubtful.


def read_operator(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Screen U for `matrices.check_operator`. It has its true values, and does not count steps."""
    u = scale(_round(read_matrix(row, 4), one), 1 / one)
    return u, ~_has_norm_below(u, 1 + np.maximum(OPERATOR_DRIFT, TOLERANCE / one))


def read_factors(rows: Sequence[BatchRow], one: Real) -> tuple[list[Matrix], Real]:
    """Screen a and b for `matrices.check_factor`, and their product."""
    factors = [_round(read_matrix(row, 2), one) for row in rows]
    first, second = (_square_norm(x) * (1 / (one * one)) for x in factors)
    limit = 4 * (1 - MARGIN)
    return factors, ~((first < limit) & (second < limit) & (first * second < limit))


def read_hermitian(row: BatchRow, n: int, one: Real) -> tuple[Matrix, Real]:
    """Screen X for `matrices.check_hermitian`."""
    mean, is_hermitian = _symmetrise(read_matrix(row, n), one)
    x = mirror(map_parts(np.rint, mean))
    return x, ~(is_hermitian & _is_inside(x, 2 * one * (1 - MARGIN)))


def read_reducible(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Screen a 4×4 X for `matrices.check_reducible`, with either qubit kept.

    The Frobenius norm of either reduction is at most √2 times that of X, and bounds all entries.
    So it accepts each density matrix. A larger X gets the full screen, and must not saturate.
    """
    given = read_matrix(row, 4)
    mean, is_hermitian = _symmetrise(given, one)
    upper = [part for i, j in itertools.combinations(range(4), 2) for part in given[i][j]]
    square = add_squares(given[i][i].re for i in range(4)) + 2 * add_squares(upper)
    is_large = ~(square < 2 - 16 / one)  # with room for the rounding

    def screen_fully() -> Real:
        x, limit = mirror(map_parts(np.rint, symmetrise(given, one))), 2 * one - 1
        first, second = partial_traces(x)
        return ~(_is_inside(x, limit) & _is_inside(first, limit) & _is_inside(second, limit))

    doubt = ~is_hermitian | branch_if_any(is_large, screen_fully, lambda: None)
    return mirror(map_parts(np.rint, mean)), doubt


def read_state(row: BatchRow, n: int, one: Real) -> tuple[Matrix, Real]:
    """Screen ρ for `matrices.check_state`, and normalise it as that does."""
    mean, is_hermitian = _symmetrise(read_matrix(row, n), one)
    diagonal, limit = [mean[i][i].re for i in range(n)], np.maximum(one * STATE_DRIFT, TOLERANCE)
    miss = abs(sum(map(np.rint, diagonal), -one))
    parts, has_drifted = [mean[i][j][part] for i, j, part in PACKED[n]], miss > TOLERANCE

    def normalise() -> list[Real]:
        trace = functools.reduce(operator.add, diagonal)
        gain = one / (has_drifted * (trace - one) + one)
        return [np.rint(part * gain) for part in parts]

    rounded = choose_if_any(has_drifted, normalise, lambda: [*map(np.rint, parts)])
    packed = dict(zip(PACKED[n], rounded, strict=True))
    rho = mirror(build_matrix(n, functools.partial(get_packed_entry, packed)))
    return rho, ~(is_hermitian & (miss <= limit) & _is_positive(rho, limit * (1 - MARGIN)))


def read_joint_state(row: BatchRow, n: int, one: Real) -> tuple[Matrix, Real]:
    """Screen ρ for `matrices.check_joint_state`. Its steps are not rounded."""
    rho, is_hermitian = _symmetrise(read_matrix(row, n), one)
    trace = functools.reduce(operator.add, (rho[i][i].re for i in range(n)))
    limit = one * STATE_DRIFT * (1 - MARGIN)
    return rho, ~(is_hermitian & (trace < one + limit) & _is_positive(rho, limit))


def write_state(row: BatchRow, rho: Matrix, one: Real) -> Real:
    """Write a qubit's state as `results.states` returns it, and return whether that is in doubt."""
    (top, across), (_, bottom) = rho
    vector, radius = [(top.re - bottom.re) * 0.5, *across], one / 2 + TOLERANCE
    may_be_long = add_squares([np.floor(-abs(vector[0])), *across]) >= radius * radius

    def shorten() -> list[Real]:
        """Doubt a vector whose result depends on the last bits of its length."""
        square, rounded = add_squares(vector), np.rint(clip(vector[0], -one / 2, one / 2))
        excess = np.maximum(square, add_squares([rounded, *across])) - radius * radius
        is_long, doubt = excess > 0, abs(excess) <= 0
        factor, parts = one / 2 / np.sqrt(np.maximum(square, one * one / 4)), []
        for part in vector:
            size = abs(part) * factor
            doubt = doubt | (is_long & (size > 0) & (abs(size - np.rint(size)) < 1e-7))
            parts.append(is_long * np.floor(size) * ((part >= 0) * 2 - 1) + ~is_long * part)
        return [*parts, doubt]

    half, *parts, doubt = choose_if_any(may_be_long, shorten, lambda: [*vector, may_be_long])
    upper = clip(half * (1 / one) + 0.5, 0, 1)
    [[(re, im)]] = convert_steps([[ComplexLanes(*parts)]], one)
    row.write([upper, ZERO, re, im, re, -im, 1 - upper, ZERO])
    return doubt


def convert_steps(x: Matrix, one: Real) -> Matrix:
    """Convert steps of Q(2, f) to numbers. An integer has no −0, and adding 0 removes it."""
    return map_parts(lambda part: part * (1 / one) + 0.0, x)


def _round(x: Matrix, factor: Real) -> Matrix:
    return map_parts(np.rint, scale(x, factor))


def _symmetrise(x: Matrix, one: Real) -> tuple[Matrix, Real]:
    """Return (X + X†)/2 in unrounded steps, and whether X is clearly within ½ LSB of X†."""
    skews = [add_squares(x[i][i].im for i in range(len(x))) * 4]
    for i in range(len(x) - 1):
        pairs = [(x[i][j], x[j][i]) for j in range(i + 1, len(x))]
        skews.append(add_squares(part for a, b in pairs for part in (a.re - b.re, a.im + b.im)))
    is_hermitian = functools.reduce(operator.add, skews) < (1 - MARGIN) / (4 * one * one)
    return symmetrise(x, one), is_hermitian


def _square_norm(x: Matrix) -> Real:
    """Return the square of a 2×2 matrix's spectral norm, the larger eigenvalue of X†X."""
    (top, across), (_, bottom) = matmul(dagger(x), x)
    half = (top.re - bottom.re) * 0.5
    return top.re - half + np.sqrt(add_squares([half, *across]))


def _has_norm_below(x: Matrix, limit: Real) -> Real:
    """Tell whether ‖X‖₂ is clearly below `limit`."""
    return _is_positive(map_parts(operator.neg, matmul(dagger(x), x)), limit * limit * (1 - MARGIN))


def _is_inside(x: Matrix, limit: Real) -> Real:
    """Tell whether all eigenvalues of the Hermitian X lie between −`limit` and `limit`."""
    return _is_positive(x, limit) & _is_positive(map_parts(operator.neg, x), limit)


def _is_positive(x: Matrix, shift: Real) -> Real:
    """Tell whether the Hermitian X + `shift` · I is positive definite, by Gaussian elimination."""
    n, rest, conditions = len(x), [list(row) for row in x], []
    for k in range(n - 2):
        pivot = rest[k][k].re + shift
        conditions.append(pivot > 0)
        inverse = 1 / pivot
        for i in range(k + 1, n):
            factor = ComplexLanes(-rest[k][i].re * inverse, rest[k][i].im * inverse)
            for j in range(i, n):
                rest[i][j] = dot([ComplexLanes(1.0), factor], [rest[i][j], rest[k][j]])
    top, bottom = rest[-2][-2].re + shift, rest[-1][-1].re + shift
    conditions += top > 0, add_squares(rest[-2][-1]) < top * bottom
    return functools.reduce(operator.and_, conditions)
