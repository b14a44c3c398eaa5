"""The shadow of steps, between which a qubit is a row (x, y, z, 1) of its Bloch vector.

A step on k qubits is multilinear in those rows. So one *table* holds an operator's whole effect.
For each of the 4^k products of their numbers, it has that product's share of each member's new row,
before the division by the weight.
"""

import functools
import itertools
import threading
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import allocate_aligned
from tmesh.core.compiler.tracing import (
    GROUP,
    BatchRow,
    Real,
    RowKernel,
    emit_pass,
    end_stage,
    for_each_row,
)
from tmesh.core.numeric import ComplexArray, FloatArray, IntArray
from tmesh.core.tensor.calls.passes import SHORT_SWEEPS, CallPlan, Shape
from tmesh.core.tensor.operands.joint_states import count_qubits
from tmesh.core.tensor.operands.programs import prepared
from tmesh.core.tensor.twin import formulas, pairs, short_sweeps
from tmesh.core.tensor.twin.binding import MARKS, TABLE, make_plan
from tmesh.core.tensor.twin.formulas import ZERO, ComplexLanes, Matrix, read_matrix
from tmesh.core.tensor.twin.levels import plan_schedule

#: The matrices of a row's numbers x, y, z and 1.
_PAULIS = np.array([[[0, 1], [1, 0]], [[0, -1j], [1j, 0]], [[1, 0], [0, -1]], [[1, 0], [0, 1]]])

#: A smaller entry of a table is noise. An unstable run would amplify it, and break a symmetry.
_NOISE = 1e-15

#: The products of a stretch, roughly. A run can be stopped between two stretches.
_PRODUCTS_PER_CALL = 1 << 24

_ROW, _LINE = ir.VectorType(FLOAT, 4), ir.VectorType(FLOAT, GROUP)


class _SplitState(NamedTuple):
    """Twice a qubit's state: the `factor` itself, or with `pivots` D the product L D L†."""

    factor: Matrix
    pivots: list[Real] | None


def plan_run(
    u: ComplexArray, joined: Sequence[int], shapes: list[Shape], repeats: int
) -> CallPlan | None:
    """Return the pass of a short run of hyperedges, whose columns `joined` get the operator `u`."""
    (count, _, _), (length, _) = shapes
    if not (0 < length * repeats <= SHORT_SWEEPS and count <= SHORT_SWEEPS):
        return None
    table, rows, columns = _build_table(u), np.empty((count, 4)), np.array(joined)
    examples = 0, repeats, length, MARKS, table, count, TABLE, rows, TABLE
    kernel = _build_table_steps(len(joined)).find_function(examples)

    def run(states: ComplexArray, hyperedges: IntArray, evolved: ComplexArray, _: IntArray) -> int:
        groups = hyperedges if len(joined) == shapes[1][1] else hyperedges.take(columns, axis=1)
        return kernel(0, repeats, length, groups, table, count, states, rows, evolved)

    return make_plan(run, [shapes[0]], (), table.nbytes + rows.nbytes)


def run_steps(
    operators: ComplexArray,
    states: ComplexArray,
    groups: IntArray,
    repeats: int,
    stop: threading.Event | None,
) -> ComplexArray:
    """Do the work of `plain.run_steps`, or end early with any result once `stop` is set."""
    rows, evolved = np.empty((len(states), 4)), np.empty_like(states)
    given, results = (x.reshape(-1, 4).view(np.float64) for x in (states, evolved))
    tables = given, rows, results
    groups = np.ascontiguousarray(groups)
    count, qubits = groups.shape
    size = 1 + _PRODUCTS_PER_CALL // (count * 4**qubits)
    stretches: Iterable[int] = (min(size, repeats - done) for done in range(0, repeats, size))
    if stop:
        stretches = itertools.takewhile(lambda _: not stop.is_set(), stretches)
    if qubits == 2 and (len(operators) > 1 or count * repeats > SHORT_SWEEPS):
        _run_pairs(operators, groups, stretches, *tables)
        return evolved
    kernel, table = _build_table_steps(qubits), _build_table(operators[0])
    for number, stretch in enumerate(stretches):
        is_long = stretch * count * len(table) > _PRODUCTS_PER_CALL >> 6
        kernel(number, stretch, count, groups, table, len(rows), *tables, is_long=is_long)
    return evolved


def _run_pairs(
    operators: ComplexArray, groups: IntArray, stretches: Iterable[int], *tables: Any
) -> None:
    """Step with a pair in each lane. A table for each pair would not fit the processor's cache."""
    states, rows, evolved = tables
    schedule, parts = plan_schedule(groups, len(rows)), operators.reshape(-1, 16).view(np.float64)
    kernel = _build_pair_steps(pairs.choose_pattern(parts), is_shared=len(parts) == 1)
    if len(parts) == 1:
        effect = _build_table(operators[0]).ravel()
    else:
        effect = pairs.group_operators(parts, schedule.rows)
    _read_rows(states, rows)
    for stretch in stretches:
        ends = schedule.firsts, schedule.seconds
        kernel(effect, rows, *ends, spans=schedule.spans, repeats=range(stretch))
    _write_rows(rows, evolved)


