"""The calls on one or two qubits for floating-point matrices, each in one pass.

A pass screens the operands as in `tmesh.core.tensor.twin.screening`, computes, and converts the
results. `tmesh.core.tensor.calls.passes` explains its marks and counts.
"""

import functools

import numpy as np

from tmesh.core.compiler.tracing import BatchRow, Real, RowKernel, for_each_row
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh.core.tensor.operands.results import BOUNDED_WEIGHT
from tmesh.core.tensor.twin import formulas, screening
from tmesh.core.tensor.twin.formulas import (
    ComplexLanes,
    list_parts,
    map_parts,
    mirror,
    narrow,
    scale,
)
from tmesh.core.tensor.twin.screening import convert_steps, mark_row


@for_each_row
def kron(one: Real, a_row: BatchRow, b_row: BatchRow, y_row: BatchRow, marks: BatchRow) -> Real:
    """Write a ⊗ b."""
    y_row.prefetch(32)
    (a, b), doubt = screening.read_factors([a_row, b_row], one)
    y, saturated = narrow(formulas.kron(scale(a, 1 / one), b), one)
    y_row.write(list_parts(convert_steps(y, one)))
    return mark_row(marks, doubt | saturated)


@for_each_row
def conjugate(
    one: Real, u_row: BatchRow, x_row: BatchRow, y_row: BatchRow, marks: BatchRow
) -> Real:
    """Write U X U†."""
    for row in u_row, x_row, y_row:
        row.prefetch(32)
    u, u_doubt = screening.read_operator(u_row, one)
    x, x_doubt = screening.read_hermitian(x_row, 4, one)
    y, saturated = formulas.conjugate(u, x, one)
    y_row.write(list_parts(convert_steps(y, one)))
    return mark_row(marks, u_doubt | x_doubt | saturated)


@functools.cache
def build_partial_trace(keep: int) -> RowKernel:
    """Return the pass that writes the reduced matrix of the qubit `keep`."""

    def reduce_row(one: Real, x_row: BatchRow, y_row: BatchRow, marks: BatchRow) -> Real:
        x_row.prefetch(32)
        x, doubt = screening.read_reducible(x_row, one)
        y_row.write(list_parts(convert_steps(formulas.partial_traces(x)[keep], one)))
        return mark_row(marks, doubt)

    reduce_row.__name__ += f"_{keep}"
    return RowKernel(reduce_row, is_light=True)


@for_each_row
def evolve(
    one: Real,
    u_row: BatchRow,
    a_row: BatchRow,
    b_row: BatchRow,
    first: BatchRow,
    second: BatchRow,
    weight: BatchRow,
    marks: BatchRow,
) -> Real:
    """Write both states after a step, and its weight."""
    u, u_doubt = screening.read_operator(u_row, one)
    (a, a_doubt), (b, b_doubt) = (screening.read_state(row, 2, one) for row in (a_row, b_row))
    # With valid operands, K can exceed its format only on its diagonal. It thus stays Hermitian.
    k = [list(row) for row in map_parts(np.rint, formulas.kron(scale(a, 2 / one), b))]
    [diagonal], k_flag = narrow([[ComplexLanes(k[i][i].re) for i in range(4)]], one, SLACK)
    for i in range(4):
        k[i][i] = diagonal[i]
    doubt = u_doubt | a_doubt | b_doubt | k_flag
    y, t_flag = formulas.operator_mac(u, mirror(k), one)
    result = formulas.normalise(formulas.partial_traces(y), one)
    is_a_long = screening.write_state(first, result.states[0], one)
    is_b_long = screening.write_state(second, result.states[1], one)
    weight.write([result.weight * (1 / one)])
    doubt = doubt | t_flag | result.saturated | result.vanished
    return mark_row(marks, doubt | is_a_long | is_b_long), result.weight < BOUNDED_WEIGHT * one


@functools.cache
def build_purifier(kappa: int) -> RowKernel:
    """Return the pass that writes ρ^κ/Tr ρ^κ."""

    def purify_row(one: Real, a_row: BatchRow, y_row: BatchRow, marks: BatchRow) -> Real:
        a, doubt = screening.read_state(a_row, 2, one)
        for _ in range(kappa.bit_length() - 1):
            y, is_beyond = formulas.square_unclipped(a, one)
            doubt = doubt | is_beyond
            result = formulas.normalise([y], one)
            a, doubt = result.states[0], doubt | result.saturated
        return mark_row(marks, doubt | screening.write_state(y_row, a, one))

    purify_row.__name__ += f"_{kappa}"
    return RowKernel(purify_row, is_light=True)


@functools.partial(RowKernel, is_light=True)
def purity(one: Real, a_row: BatchRow, y_row: BatchRow, marks: BatchRow) -> Real:
    """Write Tr ρ²."""
    a, doubt = screening.read_state(a_row, 2, one)
    y, is_beyond = formulas.square_unclipped(a, one)
    weight = np.rint((y[0][0].re + y[1][1].re) * 0.5)
    y_row.write([formulas.clip(weight * (1 / one), 0.5, 1)])
    return mark_row(marks, doubt | is_beyond)


@functools.cache
def build_gain_finder(n: int) -> RowKernel:
    """Return the pass that writes the gains of n×n matrices. A scaled one counts as unusual."""

    def find_gain(one: Real, x: BatchRow, gains: BatchRow, marks: BatchRow) -> Real:
        gain, is_scaled, doubt = screening.find_gain(formulas.read_matrix(x, n), one)
        gains.write([gain])
        return mark_row(marks, doubt), is_scaled

    find_gain.__name__ += f"_{n}"
    return RowKernel(find_gain, is_light=True)
