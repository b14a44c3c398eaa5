"""The core's operations in float64 NumPy, as the reference for the fixed-point model.

Matrices are complex128 arrays (..., 2, 2) or (..., 4, 4), and the functions broadcast over leading
axes. Unlike the core, they accept operands of any norm. An operand that is not finite, or a result
that overflows, raises a ``ValueError`` that names the argument.
"""

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray
from tmesh.core.numeric.states import HERMITIAN
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

#: SWAP |ij⟩ = |ji⟩.
SWAP: ComplexArray = np.eye(4, dtype=np.complex128)[[0, 2, 1, 3]]

#: Projector on the symmetric subspace, ½(I + SWAP): the accepting branch of the swap test
#: (Buhrman, Cleve, Watrous, de Wolf 2001).
SYMMETRIC: ComplexArray = (np.eye(4) + SWAP) / 2


def dagger(x: ComplexArray) -> ComplexArray:
    """Return the conjugate transpose over the last two axes."""
    return np.conj(np.swapaxes(x, -1, -2))


def trace(x: ComplexArray) -> ComplexArray:
    """Return the trace over the last two axes."""
    return np.asarray(np.trace(x, axis1=-2, axis2=-1))


def kron(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Return the Kronecker products (..., 4, 4) of matrices (..., 2, 2)."""
    a, b = checks.matrices("a", a, 2), checks.matrices("b", b, 2)
    with np.errstate(over="ignore", invalid="ignore"):
        product = a[..., :, None, :, None] * b[..., None, :, None, :]
    return checks.finite("a or b", product.reshape(*product.shape[:-4], 4, 4))


def conjugate(u: ComplexArray, x: ComplexArray) -> ComplexArray:
    """Return U X U† for matrices (..., n, n), with n = 2, 4 or 8."""
    u, x = checks.matrices("u", u, 2, 4, 8), checks.matrices("x", x, 2, 4, 8)
    with np.errstate(over="ignore", invalid="ignore"):
        return checks.finite("u or x", u @ x @ dagger(u))


def partial_trace(x: ComplexArray, keep: int) -> ComplexArray:
    """Reduce two-qubit matrices (..., 4, 4) to those (..., 2, 2) of qubit `keep` (0 or 1)."""
    x, keep = checks.matrices("x", x, 4), checks.choice("keep", keep, (0, 1))
    tensor = x.reshape(*x.shape[:-2], 2, 2, 2, 2)
    with np.errstate(over="ignore", invalid="ignore"):
        reduced = np.einsum("...ikjk->...ij" if keep == 0 else "...kikj->...ij", tensor)
    return checks.finite("x", reduced)


def evolve(
    u: ComplexArray, a: ComplexArray, b: ComplexArray
) -> tuple[ComplexArray, ComplexArray, FloatArray]:
    """Apply the 4×4 operator `u` to the qubit states `a` and `b`.

    Returns both new states and the trace p of Y = U(a⊗b)U†. The new states are the two partial
    traces of Y, divided by p.
    """
    joint = conjugate(u, kron(a, b))
    p = trace(joint).real
    joint = _divide_by_trace("u", joint)
    return partial_trace(joint, 0), partial_trace(joint, 1), p


def _divide_by_trace(name: str, x: ComplexArray) -> ComplexArray:
    """Return x/Tr x. Raises `InvalidInput` unless every trace is positive."""
    traces = trace(x).real
    if not np.all(traces > 0):
        raise InvalidInput(f"{name}: the trace must be positive, not {np.min(traces):.6g}")
    with np.errstate(over="ignore", invalid="ignore"):
        return checks.finite(name, x / traces[..., None, None])


def _entropy(values: FloatArray) -> FloatArray:
    """Return −Σ λ ln λ for eigenvalues (..., n) between 0 and 1."""
    logarithms = np.log(np.where(values > 0, values, 1.0))
    return np.asarray(np.abs(np.sum(values * logarithms, axis=-1)))


def purify(a: ComplexArray, kappa: int) -> ComplexArray:
    """Return ρ^κ/Tr ρ^κ by repeated squaring of ρ = `a`; κ must be a power of two."""
    a, kappa = checks.matrices("a", a, 2, 4), checks.power_of_two("kappa", kappa)
    while kappa > 1:
        with np.errstate(over="ignore", invalid="ignore"):
            a = checks.finite("a", a @ a)
        a = _divide_by_trace("a", a)
        kappa //= 2
    return a


def partial_swap(eta: float | FloatArray) -> ComplexArray:
    """Return the partial swaps cos η·I − i sin η·SWAP, (..., 4, 4) (Scarani et al. 2002)."""
    angle = checks.reals("eta", eta)[..., None, None]
    return np.cos(angle) * np.eye(4) - 1j * np.sin(angle) * SWAP


def weight(u: ComplexArray, a: ComplexArray, b: ComplexArray) -> FloatArray:
    """Return Tr U(a⊗b)U†: the trace of the joint state of qubits `a` and `b` after operator `u`.

    Dividing by this weight normalises the new state.
    """
    return trace(conjugate(u, kron(a, b))).real


def entropy(x: ComplexArray) -> FloatArray:
    """Return the von Neumann entropy (...,) in nats of density matrices (..., n, n).

    Eigenvalues are clipped to [0, 1].
    """
    # NumPy reads one triangle and takes the other for its adjoint.
    x = checks.hermitian("x", checks.matrices("x", x, *range(2, 9)), HERMITIAN)
    return _entropy(np.clip(np.linalg.eigvalsh(x), 0, 1))


def square_frames(vectors: FloatArray) -> FloatArray:
    """Return the exact result of the command PURIFY for three `vectors` (..., 3, 3) per agent.

    A frame has the length 1. Scaled to a frame's norm, the vectors are the correlations T of the
    4×4 state ρ = (I − Σ Tᵢⱼ σᵢ ⊗ σⱼ) / 4. The result has those of ρ², scaled likewise.
    """

    def scale(t: FloatArray) -> FloatArray:
        with np.errstate(divide="ignore", invalid="ignore"):
            scaled = t * np.sqrt(3) / np.linalg.norm(t, axis=(-2, -1), keepdims=True)
        return checks.finite("vectors", scaled)

    paulis = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]]])
    products = kron(paulis[:, None], paulis)
    rho = (np.eye(4) - np.tensordot(scale(checks.reals("vectors", vectors)), products)) / 4
    return scale(-np.einsum("...ab,ijba->...ij", rho @ rho, products).real)
