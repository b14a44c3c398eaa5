"""`kron`, `conjugate`, `partial_trace` and `evolve` for floating-point matrices, each in one pass.

A pass checks and rounds the operands, computes, and converts the results. As in
`tmesh.core.tuned.hermitian`, the checks only accept. Each function returns None if an operand is
doubtful, or if a result overflows or needs a correction. The caller then takes the exact path.

Operands are contiguous complex128 (m, n, n). An operator may also be one matrix (4, 4) for all.
"""

from collections.abc import Sequence

import numpy as np

from tmesh.core.devices.operands import TOLERANCE
from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh.core.tuned import formulas
from tmesh.core.tuned.formulas import (
    ZERO,
    ComplexLanes,
    Matrix,
    add_products,
    build_matrix,
    conjugate_number,
    dagger,
    dot,
    list_parts,
    map_parts,
    matmul,
    mirror,
    narrow,
    read_matrix,
    scale,
)
from tmesh.core.tuned.tracing import BatchRow, Real, for_each_row
from tmesh.support.compiled import compiled

#: The share of a limit that a check leaves for the rounding errors of float64.
MARGIN = 1e-9


def kron(f: int, a: ComplexArray, b: ComplexArray) -> ComplexArray | None:
    """Return the products a ⊗ b."""
    y = np.empty((len(a), 4, 4), dtype=np.complex128)
    return None if _run_kron(2.0**f, *map(_to_table, (a, b, y))) else y


def conjugate(f: int, u: ComplexArray, x: ComplexArray) -> ComplexArray | None:
    """Return the matrices U X U†."""
    y = np.empty_like(x)
    return None if _run_conjugate(2.0**f, *map(_to_table, (u, x, y))) else y


def partial_trace(f: int, keep: int, x: ComplexArray) -> ComplexArray | None:
    """Return the reduced matrices of the qubit `keep`."""
    y = np.empty((len(x), 2, 2), dtype=np.complex128)
    return None if _run_partial_trace(2.0**f, float(keep), _to_table(x), _to_table(y)) else y


def evolve(
    f: int, u: ComplexArray, a: ComplexArray, b: ComplexArray
) -> tuple[ComplexArray, ComplexArray, FloatArray] | None:
    """Return both new states, and the weights."""
    # The allocator would hand two separate blocks back to the system, and fault them in each time.
    first, second = np.empty((2, *a.shape), dtype=np.complex128)
    weights = np.empty((len(a), 1))
    doubts = _run_evolve(2.0**f, *map(_to_table, (u, a, b, first, second)), weights)
    return None if doubts else (first, second, weights[:, 0])


def _to_table(x: ComplexArray) -> FloatArray:
    """View each matrix as a row of its real and imaginary parts."""
    return x.reshape(*x.shape[:-2], x.shape[-1] ** 2).view(np.float64)


# Each formula returns whether its row needs the exact path.


@for_each_row
def _kron(one: Real, a_row: BatchRow, b_row: BatchRow, y_row: BatchRow) -> Real:
    a, b = (scale(_round(read_matrix(row, 2), one), 1 / one) for row in (a_row, b_row))
    y, saturated = narrow(formulas.kron(scale(a, one), b), one)
    y_row.write(list_parts(_to_values(y, one)))
    first, second, limit = _square_norm(a), _square_norm(b), 4 * (1 - MARGIN)
    return saturated | ~((first < limit) & (second < limit) & (first * second < limit))


@for_each_row
def _conjugate(one: Real, u_row: BatchRow, x_row: BatchRow, y_row: BatchRow) -> Real:
    u, is_contraction = _read_operator(u_row, one)
    x, is_hermitian = _read_hermitian(x_row, 4, one)
    is_valid = is_contraction & is_hermitian & _has_norm_below(x, 2 * one)
    y, saturated = formulas.conjugate(u, x, one)
    y_row.write(list_parts(_to_values(y, one)))
    return saturated | ~is_valid


@for_each_row
def _partial_trace(one: Real, keep: Real, x_row: BatchRow, y_row: BatchRow) -> Real:
    x, is_hermitian = _read_hermitian(x_row, 4, one)
    (first, first_flag), (second, second_flag) = (
        narrow(reduced, one) for reduced in formulas.partial_traces(x)
    )
    shares = [ComplexLanes(1 - keep), ComplexLanes(keep)]
    y = mirror(build_matrix(2, lambda i, j: dot(shares, [first[i][j], second[i][j]])))
    y_row.write(list_parts(_to_values(y, one)))
    is_valid = is_hermitian & _has_norm_below(x, 2 * one) & _has_norm_below(y, 2 * one)
    return first_flag | second_flag | ~is_valid


