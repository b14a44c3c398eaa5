"""The work of `calls.hyperedges.run_hyperedges`, with a hyperedge in each lane of a vector.

A *group* of independent hyperedges has one array of floats. It starts with their joint state, whose
axes take the bits of the index in the order of joining. Their members' qubits follow.
"""

import functools
from typing import Any, NamedTuple

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import COUNT_BITS
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB, BatchRow, Real, emit_pass
from tmesh.core.numeric import ComplexArray, IntArray
from tmesh.core.tensor.calls import hyperedges as plain
from tmesh.core.tensor.calls.passes import SHORT_SWEEPS, CallPlan, Shape
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh.core.tensor.golden.joint import Pair
from tmesh.core.tensor.operands.gates import Circuit, reverse_inputs
from tmesh.core.tensor.operands.matrices import check_state
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin import formulas, tiles
from tmesh.core.tensor.twin.binding import MARKS, TABLE, make_plan
from tmesh.core.tensor.twin.formulas import ComplexLanes
from tmesh.core.tensor.twin.levels import group_hyperedges
from tmesh.core.tensor.twin.rounding import write_states
from tmesh.core.tensor.twin.tiles import DESCRIPTION, LANE_BITS, ONE, TILES_PER_CALL
from tmesh.core.tensor.twin.triangles import build_rounder

#: A step describes its tiles, and counts them. A join also has its line's stride, and its new axis.
_TILES, _STRIDE, _NEW_AXIS, _STEP = range(DESCRIPTION, DESCRIPTION + 4)

#: The floats of a group's packed qubits.
_QUBIT = 4 * GROUP


class _Layout(NamedTuple):
    """The kernel's tables for the pairs of a circuit."""

    axes: IntArray  #: the qubit of each axis
    steps: IntArray  #: (gates, `_STEP`)
    is_reversed: list[bool]  #: for each gate, whether its first qubit joins at it
    lines: IntArray  #: (axes, 2^axes / 2), the first index of each line of an axis's partial trace


class _Program(NamedTuple):
    """A circuit as the kernel runs it."""

    arguments: tuple[Any, ...]  #: the kernel's first ones
    floats: int  #: of a group's memory, with room to align it
    tiles: int  #: of a group


def run_hyperedges(
    circuit: Circuit, states: IntArray, hyperedges: IntArray, repeats: int
) -> tuple[IntArray, bool]:
    """Return the new packed `states` (n, 4), and whether any tile saturated."""
    program, rows = _prepare_circuit(circuit), group_hyperedges(hyperedges, len(states))
    states, flags = states.copy(), np.zeros(1, dtype=np.int64)
    fixed = *program.arguments, np.empty(program.floats), flags, states, hyperedges.shape[1]
    size, total = 1 + TILES_PER_CALL // program.tiles, repeats * len(rows)
    for start in range(0, total, size):
        stop = min(start + size, total)
        is_long = (stop - start) * program.tiles >= ROWS_PER_JOB
        if failed := _step_groups(
            *fixed, hyperedges, len(rows), rows, start, stop, is_long=is_long
        ):
            plain.step_batch(circuit.connected, states, hyperedges, rows[failed - 1].tolist())
    return states, bool(flags[0])


def plan_run(shapes: list[Shape], circuit: Circuit, repeats: int) -> CallPlan | None:
    """Return the pass of a short `evolve_hyperedges`. It doubts the whole run at any flag."""
    (count, _, _), (length, size) = shapes
    if not (0 < length * repeats <= SHORT_SWEEPS and count <= SHORT_SWEEPS):
        return None
    program = _prepare_circuit(circuit)
    if length * repeats * program.tiles > TILES_PER_CALL:
        return None
    qubits, (flags, marks) = np.empty((count, 4), np.int64), np.zeros((2, count), np.int64)
    round_states = build_rounder(check_state, 2).bind(count, [ONE], [TABLE, qubits, MARKS])
    convert_states = write_states.bind(count, [ONE], [qubits, TABLE, MARKS])
    fixed = *program.arguments, np.empty(program.floats), flags, qubits, size
    examples = *fixed, MARKS, 0, np.empty((0, 0), np.int32), 0, 0
    is_long = length * repeats * program.tiles >= GROUP * ROWS_PER_JOB
    step_groups = functools.partial(_step_groups.find_function(examples, is_long=is_long), *fixed)

    last: Any = None
    rows = np.empty((0, 0), np.int32)

    def run(states: ComplexArray, hyperedges: IntArray, evolved: ComplexArray, _: IntArray) -> int:
        nonlocal last, rows
        if hyperedges is not last:  # equal indices are read as one array, which never changes
            last, rows = hyperedges, group_hyperedges(hyperedges, count)
        flags[0] = 0
        return bool(
            round_states(states, qubits, marks)
            or step_groups(hyperedges, len(rows), rows, 0, repeats * len(rows))
            or flags[0]
            or convert_states(qubits, evolved, marks)
        )

    return make_plan(run, [shapes[0]], (), 8 * (program.floats + 6 * count))


