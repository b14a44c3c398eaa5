"""The spectra of a few matrices, for which Python's overhead would exceed the kernels' work.

Each kind of call keeps its arrays, with the kernels already bound to them.
"""

import functools
import threading

import numpy as np

from tmesh.core.tensor.operands import MatrixOperand, Rule
from tmesh.core.tensor.packing import Spectra
from tmesh.core.tensor.tuned import spectra, triangles


def solve_few(x: MatrixOperand, f: int, vectors: bool, entropy: bool) -> Spectra | None:
    """Return the spectra of `x`, or None if any matrix is doubtful or its result has a flag."""
    kind = x.array.shape, x.rule, f, vectors, entropy
    return _prepare_call(threading.get_ident(), *kind).run(x)


class _PreparedCall:
    """The arrays and the bound kernels of one kind of call. Only one `thread` may use them."""

    def __init__(
        self,
        thread: int,
        shape: tuple[int, ...],
        rule: Rule,
        f: int,
        vectors: bool,
        entropy: bool,
    ) -> None:
        n = shape[-1]
        self._matrices = np.empty(shape, np.complex128)
        table = self._matrices.reshape(-1, n * n).view(np.float64)
        rounded = np.empty((len(table), n * n), np.int64)
        marks = np.empty((len(table), 1), np.int64)
        self._round = triangles.build_rounder(rule, n).bind(2.0**f, table, rounded, marks)
        program = spectra.record_triangles(n, f, vectors, entropy)
        self._solve, (values, notes, y) = program.bind(rounded, 2.0**-f)
        self._flags = notes[:, 1]
        unflagged = np.zeros(len(table), np.bool_)
        self._results = unflagged, values[:, :n], y.reshape(-1, n, n, 2), notes[:, 0]

    def run(self, x: MatrixOperand) -> Spectra | None:
        self._matrices[...] = x.array
        if self._round():
            return None
        self._solve()
        if any(self._flags.tolist()):
            return None
        unflagged, values, vectors, entropy = self._results
        return Spectra(unflagged, values.copy(), vectors.copy(), entropy.copy())


_prepare_call = functools.lru_cache(_PreparedCall)
