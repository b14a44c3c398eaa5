"""The passes for spectra. Each writes the results of its `method`, and doubts a flagged row.

The short program of a qubit is compiled into its pass. A scaled matrix counts as unusual.
"""

import functools
import math
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.compiler.tracing import BatchRow, Real, RowKernel, map_block
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.calls.passes import FEW_MATRICES, Shape
from tmesh.core.tensor.commands import PACKED
from tmesh.core.tensor.operands.matrices import check_state
from tmesh.core.tensor.twin import screening, spectra, triangles, vector_machine
from tmesh.core.tensor.twin.binding import MARKS, TABLE
from tmesh.core.tensor.twin.formulas import read_matrix, symmetrise
from tmesh.core.tensor.twin.programs import VectorProgram
from tmesh.core.tensor.twin.screening import mark_row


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
        return _count_rows(outputs[-1], doubt | (flag < 0), gain)

    solve_row.__name__ += f"_{method}_{f}"
    return RowKernel(solve_row, is_light=True)


def bind_solver(method: str, n: int, f: int, lead: Shape) -> Callable[..., int]:
    """Return the pass of a `method` on n×n matrices. It serves one thread at a time."""
    program, rows = _record_program(method, n, f), math.prod(lead)
    round_rows = _build_rounder(method, n).bind(rows, [2.0**f], [TABLE, MARKS, TABLE, MARKS])

    def prepare() -> tuple[Any, ...]:
        rounded, gains = np.empty((rows, n * n), np.int64), np.empty((rows, 1))
        solve, (values, notes, y) = program.bind(rounded, 2.0**-f)
        nats, flags = notes.T
        values, vectors = values[:, :n].reshape(*lead, n), y.view(np.complex128)
        results = [nats.reshape(lead) if method == "entropy" else values]
        if method == "eigh":
            results.append(vectors.reshape(*lead, n, n))
        return rounded, gains.reshape(*lead, 1), solve, flags, results

    kept = prepare() if rows <= FEW_MATRICES else None

    def run(x: ComplexArray, *outputs: npt.NDArray[Any]) -> int:
        rounded, gains, solve, flags, results = kept or prepare()
        marks = outputs[-1]
        counts = round_rows(x, rounded, gains, marks)
        if counts % (1 << COUNT_BITS):  # the program takes only numbers within its format
            rounded[marks.reshape(-1) != 0] = 0
            gains[marks != 0] = 1
        solve()
        if counts >> COUNT_BITS:
            results[0] /= gains
        for place, result in enumerate(results):
            outputs[place][...] = result
        if len(flagged := flags.nonzero()[0]):
            marks.flat[flagged] = 1
        return counts + len(flagged)

    return run


@functools.cache
def _build_rounder(method: str, n: int) -> RowKernel:
    """Return the kernel that scales and rounds."""

    def round_row(
        one: Real, x: BatchRow, rounded: BatchRow, gains: BatchRow, marks: BatchRow
    ) -> Real:
        numbers, gain, doubt = _read_scaled(method, n, x, one)
        rounded.write(numbers)
        gains.write([gain])
        return _count_rows(marks, doubt, gain)

    round_row.__name__ += f"_{method == 'entropy'}_{n}"
    return RowKernel(round_row)


def _count_rows(marks: BatchRow, doubt: Real, gain: Real) -> tuple[Real, ...]:
    is_doubtful = mark_row(marks, doubt)
    return (is_doubtful,) if isinstance(gain, float) else (is_doubtful, abs(gain - 1) > 0)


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
