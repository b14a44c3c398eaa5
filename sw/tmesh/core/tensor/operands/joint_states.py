"""Converts joint density matrices to the real tensors of `golden.joint`, and back.

All sums are exact in float64, so every machine gets the same bits.
"""

import functools

import numpy as np

from tmesh.core.numeric import ComplexArray, FloatArray, IntArray, Q
from tmesh.core.tensor.commands import FRACTION
from tmesh.support.errors import InvalidInput

#: Joint states have this format on every device.
FORMAT = Q(2, FRACTION)

MAX_QUBITS = 6

#: The sizes of the matrices of one to six qubits.
SIZES = tuple(2 << n for n in range(MAX_QUBITS))

#: An entry keeps so many bits below its LSB, until the sums of a tensor's numbers are rounded.
GUARD_BITS = 24

#: Replaces the last two numbers of an axis by their sum and their difference; and two axes' alike.
_BUTTERFLY = np.array([[1.0, 0, 0, 0], [0, 1, 0, 0], [0, 0, 1, 1], [0, 0, 1, -1]])
_TWO_BUTTERFLIES = np.kron(_BUTTERFLY, _BUTTERFLY)


def count_qubits(size: int) -> int:
    """Count the qubits of matrices with that `size`."""
    return size.bit_length() - 1


def round_states(x: ComplexArray) -> IntArray:
    """Return checked states (m, 2^k, 2^k) as tensors (m, 4, …, 4) in Q(2,16)."""
    qubits = count_qubits(x.shape[-1])
    places, signs = list_entries(qubits)
    numbers = (x.real + x.imag).reshape(len(x), len(places)).take(places, axis=1)
    sums = _add_butterflies(np.rint(numbers * 2.0 ** (FRACTION + GUARD_BITS)), qubits)
    tensors = np.rint(sums * signs * 2.0**-GUARD_BITS).astype(np.int64)
    if not FORMAT.holds(tensors):  # only the tolerance of the coarsest devices admits such a state
        raise InvalidInput("x has too many negative eigenvalues: clip them to 0")
    return tensors.reshape(len(x), *[4] * qubits)


def convert_states(tensors: IntArray) -> ComplexArray:
    """Return `tensors` (m, 4, …, 4) as matrices (m, 2^k, 2^k). Nothing is rounded."""
    qubits = tensors.ndim - 1
    places, scales = list_numbers(qubits)
    numbers = tensors.reshape(len(tensors), len(places)) * scales
    sums = _add_butterflies(numbers, qubits).take(places, axis=1)
    sums = sums.reshape(len(tensors), 1 << qubits, 1 << qubits)
    x = np.empty(sums.shape, dtype=np.complex128)
    np.add(sums, sums.swapaxes(1, 2), out=x.real)
    np.subtract(sums, sums.swapaxes(1, 2), out=x.imag)
    return x


def _add_butterflies(numbers: FloatArray, qubits: int) -> FloatArray:
    """Apply `_BUTTERFLY` along each qubit's axis of flat tensors (m, 4^k)."""
    count, size = numbers.shape
    for matrix in [_TWO_BUTTERFLIES] * (qubits // 2) + [_BUTTERFLY] * (qubits % 2):
        # The first axes become the last. Each state's product is too small for threads.
        numbers = numbers.reshape(count, len(matrix), size // len(matrix)).swapaxes(1, 2) @ matrix
    return numbers.reshape(count, size)


@functools.cache
def list_entries(qubits: int) -> tuple[IntArray, FloatArray]:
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
def list_numbers(qubits: int) -> tuple[IntArray, FloatArray]:
    """Reverse `list_entries`. The factors turn a tensor into half of the sum Re X + Im X."""
    places, signs = list_entries(qubits)
    scales = functools.reduce(np.kron, [np.array([1, 1, 0.5, 0.5])] * qubits)
    return np.argsort(places), signs * scales * FORMAT.lsb / 2
