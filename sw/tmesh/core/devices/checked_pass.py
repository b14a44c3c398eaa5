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
        self._kernel, self._shadow = plan.kernel, shadow.kernel
        # A result that the user never gets needs no new memory, and no comparison.
        used = call.used or len(results)
        self._scratch = *results[used:], plan.marks
        self._forms = [
            (States if place < call.matrices else np.ndarray, x.shape, x.dtype)
            for place, x in enumerate(results[:used])
        ]
        self._meters = [
            functools.partial(
                bind_distance(), *describe_rows(x), find_limit(call.name, x, tolerance)
            )
            for x in results[:used]
        ]
        self.nbytes = plan.scratch_bytes + shadow.scratch_bytes + 2 * results[0].nbytes

    def run(self, operands: Arrays, exacts: Arrays, is_bounded: bool) -> Arrays | None:
        """Return the method's results, or None at any doubt."""
        results: list[Any] = []
        shadows: list[Any] = []
        for kind, shape, dtype in self._forms:
            results.append(_allocate(kind, shape, dtype))
            shadows.append(np.empty(shape, dtype))
        scratch = self._scratch
        if self._kernel(*operands, *results, *scratch) or self._shadow(*exacts, *shadows, *scratch):
            scratch[-1].fill(0)
            return None
        for place, result in enumerate(results):
            shadow = shadows[place]
            if not is_bounded and self._meters[place](result, shadow):
                return None
            if type(result) is States:
                result._pending = result.tobytes(), shadow
        return results


_allocate = np.ndarray.__new__
