"""Runs a whole request of `tmesh.core.tensor.golden.instructions` in one compiled call.

The kernel interprets the program. Sweeps and weighs share one copy of the formula for a step, since
a weigh is a sweep at full swap over copies of each link's ends.
"""

import enum
import functools
from typing import NamedTuple

import numpy as np

from tmesh.core.compiler.emitting import INT32, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.tracing import GROUP, ROWS_PER_JOB, emit_rows
from tmesh.core.isa.packets import AXES
from tmesh.core.numeric import FloatArray, IntArray
from tmesh.core.tensor.commands import FRACTION, WEIGHTS, WIDTH
from tmesh.core.tensor.golden import purify, weigh
from tmesh.core.tensor.golden.instructions import (
    LoopReply,
    LoopRequest,
    Purify,
    Sweep,
    Weigh,
)
from tmesh.core.tensor.golden.purify import HALF, SEGMENT_BITS, UNIT, UNIT_BITS
from tmesh.core.tensor.operands.requests import CheckedProgram
from tmesh.core.tensor.twin.levels import emit_levels, emit_slots
from tmesh.core.tensor.twin.sweeps import step_quickly

#: The numbers of an agent's packed qubits.
_AGENT = 4 * AXES

#: A chosen link's number lies above these bits, which hold its level.
_LEVEL_BITS = (WEIGHTS - 1).bit_length()


class _Kind(enum.IntEnum):
    SWEEP = 0
    WEIGH = 1
    PURIFY = 2
    READ = 3


class _Row(NamedTuple):
    """An instruction as the kernel reads it."""

    kind: int
    option: int = 0  #: `is_weighed` or `adds_base`
    start: int = 0  #: its first sweep among all couplings
    stop: int = 0
    report: int = 0  #: its number among the weighs or the reads


class _Tables(NamedTuple):
    """A program as the kernel reads it."""

    rows: IntArray
    couplings: FloatArray  #: a row for each level of each sweep, after those of a full swap
    thresholds: IntArray
    reads: int


def run_request(request: LoopRequest) -> LoopReply | None:
    """Execute a checked `request`. Returns None if a number may have overflowed."""
    qubits, rotations, links, program = request
    agents, count = len(qubits), len(links)
    rows, couplings, thresholds, read_count = _encode_program(program)
    reads = np.empty((read_count, agents, AXES, 4), np.int64)
    residuals = np.empty((len(thresholds), count), np.int64)
    scratch = np.empty(_Scratch.count_integers(agents, count), np.int64)
    sizes = 2.0**FRACTION, len(rows), agents, count
    tables = rows, couplings, thresholds, purify.tabulate_gains(), rotations, links
    is_long = len(couplings) * count > ROWS_PER_JOB * WEIGHTS
    result = _interpret(*sizes, *tables, qubits, reads, residuals, scratch, is_long=is_long)
    return None if result > 0 else LoopReply(reads, residuals, steps=-result, saturations=0)


@functools.lru_cache
def _encode_program(program: CheckedProgram) -> _Tables:
    rows, couplings, thresholds = [], [weigh.FULL_SWAPS], list[IntArray]()
    sweeps, reads = 1, 0
    for instruction in program:
        if isinstance(instruction, Sweep):
            stop = sweeps + len(instruction.couplings)
            rows.append(_Row(_Kind.SWEEP, instruction.is_weighed, sweeps, stop))
            couplings.append(instruction.couplings)
            sweeps = stop
        elif isinstance(instruction, Weigh):
            rows.append(_Row(_Kind.WEIGH, instruction.adds_base, 0, 1, len(thresholds)))
            thresholds.append(instruction.thresholds)
        elif isinstance(instruction, Purify):
            rows.append(_Row(_Kind.PURIFY))
        else:
            rows.append(_Row(_Kind.READ, report=reads))
            reads += 1
    return _Tables(
        rows=np.array(rows, np.int64).reshape(-1, len(_Row._fields)),
        couplings=np.concatenate(couplings, dtype=np.float64).reshape(-1, 2),
        thresholds=np.array(thresholds, np.int64).reshape(-1, WEIGHTS),
        reads=reads,
    )