@prepared
def _prepare_circuit(circuit: Circuit) -> _Program:
    operators, pairs, members = circuit.connected
    axes, steps, is_reversed, lines = _lay_out(tuple(pairs))
    kept = np.array([*map(axes.tolist().index, members)])
    parts = reverse_inputs(operators, is_reversed) / ONE
    arguments = len(parts), steps, parts, len(axes), axes, lines, len(kept), kept
    floats = GROUP * (4 ** len(axes) + 1) + _QUBIT * len(axes)
    return _Program(arguments, floats, int(steps[:, _TILES].sum()))


@prepared
def _lay_out(pairs: tuple[Pair, ...]) -> _Layout:
    axes = [pairs[0][0]]
    steps = []
    is_reversed = []
    for pair in pairs:
        old = [axes.index(qubit) for qubit in pair if qubit in axes]
        is_reversed.append(pair[0] not in axes)
        axes += [qubit for qubit in pair if qubit not in axes]
        bits = [LANE_BITS + 2 * axes.index(qubit) + n for qubit in pair for n in (1, 0)]
        stride = GROUP << 2 * old[0] if len(old) == 1 else 0
        count = GROUP * 4 ** (len(axes) - 2)
        steps.append([*tiles.describe_tiles(bits), count, stride, len(axes) - 1])
    outcomes = np.indices([2] * len(axes)).reshape(len(axes), -1)
    diagonal = GROUP * 4 ** np.arange(len(axes)) @ outcomes
    lines = np.array([diagonal[outcome == 0] for outcome in outcomes])
    return _Layout(np.array(axes), np.array(steps), is_reversed, lines)


@EmittedKernel
def _step_groups(code: Routine, *symbols: Symbol) -> None:
    """Take the turns from `start` to `stop`. If a weight vanishes, return its group plus one."""
    gates, steps, operators, axes, columns, lines, members, kept = symbols[:8]
    scratch, flags, states, size, hyperedges, groups, rows, start, stop = symbols[8:]
    memory = tiles.select_row(scratch.align(), 0)
    one = Symbol(code, INT64(1))
    qubits = one << axes * 2 + LANE_BITS
    terms = one << axes - 1
    with code.loop(start, stop) as turn:
        group = turn % groups

        def locate_state(axis: Symbol, lane: Symbol) -> Symbol:
            return states.skip(hyperedges[rows[group * GROUP + lane] * size + columns[axis]] * 4)

        with code.loop(0, axes) as axis, code.loop(0, GROUP) as lane:
            state = locate_state(axis, lane)
            for n in range(4):
                memory[qubits + axis * _QUBIT + lane + GROUP * n] = state[n]
        with code.loop(0, _QUBIT) as index:  # the first line has its last two numbers doubled
            memory[index] = memory[qubits + index] << (index >> LANE_BITS + 1)

        with code.loop(0, gates) as gate:
            step = steps.skip(gate * _STEP)
            work = step[_TILES], tiles.select_row(operators, gate * 32), memory, step
            for joins in code.switch(code.minimum(step[_STRIDE], 1), 2):
                if joins:
                    new = qubits + step[_NEW_AXIS] * _QUBIT
                    flags[0] |= emit_pass(code, tiles.join_tiles, *work, step[_STRIDE], new)
                else:
                    flags[0] |= emit_pass(code, tiles.mix_tiles, *work)

        with code.loop(0, members) as member:
            axis = kept[member]
            source = terms, lines.skip(axis * terms), one << axis * 2 + LANE_BITS
            target = qubits + axis * _QUBIT
            counts = emit_pass(code, _reduce_state, GROUP, memory, *source, target)
            code.return_if(code.minimum(counts >> COUNT_BITS, 1) * (group + 1))
            flags[0] |= counts
        with code.loop(0, members) as member, code.loop(0, GROUP) as lane:
            axis = kept[member]
            state = locate_state(axis, lane)
            for n in range(4):
                state[n] = memory[qubits + axis * _QUBIT + lane + GROUP * n]


def _reduce_state(
    memory: BatchRow, terms: Symbol, lines: Symbol, stride: Symbol, target: Symbol
) -> tuple[Real, Real]:
    """Store the normalised sum of some `lines` at `target`. Tell if it saturated, or vanished."""
    loops = memory.loops

    def locate(n: int) -> Symbol:
        return target + loops.row + GROUP * n

    for n in range(4):
        memory.store(locate(n), 0.0)
    with loops.code.loop(0, terms) as term:
        for n in range(4):
            number = memory.load(lines[term] + loops.row + stride * n)
            memory.store(locate(n), memory.load(locate(n)) + number)
    top, bottom, re, im = (memory.load(locate(n)) for n in range(4))
    line = [[ComplexLanes(top + top, bottom + bottom), ComplexLanes(re, im)]]
    fine, clipped = formulas.narrow(line, ONE, SLACK)
    result = formulas.normalise([formulas.build_qubit(*formulas.list_parts(fine))], ONE)
    [((upper, across), (_, lower))] = result.states
    for n, number in enumerate([upper.re, lower.re, *across]):
        memory.store(locate(n), number)
    return clipped | result.saturated, result.vanished
