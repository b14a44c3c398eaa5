"""`tmesh.core.tensor.rounding` for long batches, with one compiled pass over each operand."""

from collections.abc import Callable

import numpy as np

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.compiler.loading import KernelAttempt
from tmesh.core.compiler.tracing import BatchRow, Real, for_each_row
from tmesh.core.isa.requests import Words
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.operands import MatrixOperand, Rule
from tmesh.core.tensor.rounding import Rounding
from tmesh.core.tensor.tuned import joint_states, screening, triangles
from tmesh.core.tensor.tuned.formulas import (
    Matrix,
    block_diagonal,
    list_parts,
    read_triangle,
    scale,
)
from tmesh.core.tensor.tuned.screening import mark_row, run_pass


class CompiledRounding(Rounding):
    """Gives the bits and errors of `Rounding`, and runs its checks only on doubtful rows."""

    def round_operators(self, u: MatrixOperand) -> IntArray:
        if u.is_shared:
            return super().round_operators(u)
        return self._fill(_operators, [u], (4, 4, 2))

    def round_joints(self, x: MatrixOperand, *, is_reduced: bool) -> IntArray:
        return self._fill(_reducible if is_reduced else _joints, [x], (4, 4, 2))

    def round_factors(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        x = np.empty((a.rows, 4, 4, 2), dtype=np.int64)
        [doubted] = run_pass(_factors, [1 / self.q.lsb], [a, b], [x], flags=1)
        screening.check_products(a, b, doubted)
        return x

    def round_states(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        return self._fill(_states, [a, b], (4, 4, 2))

    def round_triangles(self, x: MatrixOperand) -> IntArray:
        return self._fill(triangles.build_rounder(x.rule, x.order), [x], (x.order**2,))

    def check_joint_states(self, x: MatrixOperand) -> ComplexArray:
        return joint_states.check_states(x)

    def round_joint_states(self, x: ComplexArray) -> IntArray:
        return joint_states.round_states(x)

    def convert_joint_states(self, tensors: IntArray) -> ComplexArray:
        return joint_states.convert_states(tensors)

    def pack_matrices(self, rule: Rule, x: ComplexArray, bodies: Words, records: int) -> bool:
        return triangles.pack_matrices(rule, x, bodies, records)

    def convert_triangles(self, y: IntArray) -> ComplexArray:
        states = np.empty((len(y), 2, 2), dtype=np.complex128)
        [marked] = run_pass(_results, [1 / self.q.lsb], [], [to_plain(y), states], flags=1)
        screening.correct_states(states, marked, self.q)
        return states

    def _fill(
        self, kernel: Callable[..., int], operands: list[MatrixOperand], shape: tuple[int, ...]
    ) -> IntArray:
        rounded = np.empty((operands[0].rows, *shape), dtype=np.int64)
        run_pass(kernel, [1 / self.q.lsb], operands, [rounded])
        return rounded


class LoadedRounding(Rounding):
    """Rounds the triangles of a short batch as `CompiledRounding` does, if that loads nothing."""

    def round_triangles(self, x: MatrixOperand) -> IntArray:
        with KernelAttempt(may_load=False):
            return CompiledRounding(self.q).round_triangles(x)
        return super().round_triangles(x)

    def convert_triangles(self, y: IntArray) -> ComplexArray:
        with KernelAttempt(may_load=False):
            return CompiledRounding(self.q).convert_triangles(y)
        return super().convert_triangles(y)


@for_each_row
def _operators(one: Real, u: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    operator, doubt = screening.read_operator(u, one)
    return _write_matrix(rounded, marks, scale(operator, one), doubt)


@for_each_row
def _joints(one: Real, x: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    return _write_matrix(rounded, marks, *screening.read_hermitian(x, 4, one))


@for_each_row
def _reducible(one: Real, x: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    return _write_matrix(rounded, marks, *screening.read_reducible(x, one))


@for_each_row
def _factors(one: Real, a: BatchRow, b: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    factors, doubts = screening.read_factors([a, b], one)
    return _write_matrix(rounded, marks, block_diagonal(*factors), *doubts)


@for_each_row
def _states(one: Real, a: BatchRow, b: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    states, doubts = zip(*(screening.read_state(row, 2, one) for row in (a, b)), strict=True)
    return _write_matrix(rounded, marks, block_diagonal(*states), *doubts)


@for_each_row
def _results(one: Real, y: BatchRow, state: BatchRow, marks: BatchRow) -> Real:
    return mark_row(marks, screening.write_state(state, read_triangle(y), one))


def _write_matrix(row: BatchRow, marks: BatchRow, x: Matrix, *doubts: Real) -> Real:
    row.write(list_parts(x))
    return mark_row(marks, *doubts)