class _Scratch:
    """The kernel's arrays for `count` links, which lie in one `memory`."""

    @staticmethod
    def count_integers(agents: int, count: int) -> int:
        copies = agents + 2 * count
        return (7 + 2 * GROUP) * count + (1 + _AGENT) * copies + 8  # 8 for the alignment

    def __init__(self, memory: Symbol, agents: Symbol, count: Symbol) -> None:
        #: Each link's level from the last weigh.
        self.levels = memory
        #: The links that take part in a sweep, their two agents, and their stages in the schedule.
        self.chosen = memory.skip(count)
        self.pairs = memory.skip(count * 2)
        self.stages = memory.skip(count * 4)
        self.spans = memory.skip(count * 5)
        #: Four tables of int32, each with `room` slots: rotations, both ends, and levels.
        self.room = count * GROUP
        self.slots = memory.skip(count * 7).view(INT32)
        #: The next free stage of each agent, and of each copy.
        self.ready = memory.skip(count * (7 + 2 * GROUP))
        #: The qubits of each agent, and of each copy.
        self.states = Symbol(memory.code, self.ready.skip(agents + count * 2).align().value, ndim=2)


@EmittedKernel
def _interpret(code: Routine, *symbols: Symbol) -> Symbol:
    """Run a program, and return minus its steps. A possible overflow returns more than 0."""
    one, length, agents, count, program, couplings, thresholds, gains, *tables = symbols
    rotations, links, qubits, reads, residuals, memory = tables
    scratch = _Scratch(memory, agents, count)
    states = scratch.states
    with code.loop(0, agents * _AGENT) as n:
        states[n] = qubits[n]
    visits = code.allocate(INT64)
    visits[0] = 0
    with code.loop(0, count) as link:
        scratch.levels[link] = links[link * 4 + 3]
    with code.loop(0, length) as index:
        row = program.skip(index * len(_Row._fields))
        kind, option, start, stop, report = (row[n] for n in range(len(_Row._fields)))
        chosen = code.allocate(INT64)
        for case in code.switch(kind, len(_Kind)):
            chosen[0] = 0
            if case == _Kind.SWEEP:
                _choose_links(code, scratch, links, count, option, chosen)
            elif case == _Kind.WEIGH:
                _copy_ends(code, scratch, links, count, states, agents)
                chosen[0] = count
            elif case == _Kind.PURIFY:
                with code.loop(0, agents) as agent:
                    _purify_agent(code, states.skip(agent * _AGENT), gains)
            else:
                with code.loop(0, agents * _AGENT) as n:
                    reads[report * agents * _AGENT + n] = states[n]

        visits[0] += chosen[0] * (stop - start)
        depth = _plan_steps(code, scratch, links, chosen[0], agents + count * 2)
        turns, firsts, seconds, levels = (
            Symbol(code, scratch.slots.skip(scratch.room * n).value, ndim=1) for n in range(4)
        )
        constants = (Symbol(code, INT64(number)) for number in (WEIGHTS, AXES))
        operands = one, *constants, rotations, turns, couplings, levels, states, firsts, seconds
        emit_rows(code, step_quickly, (start, stop, depth, scratch.spans, *operands), halts=True)

        is_weigh = code.minimum(kind ^ _Kind.WEIGH, 1) ^ 1
        with code.loop(0, count * is_weigh) as link:
            own = states.skip(links[link * 4] * _AGENT)
            residual = _measure_residual(code, own, states.skip((agents + link * 2) * _AGENT))
            residuals[report * count + link] = residual
            level = links[link * 4 + 3] * option
            for place in range(WEIGHTS):
                level -= thresholds[report * WEIGHTS + place] - residual >> 63
            scratch.levels[link] = level
    return visits[0] * -AXES


def _choose_links(
    code: Routine, scratch: _Scratch, links: Symbol, count: Symbol, is_weighed: Symbol, used: Symbol
) -> None:
    """List the links of a sweep with their levels, and count them in `used`."""
    with code.loop(0, count) as link:
        base = links[link * 4 + 3]
        level = base + (scratch.levels[link] - base) * is_weighed
        scratch.chosen[used[0]] = link << _LEVEL_BITS | level & WEIGHTS - 1
        for end in range(2):
            scratch.pairs[used[0] * 2 + end] = links[link * 4 + end]
        used[0] -= level - weigh.SKIPPED >> 63


