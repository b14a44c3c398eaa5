"""The steps of `tmesh.core.tensor.calls.pairs`, with independent pairs in the lanes of a vector.

A quick formula leaves out the clipping that almost no valid step needs. If it doubts a step, a
careful formula repeats that stretch of the work, and counts the flags. Both skip the products with
the zeros of U, if its *pattern* is a common one.
"""

import functools
from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import COUNT_BITS, Int32Array, allocate_aligned
from tmesh.core.compiler.tracing import GROUP, BatchRow, Real, RowKernel
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin import formulas
from tmesh.core.tensor.twin.formulas import ZERO, ComplexLanes, Matrix, read_matrix
from tmesh.core.tensor.twin.levels import PairSchedule, plan_schedule

#: The steps of a stretch, roughly. Ctrl-C can end a long run between two stretches.
STEPS_PER_CALL = 1 << 18

_EXCHANGE = np.array([[1, 0, 0, 0], [0, 1, 1, 0], [0, 1, 1, 0], [0, 0, 0, 1]], bool)
_SWAP = np.eye(4, dtype=bool)[[0, 2, 1, 3]]

#: The parts (32,) that an operator may have: in cos η · I + i sin η · SWAP, in any gate that keeps
#: the number of excitations, and in all others. Each pattern has its own kernels.
PATTERNS = {
    "swap": np.stack([np.eye(4, dtype=bool), _SWAP], axis=-1).ravel(),
    "exchange": np.stack([_EXCHANGE, _EXCHANGE], axis=-1).ravel(),
    "dense": np.ones(32, bool),
}


def run_pairs(
    operators: IntArray, states: IntArray, pairs: IntArray, repeats: int, f: int
) -> tuple[IntArray, int, int]:
    """Do the work of `tmesh.core.tensor.calls.pairs.run_pairs`."""
    schedule = plan_schedule(pairs, len(states))
    pattern, gain, parts = _describe_operators(operators, f)
    u = parts[0] if len(parts) == 1 else group_operators(parts, schedule.rows)
    rows = allocate_aligned(states.shape, np.float64)
    rows[:] = states
    counts = repeat_steps(_build_kernels(pattern), (2.0**f, gain, u), rows, schedule, repeats)
    return rows.astype(np.int64), *counts


@prepared
def _describe_operators(operators: IntArray, f: int) -> tuple[str, float, FloatArray]:
    """Return their pattern, the greatest squared length of a row, and their true parts (m, 32)."""
    parts = np.multiply(operators.reshape(-1, 32), 2.0**-f, dtype=np.float64)
    lines = parts.reshape(-1, 8)
    return choose_pattern(parts), float(np.einsum("ij,ij->i", lines, lines).max()), parts


def choose_pattern(parts: FloatArray) -> str:
    """Return the first of the `PATTERNS` that all operators (m, 32) have."""
    is_used = parts.any(axis=0)
    return next(name for name, pattern in PATTERNS.items() if pattern[is_used].all())


@prepared
def group_operators(parts: FloatArray, rows: Int32Array) -> FloatArray:
    """Return the operator (m, 32) of each of a schedule's `rows`, in the groups of a `BatchRow`."""
    groups = allocate_aligned((len(rows) // GROUP, 32, GROUP), np.float64)
    groups[...] = parts.take(rows.reshape(-1, GROUP), axis=0).mT
    return groups


def read_operator(row: BatchRow, pattern: str) -> Matrix:
    """Read U, with `ZERO` for each part that its `pattern` lacks."""
    u, is_used = read_matrix(row, 4), PATTERNS[pattern].reshape(4, 4, 2)

    def get_entry(i: int, j: int) -> ComplexLanes:
        return ComplexLanes(*(u[i][j][part] if is_used[i, j, part] else ZERO for part in (0, 1)))

    return formulas.build_matrix(4, get_entry)


def repeat_steps(
    kernels: Sequence[Any],
    operands: Sequence[Any],
    states: npt.NDArray[Any],
    schedule: PairSchedule,
    repeats: int,
) -> tuple[int, int]:
    """Evolve the triangles `states` in place, and count the steps that saturate and that vanish.

    The quick and the careful one of `kernels` get the `operands`, the states, and both ends.
    """
    (quick, careful), saturated, vanished = kernels, 0, 0
    arguments = *operands, states, schedule.firsts, schedule.seconds
    size = 1 + max(STEPS_PER_CALL, len(states)) // (1 + len(schedule.rows))
    for done in range(0, repeats, size):
        stretch, before = range(done, min(done + size, repeats)), states.copy()
        if quick(*arguments, spans=schedule.spans, repeats=stretch):
            states[:] = before
            counts = careful(*arguments, spans=schedule.spans, repeats=stretch)
            saturated += counts % (1 << COUNT_BITS)
            vanished += counts >> COUNT_BITS
    return saturated, vanished


def evolve_quickly(one: Real, gain: Real, u: Matrix, rows: Sequence[BatchRow]) -> Real:
    """Apply `formulas.evolve_unclipped` to two `rows` of states, and return its doubt."""
    a, b = map(formulas.read_triangle, rows)
    states, doubt = formulas.evolve_unclipped(u, a, b, one, gain)
    _write_states(rows, states)
    return doubt


def evolve_carefully(one: Real, u: Matrix, rows: Sequence[BatchRow]) -> tuple[Real, Real]:
    """Apply `formulas.evolve` to two `rows` of states, and return its flags."""
    a, b = map(formulas.read_triangle, rows)
    result = formulas.evolve(u, a, b, one, is_hermitian=True)
    _write_states(rows, result.states)
    return result.saturated, result.vanished


@functools.cache
def _build_kernels(pattern: str) -> tuple[RowKernel, RowKernel]:
    def step_quickly(one: Real, gain: Real, u: BatchRow, states: BatchRow, *ends: BatchRow) -> Real:
        return evolve_quickly(one, gain, read_operator(u, pattern), [*map(states.select, ends)])

    def step_carefully(one: Real, _: Real, u: BatchRow, states: BatchRow, *ends: BatchRow) -> Real:
        return evolve_carefully(one, read_operator(u, pattern), [*map(states.select, ends)])

    for formula in step_quickly, step_carefully:
        formula.__name__ += f"_{pattern}"
    return RowKernel(step_quickly, halts=True), RowKernel(step_carefully)


def _write_states(rows: Sequence[BatchRow], states: Sequence[Matrix]) -> None:
    for row, ((top, across), (_, bottom)) in zip(rows, states, strict=True):
        row.write([top.re, bottom.re, *across])
