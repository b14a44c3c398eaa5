"""The single calls of a core, in stages: read the operands, round, compute, and convert.

Each device can run them. `model` does so only for what `tmesh.core.tensor.passes` leaves over.
"""

import functools
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor import operands
from tmesh.core.tensor.golden import sized_jacobi
from tmesh.core.tensor.host import GoldenTensor
from tmesh.core.tensor.joint import blocks
from tmesh.core.tensor.joint.states import SIZES
from tmesh.core.tensor.matrices import FixedMatrices
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.passes import Arrays, MatrixCall, PassRunner, Planner


class StagedCalls:
    """Checks shapes, and returns each call's results as a list. `TensorEngine` describes them."""

    def __init__(
        self, matrices: FixedMatrices, unit: GoldenTensor, planner: Planner | None
    ) -> None:
        self._planner = planner
        self._matrices, self.unit, self._q = matrices, unit, unit.config.q

    def kron(self, a: ComplexArray, b: ComplexArray) -> Arrays:
        left, right = operands.broadcast(
            operands.read("a", a, self._q, operands.check_factor, *SIZES),
            operands.read("b", b, self._q, operands.check_factor, *SIZES),
        )
        if left.order * right.order > 4:
            return [blocks.multiply_blocks(self._multiply_tiles, left, right)]
        return [self._matrices.kron(left, right).reshape(*left.lead, 4, 4)]

    def conjugate(self, u: ComplexArray, x: ComplexArray) -> Arrays:
        operator, joint = operands.broadcast(self.read_operator(u), self.read_hermitian(x, 4))
        return [self._matrices.conjugate(operator, joint).reshape(*joint.lead, 4, 4)]

    def partial_trace(self, x: ComplexArray, kept: Sequence[int]) -> Arrays:
        joint = self.read_hermitian(x, *SIZES[1:])
        if joint.order > 4 or len(kept) > 1:
            return [blocks.trace_blocks(self._matrices.add, joint, kept)]
        joint = joint._replace(rule=functools.partial(operands.check_reducible, keep=kept[0]))
        return [self._matrices.partial_trace(joint, kept[0]).reshape(*joint.lead, 2, 2)]

    def evolve(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> Arrays:
        operator, first, second = operands.broadcast(
            self.read_operator(u), self.read_state("a", a, 2), self.read_state("b", b, 2)
        )
        *evolved, p = self._matrices.evolve(operator, first, second)
        return [*(state.reshape(*first.lead, 2, 2) for state in evolved), p.reshape(first.lead)]

    def purify(self, a: ComplexArray, kappa: int) -> Arrays:
        return [self._matrices.purify(self.read_state("a", a, 2), kappa).reshape(a.shape)]

    def purity(self, a: ComplexArray) -> Arrays:
        state = self.read_state("a", a, 2)
        return [self._matrices.purity(state).clip(0.5, 1).reshape(state.lead)]

    def eigvalsh(self, x: ComplexArray) -> Arrays:
        values = self._matrices.eigvalsh(self.read_hermitian(x, *sized_jacobi.SIZES))
        return [values.reshape(x.shape[:-1])]

    def eigh(self, x: ComplexArray) -> Arrays:
        values, vectors = self._matrices.eigh(self.read_hermitian(x, *sized_jacobi.SIZES))
        return [values.reshape(x.shape[:-1]), vectors.reshape(x.shape)]

    def entropy(self, x: ComplexArray, is_diagonal: bool = False) -> Arrays:
        state = self.read_state("x", x, *sized_jacobi.SIZES)
        return [self._matrices.entropy(state, is_diagonal).reshape(state.lead)]

    def read_operator(self, u: object) -> MatrixOperand:
        """Read the argument `u`, whose numbers are checked later."""
        return operands.read("u", u, self._q, operands.check_operator, 4)

    def read_hermitian(self, x: object, *sizes: int) -> MatrixOperand:
        """Read the argument `x` likewise."""
        return operands.read("x", x, self._q, operands.check_hermitian, *sizes)

    def read_state(self, name: str, value: object, *sizes: int) -> MatrixOperand:
        """Read density matrices likewise."""
        return operands.read(name, value, self._q, operands.check_state, *sizes)

    def _multiply_tiles(self, *factors: ComplexArray) -> ComplexArray:
        """Return the products of 2×2 blocks, of which there are enough for a pass."""
        tiles = [np.ascontiguousarray(x) for x in factors]
        return PassRunner(self, self._planner, self._q).run(MatrixCall("kron"), tiles)[0][0]
