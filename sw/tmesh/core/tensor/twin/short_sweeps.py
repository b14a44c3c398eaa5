"""The pass of a short `evolve_pairs`, since Python would take longer than its steps.

One kernel reads the operands, sorts the pairs into levels, steps, and writes the results.
"""

import functools
import math
from collections.abc import Callable

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import GROUP, BatchRow, Real, emit_pass, emit_rows
from tmesh.core.tensor.calls.passes import SHORT_SWEEPS, CallPlan, Shape
from tmesh.core.tensor.operands.matrices import check_state
from tmesh.core.tensor.twin import formulas, levels, screening, triangles
from tmesh.core.tensor.twin.binding import MARKS, TABLE, make_plan
from tmesh.core.tensor.twin.pairs import evolve_carefully

_Formula = Callable[..., Real]


def plan_sweep(
    kernel: EmittedKernel, one: float, shapes: list[Shape], repeats: int
) -> CallPlan | None:
    """Bind a `kernel` of `build_sweep` to the shapes of operators, states and pairs."""
    operators, count, length = math.prod(shapes[0][:-2]), shapes[1][0], shapes[2][0]
    if not (0 < length * repeats <= SHORT_SWEEPS and count <= SHORT_SWEEPS):
        return None
    floats = np.empty(32 * operators + 4 * count)
    integers = np.empty((5 + 3 * GROUP) * length + count, np.int32)
    fixed = one, operators, count, length, repeats, floats, integers
    function = kernel.find_function((*fixed, TABLE, TABLE, MARKS, TABLE, MARKS))
    scratch = floats.nbytes + integers.nbytes
    return make_plan(functools.partial(function, *fixed), [shapes[1]], (), scratch)


def build_sweep(
    read_operator: _Formula, read_state: _Formula, step: _Formula, write_state: _Formula
) -> EmittedKernel:
    """Return the kernel with these formulas, which each take `one` first and return their doubt."""

    def sweep(code: Routine, *symbols: Symbol) -> None:
        one, operators, count, length, repeats, floats, integers = symbols[:7]
        u, states, pairs, evolved, _ = symbols[7:]
        gates, rows = floats.as_table(), floats.skip(operators * 32).as_table()
        code.return_if(emit_pass(code, read_operator, operators, one, u, gates))
        code.return_if(emit_pass(code, read_state, count, one, states, rows))

        room, spans = length * GROUP, integers.view(INT64)
        ready = integers.skip(length * 4)
        stages = ready.skip(count)
        slots = stages.skip(length)
        with code.loop(0, length * 4 + count) as n:
            integers[n] = 0
        depth = levels.emit_levels(code, length, pairs, ready, stages)
        unit = Symbol(code, INT64(1))
        used = levels.emit_slots(code, length, depth, room, unit, pairs, stages, spans, slots)
        with code.loop(0, used) as slot:  # a shared operator has the row 0
            slots[slot] = code.minimum(slots[slot], operators - 1)

        columns = (slots.skip(room * n).as_table() for n in range(3))
        loops = unit - 1, repeats, depth, spans
        emit_rows(code, step, [*loops, one, gates, rows, *columns], halts=True)
        code.return_if(emit_pass(code, write_state, count, one, rows, evolved))

    sweep.__name__ += f"_{step.__module__}"  # the cache knows a kernel by its name
    return EmittedKernel(sweep)


def _round_operator(one: Real, u: BatchRow, gate: BatchRow) -> Real:
    operator, doubt = screening.read_operator(u, one)
    gate.write(formulas.list_parts(operator))
    return doubt


def _round_state(one: Real, state: BatchRow, row: BatchRow) -> Real:
    numbers, doubt = triangles.read_triangle(check_state, 2, state, one)
    row.write(numbers)
    return doubt


def _step(one: Real, gates: BatchRow, rows: BatchRow, gate: BatchRow, *ends: BatchRow) -> Real:
    u = formulas.read_matrix(gates.select(gate), 4)
    saturated, vanished = evolve_carefully(one, u, [*map(rows.select, ends)])
    return saturated | vanished


def _convert_state(one: Real, row: BatchRow, state: BatchRow) -> Real:
    return screening.write_state(state, formulas.read_triangle(row), one)


sweep_in_fixed_point = build_sweep(_round_operator, _round_state, _step, _convert_state)
