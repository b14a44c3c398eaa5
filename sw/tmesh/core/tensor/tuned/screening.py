"""Formulas that check and round operands in the same pass over a batch that uses them.

These checks only accept. A pass marks each row that it doubts. If it only rounds, `run_pass` hands
those rows to the exact checks of `tmesh.core.tensor.operands`. If they raise no error, its results
stand. `tmesh.core.tensor.passes` does the same for the passes that compute a whole call.

As in `tmesh.core.tensor.tuned.formulas`, numbers count steps of their format, and `one` is 2^f. NaN
fails every comparison, so it makes a row doubtful.
"""

import functools
import itertools
import math
import operator
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.compiler.tracing import BatchRow, Real, branch_if_any, choose_if_any
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor import results
from tmesh.core.tensor.commands import PACKED
from tmesh.core.tensor.operands import (
    OPERATOR_DRIFT,
    STATE_DRIFT,
    TOLERANCE,
    MatrixOperand,
    check_product,
)
from tmesh.core.tensor.tuned.formulas import (
    ZERO,
    ComplexLanes,
    Matrix,
    add_products,
    add_squares,
    build_matrix,
    clip,
    dagger,
    dot,
    get_packed_entry,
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

_NO_ROWS = np.empty(0, dtype=np.int64)


def run_pass(
    kernel: Callable[..., int],
    numbers: Sequence[float],
    operands: Sequence[MatrixOperand],
    arrays: Sequence[npt.NDArray[Any]],
    flags: int = 0,
) -> list[IntArray]:
    """Run ``kernel(*numbers, *operands, *arrays, marks)``, and check the operands that it doubts.

    The kernel's formula calls `mark_row` with a doubt for each operand, and then with further
    `flags`. Returns the rows that have each of these. `arrays` must be contiguous, and have the
    rows of the batch.
    """
    marks = np.zeros((len(arrays[0]), 1), dtype=np.int64)
    if not kernel(*numbers, *map(_tabulate_operand, operands), *map(_tabulate, arrays), marks):
        return [_NO_ROWS] * flags
    rows = np.flatnonzero(marks != 0)
    marked = [rows[marks[rows, 0] >> bit & 1 == 1] for bit in range(len(operands) + flags)]
    for operand, doubted in zip(operands, marked, strict=False):
        if len(doubted):
            operand.select(doubted).check()
    return marked[len(operands) :]


def check_products(a: MatrixOperand, b: MatrixOperand, rows: IntArray) -> None:
    """Apply the exact check of a ⊗ b to the `rows` that `read_factors` doubts."""
    if len(rows):
        check_product(a.select(rows), b.select(rows))


def correct_states(states: ComplexArray, rows: IntArray, q: Q) -> None:
    """Correct the `rows` of `states` that `write_state` has marked, in place."""
    if len(rows):
        states[rows] = results.states(states[rows], q)


def _tabulate_operand(x: MatrixOperand) -> npt.NDArray[Any]:
    """Return an operand's table. A shared 4×4 matrix is one row, which a pass checks once."""
    if x.is_shared and x.order == 4 and x.rows > 1:
        return to_plain(x.array).reshape(16).view(np.float64)
    return _tabulate(to_plain(x.flatten(x.array)))


def _tabulate(array: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """View each entry of `array` as a row of real numbers."""
    table = array.reshape(len(array), math.prod(array.shape[1:]))
    return table.view(np.float64) if table.dtype == np.complex128 else table


def mark_row(marks: BatchRow, *flags: Real) -> Real:
    """Write `flags` as a bitmask into `marks` that start as zeros. Return whether any is set."""
    is_marked = functools.reduce(operator.or_, flags)

    def write_mask() -> Real:
        marks.write([add_products((flag, 2.0**bit) for bit, flag in enumerate(flags))])
        return is_marked

    return branch_if_any(is_marked, write_mask, lambda: None)


# Each of these returns a rounded operand, and whether it is doubtful.


def read_operator(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Screen U for `operands.check_operator`. It has its true values, and does not count steps."""
    u = scale(_round(read_matrix(row, 4), one), 1 / one)
    return u, ~_has_norm_below(u, 1 + np.maximum(OPERATOR_DRIFT, TOLERANCE / one))


def read_factors(rows: Sequence[BatchRow], one: Real) -> tuple[list[Matrix], list[Real]]:
    """Screen a and b for `operands.check_factor`. A third doubt is for their product."""
    factors = [_round(read_matrix(row, 2), one) for row in rows]
    first, second = (_square_norm(x) * (1 / (one * one)) for x in factors)
    return factors, [~(norm < 4 * (1 - MARGIN)) for norm in (first, second, first * second)]


def read_hermitian(row: BatchRow, n: int, one: Real) -> tuple[Matrix, Real]:
    """Screen X for `operands.check_hermitian`."""
    mean, is_hermitian = _symmetrise(read_matrix(row, n), one)
    x = mirror(map_parts(np.rint, mean))
    return x, ~(is_hermitian & _is_inside(x, 2 * one * (1 - MARGIN)))


def read_reducible(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Screen a 4×4 X for `operands.check_reducible`, with either qubit kept.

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
    """Screen ρ for `operands.check_state`, and normalise it as that does."""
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


def write_state(row: BatchRow, rho: Matrix, one: Real) -> Real:
    """Write a qubit's state as `results.states` returns it, unless that might shorten it.

    Returns whether the row still needs that function.
    """
    (top, across), (_, bottom) = rho
    half, radius = (top.re - bottom.re) * 0.5, one / 2 + TOLERANCE
    is_long = add_squares([np.floor(-abs(half)), *across]) >= radius * radius
    beyond = 1.0 * is_long  # the correction needs the diagonal before it is clipped
    upper = clip(half * (1 / one) + 0.5, 0 - beyond, 1 + beyond)
    [[(re, im)]] = convert_steps([[across]], one)
    row.write([upper, ZERO, re, im, re, -im, 1 - upper, ZERO])
    return is_long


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
    n, rest, is_positive = len(x), [list(row) for row in x], shift > 0
    for k in range(n - 2):
        pivot = rest[k][k].re + shift
        is_positive, inverse = is_positive & (pivot > 0), 1 / pivot
        for i in range(k + 1, n):
            factor = ComplexLanes(-rest[k][i].re * inverse, rest[k][i].im * inverse)
            for j in range(i, n):
                rest[i][j] = dot([ComplexLanes(1.0), factor], [rest[i][j], rest[k][j]])
    top, bottom = rest[-2][-2].re + shift, rest[-1][-1].re + shift
    return is_positive & (top > 0) & (add_squares(rest[-2][-1]) < top * bottom)
