"""The calls on joint states in float64, against which the fixed-point ones are measured."""

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor import results
from tmesh.core.tensor.golden import reference
from tmesh.core.tensor.joint.gates import GateOperand
from tmesh.core.tensor.joint.hyperedges import BATCH, list_batches, refuse_weights
from tmesh.core.tensor.joint.states import FORMAT, count_qubits
from tmesh.core.tensor.operands import MatrixOperand


class FloatJoints:
    """The calls of `FixedJoints` without rounding."""

    def apply_gates(self, gates: GateOperand, states: MatrixOperand) -> ComplexArray:
        return self._conjugate(gates, states.flatten(states.check()))

    def _conjugate(self, gates: GateOperand, x: ComplexArray) -> ComplexArray:
        qubits = count_qubits(x.shape[-1])
        tensor = x.reshape(len(x), *[2] * 2 * qubits)
        for u, (i, j) in zip(gates.matrices.check(), gates.pairs, strict=True):
            for matrix, first in (u, 1), (u.conj(), 1 + qubits):
                axes = first + i, first + j
                tensor = np.tensordot(matrix.reshape(2, 2, 2, 2), tensor, ((2, 3), axes))
                tensor = np.moveaxis(tensor, (0, 1), axes)
        return tensor.reshape(x.shape)

    def evolve_hyperedges(
        self, gates: GateOperand, states: MatrixOperand, hyperedges: IntArray, repeats: int
    ) -> ComplexArray:
        gates.matrices.check()
        qubits = states.check()
        batches = list_batches(hyperedges, len(qubits), BATCH)
        for _ in range(repeats):
            for rows in batches:
                batch = hyperedges[rows]
                y = self._conjugate(gates, _join_qubits(qubits[batch]))
                weights = reference.trace(y).real
                refuse_weights(weights, weights < results.MINIMUM_WEIGHT, rows)
                for member in gates.members:
                    qubits[batch[:, member]] = _reduce_state(y, member) / weights[:, None, None]
        return results.states(qubits, FORMAT)


def _join_qubits(qubits: ComplexArray) -> ComplexArray:
    """Return the Kronecker product of each row of `qubits` (m, k, 2, 2)."""
    x, *others = qubits.swapaxes(0, 1)
    for qubit in others:
        x = np.einsum("mab,mcd->macbd", x, qubit).reshape(len(x), 2 * x.shape[-1], -1)
    return np.asarray(x)


def _reduce_state(x: ComplexArray, qubit: int) -> ComplexArray:
    """Return the partial traces (m, 2, 2) that keep one `qubit`. They are exactly Hermitian."""
    sides = 1 << qubit, 2, x.shape[-1] >> qubit + 1
    reduced = np.einsum("maibajb->mij", x.reshape(len(x), *sides, *sides))
    return np.asarray((reduced + reference.dagger(reduced)) / 2)
