"""A short call of `evolve_pairs` in one kernel, since Python would take longer than its steps.

The kernel screens and rounds the operands, sorts the pairs into levels, steps, and converts the
results. It gives up at any doubt or flag, and leaves that call to `FixedMatrices`.
"""

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import GROUP, BatchRow, Real, emit_pass, emit_rows
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.operands import check_state
from tmesh.core.tensor.tuned import formulas, levels, screening, triangles
from tmesh.core.tensor.tuned.pairs import evolve_carefully


def run_sweeps(
    u: ComplexArray, states: ComplexArray, pairs: IntArray, repeats: int, f: int
) -> ComplexArray | None:
    """Return the `states` after steps along the checked `pairs`, or None at a doubt."""
    operators, room = u.size // 16, GROUP * len(pairs)
    evolved = np.empty(states.shape, np.complex128)
    floats = np.empty(32 * operators + 4 * len(states))
    integers = np.zeros(5 * len(pairs) + 3 * room + len(states) + 1, np.int32)
    arrays = map(np.ascontiguousarray, (u.reshape(-1, 16), states.reshape(-1, 4), pairs))
    sizes = operators, len(states), len(pairs), repeats
    has_failed = _sweep(2.0**f, *sizes, *arrays, floats, integers, evolved.reshape(-1, 4))
    return None if has_failed else evolved


@EmittedKernel
def _sweep(code: Routine, *symbols: Symbol) -> None:
    one, operators, count, length, repeats, u, states, pairs, floats, integers, evolved = symbols
    gates, rows = floats.as_table(), floats.skip(operators * 32).as_table()
    code.return_if(emit_pass(code, _round_operator, operators, one, u, gates))
    code.return_if(emit_pass(code, _round_state, count, one, states, rows))

    room, spans = length * GROUP, integers.view(INT64)
    slots = integers.skip(length * 4)
    stages = slots.skip(room * 3)
    depth = levels.emit_levels(code, length, pairs, stages.skip(length), stages)
    unit = Symbol(code, INT64(1))
    used = levels.emit_slots(code, length, depth, room, unit, pairs, stages, spans, slots)
    with code.loop(0, used) as slot:  # a shared operator has the row 0
        slots[slot] = code.minimum(slots[slot], operators - 1)

    columns = (slots.skip(room * n).as_table() for n in range(3))
    loops = unit - 1, repeats, depth, spans
    emit_rows(code, _step, [*loops, one, gates, rows, *columns], halts=True)
    code.return_if(emit_pass(code, _convert_state, count, one, rows, evolved))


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
    return evolve_carefully(one, u, [*map(rows.select, ends)])


def _convert_state(one: Real, row: BatchRow, state: BatchRow) -> Real:
    return screening.write_state(state, formulas.read_triangle(row), one)
