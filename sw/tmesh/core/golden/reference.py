"""The core's operations in float64 NumPy, as the reference for the fixed-point model.

Matrices are complex128 arrays (..., 2, 2) or (..., 4, 4), and the functions broadcast over leading
axes. Unlike the core, they accept operands of any norm. An operand that is not finite, or a result
that overflows, raises a ``ValueError`` that names the argument.
"""

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.numeric.states import HERMITIAN
from tmesh.support import checks
from tmesh.support.compiled import compiled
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


def meet(c: FloatArray, own: FloatArray, other: FloatArray) -> FloatArray:
    """Combine m pairs of Bloch vectors, `own` and `other` (3, m), through n bilinear forms.

    Each vector is first extended to (1, x, y, z). `c` (n, 4, 4) holds the forms, and row k of the
    result (n, m) is ownᵀ c[k] other.

    This is how a two-qubit unitary acts on Bloch vectors. `tmesh.core.golden.pauli.transfer`
    converts the unitary to three forms for each qubit, which give that qubit's new x, y and z. The
    result is not normalised.
    """
    c, own, other = (checks.reals(*named) for named in (("c", c), ("own", own), ("other", other)))
    if c.shape[1:] != (4, 4) or own.shape != other.shape or own.shape[:1] != (3,):
        raise InvalidInput(
            f"c, own and other must be (n, 4, 4), (3, m) and (3, m), "
            f"not {c.shape}, {own.shape} and {other.shape}"
        )
    with np.errstate(over="ignore", invalid="ignore"):
        return checks.finite("own or other", unchecked_meet(c, own, other))


def unchecked_meet(c: FloatArray, own: FloatArray, other: FloatArray) -> FloatArray:
    """Combine m pairs of Bloch vectors through n bilinear forms, without validating the arrays.

    Each vector of `own` and `other` (3, m) is first extended to (1, x, y, z). `c` (n, 4, 4) holds
    the forms, and row k of the result (n, m) is ownᵀ c[k] other.
    """
    moved = c[..., 1:].reshape(-1, 3) @ other + c[..., 0].reshape(-1, 1)
    moved = moved.reshape(len(c), 4, -1)
    return np.asarray(moved[:, 0] + np.sum(moved[:, 1:] * own, axis=1))


def meet_in_order(
    r: FloatArray, pairs: IntArray, c: FloatArray, both: bool, longest: float
) -> None:
    """Apply a two-qubit operator to one pair of agents after another, updating `r` in place.

    - r: the agents' Bloch vectors, (n, 3).
    - pairs: the agents' indices, (m, 2).
    - c: the operator, (2, 3, 4, 4), from `pauli.transfer`. For each agent of a pair,
      three 4×4 bilinear forms give its new x, y and z from the two old vectors.
    - both: whether to update both agents of a pair, or only the first.
    - longest: a new vector that is longer than this is scaled to length 1.
    """
    # Compiled code would write beyond `r` for an agent out of range.
    checked_pairs = checks.numbered("pairs", checks.rows("pairs", pairs, 2), len(r), "agents")
    _meet_in_order(r, checked_pairs, c, both, longest)


@compiled
def _meet_in_order(
    r: FloatArray, pairs: IntArray, c: FloatArray, both: bool, longest: float
) -> None:
    new = np.empty((2, 3))
    for event in range(len(pairs)):
        sides = pairs[event, 0], pairs[event, 1]
        for side in range(1 + both):
            own, other = sides[side], sides[1 - side]
            x, y, z = r[other, 0], r[other, 1], r[other, 2]
            for i in range(3):
                total = 0.0
                for j in range(4):
                    form = c[side, i, j]
                    moved = form[0] + form[1] * x + form[2] * y + form[3] * z
                    total += moved * (r[own, j - 1] if j else 1.0)
                new[side, i] = total
        for side in range(1 + both):
            # Scalars: an array expression would allocate memory for every event.
            x, y, z = new[side]
            length = np.sqrt(x * x + y * y + z * z)
            scale = length if length > longest else 1.0
            for i in range(3):
                r[sides[side], i] = new[side, i] / scale


def _divide_by_trace(name: str, x: ComplexArray) -> ComplexArray:
    """Return x/Tr x. Raises `InvalidInput` unless every trace is positive."""
    traces = trace(x).real
    if not np.all(traces > 0):
        raise InvalidInput(f"{name}: the trace must be positive, not {np.min(traces):.6g}")
    with np.errstate(over="ignore", invalid="ignore"):
        return checks.finite(name, x / traces[..., None, None])


def squared(r: FloatArray, squarings: int) -> FloatArray:
    """Purify Bloch vectors `r` (m, 3), by squaring their density matrices `squarings` times.

    Each squaring replaces a density matrix ρ by ρ²/Tr ρ², which maps r to 2r/(1 + |r|²).
    """
    r = checks.vectors("r", r, 3)
    with np.errstate(over="ignore", invalid="ignore"):
        for _ in range(checks.integer("squarings", squarings, least=0)):
            r = 2 * r / (1 + np.sum(r * r, axis=1, keepdims=True))
    return checks.finite("r", r)


def binary_entropy(length: FloatArray) -> FloatArray:
    """Return the entropy in nats of a qubit whose Bloch vector has this `length`.

    A length above 1 counts as 1.
    """
    clipped = np.clip(np.abs(checks.reals("length", length)), 0, 1)
    return _entropy((1 + clipped[..., None] * np.array([1, -1])) / 2)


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
    x = checks.hermitian("x", checks.matrices("x", x, 2, 4, 8), HERMITIAN)
    return _entropy(np.clip(np.linalg.eigvalsh(x), 0, 1))
