"""The steps of `tmesh.core.devices.pairs`, with independent pairs in the lanes of a vector."""

from typing import NamedTuple

import numpy as np

from tmesh.core.devices.link_order import number_levels
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tuned import formulas
from tmesh.core.tuned.formulas import ComplexLanes, Matrix, conjugate_number, read_matrix
from tmesh.core.tuned.helpers import to_plain
from tmesh.core.tuned.lanes import copy_aligned
from tmesh.core.tuned.tracing import COUNT_BITS, GROUP, BatchRow, Real, for_each_row
from tmesh.support.compiled import compiled, inlined

#: A kernel returns after about so many steps, so that Ctrl-C can end a long run.
STEPS_PER_CALL = 1 << 22


class PairSchedule(NamedTuple):
    """Pairs in the order of their levels. A level repeats its last pair to fill its last group."""

    rows: IntArray  #: (slots,): the pair in each slot
    ends: IntArray  #: (2, slots): its two states
    spans: IntArray  #: (levels, 2): a level's first slot, and the slot behind its last pair

    def arrange(self, table: FloatArray) -> FloatArray:
        """Lay out a `table` (m, k) with a row for each pair as groups (slots / GROUP, k, GROUP)."""
        return copy_aligned(table[self.rows].reshape(-1, GROUP, table.shape[1]).swapaxes(1, 2))


def plan_schedule(pairs: IntArray, states: int) -> PairSchedule:
    """Sort `pairs` (m, 2) among so many `states` into levels."""
    levels = number_levels(to_plain(pairs), states)
    order, sizes = np.argsort(levels, kind="stable"), np.bincount(levels)
    padding = -sizes % GROUP
    copies, ends = np.ones_like(order), np.cumsum(sizes + padding) - padding
    copies[np.cumsum(sizes) - 1] += padding
    rows = np.repeat(order, copies)
    return PairSchedule(rows, to_plain(pairs[rows].T), np.column_stack([ends - sizes, ends]))


def pack_states(states: IntArray) -> FloatArray:
    """Convert Hermitian `states` (..., 2, 2, 2) to a kernel's rows (..., 4)."""
    return copy_aligned(states.reshape(*states.shape[:-3], 8)[..., [0, 6, 2, 3]].astype(np.float64))


def unpack_states(rows: FloatArray) -> IntArray:
    """Reverse `pack_states`."""
    parts = rows.astype(np.int64).take([0, 0, 2, 3, 2, 3, 1, 1], -1) * [1, 0, 1, 1, 1, -1, 1, 0]
    return np.reshape(parts, (*rows.shape[:-1], 2, 2, 2))


def run_pairs(
    operators: IntArray, states: IntArray, pairs: IntArray, repeats: int, f: int
) -> tuple[IntArray, int, int]:
    """Do the work of `CoreDevice._run_pairs`."""
    schedule, rows = plan_schedule(pairs, len(states)), pack_states(states)
    u = schedule.arrange(np.broadcast_to(operators.reshape(-1, 32) * 2.0**-f, (len(pairs), 32)))
    saturated, vanished, most = 0, 0, 1 + STEPS_PER_CALL // (1 + len(pairs))
    for done in range(0, repeats, most):
        counts = _repeat(2.0**f, min(most, repeats - done), u, schedule.ends, schedule.spans, rows)
        saturated += counts % (1 << COUNT_BITS)
        vanished += counts >> COUNT_BITS
    return unpack_states(rows), saturated, vanished


@compiled
def _repeat(
    one: float, repeats: int, u: FloatArray, ends: IntArray, spans: IntArray, states: FloatArray
) -> int:
    counts = 0
    for _ in range(repeats):
        for level in range(len(spans)):
            start, stop = spans[level, 0], spans[level, 1]
            counts += run_level(one, u[start // GROUP :], ends, start, stop, states)
    return counts


@inlined
def run_level(
    one: float, u: FloatArray, ends: IntArray, start: int, stop: int, states: FloatArray
) -> int:
    """Evolve the independent pairs in the slots from `start` to `stop`, in place.

    The groups `u` begin at `start`. Returns the counts of saturated and vanished steps, packed.
    """
    return _step(one, u, (states, ends[0, start:stop]), (states, ends[1, start:stop]))


@for_each_row
def _step(one: Real, u: BatchRow, first: BatchRow, second: BatchRow) -> tuple[Real, Real]:
    a, b = _read_state(first), _read_state(second)
    result = formulas.evolve(read_matrix(u, 4), a, b, one, is_hermitian=True)
    for row, ((top, across), (_, bottom)) in zip((first, second), result.states, strict=True):
        row.write([top.re, bottom.re, *across])
    return result.saturated, result.vanished


def _read_state(row: BatchRow) -> Matrix:
    top, bottom, *parts = row.read(4)
    across = ComplexLanes(*parts)
    return [[ComplexLanes(top), across], [conjugate_number(across), ComplexLanes(bottom)]]
