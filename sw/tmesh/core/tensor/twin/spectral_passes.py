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
from tmesh.core.tensor.commands import PACKED
from tmesh.core.tensor.operands.matrices import check_state
from tmesh.core.tensor.twin import screening, spectra, triangles, vector_machine
from tmesh.core.tensor.twin.binding import MARKS, TABLE
from tmesh.core.tensor.twin.formulas import read_matrix, symmetrise
from tmesh.core.tensor.twin.programs import VectorProgram
from tmesh.core.tensor.twin.screening import mark_row

#: Up to so many matrices, narrow registers solve a batch sooner than wide ones.
FEW_SPECTRA = 16


@functools.cache
def build_qubit_solver(method: str, f: int) -> RowKernel:
    """Return the pass of a `method` on 2×2 matrices in Q(2, f)."""

    def solve_row(one: Real, x: BatchRow, *outputs: BatchRow) -> Real:
        program = _record_program(method, 2, f)
        numbers, gain, doubt = _read_scaled(method, 2, x, one)
        run = functools.partial(vector_machine.emit_program, program.code, program.tables, f)
        low, high, nats, flag, *vectors = map_block(run, numbers)
        values = [low / gain, high / gain]
        results = {"eigvalsh": [values], "eigh": [values, vectors], "entropy": [[nats]]}
        for output, steps in zip(outputs, results[method], strict=False):
            output.write([step * (1 / one) for step in steps])
        return mark_row(outputs[-1], doubt | (flag < 0))

    solve_row.__name__ += f"_{method}_{f}"
    return RowKernel(solve_row, is_light=True)


def bind_few(method: str, n: int, f: int, rows: int) -> Callable[..., int]:
    """Return the pass of a `method` on a few n×n matrices. It serves one thread at a time."""
    rounded, gains = np.empty((rows, n * n), np.int64), np.empty((rows, 1))
    round_rows = _build_rounder(method, n).bind(rows, [2.0**f], [TABLE, rounded, gains, MARKS])
    solve, (values, notes, y) = _record_program(method, n, f).bind(rounded, 2.0**-f)
    (nats, flags), values, vectors = notes.T, values[:, :n], y.view(np.complex128)
    results = {"eigvalsh": [values], "eigh": [values, vectors], "entropy": [nats]}[method]

    def run(x: ComplexArray, *outputs: npt.NDArray[Any]) -> int:
        counts = round_rows(x, rounded, gains, outputs[-1])
        if not counts % (1 << COUNT_BITS):
            solve()
            if not any(flags.tolist()):
                if counts:
                    np.divide(values, gains, out=values)
                for array, result in zip(outputs, results, strict=False):
                    array.flat = result
                return 0
        outputs[-1].fill(1)
        return rows

    return run


@functools.cache
def _build_rounder(method: str, n: int) -> RowKernel:
    """Return the kernel that scales and rounds. It counts the doubtful and the scaled rows."""

    def round_row(one: Real, x: BatchRow, rounded: BatchRow, gains: BatchRow, _: BatchRow) -> Real:
        numbers, gain, doubt = _read_scaled(method, n, x, one)
        rounded.write(numbers)
        gains.write([gain])
        return (doubt,) if method == "entropy" else (doubt, abs(gain - 1) > 0)

    round_row.__name__ += f"_{method == 'entropy'}_{n}"
    return RowKernel(round_row)


def _read_scaled(method: str, n: int, row: BatchRow, one: Real) -> tuple[list[Real], Real, Real]:
    """Return the packed steps of a scaled operand, its gain, and whether it is doubtful."""
    if method == "entropy":
        numbers, doubt = triangles.read_triangle(check_state, n, row, one)
        return numbers, 1.0, doubt
    x = read_matrix(row, n)
    gain, _, doubt = screening.find_gain(x, one)
    steps = symmetrise(x, one * gain)
    return [np.rint(steps[i][j][part]) for i, j, part in PACKED[n]], gain, doubt


def _record_program(method: str, n: int, f: int) -> VectorProgram:
    return spectra.record_triangles(n, f, method == "eigh", method == "entropy")
