"""The passes of the shadow's single calls and circuits, and of its distances."""

import dataclasses
import functools
import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from llvmlite import ir

from tmesh.core.compiler.emitting import FLOAT, INT64, EmittedKernel, Routine, Symbol
from tmesh.core.compiler.helpers import allocate_aligned
from tmesh.core.compiler.tracing import (
    GROUP,
    BatchRow,
    Real,
    RowKernel,
    for_each_row,
)
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.calls.passes import CallPlan, Options, Shape, find_lead
from tmesh.core.tensor.exact import steps
from tmesh.core.tensor.golden.joint import Pair
from tmesh.core.tensor.twin import formulas, short_sweeps
from tmesh.core.tensor.twin.binding import TABLE, plan_rows
from tmesh.core.tensor.twin.formulas import ZERO, ComplexLanes, read_matrix
from tmesh.core.tensor.twin.screening import mark_row

#: Up to so many repeats, a short sweep ends sooner than the table of a new operator is built.
_FEW_REPEATS = 32

#: Jacobi's method has converged if the squares beside the diagonal sum to less than this.
_CONVERGED = 1e-22

#: Its sweeps for each size. They suffice for almost every matrix, and LAPACK gets the others.
_SWEEPS = {2: 1, 4: 5}

_TINY = 1e-300

_LINE = ir.VectorType(FLOAT, GROUP)


def plan_call(method: str, options: Options, shapes: list[Shape]) -> CallPlan | None:
    """Return the pass of a call on one or two qubits, or None for another one."""
    if method == "evolve_pairs":
        is_few = options[0] <= _FEW_REPEATS
        return (
            short_sweeps.plan_sweep(steps.sweep_in_float64, 0.0, shapes, *options)
            if is_few
            else None
        )
    if (lead := find_lead(shapes)) is None:
        return None
    bind = functools.partial(plan_rows, shapes=shapes, lead=lead)
    match method, [shape[-1] for shape in shapes], options:
        case "evolve", _, _:
            return bind(steps.evolve, [(2, 2), (2, 2), ()])
        case "conjugate", _, _:
            return bind(_conjugate, [(4, 4)])
        case "kron", [2, 2], _:
            return bind(_kron, [(4, 4)])
        case "partial_trace", [4], [[keep]]:
            return bind(_reduce, [(2, 2)], numbers=[float(keep)])
        case "purify", _, [kappa]:
            return bind(_purify, [(2, 2)], numbers=[float(kappa)])
        case "purity", _, _:
            return bind(_purity, [()])
        case "entropy", [n], _ if n in _SWEEPS:
            return bind(_build_entropy(n, is_diagonal=any(options)), [()])
    return None


def plan_circuit(u: ComplexArray, shape: Shape) -> CallPlan | None:
    """Return the pass that conjugates matrices of a `shape` with the product `u` of a circuit."""
    if not (plan := plan_call("conjugate", (), [u.shape, shape])):
        return None
    return dataclasses.replace(plan, kernel=functools.partial(plan.kernel, u))


