"""The work of `joint.hyperedges.run_hyperedges`, with a hyperedge in each lane of a vector.

A *group* of independent hyperedges has one array of floats. It starts with their joint state, whose
axes take the bits of the index in the order of joining. Their members' qubits follow.
"""

import functools
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.emitting import INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import COUNT_BITS, allocate_aligned
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB, BatchRow, Real, emit_pass
from tmesh.core.numeric import IntArray
from tmesh.core.tensor.golden.algebra import SLACK
from tmesh.core.tensor.golden.joint import Gates, Pair
from tmesh.core.tensor.joint import hyperedges as plain
from tmesh.core.tensor.joint.layout import reverse_inputs
from tmesh.core.tensor.tuned import formulas, tiles
from tmesh.core.tensor.tuned.formulas import ComplexLanes
from tmesh.core.tensor.tuned.levels import group_hyperedges
from tmesh.core.tensor.tuned.tiles import DESCRIPTION, LANE_BITS, ONE, TILES_PER_CALL

#: A step describes its tiles, and counts them. A join also has its line's stride, and its new axis.
_TILES, _STRIDE, _NEW_AXIS, _STEP = range(DESCRIPTION, DESCRIPTION + 4)

#: The floats of a group's packed qubits.
_QUBIT = 4 * GROUP


class _Plan(NamedTuple):
    """The kernel's tables for a circuit."""

    axes: list[int]  #: the qubit of each axis
    steps: IntArray  #: (gates, `_STEP`)
    is_reversed: list[bool]  #: for each gate, whether its first qubit joins at it
    lines: IntArray  #: (axes, 2^axes / 2), the first index of each line of an axis's partial trace


def run_hyperedges(
    gates: Gates, states: IntArray, hyperedges: IntArray, repeats: int
) -> tuple[IntArray, bool]:
    """Return the new packed `states` (n, 4), and whether any tile saturated."""
    plan = _plan_circuit(tuple(gates.pairs))
    rows = group_hyperedges(hyperedges, len(states))
    groups = np.ascontiguousarray(hyperedges[:, plan.axes][rows].swapaxes(1, 2))
    kept = np.array([plan.axes.index(member) for member in gates.members])
    operators = reverse_inputs(gates.operators, plan.is_reversed) / ONE
    axes = len(plan.axes)
    memory = allocate_aligned((GROUP * 4**axes + _QUBIT * axes,), np.float64)
    circuit = len(operators), plan.steps, operators, axes, plan.lines, len(kept), kept

    states = states.copy()
    flags = np.zeros(1, dtype=np.int64)
    tiles_per_group = int(plan.steps[:, _TILES].sum())
    size = 1 + TILES_PER_CALL // tiles_per_group
    total = repeats * len(groups)
    for start in range(0, total, size):
        order = np.arange(start, min(start + size, total)) % len(groups)
        is_long = len(order) * tiles_per_group >= ROWS_PER_JOB
        work = len(order), order, groups, states, memory, flags
        if failed := _step_groups(*work, *circuit, is_long=is_long):
            plain.step_batch(gates, states, hyperedges, rows[failed - 1].tolist())  # it raises
    return states, bool(flags[0])


@functools.lru_cache
def _plan_circuit(pairs: tuple[Pair, ...]) -> _Plan:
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
    return _Plan(axes, np.array(steps), is_reversed, lines)


@EmittedKernel
def _step_groups(code: Routine, *symbols: Symbol) -> None:
    """Step the groups of an `order`. If a weight vanishes, stop, and return its group plus one."""
    count, order, groups, states, memory, flags = symbols[:6]
    gates, steps, operators, axes, lines, members, kept = symbols[6:]
    one = Symbol(code, INT64(1))
    qubits = one << axes * 2 + LANE_BITS
    terms = one << axes - 1
    with code.loop(0, count) as turn:
        group = groups.skip(order[turn] * axes * GROUP)
        with code.loop(0, axes) as axis, code.loop(0, GROUP) as lane:
            state = states.skip(group[axis * GROUP + lane] * 4)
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
            code.return_if(code.minimum(counts >> COUNT_BITS, 1) * (order[turn] + 1))
            flags[0] |= counts
        with code.loop(0, members) as member, code.loop(0, GROUP) as lane:
            axis = kept[member]
            state = states.skip(group[axis * GROUP + lane] * 4)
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
