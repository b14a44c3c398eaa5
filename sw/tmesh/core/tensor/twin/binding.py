"""Binds a pass to the shapes of a call's operands."""

import functools
import math
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from tmesh.core.compiler.tracing import RowKernel
from tmesh.core.numeric import ComplexArray
from tmesh.core.tensor.calls.passes import CallPlan, Shape

#: A kernel knows the type of a table, of a row that all share, and of marks from these examples.
TABLE, _SHARED, MARKS = np.empty((0, 0)), np.empty(0), np.empty((0, 0), np.int64)

_COMPLEX, _FLOAT = np.dtype(np.complex128), np.dtype(np.float64)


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
    examples = [_SHARED if is_shared else TABLE, *[TABLE] * (len(shapes) - 1 + len(results))]
    run = kernel.bind(rows, numbers, [*examples, MARKS])
    return make_plan(broadcast_operands(run, shapes, lead, first=is_shared), results, lead)


def make_plan(
    run: Callable[..., int], results: Sequence[Shape], lead: Shape, scratch_bytes: int = 0
) -> CallPlan:
    """Return the plan for `results` of these shapes in each row. Only matrices are complex."""
    allocators: list[Callable[[], Any]] = [
        functools.partial(np.empty, lead + shape, _COMPLEX if len(shape) >= 2 else _FLOAT)
        for shape in results
    ]
    return CallPlan(run, allocators, np.zeros(lead, np.int64), scratch_bytes)


def broadcast_operands(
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
