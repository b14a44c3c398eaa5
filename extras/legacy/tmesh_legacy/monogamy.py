"""Two kinds of monogamy: a qubit's entanglement is limited, and an agent has only one vote.

The first is only an analogy for the second. This module measures entanglement to illustrate it, but
agents hold classical copies of density matrices, to which no such physical limit applies. The limit
of one vote is real: it prevents a double spend, and the protocol enforces it with signatures.
"""

import numpy as np
import numpy.typing as npt

from tmesh.core.devices import Device
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor import operands
from tmesh.support import checks
from tmesh.support.errors import InvalidInput

_YY = np.fliplr(np.diag([-1, 1, 1, -1])).astype(np.complex128)


def concurrence(device: Device, rho: npt.ArrayLike) -> FloatArray:
    """Return the concurrence (...,) of two-qubit density matrices (..., 4, 4), using the device.

    It is max(0, λ₁ − λ₂ − λ₃ − λ₄), where the λᵢ², descending, are the eigenvalues of √ρ ρ̃ √ρ.
    Here ρ̃ = (σ_y⊗σ_y) ρ* (σ_y⊗σ_y) (Wootters, Phys. Rev. Lett. 80, 2245, 1998). An error ε in an
    eigenvalue moves λ by up to √ε, so at Q(2, 16) a separable state may show about 0.02.
    """
    state = operands.read("rho", rho, device.config.q, operands.check_state, 4).check()
    values, vectors = device.eigh(state)
    root = vectors * np.sqrt(np.clip(values, 0, 1))[..., None, :] @ vectors.conj().swapaxes(-2, -1)
    # Rounding of the vectors must not make an operator of more than norm 1.
    largest = np.linalg.norm(root, ord=2, axis=(-2, -1))
    root /= np.maximum(largest, 1.0)[..., None, None]
    flipped = _YY @ state.conj() @ _YY
    squares = device.eigvalsh(device.conjugate(root, flipped))
    lengths = np.sqrt(np.clip(squares, 0, None))[..., ::-1]
    return np.clip(lengths[..., 0] - np.sum(lengths[..., 1:], axis=-1), 0, 1)


def residual_tangle(psi: npt.ArrayLike) -> FloatArray:
    """Return the three-way entanglement (residual tangle) of pure three-qubit states (..., 8).

    For qubits A, B and C, it is 4 det ρ_A − c_AB² − c_AC². Here ρ_A is the reduced state of the
    first qubit, and c is the concurrence of a pair. The result is float64 (...,), and never
    negative in theory (Coffman, Kundu, Wootters, Phys. Rev. A 61, 052306, 2000).
    """
    amplitudes = checks.complexes("psi", psi)
    if amplitudes.ndim < 1 or amplitudes.shape[-1] != 8:
        raise InvalidInput(f"psi must have shape (..., 8), not {amplitudes.shape}")
    # Over the largest part first: squares of large or small amplitudes do not fit float64.
    parts = np.stack([amplitudes.real, amplitudes.imag], axis=-1)
    largest = np.max(np.abs(parts), axis=(-2, -1), initial=0.0)
    if not np.all(largest > 0):
        raise InvalidInput("psi must not be zero, as a state has a direction")
    parts = parts / largest[..., None, None]
    amplitudes = parts[..., 0] + 1j * parts[..., 1]
    amplitudes = amplitudes / np.linalg.norm(amplitudes, axis=-1, keepdims=True)
    t = amplitudes.reshape(*amplitudes.shape[:-1], 2, 2, 2)
    first = np.einsum("...abc,...dbc->...ad", t, t.conj())
    with_second = np.einsum("...abc,...dec->...abde", t, t.conj())
    with_third = np.einsum("...abc,...dbf->...acdf", t, t.conj())
    pairs = [
        _square_concurrence(pair.reshape(*t.shape[:-3], 4, 4)) for pair in (with_second, with_third)
    ]
    return np.asarray(4 * np.linalg.det(first).real - pairs[0] - pairs[1])


def _square_concurrence(rho: ComplexArray) -> FloatArray:
    """Return the squared concurrence of two-qubit states (..., 4, 4) of rank at most two."""
    # At rank two, it is Tr R − 2√e₂, with R = ρ ρ̃ and e₂ the second elementary symmetric
    # polynomial of the eigenvalues of R.
    r = rho @ (_YY @ rho.conj() @ _YY)
    trace = np.trace(r, axis1=-2, axis2=-1).real
    second = (trace**2 - np.trace(r @ r, axis1=-2, axis2=-1).real) / 2
    return np.asarray(trace - 2 * np.sqrt(np.clip(second, 0, None)))


def support(
    authors: npt.ArrayLike, outcomes: npt.ArrayLike, agents: int, conflicting: int
) -> tuple[FloatArray, IntArray]:
    """Count votes, discarding those of agents that voted for more than one outcome.

    Vote i is by agent `authors[i]` for outcome `outcomes[i]`. `agents` is the number of agents, and
    `conflicting` is the number of possible outcomes. Return the share of all agents that voted for
    each outcome, and the indices of the discarded agents. The shares sum to at most 1.
    """
    agents = checks.integer("agents", agents, least=1)
    conflicting = checks.integer("conflicting", conflicting, least=1)
    voters, choices = checks.column("authors", authors), checks.column("outcomes", outcomes)
    if voters.shape != choices.shape:
        raise InvalidInput(f"outcomes: {len(choices)} of {len(voters)} votes")
    checks.numbered("authors", voters, agents, "agents")
    checks.numbered("outcomes", choices, conflicting, "conflicting outcomes")
    voted = np.zeros((agents, conflicting), dtype=np.bool_)
    voted[voters, choices] = True
    double = np.count_nonzero(voted, axis=1) > 1
    return np.sum(voted[~double], axis=0) / agents, np.nonzero(double)[0]
