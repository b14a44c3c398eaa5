"""The shadow in NumPy. Each call returns a list of results, and checks no operand."""

import functools
from collections.abc import Sequence

import numpy as np

from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.calls.hyperedges import BATCH, list_batches
from tmesh.core.tensor.calls.passes import Arrays
from tmesh.core.tensor.golden.joint import Pair
from tmesh.core.tensor.operands.joint_states import count_qubits


class PlainShadow:
    """The calls of `StagedCalls`, without rounding."""

    def kron(self, a: ComplexArray, b: ComplexArray) -> Arrays:
        return [_join(a, b)]

    def conjugate(self, u: ComplexArray, x: ComplexArray) -> Arrays:
        return [conjugate(u, x)]

    def partial_trace(self, x: ComplexArray, kept: Sequence[int]) -> Arrays:
        return [sum_terms(gather_terms(x, kept))]

    def evolve(self, u: ComplexArray, a: ComplexArray, b: ComplexArray) -> Arrays:
        *states, weight = _step(u, [_normalise(a), _normalise(b)])
        return [*map(_shorten, states), weight]

    def purify(self, a: ComplexArray, kappa: int) -> Arrays:
        return [_shorten(_normalise(np.linalg.matrix_power(_symmetrise(a), kappa)))]

    def purity(self, a: ComplexArray) -> Arrays:
        return [np.sum(abs(_normalise(a)) ** 2, axis=(-2, -1)).clip(0.5, 1)]

    def eigvalsh(self, x: ComplexArray) -> Arrays:
        return [np.linalg.eigvalsh(_symmetrise(x))]

    def eigh(self, x: ComplexArray) -> Arrays:
        return list(np.linalg.eigh(_symmetrise(x)))

    def entropy(self, x: ComplexArray, is_diagonal: bool = False) -> Arrays:
        rho = _normalise(x)
        values = rho.diagonal(0, -2, -1).real if is_diagonal else np.linalg.eigvalsh(rho)
        return [-np.sum(values * np.log(np.where(values > 0, values.clip(max=1), 1)), axis=-1)]


def conjugate(u: ComplexArray, x: ComplexArray) -> ComplexArray:
    """Return U X U† for the Hermitian part of X."""
    return _symmetrise(u @ x @ u.conj().mT)


def multiply_gates(operators: ComplexArray, pairs: Sequence[Pair], qubits: int) -> ComplexArray:
    """Return the matrix of a circuit on so many `qubits`."""
    product = np.eye(1 << qubits, dtype=np.complex128)
    for u, pair in zip(operators, pairs, strict=True):
        rows = _group_rows(qubits, pair)
        product[rows] = u @ product[rows]
    return product


def run_steps(
    operators: ComplexArray, states: ComplexArray, groups: IntArray, repeats: int
) -> ComplexArray:
    """Step along pairs or hyperedges, with one of the `operators` for all `groups` or for each."""
    states = _normalise(states)
    batches = list_batches(groups, len(states), BATCH) if repeats else []
    for _ in range(repeats):
        for rows in batches:
            u, members = operators if len(operators) == 1 else operators[rows], groups[rows].T
            states[members] = _step(u, list(states[members]))[:-1]
    return _shorten(states)


def _step(u: ComplexArray, qubits: list[ComplexArray]) -> Arrays:
    """Return each of the `qubits` after the operator `u` on all of them, and then the weight."""
    joint = conjugate(u, functools.reduce(_join, qubits))
    weight = joint.trace(0, -2, -1).real
    reduced = (gather_terms(joint, [n]).sum(axis=-3) for n in range(len(qubits)))
    return [*(each / weight[..., None, None] for each in reduced), weight]


def _join(a: ComplexArray, b: ComplexArray) -> ComplexArray:
    product, size = a[..., :, None, :, None] * b[..., None, :, None, :], a.shape[-1] * b.shape[-1]
    return product.reshape(*product.shape[:-4], size, size)


def gather_terms(x: ComplexArray, kept: Sequence[int]) -> ComplexArray:
    """Return the blocks (..., terms, k, k) whose sum is the partial trace of each matrix."""
    size = x.shape[-1]
    return x.reshape(*x.shape[:-2], size * size).take(_list_terms(size, tuple(kept)), axis=-1)


def sum_terms(terms: ComplexArray) -> ComplexArray:
    """Return the Hermitian part of the partial traces with these `terms`."""
    return _symmetrise(terms.sum(axis=-3))


@functools.cache
def _list_terms(size: int, kept: tuple[int, ...]) -> IntArray:
    """Return the places in a flat matrix of the blocks whose sum is its partial trace."""
    qubits = count_qubits(size)
    traced = [qubit for qubit in range(qubits) if qubit not in kept]
    rows = np.arange(size).reshape([2] * qubits).transpose(*traced, *sorted(kept))
    rows = rows.reshape(1 << len(traced), -1)
    return rows[:, :, None] * size + rows[:, None, :]


def _symmetrise(x: ComplexArray) -> ComplexArray:
    half = x * 0.5  # a sum near the greatest float would overflow
    return half + half.conj().mT


def _normalise(x: ComplexArray) -> ComplexArray:
    return _symmetrise(x) / x.trace(0, -2, -1).real[..., None, None]


def _shorten(rho: ComplexArray) -> ComplexArray:
    """Limit each Bloch vector to the length 1, as the core does. An operand may be longer."""
    centre = np.eye(2) / 2
    length = np.sqrt(2 * np.sum(abs(rho - centre) ** 2, axis=(-2, -1), keepdims=True))
    return centre + (rho - centre) / np.maximum(length, 1)


@functools.cache
def _group_rows(qubits: int, pair: Pair) -> IntArray:
    """Return the rows (2^qubits / 4, 4) of a matrix that differ only in the qubits `pair`."""
    rows = np.arange(1 << qubits).reshape([2] * qubits)
    return np.moveaxis(rows, pair, (-2, -1)).reshape(-1, 4)
