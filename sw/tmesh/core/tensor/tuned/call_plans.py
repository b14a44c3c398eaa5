"""Chooses the pass for a call on `model`, and binds it to the shapes of the operands."""

import functools
import math
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tmesh.core.compiler.tracing import ROWS_PER_JOB, RowKernel
from tmesh.core.numeric import ComplexArray, Q
from tmesh.core.tensor.golden import sized_jacobi
from tmesh.core.tensor.joint.states import SIZES, count_qubits
from tmesh.core.tensor.passes import CallPlan, MatrixCall, Shape
from tmesh.core.tensor.tuned import blocks, matrices

#: A kernel knows the type of a table, and of a row that all share, from these examples.
_TABLE, _SHARED, _MARKS = np.empty((0, 0)), np.empty(0), np.empty((0, 0), np.int64)


def plan_call(call: MatrixCall, shapes: list[Shape], lead: Shape, q: Q) -> CallPlan | None:
    """Return the pass for square operands, whose `shapes` broadcast to `lead`, if there is one."""
    one = 1 / q.lsb
    bind = functools.partial(plan_rows, shapes=shapes, lead=lead, numbers=[one])
    match call.method, [shape[-1] for shape in shapes], call.options:
        case "kron", [2, 2], _:
            return bind(matrices.kron, [(4, 4)])
        case "kron", [left, right], _ if {left, right, left * right} <= {*SIZES}:
            return _plan_blocks(blocks.kron, [one, left, right], shapes, lead, left * right)
        case "conjugate", [4, 4], _:
            return bind(matrices.conjugate, [(4, 4)])
        case "partial_trace", [4], [[keep]]:
            return bind(matrices.build_partial_trace(keep), [(2, 2)])
        case "partial_trace", [size], [kept] if size in SIZES and size > 1 << len(kept):
            return _plan_partial_trace(one, kept, shapes, lead)
        case "evolve", [4, 2, 2], _:
            return bind(matrices.evolve, [(2, 2), (2, 2), ()])
        case "purify", [2], [kappa]:
            return bind(matrices.build_purifier(kappa), [(2, 2)])
        case "purity", [2], _:
            return bind(matrices.purity, [()])
        case "eigvalsh" | "eigh" | "entropy", [n], [] if n in sized_jacobi.SIZES:
            return _plan_spectra(call.method, n, shapes, lead, q)
    return None


def plan_rows(
    kernel: RowKernel,
    results: Sequence[Shape],
    *,
    shapes: list[Shape],
    lead: Shape,
    numbers: Sequence[float] = (),
) -> CallPlan:
    """Bind a `kernel` that takes `numbers`, the operands, `results` of these shapes, and marks.

    One operator may serve a whole batch. The kernel then reads and screens it only once.
    """
    rows = math.prod(lead)
    is_shared = shapes[0][-1] == 4 and math.prod(shapes[0][:-2]) == 1 < rows
    examples = [_SHARED if is_shared else _TABLE, *[_TABLE] * (len(shapes) - 1 + len(results))]
    run = kernel.bind(rows, numbers, [*examples, _MARKS])
    return _make_plan(_broadcast_operands(run, shapes, lead, first=is_shared), results, lead)


def _plan_spectra(method: str, n: int, shapes: list[Shape], lead: Shape, q: Q) -> CallPlan | None:
    from tmesh.core.tensor.tuned import spectral_passes

    outputs: dict[str, list[Shape]] = {"eigvalsh": [(n,)], "eigh": [(n,), (n, n)], "entropy": [()]}
    results = outputs[method]
    if n == 2:
        kernel = spectral_passes.build_qubit_solver(method, q.f)
        return plan_rows(kernel, results, shapes=shapes, lead=lead, numbers=[1 / q.lsb])
    if (rows := math.prod(lead)) <= spectral_passes.FEW_SPECTRA:
        return _make_plan(spectral_passes.bind_few(method, n, q.f, rows), results, lead)
    return None


def _plan_partial_trace(
    one: float, kept: Sequence[int], shapes: list[Shape], lead: Shape
) -> CallPlan:
    size = shapes[0][-1]
    others = [qubit for qubit in reversed(range(count_qubits(size))) if qubit not in kept]
    bits = np.array([1 << sum(later > qubit for later in kept) for qubit in others])
    numbers = [one, size, len(others), bits, np.empty(2 * size * size)]
    return _plan_blocks(blocks.partial_trace, numbers, shapes, lead, 1 << len(kept))


def _plan_blocks(
    kernel: Any, numbers: list[Any], shapes: list[Shape], lead: Shape, size: int
) -> CallPlan:
    arguments = *numbers, math.prod(lead)
    examples = *arguments, *[_TABLE] * (len(shapes) + 1), _MARKS
    is_long = max(math.prod(lead) * size * size, *map(math.prod, shapes)) > 16 * ROWS_PER_JOB
    run = functools.partial(kernel.find_function(examples, is_long=is_long), *arguments)
    return _make_plan(_broadcast_operands(run, shapes, lead), [(size, size)], lead)


def _make_plan(run: Callable[..., int], results: Sequence[Shape], lead: Shape) -> CallPlan:
    """Return the plan for `results` of these shapes in each row. Only matrices are complex."""
    allocators: list[Callable[[], Any]] = [
        functools.partial(np.empty, lead + shape, np.dtype(complex if len(shape) == 2 else float))
        for shape in results
    ]
    return CallPlan(run, allocators, np.zeros(lead, np.int64))


def _broadcast_operands(
    run: Callable[..., int], shapes: list[Shape], lead: Shape, first: int = 0
) -> Callable[..., int]:
    """Let `run` take operands with fewer matrices than the batch, from the `first` one on."""
    rows = math.prod(lead)
    places = [n for n in range(first, len(shapes)) if math.prod(shapes[n][:-2]) < rows]

    def run_on_copies(*given: ComplexArray) -> int:
        arrays = list(given)
        for place in places:
            arrays[place] = np.empty(lead + shapes[place][-2:], np.complex128)
            arrays[place][...] = given[place]
        return run(*arrays)

    return run_on_copies if places else run
