"""Sorts pairs and hyperedges by the levels of `tmesh.core.tensor.calls.pairs`, in linear time."""

from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import Int32Array
from tmesh.core.compiler.tracing import GROUP
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.operands.programs import prepared


class PairSchedule(NamedTuple):
    """Pairs in the order of their levels. A level repeats its last pair to fill its last group."""

    rows: Int32Array  #: (slots,): the pair in each slot
    firsts: Int32Array  #: (slots,): its first state
    seconds: Int32Array
    spans: IntArray  #: (levels, 2): a level's first slot, and the slot behind its last pair


def number_levels(pairs: IntArray, states: int) -> tuple[Int32Array, int]:
    """Return the level of each of the contiguous `pairs` (m, 2), and the number of levels."""
    levels = np.empty(len(pairs), np.int32)
    return levels, _number_levels(len(pairs), pairs, np.zeros(states, np.int32), levels)


def sort_pairs(pairs: IntArray, states: int, stride: int = 1) -> PairSchedule:
    """Sort `pairs` (m, 2) among so many `states`, whose numbers are multiplied by `stride`."""
    pairs = np.ascontiguousarray(pairs, np.int64)
    return _sort_levels(pairs, *number_levels(pairs, states), stride)


#: Does the work of `sort_pairs` once for equal pairs.
plan_schedule = prepared(sort_pairs)


@prepared
def group_hyperedges(hyperedges: IntArray, states: int) -> Int32Array:
    """Return the rows of `hyperedges` in independent groups (groups, `GROUP`), level by level."""
    hyperedges = np.ascontiguousarray(hyperedges, np.int64)
    levels = np.empty(len(hyperedges), np.int32)
    depth = _number_hyperedges(*hyperedges.shape, hyperedges, np.zeros(states, np.int32), levels)
    return _sort_levels(hyperedges[:, :2].copy(), levels, depth, 1).rows.reshape(-1, GROUP)


def _sort_levels(pairs: IntArray, levels: Int32Array, depth: int, stride: int) -> PairSchedule:
    room, spans = len(pairs) + (GROUP - 1) * depth, np.zeros((depth, 2), np.int64)
    slots = np.empty((3, room), np.int32)
    used = _fill_slots(len(pairs), depth, room, stride, pairs, levels, spans, slots)
    return PairSchedule(slots[0, :used], slots[1, :used], slots[2, :used], spans)


def emit_levels(code: Routine, *symbols: Symbol) -> Symbol:
    """Emit the work of `number_levels`. `ready` starts as zeros."""
    count, pairs, ready, levels = symbols
    depth = code.allocate(INT64)
    depth[0] = 0
    with code.loop(0, count) as n:
        i, j = pairs[n * 2], pairs[n * 2 + 1]
        levels[n] = level = code.maximum(ready[i], ready[j])
        ready[i] = ready[j] = level + 1
        depth[0] = code.maximum(depth[0], level + 1)
    return depth[0]


def emit_slots(code: Routine, *symbols: Symbol) -> Symbol:
    """Emit a counting sort, and return the number of slots that it has used."""
    count, depth, room, stride, pairs, levels, starts, rows = symbols
    firsts, seconds, stops = rows.skip(room), rows.skip(room * 2), starts.skip(1)
    used = code.allocate(INT64)
    used[0] = 0
    with code.loop(0, count) as n:
        stops[levels[n] * 2] += 1
    with code.loop(0, depth * 2, 2) as span:
        size = stops[span]
        starts[span] = stops[span] = used[0]
        used[0] += (size + GROUP - 1) & -GROUP
    with code.loop(0, count) as n:
        span = levels[n] * 2
        slot = stops[span]
        stops[span], rows[slot] = slot + 1, n
        firsts[slot], seconds[slot] = pairs[n * 2] * stride, pairs[n * 2 + 1] * stride
    with (
        code.loop(0, depth * 2, 2) as span,
        code.loop(stops[span], (stops[span] + GROUP - 1) & -GROUP) as slot,
    ):
        for column in rows, firsts, seconds:
            column[slot] = column[slot - 1]
    return used[0]


@EmittedKernel
def _number_hyperedges(code: Routine, *symbols: Symbol) -> Symbol:
    """Do the work of `emit_levels` for hyperedges of any `size`."""
    count, size, hyperedges, ready, levels = symbols
    depth = code.allocate(INT64)
    depth[0] = 0
    with code.loop(0, count) as n:
        members = hyperedges.skip(n * size)
        levels[n] = 0
        with code.loop(0, size) as place:
            levels[n] = code.maximum(levels[n], ready[members[place]])
        with code.loop(0, size) as place:
            ready[members[place]] = levels[n] + 1
        depth[0] = code.maximum(depth[0], levels[n] + 1)
    return depth[0]


_number_levels = EmittedKernel(emit_levels)
_fill_slots = EmittedKernel(emit_slots)
