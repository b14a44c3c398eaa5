"""The way from floating-point operands to a command's integers, and back, in plain NumPy."""

import contextlib
import functools

import numpy as np

from tmesh.core.isa.requests import Words
from tmesh.core.numeric import ComplexArray, IntArray, Q
from tmesh.core.tensor import operands, packing, results
from tmesh.core.tensor.golden import operations
from tmesh.core.tensor.joint import states as joint_states
from tmesh.core.tensor.operands import MatrixOperand, Rule
from tmesh.support.errors import InvalidInput


class Rounding:
    """Checks operands, and rounds them to the format `q`. Results have the rows of the batch.

    `tmesh.core.tensor.tuned.rounding` does the same for long batches, with equal bits and errors.
    """

    def __init__(self, q: Q) -> None:
        self.q = q

    def round_operators(self, u: MatrixOperand) -> IntArray:
        """Return operators (m, 4, 4, 2). A shared one has a first stride of 0."""
        if u.is_shared:
            with contextlib.suppress(InvalidInput):  # the check below names the argument
                rounded = _round_operator(u.array.tobytes(), u.rule, self.q)
                return u.flatten(rounded.reshape(*u.array.shape, 2))
        return self._round(u)

    def round_joints(self, x: MatrixOperand, *, is_reduced: bool) -> IntArray:
        """Return Hermitian matrices (m, 4, 4, 2). `is_reduced` holds for a partial trace."""
        return self._round(x)

    def round_factors(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        """Return the factors of Kronecker products, as the diagonal blocks of (m, 4, 4, 2)."""
        x = operations.block_diagonal(self._round(a), self._round(b))
        operands.check_product(a, b)
        return x

    def round_states(self, a: MatrixOperand, b: MatrixOperand) -> IntArray:
        """Return the states of two qubits, as the diagonal blocks of (m, 4, 4, 2)."""
        first = self._round(a)
        return operations.block_diagonal(first, first if b is a else self._round(b))

    def round_triangles(self, x: MatrixOperand) -> IntArray:
        """Return Hermitian matrices or states as packed triangles."""
        return packing.compress(self._round(x))

    def check_joint_states(self, x: MatrixOperand) -> ComplexArray:
        """Return the joint states (m, n, n) to compute with. They are not rounded yet."""
        return x.flatten(x.check())

    def round_joint_states(self, x: ComplexArray) -> IntArray:
        """Return checked joint states as tensors (m, 4, …, 4)."""
        return joint_states.round_states(x)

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
        return x.flatten(operands.integers(x.check(), self.q))


@functools.lru_cache
def _round_operator(data: bytes, rule: Rule, q: Q) -> IntArray:
    """Check and round one operator. Programs repeat their gates, whose norms are slow to check."""
    u = MatrixOperand("u", np.frombuffer(data, np.complex128).reshape(4, 4), q, rule, ())
    rounded = operands.integers(u.check(), q)
    rounded.flags.writeable = False
    return rounded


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
