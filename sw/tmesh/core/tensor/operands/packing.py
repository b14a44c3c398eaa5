"""Triangles: Hermitian n×n matrices as rows of n² integers, in the order of `isa.tensor.PACKED`."""

import functools
import math
from typing import NamedTuple

import numpy as np

from tmesh.core.isa.opcodes import Opcode
from tmesh.core.numeric import BoolArray, FloatArray, IntArray
from tmesh.core.tensor.commands import PACKED

_UNWANTED = np.empty(0, dtype=np.float64)

#: By size, the place of each number of a triangle among the parts of its matrix.
_PLACES = {n: np.array([2 * (n * i + j) + part for i, j, part in PACKED[n]]) for n in PACKED}


class Spectra(NamedTuple):
    """The eigensolver's results as floats. Those that the caller does not want may be missing."""

    saturated: BoolArray  #: (m,)
    values: FloatArray = _UNWANTED  #: (m, n), ascending
    vectors: FloatArray = _UNWANTED  #: (m, n, n, 2), in columns, with real and imaginary parts last
    entropy: FloatArray = _UNWANTED  #: (m,), in nats

    def replace_rows(self, rows: IntArray, others: "Spectra") -> None:
        """Overwrite the results of some `rows` in place."""
        for own, other in zip(self, others, strict=True):
            if own.size:
                own[rows] = other


def get_order(x: IntArray) -> int:
    """Return the n of the triangles `x` (..., n²)."""
    return math.isqrt(x.shape[-1])


@functools.cache
def choose_opcode(n: int, *, vectors: bool) -> Opcode:
    """Return the eigensolver's command for n×n matrices."""
    return Opcode[f"EIGENVECTORS_{n}" if vectors else f"EIGENVALUES_{n}"]


def compress(matrices: IntArray) -> IntArray:
    """Return the triangles (..., n²) of Hermitian `matrices` (..., n, n, 2)."""
    *lead, n, _, _ = matrices.shape
    return matrices.reshape(*lead, 2 * n * n).take(_PLACES[n], axis=-1)


def expand(x: IntArray, size: int) -> IntArray:
    """Return matrices (..., size, size, 2) with the triangles `x` as their leading blocks."""
    sources, signs = np.zeros((2, size, size, 2), dtype=np.int64)
    for source, (i, j, part) in enumerate(PACKED[get_order(x)]):
        sources[i, j, part] = sources[j, i, part] = source
        signs[i, j, part], signs[j, i, part] = 1, 1 - 2 * part
    matrices = x.take(sources, axis=-1)
    matrices *= signs
    return matrices
