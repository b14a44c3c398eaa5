"""A core's calls on matrices in float64, against which the fixed-point ones are measured."""

import numpy as np

from tmesh.core.numeric import BoolArray, ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor import operands, results
from tmesh.core.tensor.golden import bounds, fixed, reference
from tmesh.core.tensor.operands import MatrixOperand
from tmesh.core.tensor.pairs import split_levels
from tmesh.core.tensor.results import MINIMUM_WEIGHT, refuse_vanished


class FloatMatrices:
    """The calls of `FixedMatrices` without rounding. It refuses the same operands of format `q`."""

    def __init__(self, q: Q) -> None:
        self._q = q

    def warn_of_weak_step(self, call: str, u: MatrixOperand) -> None:
        """Do nothing, since no rounding swallows a step."""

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