def multiply_gates(operators: ComplexArray, targets: Sequence[Pair], qubits: int) -> ComplexArray:
    """Do the work of `plain.multiply_gates`."""
    size = 1 << qubits
    planes = allocate_aligned((size, 2, max(size, GROUP)), np.float64)
    planes.fill(0)
    planes[:, 0, :size] = np.eye(size)
    places = np.fromiter(itertools.chain.from_iterable(targets), np.int64, 2 * len(targets))
    circuit = len(targets), np.ascontiguousarray(operators), size >> 1 >> places
    _multiply(*circuit, size, planes.shape[-1] // GROUP, planes, is_long=len(targets) * size > 4096)
    return planes[:, 0, :size] + 1j * planes[:, 1, :size]


@for_each_row
def _conjugate(u_row: BatchRow, x_row: BatchRow, y_row: BatchRow, _: BatchRow) -> Real:
    for row in u_row, x_row, y_row:
        row.prefetch(32)
    u, x = read_matrix(u_row, 4), formulas.symmetrise(read_matrix(x_row, 4), 1.0)
    y = formulas.matmul(formulas.matmul(u, formulas.mirror(x)), formulas.dagger(u))
    y_row.write(formulas.list_parts(formulas.mirror(y)))
    return ()


@for_each_row
def _kron(a: BatchRow, b: BatchRow, y: BatchRow, _: BatchRow) -> Real:
    y.write(formulas.list_parts(formulas.kron(read_matrix(a, 2), read_matrix(b, 2))))
    return ()


@for_each_row
def _reduce(keep: Real, x: BatchRow, y: BatchRow, _: BatchRow) -> Real:
    traces = formulas.partial_traces(formulas.symmetrise(read_matrix(x, 4), 1.0))
    parts = zip(*map(formulas.list_parts, traces), strict=True)
    y.write([first * (1 - keep) + second * keep for first, second in parts])
    return ()


@for_each_row
def _purify(kappa: Real, a: BatchRow, y: BatchRow, _: BatchRow) -> Real:
    """Each squaring takes the Bloch vector r to 2r / (1 + r²)."""
    vector = steps.read_vector(a)
    for power in 2, 4, 8:
        gain = (kappa >= power) * 2 / (1 + formulas.add_squares(vector)) + (kappa < power)
        vector = [part * gain for part in vector]
    steps.write_state(y, vector)
    return ()


@for_each_row
def _purity(a: BatchRow, y: BatchRow, _: BatchRow) -> Real:
    y.write([np.minimum(0.5 + 0.5 * formulas.add_squares(steps.read_vector(a)), 1.0)])
    return ()


@functools.cache
def _build_entropy(n: int, *, is_diagonal: bool) -> RowKernel:
    def find_entropy(row: BatchRow, y: BatchRow, marks: BatchRow) -> Real:
        x = [list(line) for line in formulas.symmetrise(read_matrix(row, n), 1.0)]
        places = [] if is_diagonal else list(itertools.combinations(range(n), 2))
        for p, q in places * _SWEEPS[n]:
            _rotate(x, p, q)
        gain = 1 / sum(x[i][i].re for i in range(n))
        values = [formulas.clip(x[i][i].re * gain, _TINY, 1.0) for i in range(n)]
        y.write([0 - formulas.add_products((value, np.log(value)) for value in values)])
        rest = formulas.add_squares(part for p, q in places for part in x[p][q])
        return () if rest is ZERO else mark_row(marks, ~(rest < _CONVERGED))

    find_entropy.__name__ += f"_{n}_{is_diagonal}"
    return RowKernel(find_entropy)


def _rotate(x: list[list[ComplexLanes]], p: int, q: int) -> None:
    """Clear the entry in row p and column q of a Hermitian X by a Jacobi rotation, in place."""
    square, half = formulas.add_squares(x[p][q]), (x[q][q].re - x[p][p].re) * 0.5
    inverse = 1 / (half + ((half >= 0) * 2 - 1) * np.sqrt(half * half + square + _TINY))
    shift = square * inverse
    cosine = ComplexLanes(1 / np.sqrt(1 + shift * inverse))
    sine = formulas.dot([x[p][q]], [ComplexLanes(inverse * cosine.re)])
    for k in sorted({*range(len(x))} - {p, q}):
        old = x[k][p], x[k][q]
        x[k][p] = formulas.dot(old, [cosine, ComplexLanes(formulas.negate(sine.re), sine.im)])
        x[k][q] = formulas.dot(old, [sine, cosine])
        x[p][k], x[q][k] = map(formulas.conjugate_number, (x[k][p], x[k][q]))
    x[p][p], x[q][q] = ComplexLanes(x[p][p].re - shift), ComplexLanes(x[q][q].re + shift)
    x[p][q] = x[q][p] = ComplexLanes(ZERO)


def bind_distance() -> Callable[[int, int, float, Any, Any], int]:
    """Return the kernel that tells whether any rows of two arrays are further apart than a limit.

    It takes the floats of each array and of each row, the limit, and both arrays.
    """
    return _is_distant.find_function((0, 0, 0.0, TABLE, TABLE))


@EmittedKernel
def _is_distant(code: Routine, *symbols: Symbol) -> None:
    count, width, limit, a, b = symbols
    for is_wide in code.switch(code.minimum(width - 1, 1), 2):
        lanes = GROUP if is_wide else 1
        vector = ir.VectorType(FLOAT, lanes)
        total = code.allocate(vector)
        with code.loop(0, count, width) as start:
            total[0] = 0.0
            with code.loop(start, start + width, lanes) as n:
                error = a.skip(n).view(vector)[0] - b.skip(n).view(vector)[0]
                total[0] += error * error
            square = code.call(f"vector.reduce.fadd.v{lanes}f64", FLOAT(0), total[0].value)
            code.return_if(
                Symbol(code, code.convert(~(Symbol(code, square) < limit * limit), INT64))
            )


@EmittedKernel
def _multiply(code: Routine, *symbols: Symbol) -> None:
    """Multiply a matrix by each gate from the left. A row has `width` vectors of each part."""
    gates, operators, bits, size, width, planes = symbols
    with code.loop(0, gates) as gate:
        u, high, low = operators.skip(gate * 32), bits[gate * 2], bits[gate * 2 + 1]
        with (
            code.loop(0, size) as first,
            code.when((first & (high | low)) < 1),
            code.loop(0, width) as column,
        ):
            places = first, first + low, first + high, first + high + low
            rows = [planes.view(_LINE).skip(place * width * 2 + column) for place in places]
            x = [ComplexLanes(row[0], row[width]) for row in rows]
            for i, row in enumerate(rows):
                parts = [Symbol(code, code.convert(u.load(8 * i + n), _LINE)) for n in range(8)]
                row[0], row[width] = formulas.dot(x, [*map(ComplexLanes, parts[::2], parts[1::2])])
