"""The work of `operands.rounding` for long batches, with one compiled pass over the operands."""

import functools
import math
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import to_plain
from tmesh.core.compiler.loading import KernelAttempt
from tmesh.core.compiler.tracing import BatchRow, Real, RowKernel, for_each_row
from tmesh.core.isa.requests import Words
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor.calls.passes import mend_rows
from tmesh.core.tensor.operands.matrices import MatrixOperand, Rule, broadcast
from tmesh.core.tensor.operands.rounding import Rounding
from tmesh.core.tensor.twin import joint_states, screening, triangles
from tmesh.core.tensor.twin.formulas import (
    Matrix,
    block_diagonal,
    list_parts,
    read_triangle,
    scale,
)
from tmesh.core.tensor.twin.screening import mark_row


class CompiledRounding(Rounding):
    """Gives the bits and errors of `Rounding`, which gets only the doubtful rows.

    Unless it `may_load` kernels, that also gets each batch whose kernel is missing.
    """

    def __init__(self, q: Q, may_load: bool) -> None:
        super().__init__(q)
        self._may_load = may_load

    def round_each(self, u: MatrixOperand) -> IntArray:
        return self._fill(_operators, super().round_each, [u], (4, 4, 2))

    def round_joints(self, x: MatrixOperand, *, is_reduced: bool) -> IntArray:
        plain = functools.partial(super().round_joints, is_reduced=is_reduced)
        return self._fill(_reducible if is_reduced else _joints, plain, [x], (4, 4, 2))

    def round_factors(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        return self._fill(_factors, super().round_factors, [a, b], (4, 4, 2))

    def round_states(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        return self._fill(_states, super().round_states, [a, b], (4, 4, 2))

    def round_triangles(self, x: MatrixOperand) -> IntArray:
        kernel = triangles.build_rounder(x.rule, x.order)
        return self._fill(kernel, super().round_triangles, [x], (x.order**2,))

    def round_joint_states(self, x: MatrixOperand) -> IntArray:
        tensors = joint_states.round_states(x)
        return super().round_joint_states(x) if tensors is None else tensors

    def convert_joint_states(self, tensors: IntArray) -> ComplexArray:
        return joint_states.convert_states(tensors)

    def pack_matrices(self, rule: Rule, x: ComplexArray, bodies: Words, records: int) -> bool:
        return self._may_load and triangles.pack_matrices(rule, x, bodies, records)

    def convert_triangles(self, y: IntArray) -> ComplexArray:
        plain = super().convert_triangles
        states, marks = np.empty((len(y), 2, 2), np.complex128), np.zeros(len(y), np.int64)
        with KernelAttempt(may_load=self._may_load):
            if write_states(1 / self.q.lsb, to_plain(y), _tabulate(states), marks[:, None]):
                mend_rows(lambda rows: [plain(rows[:, 0])], [y[:, None]], [states], marks)
            return states
        return plain(y)

    def _fill(
        self,
        kernel: RowKernel,
        plain: Callable[..., IntArray],
        operands: list[MatrixOperand],
        shape: tuple[int, ...],
    ) -> IntArray:
        """Round `operands` by a `kernel`, to a row of that `shape` for each of the batch."""

        def round_plainly(*arrays: ComplexArray) -> list[IntArray]:
            pairs = zip(operands, arrays, strict=True)
            return [plain(*broadcast(*(x._replace(array=y, lead=y.shape[:-2]) for x, y in pairs)))]

        lead, rows = operands[0].lead, operands[0].rows
        if not rows and any(x.array.size for x in operands):
            return plain(*operands)  # a kernel would not see an operand that no row uses
        rounded, marks = np.empty((rows, *shape), np.int64), np.zeros((rows, 1), np.int64)
        with KernelAttempt(may_load=self._may_load):
            tables = [_tabulate(to_plain(x.flatten(x.array))) for x in operands]
            if kernel(1 / self.q.lsb, *tables, _tabulate(rounded), marks):
                arrays, outputs = [x.array for x in operands], [rounded.reshape(lead + shape)]
                mend_rows(round_plainly, arrays, outputs, marks.reshape(lead))
            return rounded
        return plain(*operands)


#: Does the work of `build_rounding`.
build_compiled = functools.cache(CompiledRounding)


def _tabulate(array: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """View each entry of `array` as a row of real numbers."""
    table = array.reshape(len(array), math.prod(array.shape[1:]))
    return table.view(np.float64) if table.dtype == np.complex128 else table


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
    factors, doubt = screening.read_factors([a, b], one)
    return _write_matrix(rounded, marks, block_diagonal(*factors), doubt)


@for_each_row
def _states(one: Real, a: BatchRow, b: BatchRow, rounded: BatchRow, marks: BatchRow) -> Real:
    states, doubts = zip(*(screening.read_state(row, 2, one) for row in (a, b)), strict=True)
    return _write_matrix(rounded, marks, block_diagonal(*states), doubts[0] | doubts[1])


@for_each_row
def write_states(one: Real, y: BatchRow, state: BatchRow, marks: BatchRow) -> Real:
    """Convert the triangles `y` of computed qubits to valid density matrices."""
    return mark_row(marks, screening.write_state(state, read_triangle(y), one))


def _write_matrix(row: BatchRow, marks: BatchRow, x: Matrix, doubt: Real) -> Real:
    row.write(list_parts(x))
    return mark_row(marks, doubt)
