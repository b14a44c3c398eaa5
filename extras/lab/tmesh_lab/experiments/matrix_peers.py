"""A step as a skilled user would write it in NumPy, and in QuTiP. No function checks its input."""

from collections.abc import Iterable
from typing import Any

import numpy as np
import qutip

from tmesh.core.numeric import ComplexArray


def evolve_by_planes(u: Any, a: Any, b: Any) -> Any:
    """Evolve pairs with the batch as their last axis. Only the traces' entries are computed."""
    t = (u.reshape(4, 2, 2, 1, -1) * b).sum(axis=2)
    t = (t[:, :, None] * a[:, :, None]).sum(axis=1).reshape(2, 2, 4, -1)
    conjugated = u.conj().reshape(t.shape)
    pairs = (t, conjugated), (t.swapaxes(0, 1), conjugated.swapaxes(0, 1))
    states = np.empty((2, *a.shape), dtype=a.dtype)
    for state, (left, right) in zip(states, pairs, strict=True):
        state[0] = (left[0] * right).sum(axis=(1, 2))
        state[1] = state[0, 1].conj(), 1 - state[0, 0]
    return states


def kron_by_broadcasting(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Multiply each entry of a by each of b."""
    return (a[..., :, None, :, None] * b[..., None, :, None, :]).reshape(-1, 4, 4)


def to_objects(matrices: Iterable[ComplexArray]) -> list[Any]:
    """Convert `matrices` of qubits to QuTiP's objects."""
    return [qutip.Qobj(x, dims=[[2] * (len(x).bit_length() - 1)] * 2) for x in matrices]


def evolve_in_qutip(u: Any, a: Any, b: Any) -> list[Any]:
    """Evolve one pair. A unitary keeps the trace, and thus saves the division."""
    y = u @ qutip.tensor(a, b) @ u.dag()
    return [y.ptrace(0), y.ptrace(1)]
