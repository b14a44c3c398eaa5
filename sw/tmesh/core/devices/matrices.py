"""A device's operations on matrices: validated and vectorised, with floating-point operands."""

import abc
from typing import Literal, overload

import numpy as np
import numpy.typing as npt

from tmesh.core.devices import norms, operands, registration, results
from tmesh.core.devices.operands import KAPPAS
from tmesh.core.devices.registration import Registration
from tmesh.core.devices.tensor_core import TensorCore
from tmesh.core.golden.reference import SYMMETRIC
from tmesh.core.isa.packets import WEIGHT_BITS
from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: Weights below this are refused: the result would be noise.
MINIMUM_WEIGHT = 2.0**-WEIGHT_BITS


class MatrixOperations(TensorCore, abc.ABC):
    """The calls of a `Device` that take their operands from the host, and keep nothing."""

    def kron(self, a: npt.ArrayLike, b: npt.ArrayLike) -> ComplexArray:
        """Return the Kronecker products (..., 4, 4) of matrices (..., 2, 2) with ‖a‖‖b‖ < 2."""
        left = operands.bounded("a", operands.matrices("a", a, 2), self._q)
        right = operands.bounded("b", operands.matrices("b", b, 2), self._q)
        (left, right), lead = operands.broadcast(left, right)
        first, second = (norms.spectral_2x2(operands.on_grid(x, self._q)) for x in (left, right))
        largest = float(np.max(first * second, initial=0.0))
        if not largest < 2:
            raise InvalidInput(f"a ⊗ b must have a spectral norm below 2, not {largest:.6g}")
        return self._kron(left, right).reshape(*lead, 4, 4)

    def conjugate(self, u: npt.ArrayLike, x: npt.ArrayLike) -> ComplexArray:
        """Return U X U† for matrices (..., 4, 4). X is Hermitian with ‖X‖₂ < 2, and ‖U‖₂ ≤ 1."""
        operator = operands.contraction("u", u, self._q)
        joint = self._check_joint("x", x)
        (operator, joint), lead = operands.broadcast(operator, joint)
        return self._conjugate(operator, joint).reshape(*lead, 4, 4)

    def partial_trace(self, x: npt.ArrayLike, keep: int = 0) -> ComplexArray:
        """Return the reduced matrices (..., 2, 2) of qubit `keep` (0 or 1) of X (..., 4, 4).

        X must be Hermitian. Both X and the result must have a spectral norm below 2.
        """
        keep, joint = checks.choice("keep", keep, (0, 1)), self._check_joint("x", x)
        operands.check_reduced("x", joint, keep, self._q)
        (joint,), lead = operands.broadcast(joint)
        return self._partial_trace(joint, keep).reshape(*lead, 2, 2)

    @overload
    def evolve(
        self,
        u: npt.ArrayLike,
        a: npt.ArrayLike,
        b: npt.ArrayLike,
        *,
        weight: Literal[False] = False,
    ) -> tuple[ComplexArray, ComplexArray]: ...

    @overload
    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: Literal[True]
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]: ...

    def evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike, *, weight: bool = False
    ) -> tuple[ComplexArray, ComplexArray] | tuple[ComplexArray, ComplexArray, FloatArray]:
        """Apply U (..., 4, 4) to the states `a` and `b` (..., 2, 2); return both new states.

        The new states are the two partial traces of U(a⊗b)U†, divided by its trace p. With
        ``weight``, p is returned as a third result. It is a probability, but rounding may lift it
        slightly above 1.

        Raises ``ValueError`` if the spectral norm of U exceeds 1 by more than 4 LSB, or if p is
        below 2⁻⁸.
        """
        weighed = checks.flag("weight", weight)
        first, second, p = self._check_and_evolve(u, a, b)
        return (first, second, p) if weighed else (first, second)

    def _check_and_evolve(
        self, u: npt.ArrayLike, a: npt.ArrayLike, b: npt.ArrayLike
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]:
        operator = operands.contraction("u", u, self._q)
        first = operands.density_matrix("a", a, self._q, 2)
        second = operands.density_matrix("b", b, self._q, 2)
        (operator, first, second), lead = operands.broadcast(operator, first, second)
        *evolved, p = self._evolve(operator, first, second)
        new_first, new_second = (
            results.states(state, self._q).reshape(*lead, 2, 2) for state in evolved
        )
        return new_first, new_second, np.maximum(p, MINIMUM_WEIGHT).reshape(lead)

    def interfere(self, a: npt.ArrayLike, b: npt.ArrayLike) -> tuple[ComplexArray, FloatArray]:
        """Merge the density matrices `a` and `b` (..., 2, 2) by a swap test that succeeds.

        The test projects a⊗b onto the symmetric subspace, which leaves both qubits in the same
        state. Returns that state's density matrix, and the test's success probability, or
        visibility.

        If the inputs have the Bloch vectors r and s, the result has the Bloch vector
        2(r + s)/(3 + r·s). The probability is (3 + r·s)/4.
        """
        state, _, visibility = self.evolve(SYMMETRIC, a, b, weight=True)
        return state, np.clip(visibility, 0.5, 1)

    def purify(self, a: npt.ArrayLike, kappa: int) -> ComplexArray:
        """Make density matrices ρ = `a` (..., 2, 2) purer: return ρ^κ/Tr ρ^κ, for κ = 1, 2, 4 or 8.

        The Bloch vector keeps its direction, and its length grows from r to tanh(κ·artanh r).
        """
        order = checks.choice("kappa", kappa, KAPPAS)
        (flat,), lead = operands.broadcast(operands.density_matrix("a", a, self._q, 2))
        return results.states(self._purify(flat, order), self._q).reshape(*lead, 2, 2)

    def purity(self, a: npt.ArrayLike) -> FloatArray:
        """Return the purity Tr ρ² of density matrices (..., 2, 2)."""
        (flat,), lead = operands.broadcast(operands.density_matrix("a", a, self._q, 2))
        return np.clip(self._purity(flat), 0.5, 1).reshape(lead)

    def eigvalsh(self, x: npt.ArrayLike) -> FloatArray:
        """Return the ascending eigenvalues (..., n) of Hermitian matrices (..., n, n).

        n is 2 or 4, and ‖X‖₂ must be below 2.
        """
        (flat,), lead = self._check_spectral(x)
        return self._eigvalsh(flat).reshape(*lead, flat.shape[-1])

    def eigh(self, x: npt.ArrayLike) -> tuple[FloatArray, ComplexArray]:
        """Return the eigenvalues and eigenvectors of Hermitian matrices `x` (..., n, n).

        n is 2 or 4, and the spectral norms must be below 2. The eigenvalues (..., n) ascend. The
        eigenvectors are the columns of the second result (..., n, n), and their phases are
        arbitrary.
        """
        (flat,), lead = self._check_spectral(x)
        n = flat.shape[-1]
        values, vectors = self._eigh(flat)
        return values.reshape(*lead, n), vectors.reshape(*lead, n, n)

    def entropy(self, x: npt.ArrayLike, *, diagonal: bool = False) -> FloatArray:
        """Return the von Neumann entropy in nats of density matrices (..., n, n), n = 2 or 4.

        With ``diagonal``, return the Shannon entropy of each matrix's diagonal instead. The
        diagonal holds the probabilities of a measurement in the standard basis.
        """
        state = operands.density_matrix("x", x, self._q, 2, 4)
        if checks.flag("diagonal", diagonal):
            state = state * np.eye(state.shape[-1])
        (flat,), lead = operands.broadcast(state)
        return self._entropy(flat).reshape(lead)

    def align_points(
        self, a: npt.ArrayLike, b: npt.ArrayLike, weights: npt.ArrayLike | None = None
    ) -> Registration:
        """Find the rigid motions that take the points `b` closest to the points `a` (Horn 1987).

        `a` and `b` are (..., points, 3) in any one unit, with 1 to 1,024 points in each set. The
        motions minimise the sum of squared distances, each times its entry of `weights`
        (..., points). A weight of 0 leaves a pair out, so sets of different sizes can be padded.

        The host centres and scales each set, and the command ALIGN finds its rotation. An exact
        device without that command computes the same bits on the host.

        Check each result's `gap`. Below 0.001 the points lie nearly on a line, and the turn about
        that line can be wrong by any angle.
        """
        return registration.register(a, b, weights, self._solve_horn)

    def _solve_horn(
        self, a: FloatArray, b: FloatArray, weights: FloatArray
    ) -> tuple[FloatArray, FloatArray]:
        """Find the rotations of centred and scaled sets; see `registration.Solver`."""
        return registration.solve_float(a, b, weights)

    def _check_spectral(self, x: npt.ArrayLike) -> tuple[tuple[ComplexArray, ...], tuple[int, ...]]:
        array = operands.hermitian("x", operands.matrices("x", x, 2, 4), self._q)
        return operands.broadcast(operands.bounded("x", array, self._q))

    def _check_joint(self, name: str, x: npt.ArrayLike) -> ComplexArray:
        array = operands.hermitian(name, operands.matrices(name, x, 4), self._q)
        return operands.bounded(name, array, self._q)

    @abc.abstractmethod
    def _kron(self, a: ComplexArray, b: ComplexArray) -> ComplexArray: ...

    @abc.abstractmethod
    def _conjugate(self, u: ComplexArray, x: ComplexArray) -> ComplexArray: ...

    @abc.abstractmethod
    def _partial_trace(self, x: ComplexArray, keep: int) -> ComplexArray: ...

    @abc.abstractmethod
    def _evolve(
        self, u: ComplexArray, a: ComplexArray, b: ComplexArray
    ) -> tuple[ComplexArray, ComplexArray, FloatArray]: ...

    @abc.abstractmethod
    def _purify(self, a: ComplexArray, kappa: int) -> ComplexArray: ...

    @abc.abstractmethod
    def _purity(self, a: ComplexArray) -> FloatArray: ...

    @abc.abstractmethod
    def _eigvalsh(self, x: ComplexArray) -> FloatArray: ...

    @abc.abstractmethod
    def _eigh(self, x: ComplexArray) -> tuple[FloatArray, ComplexArray]: ...

    @abc.abstractmethod
    def _entropy(self, x: ComplexArray) -> FloatArray: ...


def check_weight(p: FloatArray) -> FloatArray:
    """Return the traces `p` of evolved two-qubit states, if they are large enough to divide by.

    Normalising a state divides it by its trace. Raises `InvalidInput` if a trace is below 2⁻⁸.
    """
    lowest = float(np.min(p, initial=1.0))
    if not lowest >= MINIMUM_WEIGHT:
        raise InvalidInput(f"u: the weight {lowest:.6g} is below 2⁻⁸")
    return p
