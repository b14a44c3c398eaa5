"""The distance between a core's results and their shadows."""

import math
from typing import Any

import numpy as np

from tmesh.core.numeric import BoolArray, ComplexArray
from tmesh.core.tensor import norms
from tmesh.core.tensor.operands import STATE_DRIFT

#: These calls take other matrices too, so their results need not be states.
_GENERAL_CALLS = "kron", "conjugate", "partial_trace"

#: BLAS takes no threads for so few numbers.
_FEW_NUMBERS = 4096

#: A distance, and the name of its measure.
Distance = tuple[float, str]


def find_excess(call: str, returned: Any, expected: Any, tolerance: float) -> Distance | None:
    """Return the greatest distance of a `call`'s array or arrays, if it exceeds the `tolerance`."""
    results, shadows = (x if isinstance(x, tuple) else (x,) for x in (returned, expected))
    distances = list[Distance]()
    if call == "eigh":
        distances.append((_measure_residuals(*results, *shadows), "residual"))
        results, shadows = results[:1], shadows[:1]
    for result, shadow in zip(results, shadows, strict=True):
        if result.dtype.kind == "c":
            distances += _measure_matrices(result - shadow, shadow, call, tolerance)
        else:
            distances.append((abs(result - shadow).max(initial=0), "difference"))
    if not distances:
        return None
    distance, measure = max((math.inf if math.isnan(x) else x, name) for x, name in distances)
    return (distance, measure) if distance > tolerance else None


def _measure_matrices(
    errors: ComplexArray, shadows: ComplexArray, call: str, tolerance: float
) -> list[Distance]:
    """Measure the matrices whose Frobenius norm leaves a doubt.

    That norm bounds each entry. Times √n / 2, it bounds the trace distance of n×n matrices.
    """
    factor = math.sqrt(errors.shape[-1]) / 2
    limit = tolerance / (max(factor, 1) if call in _GENERAL_CALLS else factor)
    if errors.size <= _FEW_NUMBERS and np.vdot(errors, errors).real <= limit * limit:
        return []
    if not (is_doubtful := ~(norms.frobenius(errors) <= limit)).any():
        return []
    errors = errors[is_doubtful]
    if not np.isfinite(errors).all():
        return [(math.inf, "trace distance")]
    is_state = np.full(len(errors), True)
    if call in _GENERAL_CALLS:
        is_state = _mark_states(shadows[is_doubtful])
    trace_norms = abs(np.linalg.eigvalsh(errors[is_state])).sum(axis=-1)
    return [
        (trace_norms.max(initial=0) / 2, "trace distance"),
        (abs(errors[~is_state]).max(initial=0), "difference"),
    ]


def _measure_residuals(*spectra: ComplexArray) -> float:
    """Return the greatest ‖Xv − λv‖, since the eigenvectors of close eigenvalues are arbitrary."""
    values, vectors, exact_values, exact_vectors = spectra
    x = exact_vectors * exact_values[..., None, :] @ exact_vectors.conj().mT
    residuals = np.linalg.norm(x @ vectors - vectors * values[..., None, :], axis=-2)
    return float(residuals.max(initial=0))


def _mark_states(x: ComplexArray) -> BoolArray:
    """Mark the matrices that are density matrices with a trace of at most 1, up to their drift."""
    is_hermitian = abs(x - x.conj().mT).max(axis=(-2, -1)) <= STATE_DRIFT
    is_positive = np.linalg.eigvalsh(x)[..., 0] >= -STATE_DRIFT
    return is_hermitian & is_positive & (x.trace(0, -2, -1).real <= 1 + STATE_DRIFT)
