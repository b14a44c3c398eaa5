"""A core that computes in float64, as an oracle. It shares no formula with the shadow."""

import numpy as np

from tmesh.core.config import DEFAULT_ENGINE
from tmesh.core.devices.software import open_golden
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor import operands, results
from tmesh.core.tensor.golden import bounds, fixed, reference
from tmesh.core.tensor.joint.gates import GateOperand
from tmesh.core.tensor.joint.hyperedges import BATCH, list_batches, refuse_weights
from tmesh.core.tensor.joint.states import FORMAT, count_qubits
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.pairs import split_levels
from tmesh.core.tensor.results import MINIMUM_WEIGHT, refuse_vanished


def open_float64(config=DEFAULT_ENGINE):
    """Return a core whose calls on floats do not round, but refuse the operands that others do."""
    core = open_golden(config)
    core._matrices = core._stages._matrices = FloatMatrices(core.config.q)
    core._joints = FloatJoints()
    return core


class FloatMatrices:
    """The calls of `FixedMatrices` without rounding. It refuses the same operands of format `q`."""

    def __init__(self, q: Q) -> None:
        self._q = q

    def add(self, a: ComplexArray, b: ComplexArray) -> ComplexArray:
        return a + b

    def kron(self, a: MatrixOperand, b: MatrixOperand) -> ComplexArray:
        factors = _accept(a), _accept(b)
        operands.check_product(a, b)
        return reference.kron(*factors)

    def conjugate(self, u: MatrixOperand, x: MatrixOperand) -> ComplexArray:
        return reference.conjugate(_accept(u), _accept(x))

    def partial_trace(self, x: MatrixOperand, keep: int) -> ComplexArray:
        return reference.partial_trace(_accept(x), keep)

    def evolve(
        self, u: MatrixOperand, a: MatrixOperand, b: MatrixOperand
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        return self._step(_accept(u), _accept(a), _accept(b), np.arange(u.rows), u.lead)

    def evolve_pairs(
        self, u: MatrixOperand, states: MatrixOperand, pairs: IntArray, repeats: int
    ) -> ComplexArray:
        operators = np.broadcast_to(_accept(u), (len(pairs), 4, 4))
        rho, levels = _accept(states), split_levels(pairs, states.rows)
        for _ in range(repeats):
            for rows in levels:
                i, j = pairs[rows].T
                rho[i], rho[j], _ = self._step(operators[rows], rho[i], rho[j], rows, (len(pairs),))
        return results.states(rho, self._q)

    def _step(
        self,
        u: ComplexArray,
        a: ComplexArray,
        b: ComplexArray,
        rows: IntArray,
        lead: tuple[int, ...],
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        """Evolve checked matrices, which are the `rows` of a batch of the shape `lead`."""
        q, p = self._q, reference.weight(u, a, b)
        vanished, near = p < MINIMUM_WEIGHT, mark_borderline(p, q)
        if np.any(near):
            u_near, a_near, b_near = (operands.integers(x[near], q) for x in (u, a, b))
            vanished[near] = fixed.evolve(u_near, a_near, b_near, q.f).vanished
        refuse_vanished(p[vanished], rows[vanished], lead, q)
        first, second, p = reference.evolve(u, a, b)
        return results.states(first, q), results.states(second, q), p

    def purify(self, a: MatrixOperand, kappa: int) -> ComplexArray:
        return results.states(reference.purify(_accept(a), kappa), self._q)

    def purity(self, a: MatrixOperand) -> FloatArray:
        state = _accept(a)
        return reference.trace(state @ state).real

    def eigvalsh(self, x: MatrixOperand) -> FloatArray:
        return np.asarray(np.linalg.eigvalsh(_accept(x)), dtype=np.float64)

    def eigh(self, x: MatrixOperand) -> tuple[FloatArray, ComplexArray]:
        values, vectors = np.linalg.eigh(_accept(x))
        return np.asarray(values, dtype=np.float64), vectors

    def entropy(self, x: MatrixOperand, diagonal: bool) -> FloatArray:
        state = _accept(x)
        return reference.entropy(state * np.eye(x.order) if diagonal else state)


def _accept(x: MatrixOperand) -> ComplexArray:
    return x.flatten(x.check())


def mark_borderline(p: FloatArray, q: Q) -> BoolArray:
    """Flag the traces `p` so near 2⁻⁸ that the core's rounding could put them on either side.

    A device refuses to normalise a state whose trace is below 2⁻⁸. For the flagged traces, the
    float64 device asks the integer model, so that all devices refuse the same inputs. `q` is the
    core's number format.
    """
    # The margin covers the core's error and the rounding of the operands. The cap matters only in
    # formats below 11 bits, where the core's weight is too coarse to trust.
    margin = min(4 * bounds.WEIGHT * q.lsb, MINIMUM_WEIGHT / 2)
    return np.abs(p - MINIMUM_WEIGHT) <= margin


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
