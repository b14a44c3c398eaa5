"""The distance between a core's results and their shadows."""

import math
from collections.abc import Callable

import numpy as np

from tmesh.core.compiler.loading import KernelAttempt, is_repeated
from tmesh.core.numeric import BoolArray, ComplexArray
from tmesh.core.tensor.calls.passes import Arrays
from tmesh.core.tensor.exact.values import Array
from tmesh.core.tensor.operands import norms
from tmesh.core.tensor.operands.matrices import STATE_DRIFT

#: These calls take other matrices too, so their results need not be states.
_GENERAL_CALLS = "kron", "conjugate", "partial_trace"

#: NumPy compares so few floats sooner than a kernel loads.
_FEW_FLOATS = 1 << 16

#: A distance, and the name of its measure.
Distance = tuple[float, str]


class DistanceMeter:
    """Compares results with their shadows. In a loop or a batch, a kernel accepts close ones."""

    def __init__(self, tolerance: float) -> None:
        self._tolerance = tolerance
        self._is_distant: Callable[..., int] | None = None

    def find_excess(
        self, call: str, results: Arrays, shadows: Arrays, gains: Array | None = None
    ) -> Distance | None:
        """Return the greatest distance of a `call`'s results, if it exceeds the tolerance.

        The distances of a spectrum are those of the matrices that its `gains` have scaled.
        """
        distances, unit = list[Distance](), ""
        if gains is not None and np.any(gains != 1):
            results, shadows = ([x[0] * gains[..., None], *x[1:]] for x in (results, shadows))
            unit = "scaled "
        if call == "eigh":
            distances.append((_measure_residuals(*results, *shadows), "residual"))
            results = results[:1]
        for result, shadow in zip(results, shadows, strict=False):
            if self.are_within(result, shadow, limit := find_limit(call, result, self._tolerance)):
                continue
            if result.dtype.kind == "c":
                distances += _measure_matrices(result - shadow, shadow, call, limit)
            else:
                distances.append((float(abs(result - shadow).max(initial=0)), "difference"))
        if not distances:
            return None
        distance, measure = max((math.inf if math.isnan(x) else x, name) for x, name in distances)
        return (distance, unit + measure) if distance > self._tolerance else None

    def are_within(self, a: Array, b: Array, limit: float) -> bool:
        """Tell whether contiguous numbers are close, or matrices in their Frobenius norm."""
        count, width = describe_rows(a)
        has_whole_vectors = width == 1 or width % 8 == 0
        if has_whole_vectors and (is_distant := self._is_distant or self._load_kernel(count)):
            return not is_distant(count, width, limit, a, b)
        return bool(np.all((abs(a - b) if width == 1 else norms.frobenius(a - b)) <= limit))

    def _load_kernel(self, count: int) -> Callable[..., int] | None:
        if attempt := KernelAttempt(may_load=count > _FEW_FLOATS or is_repeated("distances")):
            from tmesh.core.tensor.exact.kernels import bind_distance

            with attempt:
                self._is_distant = bind_distance()
        return self._is_distant


def describe_rows(x: Array) -> tuple[int, int]:
    """Return the floats of a result, and those of each of its matrices or numbers."""
    return x.nbytes // 8, 2 * x.shape[-1] ** 2 if x.dtype.kind == "c" else 1


def find_limit(call: str, result: Array, tolerance: float) -> float:
    """Return the Frobenius norm up to which the error of a `result` is within the `tolerance`.

    That norm bounds each entry. Times √n / 2, it bounds the trace distance of n×n matrices.
    """
    factor = math.sqrt(result.shape[-1]) / 2 if result.dtype.kind == "c" else 1
    return tolerance / (max(factor, 1) if call in _GENERAL_CALLS else factor)


def _measure_matrices(
    errors: ComplexArray, shadows: ComplexArray, call: str, limit: float
) -> list[Distance]:
    """Measure the matrices whose Frobenius norm exceeds the `limit`."""
    is_doubtful = ~(norms.frobenius(errors) <= limit)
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