def _copy_ends(
    code: Routine, scratch: _Scratch, links: Symbol, count: Symbol, states: Symbol, agents: Symbol
) -> None:
    """List all links, each between copies of its ends. The copies lie behind the agents."""
    with code.loop(0, count) as link:
        scratch.chosen[link] = link << _LEVEL_BITS
        for end in range(2):
            scratch.pairs[link * 2 + end] = copy = agents + link * 2 + end
            source, target = states.skip(links[link * 4 + end] * _AGENT), states.skip(copy * _AGENT)
            for n, number in enumerate([source[n] for n in range(_AGENT)]):
                target[n] = number


def _plan_steps(
    code: Routine, scratch: _Scratch, links: Symbol, count: Symbol, agents: Symbol
) -> Symbol:
    """Fill the slots and the spans with the `count` chosen links. Return the number of spans."""
    with code.when(count > 0), code.loop(0, agents) as agent:
        scratch.ready[agent] = 0
    depth = emit_levels(code, count, scratch.pairs, scratch.ready, scratch.stages)
    with code.loop(0, depth * 2) as n:
        scratch.spans[n] = 0
    stride = Symbol(code, INT64(AXES))
    tables = scratch.pairs, scratch.stages, scratch.spans, scratch.slots
    with code.loop(0, emit_slots(code, count, depth, scratch.room, stride, *tables)) as slot:
        entry = scratch.chosen[scratch.slots[slot]]
        scratch.slots[slot] = links[(entry >> _LEVEL_BITS) * 4 + 2]
        scratch.slots[scratch.room * 3 + slot] = entry & WEIGHTS - 1
    return depth


def _measure_residual(code: Routine, own: Symbol, carried: Symbol) -> Symbol:
    """Return `weigh.measure_residuals` of two agents, unless a difference clips."""
    places = [4 * axis + place for axis in range(AXES) for place in weigh.COMPARED]
    residual = _add_squares([carried[n] - own[n] for n in places])
    code.return_if(residual >> 2 * (WIDTH - 2))  # no smaller sum has such a square
    return residual


def _purify_agent(code: Routine, qubits: Symbol, gains: Symbol) -> None:
    """Run `purify.purify` on one agent, unless its norm clips. No other number clips before."""
    vectors = []
    for start in range(0, _AGENT, 4):
        top, bottom, re, im = (qubits[start + n] for n in range(4))
        vectors.append([top - bottom >> 1, re, im])
    vectors = _scale_vectors(code, vectors, gains)

    def add_cross_product(i: int, k: int) -> Symbol:
        left, right = vectors[i - 1], vectors[i - 2]
        crossed = left[k - 2] * right[k - 1] - left[k - 1] * right[k - 2]
        return _round_sum(vectors[i][k] * UNIT + crossed)

    crossed = [[add_cross_product(i, k) for k in range(AXES)] for i in range(AXES)]
    for axis, (z, re, im) in enumerate(_scale_vectors(code, crossed, gains)):
        for n, number in enumerate([z + HALF, z * -1 + HALF, re, im]):
            qubits[4 * axis + n] = number


def _scale_vectors(code: Routine, vectors: list[list[Symbol]], gains: Symbol) -> list[list[Symbol]]:
    norm = _round_sum(_add_squares([number for vector in vectors for number in vector]))
    code.return_if(norm >> WIDTH - 1)
    start, end = gains[norm >> SEGMENT_BITS], gains[(norm >> SEGMENT_BITS) + 1]
    place = (norm & (1 << SEGMENT_BITS) - 1) << UNIT_BITS - SEGMENT_BITS
    gain = _round_sum(start * UNIT + (end - start) * place)
    return [[_round_sum(number * gain) for number in vector] for vector in vectors]


def _add_squares(numbers: list[Symbol]) -> Symbol:
    first, *others = (number * number for number in numbers)
    return sum(others, first)


def _round_sum(total: Symbol) -> Symbol:
    return total + (UNIT // 2 - 1) + (total >> UNIT_BITS & 1) >> UNIT_BITS