@for_each_row
def _evolve(
    one: Real,
    u_row: BatchRow,
    a_row: BatchRow,
    b_row: BatchRow,
    first: BatchRow,
    second: BatchRow,
    weight: BatchRow,
) -> Real:
    u, is_contraction = _read_operator(u_row, one)
    (a, is_a_state), (b, is_b_state) = (_read_state(row, one) for row in (a_row, b_row))
    is_valid = is_contraction & is_a_state & is_b_state
    # With valid operands, K can exceed its format only on its diagonal. It thus stays Hermitian.
    # Neither K nor U K can exceed the slack.
    k = [list(row) for row in map_parts(np.rint, formulas.kron(scale(a, 2 / one), b))]
    for i in range(4):
        k[i][i] = ComplexLanes(np.minimum(k[i][i].re, 2 * one - 1))
    y, _ = formulas.operator_mac(u, mirror(k), one)
    result = formulas.normalise(formulas.partial_traces(y), one)
    for row, state in zip((first, second), result.states, strict=True):
        is_valid = is_valid & _is_nearly_positive(state)  # or `results.states` would shorten it
        (top, across), _ = _to_values(state, one)
        upper = formulas.clip(top.re, 0, 1)
        row.write([upper, ZERO, *across, *conjugate_number(across), 1 - upper, ZERO])
    weight.write([result.weight * (1 / one)])
    return result.saturated | result.vanished | ~is_valid


@compiled
def _run_kron(one: float, a: FloatArray, b: FloatArray, y: FloatArray) -> int:
    return _kron(one, a, b, y)


@compiled
def _run_conjugate(one: float, u: FloatArray, x: FloatArray, y: FloatArray) -> int:
    return _conjugate(one, u, x, y)


@compiled
def _run_partial_trace(one: float, keep: float, x: FloatArray, y: FloatArray) -> int:
    return _partial_trace(one, keep, x, y)


@compiled
def _run_evolve(one: float, *arrays: FloatArray) -> int:
    return _evolve(one, *arrays)


def _round(x: Matrix, one: Real) -> Matrix:
    return map_parts(lambda part: np.rint(part * one), x)


def _to_values(x: Matrix, one: Real) -> Matrix:
    """Convert steps of Q(2, f) to numbers. An integer has no −0, and adding 0 removes it."""
    return map_parts(lambda part: part * (1 / one) + 0.0, x)


def _read_operator(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Return the rounded U, and whether `operands.contraction` surely accepts it."""
    u = scale(_round(read_matrix(row, 4), one), 1 / one)
    return u, _has_norm_below(u, 1 + TOLERANCE / one)


def _read_hermitian(row: BatchRow, n: int, one: Real) -> tuple[Matrix, Real]:
    """Return (X + X†)/2 in steps of Q(2, f), and whether `operands.hermitian` surely accepts X."""
    x = read_matrix(row, n)

    def round_mean(i: int, j: int) -> ComplexLanes:
        if i == j:
            return ComplexLanes(np.rint(x[i][i].re * one))
        sums = x[i][j].re + x[j][i].re, x[i][j].im - x[j][i].im
        return ComplexLanes(*(np.rint(part * (one / 2)) for part in sums))

    # The squares of the entries of X − X†, on and below its diagonal
    skews = [
        skew
        for i in range(n)
        for j in range(i)
        for skew in (x[i][j].re - x[j][i].re, x[i][j].im + x[j][i].im)
    ]
    distance = 4 * _add_squares([x[i][i].im for i in range(n)]) + _add_squares(skews)
    return mirror(build_matrix(n, round_mean)), distance < (1 - MARGIN) / (4 * one * one)


def _read_state(row: BatchRow, one: Real) -> tuple[Matrix, Real]:
    """Return ρ in steps of Q(2, f), and whether `operands.density_matrix` surely accepts it."""
    rho, is_hermitian = _read_hermitian(row, 2, one)
    has_trace = abs(rho[0][0].re + rho[1][1].re - one) <= TOLERANCE
    return rho, is_hermitian & has_trace & _is_nearly_positive(rho)


def _is_nearly_positive(rho: Matrix) -> Real:
    """Tell whether the eigenvalues of a 2×2 matrix of trace 1 lie above −`TOLERANCE` steps."""
    return _add_squares(rho[0][1]) < (rho[0][0].re + TOLERANCE) * (rho[1][1].re + TOLERANCE)


def _square_norm(x: Matrix) -> Real:
    """Return the square of a 2×2 matrix's spectral norm, the larger eigenvalue of X†X."""
    (top, across), (_, bottom) = matmul(dagger(x), x)
    half = (top.re - bottom.re) * 0.5
    return top.re - half + np.sqrt(_add_squares([half, *across]))


def _has_norm_below(x: Matrix, limit: Real) -> Real:
    """Tell whether ‖X‖₂ is clearly below `limit`: all pivots of X†X − limit² I are negative."""
    n, shift = len(x), limit * limit * (1 - MARGIN)
    rest, is_below = [list(row) for row in matmul(dagger(x), x)], limit > 0
    for k in range(n):
        pivot = shift - rest[k][k].re
        is_below, inverse = is_below & (pivot > 0), 1 / pivot
        for i in range(k + 1, n):
            factor = ComplexLanes(rest[k][i].re * inverse, -rest[k][i].im * inverse)
            for j in range(i, n):
                rest[i][j] = dot([ComplexLanes(1.0), factor], [rest[i][j], rest[k][j]])
    return is_below


def _add_squares(parts: Sequence[Real]) -> Real:
    return add_products((part, part) for part in parts)
