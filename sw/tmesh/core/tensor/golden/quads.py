"""Converts matrices to the quads of `tmesh.core.tensor.commands`, and quads to bytes."""

import numpy as np
import numpy.typing as npt

from tmesh.core.numeric import IntArray
from tmesh.core.tensor.commands import PACKED, QUAD_BYTES, WIDTH

Bytes = npt.NDArray[np.uint8]


def pack_hermitian(x: IntArray) -> IntArray:
    """Return the n² numbers (..., n²) of the upper triangles of matrices (..., n, n, 2)."""
    return x[..., *np.transpose(PACKED[x.shape[-2]])]


def unpack_hermitian(numbers: IntArray) -> IntArray:
    """Return the Hermitian matrices (..., n, n, 2) that `pack_hermitian` turns into `numbers`."""
    n = 2 if numbers.shape[-1] == 4 else 4
    rows, columns, parts = np.transpose(PACKED[n])
    x = np.zeros((*numbers.shape[:-1], n, n, 2), dtype=np.int64)
    x[..., columns, rows, parts] = numbers * (1 - 2 * parts)
    x[..., rows, columns, parts] = numbers
    return x


def pack_vectors(vectors: IntArray) -> IntArray:
    """Return the 2n − 1 quads (..., 2n − 1, 4) of eigenvectors (..., n, n, 2), in their columns."""
    n = vectors.shape[-2]
    quads = np.zeros((*vectors.shape[:-3], 2 * n, 4), dtype=np.int64)
    quads[..., :n] = np.swapaxes(vectors, -1, -2).reshape(*quads.shape[:-1], n)
    return np.delete(quads, 1, axis=-2)


def encode_quads(numbers: IntArray) -> Bytes:
    """Return the bytes of `numbers`, which form whole quads."""
    bits = (numbers.reshape(-1, 1) >> np.arange(WIDTH) & 1).astype(np.uint8)
    return np.packbits(bits, bitorder="little")


def decode_quads(data: Bytes) -> IntArray:
    """Return all whole quads (m, 4) that the bytes `data` hold, as signed numbers."""
    bits = np.unpackbits(data[: len(data) - len(data) % QUAD_BYTES], bitorder="little")
    weights = np.append(1 << np.arange(WIDTH - 1), -1 << (WIDTH - 1))
    return np.asarray(bits.reshape(-1, 4, WIDTH) @ weights)
