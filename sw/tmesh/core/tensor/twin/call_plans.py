"""Chooses the pass for a call on `model`."""

import functools
import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from tmesh.core.compiler.tracing import ROWS_PER_JOB
from tmesh.core.numeric import Q
from tmesh.core.tensor.calls.passes import FEW_MATRICES, CallPlan, Options, Shape, find_lead
from tmesh.core.tensor.golden import sized_jacobi
from tmesh.core.tensor.operands.joint_states import SIZES, count_qubits
from tmesh.core.tensor.operands.programs import count_bytes
from tmesh.core.tensor.twin import blocks, hyperedges, pair_circuits, short_sweeps, single_calls
from tmesh.core.tensor.twin.binding import MARKS, TABLE, broadcast_operands, make_plan, plan_rows


def plan_call(method: str, options: Options, shapes: list[Shape], q: Q) -> CallPlan | None:
    """Return the pass for a method of `StagedCalls` on operands of these shapes, if it has one."""
    one = 1 / q.lsb
    if method == "evolve_pairs":
        return short_sweeps.plan_sweep(short_sweeps.sweep_in_fixed_point, one, shapes, *options)
    if method == "evolve_hyperedges":
        return hyperedges.plan_run(shapes, *options)
    if (lead := find_lead(shapes)) is None:
        return None
    bind = functools.partial(plan_rows, shapes=shapes, lead=lead, numbers=[one])
    match method, [shape[-1] for shape in shapes], options:
        case "kron", [2, 2], _:
            return bind(single_calls.kron, [(4, 4)])
        case "kron", [left, right], _ if {left, right, left * right} <= {*SIZES}:
            return _plan_blocks(blocks.kron, [one, left, right], shapes, lead, left * right)
        case "conjugate", [4, 4], _:
            return bind(single_calls.conjugate, [(4, 4)])
        case "partial_trace", [4], [[keep]]:
            return bind(single_calls.build_partial_trace(keep), [(2, 2)])
        case "partial_trace", [size], [kept] if size in SIZES and size > 1 << len(kept):
            return _plan_partial_trace(one, kept, shapes, lead)
        case "evolve", [4, 2, 2], _:
            return bind(single_calls.evolve, [(2, 2), (2, 2), ()])
        case "purify", [2], [kappa]:
            return bind(single_calls.build_purifier(kappa), [(2, 2)])
        case "purity", [2], _:
            return bind(single_calls.purity, [()])
        case "find_gains", [n], _ if n in sized_jacobi.SIZES:
            return bind(single_calls.build_gain_finder(n), [()])
        case "eigvalsh" | "eigh" | "entropy", [n], [] if n in sized_jacobi.SIZES:
            return _plan_spectra(method, n, shapes, lead, q)
        case "apply_gates", [4], [circuit]:
            return pair_circuits.plan_circuit(circuit, lead)
    return None


def _plan_spectra(method: str, n: int, shapes: list[Shape], lead: Shape, q: Q) -> CallPlan:
    from tmesh.core.tensor.twin import spectral_passes

    outputs: dict[str, list[Shape]] = {"eigvalsh": [(n,)], "eigh": [(n,), (n, n)], "entropy": [()]}
    results, rows = outputs[method], math.prod(lead)
    if n == 2:
        kernel = spectral_passes.build_qubit_solver(method, q.f)
        return plan_rows(kernel, results, shapes=shapes, lead=lead, numbers=[1 / q.lsb])
    scratch = 40 * n * n * rows + (1 << 16) if rows <= FEW_MATRICES else 0
    return make_plan(spectral_passes.bind_solver(method, n, q.f, lead), results, lead, scratch)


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
    examples = *arguments, *[TABLE] * (len(shapes) + 1), MARKS
    is_long = max(math.prod(lead) * size * size, *map(math.prod, shapes)) > 16 * ROWS_PER_JOB
    run = functools.partial(kernel.find_function(examples, is_long=is_long), *arguments)
    return make_plan(
        broadcast_operands(run, shapes, lead), [(size, size)], lead, count_bytes(arguments)
    )
