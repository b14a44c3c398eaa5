"""`kron`, `conjugate`, `partial_trace` and `evolve` for floating-point matrices, each in one pass.

A pass screens the operands as in `tmesh.core.tensor.tuned.screening`, computes, and converts the
results. Each function also returns the number of rows that saturated.
"""

import numpy as np

from tmesh.core.compiler.tracing import BatchRow, Real, for_each_row
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.golden.fixed import SLACK
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.tuned import formulas, screening
from tmesh.core.tensor.tuned.formulas import (
    ComplexLanes,
    list_parts,
    map_parts,
    mirror,
    narrow,
    scale,
)
from tmesh.core.tensor.tuned.screening import convert_steps, mark_row, run_pass


def kron(a: MatrixOperand, b: MatrixOperand) -> tuple[ComplexArray, int]:
    """Return the products a ⊗ b."""
    y = np.empty((a.rows, 4, 4), dtype=np.complex128)
    doubted, saturated = run_pass(_kron, [1 / a.q.lsb], [a, b], [y], flags=2)
    screening.check_products(a, b, doubted)
    return y, len(saturated)


def conjugate(u: MatrixOperand, x: MatrixOperand) -> tuple[ComplexArray, int]:
    """Return the matrices U X U†."""
    y = np.empty((x.rows, 4, 4), dtype=np.complex128)
    [saturated] = run_pass(_conjugate, [1 / x.q.lsb], [u, x], [y], flags=1)
    return y, len(saturated)


def partial_trace(x: MatrixOperand, keep: int) -> tuple[ComplexArray, int]:
    """Return the reduced matrices of the qubit `keep`."""
    y = np.empty((x.rows, 2, 2), dtype=np.complex128)
    [saturated] = run_pass(_partial_trace, [1 / x.q.lsb, float(keep)], [x], [y], flags=1)
    return y, len(saturated)


def evolve(
    u: MatrixOperand, a: MatrixOperand, b: MatrixOperand
) -> tuple[ComplexArray, ComplexArray, FloatArray, int, IntArray]:
    """Return both new states and the weights. The last result lists the rows that vanished."""
    # The allocator would hand two separate blocks back to the system, and fault them in each time.
    (first, second), p = np.empty((2, u.rows, 2, 2), dtype=np.complex128), np.empty(u.rows)
    *marked, saturated, vanished = run_pass(
        _evolve, [1 / u.q.lsb], [u, a, b], [first, second, p], flags=4
    )
    for states, rows in zip((first, second), marked, strict=True):
        screening.correct_states(states, rows, u.q)
    return first, second, p, len(saturated), vanished


@for_each_row
def _kron(one: Real, a_row: BatchRow, b_row: BatchRow, y_row: BatchRow, marks: BatchRow) -> Real:
    (a, b), doubts = screening.read_factors([a_row, b_row], one)
    y, saturated = narrow(formulas.kron(scale(a, 1 / one), b), one)
    y_row.write(list_parts(convert_steps(y, one)))
    return mark_row(marks, *doubts, saturated)


@for_each_row
def _conjugate(
    one: Real, u_row: BatchRow, x_row: BatchRow, y_row: BatchRow, marks: BatchRow
) -> Real:
    u, u_doubt = screening.read_operator(u_row, one)
    x, x_doubt = screening.read_hermitian(x_row, 4, one)
    y, saturated = formulas.conjugate(u, x, one)
    y_row.write(list_parts(convert_steps(y, one)))
    return mark_row(marks, u_doubt, x_doubt, saturated)


@for_each_row
def _partial_trace(
    one: Real, keep: Real, x_row: BatchRow, y_row: BatchRow, marks: BatchRow
) -> Real:
    x, y, doubt = screening.read_reducible(x_row, keep, one)
    y_row.write(list_parts(convert_steps(y, one)))
    # The core computes both reduced matrices, and flags an overflow of either.
    _, saturated = narrow(formulas.block_diagonal(*formulas.partial_traces(x)), one)
    return mark_row(marks, doubt, saturated)


@for_each_row
def _evolve(
    one: Real,
    u_row: BatchRow,
    a_row: BatchRow,
    b_row: BatchRow,
    first: BatchRow,
    second: BatchRow,
    weight: BatchRow,
    marks: BatchRow,
) -> Real:
    u, u_doubt = screening.read_operator(u_row, one)
    (a, a_doubt), (b, b_doubt) = (screening.read_state(row, 2, one) for row in (a_row, b_row))
    # With valid operands, K can exceed its format only on its diagonal. It thus stays Hermitian.
    k = [list(row) for row in map_parts(np.rint, formulas.kron(scale(a, 2 / one), b))]
    [diagonal], k_flag = narrow([[ComplexLanes(k[i][i].re) for i in range(4)]], one, SLACK)
    for i in range(4):
        k[i][i] = diagonal[i]
    y, t_flag = formulas.operator_mac(u, mirror(k), one)
    result = formulas.normalise(formulas.partial_traces(y), one)
    are_long = [
        screening.write_state(row, state, one)
        for row, state in zip((first, second), result.states, strict=True)
    ]
    weight.write([result.weight * (1 / one)])
    saturated = result.saturated | k_flag | t_flag
    return mark_row(marks, u_doubt, a_doubt, b_doubt, *are_long, saturated, result.vanished)