@prepared
def _build_table(u: ComplexArray) -> FloatArray:
    """Return the table of an operator U. For a product P and an observable A, that is Tr U†AU P."""
    size, qubits = len(u), count_qubits(len(u))
    turned = [_PAULIS[:, None] @ u.reshape(1 << member, 2, -1) for member in range(qubits)]
    observed = u.conj().T @ np.concatenate([each.reshape(4, size, size) for each in turned])
    # Each qubit's row and column become one axis, which then turns into that of its matrices.
    by_qubit = 1 + np.arange(2 * qubits).reshape(2, qubits).T.ravel()
    entries = observed.reshape(-1, *[2] * 2 * qubits).transpose(*by_qubit, 0)
    for _ in range(qubits):
        entries = np.einsum("en,pe->np", entries.reshape(4, -1), _PAULIS.reshape(4, 4).conj())
    shares = entries.real.reshape(4 * qubits, -1).T / size
    table = allocate_aligned((len(shares), 4 * (qubits + qubits % 2)), np.float64)
    table.fill(0)
    table[:, : 4 * qubits] = np.where(abs(shares) < _NOISE, 0, shares)
    return table


@functools.cache
def _build_table_steps(qubits: int) -> EmittedKernel:
    """Return the kernel that takes one step after the other. Its lanes hold the members' rows."""

    def step_by_table(code: Routine, *symbols: Symbol) -> None:
        stretch, repeats, count, groups, table, length, states, rows, evolved = symbols
        with code.when(stretch < 1):
            emit_pass(code, _read_row, length, states, rows)
        vector = _LINE if code.processor.has("avx512f") else _ROW
        per_vector = vector.count // 4
        width = (qubits + qubits % 2) // per_vector
        sums = code.allocate(vector, 4 ** (qubits - 1) * width)
        with code.loop(0, repeats), code.loop(0, count) as n:
            members = [rows.skip(groups[n * qubits + place] * 4) for place in range(qubits)]
            factors = [
                [Symbol(code, code.convert(row.load(axis), vector)) for axis in range(3)]
                for row in members
            ]
            source = table.view(vector)
            for place, factor in enumerate(factors[:-2]):
                stride = 4 ** (qubits - 1 - place) * width
                with code.loop(0, stride) as i:
                    sums[i] = _contract([source[i + stride * axis] for axis in range(4)], factor)
                source = sums
            terms = [source[i] for i in range(16 * width)]
            for factor in factors[-2:]:
                stride = len(terms) // 4
                terms = [_contract(terms[i::stride], factor) for i in range(stride)]
            for place, row in enumerate(members):
                both, first = terms[place // per_vector].value, place % per_vector * 4
                new = Symbol(code, code.shuffle(both, both, range(first, first + 4)))
                row.view(_ROW)[0] = new / Symbol(code, code.shuffle(both, both, [first + 3] * 4))
        emit_pass(code, _write_row, length, rows, evolved)

    step_by_table.__name__ += f"_{qubits}"
    return EmittedKernel(step_by_table)


def _contract(terms: Sequence[Symbol], factor: Sequence[Symbol]) -> Symbol:
    return terms[3] + terms[0] * factor[0] + terms[1] * factor[1] + terms[2] * factor[2]


@functools.cache
def _build_pair_steps(pattern: str, *, is_shared: bool) -> RowKernel:
    """Return the kernel for the table of a shared operator, or for groups of operators."""

    def step_pair(effect: BatchRow, rows: BatchRow, *ends: BatchRow) -> Real:
        members = [rows.select(end) for end in ends]
        a, b = (row.read(4)[:3] for row in members)
        if is_shared:
            vectors = _look_up_step(effect.read(16 * 8), pattern, a, b)
        else:
            split = _factorise_state if pattern == "dense" else _keep_state
            vectors, _ = _step(pairs.read_operator(effect, pattern), split(*a), split(*b))
        for row, vector in zip(members, vectors, strict=True):
            row.write([*vector, 1.0])
        return ()

    step_pair.__name__ += f"_{pattern}_{is_shared}"
    return RowKernel(step_pair)


def _look_up_step(
    table: Sequence[Real], pattern: str, a: Sequence[Real], b: Sequence[Real]
) -> list[list[Real]]:
    """Return the Bloch vectors after a step, without the entries that the `pattern` keeps zero."""
    example = np.cos(np.arange(32) ** 2) * pairs.PATTERNS[pattern]
    is_used = _build_table(example.view(np.complex128).reshape(4, 4)) != 0
    products = [p * q for p in (*a, 1.0) for q in (*b, 1.0)]
    sums = [
        formulas.add_products(
            (table[8 * n + column], products[n]) for n in reversed(range(16)) if is_used[n, column]
        )
        for column in range(7)
    ]
    gain = 1 / sums[3]
    return [[part * gain for part in vector] for vector in (sums[:3], sums[4:])]


def _read_row(state: BatchRow, row: BatchRow) -> Real:
    row.write([*read_vector(state), 1.0])
    return ()


def _write_row(row: BatchRow, state: BatchRow) -> Real:
    write_state(state, row.read(4)[:3])
    return ()


_read_rows, _write_rows = RowKernel(_read_row), RowKernel(_write_row)


@for_each_row
def evolve(u: BatchRow, a: BatchRow, b: BatchRow, *outputs: BatchRow) -> Real:
    """Write both states after a step, and its weight."""
    *states, weight, _ = outputs
    vectors, p = _step(read_matrix(u, 4), *(_keep_state(*read_vector(x)) for x in (a, b)))
    for row, vector in zip(states, vectors, strict=True):
        write_state(row, vector)
    weight.write([p])
    return ()


def _copy_operator(_: Real, u: BatchRow, gate: BatchRow) -> Real:
    gate.write(u.read(32))
    return ()


def _step_rows(_: Real, gates: BatchRow, rows: BatchRow, gate: BatchRow, *ends: BatchRow) -> Real:
    members = [rows.select(end) for end in ends]
    states = (_keep_state(*row.read(4)[:3]) for row in members)
    vectors, _ = _step(read_matrix(gates.select(gate), 4), *states)
    for row, vector in zip(members, vectors, strict=True):
        row.write([*vector, 1.0])
    return ()


#: The kernel of `short_sweeps.plan_sweep`. A new operator needs no table there.
sweep_in_float64 = short_sweeps.build_sweep(
    _copy_operator,
    lambda _, *rows: _read_row(*rows),
    _step_rows,
    lambda _, *rows: _write_row(*rows),
)


def _keep_state(x: Real, y: Real, z: Real) -> _SplitState:
    return _SplitState(formulas.build_qubit(1 + z, 1 - z, x, 0 - y), None)


def _factorise_state(x: Real, y: Real, z: Real) -> _SplitState:
    """Factorise 2ρ = L D L†, which saves a dense step a third of its products.

    The first pivot of a valid state is at least half the `square`. That of another state is kept
    from 0, which moves it by about 10⁻⁸ at most.
    """
    square, one = x * x + y * y, ComplexLanes(1.0)
    least = square * 1e-8 + 1e-200
    pivot = 1 + z + (abs(1 + z) < least) * 2 * least
    inverse = 1 / pivot
    lower = [[one, ComplexLanes(ZERO)], [ComplexLanes(x * inverse, y * inverse), one]]
    return _SplitState(lower, [pivot, 1 - z - square * inverse])


def _step(u: Matrix, a: _SplitState, b: _SplitState) -> tuple[list[list[Real]], Real]:
    """Return the Bloch vectors of `a` and `b` after a step, and its weight."""
    nothing, first, second = ComplexLanes(ZERO), a.factor, b.factor
    # Two sparse factors take fewer products than their Kronecker product does.
    left = formulas.build_matrix(4, lambda i, j: nothing if (i ^ j) & 1 else first[i // 2][j // 2])
    right = formulas.build_matrix(4, lambda i, j: nothing if (i ^ j) & 2 else second[i % 2][j % 2])
    t: Matrix = [formulas.multiply_row(formulas.multiply_row(row, left), right) for row in u]
    if a.pivots and b.pivots:
        pivots, u = [ComplexLanes(p * q) for p in a.pivots for q in b.pivots], t
        end_stage(pivots[0].re)
        t = formulas.build_matrix(4, lambda i, j: formulas.dot([u[i][j]], [pivots[j]]))
    y = [formulas.multiply_traced(row, u, i) for i, row in enumerate(t)]
    end_stage(y[0][0].re)
    traces = formulas.partial_traces(y)
    weight = traces[0][0][0].re + traces[0][1][1].re
    gain = 2 / weight
    vectors = [
        [across.re * gain, across.im * -gain, top.re * gain - 1] for (top, across), _ in traces
    ]
    return vectors, weight * 0.25


def read_vector(state: BatchRow) -> list[Real]:
    """Return the Bloch vector of a qubit's state, divided by its trace."""
    (top, upper), (lower, bottom) = read_matrix(state, 2)
    gain = 1 / (top.re + bottom.re)
    return [(upper.re + lower.re) * gain, (lower.im - upper.im) * gain, (top.re - bottom.re) * gain]


def write_state(state: BatchRow, vector: Sequence[Real]) -> None:
    """Write the state of a Bloch `vector`, which is shortened to the length 1 if need be."""
    gain = 0.5 / np.sqrt(np.maximum(1.0, formulas.add_squares(vector)))
    x, y, z = (part * gain for part in vector)
    state.write([0.5 + z, ZERO, x, -y, x, y, 0.5 - z, ZERO])
