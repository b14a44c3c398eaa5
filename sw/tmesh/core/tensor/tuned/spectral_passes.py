"""The passes for spectra, where the work around the eigensolver's program would exceed its own.

That holds for qubits, whose short program is compiled into the pass, and for a few matrices of any
size. Each pass writes the results of its `method`, and doubts a row whose flag is set.
"""

import functools
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.compiler.tracing import BatchRow, Real, RowKernel, map_block
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.operands import Rule, check_hermitian, check_state
from tmesh.core.tensor.passes import DOUBTFUL
from tmesh.core.tensor.sized_spectra import ENGINE_SIZES
from tmesh.core.tensor.tuned import spectra, triangles, vector_machine
from tmesh.core.tensor.tuned.programs import VectorProgram
from tmesh.core.tensor.tuned.screening import mark_row

#: Up to so many matrices, narrow registers solve a batch sooner than wide ones.
FEW_SPECTRA = 16


@functools.cache
def build_qubit_solver(method: str, f: int) -> RowKernel:
    """Return the pass of a `method` on 2×2 matrices in Q(2, f)."""

    def solve_row(one: Real, x: BatchRow, *outputs: BatchRow) -> Real:
        program = _record_program(method, 2, f)
        numbers, doubt = triangles.read_triangle(_choose_rule(method), 2, x, one)
        run = functools.partial(vector_machine.emit_program, program.code, program.tables, f)
        low, high, nats, flag, *vectors = map_block(run, numbers)
        results = {"eigvalsh": [[low, high]], "eigh": [[low, high], vectors], "entropy": [[nats]]}
        for output, steps in zip(outputs, results[method], strict=False):
            output.write([step * (1 / one) for step in steps])
        return mark_row(outputs[-1], doubt | (flag < 0))

    solve_row.__name__ += f"_{method}_{f}"
    return RowKernel(solve_row, is_light=True)


def bind_few(method: str, n: int, f: int, rows: int) -> Callable[..., int]:
    """Return the pass of a `method` on a few n×n matrices. It serves one thread at a time."""
    rounded = np.empty((rows, n * n), np.int64)
    examples = np.empty((0, 0)), rounded, rounded
    round_rows = triangles.build_rounder(_choose_rule(method), n).bind(rows, [2.0**f], examples)
    solve, (values, notes, y) = _record_program(method, n, f).bind(rounded, 2.0**-f)
    (nats, flags), values, vectors = notes.T, values[:, :n], y.view(np.complex128)
    results = {"eigvalsh": [values], "eigh": [values, vectors], "entropy": [nats]}[method]
    suspects = rows << COUNT_BITS if method == "entropy" and n not in ENGINE_SIZES else 0

    def run(x: ComplexArray, *outputs: npt.NDArray[Any]) -> int:
        *arrays, marks = outputs
        if not round_rows(x, rounded, marks):
            solve()
            if not any(flags.tolist()):
                for array, result in zip(arrays, results, strict=True):
                    array.flat = result
                return suspects
        marks.fill(DOUBTFUL)
        return rows

    return run


def _record_program(method: str, n: int, f: int) -> VectorProgram:
    return spectra.record_triangles(n, f, method == "eigh", method == "entropy")


def _choose_rule(method: str) -> Rule:
    return check_state if method == "entropy" else check_hermitian
