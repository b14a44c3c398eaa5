"""A core that computes in float64, as an oracle. It shares no formula with the shadow."""

import numpy as np

from tmesh.core.config import DEFAULT_ENGINE
from tmesh.core.devices.software import open_golden
from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.calls import blocks
from tmesh.core.tensor.calls.hyperedges import BATCH, list_batches, refuse_weights
from tmesh.core.tensor.calls.pairs import split_levels
from tmesh.core.tensor.calls.passes import PassRunner
from tmesh.core.tensor.calls.stages import StagedCalls
from tmesh.core.tensor.golden import bounds, fixed, reference
from tmesh.core.tensor.operands import results
from tmesh.core.tensor.operands.joint_states import FORMAT, SIZES, count_qubits
from tmesh.core.tensor.operands.matrices import (
    MatrixOperand,
    broadcast,
    check_factor,
    check_hermitian,
    check_joint_state,
    check_operator,
    check_product,
    check_reducible,
    check_state,
    integers,
)
from tmesh.core.tensor.operands.results import MINIMUM_WEIGHT, refuse_vanished


def open_float64(config=DEFAULT_ENGINE):
    """Return a core whose calls on floats do not round, but refuse the operands that others do."""
    core = open_golden(config)
    core._stages = FloatCalls(core._unit)
    core._passes = PassRunner(core._stages, core._unit.plan_call)
    return core


class FloatCalls(StagedCalls):
    """The calls of a core without rounding."""

    def kron(self, a, b):
        left, right = broadcast(
            self._read("a", a, check_factor, *SIZES), self._read("b", b, check_factor, *SIZES)
        )
        if left.order * right.order > 4:
            return super().kron(a, b)
        factors = _accept(left), _accept(right)
        check_product(left, right)
        return [reference.kron(*factors).reshape(*left.lead, 4, 4)]

    def conjugate(self, u, x):
        u, x = broadcast(
            self._read("u", u, check_operator, 4), self._read("x", x, check_hermitian, 4)
        )
        return [reference.conjugate(_accept(u), _accept(x)).reshape(*x.lead, 4, 4)]

    def partial_trace(self, x, kept):
        x = self._read("x", x, check_hermitian, *SIZES[1:])
        if x.order > 4 or len(kept) > 1:
            return [blocks.trace_blocks(np.add, x, kept)]
        return [reference.partial_trace(check_reducible(x, kept[0]), kept[0])]

    def evolve(self, u, a, b):
        u, a, b = broadcast(
            self._read("u", u, check_operator, 4),
            self._read("a", a, check_state, 2),
            self._read("b", b, check_state, 2),
        )
        *states, p = self._step(_accept(u), _accept(a), _accept(b), np.arange(u.rows), u.lead)
        return [*(state.reshape(*u.lead, 2, 2) for state in states), p.reshape(u.lead)]

    def evolve_pairs(self, u, states, pairs, repeats):
        operators = _accept(self._read("u", u, check_operator, 4))
        operators = np.broadcast_to(operators, (len(pairs), 4, 4))
        rho = _accept(self._read("states", states, check_state, 2))
        for _ in range(repeats):
            for rows in split_levels(pairs, len(rho)):
                i, j = pairs[rows].T
                rho[i], rho[j], _ = self._step(operators[rows], rho[i], rho[j], rows, (len(pairs),))
        return [results.states(rho, self._q)]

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
            u_near, a_near, b_near = (integers(x[near], q) for x in (u, a, b))
            vanished[near] = fixed.evolve(u_near, a_near, b_near, q.f).vanished
        refuse_vanished(p[vanished], rows[vanished], lead, q)
        first, second, p = reference.evolve(u, a, b)
        return results.states(first, q), results.states(second, q), p

    def purify(self, a, kappa):
        state = _accept(self._read("a", a, check_state, 2))
        return [results.states(reference.purify(state, kappa), self._q).reshape(a.shape)]

    def purity(self, a):
        state = self._read("a", a, check_state, 2).check()
        return [reference.trace(state @ state).real.clip(0.5, 1)]

    def eigvalsh(self, x):
        return self.eigh(x)[:1]

    def eigh(self, x):
        self.find_gains(x)  # it checks the operand
        return np.linalg.eigh((x + reference.dagger(x)) / 2)

    def entropy(self, x, is_diagonal=False):
        state = self._read("x", x, check_state, *range(2, 9)).check()
        return [reference.entropy(state * np.eye(x.shape[-1]) if is_diagonal else state)]

    def apply_gates(self, x, circuit):
        states = _accept(self._read("x", x, check_joint_state, *SIZES[1:]))
        return [_conjugate(circuit, states).reshape(x.shape)]

    def evolve_hyperedges(self, states, hyperedges, circuit, repeats):
        qubits = self._read("states", states, check_state, 2)._replace(q=FORMAT).check()
        batches = list_batches(hyperedges, len(qubits), BATCH)
        for _ in range(repeats):
            for rows in batches:
                batch = hyperedges[rows]
                y = _conjugate(circuit, _join_qubits(qubits[batch]))
                weights = reference.trace(y).real
                refuse_weights(weights, weights < results.MINIMUM_WEIGHT, rows)
                for member in circuit.gates.members:
                    qubits[batch[:, member]] = _reduce_state(y, member) / weights[:, None, None]
        return [results.states(qubits, FORMAT)]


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


def _conjugate(circuit, x):
    qubits = count_qubits(x.shape[-1])
    tensor = x.reshape(len(x), *[2] * 2 * qubits)
    for u, (i, j) in zip(circuit.matrices, circuit.gates.pairs, strict=True):
        for matrix, first in (u, 1), (u.conj(), 1 + qubits):
            axes = first + i, first + j
            tensor = np.tensordot(matrix.reshape(2, 2, 2, 2), tensor, ((2, 3), axes))
            tensor = np.moveaxis(tensor, (0, 1), axes)
    return tensor.reshape(x.shape)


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
