"""The way from floating-point operands to a command's integers, and back, in plain NumPy."""

import contextlib
import functools

from tmesh.core.isa.requests import Words
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.operands import joint_states, packing, results
from tmesh.core.tensor.operands.matrices import (
    MatrixOperand,
    Rule,
    check_operator,
    check_product,
    integers,
)
from tmesh.core.tensor.operands.programs import prepared
from tmesh.support.errors import InvalidInput


class Rounding:
    """Checks operands, and rounds them to the format `q`. Results have the rows of the batch.

    `tmesh.core.tensor.twin.rounding` does the same for long batches, with equal bits and errors.
    """

    def __init__(self, q: Q) -> None:
        self.q = q

    def round_operators(self, u: MatrixOperand) -> IntArray:
        """Return operators (m, 4, 4, 2). A shared one has a first stride of 0."""
        if u.is_shared:
            return u.flatten(prepare_operators(u.name, u.array, self))
        return self.round_each(u)

    def round_each(self, u: MatrixOperand) -> IntArray:
        """Do the work of `round_operators` without a cache."""
        return self._round(u)

    def round_joints(self, x: MatrixOperand, *, is_reduced: bool) -> IntArray:
        """Return Hermitian matrices (m, 4, 4, 2). `is_reduced` holds for a partial trace."""
        return self._round(x)

    def round_factors(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        """Return the factors of Kronecker products, as the diagonal blocks of (m, 4, 4, 2)."""
        x = operations.block_diagonal(self._round(a), self._round(b))
        check_product(a, b)
        return x

    def round_states(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        """Return the states of two qubits, as the diagonal blocks of (m, 4, 4, 2)."""
        first = self._round(a)
        return operations.block_diagonal(first, first if b is a else self._round(b))

    def round_triangles(self, x: MatrixOperand) -> IntArray:
        """Return Hermitian matrices or states as packed triangles."""
        return packing.compress(self._round(x))

    def round_joint_states(self, x: MatrixOperand) -> IntArray:
        """Return joint states as tensors (m, 4, …, 4)."""
        return joint_states.round_states(x.flatten(x.check()))

    def convert_joint_states(self, tensors: IntArray) -> ComplexArray:
        """Convert tensors (m, 4, …, 4) to joint states (m, n, n)."""
        return joint_states.convert_states(tensors)

    def pack_matrices(self, rule: Rule, x: ComplexArray, bodies: Words, records: int) -> bool:
        """Round `x` straight into packets' `bodies`, or return False for `round_triangles`."""
        return False

    def convert_states(self, y: IntArray) -> ComplexArray:
        """Convert computed states (m, 2, 2, 2) to valid density matrices (m, 2, 2)."""
        return self.convert_triangles(packing.compress(y))

    def convert_triangles(self, y: IntArray) -> ComplexArray:
        """Convert the triangles (m, 4) of computed states to valid density matrices (m, 2, 2)."""
        return results.states(results.convert_matrices(packing.expand(y, 2), self.q), self.q)

    def _round(self, x: MatrixOperand) -> IntArray:
        return x.flatten(integers(x.check(), self.q))


#: Returns the one rounding of a format, since prepared programs know a rounding by its identity.
build_rounding = functools.cache(Rounding)


@prepared
def prepare_operators(name: str, u: ComplexArray, rounding: Rounding) -> IntArray:
    """Check and round operators (..., 4, 4). Programs repeat them, and norms are slow to check."""
    rounded = rounding.round_each(MatrixOperand(name, u, rounding.q, check_operator, u.shape[:-2]))
    return rounded.reshape(*u.shape, 2)


class TriangleBatch:
    """The eigensolver's operand, rounded on demand. With `diagonal`, all other entries are 0."""

    def __init__(self, x: MatrixOperand, rounding: Rounding, diagonal: bool) -> None:
        self._x, self._rounding, self._is_diagonal = x, rounding, diagonal
        self.rows, self.order, self._matrices = x.rows, x.order, x.flatten(x.array)

    def round_all(self) -> IntArray:
        """Check all matrices, and return them as packed triangles."""
        return self._round(self._x)

    def pack_piece(self, rows: slice, bodies: Words, records: int) -> bool:
        """Encode some `rows`, so many `records` to a body, or return False for `round_piece`."""
        if self._is_diagonal:
            return False
        return self._rounding.pack_matrices(self._x.rule, self._matrices[rows], bodies, records)

    def round_piece(self, rows: slice) -> IntArray:
        """Return some `rows` of `round_all`. If one is bad, raise the error of the whole batch."""
        matrices = self._matrices[rows]
        with contextlib.suppress(InvalidInput):
            return self._round(self._x._replace(array=matrices, lead=(len(matrices),)))
        return self.round_all()[rows]

    def _round(self, x: MatrixOperand) -> IntArray:
        rounded = self._rounding.round_triangles(x)
        if self._is_diagonal:
            rounded[:, self.order :] = 0
        return rounded
