"""A small call on `model` together with its check, since Python would take longer than both."""

import functools
from typing import Any

import numpy as np

from tmesh.core.devices.calls import FloatCall
from tmesh.core.tensor.calls.passes import Arrays, CallPlan
from tmesh.core.tensor.exact.distance import describe_rows, find_limit
from tmesh.core.tensor.exact.kernels import bind_distance
from tmesh.core.tensor.exact.states import States


class CheckedPass:
    """Runs the `plan` of a `call`, and that of its `shadow`. Like each pass, it only accepts."""

    def __init__(self, call: FloatCall, plan: CallPlan, shadow: CallPlan, tolerance: float) -> None:
        results = [allocate() for allocate in plan.allocators]
        self._kernel, self._shadow, self._marks = plan.kernel, shadow.kernel, plan.marks
        # A result that the user never gets needs no new memory, and no comparison.
        used = call.used or len(results)
        self._unused = *results[used:], self._marks
        self._allocators = [
            (
                functools.partial(
                    np.ndarray.__new__,
                    States if n < call.matrices else np.ndarray,
                    x.shape,
                    x.dtype,
                ),
                plan.allocators[n],
                functools.partial(
                    bind_distance(), *describe_rows(x), find_limit(call.name, x, tolerance)
                ),
            )
            for n, x in enumerate(results[:used])
        ]
        self._matrices = call.matrices
        self.nbytes = 2 * (plan.scratch_bytes + shadow.scratch_bytes)

    def run(self, operands: Arrays, exacts: Arrays) -> Arrays | None:
        """Return the results of the method, or None at any doubt."""
        results: list[Any] = []
        shadows = []
        for allocate_result, allocate_shadow, _ in self._allocators:
            results.append(allocate_result())
            shadows.append(allocate_shadow())
        unused = self._unused
        if self._kernel(*operands, *results, *unused) or self._shadow(*exacts, *shadows, *unused):
            self._marks.fill(0)
            return None
        for n, (_, _, is_distant) in enumerate(self._allocators):
            result, shadow = results[n], shadows[n]
            if is_distant(result, shadow):
                return None
            if n < self._matrices:
                result._value = result.tobytes(), shadow
        return results
