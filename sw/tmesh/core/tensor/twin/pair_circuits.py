"""The pass of `apply_gates` on two qubits, whose joint state is one tile.

It has a state in each lane, so it checks, rounds and converts many times as fast as `joint_states`.
"""

import functools
import itertools
import math

import numpy as np

from tmesh.core.compiler.emitting import FLOAT, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB, BatchRow, Real, emit_pass
from tmesh.core.tensor.calls.passes import CallPlan, Shape
from tmesh.core.tensor.operands.gates import Circuit
from tmesh.core.tensor.operands.joint_states import GUARD_BITS, list_entries, list_numbers
from tmesh.core.tensor.twin import screening, tiles
from tmesh.core.tensor.twin.binding import MARKS, TABLE, make_plan
from tmesh.core.tensor.twin.circuits import tabulate_gates
from tmesh.core.tensor.twin.tiles import DESCRIPTION, LANE_BITS, ONE

#: The most tiles of a pass. Ctrl-C must wait for them.
_MAX_TILES = 1 << 24

#: The states that pass all gates together. They fill half of the processor's first cache.
_BLOCK = 128

#: The tiles of a gate whose first qubit is 0, and of one whose first qubit is 1.
_DESCRIPTIONS = np.array(
    [tiles.describe_tiles([LANE_BITS + n for n in bits]) for bits in [(3, 2, 1, 0), (1, 0, 3, 2)]]
)


def plan_circuit(circuit: Circuit, lead: Shape) -> CallPlan | None:
    """Return the pass for a batch with the leading axes `lead`, unless it would run for long."""
    rows, gates = math.prod(lead), len(circuit.matrices)
    if rows * gates > _MAX_TILES:
        return None
    fixed = rows, gates, *tabulate_gates(circuit), _DESCRIPTIONS
    examples = *fixed, TABLE, TABLE, MARKS
    function = _apply_gates.find_function(examples, is_long=rows * gates >= ROWS_PER_JOB)
    return make_plan(functools.partial(function, *fixed), [(4, 4)], lead)


@EmittedKernel
def _apply_gates(code: Routine, *symbols: Symbol) -> Symbol:
    """Let a block of states pass all gates. If any tile saturates, doubt the whole block."""
    rows, gates, pairs, operators, descriptions, x, y, marks = symbols
    memory = tiles.select_row(code.allocate(FLOAT, 16 * _BLOCK + GROUP).align(), 0)
    counts = code.allocate(marks.value.type.pointee, 2)
    counts[0] = 0
    with code.loop(0, rows, _BLOCK) as start:
        count = code.minimum(rows - start, _BLOCK)
        given, results = (table.skip(start * 32).as_table() for table in (x, y))
        counts[0] += emit_pass(code, _round, count, given, memory, marks.skip(start).as_table())
        counts[1] = 0
        with code.loop(0, gates) as gate:
            with code.loop(gate * 8, _BLOCK * 32, gates * 8) as line:  # the memory works meanwhile
                code.prefetch(given.skip(line + _BLOCK * 32))
                code.prefetch(results.skip(line))
            u = tiles.select_row(operators, gate * 32)
            description = Symbol(code, descriptions.skip(pairs[gate * 2] * DESCRIPTION).value)
            counts[1] |= emit_pass(code, tiles.mix_tiles, count, u, memory, description)
        with code.loop(0, code.minimum(counts[1], 1) * count) as row:
            marks[start + row] = 1
            counts[0] += 1
        emit_pass(code, _convert, count, memory, results)
    return counts[0]


def _round(row: BatchRow, memory: BatchRow, marks: BatchRow) -> Real:
    """Do the work of `joint_states.round_states`."""
    x, doubt = screening.read_joint_state(row, 4, ONE)
    places, signs = list_entries(2)
    entries = [x[place // 4][place % 4] for place in places]
    sums = _add_butterflies([np.rint((re + im) * 2.0**GUARD_BITS) for re, im in entries])
    for n, (total, sign) in enumerate(zip(sums, signs, strict=True)):
        memory.store(_locate(memory, n), np.rint(total * (sign * 2.0**-GUARD_BITS)))
    return screening.mark_row(marks, doubt)


def _convert(memory: BatchRow, row: BatchRow) -> Real:
    """Do the work of `joint_states.convert_states`. Adding 0 turns −0 into 0."""
    places, scales = list_numbers(2)
    numbers = [memory.load(_locate(memory, n)) * scale + 0.0 for n, scale in enumerate(scales)]
    sums = _add_butterflies(numbers)
    parts: list[Real] = []
    for i, j in itertools.product(range(4), repeat=2):
        own, mirrored = sums[places[4 * i + j]], sums[places[4 * j + i]]
        parts += own + mirrored, own - mirrored
    row.write(parts)
    return ()


def _locate(memory: BatchRow, number: int) -> Symbol:
    """Return the index of a `number` of the present rows' tiles. A group's lie side by side."""
    row = memory.loops.row
    return row + (row & -GROUP) * 15 + number * GROUP


def _add_butterflies(numbers: list[Real]) -> list[Real]:
    """Replace the last two numbers of each line of a tile by their sum and their difference."""
    for stride, starts in (1, range(0, 16, 4)), (4, range(4)):
        for start in starts:
            i, j = start + 2 * stride, start + 3 * stride
            numbers[i], numbers[j] = numbers[i] + numbers[j], numbers[i] - numbers[j]
    return numbers
