"""Converts joint density matrices to the real tensors of `golden.joint`, and back.

Each number is a fixed sequence of sums, so every machine rounds it alike.
"""

import functools

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.commands import FRACTION

#: Joint states have this format on every device.
FORMAT = Q(2, FRACTION)

MAX_QUBITS = 6

#: The sizes of the matrices of one to six qubits.
SIZES = tuple(2 << n for n in range(MAX_QUBITS))


def count_qubits(size: int) -> int:
    """Count the qubits of matrices with that `size`."""
    return size.bit_length() - 1


def round_states(x: ComplexArray) -> IntArray:
    """Return Hermitian matrices (m, 2^k, 2^k) as tensors (m, 4, …, 4) in Q(2,16)."""
    qubits = count_qubits(x.shape[-1])
    places, signs = _list_entries(qubits)
    numbers = (x.real + x.imag).reshape(len(x), len(places)).take(places, axis=1)
    tensors = FORMAT.quantise(_add_butterflies(numbers, qubits) * signs)
    return tensors.reshape(len(x), *[4] * qubits)


def convert_states(tensors: IntArray) -> ComplexArray:
    """Return `tensors` (m, 4, …, 4) as matrices (m, 2^k, 2^k). Nothing is rounded."""
    qubits = tensors.ndim - 1
    places, signs = _list_entries(qubits)
    numbers = tensors.reshape(len(tensors), len(places)) * (signs * _list_scales(qubits))
    sums = np.empty_like(numbers)
    sums[:, places] = _add_butterflies(numbers, qubits)
    sums = sums.reshape(len(tensors), 1 << qubits, 1 << qubits)
    x = np.empty(sums.shape, dtype=np.complex128)
    np.add(sums, sums.swapaxes(1, 2), out=x.real)
    np.subtract(sums, sums.swapaxes(1, 2), out=x.imag)
    return x


def _add_butterflies(numbers: FloatArray, qubits: int) -> FloatArray:
    """Replace the last two numbers along each qubit's axis by their sum and their difference."""
    count, size = numbers.shape
    for _ in range(qubits):
        # The last axis becomes the first, which gives NumPy long rows.
        rows = numbers.reshape(-1, 4).T
        numbers = np.empty(rows.shape)
        numbers[:2] = rows[:2]
        np.add(rows[2], rows[3], out=numbers[2])
        np.subtract(rows[2], rows[3], out=numbers[3])
    return numbers.reshape(size, count).T


@functools.cache
def _list_entries(qubits: int) -> tuple[IntArray, FloatArray]:
    """Return the entry of a matrix from which each number of its tensor starts, and its sign.

    Re X is symmetric and Im X antisymmetric, so their sum holds all of X. Each qubit that takes
    its imaginary part brings a factor −i, and two such factors change the sign.
    """
    digits = np.indices([4] * qubits).reshape(qubits, -1)
    weights = 1 << np.arange(qubits)[::-1]
    rows = weights @ np.array([0, 1, 0, 1])[digits]
    columns = weights @ np.array([0, 1, 1, 0])[digits]
    signs = (-1.0) ** (np.sum(digits == 3, axis=0) // 2)
    return rows << qubits | columns, signs


@functools.cache
def _list_scales(qubits: int) -> FloatArray:
    """Return the factor of each number of a tensor in half of the sum Re X + Im X."""
    scales = functools.reduce(np.kron, [np.array([1, 1, 0.5, 0.5])] * qubits)
    return np.asarray(scales * FORMAT.lsb / 2)
