"""The core's matrix operations as a skilled user would write them in NumPy, and in QuTiP.

Each function takes and returns complex128, and checks nothing. The NumPy forms compute in the
precision `real`, which is float64 or float32. Either is finer than the core's format.
"""

from collections.abc import Callable
from typing import Any

import numpy as np
import qutip

from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.golden.reference import dagger

#: Matrices that are computed at a time, so that temporary arrays stay in the processor's cache.
CHUNKS = 1000, 2500, 5000, 10_000

#: A density matrix is the sum of these, weighted by 1, ρ₀₀ and the two parts of ρ₀₁.
_BASIS = np.array([[[0, 0], [0, 1]], [[1, 0], [0, -1]], [[0, 1], [1, 0]], [[0, 1j], [-1j, 0]]])

_QUBITS = [[2, 2], [2, 2]]

Form = Callable[..., Any]


def evolve_by_superoperator(
    u: ComplexArray, a: ComplexArray, b: ComplexArray, *, real: Any, chunk: int, is_unitary: bool
) -> ComplexArray:
    """Evolve all pairs with one U, by a real GEMM on the 16 products of their coordinates.

    The coordinates assume that the states are Hermitian and have trace 1. A unitary keeps the
    trace, and thus saves the division.
    """
    joints = u @ kron_by_broadcasting(_BASIS[:, None], _BASIS).reshape(16, 4, 4) @ dagger(u)
    images = np.stack([trace_by_slices(joints, keep) for keep in (0, 1)], axis=1)
    matrix = images.view(np.float64).reshape(16, 16).astype(real)
    weights = matrix[:, 0] + matrix[:, 6]
    first, second = (x.view(np.float64).reshape(-1, 8).T for x in (a, b))
    y, products = np.empty((len(a), 16)), np.ones((4, 4, min(chunk, len(a))), dtype=real)
    for start in range(0, len(a), chunk):
        rows = slice(start, start + chunk)
        k = products[..., : len(y[rows])]
        k[1, 0], k[2:, 0] = first[0, rows], first[2:4, rows]
        k[0, 1], k[0, 2:] = second[0, rows], second[2:4, rows]
        np.multiply(k[1:, :1], k[:1, 1:], out=k[1:, 1:])
        k = k.reshape(16, -1)
        np.matmul((k if is_unitary else k * (1 / (weights @ k))).T, matrix, out=y[rows])
    return y.view(np.complex128).reshape(-1, 2, 2, 2).swapaxes(0, 1)


def evolve_by_matmul(u: ComplexArray, a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Evolve pairs with unitaries, as the formula reads."""
    y = conjugate_by_matmul(u, kron_by_broadcasting(a, b))
    return np.stack([trace_by_slices(y, keep) for keep in (0, 1)])


def evolve_by_planes(u: Any, a: Any, b: Any) -> Any:
    """Evolve pairs with unitaries, for `run_on_planes`. Only the traces' entries are computed."""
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


def kron_by_rows(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    """Multiply with the batch as the inner loop, and return a view of the result's planes."""
    first, second = (np.moveaxis(x, 0, -1).copy() for x in (a, b))
    return np.moveaxis(kron_by_planes(first, second), -1, 0)


def kron_by_planes(a: Any, b: Any) -> Any:
    """Multiply each entry of a by each of b, for `run_on_planes`."""
    return (a[:, None, :, None] * b[:, None]).reshape(4, 4, -1)


def conjugate_by_superoperator(
    u: ComplexArray, x: ComplexArray, *, real: Any, chunk: int
) -> ComplexArray:
    """Conjugate all matrices with one U, by a complex GEMM."""
    kind = np.result_type(real, np.complex64)
    matrix, flat = np.kron(u, u.conj()).T.astype(kind), x.reshape(-1, 16)
    y = np.empty_like(flat)
    for start in range(0, len(x), chunk):
        rows = slice(start, start + chunk)
        np.matmul(flat[rows].astype(kind, copy=False), matrix, out=y[rows])
    return y.reshape(x.shape)


def conjugate_by_matmul(u: ComplexArray, x: ComplexArray) -> ComplexArray:
    """Conjugate as the formula reads."""
    return np.asarray(u @ x @ dagger(u))


def conjugate_by_planes(u: Any, x: Any) -> Any:
    """Conjugate each matrix with its own U, for `run_on_planes`."""
    t, conjugated = sum(u[:, k, None] * x[k] for k in range(4)), u.conj()
    return sum(np.asarray(t)[:, k, None] * conjugated[:, k] for k in range(4))


def trace_by_slices(x: ComplexArray, keep: int = 0) -> ComplexArray:
    """Add two strided views."""
    return x[:, :2, :2] + x[:, 2:, 2:] if keep else x[:, ::2, ::2] + x[:, 1::2, 1::2]


def trace_by_entries(x: ComplexArray) -> ComplexArray:
    """Trace out the second qubit, with the batch as the inner loop."""
    y = np.empty((len(x), 2, 2), dtype=np.complex128)
    for i, j in np.ndindex(2, 2):
        np.add(x[:, 2 * i, 2 * j], x[:, 2 * i + 1, 2 * j + 1], out=y[:, i, j])
    return y


def run_on_planes(form: Form, *operands: ComplexArray, real: Any, chunk: int) -> ComplexArray:
    """Run `form` on chunks with the batch as their last axis, where NumPy's loops are long."""
    kind, count, y = np.result_type(real, np.complex64), len(operands[0]), None
    for start in range(0, count, chunk):
        rows = slice(start, start + chunk)
        planes = form(*(np.moveaxis(x[rows], 0, -1).astype(kind, order="C") for x in operands))
        y = np.empty((*planes.shape[:-1], count), dtype=np.complex128) if y is None else y
        y[..., rows] = planes
    return np.moveaxis(np.asarray(y), -1, -3)


def to_objects(x: ComplexArray) -> list[Any]:
    """Convert matrices (m, n, n) of one or two qubits to QuTiP's objects."""
    return [qutip.Qobj(matrix, dims=_QUBITS if len(matrix) == 4 else None) for matrix in x]


def evolve_in_qutip(u: Any, a: Any, b: Any, *, is_unitary: bool = True) -> list[Any]:
    """Evolve one pair. A unitary keeps the trace, and thus saves the division."""
    y = conjugate_in_qutip(u, qutip.tensor(a, b))
    if not is_unitary:
        y = y / y.tr()
    return [y.ptrace(0), y.ptrace(1)]


def conjugate_in_qutip(u: Any, x: Any) -> Any:
    """Conjugate one matrix."""
    return u @ x @ u.dag()
