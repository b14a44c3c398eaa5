"""The steps of `tmesh.core.tensor.pairs`, with independent pairs in the lanes of a vector.

A quick formula leaves out the clipping that almost no valid step needs. If it doubts a step, a
careful formula repeats that stretch of the work, and counts the flags.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from tmesh.core.compiler.helpers import allocate_aligned
from tmesh.core.compiler.tracing import COUNT_BITS, GROUP, BatchRow, Real, for_each_row, until_true
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.tuned import formulas
from tmesh.core.tensor.tuned.formulas import Matrix, read_matrix
from tmesh.core.tensor.tuned.levels import PairSchedule, plan_schedule

#: The steps of a stretch, roughly. Ctrl-C can end a long run between two stretches.
STEPS_PER_CALL = 1 << 18


def run_pairs(
    operators: IntArray, states: IntArray, pairs: IntArray, repeats: int, f: int
) -> tuple[IntArray, int, int]:
    """Do the work of `tmesh.core.tensor.pairs.run_pairs`."""
    schedule, lines = plan_schedule(pairs, len(states)), operators.reshape(-1, 8)
    rows = allocate_aligned(states.shape, np.float64)
    rows[:] = states
    if len(operators) == 1:
        u = operators.reshape(32) * 2.0**-f
    else:
        u = allocate_aligned((len(schedule.rows) // GROUP, 32, GROUP), np.float64)
        slots = operators.reshape(-1, 32).take(schedule.rows.reshape(-1, GROUP), axis=0)
        np.multiply(slots.swapaxes(1, 2), 2.0**-f, out=u)
    gain = float(np.einsum("ij,ij->i", lines, lines).max()) * 4.0**-f
    kernels = _step_quickly, _step_carefully
    counts = repeat_steps(kernels, (2.0**f, gain, u), rows, schedule, repeats)
    return rows.astype(np.int64), *counts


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


@until_true
def _step_quickly(one: Real, gain: Real, u: BatchRow, states: BatchRow, *ends: BatchRow) -> Real:
    return evolve_quickly(one, gain, read_matrix(u, 4), [*map(states.select, ends)])


@for_each_row
def _step_carefully(one: Real, _: Real, u: BatchRow, states: BatchRow, *ends: BatchRow) -> Real:
    return evolve_carefully(one, read_matrix(u, 4), [*map(states.select, ends)])


def _write_states(rows: Sequence[BatchRow], states: Sequence[Matrix]) -> None:
    for row, ((top, across), (_, bottom)) in zip(rows, states, strict=True):
        row.write([top.re, bottom.re, *across])
